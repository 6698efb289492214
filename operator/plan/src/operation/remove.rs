//! Removes a voter. A leader steps down first. Then the monmap changes, and then the member's objects are deleted.

use std::ops::ControlFlow::Break;
use std::time::Duration;

use moncluster_api::{Operation, OperationResult, RetentionPolicy, Step};

use super::removed_member;
use crate::action::Verb;
use crate::decision::Reason;
use crate::planner::{Choice, Planner};
use crate::row::unknown_member::UNKNOWN;
use crate::view::slack;

pub(super) fn next(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let name = &operation.target;
    if !p.view.is_voter(name) {
        return settle(p, operation);
    }
    if p.view.map.is_none() {
        return p.wait(Step::Commit, "waiting for the committed monmap");
    }
    let late = p.now() > operation.deadline_time;
    if late || !is_still_needed_and_safe(p, operation) {
        // Nothing has to be undone.
        let text = format!("mon.{name} was not removed: the removal is no longer needed or not safe");
        return p.finish(OperationResult::Aborted, Reason::ScaleAborted, text);
    }
    if p.view.leader() == Some(name) && p.view.in_quorum.len() > 1 {
        return match p.monitor_call(operation, Verb::StepDown) {
            Some(action) => p.step(Step::StepDown, format!("asking leader mon.{name} to step down"), action),
            None => p.wait(Step::StepDown, "waiting for the committed monmap"),
        };
    }
    match p.monitor_call(operation, Verb::Remove { name: name.clone() }) {
        Some(action) => p.step(Step::Commit, format!("removing mon.{name} from the monmap"), action),
        None => p.wait(Step::Commit, "waiting for the committed monmap"),
    }
}

/// Returns whether there are still too many voters, and the remaining ones are all in quorum and form a majority.
fn is_still_needed_and_safe(p: &Planner<'_>, operation: &Operation) -> bool {
    let view = &p.view;
    let name = &operation.target;
    let size = view.voters.len();
    let live = view.in_quorum.iter().filter(|voter| *voter != name).count();
    if size <= 1 || slack(live, size - 1) < 0 {
        return false;
    }
    match operation.reason == UNKNOWN {
        true => slack(live, size - 1) >= 1 && !view.is_external(name) && view.missing_external().is_none(),
        false => view.replicas() > view.cluster.replicas() && view.others_in_quorum(name),
    }
}

fn settle(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let name = &operation.target;
    let full = p.view.in_quorum.len() == p.view.voters.len();
    if !full && operation.step <= Step::Confirm && !super::confirm_timed_out(p, operation) {
        return p.wait(Step::Confirm, "waiting for the quorum to settle");
    }
    let retention = p.view.cluster.retention();
    let keep = match retention.when_scaled_down {
        RetentionPolicy::Delete => Duration::ZERO,
        RetentionPolicy::Retain => retention.failed_member.0,
    };
    if let Break(choice) = removed_member::retire(p, name, keep) {
        return choice;
    }
    let text = format!("mon.{name} was removed: {} members", p.view.voters.len());
    p.finish(OperationResult::Succeeded, Reason::ScaleDown, text)
}
