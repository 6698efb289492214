//! OSD map epochs: built, loaded, shared, pruned and trimmed.

pub(super) mod conflicts;
pub(super) mod encodings;
pub(super) mod finalize;
pub(super) mod first;
pub(super) mod load;
pub(super) mod messages;
pub(super) mod pending;
pub(super) mod prune;
pub(super) mod recent;
pub(super) mod share;
pub(super) mod trim;
