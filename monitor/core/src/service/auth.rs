//! The auth service, Ceph's `AuthMonitor`: entities, their keys and caps, rotating secrets, global ids.
//!
//! ```text
//! auth/N                 what version N changed
//! auth/full_N            everything as of N; auth/full_latest names the newest
//! ```
//! The changes of later versions are applied on top of the newest full copy, which is encoded for the oldest member.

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
mod redact;
mod render;
mod rotate;
mod stored;

use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::health::HealthCheckMap;
use mon_types::id::Version;
use mon_types::key_server::{AuthChange, KeyServerData};
use mon_types::kv::Transaction;
use mon_types::message::Message;
use mon_types::monmap::CipherPolicy;
use mon_types::release::Release;

pub(crate) use self::global_id::{
    forget_global_ids, global_ids_before, needs_read, read_confirmed, request_global_id,
};
pub(crate) use self::handshake::{force_publish, renew};
pub(crate) use self::pending_key::used_pending_key;
pub(crate) use self::redact::{redact_keys, restore_keys};
pub(crate) use self::stored::{have_service_keys_expired, skip_global_ids};

use self::checks::Findings;
pub use self::mon_key::stored_mon_key;
use super::command::Command;
use super::versions::Versions;
use super::{Changed, LocalContext, Round, Service, View, monmap};
use crate::cx::Cx;
use crate::effect::{Halt, Level};
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Auth;

/// Committed keys. Clones share unchanged data.
#[derive(Debug, Clone, Default)]
pub(crate) struct Committed {
    versions: Versions,
    /// The version of the newest full copy.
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
    import: Option<import::Import>,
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
        for text in Arc::make_mut(map).load(cx.store, versions)? {
            cx.out.log(Level::Warn, text);
        }
        Ok(true)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) || changed.contains(&monmap::Monmap::NAME) {
            global_id::serve_waiting(here);
            pending_key::prune_used_keys(here);
            request_full_if_overdue(here);
            here.request_upkeep();
        }
        handshake::publish(here);
        Ok(())
    }

    fn quorum_formed(here: &mut LocalContext<'_>, _quorum: &QuorumView) {
        here.live.auth.import = None;
        handshake::publish(here);
        global_id::serve_waiting(here);
        global_id::request_block_if_low(here);
        request_full_if_overdue(here);
        pending_key::report_used_keys(here);
    }

    fn tick(here: &mut LocalContext<'_>) {
        global_id::tick(here);
        request_full_if_overdue(here);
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
        let changes = std::mem::take(&mut round.next.auth.list);
        if !changes.is_empty() || stored::is_full_overdue(round) {
            stored::encode(round, changes, value);
        }
        Ok(())
    }

    fn health_checks(round: &Round<'_>) -> HealthCheckMap {
        let map = &round.view.maps.auth;
        let (keys, findings) =
            round.next.auth.keys.as_ref().map_or((&map.keys, &map.findings), |(k, f)| (k, f));
        checks::checks(round, &policy(round), keys, findings)
    }
}

/// On a peon: causes a new version, because a leader that is a ceph-mon or an earlier moncluster writes a full copy
/// only together with one.
fn request_full_if_overdue(here: &mut LocalContext<'_>) {
    if stored::is_full_overdue(here) {
        global_id::request_block_from_leader(here);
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
