//! Warns of daemons that have kept running through a recovery from a store whose service keys had expired.
//!
//! They have keys that the lost quorum has issued since, and reject the tickets of the recovered one. A daemon requests
//! keys only when it starts, and when its own expire (`MonClient::_check_auth_rotating`).
//!
//! ```text
//! moncluster/stale_service_keys   from the fence until those OSDs have restarted, or their keys have expired
//! ```

use mon_osdmap::{OsdId, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::id::MapEpoch;
use mon_types::kv::Transaction;
use mon_types::time::UTime;

use crate::service::Round;
use crate::service::checks::DETAIL_MAX;
use crate::service::versions::OWN_PREFIX;

pub(super) const KEY: &str = "stale_service_keys";

#[derive(Debug, Clone, Copy, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(in crate::service::osd) struct StaleKeys {
    /// The OSD map epoch of the recovered store. An OSD that boots later has new keys.
    epoch: MapEpoch,
    since: UTime,
}

pub(crate) fn warn_of_stale_keys(map: &OsdMap, now: UTime, value: &mut Transaction) {
    value.put(OWN_PREFIX, KEY, StaleKeys { epoch: map.epoch, since: now }.to_bytes());
}

/// Returns the OSDs that may still have the keys of the lost quorum.
fn affected(round: &Round<'_>) -> Vec<OsdId> {
    let ttl = round.settings.ticket_ttl.service.as_secs();
    let is_recent = |stale: &StaleKeys| u64::from(round.now.wall.sec.abs_diff(stale.since.sec)) < ttl;
    let Some(stale) = round.maps.osd.stale_keys.filter(is_recent) else { return Vec::new() };
    let running =
        round.maps.osd.map.existing().filter(|(_, osd)| osd.is_up() && osd.info.up_from <= stale.epoch);
    running.map(|(id, _)| id).collect()
}

pub(super) fn encode(round: &Round<'_>, value: &mut Transaction) {
    if round.maps.osd.stale_keys.is_some() && affected(round).is_empty() {
        value.erase(OWN_PREFIX, KEY);
    }
}

pub(super) fn check(round: &Round<'_>, checks: &mut HealthCheckMap) {
    let osds = affected(round);
    if osds.is_empty() {
        return;
    }
    let summary = "daemons that ran before the recovery may reject new clients: restart the MDS daemons, managers and OSDs";
    let check = checks.add("AUTH_SERVICE_KEYS_STALE", Severity::Warning, summary);
    check.count = osds.len() as i64;
    let line = |id| format!("osd.{id} may have service keys that the recovered store lacks: restart it");
    check.detail = osds.iter().take(DETAIL_MAX).map(line).collect();
}
