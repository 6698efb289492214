//! Checks the active manager's report, and converts it to the stored form.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_types::caps::Access;
use mon_types::encode::{Decode, Encode};
use mon_types::health::HealthCheckMap;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::MMonMgrReport;
use mon_types::message::opaque::Rest;
use mon_types::pgmap::PgMapDigest;
use mon_types::release::Release;
use mon_types::service_map::{ProgressEvent, ServiceMap};

use super::{MgrChecks, availability};
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Round, View, log};

/// Maximum number of health checks in a report. Every evaluation of health copies them, and each new one is logged.
const CHECKS_MAX: usize = 1000;

/// Content of the next version.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    /// The digest, encoded by the manager.
    digest: Bytes,
    service_map: ServiceMap,
    progress_events: BTreeMap<String, ProgressEvent>,
    /// Pool availability statistics, since Ceph 20.
    availability: Rest,
}

/// Whether the report is from the active manager. A report from a replaced manager is stale. Older managers do not
/// name themselves (`MgrStatMonitor::preprocess_report`).
pub(super) fn is_allowed(round: &Round<'_>, requester: &Requester, report: &MMonMgrReport) -> bool {
    requester.may("mgr", Access::EXECUTE) && (report.gid == 0 || report.gid == round.maps.mgr.map.active_gid)
}

pub(super) fn prepare(round: &mut Round<'_>, report: &MMonMgrReport) -> Prepared {
    // Every member will decode it, so it must be readable.
    let service_map = match report.service_map.is_empty() {
        true => Ok(current_service_map(round)),
        false => ServiceMap::from_bytes(&report.service_map),
    };
    let (digest, service_map) = match PgMapDigest::from_bytes(&report.digest)
        .and_then(|digest| Ok((digest, service_map?)))
    {
        Ok(both) => both,
        Err(error) => {
            let text = format!("the report of mgr.{} was rejected: {error}", round.maps.mgr.map.active_name);
            log::write_lazily(round, Priority::WARN, CHANNEL_CLUSTER, text);
            return Prepared::Unchanged(Answer::Nothing);
        }
    };
    let availability = availability::update_availability(round, &digest);
    let (digest, progress_events) = (report.digest.clone(), report.progress_events.clone());
    round.next.mgrstat = Some(Report { digest, service_map, progress_events, availability });
    let checks =
        report.health_checks.0.iter().take(CHECKS_MAX).map(|(code, check)| (code.clone(), check.clone()));
    let checks = Some(HealthCheckMap(checks.collect()));
    if round.live.mgrstat.checks != checks {
        round.live.mgrstat = MgrChecks { checks, are_new: true };
        if let count @ 1.. = report.health_checks.0.len().saturating_sub(CHECKS_MAX) {
            let text = format!("dropped {count} health checks of the manager: the limit is {CHECKS_MAX}");
            log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
        }
    }
    Prepared::Changed(Answer::Nothing)
}

/// Returns the service map, including this round's changes. The manager sends it only when it changes.
fn current_service_map(round: &Round<'_>) -> ServiceMap {
    match &round.next.mgrstat {
        Some(report) => report.service_map.clone(),
        None => round.maps.mgrstat.stat.service_map.clone(),
    }
}

/// Returns the pool availability statistics as of this round.
pub(super) fn availability<'a>(round: &'a Round<'_>) -> &'a Rest {
    let committed = &round.view.maps.mgrstat.stat.pool_availability;
    round.next.mgrstat.as_ref().map_or(committed, |report| &report.availability)
}

/// Changes only the availability of pools.
pub(super) fn set_availability(round: &mut Round<'_>, availability: Rest) {
    let stat = &round.view.maps.mgrstat.stat;
    let report = round.next.mgrstat.get_or_insert_with(|| Report {
        digest: stat.digest.to_bytes(),
        service_map: stat.service_map.clone(),
        progress_events: stat.progress_events.clone(),
        availability: Rest::default(),
    });
    report.availability = availability;
}

/// Returns the initial report, used until a manager sends one.
pub(super) fn first(view: &View<'_>) -> Report {
    let unavailable = (view.identity.release >= Release::Tentacle).then(Vec::new);
    Report {
        availability: Rest::default(),
        digest: PgMapDigest { unavailable, ..PgMapDigest::default() }.to_bytes(),
        service_map: ServiceMap { epoch: 1, modified: view.now.wall, ..ServiceMap::default() },
        progress_events: BTreeMap::new(),
    }
}

impl Report {
    /// Encodes the report for the store. Before Ceph 20, the progress events are the last part.
    pub(super) fn encoded(self, view: &View<'_>) -> Bytes {
        let mut out = Vec::from(self.digest);
        self.service_map.encode(&mut out);
        self.progress_events.encode(&mut out);
        if !self.availability.0.is_empty() {
            self.availability.encode(&mut out);
        } else if view.identity.release >= Release::Tentacle {
            0u32.encode(&mut out);
        }
        out.into()
    }
}
