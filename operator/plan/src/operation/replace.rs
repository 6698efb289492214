//! Replaces a voter. The new member copies the store as a learner while the old member keeps its vote; then they
//! are swapped in one monmap epoch. Before that epoch the operation can be rolled back, and after it never.
//!
//! ```text
//!   Plan -> Provision -> (Vacate) -> Sync -> (StepDown) -> Commit -> Confirm -> Retire -> done
//!                  \________________________/
//!                              Abort: only the newcomer's objects go
//! ```

use std::ops::ControlFlow::Break;

use moncluster_api::{
    CLAIM_DELETED, MemberName, Operation, OperationResult, OutageCause, STORE_DELETED, Step,
};

use super::{new_member, removed_member, yield_to_healing};
use crate::action::{Action, Role, Verb};
use crate::cause::is_overdue;
use crate::decision::Reason;
use crate::placement;
use crate::planner::{Choice, Planner, REQUESTED, target};
use crate::row::replace::has_failed_on_own_node;
use crate::row::{backoff, migrate};
use crate::view::slack;

pub(super) fn next(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let old = &operation.target;
    let Some(new) = operation.replacement.clone() else {
        let text = "the operation names no replacement".to_owned();
        return p.finish(OperationResult::Aborted, Reason::ReplaceAborted, text);
    };
    if p.view.is_voter(&new) {
        return settle(p, operation, &new);
    }
    if let Some(why) = operation.abort.clone().or_else(|| reason_to_abort(p, operation, &new)) {
        return abort(p, operation, &new, why);
    }
    if let Some(choice) = vacate(p, operation, &new) {
        return choice;
    }
    if let Break(choice) = new_member::provision(p, operation, &new) {
        return choice;
    }
    commit(p, operation, old, &new)
}

fn reason_to_abort(p: &Planner<'_>, operation: &Operation, new: &MemberName) -> Option<String> {
    let old = &operation.target;
    let view = &p.view;
    view.quorum_source?;
    if !view.is_voter(old) {
        return Some(format!("mon.{old} is not in the monmap any more"));
    }
    if new_member::has_timed_out(p, operation, new) {
        return Some(new_member::timeout_reason(p, new));
    }
    if new_member::is_claim_name_taken(p, new) {
        return Some(format!("the PVC name for mon.{new} is already taken"));
    }
    if let Some(cause) = new_member::fatal_cause(p, new) {
        return Some(format!("mon.{new} is lost: {cause}"));
    }
    if let Some(why) = new_member::volatile_store(p, new) {
        return Some(why);
    }
    if operation.reason == EXPOSE && view.is_exposed_as_wanted(old) {
        return Some("it is no longer needed".into());
    }
    if new_member::has_obsolete_claim(p, new) {
        return Some(new_member::OBSOLETE_CLAIM.into());
    }
    // A running new member is kept if the old member has failed meanwhile.
    if operation.reason == MIGRATE && (view.in_quorum.contains(old) || view.answer(new).is_none()) {
        let is_outdated = view.observation.claims.get(new).is_some_and(|claim| claim.outdated);
        if is_outdated || migrate::reason(p, old).is_none() {
            return Some("it is no longer needed".into());
        }
    }
    let is_unreachable = operation.reason == OutageCause::AddressLost.to_string() && !p.has_its_address(old);
    match view.in_quorum.contains(old) {
        true if is_voluntary(&operation.reason) || is_unreachable => {
            yield_to_healing::member_to_replace_first(p, operation)
                .as_ref()
                .map(yield_to_healing::abort_message)
        }
        true => Some(format!("mon.{old} is back in quorum")),
        // This operation is itself a repair.
        false => None,
    }
}

/// Returns whether this reason replaces a healthy member.
pub(crate) fn is_voluntary(reason: &str) -> bool {
    [REQUESTED, SPREAD, DRAIN, EXPOSE, MIGRATE, CLAIM_DELETED, STORE_DELETED].contains(&reason)
}

fn abort(p: &mut Planner<'_>, operation: &Operation, new: &MemberName, why: String) -> Choice {
    if operation.abort.is_none() {
        if new_member::has_failed(p, operation, new) {
            backoff::record_failure(p);
            count_failure_on_own_node(p, &operation.target, new);
        } else if is_voluntary(&operation.reason)
            || new_member::is_claim_name_taken(p, new)
            || new_member::has_obsolete_claim(p, new)
        {
            p.uncount_replacement(operation);
        }
    }
    if let Some(operation) = &mut p.status.operation {
        operation.abort = Some(why.clone());
    }
    if let Break(choice) = new_member::roll_back(p, operation, new) {
        return choice;
    }
    let text = format!("mon.{} was not replaced: {why}", operation.target);
    p.finish(OperationResult::Aborted, Reason::ReplaceAborted, text)
}

/// A new member that never reached the node, as under a quota, says nothing about that node.
fn count_failure_on_own_node(p: &mut Planner<'_>, old: &MemberName, new: &MemberName) {
    let Some(node) = p.status.member(new).and_then(|it| it.node_name.clone()) else { return };
    let mut members = p.status.members.iter_mut();
    if let Some(member) = members.find(|it| it.name == *old && it.node_name.as_ref() == Some(&node)) {
        member.failed_replacements = Some(member.failed_replacements.unwrap_or(0).saturating_add(1));
    }
}

/// Frees the old member's node if the new member finds no other. This is the only case in which a pod is deleted before
/// the monmap changes. The PVC stays, so the old member starts again if the quorum needs it or the operation is aborted.
fn vacate(p: &mut Planner<'_>, operation: &Operation, new: &MemberName) -> Option<Choice> {
    let (view, seen) = (&p.view, p.view.observation);
    let old = &operation.target;
    view.map?;
    seen.pods.get(new).filter(|pod| pod.unschedulable)?;
    let set = seen.stateful_sets.get(old).filter(|set| !set.deleting)?;
    let member = p.status.member(old)?;
    let is_tied_elsewhere =
        |nodes: &Vec<String>| member.node_name.as_ref().is_none_or(|it| !nodes.contains(it));
    // The other reasons to replace a working member can wait for a spare node.
    let is_urgent = [CLAIM_DELETED, STORE_DELETED, REQUESTED].contains(&operation.reason.as_str())
        || operation.reason == OutageCause::AddressLost.to_string();
    let is_due = is_overdue(view, member) && !has_failed_on_own_node(p, old)
        || is_urgent && !placement::has_spare(view);
    let gives_way = is_due
        && placement::can_give_up_node(view, old)
        && !seen.claims.get(new).and_then(|claim| claim.nodes.as_ref()).is_some_and(is_tied_elsewhere);
    let action =
        Action::DeleteStatefulSet { member: old.clone(), target: target(&set.uid, &set.resource_version) };
    gives_way.then(|| p.step(Step::Vacate, format!("freeing the node of mon.{old} for mon.{new}"), action))
}

fn commit(p: &mut Planner<'_>, operation: &Operation, old: &MemberName, new: &MemberName) -> Choice {
    let view = &p.view;
    let stays = view.in_quorum.iter().filter(|voter| *voter != old).count();
    let size = view.voters.len();
    // The new member is caught up and reachable, so it counts (I4).
    if slack(stays + 1, size) < view.slack().min(1) {
        return p.wait(Step::Commit, "waiting until the swap does not reduce fault tolerance");
    }
    if view.in_quorum.contains(old) && !view.others_in_quorum(old) {
        return p.wait(Step::Commit, "waiting for the other members to be in quorum");
    }
    if view.leader() == Some(old) && view.in_quorum.len() > 1 {
        return match p.monitor_call(operation, Verb::StepDown) {
            Some(action) => p.step(Step::StepDown, format!("asking leader mon.{old} to step down"), action),
            None => p.wait(Step::StepDown, "waiting for the committed monmap"),
        };
    }
    match p.monitor_call(operation, Verb::Replace { voter: old.clone(), learner: new.clone() }) {
        Some(action) => {
            p.step(Step::Commit, format!("replacing mon.{old} with mon.{new} in the monmap"), action)
        }
        None => p.wait(Step::Commit, "waiting for the committed monmap"),
    }
}

fn settle(p: &mut Planner<'_>, operation: &Operation, new: &MemberName) -> Choice {
    let old = &operation.target;
    let since = p.status.member(new).and_then(|member| member.in_quorum_since);
    let steady = since.is_some_and(|since| p.now().since(since) >= p.view.cluster.update().min_in_quorum.0);
    if !steady && operation.step <= Step::Confirm && !super::confirm_timed_out(p, operation) {
        return p.wait(Step::Confirm, format!("waiting for mon.{new} to stay in quorum"));
    }
    // The member votes now, so its next pod must never create a store.
    if p.view.observation.stateful_sets.get(new).is_some_and(|set| set.role != Role::Voter && !set.deleting)
        && let Some(action) = p.stateful_set(new, Role::Voter)
    {
        return p.step(Step::Retire, format!("mon.{new} is a voter from now on"), action);
    }
    let keep = p.view.cluster.retention().failed_member.0;
    if let Break(choice) = removed_member::retire(p, old, keep) {
        return choice;
    }
    backoff::reset(p);
    let seconds = p.now().since(operation.started_time).as_secs();
    let text = format!("mon.{new} has replaced mon.{old} in {seconds} s");
    p.finish(OperationResult::Succeeded, Reason::ReplaceSucceeded, text)
}

/// The reason of replacements for failure domains.
pub(crate) const SPREAD: &str = "Spread";

/// The reason of replacements before a drain.
pub(crate) const DRAIN: &str = "Drain";

/// The reason of replacements after a change of `network.expose`.
pub(crate) const EXPOSE: &str = "Expose";

/// The reason of replacements for a placement or a storage class that a restart cannot apply.
pub(crate) const MIGRATE: &str = "Migrate";
