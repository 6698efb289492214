//! Messages between OSDs and monitors, other than maps.

mod boot;
mod placement;
mod report;

pub use boot::{MOSDBoot, Superblock};
pub use placement::{MOSDPGCreate2, MOSDPGCreated, MOSDPGReadyToMerge, MOSDPGTemp, ShardPgId};
pub use report::{
    FailureFlags, MMonGetPurgedSnaps, MMonGetPurgedSnapsReply, MOSDAlive, MOSDBeacon, MOSDFailure, MOSDFull,
    MOSDMarkMeDead, MOSDMarkMeDown,
};
