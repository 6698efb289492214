//! `Row::Migrate`: a restart cannot bring a member in line with the spec. Its volume is on a node that the spec
//! excludes or on this Ceph cluster, or the storage class has changed. It keeps running until it is replaced.

use moncluster_api::{MemberName, OperationKind, QuorumState, UpdateStrategy};

use super::backoff;
use super::replace::NEW_MEMBER_TIMEOUT;
use crate::decision::{Reason, Row};
use crate::operation::MIGRATE;
use crate::planner::{Choice, Planner, Start};
use crate::report::is_updated;
use crate::{placement, storage_class};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    if p.view.state != QuorumState::Full {
        return None;
    }
    let due = p.view.voters.iter().filter_map(|name| Some((name.clone(), reason(p, name)?)));
    let (name, why) = due.min_by_key(|(name, _)| p.view.leader() == Some(name))?;
    // The administrator asked for these replacements, so they do not count against the hourly limit.
    if backoff::active_backoff(p).is_some() || !p.can_begin() {
        return None;
    }
    if !placement::has_spare(&p.view) {
        let advice = placement::advice(&p.view);
        let text = format!("mon.{name} keeps running until it can be replaced ({why}): {advice}");
        p.block(Reason::NoSpareNode, Some(&name), text);
        return None;
    }
    let newcomer = p.allocate_member();
    p.emit_event(
        Reason::ReplaceStarted,
        Some(&name),
        format!("replacing mon.{name} with mon.{newcomer}: {why}"),
    );
    let start = Start {
        kind: OperationKind::Replace,
        target: name,
        replacement: Some(newcomer),
        reason: MIGRATE,
        timeout: NEW_MEMBER_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::Migrate, start))
}

/// Returns why a member must be replaced to match the spec. A pod that matches the spec is kept, even if its node's
/// labels or taints have changed.
pub(crate) fn reason(p: &Planner<'_>, name: &MemberName) -> Option<&'static str> {
    let view = &p.view;
    if storage_class::is_circular(view, name) {
        return storage_class::choose(view).map(|_| "its store is on the Ceph cluster that it serves");
    }
    if view.cluster.is_fallback() || view.cluster.update().strategy == UpdateStrategy::OnDelete {
        return None;
    }
    if view.store(name)?.outdated && p.status.rollout.moving_volumes {
        return Some("its PVC has another storage class or access mode than the spec says");
    }
    let is_outdated = view.observation.stateful_sets.contains_key(name) && !is_updated(view, name);
    (is_outdated && placement::must_move(view, name))
        .then_some("spec.placement excludes the node of its volume")
}
