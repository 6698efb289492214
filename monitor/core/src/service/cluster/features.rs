//! `ceph features`: the features of connected peers.
//!
//! Each peon reports its sessions to the leader, which adds them up. In a quorum with ceph-mon, the report is part
//! of the lease acknowledgement. A quorum without ceph-mon has no leases and uses a separate message.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::entity::EntityType;
use mon_types::feature_map::FeatureMap;
use mon_types::features::Features;
use mon_types::id::Rank;
use mon_types::message::SessionFeatures;
use serde_json::{Map, Value, json};

use crate::config::Identity;
use crate::service::session::Sessions;
use crate::service::{LocalContext, View};

/// The feature reports of the current quorum.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    /// On the leader: the last report of each peon.
    peons: BTreeMap<Rank, FeatureMap>,
    /// On a peon: its last report.
    own: FeatureMap,
    /// Whether `own` has yet to be passed to the consensus layer.
    is_new: bool,
}

impl Reports {
    /// On the leader: returns the features of all sessions in the quorum.
    pub(crate) fn combined(&self, view: &View<'_>, sessions: &Sessions) -> FeatureMap {
        let mut all = local(view.identity, sessions);
        let own = view.monmap().rank_of(&view.identity.name);
        for rank in view.quorum.iter().flat_map(|quorum| &quorum.members).filter(|rank| Some(**rank) != own) {
            match self.peons.get(rank) {
                Some(report) => all.merge(report),
                None => all.add(EntityType::Mon, view.identity.features),
            }
        }
        all
    }

    /// Returns this peon's report for lease acknowledgements, if it has changed.
    pub(crate) fn take_changed(&mut self) -> Option<&FeatureMap> {
        std::mem::take(&mut self.is_new).then_some(&self.own)
    }
}

/// Returns the features of this monitor and its sessions.
pub(crate) fn local(identity: &Identity, sessions: &Sessions) -> FeatureMap {
    let mut map = FeatureMap::default();
    map.add(EntityType::Mon, identity.features);
    for (_, session) in sessions.iter() {
        map.add(session.requester.con_type, Features(session.requester.features));
    }
    map
}

/// On a peon: reports its sessions. The report is repeated at each tick, because messages to the leader can be lost.
pub(super) fn report(here: &mut LocalContext<'_>) {
    let Some(quorum) = here.view.quorum.filter(|quorum| !quorum.is_leader) else { return };
    let features = local(here.identity, here.sessions);
    let reports = &mut here.live.cluster;
    let has_or_had_sessions = here.sessions.count() > 0 || reports.own.groups().count() > 1;
    reports.is_new |= reports.own != features;
    reports.own.clone_from(&features);
    if quorum.all_moncluster && has_or_had_sessions {
        here.send_to_leader(SessionFeatures { features });
    }
}

/// Reports at once if a new session has features that the leader does not know of.
pub(crate) fn session_opened(here: &mut LocalContext<'_>, kind: EntityType, features: Features) {
    if !here.live.cluster.own.groups().any(|group| (group.0, group.1) == (kind, features)) {
        report(here);
    }
}

/// On the leader: stores a peon's report.
pub(crate) fn handle_report(here: &mut LocalContext<'_>, from: &AddrVec, features: FeatureMap) {
    if let (true, Some(rank)) = (here.is_leader(), here.monmap().rank_of_addrs(from)) {
        here.live.cluster.peons.insert(rank, features);
    }
}

/// Returns counts by entity type and features, as `ceph features` prints them.
pub(crate) fn json(identity: &Identity, map: &FeatureMap) -> Value {
    let mut out: Map<String, Value> = Map::new();
    for (kind, features, count) in map.groups() {
        let group = json!({
            "features": format!("{:#x}", features.0),
            "release": features.release_shown(identity.release).name(),
            "num": count,
        });
        let list = out.entry(kind.as_str()).or_insert_with(|| json!([]));
        if let Value::Array(list) = list {
            list.push(group);
        }
    }
    out.into()
}
