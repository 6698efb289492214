//! The auth service, Ceph's `AuthMonitor`: entities, their keys and caps, rotating secrets, global ids.
//!
//! ```text
//! auth/N                 what version N changed
//! auth/full_N            everything as of N; auth/full_latest names the newest
//! ```
//! The changes of later versions are applied on top of the newest full value. Full values are encoded for the oldest
//! member, and written less often the more entities there are.

mod authorize;
pub(crate) mod caps;
mod checks;
mod cipher;
mod commands;
pub(crate) mod daemons;
mod entity;
mod global_id;
mod handshake;
mod import;
mod initial;
mod keys;
mod lockout;
mod mon_key;
mod pending_key;
mod query;
mod render;
mod rotate;

use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::health::HealthCheckMap;
use mon_types::id::Version;
use mon_types::key_server::{AuthChange, AuthFull, AuthIncremental, KeyServerData};
use mon_types::kv::Transaction;
use mon_types::message::Message;
use mon_types::monmap::CipherPolicy;
use mon_types::release::Release;

pub(crate) use self::global_id::{needs_read, read_confirmed, request_global_id};
pub(crate) use self::handshake::{force_publish, renew};
pub(crate) use self::pending_key::used_pending_key;

use self::checks::Findings;
use super::command::Command;
use super::versions::{FIRST_COMMITTED, LAST_COMMITTED, Versions, read_required};
use super::{Changed, LocalContext, Round, Service, View, monmap};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Auth;

/// Committed keys. Clones share unchanged data.
#[derive(Debug, Clone, Default)]
pub(crate) struct Committed {
    versions: Versions,
    /// The version of the newest full value.
    full: Version,
    pub(crate) keys: KeyServerData,
    /// Health checks of the keys.
    findings: Findings,
    max_global_id: u64,
}

/// The pending changes of a round, and the keys with those changes applied.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    list: Vec<AuthChange>,
    keys: Option<(KeyServerData, Findings)>,
}

/// State for handshakes at this member.
#[derive(Debug, Default)]
pub(crate) struct Handshakes {
    ids: global_id::Ids,
    pending_keys: pending_key::Used,
    published: handshake::Published,
}

impl Service for Auth {
    const NAME: &'static str = "auth";
    const COMMANDS: &'static [&'static [Command]] = &[
        query::COMMANDS,
        commands::COMMANDS,
        import::COMMANDS,
        pending_key::COMMANDS,
        rotate::COMMANDS,
        cipher::COMMANDS,
        authorize::COMMANDS,
    ];
    type Map = Committed;
    type Next = Changes;
    type Live = Handshakes;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut Handshakes, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions {
            return Ok(false);
        }
        let map = Arc::make_mut(map);
        let behind = map.versions.last;
        let full = cx.store.read_version(Self::NAME, KEY_FULL_LATEST)?;
        let mut from = behind;
        if behind.0 == 0 || behind > versions.last || behind.next() < versions.first {
            let state: AuthFull = match full.0 {
                0 => AuthFull::default(),
                _ => read_required(cx.store, Self::NAME, &format!("full_{full}"))?,
            };
            map.findings = Findings::of(&state.keys);
            map.keys = state.keys;
            map.max_global_id = state.max_global_id;
            from = full;
        }
        for version in from.0 + 1..=versions.last.0 {
            let incremental: AuthIncremental = read_required(cx.store, Self::NAME, &version.to_string())?;
            for change in &incremental.0 {
                match change {
                    AuthChange::MaxGlobalId(id) => map.max_global_id = *id,
                    AuthChange::Keys(change) => {
                        map.keys.apply(change);
                        map.findings.apply(change);
                    }
                }
            }
            map.keys.version = version;
        }
        map.full = full;
        map.versions = versions;
        Ok(true)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) || changed.contains(&monmap::Monmap::NAME) {
            global_id::serve_waiting(here);
            pending_key::prune_used_keys(here);
            here.request_upkeep();
        }
        handshake::publish(here);
        Ok(())
    }

    fn quorum_formed(here: &mut LocalContext<'_>, _quorum: &QuorumView) {
        handshake::publish(here);
        global_id::serve_waiting(here);
        global_id::request_block_if_low(here);
        pending_key::report_used_keys(here);
    }

    fn tick(here: &mut LocalContext<'_>) {
        global_id::tick(here);
        pending_key::report_used_keys(here);
        handshake::publish(here);
    }

    fn handle_peer_message(here: &mut LocalContext<'_>, _from: &AddrVec, message: &Message) -> bool {
        match message {
            Message::MonGlobalId(asked) => global_id::handle_block_request(here, asked),
            Message::UsedPendingKeys(told) => pending_key::handle_used_keys(here, told),
            _ => return false,
        }
        true
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        initial::create(round)?;
        if round.maps.auth.versions.last.0 > 0 {
            rotate::rotate_if_due(round);
        }
        global_id::reserve(round);
        pending_key::promote_used_keys(round);
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let changes = AuthIncremental(std::mem::take(&mut round.next.auth.list));
        if changes.0.is_empty() {
            return Ok(());
        }
        let map = &round.view.maps.auth;
        let Versions { first, last } = map.versions;
        let next = last.next();
        // The more keys there are, the more a full value costs, so the less often it is written.
        let full_interval = FULL_INTERVAL.max(map.keys.secrets.size() as u64 / 4);
        if last.0 == 0 {
            value.put_u64(Self::NAME, "format_version", FORMAT_VERSION);
            value.put_u64(Self::NAME, FIRST_COMMITTED, next.0);
        } else if last.0 - map.full.0 >= full_interval {
            let mut keys = map.keys.clone();
            let release = stored_release(&round.view);
            keys.convert_to_release(release);
            let full = AuthFull { max_global_id: map.max_global_id, keys };
            value.put(Self::NAME, format!("full_{last}"), full.to_bytes());
            value.put_u64(Self::NAME, KEY_FULL_LATEST, last.0);
        } else if map.full.0 > first.0 && last.0 - first.0 > VERSIONS_KEPT + FULL_INTERVAL {
            // Only versions that the newest full value covers may be removed.
            let to = map.full.0.min(next.0 - VERSIONS_KEPT);
            for version in first.0..to {
                value.erase(Self::NAME, version.to_string());
                value.erase(Self::NAME, format!("full_{version}"));
            }
            value.put_u64(Self::NAME, FIRST_COMMITTED, to);
        }
        value.put_version(Self::NAME, next, changes.to_bytes());
        value.put_u64(Self::NAME, LAST_COMMITTED, next.0);
        Ok(())
    }

    fn health_checks(round: &Round<'_>) -> HealthCheckMap {
        let map = &round.view.maps.auth;
        let (keys, findings) =
            round.next.auth.keys.as_ref().map_or((&map.keys, &map.findings), |(k, f)| (k, f));
        checks::checks(round, &policy(round), keys, findings)
    }
}

/// Returns the cipher policy: the monmap's if it has one, otherwise the default for a new or an upgraded cluster.
pub(crate) fn policy(round: &Round<'_>) -> CipherPolicy {
    let map = monmap::current(round);
    match &map.ciphers {
        Some(policy) => policy.clone(),
        None if round.identity.release >= Release::Tentacle && map.epoch.0 == 0 => {
            round.settings.ciphers.clone()
        }
        None => CipherPolicy::upgraded(),
    }
}

/// Returns the oldest release that may be a member. Keys are stored in that release's encoding.
fn stored_release(view: &View<'_>) -> Release {
    let map = view.monmap();
    match map.epoch.0 {
        0 => view.identity.release,
        _ => Release::from_number(map.min_mon_release).unwrap_or(Release::Pacific),
    }
}

/// The encoding of the keys, `format_version` (3 since Nautilus: with bootstrap keys for rbd-mirror).
const FORMAT_VERSION: u64 = 3;
const KEY_FULL_LATEST: &str = "full_latest";
/// Versions between full values (`paxos_stash_full_interval`: 25).
const FULL_INTERVAL: u64 = 25;
/// Versions that are kept (`AuthMonitor`: twice `paxos_max_join_drift`).
const VERSIONS_KEPT: u64 = 20;
