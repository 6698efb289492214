//! Finds the pods that cannot start because a volume does not mount. Only their events say why.

use anyhow::Result;
use http::StatusCode;
use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use moncluster_api::label;

use super::{Finding, Severity};
use crate::cluster::ClusterClient;
use crate::timeout::with_doctor_timeout;

const REASONS: [&str; 3] = ["FailedMount", "FailedMapVolume", "FailedAttachVolume"];
/// Further pods most likely have the same cause.
const FINDINGS_MAX: usize = 5;

/// Checks the cluster's own pods, and those with a PVC of one of its StorageClasses.
pub(crate) async fn diagnose(access: &ClusterClient, classes: &[String]) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Err(error) = with_doctor_timeout(collect(access, classes, &mut findings)).await {
        // A role without these rights is no fault of the cluster.
        let grade = match error.downcast_ref() {
            Some(kube::Error::Api(status)) if status.code == StatusCode::FORBIDDEN => Severity::Ok,
            _ => Severity::Warning,
        };
        let what = format!("mounts not checked: {}", crate::describe(&error));
        findings.push(Finding { grade, what, advice: String::new() });
    }
    findings
}

async fn collect(access: &ClusterClient, classes: &[String], findings: &mut Vec<Finding>) -> Result<()> {
    let starting = ListParams::default().fields("status.phase=Pending,spec.nodeName!=");
    let pods = match Api::<Pod>::all(access.client.clone()).list(&starting).await {
        Err(kube::Error::Api(status)) if status.code == StatusCode::FORBIDDEN => {
            let what = format!("mounts checked only in namespace {}", access.namespace);
            findings.push(Finding { grade: Severity::Ok, what, advice: String::new() });
            access.pods().list(&starting).await?
        }
        all => all?,
    };
    // A pod keeps the phase Running if its volume is missing after a reboot.
    let own = access
        .pods()
        .list(&ListParams::default().labels(&format!("{}={}", label::CLUSTER, access.name)))
        .await?;
    let is_own = |pod: &Pod| {
        pod.namespace().as_ref() == Some(&access.namespace)
            && pod.labels().get(label::CLUSTER) == Some(&access.name)
    };
    let is_down = |pod: &Pod| {
        let mut containers = pod.status.iter().flat_map(|it| it.container_statuses.iter().flatten());
        !containers.any(|it| it.state.as_ref().is_some_and(|it| it.running.is_some()))
    };
    let own = own.into_iter().filter(|pod| is_own(pod) && is_down(pod));
    for pod in own.chain(pods.into_iter().filter(|pod| !is_own(pod))) {
        let namespace = pod.namespace().unwrap_or_default();
        if !is_own(&pod)
            && !uses_class(&Api::namespaced(access.client.clone(), &namespace), &pod, classes).await?
        {
            continue;
        }
        let of_pod =
            ListParams::default().fields(&format!("involvedObject.uid={}", pod.uid().unwrap_or_default()));
        let events = Api::<Event>::namespaced(access.client.clone(), &namespace).list(&of_pod).await?;
        // Any later event shows that the pod has got further.
        let last = events.into_iter().max_by_key(|it| it.last_timestamp.clone());
        if let Some(Event { reason: Some(reason), message: Some(message), .. }) = last
            && REASONS.contains(&reason.as_str())
        {
            findings.push(Finding {
                grade: Severity::Warning,
                what: format!(
                    "pod {namespace}/{} waits for a volume: {}",
                    pod.name_any(),
                    message.replace(char::is_control, " ")
                ),
                advice: advice(&pod, &message).into(),
            });
        }
        if findings.len() >= FINDINGS_MAX {
            break;
        }
    }
    Ok(())
}

async fn uses_class(claims: &Api<PersistentVolumeClaim>, pod: &Pod, classes: &[String]) -> Result<bool> {
    let volumes = pod.spec.iter().flat_map(|it| it.volumes.iter().flatten());
    for source in volumes.filter_map(|it| it.persistent_volume_claim.as_ref()) {
        let class = claims.get_opt(&source.claim_name).await?.and_then(|it| it.spec?.storage_class_name);
        if class.is_some_and(|it| classes.contains(&it)) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn advice(pod: &Pod, message: &str) -> &'static str {
    if message.contains("modprobe args: [ceph]") {
        "install the kernel module ceph on its node, or set csi.cephfsMounter: fuse, which applies to new PVCs"
    } else if pod.labels().contains_key(label::MEMBER) && message.contains("does not exist") {
        "after a reinstallation of the node, the operator replaces the monitor; if the node has that path, its kubelet \
         cannot see it: choose another localStorage.monitors.directory"
    } else {
        ""
    }
}
