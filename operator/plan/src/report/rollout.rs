//! Updates `status.rollout`: clears holds of an older spec, and records `lastGood` once all members run with the
//! spec.

use std::time::Duration;

use moncluster_api::{MemberName, MemberSpec, MonClusterStatus, OperationKind, QuorumState};

use super::{is_managed, is_updated};
use crate::view::View;

pub(super) fn update(view: &View<'_>, status: &mut MonClusterStatus) {
    let generation = view.cluster.generation();
    if view.observation.status.observed_generation != generation {
        // The change may be the correction of what failed.
        status.healing.backoff_until = None;
        status.rollout.failing_since = None;
    }
    status.rollout.hold.take_if(|hold| hold.generation != generation || view.cluster.alternative().is_none());
    let requested = MemberSpec::of(view.cluster.requested().spec());
    if let Some(last_good) = &status.rollout.last_good {
        // Only a change moves volumes. PVCs that already differed when `lastGood` was first recorded stay.
        let (old, new) = (&last_good.volume_claim_template, &requested.volume_claim_template);
        status.rollout.moving_volumes |=
            old.storage_class_name != new.storage_class_name || old.access_modes != new.access_modes;
        if view.cluster.is_fallback() && !last_good.has_same_pods(&requested) {
            // Revisions are compared with `lastGood` now: pods that match it do not match the spec.
            let has_spec = |name: &&MemberName| view.in_quorum.contains(*name) && !is_updated(view, name);
            status.updated_replicas = members(view).filter(has_spec).count() as u32;
        }
    }
    if is_proven(view, status) {
        status.rollout.last_good = Some(Box::new(with_actual_size(view, requested)));
        status.rollout.moving_volumes = false;
    }
}

fn members<'v>(view: &'v View<'_>) -> impl Iterator<Item = &'v MemberName> {
    view.voters.iter().filter(|name| is_managed(view, name))
}

/// Returns whether every member has stayed in quorum with a pod, Service and storage class that match the spec.
fn is_proven(view: &View<'_>, status: &MonClusterStatus) -> bool {
    // The first record is not delayed: the spec may be changed as soon as a new cluster is Ready.
    let steady =
        status.rollout.last_good.as_ref().map_or(Duration::ZERO, |_| view.cluster.update().min_in_quorum.0);
    let follows_spec = |name: &MemberName| {
        let since = status.member(name).and_then(|member| member.in_quorum_since);
        since.is_some_and(|since| view.observation.now.since(since) >= steady)
            && is_updated(view, name)
            && view.is_exposed_as_wanted(name)
            && view.store(name).is_some_and(|claim| !(claim.outdated && status.rollout.moving_volumes))
    };
    view.state == QuorumState::Full
        && !view.cluster.is_fallback()
        && status.operation.as_ref().is_none_or(|operation| operation.kind == OperationKind::Add)
        && members(view).next().is_some()
        && members(view).all(follows_spec)
}

/// Sets the size to the smallest one in use. A size that no volume has yet may be unavailable or too small for the
/// store.
fn with_actual_size(view: &View<'_>, mut settings: MemberSpec) -> MemberSpec {
    let claims = members(view).filter_map(|name| view.store(name));
    let smallest = claims.map(|claim| claim.bytes.min(claim.capacity.unwrap_or(u64::MAX))).min();
    if let Some(bytes) = smallest.filter(|bytes| *bytes != view.cluster.storage_bytes()) {
        settings.volume_claim_template.resources.requests.storage = super::storage::quantity(bytes);
    }
    settings
}
