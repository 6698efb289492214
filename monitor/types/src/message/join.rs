//! `MMonJoin`: a monitor's request to be added to the monmap.

use std::collections::BTreeMap;

use super::PaxosServiceMessage;
use crate::addr::AddrVec;
use crate::encode::{Decode, Encode};
use crate::id::Fsid;

/// A request to be added, or to be listed under other addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonJoin {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The monitor's name, without `mon.`.
    pub name: String,
    /// The monitor's addresses.
    pub addrs: AddrVec,
    /// The monitor's CRUSH location, for stretch clusters.
    pub crush_loc: BTreeMap<String, String>,
    /// Whether `crush_loc` replaces the location in the monmap.
    pub force_loc: bool,
}
