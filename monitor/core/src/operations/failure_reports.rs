//! Keeps the failure reports of this monitor's OSDs, to send them to each new leader.
//!
//! A leader counts reports in memory, and an OSD repeats them only in a new session. Without this, an election between
//! the first report and the last would leave a hung OSD up.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_osdmap::OsdMap;
use mon_types::message::MOSDFailure;
use mon_types::message::osd::FailureFlags;
use mon_types::osd::OsdId;

use super::Operations;
use super::operation::{Operation, Origin};
use crate::cx::Cx;
use crate::event::SessionId;

/// Reports that were not canceled, by the reporter's session and the target, with their time of arrival.
#[derive(Debug, Default)]
pub(super) struct FailureReports(BTreeMap<(SessionId, OsdId), (MOSDFailure, Duration)>);

impl Operations {
    pub(super) fn record_failure_report(&mut self, now: Duration, session: SessionId, report: &MOSDFailure) {
        let key = (session, report.target);
        // An immediate report is decided by the first leader that receives it.
        if report.flags == FailureFlags::FAILED && is_target_up(self.osdmap(), report) {
            self.failure_reports.0.insert(key, (report.clone(), now));
        } else {
            self.failure_reports.0.remove(&key);
        }
    }

    /// Drops reports whose reporter has left, or whose target was marked down.
    pub(super) fn trim_failure_reports(&mut self) {
        let (sessions, map) = (&self.state.sessions, &self.state.maps.osd.map);
        let reports = &mut self.failure_reports.0;
        reports.retain(|(session, _), (report, _)| {
            sessions.find(*session).is_some() && is_target_up(map, report)
        });
    }

    pub(super) fn resend_failure_reports(&mut self, cx: &mut Cx<'_>) {
        self.trim_failure_reports();
        for ((session, _), (mut report, arrived)) in self.failure_reports.0.clone() {
            let Some(found) = self.state.sessions.find_mut(session) else { continue };
            found.operations += 1;
            let age = i32::try_from(cx.now.mono.saturating_sub(arrived).as_secs()).unwrap_or(i32::MAX);
            report.failed_for_secs = report.failed_for_secs.saturating_add(age);
            let requester = found.requester.clone();
            self.submit(
                cx,
                Operation::new(Origin::Client(session), requester, 0, report.into(), cx.now.mono),
            );
        }
    }
}

/// Returns whether the OSD process that the report is about is still up.
fn is_target_up(map: &OsdMap, report: &MOSDFailure) -> bool {
    map.osd(report.target).is_some_and(|osd| {
        osd.is_up() && osd.addrs.client == report.target_addrs && osd.info.up_from <= report.epoch
    })
}
