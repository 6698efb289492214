//! Tests of the store on real files: corruption, power cuts, full disks, Ceph's tools. They are one binary, because
//! each binary links RocksDB.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod core_cuts;
mod crash;
mod faults;
mod folder;
mod log_damage;
mod released;
mod rocksdb_wal;
mod store;
mod system_tier;
mod wal;
