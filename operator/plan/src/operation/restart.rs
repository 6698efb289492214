//! Recreates a member's pod. A leader steps down first.

use moncluster_api::{Operation, OperationResult, Step};

use crate::action::{Action, Role, SupportKind, Verb};
use crate::decision::Reason;
use crate::observation::SupportState;
use crate::planner::{Choice, Planner, target};
use crate::report::is_updated;
use crate::{danger, placement, row};

pub(super) fn next(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let name = &operation.target;
    let seen = p.view.observation;
    if !p.view.is_voter(name) {
        let text = format!("mon.{name} is not in the monmap any more");
        return p.finish(OperationResult::Aborted, Reason::RestartAborted, text);
    }
    if p.now() > operation.deadline_time {
        let text = format!(
            "mon.{name} did not rejoin in time; no other pod is restarted: check its pod and its log"
        );
        return p.finish(OperationResult::Aborted, Reason::RestartAborted, text);
    }
    if let Some(why) = reason_to_keep_pod(p, operation) {
        let text = format!("mon.{name} is not restarted: {why}");
        return p.finish(OperationResult::Aborted, Reason::RestartAborted, text);
    }
    let Some(set) = seen.stateful_sets.get(name) else {
        return match p.stateful_set(name, Role::Voter) {
            Some(action) => p.step(Step::Restore, format!("creating the StatefulSet of mon.{name}"), action),
            None => p.wait(Step::Restore, "waiting for the address"),
        };
    };
    if (set.revision != set.revision_wanted || !set.is_intact())
        && let Some(action) = p.stateful_set(name, Role::Voter)
    {
        return p.step(Step::Restore, format!("updating the pod template of mon.{name}"), action);
    }
    match seen.pods.get(name) {
        Some(pod) if operation.pod_uid.as_ref() == Some(&pod.uid) && !pod.deleting => {
            let target = target(&pod.uid, &pod.resource_version);
            evict(p, operation, target)
        }
        // The spec has changed again since this pod was created, and may be the reason why it does not join.
        Some(pod)
            if pod.revision != set.revision_wanted && !pod.deleting && !p.view.in_quorum.contains(name) =>
        {
            evict(p, operation, target(&pod.uid, &pod.resource_version))
        }
        Some(pod) if operation.pod_uid.as_ref() != Some(&pod.uid) => confirm(p, operation),
        Some(_) | None => p.wait(Step::Evict, format!("waiting for the pod of mon.{name}")),
    }
}

/// Returns why a pod must not be restarted after all.
fn reason_to_keep_pod(p: &Planner<'_>, operation: &Operation) -> Option<&'static str> {
    let (view, name) = (&p.view, &operation.target);
    let pod = view.observation.pods.get(name)?;
    if danger::find(view, name).is_some() {
        return danger::why_kept(view, name);
    }
    if operation.pod_uid.as_ref() != Some(&pod.uid) || pod.deleting || !view.in_quorum.contains(name) {
        return None;
    }
    if is_updated(view, name) || view.cluster.is_fallback() {
        return Some("the change was reverted");
    }
    (!placement::can_restart(view, name)).then_some("its new pod would find no node")
}

fn evict(p: &mut Planner<'_>, operation: &Operation, target: crate::action::Target) -> Choice {
    let name = &operation.target;
    let view = &p.view;
    // The new pod reads the options at its start.
    let config = view.observation.support.iter().find(|fact| fact.kind == SupportKind::MonConfig);
    if config.is_some_and(|fact| fact.state == SupportState::Differs && !fact.refused) {
        let action = Action::ApplySupport { kind: SupportKind::MonConfig };
        return p.step(Step::Evict, "updating the monitors' options", action);
    }
    if !view.in_quorum.contains(name) {
        let action = Action::DeletePod { member: name.clone(), target };
        return p.step(Step::Evict, format!("mon.{name} is out of quorum: its pod is deleted"), action);
    }
    if view.map.is_none() || !view.others_in_quorum(name) {
        return row::recreate::decide(p)
            .unwrap_or_else(|| p.wait(Step::Evict, "waiting for the other members to be in quorum"));
    }
    if view.observation.evictions_refused.contains(name) {
        return do_other_work(p, operation)
            .unwrap_or_else(|| p.wait(Step::Evict, format!("stopping the pod of mon.{name}")));
    }
    if view.leader() == Some(name) && view.in_quorum.len() > 1 {
        return match p.monitor_call(operation, Verb::StepDown) {
            Some(action) => p.step(Step::StepDown, format!("asking leader mon.{name} to step down"), action),
            None => p.wait(Step::StepDown, "waiting for the committed monmap"),
        };
    }
    // The PDB decides about the eviction, and may still be raised for an earlier operation.
    let budget = view.observation.support.iter().find(|fact| fact.kind == SupportKind::DisruptionBudget);
    if budget.is_some_and(|fact| fact.state == SupportState::Differs) {
        let action = Action::ApplySupport { kind: SupportKind::DisruptionBudget };
        return p.step(Step::Evict, "updating the PodDisruptionBudget", action);
    }
    // With one or two members the budget is zero, but the change was requested.
    let action = match view.slack() {
        slack if slack >= 1 => Action::EvictPod { member: name.clone(), target },
        _ => Action::DeletePod { member: name.clone(), target },
    };
    p.step(Step::Evict, format!("stopping the pod of mon.{name}"), action)
}

/// Runs the rows that the restart would hold up while its eviction is refused. It gives way to another operation.
fn do_other_work(p: &mut Planner<'_>, operation: &Operation) -> Option<Choice> {
    let mut other = p.clone();
    other.status.operation = None;
    let choice = row::first_match(&row::ROWS_BESIDE_ROLLOUT, &mut other)?;
    if let Some(next) = &other.status.operation {
        let text = format!(
            "mon.{} is restarted later: its eviction is refused, and {} goes first",
            operation.target, next.kind
        );
        return Some(p.finish(OperationResult::Aborted, Reason::RestartAborted, text));
    }
    other.status.operation = p.status.operation.take();
    *p = other;
    Some(choice)
}

fn confirm(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let name = &operation.target;
    let since = p.status.member(name).and_then(|member| member.in_quorum_since);
    let steady = since.is_some_and(|since| p.now().since(since) >= p.view.cluster.update().min_in_quorum.0);
    if !steady {
        return p.wait(Step::Confirm, format!("waiting for mon.{name} to stay in quorum"));
    }
    if p.view.cluster.is_fallback() {
        let text = format!("mon.{name} is back in quorum, and the spec is not in effect");
        return p.finish(OperationResult::Aborted, Reason::RestartAborted, text);
    }
    let text = format!("mon.{name} runs with the current spec");
    p.finish(OperationResult::Succeeded, Reason::RestartSucceeded, text)
}
