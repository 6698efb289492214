//! Restores the cluster from a backup after every store is lost.
//!
//! ```text
//!   Plan (verify) -> Fence -> Provision -> Commit (restore) -> Confirm -> done
//!   \_______________________________________________________/
//!     Abort: the lost members' PVCs are never changed
//! ```
//! One new member is restored, and `Row::Grow` adds the others, which sync from it. So only one node needs the
//! backup's PVC. New members get new names, because a lost member's pod and PVC may be stuck on a dead node, and
//! they take over the lost members' addresses.

use std::ops::ControlFlow::{self, Break, Continue};

use moncluster_api::{MemberName, Operation, OperationResult, Step};

use super::{new_member, recover};
use crate::action::{Action, BackupTask, Role};
use crate::decision::{Reason, Requeue, Row};
use crate::observation::BackupPodState;
use crate::planner::{Choice, Planner, target};
use crate::report::backup::START_TIMEOUT;
use crate::view::ip_of;
use crate::{storage_class, template};

/// The reason of recoveries that restore a backup.
pub(crate) const STORES_LOST: &str = "StoresLost";
/// The reason of the recovery with which a new MonCluster restores `spec.backup.restoreFrom`.
pub(crate) const FROM_BACKUP: &str = "FromBackup";

pub(crate) fn is_restore(operation: &Operation) -> bool {
    operation.reason == STORES_LOST || operation.reason == FROM_BACKUP
}

/// Returns the backup from which a new MonCluster starts.
pub(crate) fn initial_backup(p: &Planner<'_>) -> Option<String> {
    p.view.cluster.spec().backup.as_ref()?.restore_from.clone()
}

pub(crate) fn next(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    if p.view.map.is_some() && p.view.voters == operation.survivors {
        return settle(p, operation);
    }
    if let Some(why) = &operation.abort {
        return abort(p, operation, why);
    }
    if operation.step > Step::Commit {
        return start(p, operation);
    }
    match create_store(p, operation) {
        Break(choice) => choice,
        Continue(()) => advance(p, Step::Confirm, "the store is restored"),
    }
}

/// Returns whether a restore still needs this pod or its result.
pub(crate) fn uses_pod(p: &Planner<'_>, pod: &str) -> bool {
    let operation = p.status.operation.as_ref();
    let operation = operation.filter(|it| is_restore(it) && it.abort.is_none() && it.step <= Step::Commit);
    operation.is_some_and(|it| pod_name(p, it) == pod)
}

fn pod_name(p: &Planner<'_>, operation: &Operation) -> String {
    let task = if operation.step == Step::Plan { "verify" } else { "restore" };
    p.view.cluster.names().backup_pod(task, &operation.id)
}

fn create_store(p: &mut Planner<'_>, operation: &Operation) -> ControlFlow<Choice> {
    let seen = p.view.observation;
    let backup = if operation.reason == FROM_BACKUP {
        initial_backup(p)
    } else if let Some(why) = recover::reason_to_abort(p, operation) {
        return Break(fail(p, &why));
    } else {
        seen.recoveries.iter().find(|it| it.uid == operation.id).and_then(|it| it.backup.clone())
    };
    let (Some(backup), Some(fsid), true) = (backup, p.status.fsid.clone(), has_target(p)) else {
        return Break(fail(p, "spec.backup of the MonCluster was removed"));
    };
    let member = operation.target.clone();
    if operation.step == Step::Plan {
        run_pod(p, operation, Step::Plan, BackupTask::Verify { backup })?;
        p.status.members.iter_mut().filter(|it| it.name != member).for_each(|lost| lost.fenced = true);
        return Break(advance(p, Step::Fence, "the backup is intact"));
    }
    if let Some(choice) = recover::fence(p, operation) {
        return Break(choice);
    }
    if let Some(name) = recover::lost_member_still_running(p, operation) {
        return Break(p.wait(Step::Fence, format!("waiting for mon.{name} to stop")));
    }
    if new_member::is_claim_name_taken(p, &member) {
        return Break(fail(
            p,
            &format!("the PVC name for mon.{member} is taken: create another MonRecovery"),
        ));
    }
    let address = new_member::find_address(p, &member)?;
    if !seen.claims.contains_key(&member) {
        let text = format!("creating the PVC of mon.{member}");
        let action = new_member::create_claim(p, &member, fsid, address);
        return Break(p.step(Step::Provision, text, action));
    }
    if let Some(why) = storage_class::rejection(&p.view, &member) {
        return Break(fail(p, &why));
    }
    run_pod(p, operation, Step::Commit, BackupTask::Restore { backup, member, fsid, address })
}

/// Returns whether the MonCluster says where its backups are.
pub(crate) fn has_target(p: &Planner<'_>) -> bool {
    p.view.cluster.spec().backup.as_ref().is_some_and(|backup| backup.location().is_some())
}

/// Creates the step's pod, and continues once it has succeeded.
fn run_pod(p: &mut Planner<'_>, operation: &Operation, step: Step, task: BackupTask) -> ControlFlow<Choice> {
    let pod = pod_name(p, operation);
    let verb = if step == Step::Plan { "verifying" } else { "restoring" };
    let Some(fact) = p.view.observation.backup.pods.get(&pod) else {
        return Break(p.step(step, format!("{verb} the backup"), Action::CreateBackupPod { pod, task }));
    };
    let is_late = step == Step::Plan && p.now().since(operation.step_time) >= START_TIMEOUT;
    let why = &fact.message;
    Break(match fact.state {
        BackupPodState::Succeeded => return Continue(()),
        BackupPodState::Failed => fail(p, &format!("{verb} the backup failed: {why}")),
        BackupPodState::Pending if is_late => fail(p, &format!("pod {pod} did not start: {why}")),
        BackupPodState::Pending if !why.is_empty() => p.wait(step, format!("waiting for pod {pod}: {why}")),
        BackupPodState::Pending | BackupPodState::Running => p.wait(step, format!("{verb} the backup")),
    })
}

/// Starts the restored member, in the role that never creates a store.
fn start(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let (seen, name) = (p.view.observation, &operation.target);
    // The restore pod has the member's PVC until `Row::Backup` has deleted it.
    if seen.backup.pods.contains_key(&pod_name(p, operation)) {
        return p.wait(Step::Confirm, "waiting for the restore pod to be deleted");
    }
    let action = if !seen.services.contains_key(name) && !seen.addresses_refused.contains(name) {
        let (ip, expose) =
            (p.address(name).as_deref().and_then(ip_of), p.status.member(name).and_then(|it| it.expose));
        Some(Action::ApplyService { member: name.clone(), ip, expose, fenced: false })
    } else if !seen.stateful_sets.contains_key(name) {
        p.stateful_set(name, Role::Voter)
    } else {
        template::update_if_not_running(p, name)
    };
    match (action, template::start_failure(&p.view, name)) {
        (Some(action), _) => p.step(Step::Confirm, format!("starting mon.{name}"), action),
        (None, Some(why)) => p.wait(Step::Confirm, format!("mon.{name} does not start: {why}")),
        (None, None) => p.wait(Step::Confirm, format!("waiting for mon.{name} to lead")),
    }
}

fn settle(p: &mut Planner<'_>, operation: &Operation) -> Choice {
    let name = &operation.target;
    p.status.members.retain(|member| member.name == *name);
    p.status.quorum.last_committed = p.view.answer(name).map_or(0, |answer| answer.last_committed);
    let text = format!(
        "mon.{name} is restored, and new members will join it. The OSD map is paused until the OSDs' \
         newer maps are imported and the OSDs run: see docs/guides/runbook.md, \"Every store is lost\""
    );
    p.finish(OperationResult::Succeeded, Reason::RecoverySucceeded, text)
}

/// Records that the restore is to be aborted.
pub(crate) fn fail(p: &mut Planner<'_>, why: &str) -> Choice {
    if let Some(operation) = &mut p.status.operation {
        operation.abort = Some(why.chars().take(450).collect());
    }
    advance(p, Step::Abort, why)
}

/// Removes the new member. Its Service has the address of a lost member, which may come back.
fn abort(p: &mut Planner<'_>, operation: &Operation, why: &str) -> Choice {
    let name = &operation.target;
    if let Some(action) = next_removal(p, name) {
        return p.step(Step::Abort, why, action);
    }
    p.remove_from_status(name);
    p.status.members.iter_mut().for_each(|member| member.fenced = false);
    if operation.reason == FROM_BACKUP {
        // `Row::Bootstrap` tries again, perhaps with the backup of another cluster.
        (p.status.bootstrapped, p.status.fsid) = (false, None);
    }
    p.finish(OperationResult::Aborted, Reason::RecoveryAborted, format!("nothing was restored: {why}"))
}

fn next_removal(p: &Planner<'_>, name: &MemberName) -> Option<Action> {
    let (seen, member) = (p.view.observation, name.clone());
    if let Some(set) = seen.stateful_sets.get(name).filter(|set| !set.deleting) {
        return Some(Action::DeleteStatefulSet { member, target: target(&set.uid, &set.resource_version) });
    }
    if let Some(service) = seen.services.get(name).filter(|service| !service.deleting) {
        return Some(Action::DeleteService {
            member,
            target: target(&service.uid, &service.resource_version),
        });
    }
    let claim = seen.claims.get(name).filter(|claim| claim.retired_until.is_none() && !claim.deleting)?;
    Some(Action::RetireClaim { member, target: target(&claim.uid, &claim.resource_version), until: p.now() })
}

/// Records a step without an action, so that it is in the status before anything depends on it.
fn advance(p: &mut Planner<'_>, step: Step, message: &str) -> Choice {
    p.set_step(step, message.into());
    Choice { row: Row::Operation, action: None, requeue: Requeue::Now }
}
