//! Disks that were replaced, or that have another path or node: the advice for an administrator, and the move of an OSD's
//! PVC to the volume that has its disk now.
//!
//! The operator may not write PersistentVolumes. The administrator requests a move by reserving one with its `claimRef`.

use moncluster_api::label;
use moncluster_api::storage::{OsdState, Remedy};
use serde_json::{Value, json};

use super::Planner;
use super::osds::Osd;
use crate::manifest::{EXIT_BLANK, EXIT_REFUSED};
use crate::{Action, ClaimFact, Daemon, ObjectKind, Observation, UnboundVolume};

/// Returns the volume to which the PVC of an OSD moves. A running OSD is never stopped for that.
pub(super) fn reserved_volume<'a>(seen: &'a Observation, osd: &Osd<'_>) -> Option<&'a UnboundVolume> {
    let volume = seen.unbound_volumes.iter().find(|it| it.reserved_for == Some(osd.id))?;
    let has_it = |claim: &ClaimFact| {
        !claim.deleting && !claim.is_lost && claim.volume.as_ref().is_some_and(|it| it.name == volume.name)
    };
    let runs = seen.pods.get(&osd.daemon()).is_some_and(|pod| pod.ready);
    let is_due = osd.map.is_some() && osd.has_booted() && !osd.removal_requested;
    (is_due && !runs && !osd.claim.is_some_and(has_it)).then_some(volume)
}

impl Planner<'_> {
    pub(super) fn plan_moves(&mut self) {
        for osd in self.osds.clone().values() {
            let Some(volume) = osd.moves_to else { continue };
            let (id, name) = (osd.id, osd.daemon().object_name(self.name));
            let pod =
                self.seen.pods.get(&osd.daemon()).filter(|it| it.node.is_some() && it.deleted.is_none());
            let action = match (osd.claim, pod) {
                (Some(ClaimFact { volume: Some(old), .. }), _) if !old.is_retained => {
                    let advice = "set its reclaim policy to Retain";
                    let message =
                        format!("osd.{id} is not moved, because PV {} would be deleted: {advice}", old.name);
                    self.out.block("VolumeRefused", message);
                    continue;
                }
                (Some(claim), _) if !claim.deleting => Action::delete(ObjectKind::Claim, name, &claim.uid),
                (Some(_), Some(pod)) => {
                    Action::delete(ObjectKind::Pod, self.pod_name(osd.daemon()), &pod.uid)
                }
                (Some(_), None) => {
                    let advice = "if its node is gone, delete that Node";
                    self.out.wait(
                        "MovingOsd",
                        format!("osd.{id} waits for its old pod and PVC to end: {advice}"),
                    );
                    continue;
                }
                (None, _) => {
                    let manifest = self.manifests.claim_on(volume, id, osd.uuid, &self.ceph.fsid);
                    Action::Apply { kind: ObjectKind::Claim, manifest }
                }
            };
            self.out.change(
                "MovingOsd",
                format!("moving the PVC of osd.{id} to PV {}", volume.name),
                vec![action],
            );
        }
    }

    /// Returns whether the OSD's pod has found its volume blank, and the OSD has been up before.
    pub(super) fn has_blank_volume(&self, osd: &Osd<'_>) -> bool {
        self.refusal(osd).is_some_and(|(code, _)| code == EXIT_BLANK)
    }

    /// Returns the exit code and message with which the OSD's pod refuses its volume.
    pub(super) fn refusal(&self, osd: &Osd<'_>) -> Option<(i32, &str)> {
        let failure = self.seen.pods.get(&osd.daemon())?.failure();
        failure.filter(|(code, _)| [EXIT_REFUSED, EXIT_BLANK].contains(code))
    }

    /// The pod knows only the UUID on the volume, and would advise to wipe the disk of another OSD.
    pub(super) fn explain_refusal(&self, osd: &Osd<'_>, why: &str) -> String {
        let node = self.node_name(osd.daemon()).map_or_else(String::new, |it| format!(" on node {it}"));
        let place = format!("PVC {}{node}", osd.daemon().object_name(self.name));
        let Some(owner) = self.owner_of_volume(osd) else { return format!("{why} ({place})") };
        let advice = match osd.has_booted() || !self.is_up(Daemon::osd(owner)) {
            true => "a disk has another path now, and nothing is lost".to_owned(),
            false => format!("remove osd.{}, and look for two PersistentVolumes of one disk", osd.id),
        };
        format!("the volume holds the data of osd.{owner}, so do not wipe it: {advice} ({place})")
    }

    /// Returns the commands that may bring an OSD back, by what has happened to its disk.
    pub(super) fn remedies(&self, osd: &Osd<'_>, state: OsdState) -> Vec<Remedy> {
        let Some((claim, volume)) = osd.claim.and_then(|it| Some((it, it.volume.as_ref()?))) else {
            return Vec::new();
        };
        let (id, namespace) = (osd.id, self.manifests.names.namespace);
        let remedy = |when: &str, commands: Vec<String>| Remedy { when: when.into(), commands };
        let remove = |id: u32, flag: &str| {
            format!("kubectl moncluster -n {namespace} -c {} remove-osd {id} {flag}", self.spec.cluster)
        };
        let reserve = |volume: &str, id: u32| {
            let name = Daemon::osd(id).object_name(self.name);
            let claim = json!({"namespace": namespace, "name": name, "uid": null, "resourceVersion": null});
            let is_leaving = self.osds.get(&id).is_some_and(|it| it.removal_requested);
            is_leaving
                .then(|| remove(id, "--cancel"))
                .into_iter()
                .chain([set_claim_ref(volume, &claim)])
                .collect()
        };
        let delete_claim =
            format!("kubectl -n {namespace} delete pvc {}", osd.daemon().object_name(self.name));
        let mut reuse = vec![delete_claim.clone()];
        if volume.is_retained {
            let own = format!("{}={}", label::STORAGE, self.name);
            reuse.extend([
                set_claim_ref(&volume.name, &Value::Null),
                // The scheduler may miss that the volume is free, and try a waiting pod again only after five minutes.
                format!("kubectl -n {namespace} delete pod -l {own} --field-selector=spec.nodeName="),
            ]);
        }
        if state == OsdState::Removed && osd.is_local() && !claim.deleting {
            return vec![remedy("to put a new OSD on its disk, once that is blank", reuse)];
        }
        if osd.finding.is_some() || state == OsdState::Up {
            return Vec::new();
        }
        if let Some(owner) = self.owner_of_volume(osd).filter(|it| !self.is_up(Daemon::osd(*it))) {
            let mut commands: Vec<_> = reserve(&volume.name, owner);
            if !osd.has_booted() {
                commands.extend([remove(id, "--wait"), delete_claim]);
            }
            return vec![remedy(&format!("to give the disk back to osd.{owner}"), commands)];
        }
        let mut all = Vec::new();
        if osd.has_booted() && osd.is_local() {
            let is_free =
                |it: &&UnboundVolume| it.reserved_for.is_none() && Some(&it.class) == claim.class.as_ref();
            let free: Vec<_> = self.seen.unbound_volumes.iter().filter(is_free).collect();
            let name = if let [only] = free[..] { only.name.as_str() } else { "NEW_VOLUME" };
            let when = "if its disk has another path or node, list that in localStorage.nodes and upgrade the release; then";
            all.push(remedy(when, reserve(name, id)));
        }
        if self.has_blank_volume(osd) {
            let commands = [remove(id, "--wait")].into_iter().chain(reuse).collect();
            all.push(remedy("if its disk was replaced or wiped", commands));
        } else if !all.is_empty() && self.node(osd.daemon()).is_some_and(|it| it.ready && !it.is_draining()) {
            // A container gets the device that the path led to when its pod started.
            let restart = format!("kubectl -n {namespace} delete pod {}", self.pod_name(osd.daemon()));
            all.push(remedy("if its disk has failed, put a blank one at the same path; then", vec![restart]));
        }
        all
    }

    /// Returns the other OSD whose store this OSD's pod has found.
    fn owner_of_volume(&self, osd: &Osd<'_>) -> Option<u32> {
        let (_, why) = self.refusal(osd)?;
        self.ceph.osds.iter().find(|(id, it)| **id != osd.id && why.contains(&it.uuid)).map(|(id, _)| *id)
    }
}

fn set_claim_ref(volume: &str, claim: &Value) -> String {
    format!("kubectl patch pv {volume} -p '{}'", json!({"spec": {"claimRef": claim}}))
}
