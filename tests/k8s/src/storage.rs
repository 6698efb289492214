//! A CephStorage, accessed as an administrator would.

mod client;
mod outside_client;

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use moncluster_wait as wait;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Member, condition};
use crate::kube::{self, Kube};
pub(crate) use client::{CLIENT_LABEL, Writer};
pub(crate) use outside_client::OutsideWriter;

/// The sample with a MonCluster and a CephStorage.
pub(crate) const SAMPLE: &str = "charts/moncluster/samples/ceph.yaml";
/// The Ceph release of the sample.
pub(crate) const SAMPLE_RELEASE: u8 = 20;
/// Timeout for starting or restarting all daemons on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(900);

/// A handle to the CephStorage that has the name of its MonCluster.
#[derive(Debug, Clone)]
pub(crate) struct Storage {
    kube: Kube,
    pub(crate) cluster: Cluster,
}

/// The two objects of the sample.
#[derive(Debug, Clone)]
pub(crate) struct Sample {
    pub(crate) monitors: Value,
    pub(crate) storage: Value,
}

impl Storage {
    /// Creates a handle for the sample's name. The objects need not exist yet.
    pub(crate) fn new(kube: &Kube, namespace: &str) -> Self {
        Self { kube: kube.clone(), cluster: Cluster::new(kube, namespace, "ceph") }
    }

    /// Reads the sample. In the lab, adds the image that is made from a Ceph root, and options for nodes that share
    /// one machine's disk and CPUs.
    pub(crate) fn read_sample(&self) -> Result<Sample> {
        self.read_sample_at(SAMPLE)
    }

    /// Like `read_sample`, for another file with these two objects.
    pub(crate) fn read_sample_at(&self, path: &str) -> Result<Sample> {
        let text = self.cluster.run(&["create", "--dry-run=client", "-o", "json", "-f", path])?;
        let mut objects = serde_json::Deserializer::from_str(&text).into_iter::<Value>();
        let mut monitors = objects.next().context("the sample is empty")??;
        let mut storage = objects.next().context("the sample has no CephStorage")??;
        if self.kube.lab().is_some() {
            monitors["spec"]["config"] = json!({"mon_data_avail_warn": "5"});
            storage["spec"]["config"] =
                json!({"osd_mclock_skip_benchmark": "true", "bluestore_log_op_age": "600"});
            storage["spec"]["image"] = self.load_image(SAMPLE_RELEASE)?;
        }
        Ok(Sample { monitors, storage })
    }

    /// Loads the image of a Ceph release on the lab's nodes. Returns it as `spec.image`.
    pub(crate) fn load_image(&self, release: u8) -> Result<Value> {
        let lab = self.kube.lab().context("this needs the local lab")?;
        lab.load_ceph_image(&self.kube.ceph_root(release), &format!("localhost/ceph:{release}"))?;
        Ok(json!({"repository": "localhost/ceph", "tag": release.to_string()}))
    }

    /// Applies objects with one command. Returns kubectl's output.
    pub(crate) fn apply(&self, objects: &[&Value]) -> Result<String> {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        kube::run_with_input(self.cluster.kubectl().args(["apply", "-f", "-"]), list.to_string().as_bytes())
    }

    /// Patches the spec.
    pub(crate) fn patch(&self, spec: Value) -> Result<()> {
        let patch = json!({"spec": spec}).to_string();
        self.cluster
            .run(&["patch", "cephstorage", &self.cluster.name, "--type=merge", "-p", &patch])
            .map(drop)
    }

    /// Deletes the CephStorage, and waits until its daemons have stopped.
    pub(crate) fn delete(&self) -> Result<()> {
        self.cluster.run(&["delete", "cephstorage", &self.cluster.name, "--timeout=300s"])?;
        self.wait_stopped()
    }

    /// Waits until no daemon has a pod.
    pub(crate) fn wait_stopped(&self) -> Result<()> {
        wait::until("the daemons to stop", TIMEOUT, || Ok(self.pods()?.is_empty().then_some(())))
    }

    /// Returns the CephStorage object, or null if it does not exist.
    pub(crate) fn object(&self) -> Result<Value> {
        let Cluster { namespace, name, .. } = &self.cluster;
        let path = format!("/apis/moncluster.io/v1alpha1/namespaces/{namespace}/cephstorages/{name}");
        Ok(self.kube.find(&path)?.unwrap_or_default())
    }

    /// Returns the daemons' pods.
    pub(crate) fn pods(&self) -> Result<Vec<Value>> {
        self.list("api/v1", "pods")
    }

    /// Returns the daemons' objects of one kind.
    pub(crate) fn list(&self, api: &str, plural: &str) -> Result<Vec<Value>> {
        let namespace = &self.cluster.namespace;
        let path = format!("/{api}/namespaces/{namespace}/{plural}?labelSelector=moncluster.io%2Finstance");
        Ok(items(&self.kube.get(&path)?["items"]).cloned().collect())
    }

    /// Waits until `check` accepts a status that describes the current spec. Returns that status.
    pub(crate) fn wait_status(&self, what: &str, mut check: impl FnMut(&Value) -> bool) -> Result<Value> {
        wait::until(what, TIMEOUT, || {
            let object = self.object()?;
            let status = &object["status"];
            let is_current = status["observedGeneration"] == object["metadata"]["generation"];
            Ok((is_current && check(status)).then(|| status.clone()))
        })
    }

    /// Waits until the CephStorage is Ready, and prints each reason for which it is not.
    pub(crate) fn wait_ready(&self) -> Result<()> {
        let (start, mut seen) = (std::time::Instant::now(), Vec::new());
        let ready = self.wait_status("the CephStorage to be Ready", |status| {
            let ready = condition(status, "Ready");
            if !seen.contains(&ready["reason"]) {
                seen.push(ready["reason"].clone());
                println!(
                    "    {:>4} s  {}: {}",
                    start.elapsed().as_secs(),
                    text(&ready["reason"]),
                    text(&ready["message"])
                );
            }
            ready["status"] == "True"
        });
        ready.map(drop)
    }

    /// Waits until an OSD is in a state. Returns its message.
    pub(crate) fn wait_osd(&self, id: u64, state: &str) -> Result<String> {
        let find =
            |status: &Value| items(&status["osds"]).find(|osd| osd["id"] == id).cloned().unwrap_or_default();
        let status =
            self.wait_status(&format!("osd.{id} to be {state}"), |status| find(status)["state"] == state)?;
        Ok(text(&find(&status)["message"]).to_owned())
    }

    /// Returns a monitor and an OSD that share a node, preferring the node of an active manager or MDS.
    pub(crate) fn find_shared_node(&self) -> Result<(Member, u64)> {
        let status = &self.object()?["status"];
        let pairs = self.cluster.members()?.into_iter().filter_map(|member| {
            let osd = items(&status["osds"]).find(|osd| osd["node"] == *member.node)?["id"].as_u64()?;
            Some((member, osd))
        });
        let count_active = |node: &str| {
            items(&status["daemons"]).filter(|it| it["node"] == node && it["state"] == "Active").count()
        };
        pairs.max_by_key(|(member, _)| count_active(&member.node)).context("no node has a monitor and an OSD")
    }

    /// Runs the `ceph` CLI through the plugin.
    pub(crate) fn ceph(&self, words: &[&str]) -> Result<String> {
        kube::ok(self.cluster.plugin().arg("ceph").args(words))
    }

    /// Waits until `ceph -s` says HEALTH_OK. Returns its output.
    pub(crate) fn wait_health_ok(&self) -> Result<String> {
        wait::until("HEALTH_OK in ceph -s", TIMEOUT, || {
            self.wait_status("HEALTH_OK", |status| status["health"] == "HEALTH_OK")?;
            Ok(Some(self.ceph(&["-s"])?).filter(|shown| shown.contains("HEALTH_OK")))
        })
    }

    /// Appends the status, and the diagnostics of the MonCluster, to an error.
    pub(crate) fn with_diagnostics(&self, error: &anyhow::Error) -> anyhow::Error {
        let status = &self.object().unwrap_or_default()["status"];
        self.cluster.with_diagnostics(&anyhow!("{error:#}\nthe storage: {status}"))
    }
}

/// Iterates over a JSON array. Any other value has no items.
pub(crate) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// Returns a JSON string, or an empty one for any other value.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
