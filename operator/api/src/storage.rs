//! The CephStorage resource: managers, OSDs, pools and a file system for a MonCluster.

mod names;
mod spec;
mod status;
mod validate;

pub use self::names::StorageNames;
pub use self::spec::{
    CephFsMounter, CephStorage, CephStorageSpec, CsiSpec, DaemonNetwork, DaemonPlacement, DaemonPod,
    DaemonsSpec, FailureDomain, OsdsSpec, PoolSpec, VolumeMode,
};
pub use self::status::{
    CephStorageStatus, CleanSince, DaemonState, DaemonStatus, FilesystemStatus, ImageStatus, OsdState,
    OsdStatus, PgStatus, PodSettings, Remedy, RolledBack,
};
pub use self::validate::{Memory, OSD_MEMORY_TARGET_MIN};

/// The reason of `CsiReady=False` while no PVC needs the missing driver. That is no fault.
pub const DRIVER_NOT_NEEDED: &str = "DriverNotNeeded";
