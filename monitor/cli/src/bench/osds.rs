//! Large-cluster benchmark with fake OSDs, which only communicate with the monitors.

mod fake;
mod host;
mod layout;
mod report;
mod usage;

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use mon_client::{Client, Target};
use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{OsdId, OsdMap};
use mon_types::encode::Decode;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

pub(super) use self::report::{print, print_columns};
pub(super) use self::usage::cpu_time;

use self::fake::FakeOsd;
use self::layout::OSDS_PER_RACK;
use self::usage::Usage;
use super::latency::Latencies;
use super::{BenchError, Victim, failover};

/// Benchmark parameters.
#[derive(Debug, Clone, Copy)]
pub(super) struct Plan {
    pub(super) count: u16,
    /// Duration of each phase that changes the OSD map.
    pub(super) duration: Duration,
    /// How long the OSDs stay connected after the last phase.
    pub(super) linger: Duration,
    /// `mon_host_failure_timeout`. With it, each OSD has a host of its own.
    pub(super) host_failure_timeout: Option<Duration>,
}

/// Benchmark results.
#[derive(Debug, Clone)]
pub(super) struct Measurements {
    /// From the first connection until the map has all OSDs up.
    boot: Phase,
    /// From the first `osd pool create` until all PGs are created.
    pools: Phase,
    /// Without any change.
    idle: Phase,
    /// From the first failure report until the map has a rack's OSDs down.
    rack: Phase,
    changes: Phase,
    /// Latencies of the commands in the `changes` phase.
    latencies: Latencies,
    /// One change after the other, each with an epoch of its own.
    serial: Phase,
    serial_latencies: Latencies,
    /// Peak resident memory of the leader.
    resident_bytes: u64,
}

#[derive(Debug, Clone, Copy)]
struct Phase {
    took: Duration,
    epochs: u64,
    /// CPU time of all the leader's threads.
    cpu: Duration,
}

/// Progress ticks in a measurement.
pub(super) const TICKS: u64 = 6;
const CHANGES_PER_SECOND: u32 = 100;
/// Timeout of each phase.
const PHASE_TIMEOUT: Duration = Duration::from_secs(600);
/// Interval of the checks for the end of a phase.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Adds fake OSDs to a cluster that has none, and measures its leader.
///
/// # Errors
/// The cluster has OSDs, the leader is not on this machine, or a phase times out.
pub(super) async fn measure(
    target: &Target,
    plan: Plan,
    progress: &ProgressBar,
) -> Result<Measurements, BenchError> {
    // Use the same timeouts as Ceph's daemons, because the monitor under test is busy.
    let timeout = Duration::from_secs(30);
    let target = Target { keepalive: (timeout / 3, timeout), connect_timeout: timeout, ..target.clone() };
    let admin = Client::open(target.clone()).await?;
    let (_, leader) = failover::choose_victim(&admin, Victim::Leader).await?;
    let meter = Meter { admin: &admin, leader: Usage::of_listener(leader)?, progress };
    if stat(&admin, "num_osds").await? > 0 {
        return Err(BenchError::NotDisposable);
    }
    progress.set_message("registering OSDs");
    let key = layout::register(&admin, plan.count).await?;
    let (map, mut of_osds) = (osdmap(&admin).await?, Target { key, open_timeout: PHASE_TIMEOUT, ..target });
    // Without the option, nothing connects to an OSD's address.
    let mut sockets = vec![SocketAddr::from((Ipv4Addr::LOCALHOST, 6800)); plan.count.into()];
    let mut hosts = JoinSet::new();
    if let Some(timeout) = plan.host_failure_timeout {
        let option =
            json!({"who": "mon", "name": "mon_host_failure_timeout", "value": timeout.as_secs().to_string()});
        command(&admin, "config set", option, Bytes::new()).await?;
        // Real OSDs are sent this `mon_client_ping_interval`.
        of_osds.keepalive.0 = timeout / 4;
        for (socket, (id, _)) in sockets.iter_mut().zip(map.existing()) {
            *socket = host::listen(id, &mut hosts).await.map_err(BenchError::Listen)?;
        }
    }
    let (mut osds, boot) = meter.phase("all OSDs boot", boot(&admin, &of_osds, &map, sockets)).await?;
    let ((), pools) = meter.phase("pools are created", create_pools(&admin, plan.count)).await?;
    let ((), idle) = meter
        .phase("nothing changes", async {
            tokio::time::sleep(plan.duration).await;
            Ok(())
        })
        .await?;
    let ((), rack) = meter.phase("a rack is lost", fail_rack(&admin, &mut osds)).await?;
    let (latencies, changes) = meter.phase("the map changes", churn_osdmap(&admin, plan.duration)).await?;
    let (serial_latencies, serial) =
        meter.phase("one change at a time", change_serially(&admin, plan.duration)).await?;
    let resident_bytes = meter.leader.resident_bytes_max()?;
    progress.set_message("the OSDs stay connected");
    tokio::time::sleep(plan.linger).await;
    Ok(Measurements { boot, pools, idle, rack, changes, latencies, serial, serial_latencies, resident_bytes })
}

struct Meter<'a> {
    admin: &'a Client,
    leader: Usage,
    progress: &'a ProgressBar,
}

impl Meter<'_> {
    async fn phase<T>(
        &self,
        name: &'static str,
        work: impl Future<Output = Result<T, BenchError>>,
    ) -> Result<(T, Phase), BenchError> {
        self.progress.set_message(name);
        let (epoch, cpu, begun) = (stat(self.admin, "epoch").await?, self.leader.cpu()?, Instant::now());
        let done = tokio::time::timeout(PHASE_TIMEOUT, work).await;
        let result = done.map_err(|_| BenchError::TimedOut(name, PHASE_TIMEOUT))??;
        let (took, cpu) = (begun.elapsed(), self.leader.cpu()?.saturating_sub(cpu));
        let epochs = stat(self.admin, "epoch").await?.saturating_sub(epoch);
        self.progress.inc(1);
        Ok((result, Phase { took, epochs, cpu }))
    }
}

async fn boot(
    admin: &Client,
    target: &Target,
    map: &OsdMap,
    sockets: Vec<SocketAddr>,
) -> Result<Vec<FakeOsd>, BenchError> {
    let starts =
        map.existing().zip(sockets).map(|((id, _), at)| FakeOsd::start(target.clone(), map.clone(), id, at));
    let mut osds = run_limited(starts).await?;
    osds.sort_by_key(FakeOsd::id);
    wait_until_up(admin, osds.len()).await?;
    Ok(osds)
}

/// Creates one pool of 1,024 PGs per hundred OSDs. Without a mgr, ceph-mon gives a pool no more PGs than that.
async fn create_pools(admin: &Client, osds: u16) -> Result<(), BenchError> {
    let create = |pool| {
        let (admin, arguments) = (
            admin.clone(),
            json!({"pool": format!("bench-{pool}"), "pg_num": 1024, "autoscale_mode": "off"}),
        );
        async move { command(&admin, "osd pool create", arguments, Bytes::new()).await }
    };
    run_limited((0..osds.div_ceil(100)).map(create)).await?;
    // Poll less often, because full maps are large.
    let mut polls = tokio::time::interval(POLL_INTERVAL * osds.div_ceil(100).into());
    while osdmap(admin).await?.pools.iter().any(|(_, pool)| pool.flags.contains(PoolFlags::CREATING)) {
        polls.tick().await;
    }
    Ok(())
}

/// Stops the OSDs of the last rack. Three peers report each of them as refusing connections.
async fn fail_rack(admin: &Client, osds: &mut Vec<FakeOsd>) -> Result<(), BenchError> {
    let lost: Vec<OsdId> =
        osds.drain(osds.len() - usize::from(OSDS_PER_RACK)..).map(|osd| osd.id()).collect();
    let map = osdmap(admin).await?;
    for (target, reporter) in lost.iter().flat_map(|id| [*id; 3]).zip(osds.iter().cycle()) {
        reporter.report_failure(&map, target);
    }
    wait_until_up(admin, osds.len()).await
}

/// Blocklists clients at a fixed rate, regardless of reply latency.
async fn churn_osdmap(admin: &Client, duration: Duration) -> Result<Latencies, BenchError> {
    let mut pace = tokio::time::interval(Duration::from_secs(1) / CHANGES_PER_SECOND);
    let mut commands = JoinSet::new();
    for nonce in 1..=duration.as_secs().saturating_mul(CHANGES_PER_SECOND.into()) {
        let (due, admin) = (pace.tick().await, admin.clone());
        let arguments = json!({"blocklistop": "add", "addr": format!("192.0.2.1:0/{nonce}")});
        commands.spawn(async move {
            command(&admin, "osd blocklist", arguments, Bytes::new()).await.map(|_| due.elapsed())
        });
    }
    commands.join_all().await.into_iter().collect::<Result<_, _>>().map(Latencies::new)
}

/// Blocklists one client after the other. With so many epochs, little of the CPU time is background load.
async fn change_serially(admin: &Client, duration: Duration) -> Result<Latencies, BenchError> {
    let (begun, mut latencies) = (Instant::now(), Vec::new());
    while latencies.is_empty() || begun.elapsed() < duration {
        let (sent, nonce) = (Instant::now(), latencies.len() + 1);
        let arguments = json!({"blocklistop": "add", "addr": format!("192.0.2.2:0/{nonce}")});
        command(admin, "osd blocklist", arguments, Bytes::new()).await?;
        latencies.push(sent.elapsed());
    }
    Ok(Latencies::new(latencies))
}

async fn wait_until_up(admin: &Client, count: usize) -> Result<(), BenchError> {
    let mut polls = tokio::time::interval(POLL_INTERVAL);
    while stat(admin, "num_up_osds").await? != count as u64 {
        polls.tick().await;
    }
    Ok(())
}

/// Runs jobs concurrently, within the number of handshakes that a monitor accepts at once.
async fn run_limited<T: Send + 'static>(
    jobs: impl Iterator<Item = impl Future<Output = Result<T, BenchError>> + Send + 'static>,
) -> Result<Vec<T>, BenchError> {
    const CONCURRENCY: usize = 200;
    let (mut running, mut done) = (JoinSet::new(), Vec::new());
    for job in jobs {
        if running.len() >= CONCURRENCY {
            done.extend(running.join_next().await.and_then(Result::ok).transpose()?);
        }
        running.spawn(job);
    }
    done.into_iter().map(Ok).chain(running.join_all().await).collect()
}

/// Returns one numeric field of `osd stat`.
pub(super) async fn stat(admin: &Client, name: &str) -> Result<u64, BenchError> {
    let output = command(admin, "osd stat", json!({"format": "json"}), Bytes::new()).await?;
    let stat: Value = serde_json::from_slice(&output).map_err(|error| bad_reply("osd stat", &error))?;
    stat[name].as_u64().ok_or_else(|| bad_reply("osd stat", &format!("no {name}")))
}

async fn osdmap(admin: &Client) -> Result<OsdMap, BenchError> {
    let output = command(admin, "osd getmap", json!({}), Bytes::new()).await?;
    OsdMap::from_bytes(&output).map_err(|error| bad_reply("osd getmap", &error))
}

/// Runs a command that must succeed, and returns its output.
pub(super) async fn command(
    admin: &Client,
    prefix: &'static str,
    mut arguments: Value,
    input: Bytes,
) -> Result<Bytes, BenchError> {
    arguments["prefix"] = prefix.into();
    let reply = admin.command(arguments.to_string(), input).await?;
    match reply.code {
        0 => Ok(reply.output),
        code => Err(BenchError::CommandFailed { command: prefix, code, message: reply.message }),
    }
}

pub(super) fn bad_reply(command: &'static str, why: &dyn std::fmt::Display) -> BenchError {
    BenchError::BadReply { command, why: why.to_string() }
}
