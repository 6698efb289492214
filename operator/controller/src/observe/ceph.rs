//! Facts read through monitor commands: the keys of `client.admin` and `mon.`, the OSDs' release before an upgrade, and
//! the fences.

use std::collections::BTreeMap;

use moncluster_api::{CephRelease, MonClusterStatus, ValidatedCluster};
use moncluster_plan::{CephFacts, NodeFact, OsdRelease};
use serde_json::{Value, json};
use tokio::time::{Duration, Instant};
use zeroize::Zeroizing;

use crate::error::Error;
use crate::keyring;
use crate::monitors::Request;
use crate::worker::Worker;

/// Polling interval of the key, and so the delay until the Secret follows `ceph auth rotate`. Each read adds a line
/// to the audit log.
const KEY_POLL_INTERVAL: Duration = Duration::from_secs(30);

/// The last read of the key of `client.admin`.
#[derive(Default)]
pub(crate) struct AdminKey {
    pub(crate) key: Option<Zeroizing<String>>,
    read_at: Option<Instant>,
    no_commands: bool,
}

impl Worker {
    pub(super) async fn ceph_facts(
        &mut self,
        cluster: &ValidatedCluster,
        status: &MonClusterStatus,
        nodes: &BTreeMap<String, NodeFact>,
    ) -> Result<CephFacts, Error> {
        self.state.mon_key = None;
        let mut facts = CephFacts { no_commands: self.state.admin_key.no_commands, ..CephFacts::default() };
        let access = self.credentials().await?;
        let now = self.now();
        let map = self.state.committed.as_ref();
        let map =
            map.filter(|map| now.since(map.at).as_secs() <= 1 && status.fsid.as_ref() == Some(&map.fsid));
        let Some(endpoint) =
            map.zip(access).and_then(|(map, access)| self.endpoint(cluster, &access, &map.via))
        else {
            // The next quorum may come from a backup.
            self.state.fences.forget_record();
            return Ok(facts);
        };
        let monitors = self.context.monitors.clone();
        let query =
            async |command: Value| monitors.send_request(&endpoint, &Request::query(command)).await.ok();
        let is_rotating =
            cluster.spec().auth.admin_key_generation.unwrap_or(0) > status.auth.admin_key_generation;
        let known = &mut self.state.admin_key;
        if is_rotating || known.read_at.is_none_or(|at| at.elapsed() >= KEY_POLL_INTERVAL) {
            let answer = query(json!({"prefix": "auth get-key", "entity": "client.admin"})).await;
            if let Some(answer) = answer.filter(|answer| answer.status < 500) {
                let key = answer.output().and_then(|output| Some(output["key"].as_str()?.to_owned().into()));
                *known =
                    AdminKey { key, read_at: Some(Instant::now()), no_commands: answer.is_unknown_route() };
                facts.no_commands = known.no_commands;
                facts.admin_key = known.key.as_ref().map(|key| keyring::fingerprint(key));
            }
            if !facts.no_commands && cluster.spec().auth.keyring_secret_ref.is_none() {
                let output = query(json!({"prefix": "auth get-key", "entity": "mon."}))
                    .await
                    .and_then(|it| it.output());
                let key = output.and_then(|output| Some(Zeroizing::new(output["key"].as_str()?.to_owned())));
                self.state.mon_key = key.filter(|key| !key.is_empty());
            }
        }
        let wanted = cluster.spec().release;
        if wanted > status.release.current && wanted != status.release.target {
            let map = query(json!({"prefix": "osd dump"})).await.and_then(|answer| answer.output());
            facts.osds = map.and_then(|map| {
                let required = map["require_osd_release"].as_str().and_then(CephRelease::from_name);
                Some(OsdRelease { count: map["osds"].as_array()?.len(), required })
            });
        }
        if !facts.no_commands {
            self.read_fences(&endpoint, status, nodes, &mut facts).await;
        }
        Ok(facts)
    }
}
