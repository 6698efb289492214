//! `status.backup`: the schedule, and the result of the backup in progress. `Row::Backup` starts backups.

use std::time::Duration;

use moncluster_api::{BackupSpec, BackupStatus, HealingMode, MonClusterStatus, OperationKind, RunningBackup};

use crate::decision::{Event, Reason};
use crate::observation::BackupPodState;
use crate::view::View;

/// A pod that has not started after this time has failed.
pub(crate) const START_TIMEOUT: Duration = Duration::from_secs(300);
/// A backup that has not finished after this time has failed. Its node may be down.
const RUN_TIMEOUT: Duration = Duration::from_secs(3600);
/// Delay after a failed backup, unless the interval is shorter.
const RETRY_DELAY: Duration = Duration::from_secs(300);
/// Delay of the backup after a change of file systems, ranks or OSD keys. Further changes share that backup.
const CHANGE_DELAY: Duration = Duration::from_secs(60);

/// Updates `status.backup`. Returns the event for a backup that has just finished.
pub(super) fn update(view: &View<'_>, status: &mut MonClusterStatus) -> Option<Event> {
    let Some(spec) = &view.cluster.spec().backup else {
        status.backup = None;
        return None;
    };
    let now = view.observation.now;
    let is_busy = is_busy(view, status);
    if status.backup.as_ref().is_none_or(|backup| backup.settings != *spec) {
        // New settings are tried at once, so that a mistake is reported while the administrator is watching.
        let before = status.backup.take().unwrap_or_default();
        status.backup = Some(BackupStatus {
            settings: spec.clone(),
            enabled_time: before.enabled_time.or(Some(now)),
            next_time: (!spec.interval.is_zero()).then_some(now),
            running: None,
            failure: None,
            ..before
        });
    }
    let backup = status.backup.as_mut()?;
    if backup.running.is_none()
        && let Some(digest) = view.quorum_source.and_then(|(_, answer)| answer.backup_digest).map(i64::from)
        && backup.digest.replace(digest).is_some_and(|known| known != digest)
    {
        backup.next_time = backup.next_time.map(|due| due.min(now.after(CHANGE_DELAY)));
    }
    let mut running = backup.running.take()?;
    let pod = view.observation.backup.pods.get(&running.pod_name);
    let rejected = view.observation.backup.rejected.as_ref().filter(|(pod, _)| *pod == running.pod_name);
    let age = now.since(running.started_time);
    let message = pod.map_or("it was not created", |pod| &pod.message);
    let failure = match (pod.map(|pod| pod.state), rejected) {
        (Some(BackupPodState::Succeeded), _) => None,
        (Some(BackupPodState::Failed), _) => Some(message.to_owned()),
        (None, Some((_, why))) => Some(why.clone()),
        (Some(BackupPodState::Running), _) if age >= RUN_TIMEOUT => Some("it timed out after 1h".to_owned()),
        // A pending pod counts against quotas that a new monitor may need. The backup starts again afterwards.
        (None | Some(BackupPodState::Pending), _) if is_busy => return None,
        (None | Some(BackupPodState::Pending), _) if age >= START_TIMEOUT => {
            Some(format!("its pod did not start: {message}"))
        }
        (state, _) => {
            let is_waiting = state == Some(BackupPodState::Pending) && !message.is_empty();
            running.waiting = is_waiting.then(|| message.chars().take(512).collect());
            backup.running = Some(running);
            return None;
        }
    };
    Some(record_result(view, backup, running, failure))
}

fn record_result(
    view: &View<'_>,
    backup: &mut BackupStatus,
    ended: RunningBackup,
    failure: Option<String>,
) -> Event {
    let interval = Some(backup.settings.interval.0).filter(|interval| !interval.is_zero());
    backup.request = ended.request.or_else(|| backup.request.take());
    backup.failure = failure.map(|why| why.chars().take(512).collect());
    if let Some(why) = &backup.failure {
        backup.next_time = interval.map(|interval| view.observation.now.after(interval.min(RETRY_DELAY)));
        return Event {
            reason: Reason::BackupFailed,
            member: None,
            message: format!("the backup failed: {why}"),
        };
    }
    let listed = view.observation.backup.pods.get(&ended.pod_name).map_or(&[][..], |pod| &pod.backups);
    backup.backups = listed.iter().skip(listed.len().saturating_sub(32)).cloned().collect();
    backup.location = backup.settings.location();
    backup.last_success_time = Some(ended.started_time);
    backup.next_time = interval.map(|interval| ended.started_time.after(interval));
    let message = format!("backed up to {}", backup.location.as_deref().unwrap_or_default());
    Event { reason: Reason::BackupSucceeded, member: None, message }
}

/// Returns whether an operation is making progress. Without a quorum, only a recovery can.
pub(crate) fn is_busy(view: &View<'_>, status: &MonClusterStatus) -> bool {
    status
        .operation
        .as_ref()
        .is_some_and(|it| view.quorum_source.is_some() || it.kind == OperationKind::Recover)
}

/// Returns why no backup can be taken until the spec is changed.
pub(crate) fn blocker(view: &View<'_>, spec: &BackupSpec) -> Option<&'static str> {
    let names = view.cluster.names();
    let claim = spec.persistent_volume_claim.as_ref().map(|claim| &claim.claim_name);
    if spec.location().is_none() {
        Some("spec.backup needs either persistentVolumeClaim or s3, with a URL like s3://BUCKET/PREFIX")
    } else if view.observation.claims.keys().any(|member| claim == Some(&names.claim(member))) {
        Some(
            "spec.backup names a monitor's PVC, so the backups would be lost with the store: create another PVC",
        )
    } else if view.cluster.spec().paused || view.cluster.healing().mode != HealingMode::Automatic {
        Some("no backup is taken while the MonCluster is paused or its healing.mode is not Automatic")
    } else {
        None
    }
}
