//! Removes an OSD on request: drains it, waits for `safe-to-destroy`, stops it and purges it. The PVC is kept.

use moncluster_api::label;
use moncluster_api::storage::OsdState;
use serde_json::json;

use super::Planner;
use super::osds::Osd;
use crate::{Action, ClaimState, MapOsd, ObjectKind, Query};

type Progress = Option<(OsdState, String)>;

impl Planner<'_> {
    pub(super) fn plan_removals(&mut self) {
        self.report_invalid_requests();
        for mut osd in self.osds.clone().into_values() {
            let progress = match osd.map {
                None if osd.removal_requested || osd.state() == Some(OsdState::Removed) => {
                    self.clean_up(&osd)
                }
                None => None,
                Some(map) if osd.removal_requested => self.remove(&osd, map),
                Some(map) => self.cancel_removal(&osd, map),
            };
            if let Some((_, message)) = &progress {
                self.out.wait("RemovingOsd", format!("osd.{}: {message}", osd.id));
                osd.finding = progress;
                self.osds.insert(osd.id, osd);
            }
        }
    }

    fn remove(&mut self, osd: &Osd<'_>, map: &MapOsd) -> Progress {
        let id = osd.id;
        if map.crush_weight > 0.0 {
            let needed = self.ceph.pools.values().map(|pool| pool.size).max().unwrap_or(0);
            let left = self.count_domains(self.failure_domain());
            if left < needed && self.has_blank_volume(osd) && !map.up {
                return self.purge_without_store(id);
            }
            if left < needed {
                let why = format!(
                    "the pools need {needed} failure domains, and {left} would be left: add an OSD, or put a blank disk in its place"
                );
                self.out.wait("RemovalBlocked", format!("osd.{id} is not drained yet, because {why}"));
                return None;
            }
            // `osd out` would move the data twice, because the host's weight changes again with the purge.
            self.reweight("OsdDraining", id, 0.0);
            return Some((OsdState::Draining, "moving its PGs to other OSDs".into()));
        }
        // The manager cannot vouch for an OSD that never reported, but that has never had a PG.
        if osd.has_booted()
            && let Err(why) = self.ask(Query::SafeToDestroy(id))
        {
            let is_stopped = osd.previous.is_some_and(|it| it.state == OsdState::Purging);
            // A stopped OSD is started again if PGs are inactive, because they may need it.
            let stays_stopped = is_stopped && self.ceph.pgs.active == self.ceph.pgs.total;
            let state = if stays_stopped { OsdState::Purging } else { OsdState::Draining };
            return Some((state, format!("waiting for safe-to-destroy: {why}")));
        }
        let mut actions = self.stop(osd);
        if !map.up && !self.seen.sets.contains_key(&osd.daemon()) {
            // Without `force`, the manager checks safe-to-destroy again.
            actions.push(Action::Command(match osd.has_booted() {
                true => json!({"prefix": "osd purge", "id": id}),
                false => json!({"prefix": "osd purge-actual", "id": id, "yes_i_really_mean_it": true}),
            }));
            self.out.change("OsdPurged", format!("purging osd.{id}"), actions);
        } else if self.seen.sets.contains_key(&osd.daemon()) {
            self.out.change("OsdStopped", format!("stopping osd.{id}, which is safe to destroy"), actions);
        }
        Some((OsdState::Purging, "it is safe to destroy".into()))
    }

    /// Purges an OSD that has nothing left to drain, so that its replacement can have its volume. Ceph would never call
    /// it safe to destroy, because the PGs cannot become clean before that.
    fn purge_without_store(&mut self, id: u32) -> Progress {
        let (ceph, pgs) = (self.ceph, self.ceph.pgs);
        // The disk may only have another path, and hold the last copy of something.
        if !ceph.mgr_available || pgs.active < pgs.total || ceph.checks.contains("OBJECT_UNFOUND") {
            let why = "the other OSDs may lack some of its data: see ceph health detail";
            self.out.wait("RemovalBlocked", format!("osd.{id} is not purged yet, because {why}"));
            return None;
        }
        let purge = json!({"prefix": "osd purge-actual", "id": id, "yes_i_really_mean_it": true});
        self.command("OsdPurged", format!("purging osd.{id}, whose volume is blank"), purge);
        Some((OsdState::Purging, "its volume is blank, and all PGs are active without it".into()))
    }

    /// Deletes what is left of an OSD that is not in the OSD map, except its PVC.
    fn clean_up(&mut self, osd: &Osd<'_>) -> Progress {
        let unmarked = osd.claim.filter(|claim| !claim.deleting && claim.state != ClaimState::Removed);
        if unmarked.is_none() && !self.seen.sets.contains_key(&osd.daemon()) {
            return None;
        }
        let mut actions = self.stop(osd);
        actions.extend(unmarked.map(|claim| self.mark_claim(osd, claim, ClaimState::Removed)));
        self.out.change("OsdRemoved", format!("finishing the removal of osd.{}", osd.id), actions);
        Some((OsdState::Purging, "it is not in the OSD map".into()))
    }

    /// Restores the weight after a request was withdrawn. The state stays until that has succeeded.
    fn cancel_removal(&mut self, osd: &Osd<'_>, map: &MapOsd) -> Progress {
        let was_leaving = matches!(osd.previous?.state, OsdState::Draining | OsdState::Purging);
        if !was_leaving || map.crush_weight > 0.0 || map.location.is_empty() {
            return None;
        }
        self.reweight("RemovalCancelled", osd.id, osd.weight()?);
        Some((OsdState::Draining, "its removal was cancelled".into()))
    }

    fn stop(&self, osd: &Osd<'_>) -> Vec<Action> {
        let name = osd.daemon().object_name(self.name);
        let set = self.seen.sets.get(&osd.daemon());
        let set = set.map(|set| Action::delete(ObjectKind::StatefulSet, name.clone(), &set.uid));
        [Action::delete(ObjectKind::Secret, name, "")].into_iter().chain(set).collect()
    }

    fn reweight(&mut self, reason: &str, id: u32, weight: f64) {
        let command = json!({"prefix": "osd crush reweight", "name": format!("osd.{id}"), "weight": weight});
        self.command(reason, format!("setting the CRUSH weight of osd.{id} to {weight:.4}"), command);
    }

    /// A well-formed request that matches no OSD blocks nothing: it remains after each finished removal.
    fn report_invalid_requests(&mut self) {
        for (name, uuid) in self.seen.storage.metadata.annotations.iter().flatten() {
            let is_uuid = uuid.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
            if name.strip_prefix(label::REMOVE_OSD).is_some_and(|id| id.parse::<u32>().is_err() || !is_uuid) {
                let advice = "its name must end in an OSD's ID, and its value must be that OSD's UUID";
                self.out.block("InvalidRequest", format!("the annotation {name} is invalid: {advice}"));
            }
        }
    }
}
