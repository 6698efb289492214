//! `ceph tell mon.X mon_status` and `sessions`, which need no quorum.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::features::{Features, MonFeatures};
use mon_types::id::Version;
use mon_types::monmap::MonMap;
use mon_types::release::Release;
use serde_json::{Map, Value, json};

use crate::config::Identity;
use crate::quorum::QuorumView;
use crate::service::cluster::features;
use crate::service::cluster::quorum::members;
use crate::service::monmap::render;
use crate::service::session::Sessions;
use crate::status::Status;

/// The state of probing and store sync, as last published.
#[derive(Debug, Default)]
pub(super) struct Bootstrap {
    /// Without a quorum: the members that were found so far, this one included.
    pub(super) outside_quorum: BTreeSet<String>,
    /// The addresses that are probed in addition to the monmap's.
    pub(super) extra_probe_peers: BTreeSet<AddrVec>,
    /// The cookie and start version of a running sync.
    pub(super) sync_session: (u64, Version),
}

/// The inputs of [`mon_status`].
pub(super) struct State<'a> {
    pub(super) published: &'a Status,
    pub(super) quorum: Option<&'a QuorumView>,
    pub(super) quorum_age: Duration,
    pub(super) uptime: Duration,
    pub(super) sessions: &'a Sessions,
    pub(super) bootstrap: &'a Bootstrap,
}

/// Returns the output of `ceph tell mon.X mon_status`.
pub(super) fn mon_status(identity: &Identity, map: &MonMap, state: &State<'_>) -> Value {
    let (ranks, _) = members(map, state.quorum);
    let rank = map.rank_of(&identity.name).map_or(-1, |rank| i64::from(rank.0));
    let mut out = Map::new();
    let mut put = |key: &str, value: Value| out.insert(key.into(), value);
    put("name", identity.name.clone().into());
    put("rank", rank.into());
    put("state", state.published.state.as_str().into());
    put("election_epoch", state.published.election_epoch.0.into());
    if identity.release >= Release::Reef {
        // In milliseconds, unlike `quorum_age`.
        put("uptime", u64::try_from(state.uptime.as_millis()).unwrap_or(u64::MAX).into());
    }
    put("quorum", ranks.into());
    if state.quorum.is_some() {
        put("quorum_age", state.quorum_age.as_secs().into());
    }
    let required = Features::required_in_quorum(map.persistent_features);
    let features = state.quorum.map_or(Features(0), |quorum| quorum.features);
    let mon_features = state.quorum.map_or(MonFeatures(0), |quorum| quorum.mon_features);
    put(
        "features",
        json!({
            "required_con": required.0.to_string(),
            "required_mon": render::features(map.required_features()),
            "quorum_con": features.0.to_string(),
            "quorum_mon": render::features(mon_features),
        }),
    );
    put("outside_quorum", json!(state.bootstrap.outside_quorum));
    let outside = |addrs: &&AddrVec| map.rank_of_addrs(addrs).is_none();
    let hints = state.bootstrap.extra_probe_peers.iter().filter(outside).map(render::addrvec);
    put("extra_probe_peers", hints.collect());
    // ceph-mon lists the syncs that it serves here.
    put("sync_provider", json!([]));
    if let Some(sync) = &state.published.sync {
        let (cookie, start) = state.bootstrap.sync_session;
        put(
            "sync",
            json!({"sync_provider": sync.provider, "sync_cookie": cookie, "sync_start_version": start.0}),
        );
    }
    put("monmap", render::json(map, identity.release).into());
    put("feature_map", features::json(identity, &features::local(identity, state.sessions)));
    put("stretch_mode", map.stretch_mode.into());
    out.into()
}

/// Copies the client sessions of this monitor, and returns a function that builds the output of `sessions`.
pub(super) fn sessions(sessions: &Sessions, by: Release) -> impl Fn() -> Value + use<> {
    let copies = sessions.iter().map(|(_, it)| (it.requester.clone(), it.osdmap_sent, it.hostname.clone()));
    let copies: Vec<_> = copies.collect();
    move || {
        copies
            .iter()
            .map(|(requester, osdmap_sent, hostname)| {
                let features = requester.features;
                let shown = requester.addrs.0.first().copied().unwrap_or_default();
                let socket = EntityAddr { socket: requester.socket, ..shown };
                json!({
                    "name": requester.instance().to_string(),
                    "entity_name": requester.entity.to_string(),
                    "addrs": render::addrvec(&requester.addrs),
                    "socket_addr": render::addr(&socket),
                    "con_type": requester.con_type.as_str(),
                    "con_features": features,
                    "con_features_hex": format!("{features:x}"),
                    "con_features_release": Features(features).release_shown(by).name(),
                    "open": true,
                    "caps": { "text": requester.caps.text() },
                    "authenticated": true,
                    "global_id": requester.global_id,
                    "global_id_status": requester.id_origin.as_str(),
                    "osd_epoch": osdmap_sent.0,
                    "remote_host": hostname,
                })
            })
            .collect()
    }
}
