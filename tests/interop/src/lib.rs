//! Runs the programs of unmodified Ceph. The interop tests and the thrash share this.

pub mod ceph_root;
pub mod outcome;
