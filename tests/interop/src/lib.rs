//! Launches real clusters, and runs the programs of unmodified Ceph and simulated NVMe-oF gateways. The interop tests,
//! the nemesis and the thrash share this.

pub mod ceph_root;
pub mod gateways;
pub mod guest;
pub mod launcher;
pub mod outcome;
pub mod process;
