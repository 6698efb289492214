//! `MMgrMap` and `MServiceMap`: the encoded manager map and service map.

use super::opaque::Rest;
use crate::encode::{Decode, Encode};

/// The manager map: the active mgr and its services.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMgrMap {
    /// The encoded `MgrMap`.
    pub map: Rest,
}

/// Services that registered with the mgr.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MServiceMap {
    /// The encoded `ServiceMap`.
    pub map: Rest,
}
