//! The environment of the scenarios: a Kubernetes cluster with the operator, and one MonCluster that is healthy
//! when a scenario begins.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::kube::{self, Kube};
use crate::lab::{self, Lab};
use crate::load::Load;
use crate::storage::{CLIENT_LABEL, Storage};
use crate::timings::Timings;

/// The operator's namespace.
pub(crate) const OPERATOR_NAMESPACE: &str = "moncluster";
/// The namespace of the scenarios' monitors.
pub(crate) const MON_NAMESPACE: &str = "mons";
pub(crate) const CHART: &str = "charts/moncluster";
/// Timeout for a healthy cluster to form on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(180);

#[derive(Debug)]
pub(crate) struct World {
    /// The Kubernetes cluster.
    pub(crate) kube: Kube,
    /// The measurements so far.
    pub(crate) timings: Timings,
    /// Path of the Ceph root.
    pub(crate) ceph_root: PathBuf,
    /// The seed and the number of the year's events.
    pub(crate) seed: u64,
    pub(crate) events: usize,
}

impl World {
    /// Returns the local lab.
    pub(crate) fn lab(&self) -> Result<&Lab> {
        self.kube.lab().context("this needs the local lab")
    }

    /// Returns the healthy cluster that most scenarios use: three members on three of five nodes.
    pub(crate) fn baseline(&self) -> Result<Cluster> {
        self.restore_nodes()?;
        self.install()?;
        let cluster = Cluster::new(&self.kube, MON_NAMESPACE, "ceph");
        if !Storage::new(&self.kube, MON_NAMESPACE).object()?.is_null() {
            self.delete_cluster(&cluster)?;
        }
        let spec = json!({"replicas": 3, "healing": {
            "replaceAfter": {"nodeUnreachable": "60s"},
            "maxReplacementsPerHour": 10,
        }});
        cluster.apply(spec)?;
        if cluster.wait_idle(3, TIMEOUT).is_err() {
            // A scenario that failed may have left it in any state.
            self.delete_cluster(&cluster)?;
            cluster.apply(json!({"replicas": 3, "healing": {
                "replaceAfter": {"nodeUnreachable": "60s"},
                "maxReplacementsPerHour": 10,
            }}))?;
            cluster.wait_idle(3, TIMEOUT)?;
        }
        Ok(cluster)
    }

    /// Runs a scenario on a new, healthy MonCluster that has the nodes to itself, and removes it afterwards.
    pub(crate) fn with_own_cluster(
        &self,
        spec: Value,
        run: impl FnOnce(&Cluster) -> Result<()>,
    ) -> Result<()> {
        self.restore_nodes()?;
        self.install()?;
        let cluster = Cluster::new(&self.kube, MON_NAMESPACE, "ceph");
        self.delete_cluster(&cluster)?;
        let size = usize::try_from(spec["replicas"].as_u64().context("no replicas")?)?;
        cluster.apply(spec)?;
        cluster.wait_idle(size, TIMEOUT)?;
        let result = run(&cluster);
        self.restore_nodes()?;
        self.delete_cluster(&cluster)?;
        result
    }

    /// Runs `run` with the operator scaled to zero.
    pub(crate) fn without_operator(&self, run: impl FnOnce() -> Result<()>) -> Result<()> {
        let scale = |count: usize| {
            let replicas = format!("--replicas={count}");
            kube::ok(self.kube.kubectl().args([
                "-n",
                OPERATOR_NAMESPACE,
                "scale",
                "deployment",
                "moncluster-operator",
                &replicas,
            ]))?;
            wait::until("the operators to be scaled", TIMEOUT, || {
                Ok((self.operators()?.len() == count).then_some(()))
            })
        };
        let result = scale(0).and_then(|()| run());
        scale(2).and(result)
    }

    /// Creates the namespaces. Both enforce the `restricted` pod security level.
    pub(crate) fn create_namespaces(&self) -> Result<()> {
        [OPERATOR_NAMESPACE, MON_NAMESPACE].into_iter().try_for_each(|name| self.create_namespace(name))
    }

    pub(crate) fn create_namespace(&self, name: &str) -> Result<()> {
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {
            "pod-security.kubernetes.io/enforce": "restricted",
        }}});
        kube::run_with_input(self.kube.kubectl().args(["apply", "-f", "-"]), namespace.to_string().as_bytes())
            .map(drop)
    }

    /// Installs the operator, or upgrades it to the tests' values.
    pub(crate) fn install(&self) -> Result<()> {
        self.install_with(&[])
    }

    /// Like `install`, with further arguments of `helm`.
    pub(crate) fn install_with(&self, arguments: &[String]) -> Result<()> {
        self.create_namespaces()?;
        let mut helm = self.kube.helm();
        helm.args([
            "upgrade",
            "--install",
            "moncluster",
            CHART,
            "-n",
            OPERATOR_NAMESPACE,
            "--wait",
            "--timeout",
            "3m",
        ]);
        helm.args(["--set", "log.format=text", "--set", "log.level=info\\,moncluster_controller=debug"]);
        kube::ok(helm.args(arguments)).map(drop)
    }

    /// Restores all nodes: running, connected, schedulable, and registered with the API server.
    pub(crate) fn restore_nodes(&self) -> Result<()> {
        let lab = self.lab()?;
        let nodes = lab.nodes().context("the lab is down")?;
        for number in 1..=nodes {
            lab.reconnect(number)?;
            let name = lab::node_name(number);
            let known = self.kube.find(&format!("/api/v1/nodes/{name}"))?.is_some();
            if !known || !lab.is_node_running(number) {
                lab.restart_node(number)?;
            }
        }
        wait::until("all nodes to be ready", Duration::from_secs(90), || {
            let all = self.kube.get("/api/v1/nodes")?;
            let ready = |node: &&Value| {
                let conditions = node["status"]["conditions"].as_array();
                conditions.into_iter().flatten().any(|c| c["type"] == "Ready" && c["status"] == "True")
            };
            Ok((all["items"].as_array().into_iter().flatten().filter(ready).count() == nodes).then_some(()))
        })?;
        for number in 1..=nodes {
            kube::ok(self.kube.kubectl().args(["uncordon", &lab::node_name(number)]))?;
        }
        lab.declare_pod_ranges(nodes)?;
        lab.recycle_disks()
    }

    /// Deletes a MonCluster, its CephStorage, and all their objects.
    pub(crate) fn delete_cluster(&self, cluster: &Cluster) -> Result<()> {
        let storage = Storage::new(&self.kube, &cluster.namespace);
        if !storage.object()?.is_null() {
            cluster.run(&["delete", "pods", "-l", CLIENT_LABEL])?;
            storage.delete()?;
        }
        let _ = cluster.patch(json!({"deletionPolicy": "Delete"}));
        kube::ok(cluster.kubectl().args([
            "delete",
            "moncluster",
            &cluster.name,
            "--ignore-not-found",
            "--timeout=60s",
        ]))?;
        let label = format!("moncluster.io/cluster={}", cluster.name);
        let kinds = "statefulset,pod,service,pvc,configmap,secret,pdb,networkpolicy";
        kube::ok(cluster.kubectl().args(["delete", kinds, "-l", &label, "--timeout=90s"]))?;
        self.lab()?.remove_block_volumes()?;
        self.lab()?.recycle_disks()
    }

    /// Starts clients of a cluster.
    pub(crate) fn load(&self, cluster: &Cluster) -> Result<Load> {
        Load::start(cluster.target()?)
    }

    /// Stops the clients and checks their history.
    pub(crate) fn finish(&self, load: Load) -> Result<()> {
        let summary = load.finish()?;
        ensure!(summary.writes > 10, "only {} writes were acknowledged", summary.writes);
        println!(
            "    {} operations, {} acknowledged writes: linearizable",
            summary.operations, summary.writes
        );
        Ok(())
    }

    /// Like `finish`, without requiring a minimum number of writes.
    pub(crate) fn finish_short(&self, load: Load) -> Result<()> {
        load.finish().map(drop)
    }

    /// Returns the operator's pods, the active one first.
    pub(crate) fn operators(&self) -> Result<Vec<Value>> {
        let path = format!(
            "/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods?labelSelector=app.kubernetes.io%2Fcomponent%3Doperator"
        );
        let mut pods = self.kube.get(&path)?["items"].as_array().cloned().unwrap_or_default();
        let holder = self.lease_holder()?;
        pods.sort_by_key(|pod| pod["metadata"]["name"].as_str().is_none_or(|name| name != holder));
        Ok(pods)
    }

    /// Returns the node of the active operator.
    pub(crate) fn operator_node(&self) -> Result<usize> {
        let pods = self.operators()?;
        let pod = pods.first().context("no operator runs")?;
        lab::node_number(pod["spec"]["nodeName"].as_str().unwrap_or_default())
    }

    /// Kills the active operator with SIGKILL. Returns `false` if there is none. A pod whose container has died
    /// before is also deleted: the kubelet's backoff would keep growing, while a new pod starts at once.
    pub(crate) fn kill_operator(&self) -> Result<bool> {
        let holder = self.lease_holder()?;
        let pods = self.operators()?;
        let Some(pod) = pods.iter().find(|pod| pod["metadata"]["name"] == *holder) else {
            return Ok(false);
        };
        let before = pod["status"]["containerStatuses"][0]["restartCount"].as_u64().unwrap_or_default();
        self.kill_container(pod)?;
        if before > 0 {
            let delete = ["-n", OPERATOR_NAMESPACE, "delete", "pod", &holder, "--wait=false"];
            kube::ok(self.kube.kubectl().args(delete))?;
        }
        Ok(true)
    }

    /// Returns the pod that holds the operator's Lease, or an empty string.
    fn lease_holder(&self) -> Result<String> {
        let lease = format!(
            "/apis/coordination.k8s.io/v1/namespaces/{OPERATOR_NAMESPACE}/leases/moncluster-operator"
        );
        let lease = self.kube.find(&lease)?.unwrap_or_default();
        Ok(lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned())
    }

    /// Kills the first process of a pod's only container with SIGKILL, as the OOM killer does.
    pub(crate) fn kill_container(&self, pod: &Value) -> Result<()> {
        let pid = self.container_process(pod)?;
        kill_process(pid, Signal::KILL).context("cannot kill the container")
    }

    /// Returns the host PID of a pod's only container.
    pub(crate) fn container_process(&self, pod: &Value) -> Result<Pid> {
        let node = lab::node_number(pod["spec"]["nodeName"].as_str().context("the pod has no node")?)?;
        let id = pod["status"]["containerStatuses"][0]["containerID"]
            .as_str()
            .context("the pod has no container")?;
        let id = id.trim_start_matches("containerd://");
        match self.lab()?.container_process(node, id)? {
            Some(pid) => Ok(pid),
            None => bail!("container {id} does not run on n{node}"),
        }
    }
}
