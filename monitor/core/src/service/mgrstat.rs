//! The active manager's cluster reports, Ceph's `MgrStatMonitor`: the PG and usage digest, the service map,
//! progress events and health checks.
//!
//! ```text
//! mgrstat/N          all of it but the checks
//! health/mgrstat     the checks, which the health service writes
//! ```
//! A report arrives every few seconds and creates a version, as in Ceph.

mod availability;
mod df;
mod digest;
mod pg_state;
mod pools;
mod rates;
mod report;
mod services;
pub(crate) mod summary;
mod usage;

use std::sync::Arc;

use mon_types::encode::{Decode, Encode};
use mon_types::health::HealthCheckMap;
use mon_types::id::Version;
use mon_types::kv::Transaction;
use mon_types::message::MServiceMap;
use mon_types::message::opaque::Rest;
use mon_types::mgrstat::MgrStat;

pub(crate) use self::df::{pool_stats, statfs};
pub(crate) use self::digest::json as digest_json;
pub(crate) use self::services::{json as service_map, summaries, task_status};

use super::command::Command;
use super::handler::Handler;
use super::request::{Answer, Prepared};
use super::topic::Topic;
use super::versions::{Versions, read_required_with};
use super::{Changed, LocalContext, Round, Service};
use crate::budget::Task;
use crate::cx::Cx;
use crate::effect::{Halt, Level};
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Mgrstat;

#[derive(Debug, Default)]
pub(crate) struct Committed {
    pub(crate) versions: Versions,
    pub(crate) stat: MgrStat,
}

/// On the leader: health checks of the manager.
#[derive(Debug, Default)]
pub(crate) struct MgrChecks {
    /// `None` until the first report in this quorum. The committed checks apply until then.
    checks: Option<HealthCheckMap>,
    /// Whether the health service has yet to see the checks.
    are_new: bool,
}

const TOPIC: Topic = Topic {
    name: "servicemap",
    allows: |_, _, _| true,
    versions: |maps| {
        let last = Version(maps.mgrstat.stat.service_map.epoch.into());
        (last.0 > 0).then_some(Versions { first: last, last })
    },
    is_always_sent: false,
    only_if_changed: false,
    update: |view, _, _, _| {
        Ok(vec![MServiceMap { map: Rest(view.maps.mgrstat.stat.service_map.to_bytes()) }.into()])
    },
};

impl Service for Mgrstat {
    const NAME: &'static str = "mgrstat";
    const COMMANDS: &'static [&'static [Command]] =
        &[df::COMMANDS, services::COMMANDS, availability::COMMANDS];
    const MESSAGES: &'static [Handler] = &[handler!(Update, MonMgrReport, |round, requester, report| {
        Ok(match report::is_allowed(round, requester, report) {
            true => report::prepare(round, report),
            false => Prepared::Unchanged(Answer::Nothing),
        })
    })];
    const TOPICS: &'static [Topic] = &[TOPIC];
    type Map = Committed;
    type Next = Option<report::Report>;
    type Live = MgrChecks;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut MgrChecks, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions {
            return Ok(false);
        }
        let key = versions.last.to_string();
        let (size, decoded) = read_required_with(cx.store, Self::NAME, &key, |bytes| {
            Ok((bytes.len(), MgrStat::from_bytes(&bytes)))
        })?;
        // After a large report, the leader prepares the next one in another turn.
        cx.out.budget.charge(Task::Prepare, 2 * size);
        // ceph-mon continues too (`MgrStatMonitor::update_from_paxos`): the manager's next report replaces the value.
        let stat = decoded.unwrap_or_else(|error| {
            cx.out.log(Level::Warn, format!("ignoring the manager's report in mgrstat/{key}: {error}"));
            let mut stat = map.stat.clone();
            // A manager sends no service map until it has received one, and epoch 0 is not sent.
            stat.service_map.epoch = stat.service_map.epoch.max(1);
            stat
        });
        *map = Arc::new(Committed { versions, stat });
        Ok(true)
    }

    fn after_refresh(here: &mut LocalContext<'_>, _: &Changed) -> Result<(), Halt> {
        if std::mem::take(&mut here.live.mgrstat.are_new) {
            here.request_upkeep();
        }
        Ok(())
    }

    /// The last leader's report applies until the manager sends a new one.
    fn quorum_formed(here: &mut LocalContext<'_>, _: &QuorumView) {
        here.live.mgrstat = MgrChecks::default();
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let versions = round.maps.mgrstat.versions;
        let report = match round.next.mgrstat.take() {
            Some(report) => report,
            None if versions.last.0 == 0 => report::first(&round.view),
            None => return Ok(()),
        };
        let version = versions.advance(Self::NAME, value, VERSIONS_KEPT, TRIM_MIN);
        value.put_version(Self::NAME, version, report.encoded(&round.view));
        Ok(())
    }

    fn health_checks(round: &Round<'_>) -> HealthCheckMap {
        let committed = || round.maps.health.of_service(Self::NAME);
        round.live.mgrstat.checks.as_ref().or_else(committed).cloned().unwrap_or_default()
    }
}

/// Versions that are kept besides the newest, as in ceph-mon.
const VERSIONS_KEPT: u64 = 5;
/// Number of surplus versions that may accumulate before they are trimmed in one batch (`paxos_service_trim_min`).
const TRIM_MIN: u64 = 250;
