//! Finds provisioners of `localStorage` that do not run. Their nodes get no directory for a new member.

use k8s_openapi::api::apps::v1::DaemonSet;
use kube::api::ListParams;
use kube::{Api, ResourceExt};

use super::{Finding, Severity};
use crate::cluster::ClusterClient;
use crate::timeout::with_doctor_timeout;

/// Only a cluster with a problem needs this check, because no running monitor depends on a provisioner.
pub(crate) async fn diagnose(access: &ClusterClient) -> Vec<Finding> {
    let labels = ListParams::default()
        .labels("app.kubernetes.io/name=moncluster,app.kubernetes.io/component=provisioner");
    let sets = async { Ok(Api::<DaemonSet>::all(access.client.clone()).list(&labels).await?) };
    match with_doctor_timeout(sets).await {
        Ok(sets) => sets.iter().filter_map(check).collect(),
        Err(error) => {
            let what = format!("provisioners not checked: {}", crate::describe(&error));
            vec![Finding { grade: Severity::Ok, what, advice: String::new() }]
        }
    }
}

fn check(set: &DaemonSet) -> Option<Finding> {
    let status = set.status.as_ref()?;
    let (ready, wanted) = (status.number_ready, status.desired_number_scheduled);
    let (namespace, name) = (set.namespace()?, set.name_any());
    (ready < wanted).then(|| Finding {
        grade: Severity::Warning,
        what: format!("the provisioner of localStorage is ready on {ready} of {wanted} nodes; the others get no new directory for a monitor"),
        advice: format!("unless those nodes are down, see the events of its pods and of DaemonSet {namespace}/{name}"),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_missing_provisioner_is_named() {
        let set = |ready: i32| {
            let status = json!({"numberReady": ready, "desiredNumberScheduled": 3, "currentNumberScheduled": ready, "numberMisscheduled": 0});
            serde_json::from_value(
                json!({"metadata": {"namespace": "system", "name": "provisioner"}, "status": status}),
            )
            .unwrap()
        };
        assert_eq!(check(&set(3)), None);
        let finding = check(&set(2)).unwrap();
        assert!(finding.what.contains("2 of 3 nodes") && finding.advice.ends_with("system/provisioner"));
    }
}
