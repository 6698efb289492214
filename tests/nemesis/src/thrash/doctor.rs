//! A blind test of `mon doctor`: it is not told which OSD has which fault, or whether any has. Clients flood a replicated and an
//! erasure-coded pool on BlueStore, while PGs are backfilled.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::recorder::Recorder;
use crate::cluster::{Cluster, Kind, Plan, RECOVERY_TIMEOUT};
use crate::daemons::{ERASURE, OSDS, REPLICATED, ensure_osds_up};
use crate::disk::{Disk, FileSystem};
use crate::member::HTTP_PORT;

/// With short PG logs, a PG that moves needs a backfill.
const SETTINGS: &str = "cluster network = 10.4.1.0/24\nosd min pg log entries = 12\nosd max pg log entries = 12\nosd pg log trim min = 1";
/// From the fault until the administrator asks.
const NOTICED_AFTER: Duration = Duration::from_secs(2);
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// A slow disk is frozen for this long, again and again.
const SLOW_WRITE: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy)]
enum Fault {
    HungDisk,
    SlowDisk,
    FrozenOsd,
    ClusterNetwork,
}

struct Lab {
    flood: Recorder,
    cluster: Cluster,
    hosts: [usize; OSDS],
    disks: Vec<Disk>,
}

/// Runs `faults` rounds with a fault, and as many without.
pub(super) fn run(plan: Plan<'_>, faults: usize, seed: u64) -> Result<()> {
    let (mut lab, mut rng) = (Lab::create(plan)?, ChaCha12Rng::seed_from_u64(seed));
    let (mut named, mut wrong) = (0, 0);
    for round in 0..2 * faults {
        let all = [Fault::HungDisk, Fault::SlowDisk, Fault::FrozenOsd, Fault::ClusterNetwork];
        let (fault, victim) =
            ((round % 2 == 1).then(|| all[rng.random_range(0..all.len())]), rng.random_range(0..OSDS));
        let weight = [0.5, 1.0][rng.random_range(0..2)];
        lab.cluster
            .admin
            .run(&json!({"prefix": "osd reweight", "id": rng.random_range(0..OSDS), "weight": weight}))?;
        lab.wait_for_io()?;
        let report = lab.diagnose_during(fault, victim)?;
        let is_right = fault.is_some() && report["osds"] == json!([victim]);
        named += usize::from(is_right);
        wrong += usize::from(!is_right && report["osds"] != json!([]));
        let what = fault.map_or_else(|| "no fault".into(), |fault| format!("{fault:?} at osd.{victim}"));
        println!("    {what}: {}", report["detail"]);
    }
    println!("    {named} of {faults} culprits were named, and a healthy OSD was blamed {wrong} times");
    ensure!(wrong == 0 && named * 10 >= faults * 9, "the diagnosis is not reliable");
    Ok(())
}

impl Lab {
    fn create(plan: Plan<'_>) -> Result<Self> {
        let mut cluster = Cluster::create(plan, 4, Kind::Moncluster, SETTINGS)?;
        let (mut hosts, mut disks) = ([0; OSDS], Vec::new());
        for (id, host) in hosts.iter_mut().enumerate() {
            *host = cluster.network.add()?;
            cluster.network.namespace(*host).shell(&format!("ip address add 10.4.1.{host}/24 dev eth0"))?;
            disks.push(Disk::create(&cluster.folder.join(format!("osd.{id}")), FileSystem::Large)?);
        }
        cluster.add_osds(hosts)?;
        cluster.wait_for("the OSDs to boot", |cluster| ensure_osds_up(&cluster.admin.json("status")?))?;
        for command in [
            json!({"prefix": "osd pool create", "pool": REPLICATED, "pg_num": 16}),
            json!({"prefix": "osd erasure-code-profile set", "name": "small", "profile": ["k=2", "m=1"]}),
            json!({"prefix": "osd pool create", "pool": ERASURE, "pg_num": 16, "pool_type": "erasure", "erasure_code_profile": "small"}),
        ] {
            cluster.admin.run(&command)?;
        }
        let flood = Recorder::start(&cluster, cluster.client_slot(), &["flood", REPLICATED, ERASURE])?;
        Ok(Self { flood, cluster, hosts, disks })
    }

    /// Waits until all OSDs are up, and the clients have nearly no write in flight.
    fn wait_for_io(&mut self) -> Result<()> {
        self.cluster.wait_for("all OSDs", |cluster| ensure_osds_up(&cluster.admin.json("status")?))?;
        self.flood.wait_for_more(20)?;
        wait::until("the writes to complete", RECOVERY_TIMEOUT, || {
            Ok(self.flood.records()?.pop().filter(|last| last.1 < 5))
        })?;
        Ok(())
    }

    fn diagnose_during(&mut self, fault: Option<Fault>, victim: usize) -> Result<Value> {
        let name = format!("osd.{victim}");
        match fault {
            None => self.diagnose(),
            Some(Fault::HungDisk) => self.disks[victim].freeze().and_then(|_frozen| self.diagnose()),
            Some(Fault::SlowDisk) => {
                let (slow, report) = (self.disks[victim].slow(SLOW_WRITE), self.diagnose());
                slow.end().and(report)
            }
            Some(Fault::FrozenOsd) => {
                self.cluster.daemon(&name)?.signal(Signal::STOP)?;
                let report = self.diagnose();
                self.cluster.daemon(&name)?.signal(Signal::CONT).and(report)
            }
            Some(Fault::ClusterNetwork) => {
                let host = self.cluster.network.namespace(self.hosts[victim]);
                host.shell("iptables -A INPUT -i eth0 -s 10.4.1.0/24 -j DROP; iptables -A OUTPUT -o eth0 -d 10.4.1.0/24 -j DROP")?;
                let report = self.diagnose();
                host.shell("iptables -F").and(report)
            }
        }
    }

    fn diagnose(&self) -> Result<Value> {
        self.flood.burst()?;
        wait::hold(NOTICED_AFTER);
        let mut doctor = Command::new(&self.cluster.launcher.binary);
        doctor.args(["doctor", "-o", "json", "--url", &format!("http://127.0.0.1:{HTTP_PORT}")]);
        let start = Instant::now();
        let output =
            self.cluster.network.namespace(self.cluster.monitors[0].slot).run(move || doctor.output())??;
        ensure!(start.elapsed() < ANSWER_MAX, "mon doctor took {:.1?}", start.elapsed());
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        Ok(serde_json::from_slice::<Value>(&output.stdout).context(errors)?["stall"].take())
    }
}
