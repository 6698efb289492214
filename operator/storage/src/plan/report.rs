//! Describes daemons, PGs and health in the status.

use moncluster_api::storage::{DaemonState, DaemonStatus, OsdState, OsdStatus, PgStatus};

use super::Planner;
use super::budget::SETTLE_TIME;
use super::osds::Osd;
use super::output::Finding;
use crate::manifest::EXIT_REFUSED;
use crate::{Daemon, DaemonKind, Event};

impl Planner<'_> {
    pub(super) fn report(&mut self) {
        let ceph = self.ceph;
        let osds: Vec<_> = self.osds.values().map(|osd| self.osd_status(osd)).collect();
        osds.iter().for_each(|osd| self.report_osd(osd));
        let others = [DaemonKind::Mgr, DaemonKind::Mds].into_iter().flat_map(|kind| self.wanted(kind));
        let daemons = others.map(|daemon| self.daemon_status(daemon)).collect();
        let up = self.osds.values().filter(|osd| self.is_up(osd.daemon())).count();
        let status = &mut self.out.status;
        (status.osds, status.daemons, status.pgs) = (osds, daemons, ceph.pgs);
        status.osd_summary = format!("{up}/{}", self.spec.osds.count);
        status.health = Some(ceph.health.clone());
        status.health_checks = ceph.checks.difference(&ceph.mutes).cloned().collect();
        status.capacity_bytes = ceph.capacity_bytes;
        let percent = ceph.used_bytes.checked_div(ceph.capacity_bytes / 100).unwrap_or(0);
        status.used_percent = u32::try_from(percent).unwrap_or(100);
        (self.out.unavailable, self.out.degraded) = (self.why_unavailable(), self.why_degraded());
        self.report_retained();
    }

    pub(super) fn why_down(&self, daemon: Daemon) -> String {
        let node = self.node_name(daemon).zip(self.node(daemon));
        let Some(pod) = self.seen.pods.get(&daemon) else {
            return format!("it has no pod: see the events of StatefulSet {}", daemon.object_name(self.name));
        };
        match node {
            Some((name, node)) if !node.ready => format!("node {name} is not ready"),
            Some((name, node)) if node.is_draining() && pod.node.is_none() => {
                format!("node {name} is cordoned")
            }
            _ if pod.deleted.is_some() => "its pod is terminating".into(),
            _ if pod.ready => "its pod runs, but Ceph does not list it as up".into(),
            _ => pod.problem().unwrap_or_else(|| "its pod is starting".into()),
        }
    }

    fn osd_status(&self, osd: &Osd<'_>) -> OsdStatus {
        let daemon = osd.daemon();
        let exit = self.seen.pods.get(&daemon).filter(|pod| !pod.ready).and_then(|pod| pod.exit.as_ref());
        let (state, mut message) = match (&osd.finding, exit) {
            (Some(finding), _) => finding.clone(),
            (None, Some((EXIT_REFUSED, why))) => (OsdState::Refused, why.clone()),
            _ if self.is_up(daemon)
                && osd.claim.is_some_and(|it| it.revision != self.manifests.claim_revision()) =>
            {
                (
                    OsdState::Up,
                    "it keeps the size, class and mode of its PVC: remove the OSD to replace it".into(),
                )
            }
            _ if self.is_up(daemon) => (OsdState::Up, String::new()),
            _ if osd.has_booted() && osd.previous.is_none_or(|it| it.state != OsdState::Creating) => {
                (OsdState::Down, self.why_down(daemon))
            }
            _ if osd.claim.is_some_and(|claim| !claim.bound) => {
                (OsdState::Creating, format!("its PVC has no volume; {}", self.why_down(daemon)))
            }
            _ => (OsdState::Creating, self.why_down(daemon)),
        };
        if osd.has_foreign_request {
            message += if message.is_empty() { "" } else { "; " };
            message += "a removal request for this ID names another UUID, and is ignored";
        }
        OsdStatus { id: osd.id, uuid: osd.uuid.into(), state, node: self.node_name(daemon).cloned(), message }
    }

    fn report_osd(&mut self, osd: &OsdStatus) {
        let message = format!("osd.{}: {}", osd.id, osd.message);
        match osd.state {
            OsdState::Refused => self.out.block("VolumeRefused", message),
            OsdState::Lost => self.out.block("OsdLost", message),
            OsdState::Creating => self.out.wait("Creating", message),
            OsdState::Down if self.out.status.osd(osd.id).is_some_and(|it| it.state == OsdState::Up) => {
                let is_planned =
                    self.seen.pods.get(&Daemon::osd(osd.id)).is_none_or(|pod| pod.deleted.is_some());
                self.out.events.push(Event { is_warning: !is_planned, reason: "OsdDown".into(), message });
            }
            OsdState::Up | OsdState::Down | OsdState::Draining | OsdState::Purging | OsdState::Removed => {}
        }
    }

    fn daemon_status(&self, daemon: Daemon) -> DaemonStatus {
        let (state, message) = match (self.is_up(daemon), self.is_active(daemon)) {
            (true, true) => (DaemonState::Active, String::new()),
            (true, false) => (DaemonState::Standby, String::new()),
            (false, _) => (DaemonState::Down, self.why_down(daemon)),
        };
        DaemonStatus { name: daemon.entity(self.name), state, node: self.node_name(daemon).cloned(), message }
    }

    fn why_unavailable(&self) -> Option<Finding> {
        let (ceph, PgStatus { total, active, .. }) = (self.ceph, self.ceph.pgs);
        let filesystem = self.out.status.filesystem.as_ref().map(|it| &it.name);
        Some(if !ceph.osds.values().any(|osd| osd.up) {
            ("NoOsds", "no OSD is up".into())
        } else if active < total {
            ("PgsInactive", format!("{} of {total} PGs are inactive or unknown", total - active))
        } else {
            let name = filesystem.filter(|name| ceph.filesystems.get(*name).is_some_and(|it| !it.active))?;
            ("MdsInactive", format!("the file system {name} has no active MDS"))
        })
    }

    fn why_degraded(&self) -> Option<Finding> {
        let (status, PgStatus { total, clean, .. }) = (&self.out.status, self.ceph.pgs);
        Some(if let Some(osd) = status.osds.iter().find(|osd| osd.state == OsdState::Down) {
            ("OsdDown", format!("osd.{}: {}", osd.id, osd.message))
        } else if let Some(daemon) = status.daemons.iter().find(|it| it.state == DaemonState::Down) {
            ("DaemonDown", format!("{}: {}", daemon.name, daemon.message))
        } else if clean < total {
            ("PgsNotClean", format!("{} of {total} PGs are not clean", total - clean))
        } else if self.ceph.health == "HEALTH_ERR" {
            ("HealthError", format!("Ceph reports HEALTH_ERR: {}", status.health_checks.join(", ")))
        } else if !self.has_been_clean_for(SETTLE_TIME) {
            ("Settling", "waiting for current PG states from all OSDs".into())
        } else {
            return None;
        })
    }

    /// Tells the author of a new spec that it deletes no data.
    fn report_retained(&mut self) {
        let status = &self.out.status;
        if self
            .seen
            .storage
            .status
            .as_ref()
            .is_some_and(|it| it.observed_generation == status.observed_generation)
        {
            return;
        }
        let pools = status.pools.iter().filter(|name| self.spec.pools.iter().all(|pool| pool.name != **name));
        let filesystem =
            status.filesystem.iter().filter(|_| self.spec.filesystem.is_none()).map(|it| &it.name);
        for name in pools.chain(filesystem) {
            let message =
                format!("{name} is not in the spec, and is kept until it is deleted with the ceph CLI");
            self.out.events.push(Event { is_warning: true, reason: "Retained".into(), message });
        }
    }
}
