//! `MConfig` and `MGetConfig`: options from the cluster's configuration database.

use std::collections::BTreeMap;

use crate::encode::{Decode, Encode};
use crate::entity::EntityName;

/// All options that apply to the receiver.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MConfig {
    /// Values by option name.
    pub config: BTreeMap<String, String>,
}

/// A request for the options that apply to an entity.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MGetConfig {
    /// The entity whose options are wanted.
    pub name: EntityName,
    /// The entity's host.
    pub host: String,
    /// The device class, for OSDs.
    pub device_class: String,
}
