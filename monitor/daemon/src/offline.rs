//! Commands on the data directory of a stopped monitor.

pub mod live_quorum;
pub mod mkfs;
pub mod monmap_store;
pub mod private_copy;
pub mod rehearsal;
pub mod restore;
pub mod salvage;
