//! `mon bench wear`: what the leader writes to its disk in a quiet cluster with real OSDs and a manager.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::osds::{Usage, command, run_limited};
use super::waits::{Figures, start_daemons};
use super::{BenchError, Victim, failover};

/// The store of an aged cluster: as many epochs as the monitors keep, each with a map of 0.1 MB.
const EPOCHS: u32 = 750;
const BLOCKLIST_ENTRIES: u32 = 2500;
const EPOCH_INTERVAL: Duration = Duration::from_secs(5);

/// Returns the MB per hour that the leader writes over `duration`: first idle, then with an epoch every 5 s.
///
/// # Errors
/// The cluster has OSDs, a daemon fails, or the leader is not on this machine.
pub(super) async fn measure(target: &Target, root: &Path, duration: Duration) -> Result<Figures, BenchError> {
    let (admin, _daemons) = start_daemons(target, root).await?;
    age_store(&admin).await?;
    let leader = Usage::of_listener(failover::choose_victim(&admin, Victim::Leader).await?.1)?;
    let mut figures = Figures::new();
    for (name, changes) in [("idle_mb_per_hour", false), ("changing_mb_per_hour", true)] {
        let (before, start) = (leader.written_bytes()?, Instant::now());
        for step in (1..).take_while(|step| changes && EPOCH_INTERVAL * *step < duration) {
            sleep_until(start + EPOCH_INTERVAL * step).await;
            toggle_flag(&admin, step).await?;
        }
        sleep_until(start + duration).await;
        let written = leader.written_bytes()?.saturating_sub(before);
        figures.push((name.into(), written as f64 / 1e6 * 3600.0 / duration.as_secs_f64()));
    }
    Ok(figures)
}

async fn age_store(admin: &Client) -> Result<(), BenchError> {
    // ceph-mon would take a second for each epoch.
    let intervals = ["paxos_propose_interval", "paxos_min_wait"];
    for name in intervals {
        command(admin, "config set", json!({"who": "mon", "name": name, "value": "0"}), Bytes::new()).await?;
    }
    // Random addresses, because the store compresses others.
    let block = |_| {
        let addr = format!("{}:0/{}", Ipv4Addr::new(192, 0, 2, rand::random()), rand::random::<u32>() | 1);
        let (admin, arguments) = (admin.clone(), json!({"blocklistop": "add", "addr": addr, "expire": 1e6}));
        async move { command(&admin, "osd blocklist", arguments, Bytes::new()).await }
    };
    run_limited((0..BLOCKLIST_ENTRIES).map(block)).await?;
    for step in 1..=EPOCHS {
        toggle_flag(admin, step).await?;
    }
    for name in intervals {
        command(admin, "config rm", json!({"who": "mon", "name": name}), Bytes::new()).await?;
    }
    Ok(())
}

async fn toggle_flag(admin: &Client, step: u32) -> Result<(), BenchError> {
    let prefix = if step % 2 == 1 { "osd set" } else { "osd unset" };
    command(admin, prefix, json!({"key": "noscrub"}), Bytes::new()).await.map(drop)
}
