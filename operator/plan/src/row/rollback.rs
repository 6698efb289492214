//! `Row::Rollback`: the spec differs from the settings with which all members last ran, so it may contain a mistake.
//!
//! If a member fails to start with the spec, the rollout stops and the member gets the last good settings back. A
//! member that is lost meanwhile is also replaced with those settings, and with the spec only if that fails. This
//! row only writes `status.rollout.hold`. From the next observation on, all other rows see the settings that the
//! hold selects.

use std::time::Duration;

use moncluster_api::{
    ClaimTemplate, Hold, HoldReason, MemberName, MemberSpec, Operation, OperationKind, OutageCause,
    QuorumState,
};

use super::replace::next_to_replace;
use crate::cause::{cause, has_full_disk};
use crate::decision::{Reason, Requeue, Row};
use crate::observation::ClaimPhase;
use crate::operation::{is_voluntary, new_member};
use crate::placement::has_place;
use crate::planner::{Choice, Planner};
use crate::template::{is_current, scheduling_failure, start_failure};

/// How long a pod may report an error before it counts. A registry or a scheduler can fail once.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a replacement for a lost member may wait for its address, volume or node.
const PROVISION_TIMEOUT: Duration = Duration::from_secs(120);

/// A member that does not start, and the hold to set if that persists.
struct Failure {
    member: MemberName,
    evidence: String,
    timeout: Duration,
    then: HoldReason,
}

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let failing_since = p.status.rollout.failing_since.take();
    p.view.cluster.alternative()?;
    let hold = p.status.rollout.hold.as_ref().map(|hold| hold.reason);
    let operation = p.status.operation.clone();
    if hold == Some(HoldReason::Failed)
        || operation.as_ref().is_some_and(|it| it.kind == OperationKind::Recover)
    {
        return None;
    }
    if let Some(choice) = choose_for_healing(p, hold, operation.as_ref()) {
        return Some(choice);
    }
    let failure = failing_voter(p).or_else(|| failing_new_member(p, hold, operation.as_ref()?));
    if let Some(Failure { member, evidence, timeout, then }) = failure {
        let since = failing_since.unwrap_or_else(|| p.now());
        if p.now().since(since) >= timeout {
            return Some(set_hold(p, then, &member, &format!("mon.{member} did not start ({evidence})")));
        }
        p.status.rollout.failing_since = Some(since);
    }
    let is_healed = p.view.state == QuorumState::Full && p.view.observation.addresses_refused.is_empty();
    (hold.is_some() && operation.is_none() && is_healed).then(|| {
        p.status.rollout.hold = None;
        p.emit_event(
            Reason::RolloutResumed,
            None,
            "all members are in quorum: the spec is in effect again".into(),
        );
        Choice { row: Row::Rollback, action: None, requeue: Requeue::Now }
    })
}

/// Selects the settings for a replacement that is due: the last good ones, unless only the spec has a place for it.
fn choose_for_healing(
    p: &mut Planner<'_>,
    hold: Option<HoldReason>,
    operation: Option<&Operation>,
) -> Option<Choice> {
    p.view.map?;
    let (name, cause) = next_to_replace(p)?;
    if let Some(operation) = operation {
        let is_about_it = operation.target == name;
        let is_restarting =
            operation.kind == OperationKind::Restart && is_about_it && cause > OutageCause::NodeUnreachable;
        let is_replacing = operation.replacement.as_ref().is_some_and(|new| {
            !is_voluntary(&operation.reason) || is_about_it && p.view.answer(new).is_some()
        });
        if hold.is_some() || is_restarting || is_replacing {
            return None;
        }
    }
    let has_place_now = has_place(&p.view, &name);
    // A full disk is the reason to raise the size.
    let needs_spec = has_full_disk(&p.view, &name) && !has_same_volumes(p);
    let (then, why) = match hold {
        None if !(needs_spec && has_place_now) => {
            (HoldReason::HealingWithLastGood, "the spec is not rolled out yet")
        }
        Some(HoldReason::HealingWithSpec) if !has_place_now => {
            (HoldReason::HealingWithLastGood, "the spec leaves no spare node")
        }
        Some(HoldReason::HealingWithLastGood) if !has_place_now => {
            (HoldReason::HealingWithSpec, "only the spec leaves a spare node")
        }
        None | Some(_) => return None,
    };
    p.view
        .with_alternative(|view| has_place(view, &name))?
        .then(|| set_hold(p, then, &name, &format!("mon.{name} must be replaced, and {why}")))
}

/// Returns a voter whose pod was built from the spec and fails on a healthy node.
fn failing_voter(p: &Planner<'_>) -> Option<Failure> {
    let view = &p.view;
    let last_good = p.status.rollout.last_good.as_ref()?;
    if view.cluster.is_fallback() || last_good.has_same_pods(&MemberSpec::of(view.cluster.spec())) {
        return None;
    }
    let out = p.status.members.iter().filter(|it| view.is_voter(&it.name) && !it.in_quorum);
    out.filter(|it| is_current(view, &it.name) && !has_full_disk(view, &it.name)).find_map(|member| {
        let name = &member.name;
        let causes = [OutageCause::PodFailing, OutageCause::Partitioned, OutageCause::Electing];
        if !causes.contains(&cause(view, member)) {
            return None;
        }
        let is_late = p.status.operation.as_ref().is_some_and(|operation| {
            operation.kind == OperationKind::Restart
                && operation.target == *name
                && p.now() > operation.deadline_time
        });
        // A volume that can move may get a node from an autoscaler, which takes minutes.
        let is_tied = view.store(name)?.nodes.as_ref().is_some_and(|nodes| nodes.len() == 1);
        let unscheduled = scheduling_failure(view, name).filter(|_| is_tied || is_late).map(str::to_owned);
        let late = is_late.then(|| "it was not in quorum within update.stallTimeout".to_owned());
        let evidence = start_failure(view, name).or(unscheduled).or(late)?;
        let timeout = if is_late { Duration::ZERO } else { FAILURE_TIMEOUT };
        Some(Failure { member: name.clone(), evidence, timeout, then: HoldReason::Failed })
    })
}

fn failing_new_member(p: &Planner<'_>, hold: Option<HoldReason>, operation: &Operation) -> Option<Failure> {
    let view = &p.view;
    let added = (operation.kind == OperationKind::Add).then_some(&operation.target);
    let name = operation.replacement.as_ref().or(added)?;
    if operation.abort.is_some() || view.is_voter(name) || view.map.is_none() {
        return None;
    }
    let heals = added.is_none() && !is_voluntary(&operation.reason);
    let then = match hold {
        None | Some(HoldReason::HealingWithSpec) if heals => HoldReason::HealingWithLastGood,
        Some(HoldReason::HealingWithLastGood) if heals => HoldReason::HealingWithSpec,
        None => HoldReason::Failed,
        Some(_) => return None,
    };
    let failure = |evidence, timeout| Some(Failure { member: name.clone(), evidence, timeout, then });
    if new_member::has_timed_out(p, operation, name) {
        return failure(new_member::timeout_reason(p, name), Duration::ZERO);
    }
    // The last good settings have failed already. Switching back and forth must not use up names and volumes.
    if hold == Some(HoldReason::HealingWithSpec) {
        return None;
    }
    if let Some(evidence) = start_failure(view, name).filter(|_| is_current(view, name)) {
        return failure(evidence, FAILURE_TIMEOUT);
    }
    let is_placed = view.observation.pods.get(name).is_some_and(|pod| pod.node.is_some())
        && view.observation.claims.get(name).is_some_and(|claim| claim.phase == ClaimPhase::Bound);
    if heals && !is_placed {
        let evidence = scheduling_failure(view, name).unwrap_or("it got no address, volume or node");
        return failure(evidence.into(), PROVISION_TIMEOUT);
    }
    None
}

fn has_same_volumes(p: &Planner<'_>) -> bool {
    let template: &ClaimTemplate = &p.view.cluster.requested().spec().storage.volume_claim_template;
    p.status.rollout.last_good.as_ref().is_none_or(|it| it.volume_claim_template == *template)
}

fn set_hold(p: &mut Planner<'_>, reason: HoldReason, member: &MemberName, why: &str) -> Choice {
    let generation = p.view.cluster.generation();
    let (event, what) = match reason {
        HoldReason::Failed => {
            (Reason::RolledBack, format!("generation {generation} of the spec is rolled back"))
        }
        HoldReason::HealingWithLastGood => {
            (Reason::RolloutHeld, "healing uses the last good settings".into())
        }
        HoldReason::HealingWithSpec => (Reason::RolloutHeld, "healing uses the spec".into()),
    };
    let message: String = format!("{what}: {why}").chars().take(512).collect();
    p.emit_event(event, Some(member), message.clone());
    write_hold(p, reason, message);
    Choice { row: Row::Rollback, action: None, requeue: Requeue::Now }
}

/// The decision must have no action: the observation was made under the previous settings.
pub(super) fn write_hold(p: &mut Planner<'_>, reason: HoldReason, message: String) {
    p.status.rollout.hold = Some(Hold { generation: p.view.cluster.generation(), reason, message });
}
