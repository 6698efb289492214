//! The store against real files: damages, power cuts, full disks, stock Ceph's tools. One program, as each links RocksDB.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod core_cuts;
mod crash;
mod disk;
mod faults;
mod folder;
mod journal;
mod log_damage;
mod released;
mod stock;
mod store;
