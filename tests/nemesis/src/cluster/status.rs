//! The state of a moncluster quorum, from the monitors' HTTP endpoints.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::Cluster;

/// Timeout for all monitors to be back in one quorum.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

impl Cluster {
    /// Returns the leader's index, as reported by the first monitor that knows it.
    pub(crate) fn leader(&self) -> Option<usize> {
        let statuses = self.monitors.iter().filter_map(|member| member.status(&self.network).ok());
        let name = statuses.into_iter().find_map(|s| s["quorum"]["leader"].as_str().map(str::to_owned))?;
        self.monitors.iter().position(|member| member.name == name)
    }

    /// Waits until all monitors run, are ready in one quorum under one leader, and have the same version. Returns
    /// that version.
    pub(crate) fn wait_until_settled(&mut self) -> Result<u64> {
        self.wait_within("the cluster to recover", SETTLE_TIMEOUT, |cluster| {
            let statuses = cluster.monitors.iter().map(|member| member.status(&cluster.network));
            cluster.settled(&statuses.collect::<Result<Vec<_>>>()?)
        })
    }

    fn settled(&self, statuses: &[Value]) -> Result<u64> {
        let names = |list: &Value| -> Vec<String> {
            let mut names: Vec<String> =
                list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect();
            names.sort();
            names
        };
        let mut all: Vec<String> = self.monitors.iter().map(|member| member.name.clone()).collect();
        all.sort();
        let first = &statuses[0];
        for body in statuses {
            let name = &body["name"];
            let quorum = &body["quorum"];
            ensure!(body["ready"] == true, "{name} is not ready: {}", body["state"]);
            ensure!(names(&quorum["names"]) == all, "{name} is in quorum with {}", quorum["names"]);
            for part in ["leader", "election_epoch", "monmap_epoch"] {
                ensure!(quorum[part] == first["quorum"][part], "{name}: {part} is {}", quorum[part]);
            }
            let (version, other) = (&body["paxos"]["last_committed"], &first["paxos"]["last_committed"]);
            ensure!(version == other, "{name} is at version {version}, {} at {other}", first["name"]);
        }
        let leaders = statuses.iter().filter(|status| status["state"] == "leader").count();
        ensure!(leaders == 1, "{leaders} leaders");
        first["paxos"]["last_committed"].as_u64().context("no version")
    }
}
