//! Describes daemons, PGs and health in the status.

use std::collections::BTreeSet;

use moncluster_api::storage::{
    DaemonState, DaemonStatus, OSD_MEMORY_TARGET_MIN, OsdState, OsdStatus, PgStatus,
};

use super::Planner;
use super::budget::SETTLE_TIME;
use super::osds::Osd;
use super::output::Finding;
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
        let mut kept =
            self.osds.values().filter(|osd| osd.counts() && self.keeps_old_claim(osd)).map(|osd| osd.id);
        self.out.remark = kept.next().map(|id| {
            format!("the spec is applied, but osd.{id} and {} more OSDs keep a PVC of another class or mode, or a larger one", kept.count())
        });
        self.report_retained();
    }

    pub(super) fn why_down(&self, daemon: Daemon) -> String {
        let node = self.node_name(daemon).zip(self.node(daemon));
        if let Some(why) = self.osd(daemon).and_then(|osd| self.why_volume_is_gone(osd)) {
            return format!(
                "{why}: if it does not return, run kubectl moncluster remove-osd {}",
                daemon.index
            );
        }
        let Some(pod) = self.seen.pods.get(&daemon) else {
            return format!("it has no pod: see the events of StatefulSet {}", daemon.object_name(self.name));
        };
        let is_portable = self.osd(daemon).is_some_and(|osd| osd.is_portable() && osd.is_placed());
        match node {
            _ if is_portable && pod.node.is_none() && pod.start_error.is_some() => format!(
                "no node of its failure domain is free: add or uncordon one; the scheduler says: {}",
                pod.problem().unwrap_or_default()
            ),
            Some((name, node)) if !node.ready && is_portable => format!(
                "node {name} is not ready: if it is powered off, delete it or taint it node.kubernetes.io/out-of-service"
            ),
            Some((name, node)) if !node.ready => format!("node {name} is not ready"),
            Some((name, node)) if node.is_draining() && pod.node.is_none() => {
                format!("node {name} is cordoned")
            }
            _ if pod.deleted.is_some() => "its pod is terminating".into(),
            _ if daemon.kind == DaemonKind::Osd
                && pod.start_error.is_none()
                && self.ceph.flags.contains("noup") =>
            {
                "the OSD map has the flag noup: run ceph osd unset noup".into()
            }
            _ if pod.ready => "its pod runs, but Ceph does not list it as up".into(),
            _ => pod.problem().unwrap_or_else(|| "its pod is starting".into()),
        }
    }

    fn why_volume_is_gone(&self, osd: &Osd<'_>) -> Option<String> {
        let claim = osd.claim?;
        if claim.is_lost {
            let what = if claim.volume.is_some() { "given to another PVC" } else { "deleted" };
            return Some(format!("its PersistentVolume was {what}"));
        }
        let nodes = claim.volume.as_ref().filter(|_| osd.is_local())?.nodes.as_ref()?;
        let name = nodes.first().or_else(|| self.node_name(osd.daemon()))?;
        let is_gone = nodes.iter().all(|name| !self.seen.nodes.contains_key(name));
        is_gone.then(|| format!("its volume is on node {name}, which was deleted"))
    }

    /// Returns whether the OSD's PVC differs from a new one in a way that cannot be changed.
    fn keeps_old_claim(&self, osd: &Osd<'_>) -> bool {
        let wanted = &self.spec.osds;
        osd.claim.is_some_and(|it| {
            it.mode != wanted.volume_mode
                || it.requested_bytes > wanted.size_bytes()
                || (wanted.storage_class_name.is_some() && it.class != wanted.storage_class_name)
        })
    }

    fn osd_status(&self, osd: &Osd<'_>) -> OsdStatus {
        let daemon = osd.daemon();
        let (state, mut message) = match (&osd.finding, self.refusal(osd)) {
            (Some(finding), _) => finding.clone(),
            (None, Some((_, why))) => (OsdState::Refused, self.explain_refusal(osd, why)),
            _ if self.is_up(daemon) && self.is_split(osd) => (
                OsdState::Up,
                "its CRUSH host runs on several nodes, and may leave none for another host".into(),
            ),
            _ if self.is_up(daemon)
                && self
                    .seen
                    .pods
                    .get(&daemon)
                    .and_then(|pod| pod.memory_limit_bytes)
                    .is_some_and(|it| it / 5 * 4 < OSD_MEMORY_TARGET_MIN) =>
            {
                (
                    OsdState::Up,
                    "its memory limit, perhaps from a LimitRange, is below 1120Mi: set osds.resources.limits"
                        .into(),
                )
            }
            _ if self.is_up(daemon) && self.keeps_old_claim(osd) => (
                OsdState::Up,
                "it keeps the size, class and mode of its PVC: remove the OSD to replace it".into(),
            ),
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
        let (node, noout_since) = (self.node_name(daemon).cloned(), self.noout_since(osd));
        OsdStatus {
            id: osd.id,
            uuid: osd.uuid.into(),
            state,
            node,
            noout_since,
            rejoin_pod_uid: self.rejoin_pod_uid(osd),
            message,
            remedies: self.remedies(osd, state),
        }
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
        let rule = self.rule();
        let own_pools = || ceph.pools.iter().filter(|(_, pool)| pool.rule == rule);
        let is_served = |name: &String| {
            let of_filesystem = name.strip_suffix("-data").or_else(|| name.strip_suffix("-metadata"));
            self.out.status.pools.contains(name)
                || filesystem.is_some_and(|it| Some(it.as_str()) == of_filesystem)
        };
        // Ceph lists OSDs as up while too few others are left to report them. Kubernetes notices their nodes.
        let is_up =
            |id: &u32| self.osds.get(id).is_none_or(|osd| osd.map.is_none() || self.is_up(osd.daemon()));
        let up = ceph.osds.iter().filter(|(id, osd)| osd.up && is_up(id));
        let domains_up =
            up.filter_map(|(_, osd)| osd.domain(self.failure_domain())).collect::<BTreeSet<_>>().len();
        Some(if !ceph.osds.values().any(|osd| osd.up) {
            ("NoOsds", "no OSD is up".into())
        } else if self.is_osd_map_paused() {
            ("RestorePaused", "the OSD map is paused after a restore".into())
        } else if ceph.flags.contains("pausewr") || ceph.flags.contains("pauserd") {
            ("OsdsPaused", "the OSD map has the flag pause: run ceph osd unpause".into())
        } else if ceph.checks.contains("OSD_FULL") {
            ("Full", "an OSD is full, which blocks writes: raise osds.size".into())
        } else if let Some((name, _)) =
            ceph.pools.iter().find(|(name, pool)| pool.is_full && (pool.rule == rule || is_served(name)))
        {
            ("PoolFull", format!("pool {name} is full or has reached its quota: see ceph df detail"))
        } else if let Some((name, _)) = own_pools().find(|(_, pool)| domains_up < pool.min_size as usize) {
            (
                "TooFewOsds",
                format!("OSDs run in {domains_up} failure domains, fewer than min_size of pool {name}"),
            )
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
        } else if let Some(Osd { id, .. }) =
            self.osds.values().find(|osd| osd.is_in_service() && osd.claim.is_some_and(|it| it.is_circular))
        {
            (
                "CircularStorage",
                format!(
                    "the volume of osd.{id} is stored on this Ceph cluster: run kubectl moncluster remove-osd {id}"
                ),
            )
        } else if let Some(finding) = self.why_crowded() {
            finding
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
