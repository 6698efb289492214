//! Restarts outdated daemons in Ceph's upgrade order, and rolls back settings with which a daemon does not start.

use std::time::Duration;

use moncluster_api::CephRelease;
use moncluster_api::storage::{PodSettings, RolledBack};
use serde_json::json;

use super::Planner;
use super::budget::SETTLE_TIME;
use super::image::Target;
use crate::{Action, Daemon, DaemonKind, ObjectKind, Query};

/// Time for which a daemon may fail with new settings.
const ROLLBACK_DELAY: Duration = Duration::from_secs(60);
/// Age at which a pod that is not up counts as failing, even without an error.
const START_TIMEOUT: Duration = Duration::from_secs(600);
/// Time with clean PGs before an OSD is evicted. Kubernetes gets 3 s to process the opened PodDisruptionBudget.
pub(super) const RESTART_DELAY: Duration = SETTLE_TIME.saturating_add(Duration::from_secs(3));

impl Planner<'_> {
    /// Returns the pod settings in effect.
    pub(super) fn settings(&self) -> PodSettings {
        let status = &self.out.status;
        let is_rolled_back =
            status.rolled_back.as_ref().is_some_and(|it| it.generation == status.observed_generation);
        status.last_good.clone().filter(|_| is_rolled_back).unwrap_or_else(|| self.spec.into())
    }

    pub(super) fn check_rollback(&mut self, image: &Target) {
        let (now, generation) = (self.seen.now, self.out.status.observed_generation);
        let failure =
            self.all_wanted().into_iter().find_map(|daemon| self.failure_with_new_settings(daemon, image));
        let status = &mut self.out.status;
        status.rolled_back.take_if(|it| it.generation != generation);
        status.failing_since = failure.as_ref().map(|_| status.failing_since.unwrap_or(now));
        if status.failing_since.is_some_and(|since| now.since(since) >= ROLLBACK_DELAY) {
            status.rolled_back = failure.map(|message| RolledBack { generation, message });
        }
        if let Some(RolledBack { message, .. }) = status.rolled_back.clone() {
            self.out.block(
                "RolledBack",
                format!("the last good settings apply until the spec changes: {message}"),
            );
        }
    }

    fn failure_with_new_settings(&self, daemon: Daemon, image: &Target) -> Option<String> {
        let has_other_cause = self.node(daemon).is_some_and(|node| node.is_draining() || !node.ready)
            || self.osd(daemon).is_some_and(|osd| !osd.is_in_service());
        if self.is_up(daemon) || has_other_cause {
            return None;
        }
        let revision = self.revision(daemon, image, &self.settings());
        let is_new = revision != self.revision(daemon, image, self.out.status.last_good.as_ref()?);
        let fails = self.seen.pods.get(&daemon).is_none_or(|pod| {
            let is_late = pod.created.is_some_and(|at| self.seen.now.since(at) >= START_TIMEOUT);
            pod.revision == revision && (is_late || pod.problem().is_some())
        });
        (is_new && fails).then(|| format!("{}: {}", daemon.entity(self.name), self.why_down(daemon)))
    }

    pub(super) fn plan_rollout(&mut self, image: &Target) {
        // An OSD that is out or has never started holds no rollout up.
        let mut all = self.all_wanted();
        all.retain(|daemon| self.osd(*daemon).is_none_or(|osd| osd.is_in_service()));
        let is_outdated =
            |it: &Daemon| self.has_outdated_pod(*it, image) || self.key_upgrade(*it, image).is_some();
        let outdated: Vec<_> = all.iter().copied().filter(is_outdated).collect();
        let down = all.iter().copied().find(|daemon| !self.is_up(*daemon));
        // Standbys come first, so that there is one failover.
        let Some(next) = outdated.iter().copied().min_by_key(|it| (it.kind, self.is_active(*it))) else {
            // A stopped OSD has not run the new image or settings yet.
            if down.is_none()
                && self.spec.osds.stopped.is_empty()
                && all.iter().any(|daemon| daemon.kind == DaemonKind::Osd)
            {
                self.finish_rollout(image);
            }
            return;
        };
        let batch = match down.filter(|down| down.kind <= next.kind) {
            Some(down) => Err(format!("waiting for {}: {}", down.entity(self.name), self.why_down(down))),
            None => self.next_batch(next, &outdated, image),
        };
        let message = batch.map_or_else(|why| why, |batch| self.restart(&batch, image));
        self.out.wait("RollingOut", format!("{message} (outdated daemons: {})", outdated.len()));
    }

    /// Returns whether Ceph allows daemons of this kind to run different versions for a while.
    pub(super) fn can_upgrade(&self, kind: DaemonKind) -> bool {
        kind != DaemonKind::Mds || self.ceph.filesystems.values().all(|it| it.single_mds)
    }

    /// Returns the daemons to restart with `next`, or what the rollout waits for.
    fn next_batch(
        &mut self,
        next: Daemon,
        outdated: &[Daemon],
        image: &Target,
    ) -> Result<Vec<Daemon>, String> {
        let refused = |why| format!("waiting for ok-to-stop: {why}");
        match next.kind {
            DaemonKind::Mgr => Ok(vec![next]),
            DaemonKind::Mds => {
                let is_upgrade =
                    self.seen.sets.get(&next).is_some_and(|set| set.image != image.source.reference());
                if is_upgrade && !self.can_upgrade(next.kind) {
                    return Err(
                        "set max_mds to 1 and allow_standby_replay to false for the MDS upgrade".into()
                    );
                }
                self.ask(Query::MdsOkToStop(next.ceph_id(self.name))).map_err(refused)?;
                Ok(vec![next])
            }
            DaemonKind::Osd => {
                if !self.has_been_clean_for(RESTART_DELAY) && !self.is_rescue(next) {
                    return Err("waiting for clean PGs".into());
                }
                let domain = |daemon: Daemon| self.osd(daemon)?.map?.domain(self.failure_domain());
                let joins =
                    |it: &Daemon| *it == next || (domain(next).is_some() && domain(*it) == domain(next));
                let batch: Vec<_> = outdated.iter().copied().filter(joins).collect();
                // A pool with an administrator's own CRUSH rule may allow only single OSDs.
                let alone = self.ask(Query::OsdsOkToStop(vec![next.index]));
                if batch.len() > 1
                    && self.ask(Query::OsdsOkToStop(batch.iter().map(|it| it.index).collect())).is_ok()
                {
                    return Ok(batch);
                }
                alone.map(|()| vec![next]).map_err(refused)
            }
        }
    }

    fn restart(&mut self, batch: &[Daemon], image: &Target) -> String {
        let mut actions: Vec<_> = batch.iter().map(|daemon| self.apply_set(*daemon, image)).collect();
        for (daemon, pod) in self.seen.pods.iter().filter(|(daemon, _)| batch.contains(daemon)) {
            let name = self.pod_name(*daemon);
            // The eviction uses up the budget, so no drain can take another failure domain meanwhile.
            // In a rescue the budget is closed anyway.
            actions.push(match actions.len() == batch.len() && !self.is_rescue(*daemon) {
                true => Action::Evict { name, uid: pod.uid.clone() },
                false => Action::delete(ObjectKind::Pod, name, &pod.uid),
            });
        }
        // A key is replaced only once its daemon is stopping.
        actions.extend(batch.iter().filter_map(|daemon| self.key_upgrade(*daemon, image)));
        let names: Vec<_> = batch.iter().map(|daemon| daemon.entity(self.name)).collect();
        let message = format!("restarting {}", names.join(", "));
        self.out.change("Restarting", message.clone(), actions);
        message
    }

    fn finish_rollout(&mut self, image: &Target) {
        self.out.status.last_good = Some(self.settings());
        self.upgrade_service_cipher(image);
        let release = CephRelease::from_number(image.version.0);
        let Some(release) = release.filter(|_| release > self.ceph.require_osd_release) else { return };
        // The versions are those of running OSDs.
        let is_unknown =
            |(id, osd): (&u32, &crate::MapOsd)| !osd.up && osd.up_from > 0 && !self.osds.contains_key(id);
        if self.ceph.osd_versions.iter().any(|it| it.0 < release.number())
            || self.ceph.osds.iter().any(is_unknown)
        {
            let message = format!("require-osd-release waits until all OSDs of the cluster run {release}");
            return self.out.wait("OldOsds", message);
        }
        let require = json!({"prefix": "osd require-osd-release", "release": release});
        self.command("ReleaseRequired", format!("setting require-osd-release to {release}"), require);
    }
}
