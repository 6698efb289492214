//! Large-cluster benchmark with fake OSDs, which only communicate with the monitors.

mod clients;
mod cluster;
mod fake;
mod fleet;
mod host;
mod layout;
mod report;
mod usage;

use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use mon_client::{Client, Target};
use mon_osdmap::OsdMap;
use mon_osdmap::pool::PoolFlags;
use mon_types::encode::Decode;
use mon_types::features::Features;
use mon_types::release::Release;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

pub(super) use self::report::{print, print_columns};
pub(super) use self::usage::{Usage, cpu_time};

use self::cluster::Cluster;
use self::fleet::Fleet;
use self::layout::OSDS_PER_RACK;
use super::latency::Latencies;
use super::{BenchError, Victim, failover};

/// Benchmark parameters.
#[derive(Debug, Clone, Copy)]
pub(super) struct Plan {
    pub(super) count: u16,
    /// The numbers of idle librados clients, and of kernel clients.
    pub(super) clients: u16,
    pub(super) kernel_clients: u16,
    /// The time over which starts and orderly stops are spread.
    pub(super) spread: Duration,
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
    /// From the first start or stop until all OSDs are up and have peered: while the map still has them up, after it
    /// has them down, and for a rack that stops first.
    power_cut: Phase,
    planned_start: Phase,
    rack_restart: Phase,
    /// From an OSD's death until [`AFTERMATH`] after its PGs have peered.
    osd_death: Phase,
    /// Until all kernel clients have a map.
    kernel_clients: Phase,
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
    /// The bytes of maps that all monitors sent to OSDs and clients.
    map_bytes: u64,
    /// The longest `config-key set` of another client, where that is measured.
    longest_wait: Duration,
}

/// Progress ticks in a measurement.
pub(super) const TICKS: u64 = 11;
const CHANGES_PER_SECOND: u32 = 100;
/// Timeout of each phase.
const PHASE_TIMEOUT: Duration = Duration::from_secs(600);
/// Interval of the checks for the end of a phase.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The pause before a phase in which OSDs change their state, so that it starts on a quiet cluster. A monitor treats boots
/// that are up to 3 s apart as one restart.
const REST: Duration = Duration::from_secs(4);
/// The time in which idle clients may still fetch maps after a failure.
const AFTERMATH: Duration = Duration::from_secs(2);
/// The bystander's pause between writes.
const BYSTANDER_PAUSE: Duration = Duration::from_millis(100);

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
    let leader = Usage::of_listener(leader)?;
    if stat(&admin, "num_osds").await? > 0 {
        return Err(BenchError::NotDisposable);
    }
    progress.set_message("registering OSDs");
    let key = layout::register(&admin, plan.count).await?;
    let of_clients = Target { open_timeout: PHASE_TIMEOUT, ..target };
    let (map, mut of_osds) = (osdmap(&admin).await?, Target { key, ..of_clients.clone() });
    // Without the option, nothing connects to an OSD's address.
    let mut sockets = vec![SocketAddr::from((Ipv4Addr::LOCALHOST, 6800)); plan.count.into()];
    let mut hosts = JoinSet::new();
    if let Some(timeout) = plan.host_failure_timeout {
        let option =
            json!({"who": "mon", "name": "mon_host_failure_timeout", "value": timeout.as_secs().to_string()});
        command(&admin, "config set", option, Bytes::new()).await?;
        // Real OSDs are sent this `mon_client_ping_interval`.
        of_osds.keepalive.0 = timeout / if timeout >= Duration::from_secs(3) { 2 } else { 4 };
        for (socket, (id, _)) in sockets.iter_mut().zip(map.existing()) {
            *socket = host::listen(id, &mut hosts).await.map_err(BenchError::Listen)?;
        }
    }
    let fleet = Fleet::new(map);
    let follower = fleet.clone().follow(Client::open(of_clients.clone()).await?);
    let meter = Meter { admin: &admin, leader, fleet: fleet.clone(), progress };
    let cluster = Cluster { target: of_osds, fleet, sockets, spread: plan.spread, osds: Vec::new() };
    tokio::select! {
        Ok(Err(error)) = tokio::spawn(follower) => Err(error),
        measurements = run_phases(&meter, cluster, &of_clients, plan) => measurements,
    }
}

async fn run_phases(
    meter: &Meter<'_>,
    mut cluster: Cluster,
    of_clients: &Target,
    plan: Plan,
) -> Result<Measurements, BenchError> {
    let (Meter { admin, fleet, progress, .. }, rack_size) = (meter, usize::from(OSDS_PER_RACK));
    let ((), boot) = meter.phase("all OSDs boot", cluster.start_all()).await?;
    let ((), pools) = meter.phase("pools are created", create_pools(admin, plan.count)).await?;
    fleet.map_pgs(&osdmap(admin).await?);
    progress.set_message("clients connect");
    let _clients =
        clients::connect(of_clients, fleet, Features::all(Release::Tentacle), plan.clients).await?;

    cluster.osds.clear();
    let power_cut = meter.after_rest("OSDs start after a power cut", cluster.start_all()).await?;
    cluster.shut_down(admin).await?;
    let planned_start = meter.after_rest("OSDs start after a planned stop", cluster.start_all()).await?;
    let stop_and_start = async {
        cluster.stop(rack_size).await;
        cluster.start_all().await
    };
    let rack_restart = meter.after_rest("a rack stops and returns", stop_and_start).await?;
    let death = async {
        cluster.kill(1).await;
        cluster.wait_until_peered().await;
        tokio::time::sleep(AFTERMATH).await;
        Ok(())
    };
    let osd_death = meter.with_bystander("an OSD dies", death).await?;
    cluster.start_all().await?;
    let mounts = clients::connect(of_clients, fleet, clients::KERNEL, plan.kernel_clients);
    let kernel_clients = meter.with_bystander("kernel clients connect", mounts).await?;

    let ((), idle) = meter
        .phase("nothing changes", async {
            tokio::time::sleep(plan.duration).await;
            Ok(())
        })
        .await?;
    let loss = async {
        cluster.kill(rack_size).await;
        Ok(())
    };
    let ((), rack) = meter.phase("a rack is lost", loss).await?;
    cluster.wait_until_peered().await;
    let (latencies, changes) = meter.phase("the map changes", churn_osdmap(admin, plan.duration)).await?;
    let (serial_latencies, serial) =
        meter.phase("one change at a time", change_serially(admin, plan.duration)).await?;
    let resident_bytes = meter.leader.resident_bytes_max()?;
    progress.set_message("the OSDs stay connected");
    tokio::time::sleep(plan.linger).await;
    Ok(Measurements {
        boot,
        pools,
        power_cut,
        planned_start,
        rack_restart,
        osd_death,
        kernel_clients,
        idle,
        rack,
        changes,
        latencies,
        serial,
        serial_latencies,
        resident_bytes,
    })
}

struct Meter<'a> {
    admin: &'a Client,
    leader: Usage,
    fleet: Arc<Fleet>,
    progress: &'a ProgressBar,
}

impl Meter<'_> {
    async fn phase<T>(
        &self,
        name: &'static str,
        work: impl Future<Output = Result<T, BenchError>>,
    ) -> Result<(T, Phase), BenchError> {
        self.progress.set_message(name);
        let (epoch, cpu) = (stat(self.admin, "epoch").await?, self.leader.cpu()?);
        let (map_bytes, begun) = (self.fleet.map_bytes(), Instant::now());
        let done = tokio::time::timeout(PHASE_TIMEOUT, work).await;
        let result = done.map_err(|_| BenchError::TimedOut(name, PHASE_TIMEOUT))??;
        let (took, cpu) = (begun.elapsed(), self.leader.cpu()?.saturating_sub(cpu));
        let epochs = stat(self.admin, "epoch").await?.saturating_sub(epoch);
        self.progress.inc(1);
        let map_bytes = self.fleet.map_bytes() - map_bytes;
        Ok((result, Phase { took, epochs, cpu, map_bytes, longest_wait: Duration::ZERO }))
    }

    async fn after_rest<T>(
        &self,
        name: &'static str,
        work: impl Future<Output = Result<T, BenchError>>,
    ) -> Result<Phase, BenchError> {
        tokio::time::sleep(REST).await;
        Ok(self.phase(name, work).await?.1)
    }

    /// A write that is unanswered at the end counts with its wait so far.
    async fn with_bystander<T>(
        &self,
        name: &'static str,
        work: impl Future<Output = Result<T, BenchError>>,
    ) -> Result<Phase, BenchError> {
        let (mut longest, mut sent) = (Duration::ZERO, None);
        let watched = async {
            tokio::select! {
                Err(error) = write_repeatedly(self.admin, &mut longest, &mut sent) => Err(error),
                result = work => result.map(drop),
            }?;
            longest = longest.max(sent.map(|at| at.elapsed()).unwrap_or_default());
            Ok(())
        };
        let phase = self.after_rest(name, watched).await?;
        Ok(Phase { longest_wait: longest, ..phase })
    }
}

async fn write_repeatedly(
    admin: &Client,
    longest: &mut Duration,
    sent: &mut Option<Instant>,
) -> Result<Infallible, BenchError> {
    loop {
        let write = json!({"key": "bench/bystander", "val": rand::random::<u64>().to_string()});
        let at = *sent.insert(Instant::now());
        command(admin, "config-key set", write, Bytes::new()).await?;
        (*longest, *sent) = (at.elapsed().max(*longest), None);
        tokio::time::sleep(BYSTANDER_PAUSE).await;
    }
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

/// Runs jobs concurrently, within the number of handshakes that a monitor accepts at once.
pub(super) async fn run_limited<T: Send + 'static>(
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
