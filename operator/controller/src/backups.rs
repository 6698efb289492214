//! Creates and observes the pods that take, verify and restore backups.

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use moncluster_api::{BackupFile, MonCluster, label};
use moncluster_plan::{BackupFacts, BackupPodFact, BackupPodState, BackupTask, ContainerState, PodPhase};

use crate::build::{self, BuildContext};
use crate::error::Error;
use crate::observe::pod_fact;
use crate::worker::Worker;

impl Worker {
    pub(crate) fn backup_facts(&self, object: &MonCluster, circular: bool) -> BackupFacts {
        // Administrators give their own pods these labels to pass the NetworkPolicy, so the owner decides.
        let is_backup_pod = |pod: &Pod| {
            self.owns(&pod.metadata)
                && pod
                    .labels()
                    .get("app.kubernetes.io/component")
                    .is_some_and(|it| it == build::BACKUP_COMPONENT)
                && pod.owner_references().iter().any(|owner| Some(&owner.uid) == object.metadata.uid.as_ref())
        };
        let pods = self.context.watches.pods.filter(is_backup_pod);
        BackupFacts {
            request: object.annotations().get(label::BACKUP_REQUEST).cloned(),
            pods: pods.iter().map(|pod| (pod.name_any(), backup_pod_fact(pod))).collect(),
            rejected: self.state.rejected_backup.clone(),
            circular,
        }
    }

    pub(crate) async fn create_backup_pod(
        &mut self,
        scene: &BuildContext<'_>,
        name: &str,
        task: &BackupTask,
    ) -> Result<(), Error> {
        let spec =
            scene.cluster.spec().backup.as_ref().ok_or_else(|| Error::Unknown("spec.backup".into()))?;
        let pod = match task {
            BackupTask::Take { member } => {
                let credentials = self.credentials().await?;
                let source = credentials.and_then(|it| self.endpoint(scene.cluster, &it, member));
                let source = source.ok_or_else(|| Error::Unknown(format!("the address of mon.{member}")))?;
                build::backup_pod(scene, spec, name, (source.ip, source.port).into())
            }
            BackupTask::Verify { backup } => build::verify_pod(scene, spec, name, backup),
            BackupTask::Restore { backup, member, fsid, address } => {
                build::restore_pod(scene, spec, name, backup, (member, fsid, address))
            }
        };
        let created = self.create(&self.context.watches.pods, &pod).await;
        match (task, created.as_ref().err().and_then(Error::refusal)) {
            // The backup has failed. A failed reconcile would back off, and so delay healing.
            (BackupTask::Take { .. }, Some((why, _))) => {
                self.state.rejected_backup = Some((name.to_owned(), why));
                Ok(())
            }
            _ => created,
        }
    }
}

/// The container's state counts before the pod's phase, because an injected sidecar keeps a pod running.
fn backup_pod_fact(pod: &Pod) -> BackupPodFact {
    let fact = pod_fact(pod);
    let status = pod.status.clone().unwrap_or_default();
    let container = status.container_statuses.into_iter().flatten().find(|it| it.name == "mon");
    let ended = container.and_then(|it| it.state?.terminated);
    let output = ended.as_ref().and_then(|it| it.message.clone()).unwrap_or_default();
    let (state, message) = match ended {
        Some(ended) if ended.exit_code == 0 => (BackupPodState::Succeeded, None),
        Some(ended) => {
            let exit = format!("exit code {}, {}", ended.exit_code, ended.reason.unwrap_or_default());
            let error = output.lines().rev().find_map(|line| line.strip_prefix("mon: "));
            // clap prints its error first and the usage last.
            (
                BackupPodState::Failed,
                Some(error.or_else(|| output.lines().next()).map_or(exit, str::to_owned)),
            )
        }
        None if fact.phase == PodPhase::Failed => (BackupPodState::Failed, status.message.or(status.reason)),
        None if fact.container == ContainerState::Running => (BackupPodState::Running, None),
        None => (BackupPodState::Pending, fact.unschedulable_why.or(fact.start_error)),
    };
    let backups = if state == BackupPodState::Succeeded { parse_list(&output) } else { Vec::new() };
    BackupPodFact {
        uid: fact.uid,
        deleting: fact.deleting,
        state,
        message: message.unwrap_or_default(),
        backups,
    }
}

/// Parses the output of `mon backup --list-file`. The kubelet keeps its last 4 KiB, so the first line may be cut.
fn parse_list(text: &str) -> Vec<BackupFile> {
    let parse = |line: &str| {
        let (name, bytes) = line.split_once(' ')?;
        let is_whole = name.find("Z_") == Some("20261226T190500.123".len()) && name.len() <= 255;
        is_whole.then_some(BackupFile { name: name.into(), bytes: bytes.parse().ok()? })
    };
    text.lines().filter_map(parse).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn ended(code: i32, message: &str) -> BackupPodFact {
        let state = json!({"terminated": {"exitCode": code, "reason": "OOMKilled", "message": message}});
        let container = json!({"name": "mon", "state": state, "image": "", "imageID": "", "ready": false, "restartCount": 0});
        let pod = json!({"status": {"phase": "Running", "containerStatuses": [container]}});
        backup_pod_fact(&serde_json::from_value(pod).unwrap())
    }

    #[test]
    fn the_result_comes_from_the_termination_message() {
        let done = ended(0, "26T180500.123Z_f_mon.a.backup 1\n20261226T190500.123Z_f_mon.b.backup 2\n");
        let whole = BackupFile { name: "20261226T190500.123Z_f_mon.b.backup".into(), bytes: 2 };
        assert_eq!((done.state, done.backups), (BackupPodState::Succeeded, vec![whole]));
        assert_eq!(ended(1, "mon: warning: old\nmon: invalid backup\n").message, "invalid backup");
        assert_eq!(
            ended(2, "error: unexpected argument\n\nUsage: mon").message,
            "error: unexpected argument"
        );
        assert_eq!(ended(137, "").message, "exit code 137, OOMKilled");
    }
}
