//! `mon doctor`: why a monitor is out of quorum or in trouble, why I/O is stalled, and what to do about it. No part waits for a quorum.

mod findings;
mod stall;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use mon_core::status::Status;
use mon_osdmap::OsdMap;
use mon_rocksdb::RocksStore;
use mon_types::kv::{KvRead, PageLimit, StoreError};
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, Semaphore};
use utoipa::ToSchema;

pub use self::stall::{StallReport, StallVerdict};

pub(crate) use self::stall::unblamed;

use crate::net::NetHandle;

/// A problem of one monitor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// The monitor's name, without `mon.`.
    pub monitor: String,
    pub cause: Cause,
    /// What was observed.
    pub detail: String,
    /// What the administrator should do.
    pub remedy: String,
}

/// The kind of a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The TCP connection is refused.
    Refused,
    /// The TCP connection times out, or there is no route.
    Timeout,
    /// The TCP connection opens, but the process does not answer.
    Unresponsive,
    /// Small packets arrive, and large ones are lost.
    Mtu,
    /// Some packets of any size are lost.
    PacketLoss,
    /// The keys of `mon.` differ.
    WrongKey,
    /// The monitor belongs to another cluster.
    WrongFsid,
    /// The monmaps contradict each other.
    WrongMonmap,
    ClockSkew,
    DiskHung,
    DiskFull,
    /// The monitor is reachable, but not in the quorum.
    OutOfQuorum,
    /// OSD maps are not trimmed.
    Untrimmed,
}

/// The keys of one store prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PrefixUsage {
    pub keys: u64,
    /// The uncompressed size of keys and values.
    pub bytes: u64,
    /// Whether the prefix has more keys, which there was no time to read.
    pub is_partial: bool,
}

/// Examines this monitor and its peers.
pub struct Doctor {
    net: NetHandle,
    store: Weak<RocksStore>,
    /// The last findings, and when they were complete. The lock serializes examinations.
    last: Mutex<Option<(Instant, Vec<Finding>)>>,
    /// The same for the OSDs.
    last_stall: Mutex<Option<(Instant, StallReport)>>,
    /// One scan of the store at a time, also if the disk is hung.
    scan: Arc<Semaphore>,
}

/// How long findings are reused, so that many open status pages cost no more than one.
const REUSE_TIME: Duration = Duration::from_secs(1);
/// How long the store is scanned.
const SCAN_TIME: Duration = Duration::from_secs(2);

impl Doctor {
    pub(crate) fn new(net: NetHandle, store: &Arc<RocksStore>) -> Self {
        Self {
            net,
            store: Arc::downgrade(store),
            last: Mutex::default(),
            last_stall: Mutex::default(),
            scan: Semaphore::new(1).into(),
        }
    }

    /// Returns the findings for all members, within 8 s.
    pub(crate) async fn examine(&self, status: &Status) -> Vec<Finding> {
        let mut last = self.last.lock().await;
        if let Some((_, findings)) = last.as_ref().filter(|(at, _)| at.elapsed() < REUSE_TIME) {
            return findings.clone();
        }
        let peers = status.members.iter().filter(|member| member.name != status.name);
        let contacts =
            peers.map(async |peer| (peer, self.net.examine(&peer.addrs.parse().unwrap_or_default()).await));
        let findings = findings::all(status, &futures::future::join_all(contacts).await);
        *last = Some((Instant::now(), findings.clone()));
        findings
    }

    /// Asks the up OSDs why I/O is stalled, within 8 s.
    pub(crate) async fn examine_osds(&self, map: OsdMap) -> StallReport {
        let (asked_at, mut last) = (Instant::now(), self.last_stall.lock().await);
        if let Some((_, report)) = last.as_ref().filter(|(at, _)| *at >= asked_at) {
            return report.clone();
        }
        let report = stall::examine(&self.net, map).await;
        *last = Some((Instant::now(), report.clone()));
        report
    }

    /// Returns the usage of each prefix that has keys.
    pub(crate) async fn store_usage(&self) -> Result<BTreeMap<String, PrefixUsage>, String> {
        let scan = async {
            let permit = self.scan.clone().acquire_owned().await.map_err(|error| error.to_string())?;
            let store = self.store.upgrade().ok_or("the monitor is stopping")?;
            let scanned =
                tokio::task::spawn_blocking(move || (scan(&*store, Instant::now() + SCAN_TIME), permit));
            scanned.await.map_err(|error| error.to_string())?.0.map_err(|error| error.to_string())
        };
        tokio::time::timeout(SCAN_TIME * 3, scan).await.map_err(|_| "the disk does not return reads")?
    }
}

/// Reads a page of each prefix in turn, so that only the largest remain partial at the deadline.
fn scan(store: &dyn KvRead, deadline: Instant) -> Result<BTreeMap<String, PrefixUsage>, StoreError> {
    let mut open: BTreeMap<&str, String> =
        mon_core::restore::prefixes().map(|it| (it, String::new())).collect();
    let mut usage = BTreeMap::<String, PrefixUsage>::new();
    loop {
        for (prefix, start) in std::mem::take(&mut open) {
            let page = store.scan_page(prefix, &start, PageLimit { keys: 10_000, bytes: 4 << 20 })?;
            let Some((last, _)) = page.last() else { continue };
            open.insert(prefix, format!("{last}\0"));
            let usage = usage.entry(prefix.into()).or_default();
            usage.keys += page.len() as u64;
            usage.bytes += page.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>();
        }
        if open.is_empty() || Instant::now() >= deadline {
            usage.iter_mut().for_each(|(prefix, it)| it.is_partial = open.contains_key(prefix.as_str()));
            return Ok(usage);
        }
    }
}
