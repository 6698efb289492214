//! An OSD is marked down only for a cause: it requested that, another process booted with its ID, or since it last
//! came up one peer's connection was refused or two peers reported missed heartbeats. No run is long enough for
//! beacons to be overdue. The OSDs of silent hosts are checked in `world/hosts.rs`.

use std::collections::{BTreeMap, BTreeSet};

use mon_core::event::ClientInfo;
use mon_osdmap::OsdId;
use mon_osdmap::osd::Osd;
use mon_types::addr::AddrVec;
use mon_types::id::MapEpoch;
use mon_types::message::Message;
use mon_types::message::osd::FailureFlags;

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct OsdDowns {
    reports: BTreeMap<OsdId, OsdReports>,
}

/// The messages about one OSD that monitors were sent.
#[derive(Debug, Default)]
struct OsdReports {
    booted_at: BTreeSet<AddrVec>,
    stopped_at: BTreeSet<AddrVec>,
    was_silent: bool,
    /// The newest map epoch in which a peer reported a refused connection.
    refused: MapEpoch,
    /// The newest map epoch in which each peer reported missed heartbeats.
    missed: BTreeMap<String, MapEpoch>,
}

impl OsdReports {
    fn is_cause(&self, osd: &Osd) -> bool {
        self.stopped_at.contains(&osd.addrs.client)
            || self.booted_at.len() > 1
            || self.was_silent
            || self.refused >= osd.info.up_from
            || self.missed.values().filter(|epoch| **epoch >= osd.info.up_from).count() >= 2
    }
}

impl Invariant for OsdDowns {
    fn name(&self) -> &'static str {
        "osds down"
    }

    fn daemon_sent(&mut self, daemon: &ClientInfo, message: &Message) {
        match message {
            Message::OsdBoot(boot) => {
                self.reports
                    .entry(boot.superblock.whoami)
                    .or_default()
                    .booted_at
                    .insert(daemon.addrs.clone());
            }
            Message::OsdMarkMeDown(stop) => {
                self.reports.entry(stop.target).or_default().stopped_at.insert(stop.target_addrs.clone());
            }
            Message::OsdFailure(report) if report.flags.contains(FailureFlags::FAILED) => {
                let said = self.reports.entry(report.target).or_default();
                let newest = match report.flags.contains(FailureFlags::IMMEDIATE) {
                    true => &mut said.refused,
                    false => said.missed.entry(daemon.entity.id.clone()).or_default(),
                };
                *newest = report.epoch.max(*newest);
            }
            _ => {}
        }
    }

    fn host_went_silent(&mut self, osd: OsdId) {
        self.reports.entry(osd).or_default().was_silent = true;
    }

    fn chosen(&mut self, committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        let Some((before, after)) = committed.daemon_maps.osdmap().zip(chosen.daemon_maps.osdmap()) else {
            return Ok(());
        };
        for (id, osd) in before.existing().filter(|(id, osd)| osd.is_up() && !after.is_up(*id)) {
            let said = self.reports.entry(id).or_default();
            if !said.is_cause(osd) {
                let (since, epoch) = (osd.info.up_from, after.epoch);
                return Err(format!(
                    "osd.{id}, up since {since}, is down in {epoch} without a cause: {said:?}"
                ));
            }
        }
        Ok(())
    }
}
