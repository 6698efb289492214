//! The disaster drill: a cluster ages, loses monitor stores, and is recovered by docs/guides/backup.md and recovery.md,
//! with an administrator's mistakes. It passes if all acknowledged data is readable, and the cluster lives on.

mod life;
mod recover;
mod resume;
mod script;
mod stores;

use std::fs;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use mon_interop::outcome::RunOutcome;
use rand::SeedableRng;
use rand_chacha::ChaCha12Rng;
use serde_json::{Value, json};

use self::script::{Damage, Disaster, Ranks, Recovery, Script};
use super::verify;
use crate::admin;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::FILE_SYSTEM;

/// Full OSD maps are pruned early. One OSD can serve a PG alone, so a stale one does harm if the monitors let it.
const SETTINGS: &str = "\
    mon min osdmap epochs = 20\n\
    mon osdmap full prune min = 30\n\
    mon osdmap full prune txsize = 30\n\
    paxos service trim min = 5\n\
    osd beacon report interval = 10\n\
    osd pool default size = 2\n\
    osd pool default min size = 1\n\
    osd pool default read lease ratio = 0.3\n\
    mon osd down out interval = 0\n\
    mon client hunt interval max multiple = 1\n\
    [osd]\n\
    debug monc = 10\n";

/// The number of OSD map epochs by which the cluster ages before each disaster.
const EPOCHS: u64 = 80;
/// The OSD that misses writes. It is always the same, so that no object depends on it.
const STALE_OSD: &str = "osd.1";
const MANAGER: &str = "mgr.x";
const MDS_DAEMONS: [&str; 2] = ["mds.x", "mds.y"];
const TIMEOUT_S: u32 = 400;

struct Drill {
    cluster: Cluster,
    /// Decides the details that the script leaves open.
    rng: ChaCha12Rng,
    started: Instant,
    file_system: Option<Ranks>,
    /// The OSDs of a lost site, which return only after the recovery.
    lost_osds: Vec<String>,
    /// The keys that the monitors must have. A recovery may lose only those that are newer than its source.
    keys: Vec<Key>,
    /// Oldest first.
    backups: Vec<Backup>,
    /// The number of calls of `write`.
    generation: u32,
}

/// The name of a cephx user and of a config-key, with the secret that both hold.
type Key = (String, String);

#[derive(Clone)]
struct Backup {
    path: String,
    keys: Vec<Key>,
}

pub(super) fn run(plan: Plan<'_>, seed: u64) -> Result<()> {
    let mut rng = ChaCha12Rng::seed_from_u64(seed);
    let Script { file_system, is_stretched, ceph_mons, disasters } = Script::draw(&mut rng);
    let plan = if is_stretched { Plan { size: 5, stretch: true, ..plan } } else { plan };
    let cluster = Cluster::create(plan, 1, Kind::Moncluster, SETTINGS)?;
    let (lost_osds, keys, backups) = Default::default();
    let started = Instant::now();
    let mut drill = Drill { cluster, rng, started, file_system, lost_osds, keys, backups, generation: 0 };
    drill.note(&format!("ranks: {file_system:?}, stretch mode: {is_stretched}"));
    drill.populate(&ceph_mons).context("before the first disaster")?;
    for (number, disaster) in (1..).zip(&disasters) {
        drill.note(&format!("disaster {number} of {}: {disaster:?}", disasters.len()));
        drill.survive(disaster).with_context(|| format!("disaster {number}, {:?}", disaster.recovery))?;
    }
    verify::check_logs(&drill.cluster)?;
    drill.cluster.compare_stores()
}

impl Drill {
    fn populate(&mut self, ceph_mons: &[usize]) -> Result<()> {
        (0..if self.cluster.stretch { 4 } else { 2 }).try_for_each(|_| self.add_osd())?;
        self.wait_for_osds()?;
        if self.cluster.stretch {
            // Later pools get the rule of this one.
            self.cluster.admin.run(&json!({"prefix": "osd pool create", "pool": "first", "pg_num": 1}))?;
            self.cluster.enable_stretch_mode()?;
        }
        if let Some(ranks) = self.file_system {
            self.create_file_system(ranks)?;
        }
        ceph_mons.iter().try_for_each(|index| self.switch(*index))?;
        self.write()?;
        self.back_up(0)
    }

    fn create_file_system(&mut self, ranks: Ranks) -> Result<()> {
        let (servers, cluster) = (self.servers(), &mut self.cluster);
        for pool in ["metadata", "files"] {
            cluster.admin.run(&json!({"prefix": "osd pool create", "pool": pool, "pg_num": 1}))?;
        }
        cluster.admin.run(
            &json!({"prefix": "fs new", "fs_name": FILE_SYSTEM, "metadata": "metadata", "data": "files"}),
        )?;
        servers.iter().try_for_each(|name| cluster.add_manager_or_mds(name, cluster.client_slot()))?;
        let counts: &[&str] = match ranks {
            Ranks::One => &["1"],
            Ranks::Two => &["2"],
            Ranks::OneOfTwo => &["2", "1"],
        };
        counts.iter().try_for_each(|count| {
            let set = json!({"prefix": "fs set", "fs_name": FILE_SYSTEM, "var": "max_mds", "val": count});
            self.cluster.admin.run(&set)?;
            self.wait_for_manager_and_mds()
        })
    }

    /// Returns the names of the manager and of the MDS daemons, one for each rank that has ever run.
    fn servers(&self) -> Vec<&'static str> {
        let Some(ranks) = self.file_system else { return Vec::new() };
        [&[MANAGER], &MDS_DAEMONS[..if ranks == Ranks::One { 1 } else { 2 }]].concat()
    }

    fn survive(&mut self, disaster: &Disaster) -> Result<()> {
        self.rng = ChaCha12Rng::seed_from_u64(disaster.seed);
        if disaster.trial_restore {
            self.restore_on_spares().context("a trial restore beside the running cluster")?;
        }
        let survivors_keys = self.age(disaster)?;
        let epoch = self.osd_status("osd.0")?["newest_map"].clone();
        let modified = self.modified(&epoch)?;
        self.keys = survivors_keys;
        let oldest = self.oldest_epoch()?;
        let monmap_epoch = self.cluster.admin.json("mon dump")?["epoch"].take();

        self.recover(disaster)?;
        // Without a manager, no map is trimmed.
        let is_all_readable =
            !matches!(disaster.recovery, Recovery::Salvage(Damage::TruncatedWal | Damage::WrongByte));
        let has_lost_maps = is_all_readable && self.file_system.is_none() && self.oldest_epoch()? > oldest;
        self.resume(disaster)?;
        // A monitor that was left running may have supplied its store. It then goes on with its own range of client IDs.
        let is_recovered = self.cluster.admin.json("mon dump")?["epoch"] != monmap_epoch;
        self.data(if is_recovered { "check_recovery" } else { "check" })?;
        ensure!(!has_lost_maps, "the recovery has discarded readable OSD maps, from epoch {oldest} on");
        if Some(self.oldest_epoch()?) <= epoch.as_u64() {
            ensure!(self.modified(&epoch)? == modified, "OSD map epoch {epoch} was issued twice");
        }
        self.write().context("on the recovered monitors")?;
        self.complete_quorum()?;
        self.return_lost_osds()?;
        self.check_keys()?;
        self.live_on()?;
        let checked = self.data("check")?;
        self.note(checked.trim());
        self.cluster.check_processes(&[])
    }

    /// Makes the cluster newer than its backups. Returns the keys that the survivor has.
    fn age(&mut self, disaster: &Disaster) -> Result<Vec<Key>> {
        if disaster.new_backup {
            self.back_up(disaster.survivor)?;
        }
        let mut survivors_keys = None;
        if disaster.recovery == (Recovery::Shrink { is_stale: true }) {
            // With a ceph-mon in the quorum, a commit already needs every member.
            if !self.cluster.kinds().contains(&Kind::CephMon) {
                self.cluster.wait_until_settled()?;
            }
            self.stop_monitor(disaster.survivor)?;
            survivors_keys = Some(self.keys.clone());
        }
        if disaster.new_osd {
            self.add_osd()?;
            self.wait_for_osds()?;
        }
        if disaster.stale_osd {
            self.cluster.daemon(STALE_OSD)?.kill();
            self.cluster.admin.run(&json!({"prefix": "osd down", "ids": [STALE_OSD]}))?;
        }
        self.write()?;
        let toggle =
            |n| json!({"prefix": if n % 2 == 0 { "osd set" } else { "osd unset" }, "key": "noscrub"});
        self.cluster.admin.run_all((0..EPOCHS).map(toggle), 1)?;
        self.cluster.wait_for("OSD maps to be pruned or trimmed", |cluster| {
            let report = cluster.admin.json("report")?;
            let epoch = |value: &Value| value.as_u64().unwrap_or(0);
            let reached = epoch(&report["osdmap_manifest"]["last_pinned"])
                .max(epoch(&report["osdmap_first_committed"]));
            ensure!(
                reached + EPOCHS * 3 / 4 > epoch(&report["osdmap_last_committed"]),
                "only up to epoch {reached}"
            );
            Ok(())
        })?;
        self.write()?;
        Ok(survivors_keys.unwrap_or_else(|| self.keys.clone()))
    }

    fn add_osd(&mut self) -> Result<()> {
        let id = self.osds().len();
        self.cluster.add_osd(id, self.cluster.osd_slot(id % 2))
    }

    fn osds(&self) -> Vec<String> {
        let names = self.cluster.daemons.iter().map(|daemon| &daemon.process.name);
        names.filter(|name| name.starts_with("osd.") && !self.lost_osds.contains(name)).cloned().collect()
    }

    fn osd_status(&self, name: &str) -> Result<Value> {
        let socket = self.cluster.folder.join(format!("{name}.asok"));
        let mut status: Value =
            serde_json::from_slice(&admin::ask(&socket, &json!({"prefix": "status", "format": "json"}))?)?;
        // Ceph 20 prints the epoch as a string.
        if let Some(text) = status["newest_map"].as_str() {
            status["newest_map"] = text.parse::<u64>()?.into();
        }
        Ok(status)
    }

    fn oldest_epoch(&self) -> Result<u64> {
        self.cluster.admin.json("report")?["osdmap_first_committed"].as_u64().context("no first epoch")
    }

    /// Returns the time at which an OSD map was created.
    fn modified(&self, epoch: &Value) -> Result<Value> {
        let map = self.cluster.admin.run(&json!({"prefix": "osd dump", "epoch": epoch, "format": "json"}))?;
        Ok(serde_json::from_slice::<Value>(&map)?["modified"].take())
    }

    /// Creates keys, a pool, snapshots, objects and a file, with new clients.
    fn write(&mut self) -> Result<()> {
        self.generation += 1;
        let (name, admin) = (format!("client.drill{}", self.generation), &self.cluster.admin);
        let secret = admin.run(&json!({"prefix": "auth get-or-create-key", "entity": name}))?;
        let secret = String::from_utf8_lossy(&secret).trim().to_owned();
        admin.run(&json!({"prefix": "config-key set", "key": name, "val": secret}))?;
        self.keys.push((name, secret));
        self.data("write").map(drop)
    }

    fn check_keys(&self) -> Result<()> {
        for (name, secret) in &self.keys {
            for get in [
                json!({"prefix": "auth get-key", "entity": name}),
                json!({"prefix": "config-key get", "key": name}),
            ] {
                ensure!(
                    self.cluster.admin.run(&get)?.trim_ascii() == secret.as_bytes(),
                    "{get}: another value"
                );
            }
        }
        Ok(())
    }

    /// Runs a function of `drill/data.py`.
    fn data(&self, function: &str) -> Result<String> {
        let script = self.cluster.folder.join("data.py");
        fs::write(&script, include_str!("drill/data.py"))?;
        let mut python = self.cluster.launcher.ceph_root()?.tool_within(TIMEOUT_S, "python3");
        python
            .arg(script)
            .args([function, &self.generation.to_string()])
            .args(self.file_system.map(|_| "cephfs"));
        self.run_on(self.cluster.client_slot(), python)?.ok().with_context(|| self.ops_in_flight())
    }

    /// Returns what the OSDs' operations wait for, which their logs do not show.
    fn ops_in_flight(&self) -> String {
        let of_osd = |name: &String| {
            let socket = self.cluster.folder.join(format!("{name}.asok"));
            let ops = admin::ask(&socket, &json!({"prefix": "dump_ops_in_flight", "format": "json"}));
            format!("{name} has in flight: {}", String::from_utf8_lossy(&ops.unwrap_or_default()))
        };
        self.osds().iter().map(of_osd).collect::<Vec<_>>().join("; ")
    }

    /// Takes a backup on this monitor, or on another if it runs ceph-mon.
    fn back_up(&mut self, preferred: usize) -> Result<()> {
        let (kinds, mut candidates) =
            (self.cluster.kinds(), [preferred].into_iter().chain(self.cluster.indexes()));
        let monitor = candidates.find(|index| kinds[*index] == Kind::Moncluster).context("no moncluster")?;
        let taken = self.ask_monitor(monitor, "backup --to backups -o json")?.json()?;
        let path = taken["path"].as_str().context("no path")?.to_owned();
        self.backups.push(Backup { path, keys: self.keys.clone() });
        Ok(())
    }

    /// Runs a client command of `mon` on a monitor's host.
    fn ask_monitor(&self, index: usize, line: &str) -> Result<RunOutcome> {
        let monitor = &self.cluster.monitors[index];
        self.run_on(
            monitor.slot,
            self.mon(&format!("{line} --run-dir . --mon {}", monitor.name), TIMEOUT_S.into()),
        )
    }

    /// Builds a command of `mon` that runs in the cluster's directory, and gets SIGKILL after `seconds`.
    fn mon(&self, line: &str, seconds: f64) -> Command {
        let mut command = Command::new("timeout");
        command
            .args(["--foreground", "-s", "KILL", &format!("{seconds:.3}")])
            .arg(&self.cluster.launcher.binary);
        command.args(line.split_whitespace()).current_dir(&self.cluster.folder);
        command
    }

    fn run_on(&self, slot: usize, mut command: Command) -> Result<RunOutcome> {
        self.cluster.network.namespace(slot).run(move || RunOutcome::run(&mut command, ""))?
    }

    fn note(&self, text: &str) {
        println!(
            "    {:>4} s: {}",
            self.started.elapsed().as_secs(),
            text.trim().replace('\n', "\n            ")
        );
    }
}
