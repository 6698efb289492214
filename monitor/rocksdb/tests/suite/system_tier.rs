//! Tests that need root. `make test-system` runs them.

mod ceph_tools;
mod disk;
