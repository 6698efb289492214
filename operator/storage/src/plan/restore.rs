//! After a restore of the monitors, imports the newer OSD maps from each OSD in turn, before any daemon runs.

use std::time::Duration;

use super::Planner;
use super::image::Target;
use crate::{Action, ClaimFact, ClaimState, Daemon, Event, ObjectKind, PodFact};

/// Age at which an import pod that cannot start is given up.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// Age at which any import pod is given up, for example one whose volume cannot be attached.
const TIMEOUT: Duration = Duration::from_secs(1800);

impl<'a> Planner<'a> {
    pub(super) fn is_osd_map_paused(&self) -> bool {
        self.ceph.checks.contains("OSDMAP_RESTORE_PAUSED")
    }

    pub(super) fn report_paused_osd_map(&mut self) {
        let step = match self.next_import() {
            Some((id, _)) => {
                self.seen.why_osd_keeps_running().unwrap_or_else(|| format!("importing the maps of osd.{id}"))
            }
            None => "waiting for all OSDs; see ceph osd restore status".into(),
        };
        self.out.block("RestorePaused", format!("the OSD map is paused after a restore: {step}"));
    }

    /// Returns whether the daemons may run.
    pub(super) fn import_maps(&mut self, image: &Target) -> bool {
        let next = self.next_import().filter(|_| self.is_osd_map_paused());
        if !self.is_osd_map_paused() {
            self.out.status.imported_osds.clear();
        }
        if let Some(pod) = &self.seen.import_pod {
            match next.filter(|(id, _)| pod.revision == id.to_string()) {
                Some((id, _)) => self.follow_import(id, pod),
                None => self.out.act(Action::ForceDelete {
                    name: self.manifests.names.import_pod(),
                    uid: pod.uid.clone(),
                }),
            }
            return false;
        }
        let Some((id, claim)) = next else { return true };
        // The daemons hold tickets and maps that are newer than the backup.
        for (daemon, set) in self.seen.sets.iter().filter(|(it, _)| !self.seen.holds_deleted_claim(**it)) {
            let delete = Action::delete(ObjectKind::StatefulSet, daemon.object_name(self.name), &set.uid);
            self.out.change(
                "DaemonStopped",
                format!("stopping {} for the restore", daemon.entity(self.name)),
                vec![delete],
            );
        }
        if self.seen.pods.contains_key(&Daemon::osd(id)) {
            if self.node(Daemon::osd(id)).is_some_and(|node| !node.ready) {
                self.finish_import(id, Err("its node is not ready".into()));
            }
        } else if let Some(monitor) = self.seen.cluster.monitor.as_ref().filter(|_| self.seen.sets.is_empty())
        {
            let manifest =
                self.manifests.import_pod((id, claim.mode), &image.source, &self.settings(), monitor);
            self.out.act(Action::Apply { kind: ObjectKind::Pod, manifest });
        }
        false
    }

    fn next_import(&self) -> Option<(u32, &'a ClaimFact)> {
        let has_maps =
            |claim: &ClaimFact| claim.bound && !claim.deleting && claim.state == ClaimState::Booted;
        let mut all = self.seen.claims.iter().map(|(id, claim)| (*id, claim));
        all.find(|(id, claim)| has_maps(claim) && !self.out.status.imported_osds.contains(id))
    }

    fn follow_import(&mut self, id: u32, pod: &PodFact) {
        let age = pod.created.map(|at| self.seen.now.since(at)).unwrap_or_default();
        let problem = pod.problem();
        if matches!(pod.exit, Some((0, _))) {
            self.finish_import(id, Ok(()));
        } else if pod.exit.is_some()
            || pod.has_failed
            || age >= TIMEOUT
            || (problem.is_some() && age >= START_TIMEOUT)
        {
            self.finish_import(id, Err(problem.unwrap_or_else(|| "its pod did not finish".into())));
        }
    }

    /// A failed import is not repeated: the monitors stay paused while any OSD has a newer map.
    fn finish_import(&mut self, id: u32, result: Result<(), String>) {
        if self.out.is_frozen() {
            return;
        }
        self.out.status.imported_osds.push(id);
        let (reason, message) = match &result {
            Ok(()) => ("MapsImported", format!("the maps of osd.{id} are imported")),
            Err(why) => ("ImportFailed", format!("the maps of osd.{id} are not imported: {why}")),
        };
        self.out.events.push(Event { is_warning: result.is_err(), reason: reason.into(), message });
    }
}
