//! Creates OSDs: PVC, then StatefulSet, and once the PVC has a volume, `osd new`, key and Secret.
//!
//! The PVC records the OSD's ID and UUID before anything else exists, so each later step can be repeated.

use std::collections::BTreeMap;

use moncluster_api::label;
use moncluster_api::storage::{FailureDomain, OsdState, OsdStatus, VolumeMode};
use serde_json::json;

use super::Planner;
use crate::{Action, Ceph, ClaimFact, ClaimState, Daemon, MapOsd, ObjectKind, Observation, UnboundVolume};

/// What is known about one OSD of the CephStorage.
#[derive(Debug, Clone)]
pub(super) struct Osd<'a> {
    pub(super) id: u32,
    pub(super) uuid: &'a str,
    pub(super) claim: Option<&'a ClaimFact>,
    /// Its entry in the OSD map, if the UUID matches.
    pub(super) map: Option<&'a MapOsd>,
    pub(super) previous: Option<&'a OsdStatus>,
    pub(super) removal_requested: bool,
    /// Whether a removal request names its ID with the UUID of another OSD. That of a purged one is a finished request.
    pub(super) has_foreign_request: bool,
    /// The volume that an administrator has reserved for it, while its PVC is not on that volume yet.
    pub(super) moves_to: Option<&'a UnboundVolume>,
    /// A state that does not follow from the pod, and its message.
    pub(super) finding: Option<(OsdState, String)>,
}

/// Lists the OSDs that have a PVC, and those that had one and still exist.
pub(super) fn list<'a>(seen: &'a Observation, ceph: &'a Ceph) -> BTreeMap<u32, Osd<'a>> {
    let (status, annotations) = (seen.storage.status.as_ref(), seen.storage.metadata.annotations.as_ref());
    let mut uuids: BTreeMap<_, _> =
        status.iter().flat_map(|it| &it.osds).map(|it| (it.id, &it.uuid)).collect();
    for (id, claim) in &seen.claims {
        if !claim.osd_uuid.is_empty() || !uuids.contains_key(id) {
            uuids.insert(*id, &claim.osd_uuid);
        }
    }
    let mut all = BTreeMap::new();
    for (id, uuid) in uuids {
        let request = annotations.and_then(|it| it.get(&format!("{}{id}", label::REMOVE_OSD)));
        let mut osd = Osd {
            id,
            uuid,
            claim: seen.claims.get(&id),
            map: ceph.osds.get(&id).filter(|it| it.uuid == *uuid),
            previous: status.and_then(|it| it.osd(id)).filter(|it| it.uuid == *uuid),
            removal_requested: request == Some(uuid),
            has_foreign_request: request
                .is_some_and(|it| it != uuid && ceph.osds.values().any(|osd| osd.uuid == *it)),
            moves_to: None,
            finding: None,
        };
        osd.moves_to = super::disk::reserved_volume(seen, &osd);
        osd.finding = osd.diagnose(ceph).map(|(state, message)| (state, message.to_owned()));
        if osd.claim.is_some() || osd.map.is_some() || seen.sets.contains_key(&osd.daemon()) {
            all.insert(id, osd);
        }
    }
    all
}

impl Osd<'_> {
    fn diagnose(&self, ceph: &Ceph) -> Option<(OsdState, &'static str)> {
        Some(match self.claim.filter(|claim| !claim.deleting) {
            _ if self.claim.is_some_and(|claim| claim.state == ClaimState::Removed) => {
                (OsdState::Removed, "delete the PVC to release the volume")
            }
            _ if self.moves_to.is_some() => {
                (OsdState::Down, "it gets a PVC on the volume that is reserved for it")
            }
            None if self.is_unused() => (OsdState::Removed, "its PVC is being deleted"),
            None if self.claim.is_some() => (
                OsdState::Lost,
                "its PVC was deleted, and lasts only as long as its pod: to keep the data, set the PV's reclaim policy to Retain now, and see \"OSD PVCs are deleted\" in the runbook",
            ),
            None => (
                OsdState::Lost,
                "its PVC was deleted: if the PV still exists, run kubectl moncluster adopt --no-monitors; otherwise remove the OSD",
            ),
            Some(claim) if claim.adopt && claim.osd_uuid.is_empty() => match ceph.osds.contains_key(&self.id)
            {
                true => (OsdState::Creating, "its volume is being adopted"),
                false => (
                    OsdState::Lost,
                    "the OSD map has no OSD with the ID of this adopted volume: delete the PVC",
                ),
            },
            Some(claim) if claim.osd_uuid.is_empty() || claim.fsid.is_empty() => (
                OsdState::Refused,
                "its PVC has lost the annotation with the OSD's UUID or the fsid: restore that from ceph osd dump",
            ),
            Some(claim) if claim.fsid != ceph.fsid => (
                OsdState::Refused,
                "its PVC belongs to a cluster with another fsid: restore that, or delete the PVC",
            ),
            Some(claim) if claim.is_circular && !self.has_booted() => (
                OsdState::Refused,
                "its PVC would be stored on this Ceph cluster: set osds.storageClassName to another class, and delete the PVC",
            ),
            Some(_) if self.map.is_some() => return None,
            Some(_) if self.has_booted() => {
                (OsdState::Lost, "it is not in the OSD map: restore that, or remove the OSD")
            }
            Some(_) if ceph.osds.contains_key(&self.id) => {
                (OsdState::Lost, "another OSD took its ID: delete the PVC")
            }
            Some(_) => return None,
        })
    }

    pub(super) const fn daemon(&self) -> Daemon {
        Daemon::osd(self.id)
    }

    pub(super) fn state(&self) -> Option<OsdState> {
        self.finding.as_ref().map(|(state, _)| *state)
    }

    pub(super) fn has_booted(&self) -> bool {
        self.map.is_some_and(|it| it.up_from > 0) || self.claim.is_some_and(|it| it.state != ClaimState::New)
    }

    pub(super) fn is_in_service(&self) -> bool {
        self.map.is_some_and(MapOsd::is_in_service)
    }

    /// Returns whether the operator starts and restarts it. A pod is all that keeps a deleted PVC, so it is left
    /// alone.
    pub(super) fn should_run(&self) -> bool {
        matches!(self.state(), None | Some(OsdState::Draining)) && self.claim.is_some_and(|it| !it.deleting)
    }

    /// Returns the CRUSH weight: the size of its store in TiB.
    pub(super) fn weight(&self) -> Option<f64> {
        let bytes = self.claim.map(|claim| match claim.mode {
            VolumeMode::Block => claim.usable_bytes(),
            VolumeMode::Filesystem => claim.usable_bytes() / 10 * 9,
        });
        Some(bytes? as f64 / (1u64 << 40) as f64)
    }

    /// Returns the name of its CRUSH host.
    pub(super) fn host(&self) -> Option<&str> {
        self.map?.domain(FailureDomain::Host)
    }

    pub(super) fn is_placed(&self) -> bool {
        self.host().is_some()
    }

    /// Returns whether its volume is known to move between nodes.
    pub(super) fn is_portable(&self) -> bool {
        self.claim.and_then(|it| it.volume.as_ref()).is_some_and(|it| it.is_portable)
    }

    /// Returns whether its volume is known to be tied to one node.
    pub(super) fn is_local(&self) -> bool {
        self.claim.and_then(|it| it.volume.as_ref()).is_some_and(|it| !it.is_portable)
    }

    fn is_unused(&self) -> bool {
        self.map.is_none() && !self.has_booted()
    }

    /// Returns whether it counts towards `spec.osds.count`. One that does not gets a replacement.
    pub(super) fn counts(&self) -> bool {
        let has_claim = self.claim.is_some_and(|it| !it.deleting && it.state != ClaimState::Removed);
        !self.removal_requested && (has_claim || self.moves_to.is_some())
    }
}

impl Planner<'_> {
    pub(super) fn plan_osds(&mut self) {
        let wanted = self.spec.osds.count as usize;
        let mut count = self.osds.values().filter(|osd| osd.counts()).count();
        self.create_claims(wanted.saturating_sub(count));
        for osd in self.osds.clone().values().rev() {
            self.adopt(osd);
            let Some(claim) = osd.claim.filter(|_| osd.finding.is_none() && !osd.removal_requested) else {
                continue;
            };
            if osd.is_unused() && claim.bound {
                let new = json!({"prefix": "osd new", "uuid": osd.uuid, "id": osd.id});
                self.command("OsdAdded", format!("adding osd.{} to the OSD map", osd.id), new);
            } else if osd.is_unused() && (count > wanted || claim.revision != self.manifests.claim_revision())
            {
                count -= 1;
                self.discard_claim(osd, claim);
            } else if claim.state == ClaimState::New && osd.has_booted() {
                self.out.act(self.mark_claim(osd, claim, ClaimState::Booted));
            }
        }
        if count > wanted {
            let advice = "choose those to remove with kubectl moncluster remove-osd";
            self.out.block(
                "TooManyOsds",
                format!("spec.osds.count is {wanted}, and {count} OSDs exist: {advice}"),
            );
        }
    }

    /// Records the UUID that the OSD map has for an adopted volume's ID. The pod refuses a volume with another one.
    fn adopt(&mut self, osd: &Osd<'_>) {
        let claim = osd.claim.filter(|it| it.adopt && it.osd_uuid.is_empty() && !it.deleting);
        if let Some((claim, map)) = claim.zip(self.ceph.osds.get(&osd.id)) {
            let annotations =
                json!({label::OSD_UUID: map.uuid, label::FSID: self.ceph.fsid, label::ADOPT: null});
            let patch = self.patch_claim(osd, claim, json!({"metadata": {"annotations": annotations}}));
            self.out.change("OsdAdopted", format!("adopting the volume of osd.{}", osd.id), vec![patch]);
        }
    }

    pub(super) fn mark_claim(&self, osd: &Osd<'_>, claim: &ClaimFact, state: ClaimState) -> Action {
        let name = osd.daemon().object_name(self.name);
        Action::MarkClaim { name, resource_version: claim.resource_version.clone(), state }
    }

    fn create_claims(&mut self, count: usize) {
        let seen = self.seen;
        let is_free = |id: &u32| {
            let has_objects =
                seen.sets.contains_key(&Daemon::osd(*id)) || seen.pods.contains_key(&Daemon::osd(*id));
            !(has_objects || self.osds.contains_key(id) || self.ceph.osds.contains_key(id))
        };
        // The default class may have become one of this Ceph cluster since the first OSD was created.
        let mut used =
            seen.claims.values().rev().filter(|it| it.bound && it.has_usable_class && !it.is_circular);
        let inherited = used
            .find(|it| it.mode == self.spec.osds.volume_mode)
            .map(|it| it.class.as_deref().unwrap_or_default());
        let class = self.spec.osds.storage_class_name.as_deref().or(inherited);
        for (id, uuid) in (0..).filter(is_free).zip(&seen.uuids).take(count) {
            let manifest = self.manifests.claim(id, uuid, &self.ceph.fsid, class);
            let create = Action::Apply { kind: ObjectKind::Claim, manifest };
            self.out.change("PvcCreated", format!("creating the PVC of osd.{id}"), vec![create]);
        }
    }

    /// Deletes a PVC that never had a volume, which takes back a mistyped count, size or class.
    fn discard_claim(&mut self, osd: &Osd<'_>, claim: &ClaimFact) {
        let delete = Action::Delete {
            kind: ObjectKind::Claim,
            name: osd.daemon().object_name(self.name),
            uid: claim.uid.clone(),
            resource_version: claim.resource_version.clone(),
        };
        let message =
            format!("deleting the PVC of osd.{}, which has no volume and differs from the spec", osd.id);
        self.out.change("PvcDeleted", message, vec![delete]);
    }
}
