//! The health service, Ceph's `HealthMonitor`: active checks and mutes.
//!
//! ```text
//! health/quorum        each member's own checks, by rank
//! health/leader        checks that only the leader runs: monitors down, clock skew
//! health/<service>     checks of a service; also shown for services that only a ceph-mon leader has
//! health/mutes         muted codes
//! health/health        quorum and leader merged. ceph-mon shows this together with those of the services
//! ```
//! Members send their local checks to the leader. The leader commits health only if the change is visible to users,
//! so that an idle cluster commits nothing.

mod changes;
mod check;
mod commands;
mod evaluate;
mod filestore;
mod local;
mod members;
mod mute;
mod netsplit;
mod old_version;
pub(crate) mod render;
mod stretch;

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::health::{HealthCheckMap, HealthMutes, QuorumChecks};
use mon_types::id::{Rank, Version};
use mon_types::kv::Transaction;
use mon_types::message::Message;

pub(crate) use self::check::ClockSkews;

use super::command::Command;
use super::versions::{FIRST_COMMITTED, LAST_COMMITTED, Versions, read_health};
use super::{LocalContext, Round, Service, View};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::event::{DiskUse, LocalCheck};
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Health;

/// Committed checks and mutes.
#[derive(Debug, Default, Clone)]
pub(crate) struct Committed {
    versions: Versions,
    quorum: QuorumChecks,
    leader: HealthCheckMap,
    services: BTreeMap<String, HealthCheckMap>,
    pub(crate) mutes: HealthMutes,
}

impl Committed {
    /// Returns the checks of the service with this name.
    pub(crate) fn of_service(&self, name: &str) -> Option<&HealthCheckMap> {
        self.services.get(name)
    }
}

/// Content of the next version.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Pending {
    quorum: QuorumChecks,
    leader: HealthCheckMap,
    services: BTreeMap<String, HealthCheckMap>,
    mutes: HealthMutes,
}

#[derive(Debug, Default)]
pub(crate) struct LocalState {
    /// On the leader: checks that members have reported since the quorum was formed.
    members: BTreeMap<Rank, HealthCheckMap>,
    /// On the leader: since when each monitor is outside this quorum. A monitor returns only by an election.
    absent_since: BTreeMap<Rank, std::time::Duration>,
    /// This member's checks, as last sent to the leader.
    leader: Option<HealthCheckMap>,
    /// The overall status that this leader last wrote to the log.
    logged_overall: String,
    /// The time of that entry, in units of `mon_health_to_clog_interval`. `None` after an election.
    logged_period: Option<i64>,
    /// Whether to reload: a ceph-mon leader may have written service checks without a new health version.
    is_stale: bool,
    /// Whether the quorum has a ceph-mon, so that any commit may hold such checks.
    is_mixed: bool,
    pub(crate) disk: DiskUse,
    /// The checks that the daemon has raised, by code.
    raised: BTreeMap<&'static str, LocalCheck>,
    /// Sync latency while the disk is slow.
    pub(crate) slow_sync: Option<std::time::Duration>,
    /// The monitors that are in another quorum of this fsid.
    pub(crate) second_quorum: Vec<AddrVec>,
    pub(crate) skews: ClockSkews,
    pub(crate) links: netsplit::Links,
    logged: changes::Logged,
    versions: old_version::Scan,
    backends: filestore::Backends,
}

impl Service for Health {
    const NAME: &'static str = "health";
    const COMMANDS: &'static [&'static [Command]] = &[commands::COMMANDS];
    type Map = Committed;
    type Next = Option<Pending>;
    type Live = LocalState;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, live: &mut LocalState, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions && !std::mem::take(&mut live.is_stale) && !live.is_mixed {
            return Ok(false);
        }
        let mut services = BTreeMap::new();
        for name in CHECKING_SERVICES {
            if let Some(checks) = read_health::<HealthCheckMap>(cx, Self::NAME, name)? {
                services.insert(name.to_owned(), checks);
            }
        }
        if versions == map.versions && services == map.services {
            return Ok(false);
        }
        *map = Arc::new(Committed {
            versions,
            services,
            quorum: read_health(cx, Self::NAME, "quorum")?.unwrap_or_default(),
            leader: read_health(cx, Self::NAME, "leader")?.unwrap_or_default(),
            mutes: read_health(cx, Self::NAME, "mutes")?.unwrap_or_default(),
        });
        Ok(true)
    }

    fn quorum_formed(here: &mut LocalContext<'_>, quorum: &QuorumView) {
        let live = &mut here.live.health;
        live.is_mixed = !quorum.all_moncluster;
        live.members.clear();
        live.absent_since.clear();
        live.logged_period = None;
        live.leader = None;
        live.is_stale = true;
        local::report_checks(here);
    }

    fn tick(here: &mut LocalContext<'_>) {
        local::report_checks(here);
    }

    /// Stores the local checks that a member sent.
    fn handle_peer_message(here: &mut LocalContext<'_>, from: &AddrVec, message: &Message) -> bool {
        let Message::HealthChecks(report) = message else { return false };
        if let (true, Some(rank)) = (here.is_leader(), here.monmap().rank_of_addrs(from)) {
            here.live.health.members.insert(rank, report.health_checks.clone());
            here.request_upkeep();
        }
        true
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        evaluate::evaluate_health(round)
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let Some(pending) = round.next.health.take() else { return Ok(()) };
        let Pending { quorum, leader, services, mutes } = pending;
        let last = round.maps.health.versions.last;
        value.put_u64(Self::NAME, LAST_COMMITTED, last.next().0);
        if last.0 == 0 {
            value.put_u64(Self::NAME, FIRST_COMMITTED, last.next().0);
        }
        value.put(Self::NAME, "quorum", quorum.to_bytes());
        value.put(Self::NAME, "leader", leader.to_bytes());
        for (name, checks) in services {
            if round.maps.health.services.get(&name) != Some(&checks) {
                value.put(Self::NAME, name, checks.to_bytes());
            }
        }
        value.put(Self::NAME, "mutes", mutes.to_bytes());
        let own = check::merge(round.monmap(), &quorum, &leader, &BTreeMap::new());
        value.put(Self::NAME, "health", own.to_bytes());
        Ok(())
    }
}

pub(crate) fn update_disk_usage(here: &mut LocalContext<'_>, disk: DiskUse) {
    here.live.health.disk = disk;
    if here.quorum.is_some() {
        here.request_upkeep();
        local::report_checks(here);
    }
}

/// Raises or clears a check of the daemon. Without a quorum it is reported when one forms.
pub(crate) fn set_local_check(here: &mut LocalContext<'_>, code: &'static str, check: Option<LocalCheck>) {
    match check {
        Some(check) => here.live.health.raised.insert(code, check),
        None => here.live.health.raised.remove(code),
    };
    local::report_checks(here);
}

/// Returns all checks, with the summaries of the members' local checks filled in.
pub(crate) fn merged(view: &View<'_>) -> HealthCheckMap {
    let map = &view.maps.health;
    check::merge(view.monmap(), &map.quorum, &map.leader, &map.services)
}

impl Pending {
    /// Returns the checks that this round has prepared, or else the committed ones.
    fn of(round: &Round<'_>) -> Self {
        round.next.health.clone().unwrap_or_else(|| {
            let map = &round.maps.health;
            Self {
                quorum: map.quorum.clone(),
                leader: map.leader.clone(),
                services: map.services.clone(),
                mutes: map.mutes.clone(),
            }
        })
    }
}

/// Services whose checks Ceph stores.
const CHECKING_SERVICES: [&str; 11] =
    ["auth", "config", "kv", "logm", "mdsmap", "mgr", "mgrstat", "monmap", "nvmeofgw", "osdmap", "paxos"];
