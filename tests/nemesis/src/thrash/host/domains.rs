//! The benchmark of wide failures: a host of a degraded cluster, a rack, or a site dies without a sound, with the leader.
//! A second client then fills the surviving OSDs' client throttles.
//! Before that, the outages that must fail no daemon are tried on the same cluster.

use std::collections::BTreeMap;
use std::fs;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::LEASES_SHORT_AFTER;
use super::kernel::Kernel;
use super::stalls::{TUNED, WARM_UP};
use crate::admin::items;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{ERASURE, OSDS, REPLICATED, ensure_osds_up};
use crate::thrash::crowd::Crowd;
use crate::thrash::recorder::Recorder;

const SETUPS: [(&str, Kind, &str); 3] = [
    ("timeout 2 s", Kind::Moncluster, "mon_host_failure_timeout=2"),
    ("ceph-mon, tuned", Kind::CephMon, TUNED),
    ("ceph-mon", Kind::CephMon, ""),
];
/// Longer than the timeout. Twice as long is still shorter than Ceph's timeouts.
const OUTAGE: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Case {
    /// A host dies while an OSD of another one is down.
    Degraded,
    /// A host dies beside an erasure-coded pool with size = `min_size`.
    SmallPool,
    /// Both hosts of a pool's failure domain die.
    Rack,
    /// A site of a stretch cluster dies.
    Site,
    /// `SmallPool`, with the client on another erasure-coded pool.
    Erasure,
    /// `SmallPool`, with the kernel's RBD and CephFS clients.
    Kernel,
    /// `Rack`, with 1,000 clients that die too.
    Crowd,
}

/// A cluster whose OSDs have hosts of their own.
struct Lab {
    cluster: Cluster,
    hosts: [usize; OSDS],
    case: Case,
}

/// The configurations run side by side, because their clusters mostly wait.
pub(in crate::thrash) fn run(plan: Plan<'_>, runs: u8) -> Result<()> {
    println!(
        "    seconds for which the PGs that can serve stall: median (longest) of {runs} runs; the first three rows have one"
    );
    println!("    {:<10} {}", "", SETUPS.map(|(name, ..)| format!("{name:>17}")).concat());
    let next_number = &AtomicU8::new(4);
    let repeated = [Case::Degraded, Case::SmallPool, Case::Rack, Case::Site].map(|case| (case, runs));
    for (case, runs) in
        [Case::Erasure, Case::Kernel, Case::Crowd].map(|case| (case, 1)).into_iter().chain(repeated)
    {
        let results = std::thread::scope(|scope| {
            let threads = SETUPS.map(|(name, program, settings)| {
                let run = move |_| {
                    let number = next_number.fetch_add(1, Ordering::Relaxed);
                    let plan = Plan { folder: &plan.folder.join(number.to_string()), ..plan };
                    measure(plan, number, case, program, settings)
                        .with_context(|| format!("{case:?}, {name}, cluster {number}"))
                };
                scope.spawn(move || (0..runs).map(run).collect::<Result<Vec<_>>>())
            });
            threads.map(|it| it.join().map_err(|_| anyhow!("a run has panicked"))?)
        });
        let mut figures = Vec::new();
        for stalls in results {
            let mut stalls = stalls?;
            stalls.sort_by(f64::total_cmp);
            figures.push((stalls[stalls.len() / 2], stalls[stalls.len() - 1]));
        }
        let cells =
            figures.iter().map(|(median, longest)| format!("{:>17}", format!("{median:.1} ({longest:.1})")));
        println!("    {:<10} {}", format!("{case:?}"), cells.collect::<String>());
        ensure!(figures[0].1 < figures[2].0 / 2.0, "{case:?}: the timeout has not halved the stall");
    }
    Ok(())
}

/// Returns the longest stall in seconds.
fn measure(plan: Plan<'_>, number: u8, case: Case, program: Kind, settings: &str) -> Result<f64> {
    let plan = if case == Case::Site {
        Plan { stretch: true, size: 5, ..plan }
    } else {
        Plan { for_kernel: case == Case::Kernel, ..plan }
    };
    let mut cluster = Cluster::create(plan, number, program, &settings.replace(' ', "\n"))?;
    let mut hosts = [0; OSDS];
    for host in &mut hosts {
        *host = cluster.network.add()?;
    }
    let (mut lab, created) = (Lab { cluster, hosts, case }, Instant::now());
    lab.populate()?;
    wait::hold(LEASES_SHORT_AFTER.saturating_sub(created.elapsed()));
    let objects = lab.objects_that_stay_available()?;
    let arguments: Vec<&str> =
        ["sweep", lab.pool()].into_iter().chain(objects.iter().map(String::as_str)).collect();
    let client = Recorder::start(&lab.cluster, lab.cluster.client_slot(), &arguments)?;
    if program == Kind::Moncluster {
        lab.try_harmless_outages(&client)?;
    }
    let kernel = (case == Case::Kernel).then(|| lab.start_kernel()).transpose()?;
    let crowd =
        (case == Case::Crowd).then(|| Crowd::start(&lab.cluster, hosts[0], "--clients=1000")).transpose()?;
    let flood = Recorder::start(&lab.cluster, lab.cluster.client_slot(), &["flood", lab.pool()])?;
    client.wait_for_more(40)?;
    let before = client.records()?.len();
    lab.kill_victims()?;
    flood.burst()?;
    crowd.map(Crowd::finish).transpose()?;
    client.wait_for_more(20)?;
    let kernel_gaps = kernel.map(Kernel::longest_gaps).transpose()?.into_iter().flatten();
    let records = client.records()?;
    for daemon in std::mem::take(&mut lab.cluster.daemons) {
        let data = lab.cluster.folder.join(&daemon.process.name);
        drop(daemon);
        fs::remove_dir_all(data)?;
    }
    Ok(records[before - 1..]
        .windows(2)
        .map(|pair| pair[1].0 - pair[0].0)
        .chain(kernel_gaps.map(|gap| gap.as_secs_f64()))
        .fold(0.0, f64::max))
}

impl Lab {
    /// Returns the slots of the OSDs that die. They are the first ones.
    fn victims(&self) -> Vec<usize> {
        self.hosts[..if matches!(self.case, Case::Rack | Case::Crowd | Case::Site) { 2 } else { 1 }].to_vec()
    }

    fn populate(&mut self) -> Result<()> {
        self.cluster.add_osds(self.hosts)?;
        self.cluster
            .wait_for("the OSDs to boot", |cluster| ensure_osds_up(&cluster.admin.json("status")?))?;
        let pool = json!({"prefix": "osd pool create", "pool": REPLICATED, "pg_num": 8});
        let commands = match self.case {
            Case::Degraded | Case::Site => vec![pool],
            Case::SmallPool | Case::Kernel | Case::Erasure => vec![
                json!({"prefix": "osd erasure-code-profile set", "name": "small", "profile": ["k=2", "m=1"]}),
                json!({"prefix": "osd pool create", "pool": ERASURE, "pg_num": 8, "pool_type": "erasure", "erasure_code_profile": "small"}),
                json!({"prefix": "osd pool set", "pool": ERASURE, "var": "min_size", "val": "3"}),
                pool,
            ],
            // All primaries die, so only replicas can be asked for their leases.
            Case::Rack | Case::Crowd => vec![
                json!({"prefix": "osd primary-affinity", "id": 2, "weight": 0.0}),
                json!({"prefix": "osd primary-affinity", "id": 3, "weight": 0.0}),
                json!({"prefix": "osd crush rule create-replicated", "name": "wide", "root": "default", "type": "datacenter"}),
                json!({"prefix": "osd pool create", "pool": REPLICATED, "pg_num": 8, "pool_type": "replicated", "rule": "wide", "size": 2}),
            ],
        };
        commands.iter().try_for_each(|command| self.cluster.admin.run(command).map(drop))?;
        match self.case {
            Case::Site => self.cluster.enable_stretch_mode(),
            Case::Degraded => {
                self.cluster.daemon("osd.3")?.stop(Signal::KILL)?;
                self.cluster
                    .admin
                    .run(&json!({"prefix": "osd down", "ids": ["3"], "definitely_dead": true}))
                    .map(drop)
            }
            Case::Erasure => {
                let create = json!({"prefix": "osd pool create", "pool": self.pool(), "pg_num": 8, "pool_type": "erasure", "erasure_code_profile": "small"});
                self.cluster.admin.run(&create).map(drop)
            }
            Case::Kernel => {
                let slot = self.cluster.client_slot();
                Kernel::add_file_system(&mut self.cluster, slot)
            }
            Case::SmallPool | Case::Rack | Case::Crowd => Ok(()),
        }
    }

    /// Returns the client's pool.
    fn pool(&self) -> &'static str {
        if self.case == Case::Erasure { "redundant" } else { REPLICATED }
    }

    /// Starts the kernel's clients at the leader, and waits until they have sent it a keepalive.
    fn start_kernel(&mut self) -> Result<Kernel> {
        let leader = self.cluster.wait_for_quorum()?;
        let mut kernel = Kernel::attach(&self.cluster, leader)?;
        wait::hold(WARM_UP);
        kernel.start_writes()?;
        Ok(kernel)
    }

    /// Returns an object of each PG that keeps `min_size`.
    fn objects_that_stay_available(&self) -> Result<Vec<String>> {
        let mut by_pg = BTreeMap::new();
        for object in (0..32).map(|number| number.to_string()) {
            let map = json!({"prefix": "osd map", "pool": self.pool(), "object": object, "format": "json"});
            let map: Value = serde_json::from_slice(&self.cluster.admin.run(&map)?)?;
            if self.case != Case::Degraded || items(&map["acting"]).count() == 3 {
                by_pg.insert(map["pgid"].to_string(), object);
            }
        }
        ensure!(!by_pg.is_empty(), "no PG would keep min_size");
        Ok(by_pg.into_values().collect())
    }

    /// Blocks the links between two sets of slots, and no others.
    fn separate(&mut self, these: &[usize], those: &[usize]) -> Result<()> {
        let joins = |from, to| these.contains(&from) && those.contains(&to);
        let links = self.cluster.network.links(|from, to| joins(from, to) || joins(to, from));
        self.cluster.network.block(links)
    }

    fn try_harmless_outages(&mut self, client: &Recorder) -> Result<()> {
        let (all, hosts) = (self.cluster.network.slots(), self.hosts);
        self.separate(&self.victims(), &self.cluster.indexes().collect::<Vec<_>>())?;
        wait::hold(OUTAGE);
        self.separate(&[], &[])?;
        let log = self.cluster.admin.run(&json!({"prefix": "log last", "num": 1000, "level": "warn"}))?;
        let log = String::from_utf8_lossy(&log);
        ensure!(
            log.contains("other OSDs still reach it"),
            "only the monitors have lost the hosts, and log: {log}"
        );
        client.wait_for_more(10)?;
        // The ports of two failure domains return one after the other.
        for cut_off in [&hosts[1..3], &hosts[2..3], &[]] {
            self.separate(cut_off, &all)?;
            wait::hold(OUTAGE);
        }
        ensure!(self.cluster.verdicts()? == 0, "a harmless outage has failed a host");
        Ok(())
    }

    fn kill_victims(&mut self) -> Result<()> {
        let monitors =
            if self.case == Case::Site { vec![0, 1] } else { vec![self.cluster.wait_for_quorum()?] };
        let slots = [self.victims(), monitors.clone()].concat();
        self.separate(&slots, &self.cluster.network.slots())?;
        for monitor in monitors {
            self.cluster.monitors[monitor].process.stop(Signal::KILL)?;
        }
        for daemon in self.cluster.daemons.iter_mut().filter(|daemon| slots.contains(&daemon.slot)) {
            daemon.process.stop(Signal::KILL)?;
        }
        Ok(())
    }
}
