//! Creates the first monitor: Service, PVC and StatefulSet. It initializes its store with itself as the only voter.
//! All others join later as learners, so that there is never a second mkfs.

use std::ops::ControlFlow::{Break, Continue};

use moncluster_api::{MemberName, Operation, OperationResult, Step, VOLATILE_STORE};

use super::new_member;
use crate::action::{Action, Role};
use crate::decision::Reason;
use crate::observation::MonState;
use crate::planner::{Choice, Planner, target};
use crate::{danger, template};

pub(super) fn next(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let seen = p.view.observation;
    let name = operation.target.clone();
    let is_begun = p.view.is_voter(&name) || seen.stateful_sets.contains_key(&name);
    if !is_begun && new_member::is_claim_name_taken(p, &name) && p.can_begin() {
        return retry_with_next_name(p, &name, &format!("the PVC name for mon.{name} is already taken"));
    }
    if !p.view.is_voter(&name)
        && let Some(choice) = abandon_claim(p, &name)
    {
        return choice;
    }
    let address = match new_member::find_address(p, &name) {
        Continue(address) => address,
        Break(choice) => return choice,
    };
    let Some(fsid) = p.status.fsid.clone() else {
        return p.wait(Step::Provision, "waiting for the cluster's fsid");
    };
    if !seen.claims.contains_key(&name) {
        return p.step(
            Step::Provision,
            "creating the PVC",
            new_member::create_claim(p, &name, fsid, address),
        );
    }
    if !seen.stateful_sets.contains_key(&name) {
        // A voter already has its store, and must never create another.
        let role = if p.view.is_voter(&name) { Role::Voter } else { Role::Bootstrap };
        let action = Action::ApplyStatefulSet { member: name, role, fsid, address };
        return p.step(Step::Provision, "starting the monitor", action);
    }
    // No other row would apply a corrected spec to it.
    if let Some(action) = template::update_if_not_running(p, &name) {
        return p.step(Step::Provision, "starting the monitor with the updated spec", action);
    }
    if let Break(choice) = new_member::check_store(p, &name) {
        return choice;
    }
    if let Some((_, why)) = danger::problem(&p.view).filter(|(reason, _)| *reason == VOLATILE_STORE) {
        return p.wait(Step::Provision, why);
    }
    match p.view.answer(&name) {
        Some(answer) if answer.state == MonState::Leader && answer.ready => {
            p.status.bootstrapped = true;
            let text = format!("mon.{name} leads a new cluster with fsid {fsid}");
            p.finish(OperationResult::Succeeded, Reason::BootstrapSucceeded, text)
        }
        Some(_) => p.wait(Step::Confirm, format!("waiting for mon.{name} to lead")),
        None => p.wait(Step::Confirm, format!("waiting for mon.{name} to answer")),
    }
}

/// Abandons a PVC that is pending because of a mistyped size or class. The pod is deleted first, and the PVC is
/// retired only at the resourceVersion at which it was still pending. So it never held a store, and there is no
/// second mkfs.
fn abandon_claim(p: &mut Planner<'_>, name: &MemberName) -> Option<Choice> {
    let seen = p.view.observation;
    let claim = seen.claims.get(name).filter(|_| p.can_begin())?;
    if claim.retired_until.is_some() {
        return Some(retry_with_next_name(
            p,
            name,
            &format!("the PVC of mon.{name} had another size or class"),
        ));
    }
    if !new_member::has_obsolete_claim(p, name) {
        return None;
    }
    let text = format!("the PVC of mon.{name} is pending, and another size or class is wanted now");
    let member = name.clone();
    Some(match seen.stateful_sets.get(name) {
        Some(set) if !set.deleting => {
            let target = target(&set.uid, &set.resource_version);
            p.step(Step::Provision, text, Action::DeleteStatefulSet { member, target })
        }
        None if !seen.pods.contains_key(name) => {
            let (target, until) = (target(&claim.uid, &claim.resource_version), p.now());
            p.step(Step::Provision, text, Action::RetireClaim { member, target, until })
        }
        Some(_) | None => p.wait(Step::Provision, text),
    })
}

/// Starts over with the next name. `Row::Sweep` deletes the objects created so far.
fn retry_with_next_name(p: &mut Planner<'_>, taken: &MemberName, why: &str) -> Choice {
    p.remove_from_status(taken);
    let name = p.allocate_member();
    let text = format!("mon.{name} is the first monitor, as {why}");
    if let Some(operation) = &mut p.status.operation {
        operation.target = name.clone();
    }
    p.emit_event(Reason::NameTaken, Some(&name), text.clone());
    p.wait(Step::Provision, text)
}
