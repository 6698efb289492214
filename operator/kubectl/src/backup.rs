//! `kubectl moncluster backup`: requests a backup from the operator, and lists the backups in the status.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use moncluster_api::{BackupStatus, MonCluster, label};
use serde_json::json;

use crate::args::{Output, RequestOptions};
use crate::cluster::ClusterClient;
use crate::timeout::with_api_timeout;
use crate::{Next, change};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const NOT_CONFIGURED: &str = "the MonCluster has no spec.backup: see docs/guides/backup.md";

/// Requests a backup.
pub(crate) async fn request(access: &ClusterClient, options: RequestOptions) -> Result<Next> {
    let cluster = access.cluster().await?;
    check(&cluster)?;
    let id = Timestamp::now().to_string();
    let change = json!({"metadata": {"annotations": {label::BACKUP_REQUEST: id}}});
    let params = PatchParams { dry_run: options.dry_run, ..PatchParams::default() };
    let patched = access.clusters().patch(&access.name, &params, &Patch::Merge(change)).await;
    patched.context("cannot annotate the MonCluster")?;
    println!("a backup {} requested", if options.dry_run { "would be" } else { "is" });
    Ok(if options.wait { Next::FollowBackup } else { Next::Exit(ExitCode::SUCCESS) })
}

/// Fails if the operator would not take a backup.
fn check(cluster: &MonCluster) -> Result<()> {
    ensure!(cluster.spec.backup.is_some(), NOT_CONFIGURED);
    let mut reasons = change::inactivity_reasons(cluster, Timestamp::now().into());
    reasons.extend(cluster.spec.hibernate.then(|| "the MonCluster is hibernated".to_owned()));
    let condition = cluster.status.as_ref().and_then(|status| status.condition("BackedUp"));
    let blocked = condition
        .filter(|it| it.reason == "Blocked" && Some(it.observed_generation) == cluster.metadata.generation);
    reasons.extend(blocked.map(|it| it.message.clone()));
    match reasons.first() {
        Some(reason) => bail!("no backup can be taken: {reason}"),
        None => Ok(()),
    }
}

/// Waits until the newest request is answered. A later request also covers this one.
pub(crate) async fn follow(access: &ClusterClient) -> Result<ExitCode> {
    let mut last = String::new();
    loop {
        let cluster = with_api_timeout(access.cluster()).await?;
        check(&cluster)?;
        let status = cluster.status.clone().unwrap_or_default();
        let backup = status.backup.unwrap_or_default();
        let request = cluster.annotations().get(label::BACKUP_REQUEST).context("the request was removed")?;
        if backup.request.as_ref() == Some(request) {
            if let Some(why) = backup.failure {
                bail!("the backup failed: {why}");
            }
            println!("{}", backup.backups.last().map_or("done", |file| &file.name));
            return Ok(ExitCode::SUCCESS);
        }
        let text = match (backup.running, status.operation) {
            (Some(it), _) => {
                format!("pod {}: {}", it.pod_name, it.waiting.as_deref().unwrap_or("backing up"))
            }
            (None, Some(operation)) => format!("waiting for {}", operation.summary),
            (None, None) => "waiting for the operator and for a monitor that answers".to_owned(),
        };
        if text != last {
            println!("{text}");
            last = text;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Formats the backups. This needs neither a monitor nor the operator.
pub(crate) fn list(cluster: &MonCluster, output: Output) -> Result<String> {
    let backup: &BackupStatus =
        cluster.status.as_ref().and_then(|it| it.backup.as_ref()).context(NOT_CONFIGURED)?;
    if output == Output::Json {
        return Ok(format!("{}\n", serde_json::to_string_pretty(&backup.backups)?));
    }
    let width = backup.backups.iter().map(|file| file.name.len()).max().unwrap_or(0);
    let mut text = match (&backup.location, backup.last_success_time) {
        (Some(location), Some(time)) => format!("In {location}, as of {time}:\n{:width$}  BYTES\n", "BACKUP"),
        _ => "No backup has succeeded yet.\n".to_owned(),
    };
    text.extend(backup.backups.iter().map(|file| format!("{:width$}  {}\n", file.name, file.bytes)));
    text.extend(backup.failure.iter().map(|why| format!("The last backup failed: {why}\n")));
    Ok(text)
}

#[cfg(test)]
mod tests {
    use moncluster_api::{BackupFile, MonClusterSpec, MonClusterStatus};

    use super::*;

    #[test]
    fn the_list_shows_its_age_and_a_later_failure() {
        let mut cluster = MonCluster::new("sample", MonClusterSpec::default());
        assert_eq!(list(&cluster, Output::Text).unwrap_err().to_string(), NOT_CONFIGURED);
        assert_eq!(check(&cluster).unwrap_err().to_string(), NOT_CONFIGURED);
        let backup = BackupStatus {
            location: Some("PVC backups".into()),
            last_success_time: "2026-01-01T12:00:00Z".parse().ok(),
            backups: vec![BackupFile { name: "one.backup".into(), bytes: 7 }],
            failure: Some("disk full".into()),
            ..BackupStatus::default()
        };
        cluster.status = Some(MonClusterStatus { backup: Some(backup), ..MonClusterStatus::default() });
        assert_eq!(
            list(&cluster, Output::Text).unwrap(),
            "In PVC backups, as of 2026-01-01T12:00:00Z:\nBACKUP      BYTES\none.backup  7\nThe last backup failed: disk full\n"
        );
    }
}
