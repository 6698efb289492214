//! Reads Ceph's blocklist, and the operator's record of which entries it has made.

use std::collections::BTreeMap;
use std::net::IpAddr;

use moncluster_api::{FencedNode, MonClusterStatus};
use moncluster_plan::{CephFacts, NodeFact};
use serde_json::json;
use tokio::time::{Duration, Instant};

use crate::monitors::{Endpoint, Request};
use crate::worker::Worker;

/// The config-key with the record.
pub(crate) const FENCES_KEY: &str = "moncluster/fenced-nodes";
/// Polling interval of the blocklist while no node is out of service.
const POLL_INTERVAL: Duration = Duration::from_secs(30);
/// Delay before a failed command is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(crate) struct Fences {
    /// Cached, because only the operator writes it, and each read adds a line to the audit log.
    record: Option<Vec<FencedNode>>,
    read_at: Option<Instant>,
    /// When a command for a fence last failed.
    pub(crate) failed_at: Option<Instant>,
}

impl Fences {
    pub(crate) fn forget_record(&mut self) {
        self.record = None;
    }
}

impl Worker {
    /// Adds both to the facts, or neither. Without them the planner sends no command.
    pub(super) async fn read_fences(
        &mut self,
        at: &Endpoint,
        status: &MonClusterStatus,
        nodes: &BTreeMap<String, NodeFact>,
        facts: &mut CephFacts,
    ) -> Option<()> {
        let (state, monitors) = (&mut self.state.fences, &self.context.monitors);
        let is_idle = status.fenced_nodes.is_empty()
            && state.record.as_ref().is_none_or(Vec::is_empty)
            && !nodes.values().any(|node| node.out_of_service);
        let is_within = |time: Option<Instant>, interval| time.is_some_and(|it| it.elapsed() < interval);
        if is_within(state.failed_at, RETRY_INTERVAL) || is_idle && is_within(state.read_at, POLL_INTERVAL) {
            return None;
        }
        state.read_at = Some(Instant::now());
        if state.record.is_none() {
            let get = Request::plain_query(&json!({"prefix": "config-key get", "key": FENCES_KEY}));
            let answer =
                monitors.send_request(at, &get).await.ok().filter(|it| matches!(it.status, 200 | 404))?;
            let record = answer.output().and_then(|it| serde_json::from_value(it).ok());
            if answer.status == 200 && record.is_none() {
                tracing::warn!(
                    namespace = self.key.0,
                    cluster = self.key.1,
                    "ignoring the invalid config-key {FENCES_KEY}"
                );
            }
            state.record = Some(record.unwrap_or_default());
        }
        let list = Request::plain_query(&json!({"prefix": "osd blocklist ls"}));
        let answer = monitors.send_request(at, &list).await.ok().filter(|it| it.status == 200)?;
        facts.recorded_fences = state.record.clone()?;
        facts.blocklisted_hosts = Some(parse_blocklisted_hosts(answer.body["output"].as_str()?));
        Some(())
    }
}

/// Returns the entries of `osd blocklist ls` that have neither port nor nonce.
fn parse_blocklisted_hosts(list: &str) -> Vec<String> {
    let host = |line: &str| line.split_once(":0/0 ")?.0.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    list.lines().filter_map(host).map(|ip| ip.to_string()).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn single_clients_and_ranges_are_not_hosts() {
        let list = "10.0.0.1:0/0 2036\n10.0.0.2:0/7 2026\n[fd00::1]:0/0 2036\ncidr:10.0.0.0:0/8 2026\n";
        assert_eq!(super::parse_blocklisted_hosts(list), ["10.0.0.1", "fd00::1"]);
    }
}
