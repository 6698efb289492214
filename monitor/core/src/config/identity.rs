//! This monitor's identity, which is constant for the lifetime of the process.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::features::{Features, MonFeatures};
use mon_types::id::Fsid;
use mon_types::message::MMonJoin;
use mon_types::release::Release;

/// The identity that this monitor presents to peers and clients.
#[derive(Debug, Clone, PartialEq)]
pub struct Identity {
    /// The monitor's name, without `mon.`.
    pub name: String,
    /// The listen addresses.
    pub addrs: AddrVec,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The advertised release.
    pub release: Release,
    /// The advertised wire features.
    pub features: Features,
    /// The advertised monitor features.
    pub mon_features: MonFeatures,
    /// Whether this monitor replaces a ceph-mon of 19.2.6, 20.2.4 or later, and so enables their features as that one would.
    pub enables_point_release_features: bool,
    /// The CRUSH location, such as datacenter=a. It is submitted to the monmap once after startup.
    pub crush_location: BTreeMap<String, String>,
    /// The metadata that `mon metadata` shows.
    pub metadata: BTreeMap<String, String>,
    /// The encoded command table that a leader shares with its peons. ceph-mon peers require it to be non-empty.
    pub command_table: Bytes,
    /// Monitors to probe besides those in the monmap: the seeds of a first start, and hints from the admin socket.
    pub extra_probe_peers: Vec<AddrVec>,
}

impl Identity {
    /// Returns the request to list this monitor's name, addresses and location in the monmap.
    pub(crate) fn join_request(&self) -> MMonJoin {
        MMonJoin {
            fsid: self.fsid,
            name: self.name.clone(),
            addrs: self.addrs.clone(),
            crush_loc: self.crush_location.clone(),
            force_loc: !self.crush_location.is_empty(),
            ..MMonJoin::default()
        }
    }
}
