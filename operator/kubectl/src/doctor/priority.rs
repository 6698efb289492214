//! Finds Ceph's pods that any application with a priority can preempt, as those from before the default PriorityClass.

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::scheduling::v1::PriorityClass;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use moncluster_api::label;
use serde_json::json;

use super::{Finding, Severity};
use crate::cluster::ClusterClient;
use crate::timeout::with_doctor_timeout;

/// The cluster is healthy all the same, so the finding does not change the exit code.
pub(crate) async fn diagnose(access: &ClusterClient) -> Option<Finding> {
    let finding = with_doctor_timeout(find(access)).await;
    finding.unwrap_or_else(|error| {
        let what = format!("priorities not checked: {}", crate::describe(&error));
        Some(Finding { grade: Severity::Ok, what, advice: String::new() })
    })
}

async fn find(access: &ClusterClient) -> anyhow::Result<Option<Finding>> {
    let own = ListParams::default().labels(&format!("{}={}", label::CLUSTER, access.name));
    let is_low = |pod: &Pod| pod.spec.as_ref().and_then(|it| it.priority).is_some_and(|it| it <= 0);
    let low: Vec<_> = access.pods().list(&own).await?.into_iter().filter(is_low).collect();
    let monitors = low.iter().filter(|pod| pod.labels().contains_key(label::MEMBER));
    let daemons = low.iter().filter(|pod| pod.labels().contains_key(label::INSTANCE));
    let count = monitors.clone().chain(daemons.clone()).count();
    if count == 0 {
        return Ok(None);
    }
    // A user of one namespace may not list them.
    let of_chart = ListParams::default().labels("app.kubernetes.io/name=moncluster");
    let classes = Api::<PriorityClass>::all(access.client.clone()).list(&of_chart).await;
    let class = classes.ok().and_then(|all| all.items.first().map(ResourceExt::name_any));
    let patch = json!({"spec": {"placement": {"priorityClassName": class.as_deref().unwrap_or("CLASS")}}});
    let cluster = monitors.take(1).map(|_| format!("moncluster {}", access.name));
    let storage = daemons.filter_map(|pod| pod.labels().get(label::STORAGE)).take(1);
    let commands: String = cluster
        .chain(storage.map(|name| format!("cephstorage {name}")))
        .map(|object| format!("\n  kubectl -n {} patch {object} --type=merge -p '{patch}'", access.namespace))
        .collect();
    Ok(Some(Finding {
        grade: Severity::Ok,
        what: format!("{count} of Ceph's pods have no priority, so an application can preempt them"),
        advice: format!("to restart them one after the other with a PriorityClass:{commands}"),
    }))
}
