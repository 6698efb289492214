//! Adds a voter: the new member follows as a learner until it has caught up, and is then added to the monmap.

use std::ops::ControlFlow::Break;

use moncluster_api::{MemberName, Operation, OperationResult, Step};

use super::{new_member, yield_to_healing};
use crate::action::Verb;
use crate::decision::Reason;
use crate::planner::{Choice, Planner};
use crate::row::backoff;
use crate::view::slack;

pub(super) fn next(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let name = operation.target.clone();
    if p.view.is_voter(&name) {
        return settle(p, operation);
    }
    if let Some(why) = operation.abort.clone().or_else(|| reason_to_abort(p, operation, &name)) {
        return abort(p, operation, &name, why);
    }
    if let Break(choice) = new_member::provision(p, operation, &name) {
        return choice;
    }
    // All members are in quorum, and the new size survives as many failures as the old one (I4).
    let (live, size) = (p.view.in_quorum.len(), p.view.voters.len());
    if live < size {
        return p.wait(Step::Commit, "waiting for all members to be in quorum");
    }
    if slack(live + 1, size + 1) < slack(live, size).min(1) {
        return p.wait(Step::Commit, "waiting until another voter does not reduce fault tolerance");
    }
    let Some(address) = p.address(&name) else {
        return p.wait(Step::Commit, "waiting for the Service's address");
    };
    match p.monitor_call(operation, Verb::Add { name: name.clone(), address, msgr1: p.has_msgr1(&name) }) {
        Some(action) => p.step(Step::Commit, format!("adding mon.{name} to the monmap"), action),
        None => p.wait(Step::Commit, "waiting for the committed monmap"),
    }
}

fn settle(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let name = &operation.target;
    if !p.view.in_quorum.contains(name) && !super::confirm_timed_out(p, operation) {
        return p.wait(Step::Confirm, format!("waiting for mon.{name} to join the quorum"));
    }
    backoff::reset(p);
    let text = format!("mon.{name} votes: {} members", p.view.voters.len());
    p.finish(OperationResult::Succeeded, Reason::ScaleUp, text)
}

fn reason_to_abort(p: &Planner<'_>, operation: &Operation, name: &MemberName) -> Option<String> {
    if new_member::has_timed_out(p, operation, name) {
        return Some(new_member::timeout_reason(p, name));
    }
    if p.view.cluster.replicas() <= p.view.replicas() {
        return Some("it is no longer needed".into());
    }
    if new_member::is_claim_name_taken(p, name) {
        return Some(format!("the PVC name for mon.{name} is already taken"));
    }
    if new_member::has_obsolete_claim(p, name) {
        return Some(new_member::OBSOLETE_CLAIM.into());
    }
    let lost = new_member::fatal_cause(p, name).map(|cause| format!("mon.{name} is lost: {cause}"));
    lost.or_else(|| new_member::volatile_store(p, name)).or_else(|| {
        yield_to_healing::member_to_replace_first(p, operation).as_ref().map(yield_to_healing::abort_message)
    })
}

fn abort(p: &mut Planner<'_>, operation: &Operation, name: &MemberName, why: String) -> Choice {
    if operation.abort.is_none() && new_member::has_failed(p, operation, name) {
        backoff::record_failure(p);
    }
    if let Some(operation) = &mut p.status.operation {
        operation.abort = Some(why.clone());
    }
    if let Break(choice) = new_member::roll_back(p, operation, name) {
        return choice;
    }
    p.finish(OperationResult::Aborted, Reason::ScaleAborted, format!("mon.{name} was not added: {why}"))
}
