//! A MonCluster, accessed as an administrator would.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use mon_client::{Target, monitor_addresses};
use mon_types::keyring::Keyring;
use moncluster_wait as wait;
use serde_json::{Value, json};

use crate::kube::{self, Kube};

/// A handle to a MonCluster, by name.
#[derive(Debug, Clone)]
pub(crate) struct Cluster {
    kube: Kube,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// A member, as the MonCluster's status lists it.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) pod: String,
    pub(crate) pvc: String,
    /// The node that it runs on.
    pub(crate) node: String,
}

impl Cluster {
    /// Creates a handle. The cluster need not exist yet.
    pub(crate) fn new(kube: &Kube, namespace: &str, name: &str) -> Self {
        Self { kube: kube.clone(), namespace: namespace.to_owned(), name: name.to_owned() }
    }

    /// Applies a MonCluster with this spec.
    pub(crate) fn apply(&self, spec: Value) -> Result<()> {
        let object = json!({
            "apiVersion": "moncluster.io/v1alpha1", "kind": "MonCluster",
            "metadata": {"name": self.name, "namespace": self.namespace},
            "spec": spec,
        });
        kube::run_with_input(self.kubectl().args(["apply", "-f", "-"]), object.to_string().as_bytes())
            .map(drop)
    }

    /// Patches the spec.
    pub(crate) fn patch(&self, spec: Value) -> Result<()> {
        let patch = json!({"spec": spec}).to_string();
        kube::ok(self.kubectl().args(["patch", "moncluster", &self.name, "--type=merge", "-p", &patch]))
            .map(drop)
    }

    /// Scales the cluster with `kubectl scale`.
    pub(crate) fn scale(&self, replicas: usize) -> Result<()> {
        let replicas = format!("--replicas={replicas}");
        kube::ok(self.kubectl().args(["scale", "moncluster", &self.name, &replicas])).map(drop)
    }

    /// Returns the MonCluster object, if it exists.
    pub(crate) fn object(&self) -> Result<Option<Value>> {
        self.kube.find(&format!(
            "/apis/moncluster.io/v1alpha1/namespaces/{}/monclusters/{}",
            self.namespace, self.name
        ))
    }

    /// Returns the status, which is null until the operator has written one.
    pub(crate) fn status(&self) -> Result<Value> {
        let object = self.object()?.with_context(|| format!("no MonCluster {}", self.name))?;
        Ok(object["status"].clone())
    }

    /// Returns whether the cluster is Ready for the current spec, with all `size` members in quorum.
    pub(crate) fn is_full(&self, size: usize) -> Result<bool> {
        let object = self.object()?.unwrap_or_default();
        let status = &object["status"];
        let ready = condition(status, "Ready");
        Ok(status["quorum"]["state"] == "Full"
            && status["quorum"]["size"] == size
            && status["readyReplicas"] == size
            && ready["status"] == "True"
            && ready["observedGeneration"] == object["metadata"]["generation"])
    }

    /// Waits until the cluster is Ready with `size` members. Returns the time that took.
    pub(crate) fn wait_full(&self, size: usize, timeout: Duration) -> Result<Duration> {
        let start = Instant::now();
        let full = wait::until(&format!("{size} members in quorum"), timeout, || {
            Ok(self.is_full(size)?.then_some(()))
        });
        full.map_err(|error| self.with_diagnostics(&error))?;
        Ok(start.elapsed())
    }

    /// Waits until the cluster is Ready with `size` members and no operation is running. A scenario that began
    /// during an operation would mistake its effects for its own.
    pub(crate) fn wait_idle(&self, size: usize, timeout: Duration) -> Result<()> {
        wait::until(&format!("{size} members in quorum, and no operation"), timeout, || {
            let is_idle = self.status()?["operation"].is_null();
            Ok((is_idle && self.is_full(size)?).then_some(()))
        })
        .map_err(|error| self.with_diagnostics(&error))
    }

    /// Waits until `check` returns a value for the status.
    pub(crate) fn wait_status<T>(
        &self,
        what: &str,
        timeout: Duration,
        mut check: impl FnMut(&Value) -> Option<T>,
    ) -> Result<T> {
        wait::until(what, timeout, || Ok(check(&self.status()?)))
            .map_err(|error| self.with_diagnostics(&error))
    }

    /// Returns the voting members.
    pub(crate) fn members(&self) -> Result<Vec<Member>> {
        let status = self.status()?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let listed = status["members"].as_array().into_iter().flatten();
        Ok(listed
            .filter(|member| member["rank"].is_number())
            .map(|member| Member {
                name: text(&member["name"]),
                pod: text(&member["podName"]),
                pvc: text(&member["pvcName"]),
                node: text(&member["nodeName"]),
            })
            .collect())
    }

    /// Returns the sorted names of the voting members.
    pub(crate) fn names(&self) -> Result<Vec<String>> {
        let mut names: Vec<_> = self.members()?.into_iter().map(|member| member.name).collect();
        names.sort();
        Ok(names)
    }

    /// Runs kubectl in the cluster's namespace, which must succeed.
    pub(crate) fn run(&self, words: &[&str]) -> Result<String> {
        kube::ok(self.kubectl().args(words))
    }

    /// Returns the leader's name.
    pub(crate) fn leader(&self) -> Result<String> {
        self.wait_status("a leader", Duration::from_secs(30), |status| {
            status["quorum"]["leader"].as_str().map(str::to_owned)
        })
    }

    pub(crate) fn leading_member(&self) -> Result<Member> {
        let leader = self.leader()?;
        self.member(&leader)
    }

    /// Returns a member that is not the leader.
    pub(crate) fn peon(&self) -> Result<Member> {
        let leader = self.leader()?;
        self.members()?.into_iter().find(|member| member.name != leader).context("no peon")
    }

    pub(crate) fn member(&self, name: &str) -> Result<Member> {
        self.members()?
            .into_iter()
            .find(|member| member.name == name)
            .with_context(|| format!("no mon.{name}"))
    }

    /// Returns a pod of the cluster, or `None` if it does not exist.
    pub(crate) fn pod(&self, name: &str) -> Result<Option<Value>> {
        self.kube.find(&format!("/api/v1/namespaces/{}/pods/{name}", self.namespace))
    }

    /// Deletes a pod without waiting until it is gone.
    pub(crate) fn delete_pod(&self, name: &str) -> Result<()> {
        kube::ok(self.kubectl().args(["delete", "pod", name, "--wait=false"])).map(drop)
    }

    /// Returns the addresses and the admin credentials for a client.
    pub(crate) fn target(&self) -> Result<Target> {
        let status = self.status()?;
        let monitors = monitor_addresses(status["endpoints"]["monHost"].as_str().unwrap_or_default());
        if monitors.is_empty() {
            bail!("status.endpoints.monHost names no monitor");
        }
        let ring: Keyring = self.keyring()?.parse()?;
        let admin = "client.admin".parse()?;
        let key = ring.key_of(&admin).context("the keyring does not hold client.admin")?;
        Ok(Target::new(monitors, admin, key.clone()))
    }

    /// Returns the client keyring from its Secret.
    pub(crate) fn keyring(&self) -> Result<String> {
        let status = self.status()?;
        let secret = status["endpoints"]["keyringSecretName"].as_str().context("status names no keyring")?;
        let path = "jsonpath={.data.keyring}";
        let encoded = kube::ok(self.kubectl().args(["get", "secret", secret, "-o", path]))?;
        let decoded = kube::run_with_input(Command::new("base64").arg("-d"), encoded.as_bytes())?;
        Ok(decoded)
    }

    /// Writes a ceph.conf and a keyring for Ceph's tools.
    pub(crate) fn write_configuration(&self, folder: &Path, seen_at: &Path) -> Result<()> {
        let status = self.status()?;
        let host = status["endpoints"]["monHost"].as_str().context("status names no mon_host")?;
        let fsid = status["fsid"].as_str().context("status names no fsid")?;
        let keyring = seen_at.join("keyring");
        let conf = format!(
            "[global]\nfsid = {fsid}\nmon_host = {host}\nkeyring = {}\nlog_file = \n",
            keyring.display()
        );
        std::fs::write(folder.join("ceph.conf"), conf)?;
        std::fs::write(folder.join("keyring"), self.keyring()?)?;
        Ok(())
    }

    /// Returns the last minute of the logs of the monitor pods that still exist.
    pub(crate) fn recent_logs(&self) -> String {
        let all = ["logs", "--selector=moncluster.io/member", "--prefix", "--since=60s", "--tail=-1"];
        let output = self.kubectl().args(all).output();
        output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default()
    }

    /// Appends the diagnostics to an error. Summaries show only its first line.
    pub(crate) fn with_diagnostics(&self, error: &anyhow::Error) -> anyhow::Error {
        anyhow::anyhow!("{error:#}\n{}", self.diagnostics())
    }

    /// Returns diagnostics for a failure: objects, status and events.
    pub(crate) fn diagnostics(&self) -> String {
        let mut text = String::from("the cluster:\n");
        let show = |words: &[&str]| {
            let output = self.kubectl().args(words).output();
            output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default()
        };
        text.push_str(&show(&["get", "moncluster,pods,pvc", "-o", "wide"]));
        let status = self.status().unwrap_or_default();
        for part in ["quorum", "operation", "history", "conditions", "members"] {
            text.push_str(&format!("{part}: {}\n", status[part]));
        }
        text.push_str(
            &show(&["events", "--types=Warning,Normal"])
                .lines()
                .rev()
                .take(15)
                .collect::<Vec<_>>()
                .join("\n"),
        );
        for pod in show(&["get", "pods", "-o", "name"]).lines() {
            let log = show(&["logs", pod, "--all-containers", "--tail=20", "--request-timeout=5s"]);
            text.push_str(&format!("\nthe log of {pod}:\n{log}"));
        }
        text
    }

    /// `kubectl moncluster` in the cluster's namespace. kubectl accepts no flag before a plugin's name.
    pub(crate) fn plugin(&self) -> Command {
        let mut command = self.kube.kubectl();
        command.args(["moncluster", "-n", &self.namespace]);
        command
    }

    /// kubectl in the cluster's namespace.
    pub(crate) fn kubectl(&self) -> Command {
        let mut command = self.kube.kubectl();
        command.args(["-n", &self.namespace]);
        command
    }
}

/// Returns a condition of a status, or null if it is missing.
pub(crate) fn condition<'a>(status: &'a Value, kind: &str) -> &'a Value {
    let all = status["conditions"].as_array().map(Vec::as_slice).unwrap_or_default();
    all.iter().find(|condition| condition["type"] == kind).unwrap_or(&Value::Null)
}
