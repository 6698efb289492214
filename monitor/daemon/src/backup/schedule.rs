//! Takes a backup every `mon_backup_interval`, and after each change of file systems, ranks or OSD keys.

use std::sync::Arc;
use std::time::Duration;

use mon_core::event::LocalCheck;
use mon_types::health::Severity;
use tokio::time::{Instant, sleep, timeout};

use super::{BackupError, Backups};
use crate::engine::handle::CoreHandle;

const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(300);
/// How long a backup waits for the changes that follow a first one, as a new rank follows `max_mds`.
const CHANGE_DELAY: Duration = Duration::from_secs(5);
/// The minimum time between two backups that changes cause.
const CHANGE_INTERVAL: Duration = Duration::from_secs(60);
/// A backup is overdue after two intervals and this time.
const OVERDUE_SLACK: Duration = Duration::from_secs(10);
/// How long a monitor that has joined its quorum gets to make up for a missed backup.
const OVERDUE_GRACE: Duration = Duration::from_secs(300);
const OVERDUE_CHECK_INTERVAL: Duration = Duration::from_secs(2);

pub(super) async fn run(backups: Arc<Backups>, core: CoreHandle) {
    if backups.settings.invalid.is_some()
        && let Err(error) = backups.settings.target()
    {
        return backups.record.raise_check(&error.into());
    }
    let interval = backups.settings.interval;
    if interval.is_zero() {
        return;
    }
    let mut status = core.published().status.clone();
    let Ok(fsid) = status.wait_for(|status| !status.name.is_empty()).await.map(|status| status.fsid) else {
        return;
    };
    let searching = backups.clone();
    // A target that cannot be listed is reported by the first backup.
    let _ = tokio::task::spawn_blocking(move || find_last(&searching, &fsid.to_string())).await;
    // A restart neither skips a backup nor adds one.
    let age = backups.record.view().age().and_then(|age| Duration::try_from_secs_f64(age).ok());
    let mut delay = age.map_or(Duration::ZERO, |age| interval.saturating_sub(age));
    let mut change_delay = Duration::ZERO;
    loop {
        let change = async {
            sleep(change_delay).await;
            let is_outdated = |digest| backups.record.view().digest != Some(digest);
            let _stopping =
                status.wait_for(|it| it.ready && is_outdated(it.backup_digest.value)).await.is_err();
            sleep(CHANGE_DELAY).await;
        };
        let is_for_change = timeout(delay, change).await.is_ok();
        // Backups of a monitor outside the quorum would push good ones out of the retention.
        if status.wait_for(|status| status.ready && !status.health.status.is_empty()).await.is_err() {
            return;
        }
        let is_done = match backups.acquire_permit(&core).await {
            Ok(turn) if turn.in_quorum => backups.clone().store(turn).await.is_ok(),
            not_now => {
                backups
                    .record
                    .failed(&not_now.err().unwrap_or(BackupError::Unavailable("there is no quorum")));
                false
            }
        };
        delay = if is_done { interval } else { interval.min(RETRY_INTERVAL_MAX) };
        change_delay = if is_done { CHANGE_INTERVAL * u32::from(is_for_change) } else { delay };
    }
}

/// Raises a health check while the last good backup is too old. A target that hangs blocks [`run`], and reports no error.
pub(super) async fn watch_age(backups: Arc<Backups>, core: CoreHandle) {
    let (interval, started) = (backups.settings.interval, Instant::now());
    let limit = interval.saturating_mul(2).saturating_add(OVERDUE_SLACK);
    let (mut joined, mut was_overdue) = (started, false);
    while !interval.is_zero() {
        sleep(OVERDUE_CHECK_INTERVAL).await;
        if !core.status().ready {
            joined = Instant::now();
        }
        let age = backups.record.view().age().unwrap_or_else(|| started.elapsed().as_secs_f64());
        let is_overdue =
            age > limit.as_secs_f64() && (was_overdue || joined.elapsed() > limit.min(OVERDUE_GRACE));
        if std::mem::replace(&mut was_overdue, is_overdue) != is_overdue {
            let summary = "backups of mon%plurals% %names% are overdue";
            let (path, secs) = (&backups.settings.path, limit.as_secs());
            let detail = format!("no backup to {path} has completed for {secs} s: check that it responds");
            let check = LocalCheck { severity: Severity::Warning, summary, detail };
            core.set_local_check("MON_BACKUP_OVERDUE", is_overdue.then_some(check));
        }
    }
}

fn find_last(backups: &Backups, fsid: &str) -> Result<(), mon_backup::Error> {
    let target = backups.settings.target()?;
    for entry in
        target.list()?.iter().rev().filter(|it| it.name.fsid == fsid && it.name.monitor == backups.name)
    {
        let file = entry.name.to_string();
        let manifest = mon_backup::read_manifest(target.open(&file)?);
        if let Some(manifest) = manifest.ok().filter(|manifest| manifest.in_quorum) {
            backups.record.found(target.path_of(&file), &manifest);
            break;
        }
    }
    Ok(())
}
