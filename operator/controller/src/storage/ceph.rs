//! Runs Ceph commands through a monitor's HTTP endpoint.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::{join_all, try_join_all};
use moncluster_api::MemberName;
use moncluster_storage::{Ceph, KeyFact, Query};
use serde_json::{Value, json};
use tokio::time::{Duration, Instant};
use zeroize::Zeroizing;

use crate::error::Error;
use crate::keyring;
use crate::monitors::{Endpoint, Monitors, Request, Response};

/// Timeout of a read. The PodDisruptionBudget is not updated meanwhile.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Polling interval of the keys, and so the delay until a Secret follows `ceph auth rotate`. Each read adds a line
/// to the audit log.
const KEY_POLL_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct CephClient {
    monitors: Arc<dyn Monitors>,
    /// The monitor that answered the last observation.
    via: Option<(MemberName, Endpoint)>,
    /// The keys of daemons and of ceph-csi, by entity name.
    keys: BTreeMap<String, (Zeroizing<String>, KeyFact)>,
    keys_read: Option<Instant>,
}

impl CephClient {
    pub(super) fn new(monitors: Arc<dyn Monitors>) -> Self {
        Self { monitors, via: None, keys: BTreeMap::new(), keys_read: None }
    }

    /// Reads Ceph's state from the first monitor that answers for the cluster with this fsid.
    pub(super) async fn observe(
        &mut self,
        monitors: Vec<(MemberName, Endpoint)>,
        fsid: &str,
    ) -> Result<Ceph, String> {
        let mut why = "the MonCluster has no quorum".to_owned();
        for monitor in monitors {
            self.via = Some(monitor);
            why = match self.read_state().await {
                Ok(ceph) if ceph.fsid == fsid => return Ok(ceph),
                Ok(ceph) => format!("a monitor has the fsid {}, not {fsid}", ceph.fsid),
                Err(why) => why,
            };
            self.keys_read = None;
        }
        (self.via, self.keys_read) = (None, None);
        Err(why)
    }

    pub(super) async fn answer(&self, queries: Vec<Query>) -> BTreeMap<Query, Result<(), String>> {
        let answers = join_all(queries.iter().map(|query| self.read(query.command()))).await;
        queries.into_iter().zip(answers.into_iter().map(|answer| answer.map(drop))).collect()
    }

    /// Runs a command that changes something, possibly keys.
    pub(super) async fn run(&mut self, command: &Value) -> Result<(), Error> {
        self.keys_read = None;
        let sent = self.send(&Request::command(command, "")).await;
        if matches!(sent, Err(Error::MonitorUnreachable(..))) {
            // The remaining commands of this reconcile would time out too, and then be outdated.
            self.via = None;
        }
        sent.map(drop)
    }

    /// Returns a key of the last observation.
    pub(super) fn key(&self, entity: &str) -> Option<&str> {
        self.keys.get(entity).map(|(key, _)| key.as_str())
    }

    async fn read_state(&mut self) -> Result<Ceph, String> {
        if self.keys_read.is_none_or(|at| at.elapsed() >= KEY_POLL_INTERVAL) {
            let output = self.read_json("auth ls").await?;
            let all = output["auth_dump"].as_array().ok_or("the output of auth ls is invalid")?;
            let all = all.iter().filter_map(|it| Some((it["entity"].as_str()?, read_key(it)?)));
            let used =
                all.filter(|(entity, _)| !entity.starts_with("client.") || entity.starts_with("client.csi-"));
            self.keys = used.map(|(entity, key)| (entity.to_owned(), key)).collect();
            self.keys_read = Some(Instant::now());
        }
        let outputs = try_join_all(Ceph::COMMANDS.map(|prefix| self.read_json(prefix))).await?;
        Ceph::parse(
            &outputs,
            self.keys.iter().map(|(entity, (_, fact))| (entity.clone(), fact.clone())).collect(),
        )
    }

    async fn read_json(&self, prefix: &'static str) -> Result<Value, String> {
        let response = self.read(json!({"prefix": prefix, "format": "json"})).await?;
        response.output().ok_or_else(|| format!("the output of {prefix} is not JSON"))
    }

    async fn read(&self, command: Value) -> Result<Response, String> {
        match self.send(&Request { timeout: READ_TIMEOUT, ..Request::command(&command, "") }).await {
            Err(Error::MonitorRejected(_, why)) => Err(why),
            sent => sent.map_err(|error| error.to_string()),
        }
    }

    async fn send(&self, request: &Request) -> Result<Response, Error> {
        let (name, endpoint) =
            self.via.as_ref().ok_or_else(|| Error::Unknown("a monitor in quorum".into()))?;
        let response = self.monitors.send_request(endpoint, request).await;
        let response = response.map_err(|error| Error::MonitorUnreachable(name.clone(), error))?;
        let why = match response.body["detail"].as_str() {
            _ if response.status == 200 => return Ok(response),
            _ if response.is_unknown_route() => "the monitors' image is too old for a CephStorage".to_owned(),
            Some(detail) => detail.trim().to_owned(),
            None => response.problem(),
        };
        Err(Error::MonitorRejected(name.clone(), why))
    }
}

/// Reads an entry of `auth ls`.
fn read_key(entry: &Value) -> Option<(Zeroizing<String>, KeyFact)> {
    let key = entry["key"].as_str()?;
    let caps = serde_json::from_value(entry["caps"].clone()).unwrap_or_default();
    Some((
        key.to_owned().into(),
        KeyFact { fingerprint: keyring::fingerprint(key), is_aes256k: keyring::is_aes256k(key), caps },
    ))
}
