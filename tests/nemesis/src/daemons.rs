//! Ceph's OSDs, managers and MDS daemons, with their pools, the file system and stretch mode.

use std::fs;

use anyhow::{Context, Result, ensure};
use mon_interop::launcher::OSD_CAPS;
use mon_interop::outcome::RunOutcome;
use mon_interop::process::Process;
use serde_json::{Value, json};

use crate::admin::items;
use crate::cluster::{Cluster, new_process};

/// An OSD, manager or MDS.
#[derive(Debug)]
pub(crate) struct Daemon {
    pub(crate) process: Process,
    pub(crate) slot: usize,
}

/// The number of OSDs. Each site has two.
pub(crate) const OSDS: usize = 4;
/// The replicated pool, and the erasure-coded one, which a stretch cluster lacks.
pub(crate) const REPLICATED: &str = "replicated";
pub(crate) const ERASURE: &str = "erasure";
pub(crate) const FILE_SYSTEM: &str = "cephfs";

const STRETCH_RULE: &str = "rule stretch {\nid 1\ntype replicated\nstep take default\n\
    step choose firstn 0 type datacenter\nstep chooseleaf firstn 2 type host\nstep emit\n}\n";

/// Returns the site of a monitor in stretch mode, or of an OSD. The tiebreaker has site 2.
pub(crate) fn site_of(index: usize) -> usize {
    index / 2
}

impl Cluster {
    /// Starts BlueStore OSDs, two managers and two MDS daemons, and waits until they serve.
    pub(crate) fn add_daemons(&mut self) -> Result<()> {
        self.add_osds(std::array::from_fn(|id| self.osd_slot(site_of(id))))?;
        for name in ["mgr.x", "mgr.y", "mds.x", "mds.y"] {
            self.add_manager_or_mds(name, self.client_slot())?;
        }
        self.create_pools()?;
        if self.stretch {
            self.enable_stretch_mode()?;
        }
        self.wait_for_daemons()?;
        self.wait_until_clean()
    }

    /// Starts an OSD in each of these slots, without waiting for them.
    pub(crate) fn add_osds(&mut self, osds: [usize; OSDS]) -> Result<()> {
        osds.into_iter().enumerate().try_for_each(|(id, slot)| self.add_osd(id, slot))
    }

    /// Creates an OSD and starts it, without waiting for it.
    pub(crate) fn add_osd(&mut self, id: usize, slot: usize) -> Result<()> {
        let (name, uuid) = (format!("osd.{id}"), uuid::Uuid::new_v4().to_string());
        self.admin.run(&json!({"prefix": "osd new", "uuid": uuid, "id": id}))?;
        self.add_daemon(&name, slot, &OSD_CAPS)?;
        self.launcher.mkfs_osd(&name, &uuid, &["--no-mon-config"])?;
        self.start_daemon(&name)
    }

    /// Starts a manager or MDS, without waiting for it.
    pub(crate) fn add_manager_or_mds(&mut self, name: &str, slot: usize) -> Result<()> {
        let profile = format!("allow profile {}", &name[..3]);
        let caps = ["mon", &profile, "mgr", "allow profile mds", "osd", "allow *", "mds", "allow *"];
        self.add_daemon(name, slot, &caps)?;
        self.start_daemon(name)
    }

    fn add_daemon(&mut self, name: &str, slot: usize, caps: &[&str]) -> Result<()> {
        let keyring =
            self.admin.run(&json!({"prefix": "auth get-or-create", "entity": name, "caps": caps}))?;
        self.launcher.create_daemon(name, &keyring)?;
        self.daemons.push(Daemon { process: new_process(&self.folder, name.into()), slot });
        Ok(())
    }

    /// Returns the process of a daemon.
    pub(crate) fn daemon(&mut self, name: &str) -> Result<&mut Process> {
        let mut processes = self.daemons.iter_mut().map(|daemon| &mut daemon.process);
        processes.find(|process| process.name == name).with_context(|| format!("no {name} here"))
    }

    /// Starts a daemon, without waiting for it.
    pub(crate) fn start_daemon(&mut self, name: &str) -> Result<()> {
        let mut command = self.launcher.daemon(name)?;
        if let Some(id) = name.strip_prefix("osd.") {
            let site = site_of(id.parse()?);
            command.arg(format!("--crush-location=root=default datacenter=dc{site} host=h{id}"));
        }
        let daemon = self.daemons.iter_mut().find(|daemon| daemon.process.name == name);
        let Daemon { process, slot } = daemon.with_context(|| format!("no {name} here"))?;
        self.network.namespace(*slot).start(process, command)
    }

    /// Returns the pools on which `ceph_test_rados` runs.
    pub(crate) fn rados_pools(&self) -> &'static [&'static str] {
        if self.stretch { &[REPLICATED] } else { &[REPLICATED, ERASURE] }
    }

    /// Creates the pools and the file system, once the OSDs are up.
    pub(crate) fn create_pools(&mut self) -> Result<()> {
        self.wait_for("the OSDs to boot", |cluster| ensure_osds_up(&cluster.admin.json("status")?))?;
        let create = |pool: &str| json!({"prefix": "osd pool create", "pool": pool, "pg_num": 4});
        let mut commands = vec![
            json!({"prefix": "osd set-require-min-compat-client", "version": "luminous", "yes_i_really_mean_it": true}),
            create(REPLICATED),
            create("metadata"),
            create("files"),
            json!({"prefix": "fs new", "fs_name": FILE_SYSTEM, "metadata": "metadata", "data": "files"}),
        ];
        if !self.stretch {
            commands.extend([
                json!({"prefix": "osd erasure-code-profile set", "name": "small", "profile": ["k=2", "m=1"]}),
                json!({"prefix": "osd pool create", "pool": ERASURE, "pg_num": 4, "pool_type": "erasure",
                    "erasure_code_profile": "small"}),
            ]);
        }
        let enable = |pool| json!({"prefix": "osd pool application enable", "pool": pool, "app": "rados"});
        commands.extend(self.rados_pools().iter().map(enable));
        commands.iter().try_for_each(|command| self.admin.run(command).map(drop))
    }

    /// Enables stretch mode, with mon.e as the tiebreaker.
    pub(crate) fn enable_stretch_mode(&mut self) -> Result<()> {
        self.admin.run(&json!({"prefix": "mon set election_strategy", "strategy": "connectivity"}))?;
        for (index, monitor) in self.monitors.iter().enumerate() {
            let location = format!("datacenter=dc{}", site_of(index));
            self.admin
                .run(&json!({"prefix": "mon set_location", "name": monitor.name, "args": [location]}))?;
        }
        let crush = self.folder.join("crush");
        fs::write(&crush, self.admin.run(&json!({"prefix": "osd getcrushmap"}))?)?;
        let text =
            RunOutcome::run(self.launcher.ceph_root()?.tool("crushtool").arg("-d").arg(&crush), "")?.ok()?;
        let source = crush.with_extension("txt");
        // Only Ceph 16 requires the range of pool sizes.
        let sizes = if self.launcher.ceph_root()?.release == 16 { "min_size 1\nmax_size 10\n" } else { "" };
        fs::write(&source, text + &STRETCH_RULE.replace("step take", &format!("{sizes}step take")))?;
        RunOutcome::run(
            self.launcher.ceph_root()?.tool("crushtool").arg("-c").arg(&source).arg("-o").arg(&crush),
            "",
        )?
        .ok()?;
        self.admin.run_with(&json!({"prefix": "osd setcrushmap"}), &fs::read(crush)?.into())?;
        let enable = json!({"prefix": "mon enable_stretch_mode", "tiebreaker_mon": "e",
            "new_crush_rule": "stretch", "dividing_bucket": "datacenter"});
        // The election that it causes can lose the reply, and a second attempt is rejected.
        let reply = self.admin.attempt(&enable, &bytes::Bytes::new());
        self.wait_for("stretch mode", |cluster| {
            ensure!(cluster.admin.json("mon dump")?["stretch_mode"] == true, "{reply:?}");
            Ok(())
        })
    }

    /// Waits until all OSDs are up, and a manager and an MDS are active, each with a standby.
    pub(crate) fn wait_for_daemons(&mut self) -> Result<()> {
        self.wait_for("all daemons", |cluster| {
            let status = cluster.admin.json("status")?;
            ensure_osds_up(&status)?;
            let (mgrmap, fsmap) = (&status["mgrmap"], &status["fsmap"]);
            let (available, standbys) = (&mgrmap["available"], &mgrmap["num_standbys"]);
            ensure!(
                available == true && standbys == 1,
                "manager available: {available}, standbys: {standbys}"
            );
            ensure!(fsmap["by_rank"][0]["status"] == "up:active" && fsmap["up:standby"] == 1, "{fsmap}");
            Ok(())
        })
    }

    /// Waits until all PGs are clean, and stretch mode is not degraded.
    pub(crate) fn wait_until_clean(&mut self) -> Result<()> {
        self.wait_for("clean PGs", |cluster| {
            let states = &cluster.admin.json("status")?["pgmap"]["pgs_by_state"];
            let names: Vec<_> = items(states).filter_map(|state| state["state_name"].as_str()).collect();
            let is_clean = |name: &&str| name.starts_with("active+clean") && !name.contains("remapped");
            ensure!(!names.is_empty() && names.iter().all(is_clean), "{states}");
            let stretch = &cluster.admin.json("osd dump")?["stretch_mode"];
            ensure!(stretch["degraded_stretch_mode"] == 0, "{stretch}");
            Ok(())
        })
    }

    /// Waits until every object has all its copies. Otherwise the loss of an OSD may leave one unfound.
    pub(crate) fn wait_until_recovered(&mut self) -> Result<()> {
        self.wait_for("recovery to end", |cluster| {
            let states = &cluster.admin.json("status")?["pgmap"]["pgs_by_state"];
            let is_whole = |name: &str| name.starts_with("active") && !name.contains("degraded");
            ensure!(items(states).filter_map(|state| state["state_name"].as_str()).all(is_whole), "{states}");
            Ok(())
        })
    }
}

pub(crate) fn ensure_osds_up(status: &Value) -> Result<()> {
    ensure!(status["osdmap"]["num_up_osds"] == OSDS, "{}", status["osdmap"]);
    Ok(())
}
