//! Takes a backup every `mon_backup_interval`.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::{BackupError, Backups};
use crate::engine::handle::CoreHandle;

const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(300);

pub(super) async fn run(backups: Arc<Backups>, core: CoreHandle) {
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
    loop {
        sleep(delay).await;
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
            backups.record.found(target.path_of(&file), manifest.created_ms);
            break;
        }
    }
    Ok(())
}
