//! Finds the monitor of this host.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use mon_daemon::startup::host::short_name;
use mon_options::{MonName, Options, opt};

use super::host;
use super::systemd::{Program, Setup, systemctl};
use super::unit::{self, Service};

/// A monitor that systemd runs from packages.
pub(super) struct Local {
    pub(super) name: String,
    pub(super) data: PathBuf,
    /// The options of Ceph's unit. They are not validated, because ceph-mon may start where moncluster does not.
    pub(super) options: Options,
    /// What its next start would use.
    pub(super) setup: Setup,
}

impl Local {
    /// Under cephadm or Rook, the error has their commands for a switch to `goal`.
    pub(super) fn find(id: Option<&str>, goal: Program) -> Result<Self, String> {
        // A container has no systemd.
        let mut names = unit_names("active,activating").map_err(|why| {
            orchestrator_advice(goal).unwrap_or_else(|| format!("this command needs systemd: {why}"))
        })?;
        if names.is_empty() {
            orchestrator_advice(goal).map_or(Ok(()), Err)?;
            let stores = entries("/var/lib/ceph/mon").filter(|data| mon_rocksdb::store_exists(data));
            names.extend(
                stores.filter_map(|data| Some(data.file_name()?.to_str()?.split_once('-')?.1.to_owned())),
            );
        }
        if names.is_empty() {
            names = unit_names("failed")?;
        }
        if !rustix::process::geteuid().is_root() {
            return Err("this command needs root".into());
        }
        let names = Vec::from_iter(names);
        let name = match (id, &names[..]) {
            (Some(id), _) => id.strip_prefix("mon.").unwrap_or(id),
            (None, [only]) => only,
            (None, []) => return Err("this host has no monitor: run the command on a monitor's host".into()),
            (None, _) => {
                return Err(format!("this host has the monitors {}: choose one with --id", names.join(", ")));
            }
        };
        let (service, _) = Service::load(&unit::folders(), name)?
            .ok_or("this host has no ceph-mon@.service: install the package ceph-mon")?;
        let arguments = service.arguments().ok_or_else(|| {
            format!("ceph-mon@{name}.service is masked, or runs another program than ceph-mon: see `systemctl cat`")
        })?;
        // ceph-mon reads none of the `MON_*` variables.
        let variable = |name: &str| {
            service.variable(name).filter(|_| goal == Program::Moncluster || !name.starts_with("MON_"))
        };
        let options = match host::parse(arguments.iter().cloned(), variable) {
            Err(why) if goal == Program::CephMon => {
                println!("warning: assuming the default options, because {why}");
                Options::new(MonName { id: name.into(), cluster: "ceph".into() })
            }
            parsed => parsed.map_err(|why| why.message)?,
        };
        let data = options.path(opt::MON_DATA).unwrap_or_default();
        if !mon_rocksdb::store_exists(&data) {
            return Err(format!("mon.{name} is not on this host: {} has no store", data.display()));
        }
        let has_own_unit = Setup::OwnUnit.is_started(name)
            || Setup::OwnUnit.is_enabled(name) && Setup::CephMon.process(name).is_none();
        let setup = match (has_own_unit, service.runs_moncluster()) {
            (true, _) => Setup::OwnUnit,
            (false, true) => Setup::DropIn,
            (false, false) => Setup::CephMon,
        };
        Ok(Self { name: name.into(), data, options, setup })
    }

    /// Returns the admin socket of the process `pid`, which its path may contain.
    pub(super) fn admin_socket(&self, pid: u32) -> Option<PathBuf> {
        self.options.clone().in_process(short_name(|_| None), pid).path(opt::ADMIN_SOCKET)
    }
}

/// Returns the monitors whose units are in one of these states.
fn unit_names(states: &str) -> Result<BTreeSet<String>, String> {
    // As in sd_booted(3). In a chroot, systemctl ignores its commands and succeeds.
    if !Path::new("/run/systemd/system").exists() {
        return Err("it is not running here".into());
    }
    let states = format!("--state={states}");
    let units = systemctl(&[
        "list-units",
        "--plain",
        "--no-legend",
        "--full",
        &states,
        "ceph-mon@*",
        "moncluster@*",
    ])?;
    Ok(units
        .lines()
        .filter_map(|line| Some(line.split_once('@')?.1.split_once(".service")?.0.into()))
        .collect())
}

fn entries(folder: impl AsRef<Path>) -> impl Iterator<Item = PathBuf> {
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn orchestrator_advice(goal: Program) -> Option<String> {
    let starts =
        |path: &Path, prefix| path.file_name().is_some_and(|it| it.to_string_lossy().starts_with(prefix));
    let is_set = |variable| std::env::var_os(variable).is_some();
    let image = if goal == Program::Moncluster { "a Ceph image with moncluster" } else { "Ceph's own image" };
    let (owner, guide, commands) = if is_set("KUBERNETES_SERVICE_HOST")
        || entries("/var/lib/rook").any(|it| starts(&it, "mon-"))
    {
        (
            "Rook",
            "rook",
            r#"kubectl -n rook-ceph patch cephcluster rook-ceph --type merge -p '{"spec":{"cephVersion":{"image":"IMAGE"}}}'"#,
        )
    } else if is_set("CONTAINER_IMAGE")
        || entries("/var/lib/ceph")
            .flat_map(entries)
            .any(|it| starts(&it, "mon.") && it.join("unit.run").exists())
    {
        ("cephadm", "cephadm", "ceph orch daemon redeploy mon.NAME --image IMAGE    # one monitor at a time")
    } else {
        return None;
    };
    Some(format!(
        "{owner} manages the monitors here, so nothing was changed. Give them {image}:\n  {commands}\n\
         The whole procedure is in docs/guides/{guide}.md, which the package installs in /usr/share/doc/moncluster"
    ))
}
