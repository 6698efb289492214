//! Reports the managers and MDS daemons whose pod is gone to the monitors.

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use moncluster_api::{MonClusterStatus, ValidatedCluster, label};
use moncluster_plan::{Daemon, DaemonPod};

use crate::monitors::Request;
use crate::observe::pod_fact;
use crate::worker::Worker;

impl Worker {
    /// Sends the reports to the leader. A failed one is repeated in the next reconcile, and never fails this one.
    pub(crate) async fn report_gone_daemons(
        &mut self,
        cluster: &ValidatedCluster,
        status: &MonClusterStatus,
    ) {
        let pods = self.context.watches.pods.filter(|pod| self.owns(&pod.metadata));
        let pods: Vec<_> = pods.iter().filter_map(|pod| daemon_pod(pod)).collect();
        let changes = self.state.daemons.observe(&pods);
        let (namespace, name) = self.key.clone();
        for value in changes.invalid_labels {
            let key = label::DAEMON;
            tracing::warn!(
                namespace,
                cluster = name,
                "invalid label {key}={value}: use mgr.NAME or mds.NAME"
            );
        }
        let Some(leader) = status.quorum.leader.as_ref().filter(|_| !changes.gone.is_empty()) else { return };
        let Ok(Some(credentials)) = self.credentials().await else { return };
        let Some(endpoint) = self.endpoint(cluster, &credentials, leader) else { return };
        for daemon in changes.gone {
            let Daemon { kind, name: id, ip } = &daemon;
            let what = format!("{kind}.{id} at {ip}");
            match self.context.monitors.send_request(&endpoint, &Request::gone(&daemon)).await {
                Ok(response) if response.status == 200 => {
                    tracing::info!(namespace, cluster = name, "reported that the pod of {what} is gone");
                }
                // An older monitor has no such route, and a repetition would not help.
                Ok(response) if (400..500).contains(&response.status) => {
                    let problem = response.problem();
                    tracing::warn!(namespace, cluster = name, "the report of {what} was rejected: {problem}");
                }
                // The other reports would time out too, and delay healing.
                failed => {
                    let why = failed.map_or_else(|error| error.to_string(), |response| response.problem());
                    return tracing::warn!(
                        namespace,
                        cluster = name,
                        "cannot report {what}, will retry: {why}"
                    );
                }
            }
            self.state.daemons.reported(&daemon);
        }
    }
}

fn daemon_pod(pod: &Pod) -> Option<DaemonPod> {
    let label = pod.labels().get(label::DAEMON)?.clone();
    let ips = pod.status.iter().flat_map(|status| status.pod_ips.iter().flatten());
    Some(DaemonPod { label, ips: ips.map(|it| it.ip.clone()).collect(), phase: pod_fact(pod).phase })
}
