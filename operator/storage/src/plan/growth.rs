//! Expands OSDs to `spec.osds.size`: the PVC, then the store by a restart, and last the CRUSH weights.

use std::time::Duration;

use moncluster_api::label;
use serde_json::{Value, json};

use super::Planner;
use super::osds::Osd;
use crate::{Action, ClaimFact, ClaimState, Daemon};

/// Health checks with which PGs may never become clean, until OSDs grow.
const FULL_CHECKS: [&str; 4] = ["OSD_FULL", "OSD_BACKFILLFULL", "PG_BACKFILL_FULL", "PG_RECOVERY_FULL"];
/// Minimum age of all OSD pods before `ok-to-stop` alone decides a restart. PG states lag by about 10 s.
const POD_AGE_MIN: Duration = Duration::from_secs(60);

impl Planner<'_> {
    pub(super) fn plan_growth(&mut self) {
        let size = &self.spec.osds.size;
        let (mut grown, mut is_pending) = (Vec::new(), false);
        for osd in self.osds.clone().into_values().filter(|osd| osd.counts() && osd.is_placed()) {
            let (id, Some(claim)) = (osd.id, osd.claim.filter(|it| it.state == ClaimState::Booted)) else {
                continue;
            };
            let (wanted, usable) = (self.spec.osds.size_bytes(), claim.usable_bytes());
            let Some(adjusted) = claim.adjusted_bytes else {
                self.out.act(self.record_size(&osd, claim));
                continue;
            };
            if usable < wanted && claim.requested_bytes < wanted {
                is_pending |= claim.is_expandable;
                self.expand_claim(&osd, claim);
            } else if usable < claim.requested_bytes {
                is_pending = true;
                let name = osd.daemon().object_name(self.name);
                self.out.wait(
                    "Expanding",
                    format!("waiting for the volume of osd.{id} to grow: see the events of PVC {name}"),
                );
            } else if usable > adjusted
                && self.is_up(osd.daemon())
                && !self.needs_restart_to_grow(osd.daemon())
            {
                grown.push((osd, claim));
            } else if usable > adjusted {
                // An OSD that is down for another reason does not hold the other weights back once it is out.
                is_pending |= osd.is_in_service();
                self.out.wait("Expanding", format!("osd.{id} grows to {size} at its next start"));
            }
        }
        // Weights that change together keep their proportions, so the data is not moved there and back.
        for (osd, claim) in grown.iter().filter(|_| !is_pending) {
            let present = osd.map.map_or(0.0, |it| it.crush_weight);
            let weight = osd.weight().filter(|weight| present > 0.0 && present < *weight);
            let reweight = weight.map(|weight| json!({"prefix": "osd crush reweight", "name": format!("osd.{}", osd.id), "weight": weight}));
            let actions =
                reweight.map(Action::Command).into_iter().chain([self.record_size(osd, claim)]).collect();
            self.out.change("OsdExpanded", format!("osd.{} uses its larger volume", osd.id), actions);
        }
    }

    /// Returns whether an OSD's volume has grown since its pod was created.
    pub(super) fn needs_restart_to_grow(&self, daemon: Daemon) -> bool {
        let both = self
            .osd(daemon)
            .filter(|osd| osd.counts())
            .and_then(|osd| osd.claim)
            .zip(self.seen.pods.get(&daemon));
        both.is_some_and(|(claim, pod)| {
            claim.adjusted_bytes.is_some_and(|adjusted| claim.usable_bytes() > adjusted.max(pod.osd_bytes))
        })
    }

    /// Returns whether a restart that expands an OSD must not wait for clean PGs, because they lack the space.
    pub(super) fn is_rescue(&self, daemon: Daemon) -> bool {
        let is_settled = |osd: &Osd<'_>| {
            let created = self.seen.pods.get(&osd.daemon()).and_then(|pod| pod.created);
            self.is_up(osd.daemon()) && created.is_some_and(|at| self.seen.now.since(at) >= POD_AGE_MIN)
        };
        self.needs_restart_to_grow(daemon)
            && FULL_CHECKS.iter().any(|code| self.ceph.checks.contains(*code))
            && self.ceph.mgr_available
            && self.ceph.pgs.clean < self.ceph.pgs.total
            && self.ceph.pgs.active == self.ceph.pgs.total
            && self.osds.values().filter(|osd| osd.is_in_service()).all(is_settled)
    }

    fn expand_claim(&mut self, osd: &Osd<'_>, claim: &ClaimFact) {
        let (id, size) = (osd.id, &self.spec.osds.size);
        if !claim.is_expandable {
            let class = claim.class.as_deref().unwrap_or_default();
            let message = format!(
                "osd.{id} cannot grow to {size}, because its StorageClass '{class}' lacks allowVolumeExpansion: \
                 replace it with kubectl moncluster remove-osd {id}, or lower osds.size"
            );
            return self.out.block("NotExpandable", message);
        }
        let patch =
            self.patch_claim(osd, claim, json!({"spec": {"resources": {"requests": {"storage": size}}}}));
        self.out.change("PvcExpanded", format!("expanding the PVC of osd.{id} to {size}"), vec![patch]);
    }

    fn record_size(&self, osd: &Osd<'_>, claim: &ClaimFact) -> Action {
        let annotations = json!({label::OSD_BYTES: claim.usable_bytes().to_string()});
        self.patch_claim(osd, claim, json!({"metadata": {"annotations": annotations}}))
    }

    pub(super) fn patch_claim(&self, osd: &Osd<'_>, claim: &ClaimFact, mut patch: Value) -> Action {
        patch["metadata"]["resourceVersion"] = claim.resource_version.as_str().into();
        Action::PatchClaim { name: osd.daemon().object_name(self.name), patch }
    }
}
