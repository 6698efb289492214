//! The daemons' part of a drill: after any recovery, the administrator does what docs/guides/backup.md says about the pause.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use mon_interop::launcher::OSD_CAPS;
use mon_interop::outcome::RunOutcome;
use moncluster_wait as wait;
use rand::seq::SliceRandom;
use serde_json::{Value, json};

use super::script::{Disaster, Order, Slip};
use super::{Drill, STALE_OSD};
use crate::admin::items;
use crate::cluster::RECOVERY_TIMEOUT;
use crate::daemons::FILE_SYSTEM;

/// How long the stale OSD is up alone. It would activate its PGs in this time, if the maps let it.
const ALONE: Duration = Duration::from_secs(10);

impl Drill {
    /// Brings all daemons back.
    pub(super) fn resume(&mut self, disaster: &Disaster) -> Result<()> {
        let osds = self.osds();
        osds.iter().try_for_each(|name| self.add_key(name))?;
        if disaster.order != Order::DaemonsFirst && !disaster.daemons_run && self.pause()?["paused"] == true {
            self.import_maps(&osds, disaster.slip)?;
            if disaster.order == Order::StaleOsdFirst {
                self.resume_with_stale_osd()?;
            }
        }
        let mut names = osds;
        if disaster.order == Order::DaemonsFirst {
            names.extend(self.servers().into_iter().map(String::from));
        }
        names.shuffle(&mut self.rng);
        names.iter().try_for_each(|name| self.ensure_started(name))?;

        let mut pause = Value::Null;
        let resumed = wait::until("the pause to end and the OSDs to be up", RECOVERY_TIMEOUT, || {
            self.cluster.check_processes(&[])?;
            pause = self.pause()?;
            let is_ahead = |osd: &&Value| osd["epoch"].as_u64() > pause["epoch"].as_u64();
            if let Some(osd) = items(&pause["waiting_for"]).find(is_ahead) {
                let name = format!("osd.{}", osd["osd"]);
                self.note(&format!("{name} is ahead: {pause}"));
                self.import_maps(std::slice::from_ref(&name), disaster.slip)?;
                self.cluster.start_daemon(&name)?;
            }
            let awaited: Vec<_> = items(&pause["waiting_for"]).map(|osd| &osd["osd"]).collect();
            if !awaited.is_empty() && awaited.iter().all(|id| self.lost_osds.contains(&format!("osd.{id}"))) {
                let resume =
                    json!({"prefix": "osd restore resume", "ids": awaited, "yes_i_really_mean_it": true});
                self.cluster.admin.run(&resume)?;
            }
            Ok((pause["paused"] == false && self.are_up(&self.osds())?).then_some(()))
        });
        resumed.with_context(|| {
            let status = |name: &String| self.osd_status(name).unwrap_or_default();
            format!(
                "the monitors report {pause}, and the OSDs {}",
                self.osds().iter().map(status).collect::<Value>()
            )
        })?;
        self.note("all OSDs are up");
        if self.file_system.is_some() {
            self.servers().iter().try_for_each(|name| self.ensure_started(name))?;
            self.wait_for_manager_and_mds()?;
        }
        Ok(())
    }

    fn pause(&self) -> Result<Value> {
        self.cluster.admin.json("osd restore status")
    }

    fn ensure_started(&mut self, name: &str) -> Result<()> {
        match self.cluster.daemon(name)?.pid() {
            Some(_) => Ok(()),
            None => self.cluster.start_daemon(name),
        }
    }

    /// Adds the key of an OSD that is newer than the monitors' store. For any other OSD this changes nothing.
    fn add_key(&mut self, name: &str) -> Result<()> {
        // It must restart: a daemon that all monitors have rejected does not try again.
        if self.cluster.admin.run(&json!({"prefix": "auth get", "entity": name})).is_err() {
            self.cluster.daemon(name)?.kill();
        }
        let keyring = Bytes::from(fs::read(self.cluster.folder.join(name).join("keyring"))?);
        self.cluster
            .admin
            .run_with(&json!({"prefix": "auth add", "entity": name, "caps": OSD_CAPS}), &keyring)
            .map(drop)
    }

    /// Stops these OSDs, and imports their maps.
    fn import_maps(&mut self, osds: &[String], slip: Option<Slip>) -> Result<()> {
        let maps = self.cluster.folder.join("maps");
        fs::create_dir(&maps)?;
        for name in osds {
            self.cluster.daemon(name)?.kill();
            let mut tool = self.cluster.launcher.ceph_root()?.tool("ceph-objectstore-tool");
            tool.args(["--no-mon-config", "--op", "update-mon-db", "--data-path"])
                .arg(self.cluster.folder.join(name));
            RunOutcome::run(tool.arg("--mon-store-path").arg(&maps), "")?.ok()?;
        }
        let monitor = wait::until("a monitor in a quorum", RECOVERY_TIMEOUT, || {
            Ok(self.cluster.indexes().find(|index| self.is_ready(*index)))
        })?;
        self.note(&self.ask_monitor(monitor, "restore-maps maps")?.ok()?);
        if slip == Some(Slip::Repeated) {
            // It may be refused, if the first import has ended the pause.
            let again = self.ask_monitor(monitor, "restore-maps maps")?;
            self.note(&(again.out + &again.err));
        }
        Ok(fs::remove_dir_all(maps)?)
    }

    /// Ends the pause without the other OSDs. Their maps have been imported, so they may return afterwards.
    fn resume_with_stale_osd(&mut self) -> Result<()> {
        self.cluster.start_daemon(STALE_OSD)?;
        let late = self.cluster.wait_for("the first OSD to report", |cluster| {
            let pause = cluster.admin.json("osd restore status")?;
            let late: Vec<_> = items(&pause["waiting_for"]).map(|osd| osd["osd"].clone()).collect();
            ensure!(late.iter().all(|id| format!("osd.{id}") != STALE_OSD), "{pause}");
            Ok(late)
        })?;
        if late.is_empty() {
            return Ok(());
        }
        self.note(&format!("resuming with {STALE_OSD} alone"));
        let admin = &self.cluster.admin;
        admin.run(&json!({"prefix": "osd restore resume", "ids": late, "yes_i_really_mean_it": true}))?;
        wait::until("the first OSD to be up", RECOVERY_TIMEOUT, || {
            Ok(self.are_up(&[STALE_OSD.into()])?.then_some(()))
        })?;
        wait::hold(ALONE);
        let who: Vec<_> = late.iter().map(|id| format!("osd.{id}")).collect();
        admin.run(&json!({"prefix": "osd unset-group", "flags": "noup", "who": who})).map(drop)
    }

    /// Returns whether these OSDs are up in the map, agree with that, and have no newer map.
    fn are_up(&self, osds: &[String]) -> Result<bool> {
        let map = self.cluster.admin.json("osd dump")?;
        Ok(osds.iter().map(|name| self.osd_status(name).unwrap_or_default()).all(|status| {
            status["state"] == "active"
                && status["newest_map"].as_u64() <= map["epoch"].as_u64()
                && items(&map["osds"]).any(|osd| osd["osd"] == status["whoami"] && osd["up"] == 1)
        }))
    }

    pub(super) fn wait_for_osds(&mut self) -> Result<()> {
        wait::until("the OSDs to be up", RECOVERY_TIMEOUT, || {
            self.cluster.check_processes(&[])?;
            Ok(self.are_up(&self.osds())?.then_some(()))
        })
    }

    /// Resumes the file system if health asks for that.
    pub(super) fn wait_for_manager_and_mds(&mut self) -> Result<()> {
        let ranks = self.servers().len() - 1;
        self.cluster.wait_for("the manager and the MDS", |cluster| {
            let status = cluster.admin.json("status")?;
            if status["health"]["checks"]["FS_RESTORE_PAUSED"].is_object() {
                cluster.admin.run(&json!({"prefix": "fs restore resume", "fs_name": FILE_SYSTEM, "ranks": ranks, "yes_i_really_mean_it": true}))?;
            }
            let (mgrmap, fsmap) = (&status["mgrmap"], &status["fsmap"]);
            let active = items(&fsmap["by_rank"]).filter(|rank| rank["status"] == "up:active").count();
            ensure!(mgrmap["available"] == true && fsmap["in"] == active && fsmap["max"] == active, "{mgrmap} {fsmap}");
            Ok(())
        })
    }
}
