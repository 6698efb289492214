//! An application: a Deployment whose pod checks the records on its PVC, and then appends more.

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::TIMEOUT;
use crate::kube::Kube;
use crate::storage::{Storage, items, text};

/// Prints the number of records that it has found intact, and then that of each one that it has synced.
const SCRIPT: &str = r#"trap exit TERM
touch /data/records
count=$(wc -l </data/records)
seq 1 "$count" | cmp - /data/records
while echo "$count"; do
  count=$((count + 1))
  echo "$count" >>/data/records
  sync /data/records
  usleep 200000
done"#;
/// The node on which a writer runs while that node is alive.
pub(super) const HOME: &str = "n1";

pub(super) struct Writer<'a> {
    kube: &'a Kube,
    name: &'static str,
    pod: String,
    /// The number of records that are known to be synced.
    pub(super) synced: u64,
}

impl<'a> Writer<'a> {
    /// Starts a writer on the PVC of its name, which must already hold `synced` records.
    pub(super) fn start(kube: &'a Kube, storage: &Storage, name: &'static str, synced: u64) -> Result<Self> {
        let home = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [HOME]}]});
        storage.apply(&[&json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"selector": {"matchLabels": {"writer": name}}, "template": {
                "metadata": {"labels": {"writer": name}},
                "spec": {
                    "affinity": {"nodeAffinity": {
                        "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": home}],
                    }},
                    "securityContext": {"runAsUser": 1000, "fsGroup": 1000},
                    "containers": [{
                        "name": "writer", "image": "docker.io/library/busybox:1.37", "command": ["sh", "-ec", SCRIPT],
                        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
                    }],
                    "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}],
                },
            }},
        })])?;
        let mut writer = Self { kube, name, pod: String::new(), synced };
        let node = writer.wait_for_new_pod()?;
        ensure!(node == HOME, "{name} runs on {node}");
        Ok(writer)
    }

    /// Waits until another pod has found all synced records, and has written one. Returns its node.
    pub(super) fn wait_for_new_pod(&mut self) -> Result<String> {
        let path = format!("/api/v1/namespaces/default/pods?labelSelector=writer%3D{}", self.name);
        let is_new = |it: &&Value| it["metadata"]["name"] != *self.pod && it["status"]["phase"] == "Running";
        let pod = wait::until(&format!("a new pod of {}", self.name), TIMEOUT, || {
            Ok(items(&self.kube.get(&path)?["items"]).find(is_new).cloned())
        })?;
        self.pod = text(&pod["metadata"]["name"]).into();
        let found = self.wait_for_lines(2)?[0];
        ensure!(found >= self.synced, "{} has found {found} of {} synced records", self.pod, self.synced);
        Ok(text(&pod["spec"]["nodeName"]).into())
    }

    /// Waits for further writes. Fails if a write has ever failed in this pod.
    pub(super) fn wait_for_writes(&mut self) -> Result<()> {
        let lines = self.wait_for_lines(self.wait_for_lines(1)?.len() + 5)?;
        self.synced = lines[lines.len() - 1];
        Ok(())
    }

    fn wait_for_lines(&self, count: usize) -> Result<Vec<u64>> {
        let path = format!("/api/v1/namespaces/default/pods/{}", self.pod);
        wait::until(&format!("writes of {}", self.pod), TIMEOUT, || {
            let log = self.kube.get_text(&format!("{path}/log"))?;
            let lines: Vec<_> = log.lines().map_while(|it| it.parse().ok()).collect();
            let restarts = &self.kube.get(&path)?["status"]["containerStatuses"][0]["restartCount"];
            ensure!(restarts == 0 && lines.len() == log.lines().count(), "the writer has failed:\n{log}");
            Ok((lines.len() >= count).then_some(lines))
        })
    }
}
