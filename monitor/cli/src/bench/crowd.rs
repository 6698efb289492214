//! `mon bench crowd`: what many clients, or one greedy client, cost a bystander.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use mon_types::id::Version;
use rand::RngExt;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::BenchError;
use super::args::{CrowdArgs, Greedy};
use super::osds::command;
use super::report::ms;
use super::waits::Figures;

const LOGINS_IN_FLIGHT: usize = 64;
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// The timeouts of librados.
const KEEPALIVE: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(30));
/// The most that `log last` returns, and the largest config-key value by default.
const LOG_LINES: u32 = 10_000;
const VALUE_BYTES: usize = 64 << 10;

/// Connects the crowd, and returns the longest waits of a bystander. Fails if a command is rejected.
pub(super) async fn measure(target: &Target, args: &CrowdArgs) -> Result<Figures, BenchError> {
    let timeout = KEEPALIVE.1;
    let target = Target {
        keepalive: KEEPALIVE,
        connect_timeout: timeout,
        open_timeout: Duration::MAX,
        ..target.clone()
    };
    let _crowd = connect_crowd(&target, args.clients as usize).await?;
    let target = Target { first: Some(args.monitor % target.monitors.len()), ..target };
    let bystander = Client::open(target.clone()).await?;
    let mut load = JoinSet::new();
    if let Some(greedy) = args.greedy {
        let client = Client::open(target.clone()).await?;
        // Random bytes, because the store compresses others.
        let value: Bytes = rand::rng().random_iter().take(VALUE_BYTES).collect();
        for number in 0..args.in_flight {
            let (client, value) = (client.clone(), value.slice(number as usize % 256..));
            load.spawn(match greedy {
                Greedy::Reads => repeat(client, "log last", json!({"num": LOG_LINES}), Bytes::new()),
                Greedy::Writes => repeat(client, "config-key set", json!({"key": "bench/greedy"}), value),
            });
        }
    }
    eprintln!("{} clients are connected; measuring for {} s", args.clients, args.seconds);
    let end = Instant::now() + Duration::from_secs(args.seconds.into());
    let write = || json!({"key": "bench/bystander", "val": rand::random::<u64>().to_string()});
    let waits = async {
        tokio::try_join!(
            longest_wait(end, async || command(&bystander, "osd stat", json!({}), Bytes::new()).await),
            longest_wait(end, async || command(&bystander, "config-key set", write(), Bytes::new()).await),
            longest_wait(end, async || Ok(Client::open(target.clone()).await?.monmap().await?)),
        )
    };
    tokio::select! {
        Some(Ok(Err(error))) = load.join_next() => Err(error),
        waits = waits => {
            let names = ["longest_read_ms", "longest_write_ms", "longest_login_ms"].map(String::from);
            Ok(names.into_iter().zip(<[_; 3]>::from(waits?).map(ms)).collect())
        }
    }
}

/// Writes as many lines to the cluster log as `log last` can return.
pub(super) async fn fill_log(target: &Target) -> Result<(), BenchError> {
    let client = Client::open(target.clone()).await?;
    let writes = (0..LOG_LINES).map(|line| {
        let (client, text) = (client.clone(), json!({"logtext": [format!("{line:0150}")]}));
        async move { command(&client, "log", text, Bytes::new()).await.map(drop) }
    });
    writes.collect::<JoinSet<_>>().join_all().await.into_iter().collect()
}

/// Spreads clients over the monitors. They subscribe to what librados does.
async fn connect_crowd(target: &Target, count: usize) -> Result<Vec<Client>, BenchError> {
    let mut crowd = Vec::new();
    while crowd.len() < count {
        let logins = (crowd.len()..count).take(LOGINS_IN_FLIGHT).map(|number| {
            let target = Target { first: Some(number % target.monitors.len()), ..target.clone() };
            async move {
                let client = Client::open(target).await?;
                drop(client.subscribe(&[("mgrmap", Version(0)), ("config", Version(0))]));
                command(&client, "fsid", json!({}), Bytes::new()).await.map(|_| client)
            }
        });
        for client in logins.collect::<JoinSet<_>>().join_all().await {
            crowd.push(client?);
        }
    }
    Ok(crowd)
}

async fn repeat(
    client: Client,
    prefix: &'static str,
    arguments: Value,
    input: Bytes,
) -> Result<Infallible, BenchError> {
    loop {
        command(&client, prefix, arguments.clone(), input.clone()).await?;
    }
}

/// A request that is unanswered at the end counts with its wait so far.
async fn longest_wait<T>(
    end: Instant,
    request: impl AsyncFn() -> Result<T, BenchError>,
) -> Result<Duration, BenchError> {
    let mut longest = Duration::ZERO;
    while Instant::now() < end {
        let start = Instant::now();
        timeout_at(end, request()).await.ok().transpose()?;
        longest = longest.max(start.elapsed());
        sleep(PROBE_INTERVAL).await;
    }
    Ok(longest)
}
