//! Polls the OSDs for `mon doctor`, and words the diagnosis of `mon_core::stall`.

use std::time::Duration;

use futures::StreamExt;
use mon_core::stall::{self, Culprit, Diagnosis, Fault, Poll};
use mon_osdmap::OsdMap;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep_until, timeout_at};
use utoipa::ToSchema;

use crate::net::NetHandle;

/// Whether client I/O is stalled, and by what.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StallReport {
    pub verdict: StallVerdict,
    /// The IDs of the OSDs at fault.
    pub osds: Vec<i32>,
    /// What was observed.
    pub detail: String,
    /// Whether every PG keeps `min_size` OSDs without those at fault.
    pub can_be_spared: Option<bool>,
    /// What the administrator can do, one step each.
    pub remedies: Vec<String>,
}

/// The cause of a stall.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum StallVerdict {
    NotStalled,
    /// The evidence singles out no culprit.
    Unclear,
    /// A disk hangs, or is very slow.
    Disk,
    /// An OSD's process or host does not answer.
    Unresponsive,
    /// A host does not reach the others over the cluster network.
    ClusterNetwork,
}

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const POLLS_MAX: usize = 5;
/// The polls end after this many quiet ones in a row.
const QUIET_POLLS: usize = 2;
const TIME_MAX: Duration = Duration::from_secs(7);
/// The number of OSDs that are asked at once. Each takes a file descriptor.
const CONCURRENCY: usize = 128;

pub(super) async fn examine(net: &NetHandle, map: OsdMap) -> StallReport {
    let (mut polls, deadline) = (Vec::<Poll>::new(), Instant::now() + TIME_MAX);
    let is_settled =
        |polls: &[Poll]| polls.iter().rev().take_while(|it| stall::is_quiet(it)).count() >= QUIET_POLLS;
    let mut due = Instant::now();
    while polls.len() < POLLS_MAX && !is_settled(&polls) {
        sleep_until(due).await;
        due = Instant::now() + POLL_INTERVAL;
        let Ok(poll) = timeout_at(deadline, poll(net, &map)).await else { break };
        if poll.is_empty() {
            let has_pools = map.pools.iter().next().is_some();
            let verdict = if has_pools { StallVerdict::Unclear } else { StallVerdict::NotStalled };
            return unblamed(verdict, "no OSD is up".into());
        }
        polls.push(poll);
    }
    let Some(count) = polls.last().map(Poll::len) else {
        return unblamed(
            StallVerdict::Unclear,
            format!("the OSDs cannot all be asked within {} s", TIME_MAX.as_secs()),
        );
    };
    let diagnosis = tokio::task::spawn_blocking(move || stall::diagnose(&map, &polls)).await;
    match diagnosis.unwrap_or_else(|error| Diagnosis::Unclear(error.to_string())) {
        Diagnosis::NotStalled => {
            unblamed(StallVerdict::NotStalled, format!("no request is stalled at the {count} up OSD(s)"))
        }
        Diagnosis::Unclear(facts) => {
            unblamed(StallVerdict::Unclear, format!("the evidence singles out no culprit: {facts}"))
        }
        Diagnosis::Culprit(culprit) => blamed(culprit),
    }
}

async fn poll(net: &NetHandle, map: &OsdMap) -> Poll {
    let up: Vec<_> = map
        .existing()
        .filter(|(_, osd)| osd.is_up())
        .map(|(id, osd)| (id, osd.addrs.client.clone()))
        .collect();
    let samples =
        futures::stream::iter(up).map(|(id, addrs)| async move { (id, net.sample_osd(&addrs).await) });
    samples.buffer_unordered(CONCURRENCY).collect().await
}

pub(crate) fn unblamed(verdict: StallVerdict, detail: String) -> StallReport {
    StallReport { verdict, osds: Vec::new(), detail, can_be_spared: None, remedies: Vec::new() }
}

fn blamed(Culprit { fault, osds, evidence, can_be_spared }: Culprit) -> StallReport {
    let (verdict, what, repair) = match fault {
        Fault::Disk => {
            (StallVerdict::Disk, "the disk hangs or is very slow", "Check `dmesg` and the disk's SMART data")
        }
        Fault::Unresponsive => {
            (StallVerdict::Unresponsive, "the process does not answer", "Check the host, and restart the OSD")
        }
        Fault::ClusterNetwork => (
            StallVerdict::ClusterNetwork,
            "the host has lost the cluster network",
            "Check the host's link and switch port",
        ),
    };
    let list = Vec::from_iter(osds.iter().map(|id| format!("osd.{id}"))).join(" ");
    let bypass = match can_be_spared {
        true => format!(
            "Every PG keeps min_size without it. If `ceph osd ok-to-stop {list}` agrees, this ends the stall: `ceph osd \
             set-group noup {list} && ceph osd down {list}`"
        ),
        false => "Do not mark it down: a PG would drop below min_size, and stay blocked".into(),
    };
    let undo = if can_be_spared {
        format!(". After the repair, run `ceph osd unset-group noup {list}`")
    } else {
        String::new()
    };
    StallReport {
        verdict,
        detail: format!("{}: {what}: {evidence}", stall::names(&osds)),
        osds: osds.iter().map(|id| id.0).collect(),
        can_be_spared: Some(can_be_spared),
        remedies: vec![bypass, format!("{repair}{undo}")],
    }
}
