//! Reads the monmap from a monitor's volume, in a temporary pod.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{LogParams, PostParams};
use kube::{Api, ResourceExt};
use moncluster_api::MemberName;
use serde_json::json;

use crate::ceph::delete_pod;
use crate::ceph::pod::CEPH_UID;
use crate::cluster::ClusterClient;
use crate::timeout::with_api_timeout;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for the pod, which includes attaching the volume and pulling both images.
const TIMEOUT: Duration = Duration::from_secs(600);
/// Timeout for the scheduler, which waits until the PVC is bound.
const SCHEDULING_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) struct Images {
    pub(super) mon: String,
    pub(super) ceph: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Monmap {
    pub(super) epoch: u32,
    pub(super) fsid: String,
    /// `IP:PORT` of msgr2, by name.
    pub(super) addresses: BTreeMap<String, String>,
}

pub(super) async fn read(
    access: &ClusterClient,
    claim: &str,
    member: &MemberName,
    images: &Images,
) -> Result<Monmap> {
    let container = |name: &str, image: &str, command: &[&str]| {
        json!({
            "name": name, "image": image, "command": command,
            "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "1Gi"}},
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            "terminationMessagePolicy": "FallbackToLogsOnError",
            // The store is opened read-only, but its lock file needs a writable mount.
            "volumeMounts": [{"name": "data", "mountPath": "/data"}, {"name": "tmp", "mountPath": "/tmp"}],
        })
    };
    let extract = ["mon", "extract-monmap", &format!("--name={member}"), "--data=/data/mon", "/tmp/monmap"];
    let pod = serde_json::from_value(json!({
        "metadata": {"generateName": format!("{}-adopt-", access.name)},
        "spec": {
            "restartPolicy": "Never",
            "activeDeadlineSeconds": TIMEOUT.as_secs(),
            "automountServiceAccountToken": false,
            // The volume may be on a node that is reserved for monitors.
            "tolerations": [{"operator": "Exists", "effect": "NoSchedule"}],
            "securityContext": {"runAsNonRoot": true, "runAsUser": CEPH_UID, "runAsGroup": CEPH_UID, "seccompProfile": {"type": "RuntimeDefault"}},
            "initContainers": [container("extract", &images.mon, &extract)],
            "containers": [container("print", &images.ceph, &["monmaptool", "--print", "/tmp/monmap"])],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}, {"name": "tmp", "emptyDir": {}}],
        },
    }))?;
    let pods = access.pods();
    let name =
        with_api_timeout(async { Ok(pods.create(&PostParams::default(), &pod).await?) }).await?.name_any();
    let output = wait_for_output(&pods, &name).await;
    with_api_timeout(delete_pod(&pods, &name)).await?;
    parse(&output?).context("the output of monmaptool has no epoch or fsid")
}

async fn wait_for_output(pods: &Api<Pod>, name: &str) -> Result<String> {
    let created = Instant::now();
    loop {
        let status = with_api_timeout(async { Ok(pods.get(name).await?) }).await?.status.unwrap_or_default();
        if status.phase.as_deref() == Some("Succeeded") {
            let params = LogParams { container: Some("print".into()), ..LogParams::default() };
            return with_api_timeout(async { Ok(pods.logs(name, &params).await?) }).await;
        }
        let containers =
            status.init_container_statuses.into_iter().chain(status.container_statuses).flatten();
        for state in containers.filter_map(|it| it.state) {
            if let Some(exit) = state.terminated.filter(|it| it.exit_code != 0) {
                bail!("{}", exit.message.or(exit.reason).unwrap_or_default().trim());
            }
            let failure =
                state.waiting.filter(|it| it.reason.as_ref().is_some_and(|it| it.contains("Image")));
            ensure!(failure.is_none(), "{}", failure.and_then(|it| it.message).unwrap_or_default());
        }
        let unschedulable =
            status.conditions.into_iter().flatten().find(|it| it.reason.as_deref() == Some("Unschedulable"));
        if let Some(condition) = unschedulable.filter(|_| created.elapsed() >= SCHEDULING_TIMEOUT) {
            bail!("{}", condition.message.unwrap_or_default());
        }
        ensure!(
            created.elapsed() < TIMEOUT,
            "timed out after {} s: see kubectl get events",
            TIMEOUT.as_secs()
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Parses the output of `monmaptool --print`.
fn parse(output: &str) -> Option<Monmap> {
    let field = |name: &str| output.lines().find_map(|line| line.strip_prefix(name));
    let member = |line: &str| {
        let (addresses, name) = line.split_once(" mon.")?;
        let address = addresses.split_once("v2:")?.1.split_once('/')?.0;
        Some((name.split([';', ' ']).next()?.to_owned(), address.to_owned()))
    };
    Some(Monmap {
        epoch: field("epoch ")?.parse().ok()?,
        fsid: field("fsid ")?.into(),
        addresses: output.lines().filter_map(member).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_both_families_and_protocols_are_read() {
        let output = "monmaptool: monmap file /tmp/monmap\nepoch 7\nfsid f\nmin_mon_release 20 (tentacle)\n\
            0: [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] mon.a\n1: v2:[fd00::2]:3300/0 mon.d; crush_location {zone=b}\n";
        let addresses =
            [("a", "10.0.0.1:3300"), ("d", "[fd00::2]:3300")].map(|(name, it)| (name.into(), it.into()));
        assert_eq!(parse(output), Some(Monmap { epoch: 7, fsid: "f".into(), addresses: addresses.into() }));
        assert_eq!(parse("no such file"), None);
    }
}
