//! This monitor's identity: what does not change while the process lives.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::features::{Features, MonFeatures};
use mon_types::id::Fsid;
use mon_types::message::MMonJoin;
use mon_types::release::Release;

/// What we show of ourselves to peers and clients.
#[derive(Debug, Clone, PartialEq)]
pub struct Identity {
    /// Our name, without `mon.`.
    pub name: String,
    /// Where we listen.
    pub addrs: AddrVec,
    /// The cluster.
    pub fsid: Fsid,
    /// The release that we show.
    pub release: Release,
    /// The wire features that we show.
    pub features: Features,
    /// The monitor features that we show.
    pub mon_features: MonFeatures,
    /// Where we are in CRUSH terms, such as datacenter=a; the map is told once after a start.
    pub crush_location: BTreeMap<String, String>,
    /// What `mon metadata` tells of us.
    pub metadata: BTreeMap<String, String>,
    /// The encoded command table that a leader shares with its peons; stock peers insist that it is not empty.
    pub command_table: Bytes,
    /// Monitors to probe besides those in the monmap: the seeds of a first start, hints of the admin socket.
    pub extra_probe_peers: Vec<AddrVec>,
}

impl Identity {
    /// What we ask for to be listed in the map as who and where we are.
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
