//! Runs the programs of unmodified Ceph, and simulated NVMe-oF gateways. The interop tests and the thrash share this.

pub mod ceph_root;
pub mod gateways;
pub mod guest;
pub mod outcome;
