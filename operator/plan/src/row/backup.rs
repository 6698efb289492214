//! `Row::Backup`: starts the backups that are due, and deletes finished backup pods. It is tried only when no other
//! row has an action, so a backup never delays healing.

use moncluster_api::{MemberName, RunningBackup};

use crate::action::{Action, BackupTask};
use crate::operation::restore;
use crate::planner::{Planner, target};
use crate::report::backup::{blocker, is_busy};

pub(crate) fn next_action(p: &mut Planner<'_>) -> Option<Action> {
    delete_unused_pod(p).or_else(|| start(p))
}

fn delete_unused_pod(p: &Planner<'_>) -> Option<Action> {
    let running = p.status.backup.as_ref().and_then(|backup| backup.running.as_ref());
    let is_used =
        |name: &String| running.is_some_and(|it| it.pod_name == *name) || restore::uses_pod(p, name);
    let (name, pod) =
        p.view.observation.backup.pods.iter().find(|(name, pod)| !pod.deleting && !is_used(name))?;
    Some(Action::DeleteBackupPod { pod: name.clone(), target: target(&pod.uid, "") })
}

fn start(p: &mut Planner<'_>) -> Option<Action> {
    let seen = p.view.observation;
    let backup = p.status.backup.as_ref().filter(|backup| blocker(&p.view, &backup.settings).is_none())?;
    if !p.status.bootstrapped || is_busy(&p.view, &p.status) || seen.fresh.operation.is_empty() {
        return None;
    }
    let task = BackupTask::Take { member: source(p)? };
    if let Some(running) = &backup.running {
        let pod = running.pod_name.clone();
        return (!seen.backup.pods.contains_key(&pod)).then_some(Action::CreateBackupPod { pod, task });
    }
    let request = seen.backup.request.as_ref().map(|text| text.chars().take(64).collect::<String>());
    let request = request.filter(|request| backup.request.as_ref() != Some(request));
    // Without a quorum a store may be outdated, and scheduled backups of it would displace better ones.
    let is_due = p.view.quorum_source.is_some() && backup.next_time.is_some_and(|due| due <= seen.now);
    if request.is_none() && !is_due {
        return None;
    }
    let pod = p.view.cluster.names().backup_pod("backup", &seen.fresh.operation);
    let running = RunningBackup { pod_name: pod.clone(), started_time: seen.now, request, waiting: None };
    p.status.backup.as_mut()?.running = Some(running);
    Some(Action::CreateBackupPod { pod, task })
}

/// Returns the voter to back up: a peon if possible, and without a quorum the one with the newest data.
fn source(p: &Planner<'_>) -> Option<MemberName> {
    let view = &p.view;
    let voters = view.answers().filter(|(name, _)| view.is_voter(name));
    let best = voters.max_by_key(|(name, answer)| {
        (view.in_quorum.contains(*name), view.leader() != Some(*name), answer.last_committed)
    });
    best.map(|(name, _)| name.clone())
}
