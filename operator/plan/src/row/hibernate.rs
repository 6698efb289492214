//! `Row::Hibernate`: `spec.hibernate` stops all monitors by deleting their StatefulSets. PVCs, Services, keys and the
//! monmap stay. Afterwards `Row::QuorumUnknown` recreates the StatefulSets, as it does for an adopted cluster.

use moncluster_api::{HoldReason, OperationKind, QuorumState};

use super::{recover, rollback};
use crate::action::Action;
use crate::danger;
use crate::decision::{Reason, Requeue, Row};
use crate::planner::{Choice, Planner, target};

const REQUEUE_NOW: Choice = Choice { row: Row::Hibernate, action: None, requeue: Requeue::Now };

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    match (p.view.cluster.spec().hibernate, p.status.hibernated_since) {
        (false, None) => None,
        (true, None) => begin(p),
        (true, Some(_)) => Some(stop(p)),
        (false, Some(_)) => Some(wake(p)),
    }
}

/// Starts hibernation once the current operation has finished, so that the status lists the voters to restart.
/// Without a quorum, only a recovery can finish. While a store is in danger, the other rows go on and replace its member.
fn begin(p: &mut Planner<'_>) -> Option<Choice> {
    let operation = p.status.operation.as_ref();
    if operation.is_some_and(|it| p.view.state != QuorumState::Lost || it.kind == OperationKind::Recover) {
        return None;
    }
    if danger::hibernation_blocker(&p.view).is_some() {
        return None;
    }
    p.status.hibernated_since = Some(p.now());
    p.emit_event(Reason::HibernationStarted, None, "stopping all monitors: spec.hibernate is set".into());
    Some(REQUEUE_NOW)
}

fn stop(p: &mut Planner<'_>) -> Choice {
    recover::hold(p, "nothing is done while spec.hibernate is set");
    let sets = p.view.observation.stateful_sets.iter().filter(|(_, set)| !set.deleting);
    let sets = sets.filter(|(name, _)| danger::find(&p.view, name).is_none());
    match sets.min_by_key(|(name, _)| p.view.leader() == Some(*name)) {
        Some((member, set)) => {
            let target = target(&set.uid, &set.resource_version);
            p.act(Row::Hibernate, Action::DeleteStatefulSet { member: member.clone(), target })
        }
        None => p.idle(Row::Hibernate),
    }
}

/// Ends hibernation. All members start at once, so they must not be the first to try a spec that was changed
/// meanwhile.
fn wake(p: &mut Planner<'_>) -> Choice {
    p.status.hibernated_since = None;
    p.emit_event(
        Reason::HibernationEnded,
        None,
        "starting the monitors: spec.hibernate is no longer set".into(),
    );
    if p.view.cluster.alternative().is_some() {
        let message = "members start with the last good settings, and the spec is rolled out afterwards";
        rollback::write_hold(p, HoldReason::HealingWithLastGood, message.into());
    }
    REQUEUE_NOW
}
