//! The life cycle of OSD daemons: boot, beacons, failure reports, down and out.

pub(super) mod beacon;
pub(super) mod boot;
pub(super) mod dead;
pub(super) mod down_out;
pub(super) mod failure;
pub(super) mod metadata;
