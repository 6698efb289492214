//! The benchmark of isolation: what dead clients, a greedy client and background work cost a bystander. Both programs
//! run in turn on the same aged store, with the same daemons.

mod situation;

use std::fs;

use anyhow::{Context, Result, ensure};
use rand::distr::{Alphanumeric, SampleString};
use serde_json::json;

use self::situation::Situation;
use super::recorder::Recorder;
use crate::cluster::{Cluster, Kind, Plan, mount};
use crate::daemons::REPLICATED;

/// Functions of `recorder.py`'s bystander.
const ACTIONS: [&str; 4] = ["command", "login", "write", "mkdir"];
/// `/proc` shows another PID namespace.
const PROC: &str = "/run/proc";
const MEMORY_MIB_MAX: u64 = 512;
/// The default of `mds_beacon_mon_down_grace`.
const MON_DOWN_GRACE_SECS: u64 = 60;
/// All full maps stay until the trim.
const SETTINGS: &str = "mon osdmap full prune enabled = false\nosd beacon report interval = 10\n";

struct Figures {
    /// The longest wait for each of `ACTIONS`, in milliseconds.
    waits: Vec<u64>,
    /// The largest peak of a monitor's resident memory.
    memory_mib: u64,
    elections: u64,
}

/// `size` is the number of clients, and of old OSD maps.
pub(super) fn run(plan: Plan<'_>, size: u32) -> Result<()> {
    fs::create_dir(PROC)?;
    mount(&["-t", "proc", "proc"], PROC.as_ref())?;
    let mut cluster = Cluster::create(plan, 1, Kind::Moncluster, SETTINGS)?;
    age(&cluster, size)?;
    cluster.add_daemons()?;
    println!(
        "    the store has {} MB; longest waits in ms",
        situation::store_bytes(&cluster, 0)? / 1_000_000
    );
    println!("    {:<30}{}     MiB elections", "", ACTIONS.map(|name| format!("{name:>8}")).concat());
    let (mut of_ceph_mon, mut faults) = (Vec::new(), Vec::new());
    // ceph-mon is first, because the last situation trims the store.
    for (kind, situations) in [(Kind::CephMon, Situation::COMPARED), (Kind::Moncluster, Situation::ALL)] {
        cluster.restart_as(vec![kind; cluster.monitors.len()])?;
        wait_for_steady_state(&mut cluster)?;
        for (index, situation) in situations.iter().enumerate() {
            let name = format!("{kind}, {situation:?}");
            let Figures { waits, memory_mib, elections } =
                measure(&mut cluster, *situation, size).context(name.clone())?;
            let cells: Vec<_> = waits.iter().map(|wait| format!("{wait:>8}")).collect();
            println!("    {name:<30}{}{memory_mib:>8}{elections:>10}", cells.concat());
            let longest = waits.into_iter().max().unwrap_or_default();
            if kind == Kind::CephMon {
                of_ceph_mon.push(longest);
            } else if memory_mib >= MEMORY_MIB_MAX
                || elections > situation.elections()
                || situation.stalls_ceph_mon() && longest > of_ceph_mon[index] / 2
            {
                faults.push(situation);
            }
        }
    }
    ensure!(
        faults.is_empty(),
        "an election, over {MEMORY_MIB_MAX} MiB, or over half of ceph-mon's wait: {faults:?}"
    );
    Ok(())
}

/// Stores this many OSD maps of 150 kB, which do not compress.
fn age(cluster: &Cluster, epochs: u32) -> Result<()> {
    let admin = &cluster.admin;
    admin.run(
        &json!({"prefix": "config set", "who": "mon", "name": situation::BLOCK_TRIM, "value": "true"}),
    )?;
    let names = || ["one", "two", "three"].into_iter();
    let note = || format!("note={}", Alphanumeric.sample_string(&mut rand::rng(), 50_000));
    admin.run_all(
        names()
            .map(|name| json!({"prefix": "osd erasure-code-profile set", "name": name, "profile": [note()]})),
        1,
    )?;
    let change =
        |epoch| json!({"prefix": "osd set-nearfull-ratio", "ratio": 0.85 - f64::from(epoch % 2) / 100.0});
    admin.run_all((0..epochs).map(change), 1)?;
    admin.run_all(names().map(|name| json!({"prefix": "osd erasure-code-profile rm", "name": name})), 1)
}

/// After a restart of the monitors, ceph-mon gives an MDS a longer grace, and moncluster has yet to reach the daemons.
fn wait_for_steady_state(cluster: &mut Cluster) -> Result<()> {
    cluster.wait_for("the grace after an election to end", |cluster| {
        let age = cluster.admin.json("quorum_status")?["quorum_age"].as_u64().context("no quorum age")?;
        ensure!(age > MON_DOWN_GRACE_SECS, "the quorum is {age} s old");
        Ok(())
    })
}

fn measure(cluster: &mut Cluster, situation: Situation, size: u32) -> Result<Figures> {
    cluster.wait_for_daemons()?;
    cluster.wait_until_clean()?;
    let leader = cluster.wait_for_quorum()?;
    let prepared = situation.prepare(cluster, size)?;
    let monitor = situation.monitor(leader);
    let address = format!("v2:{}", cluster.address(&cluster.monitors[monitor]));
    let start = |action| {
        Recorder::start(cluster, cluster.client_slot(), &["bystander", action, REPLICATED, &address])
    };
    let bystanders = ACTIONS.into_iter().map(start).collect::<Result<Vec<_>>>()?;
    let before = bystanders.iter().map(|it| Ok(it.records()?.len())).collect::<Result<Vec<_>>>()?;
    let epoch = election_epoch(cluster)?;
    // This resets the peak.
    pids(cluster).try_for_each(|pid| fs::write(format!("{PROC}/{pid}/clear_refs"), "5"))?;

    let (_alive, killed) = situation.happen(cluster, monitor, prepared)?;
    let mut waits = Vec::new();
    for (bystander, before) in bystanders.into_iter().zip(before) {
        bystander.wait_for_more(20)?;
        waits.push(bystander.records()?[before..].iter().map(|(_, wait)| *wait).max().unwrap_or_default());
        bystander.finish()?;
    }
    let memory_mib = pids(cluster).filter_map(peak_mib).max().context("no monitor runs")?;
    let elections = (election_epoch(cluster)? - epoch) / 2;
    killed.iter().try_for_each(|name| cluster.start_daemon(name))?;
    Ok(Figures { waits, memory_mib, elections })
}

fn election_epoch(cluster: &Cluster) -> Result<u64> {
    cluster.admin.json("quorum_status")?["election_epoch"].as_u64().context("no election epoch")
}

fn pids(cluster: &Cluster) -> impl Iterator<Item = u32> {
    cluster.monitors.iter().filter_map(|monitor| monitor.process.pid())
}

fn peak_mib(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("{PROC}/{pid}/status")).ok()?;
    let kib: u64 = status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse().ok()?;
    Some(kib >> 10)
}
