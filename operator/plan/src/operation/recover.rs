//! Restores quorum with the survivors after a majority is permanently lost, or moves them to new addresses.
//!
//! ```text
//!   Plan -> Fence -> (Provision) -> Commit -> Restore -> Confirm -> done
//!       \________________________/      in all stores, before any monitor restarts
//!         Abort: as long as no store has been changed
//! ```
//! The members' own StatefulSets do the work: with another template, their pods edit the store instead of running
//! the monitor. So a store is never opened by two processes. `Row::Grow` adds new members afterwards.

use moncluster_api::{MemberName, Operation, OperationResult, Step};

use crate::action::{Action, Role};
use crate::decision::{Reason, Requeue, Row};
use crate::planner::{Choice, Planner, target};
use crate::view::endpoint;

/// Returns `None` while waiting for the quorum, so that `Row::QuorumUnknown` and `Row::QuorumLost` can help to form
/// it.
pub(crate) fn next(p: &mut Planner<'_>, operation: &Operation) -> Option<Choice> {
    if p.view.map.is_some() && p.view.voters.iter().all(|name| operation.survivors.contains(name)) {
        return Some(settle(p, operation));
    }
    if operation.step < Step::Commit {
        if let Some(why) = reason_to_abort(p, operation) {
            return Some(abort(p, operation, &why));
        }
        if let Some(choice) = fence(p, operation) {
            return Some(choice);
        }
    }
    // Lost members must have stopped first, to rule out a split brain.
    if let Some(name) = lost_member_still_running(p, operation) {
        return Some(p.wait(operation.step.max(Step::Fence), format!("waiting for mon.{name} to stop")));
    }
    if operation.step < Step::Commit
        && operation.reason == ADDRESSES_LOST
        && let Some(choice) = assign_new_addresses(p, operation)
    {
        return Some(choice);
    }
    match operation.step <= Step::Commit {
        true => Some(shrink(p, operation)),
        false => start(p, operation),
    }
}

/// Returns whether a recovery treats this member as lost.
pub(crate) fn is_declared_lost(operation: Option<&Operation>, name: &MemberName) -> bool {
    operation.is_some_and(|operation| !operation.survivors.is_empty() && !operation.survivors.contains(name))
}

pub(super) fn reason_to_abort(p: &Planner<'_>, operation: &Operation) -> Option<String> {
    if !p.view.observation.recoveries.iter().any(|recovery| recovery.uid == operation.id) {
        return Some("its MonRecovery was deleted".into());
    }
    let mut answering = p.view.answers().map(|(name, _)| name);
    let back = answering.find(|name| p.view.is_voter(name) && is_declared_lost(Some(operation), name))?;
    Some(format!("mon.{back} answers, so it is not lost"))
}

/// Aborts the recovery. Only Kubernetes objects were changed, and `Row::QuorumUnknown` and `Row::QuorumLost`
/// recreate them.
fn abort(p: &mut Planner<'_>, operation: &Operation, why: &str) -> Choice {
    for member in p.status.members.iter_mut().filter(|member| is_declared_lost(Some(operation), &member.name))
    {
        member.fenced = false;
    }
    p.finish(OperationResult::Aborted, Reason::RecoveryAborted, format!("nothing was changed: {why}"))
}

/// Deletes the lost members' StatefulSets, so that they cannot start again. `Row::Fence` takes care of the Services.
pub(super) fn fence(p: &mut Planner<'_>, operation: &Operation) -> Option<Choice> {
    let mut sets = p.view.observation.stateful_sets.iter();
    let (member, set) = sets.find(|(name, set)| is_declared_lost(Some(operation), name) && !set.deleting)?;
    let action =
        Action::DeleteStatefulSet { member: member.clone(), target: target(&set.uid, &set.resource_version) };
    Some(p.step(Step::Fence, format!("fencing mon.{member}"), action))
}

/// Returns a lost member that may still run. For a member on an unreachable node, the administrator's confirmation
/// counts.
pub(super) fn lost_member_still_running(p: &Planner<'_>, operation: &Operation) -> Option<MemberName> {
    let seen = p.view.observation;
    let node_is_up = |name: &MemberName| {
        let node = seen.pods.get(name).and_then(|pod| seen.nodes.get(pod.node.as_ref()?));
        node.is_some_and(|node| node.ready && !node.out_of_service)
    };
    let mut lost = seen.pods.keys().filter(|name| is_declared_lost(Some(operation), name));
    lost.find(|name| node_is_up(name) || p.view.answer(name).is_some()).cloned()
}

/// Lets every survivor's Service take any address. Once all have one, records them in the status before the first
/// store is changed, so that all stores get the same addresses.
fn assign_new_addresses(p: &mut Planner<'_>, operation: &Operation) -> Option<Choice> {
    let mut found = Vec::new();
    for name in &operation.survivors {
        match p.view.observation.services.get(name) {
            None => {
                let expose = p.view.cluster.expose();
                let action = Action::ApplyService { member: name.clone(), ip: None, expose, fenced: false };
                return Some(p.step(Step::Provision, format!("creating a Service for mon.{name}"), action));
            }
            Some(service) => match &service.ip {
                Some(ip) if !service.deleting => {
                    found.push((name, endpoint(ip, p.view.cluster.network().msgr2_port), service.expose));
                }
                _ => {
                    return Some(p.wait(Step::Provision, format!("waiting for a new address of mon.{name}")));
                }
            },
        }
    }
    for (name, address, expose) in found {
        for member in p.status.members.iter_mut().filter(|member| member.name == *name) {
            (member.address, member.expose) = (Some(address.clone()), expose);
        }
    }
    None
}

/// Returns the revision that identifies the StatefulSets and pods that edit a store.
fn recovery_revision(operation: &Operation) -> String {
    format!("recover-{}", operation.id).chars().take(63).collect()
}

/// Removes all but the survivors from the monmap, in every survivor's store.
fn shrink(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let seen = p.view.observation;
    let revision = recovery_revision(operation);
    let has_task = |name: &MemberName| {
        seen.stateful_sets.get(name).is_some_and(|set| set.revision == revision && set.is_intact())
    };
    if let Some(name) = operation.survivors.iter().find(|name| !has_task(name)) {
        let (Some(fsid), Some(address)) = (p.status.fsid.clone(), p.address(name)) else {
            return p.wait(Step::Commit, format!("the address of mon.{name} is not known"));
        };
        let (member, keep) = (name.clone(), operation.survivors.clone());
        let has_moved = operation.reason == ADDRESSES_LOST;
        let text = match has_moved {
            true => format!("writing the new addresses to the monmap of mon.{name}"),
            false => format!("removing the lost members from the monmap of mon.{name}"),
        };
        let survivors = operation.survivors.iter().filter(|_| has_moved);
        let moved = survivors.filter_map(|name| Some((name.clone(), p.address(name)?))).collect();
        let action = Action::ShrinkMonmap { member, keep, moved, revision, fsid, address };
        return p.step(Step::Commit, text, action);
    }
    if let Some(action) = delete_outdated_pod(p, operation, |pod| pod != revision) {
        return p.step(Step::Commit, "stopping the surviving monitors to edit their monmaps", action);
    }
    for name in &operation.survivors {
        let pod = seen.pods.get(name).filter(|pod| pod.revision == revision);
        match pod.and_then(|pod| pod.exit_code) {
            Some(0) => {}
            Some(code) => {
                let text = format!(
                    "cannot edit the monmap of mon.{name}: exit code {code}, see the log of its pod; if it is \
                     lost, too, name it in another MonRecovery"
                );
                return p.wait(Step::Commit, text);
            }
            None => return p.wait(Step::Commit, format!("waiting for the store of mon.{name}")),
        }
    }
    p.set_step(Step::Restore, "all monmaps are updated".into());
    Choice { row: Row::Operation, action: None, requeue: Requeue::Now }
}

/// Starts the survivors again.
fn start(p: &mut Planner<'_>, operation: &Operation) -> Option<Choice> {
    let seen = p.view.observation;
    let revision = recovery_revision(operation);
    let has_task = |name: &&MemberName| {
        seen.stateful_sets.get(*name).is_some_and(|set| set.revision == revision && !set.deleting)
    };
    if let Some(name) = operation.survivors.iter().find(has_task) {
        let action = p.stateful_set(name, Role::Voter)?;
        return Some(p.step(Step::Restore, format!("restoring the StatefulSet of mon.{name}"), action));
    }
    if let Some(action) = delete_outdated_pod(p, operation, |pod| pod == revision) {
        return Some(p.step(Step::Restore, "starting the surviving monitors", action));
    }
    p.set_step(Step::Confirm, "waiting for a quorum of the surviving monitors".into());
    None
}

/// Deletes a survivor's pod that has an old template.
fn delete_outdated_pod(
    p: &Planner<'_>,
    operation: &Operation,
    is_old: impl Fn(&str) -> bool,
) -> Option<Action> {
    operation.survivors.iter().find_map(|name| {
        let pod = p.view.observation.pods.get(name).filter(|pod| is_old(&pod.revision) && !pod.deleting)?;
        Some(Action::DeletePod { member: name.clone(), target: target(&pod.uid, &pod.resource_version) })
    })
}

fn settle(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let lost: Vec<_> = p.status.members.iter().map(|member| member.name.clone()).collect();
    lost.iter()
        .filter(|name| is_declared_lost(Some(operation), name))
        .for_each(|name| p.remove_from_status(name));
    let names: Vec<_> = operation.survivors.iter().map(|name| format!("mon.{name}")).collect();
    let text = match operation.reason == ADDRESSES_LOST {
        true => format!("{} have a quorum, at new addresses", names.join(", ")),
        false => format!("{} have a quorum of their own; new members will join them", names.join(", ")),
    };
    p.finish(OperationResult::Succeeded, Reason::RecoverySucceeded, text)
}

/// The reason of recoveries that give the survivors new addresses.
pub(crate) const ADDRESSES_LOST: &str = "AddressesLost";
