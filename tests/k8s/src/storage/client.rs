//! Pods that write and verify records through librbd and libcephfs, with only what ceph-csi is given.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::{Storage, TIMEOUT, items, text};

/// Label of the clients' pods.
pub(crate) const CLIENT_LABEL: &str = "storage-client";
/// The containers of a client, named after the sample's pool and file system.
pub(super) const KINDS: [&str; 2] = ["rbd", "cephfs"];
/// Number of writes that show that a client has resumed.
pub(super) const WRITES_MIN: usize = 10;

/// A pod that writes continuously.
#[derive(Debug)]
pub(crate) struct Writer<'a> {
    pod: Pod<'a>,
    /// Numbers of the writes whose gaps were already returned.
    counted: [usize; 2],
}

/// The records that a stopped writer has left.
#[derive(Debug)]
pub(crate) struct Written<'a> {
    writer: Pod<'a>,
    node: String,
    counts: [usize; 2],
}

#[derive(Debug)]
struct Pod<'a> {
    storage: &'a Storage,
    name: String,
}

impl<'a> Writer<'a> {
    /// Starts a writer on any node but one, and waits for its first writes.
    pub(crate) fn start(storage: &'a Storage, avoided_node: Option<&str>) -> Result<Self> {
        let name = format!("writer-{:x}", SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs());
        let pod = Pod { storage, name };
        pod.create(&pod.name, &KINDS.map(|_| "write".to_owned()), avoided_node)?;
        pod.wait_phase("Running")?;
        let mut writer = Self { pod, counted: [0; 2] };
        writer.measure_gaps()?;
        Ok(writer)
    }

    /// Waits for further writes to RBD and to CephFS.
    pub(crate) fn wait_for_writes(&self) -> Result<()> {
        KINDS.iter().try_for_each(|kind| {
            let goal = self.pod.read_gaps(kind)?.len() + WRITES_MIN;
            wait::until(&format!("writes to {kind}"), TIMEOUT, || {
                self.pod.check()?;
                Ok((self.pod.read_gaps(kind)?.len() >= goal).then_some(()))
            })
        })
    }

    /// Waits for further writes. Returns the longest gaps of RBD and of CephFS since the previous call.
    pub(crate) fn measure_gaps(&mut self) -> Result<[Duration; 2]> {
        self.wait_for_writes()?;
        let mut longest = [Duration::ZERO; 2];
        for ((kind, counted), longest) in KINDS.iter().zip(&mut self.counted).zip(&mut longest) {
            let gaps = self.pod.read_gaps(kind)?;
            *longest = gaps.iter().skip(*counted).copied().max().unwrap_or_default();
            *counted = gaps.len();
        }
        Ok(longest)
    }

    /// Stops the writer. Fails if any write has failed.
    pub(crate) fn stop(self) -> Result<Written<'a>> {
        let pod = self.pod;
        // The container may exit before `touch` does, so the pod's phase is the result.
        let touched = pod.storage.cluster.run(&["exec", &pod.name, "--", "touch", "/tmp/stop"]);
        let node = pod.wait_phase("Succeeded").with_context(|| format!("touch: {touched:?}"))?;
        let [rbd, cephfs] = KINDS.map(|kind| pod.read_gaps(kind));
        pod.storage.cluster.delete_pod(&pod.name)?;
        Ok(Written { counts: [rbd?.len(), cephfs?.len()], writer: pod, node })
    }
}

impl Written<'_> {
    /// Compares every acknowledged record, in a new pod on another node.
    pub(crate) fn verify(&self) -> Result<()> {
        self.verify_in(self.writer.storage)
    }

    /// Like `verify`, after the storage has moved to another namespace.
    pub(crate) fn verify_in(&self, storage: &Storage) -> Result<()> {
        let name = &self.writer.name;
        let reader = Pod { storage, name: name.replace("writer", "reader") };
        reader.create(name, &self.counts.map(|count| count.to_string()), Some(&self.node))?;
        let node = reader.wait_phase("Succeeded")?;
        let [blocks, files] = self.counts;
        println!(
            "    a pod on {node} read all {blocks} RBD blocks and {files} CephFS files that a pod on {} wrote",
            self.node
        );
        storage.cluster.delete_pod(&reader.name)
    }
}

impl Pod<'_> {
    fn create(&self, records: &str, tasks: &[String; 2], avoided_node: Option<&str>) -> Result<()> {
        let image = &self.storage.object()?["status"]["image"]["source"];
        let container = |(kind, task): (&&str, &String)| {
            json!({
                "name": kind,
                "image": format!("{}:{}", text(&image["repository"]), text(&image["tag"])),
                "command": ["python3", "-c", include_str!("client.py"), kind, records, task],
                "envFrom": [{"secretRef": {"name": format!("ceph-csi-{kind}")}}],
                "volumeMounts": [{"name": "csi", "mountPath": "/csi"}, {"name": "tmp", "mountPath": "/tmp"}],
                "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
                "terminationMessagePolicy": "FallbackToLogsOnError",
            })
        };
        let affinity = avoided_node.map(|node| {
            let term = json!({"matchFields": [{"key": "metadata.name", "operator": "NotIn", "values": [node]}]});
            json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}})
        });
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": self.name, "labels": {CLIENT_LABEL: ""}},
            "spec": {
                "restartPolicy": "Never",
                "terminationGracePeriodSeconds": 1,
                "affinity": affinity,
                "securityContext": {"runAsNonRoot": true, "runAsUser": 167, "seccompProfile": {"type": "RuntimeDefault"}},
                "containers": KINDS.iter().zip(tasks).map(container).collect::<Vec<_>>(),
                "volumes": [{"name": "csi", "configMap": {"name": "ceph-csi-config"}}, {"name": "tmp", "emptyDir": {}}],
            },
        });
        self.storage.apply(&[&pod]).map(drop)
    }

    /// Waits until the pod is in a phase. Returns its node.
    fn wait_phase(&self, phase: &str) -> Result<String> {
        wait::until(&format!("{} to be {phase}", self.name), TIMEOUT, || {
            let pod = self.check()?;
            Ok((pod["status"]["phase"] == phase).then(|| text(&pod["spec"]["nodeName"]).to_owned()))
        })
    }

    /// Returns the pod, or the error with which a container has exited.
    fn check(&self) -> Result<Value> {
        let pod = self.storage.cluster.pod(&self.name)?.with_context(|| format!("{} is gone", self.name))?;
        for container in items(&pod["status"]["containerStatuses"]) {
            let end = &container["state"]["terminated"];
            ensure!(
                end.is_null() || end["exitCode"] == 0,
                "the {} client exited with {}:\n{}",
                text(&container["name"]),
                end["exitCode"],
                text(&end["message"])
            );
        }
        Ok(pod)
    }

    /// Returns the time before each acknowledged write of a container.
    fn read_gaps(&self, kind: &str) -> Result<Vec<Duration>> {
        let namespace = &self.storage.cluster.namespace;
        let path = format!("/api/v1/namespaces/{namespace}/pods/{}/log?container={kind}", self.name);
        let parse = |line: &str| line.strip_prefix("written ")?.split_once(' ')?.1.parse().ok();
        Ok(self.storage.kube.get_text(&path)?.lines().filter_map(parse).map(Duration::from_millis).collect())
    }
}
