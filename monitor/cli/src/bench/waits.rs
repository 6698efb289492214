//! What users of a whole cluster wait for, measured with real OSDs, managers and MDS daemons.

mod daemons;
mod temporary;

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use mon_client::{Client, Target};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

pub(super) use self::temporary::TemporaryCluster;

use self::daemons::{Daemons, Process, io_error};
use super::BenchError;
use super::osds::{bad_reply, command, cpu_time, stat};
use super::report::ms;

/// The results by name, in the order of measurement.
pub(super) type Figures = Vec<(String, f64)>;

/// Progress ticks in a measurement.
pub(super) const TICKS: u64 = 6;
const OSDS: u32 = 4;
const CHURN_CLIENTS: u32 = 40;
const CHURN_TIME: Duration = Duration::from_secs(15);
/// The time between two changes of all clients together.
const CHURN_INTERVAL: Duration = Duration::from_millis(10);
/// The time that daemons get to catch up before and after a measurement.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// How long writes go on after an OSD is down, which includes peering.
const WRITE_TIME: Duration = Duration::from_secs(5);
const PHASE_TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Starts the daemons of the Ceph root file system `root` on a cluster without OSDs, and measures it.
///
/// # Errors
/// The cluster has OSDs, a daemon fails, or a phase times out.
pub(super) async fn measure(
    target: &Target,
    root: &Path,
    progress: &ProgressBar,
) -> Result<Figures, BenchError> {
    let target = with_daemon_timeouts(target);
    let (admin, mut daemons) = phase(progress, "OSDs boot", start_daemons(&target, root)).await?;
    let daemons = &mut daemons;
    let snapshot = phase(progress, "snapshots", client_result(daemons.client("snapshot")?)).await?;
    let (changes, epochs, cpu) = phase(progress, "the map changes", churn(&target, &admin, daemons)).await?;
    let mgr = phase(progress, "the manager is killed", kill_mgr(&admin, daemons)).await?;
    let mds = phase(progress, "the MDS is killed", kill_mds(&admin, daemons)).await?;
    let gap = phase(progress, "an OSD is killed", kill_osd(&admin, daemons)).await?;
    let figures = [
        ("mds_failover_ms", ms(mds)),
        ("mgr_failover_ms", ms(mgr)),
        ("churn_changes", f64::from(changes)),
        ("churn_epochs", epochs as f64),
        ("churn_osd_cpu_ms_per_change", ms(cpu) / f64::from(changes)),
        ("snapshot_ms", ms(snapshot)),
        ("osd_killed_write_gap_ms", ms(gap)),
    ];
    Ok(figures.map(|(name, value)| (name.to_owned(), value)).into())
}

/// Ceph's daemons use the same timeouts, which suit a busy machine.
fn with_daemon_timeouts(target: &Target) -> Target {
    let timeout = Duration::from_secs(30);
    Target { keepalive: (timeout / 3, timeout), connect_timeout: timeout, ..target.clone() }
}

/// Starts a manager and OSDs with a pool on a cluster that has no OSDs. Returns them with an administrator's session.
pub(super) async fn start_daemons(target: &Target, root: &Path) -> Result<(Client, Daemons), BenchError> {
    let admin = Client::open(with_daemon_timeouts(target)).await?;
    if stat(&admin, "num_osds").await? > 0 {
        return Err(BenchError::NotDisposable);
    }
    let mut daemons = Daemons::new(root, target, &admin).await?;
    start_osds(&admin, &mut daemons).await?;
    Ok((admin, daemons))
}

async fn phase<T>(
    progress: &ProgressBar,
    name: &'static str,
    work: impl Future<Output = Result<T, BenchError>>,
) -> Result<T, BenchError> {
    progress.set_message(name);
    let done = tokio::time::timeout(PHASE_TIMEOUT, work).await;
    progress.inc(1);
    done.map_err(|_| BenchError::TimedOut(name, PHASE_TIMEOUT))?
}

/// Starts a manager and the OSDs, and fills a pool.
async fn start_osds(admin: &Client, daemons: &mut Daemons) -> Result<(), BenchError> {
    daemons.start("mgr", "x").await?;
    command(admin, "osd set", json!({"key": "noout"}), Bytes::new()).await?;
    for id in 0..OSDS {
        daemons.start_osd(id).await?;
    }
    wait_for(admin, "osd stat", |stat| stat["num_up_osds"] == OSDS).await?;
    wait_for(admin, "mgr stat", |stat| stat["available"] == true).await?;
    create_pool(admin, "bench", 64).await?;
    client_result(daemons.client("fill")?).await?;
    sleep(SETTLE_TIME).await;
    Ok(())
}

/// Blocklists addresses from many clients, each with one command in flight. Returns the number of changes, the
/// number of epochs, and the CPU time of the OSDs.
async fn churn(
    target: &Target,
    admin: &Client,
    daemons: &Daemons,
) -> Result<(u32, u64, Duration), BenchError> {
    let mut clients = Vec::new();
    for _ in 0..CHURN_CLIENTS {
        clients.push(Client::open(target.clone()).await?);
    }
    sleep(SETTLE_TIME).await;
    let osd_cpu = || daemons.osd_pids().filter_map(cpu_time).sum::<Duration>();
    let (epoch, cpu, start) = (stat(admin, "epoch").await?, osd_cpu(), Instant::now());
    let mut running = JoinSet::new();
    for (first, client) in (0..).zip(clients) {
        running.spawn(async move {
            let mut changes = 0;
            loop {
                let number = first + changes * CHURN_CLIENTS;
                sleep_until(start + CHURN_INTERVAL * number).await;
                if start.elapsed() >= CHURN_TIME {
                    return Ok::<u32, BenchError>(changes);
                }
                let arguments = json!({"blocklistop": "add", "addr": format!("192.0.2.1:0/{}", number + 1)});
                command(&client, "osd blocklist", arguments, Bytes::new()).await?;
                changes += 1;
            }
        });
    }
    let changes = running.join_all().await.into_iter().sum::<Result<u32, _>>()?;
    sleep(SETTLE_TIME).await;
    Ok((changes, stat(admin, "epoch").await?.saturating_sub(epoch), osd_cpu().saturating_sub(cpu)))
}

/// Returns the time from killing the active manager until the standby is named active.
async fn kill_mgr(admin: &Client, daemons: &mut Daemons) -> Result<Duration, BenchError> {
    daemons.start("mgr", "y").await?;
    wait_for(admin, "mgr stat", |stat| stat["num_standby"] == 1 && stat["available"] == true).await?;
    sleep(SETTLE_TIME).await;
    let start = Instant::now();
    daemons.kill("mgr.x");
    wait_for(admin, "mgr stat", |stat| stat["active_name"] == "y").await?;
    Ok(start.elapsed())
}

/// Returns the time from killing the active MDS until the standby is `up:active`.
async fn kill_mds(admin: &Client, daemons: &mut Daemons) -> Result<Duration, BenchError> {
    create_pool(admin, "metadata", 8).await?;
    create_pool(admin, "data", 8).await?;
    let arguments = json!({"fs_name": "bench", "metadata": "metadata", "data": "data"});
    command(admin, "fs new", arguments, Bytes::new()).await?;
    daemons.start("mds", "m").await?;
    wait_for(admin, "fs dump", |map| is_active(map, "m")).await?;
    daemons.start("mds", "n").await?;
    wait_for(admin, "fs dump", |map| map["standbys"][0].is_object()).await?;
    sleep(SETTLE_TIME).await;
    let start = Instant::now();
    daemons.kill("mds.m");
    wait_for(admin, "fs dump", |map| is_active(map, "n")).await?;
    Ok(start.elapsed())
}

fn is_active(fsmap: &Value, name: &str) -> bool {
    let daemons = fsmap["filesystems"][0]["mdsmap"]["info"].as_object();
    daemons.is_some_and(|all| all.values().any(|mds| mds["name"] == name && mds["state"] == "up:active"))
}

/// Returns the longest time between two acknowledged writes while an OSD is killed.
async fn kill_osd(admin: &Client, daemons: &mut Daemons) -> Result<Duration, BenchError> {
    let mut writer = daemons.client("write")?;
    writer.skip_line().await;
    sleep(SETTLE_TIME).await;
    daemons.kill("osd.0");
    wait_for(admin, "osd stat", |stat| stat["num_up_osds"] == OSDS - 1).await?;
    sleep(WRITE_TIME).await;
    client_result(writer).await
}

async fn create_pool(admin: &Client, name: &str, pg_num: u32) -> Result<(), BenchError> {
    let arguments = json!({"pool": name, "pg_num": pg_num, "autoscale_mode": "off"});
    command(admin, "osd pool create", arguments, Bytes::new()).await.map(drop)
}

/// Closes the standard input of `client.py`, and returns the time that it prints.
async fn client_result(client: Process) -> Result<Duration, BenchError> {
    let printed = client.finish("the librados client").await?;
    let time = printed.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    time.ok_or_else(|| io_error("parsing the output of the librados client")(std::io::Error::other(printed)))
}

/// Polls a command until its JSON output meets a condition.
async fn wait_for(
    admin: &Client,
    prefix: &'static str,
    is_met: impl Fn(&Value) -> bool,
) -> Result<(), BenchError> {
    loop {
        let output = command(admin, prefix, json!({"format": "json"}), Bytes::new()).await?;
        if is_met(&serde_json::from_slice(&output).map_err(|error| bad_reply(prefix, &error))?) {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}
