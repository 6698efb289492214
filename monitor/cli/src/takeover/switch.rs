//! `mon takeover` and `mon rollback`: switch this host's monitor to the other program, on the same store.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;
use mon_client::Target;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::private_copy::private_directory;
use mon_daemon::offline::rehearsal::{self, Trial};
use mon_daemon::startup::release;
use serde_json::Value;

use super::local::Local;
use super::quorum::{self, Claim, Quorum};
use super::systemd::{self, Program, Setup, Watchdog};
use super::way_back::{self, CephMon};
use super::{ClusterArgs, Report, rehearse, running};
use crate::dev::admin_socket;

#[derive(Debug, Args)]
pub(crate) struct SwitchArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Name of the monitor, without `mon.`, if this host has several
    #[arg(long, short = 'i', value_name = "NAME")]
    id: Option<String>,
    /// Run the checks that need no restart, and print the steps
    #[arg(long)]
    dry_run: bool,
    /// Seconds after which a monitor that has not joined the quorum is switched back; a store sync does not count
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u32).range(10..))]
    timeout: u32,
    /// Neither keep a copy of the store nor rehearse, for example when the disk has no room for copies
    #[arg(long)]
    skip_rehearsal: bool,
    /// Stop the monitor although the quorum cannot spare it, or roll back although there is no quorum
    #[arg(long)]
    yes_i_really_mean_it: bool,
}

/// The monitor must stay in the quorum for this long. A ceph-mon notices only after 10 s that its leader has dropped it.
const STABLE_TIME: Duration = Duration::from_secs(12);
const SOCKET_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// systemd reports a unit as started before it has run the program.
const EXEC_TIME: Duration = Duration::from_secs(5);

struct Switch<'a> {
    args: &'a SwitchArgs,
    local: &'a Local,
    name: &'a str,
    goal: Program,
    quorum: Quorum,
}

pub(crate) fn switch(args: SwitchArgs, goal: Program) -> Result<Exit, Failed> {
    run(args, goal).map(|()| Exit::Success).map_err(|why| Failed::new(Exit::Failure, why))
}

fn run(mut args: SwitchArgs, goal: Program) -> Result<(), String> {
    let _lock =
        (!args.dry_run && rustix::process::geteuid().is_root()).then(systemd::lock_host).transpose()?;
    let local = &Local::find(args.id.as_deref(), goal)?;
    let (name, cluster) = (&local.settings.name, &mut args.cluster);
    let conf = cluster
        .conf
        .get_or_insert_with(|| format!("/etc/ceph/{}.conf", local.settings.options.who().cluster).into());
    let target = Target::from_conf(conf, cluster.name.clone(), cluster.keyring.as_deref());
    let quorum = Quorum::new(target.map_err(|error| error.to_string())?)?;
    let switch = Switch { args: &args, local, name, goal, quorum };
    match switch.running() {
        Some(program) => println!("mon.{name} runs {program}, under {}", local.setup.unit(name)),
        None => println!("mon.{name} is not running"),
    }
    let unchanged = |why| format!("{why}; nothing was changed");
    if switch.running() == Some(goal) {
        switch.confirm()?;
    } else if args.dry_run {
        switch.check().map_err(unchanged)?;
        switch.print_steps();
    } else {
        let has_quorum = switch.check().map_err(unchanged)?;
        let _claim = has_quorum.then(|| switch.take_turn()).transpose().map_err(unchanged)?;
        switch.perform(has_quorum)?;
        if !has_quorum {
            println!(
                "Next: run `mon rollback` on the other monitors' hosts, unless `ceph -s` shows a quorum now."
            );
            return Ok(());
        }
    }
    switch.print_monitors()
}

impl Switch<'_> {
    fn running(&self) -> Option<Program> {
        Some(self.local.setup.process(self.name)?.1)
    }

    fn command(&self) -> &'static str {
        if self.goal == Program::Moncluster { "takeover" } else { "rollback" }
    }

    /// Returns the setup to switch to, and the one to fall back to.
    fn setups(&self) -> (Setup, Setup) {
        let moncluster = if self.local.setup == Setup::OwnUnit { Setup::OwnUnit } else { Setup::DropIn };
        if self.goal == Program::Moncluster {
            (moncluster, Setup::CephMon)
        } else {
            (Setup::CephMon, moncluster)
        }
    }

    fn ceph_mon(&self) -> Result<CephMon, String> {
        let data = &self.local.settings.data;
        let release = release::read_file(data).unwrap_or_else(|| {
            println!(
                "not checked: whether ceph-mon is new enough, because {}/min_mon_release is unreadable",
                data.display()
            );
            Default::default()
        });
        CephMon::find(release.0)
    }

    /// Completes a switch whose program runs already.
    fn confirm(&self) -> Result<(), String> {
        let setup = self.setups().0;
        if self.args.dry_run {
            return Ok(());
        }
        if setup != self.local.setup || setup != Setup::OwnUnit && Setup::OwnUnit.is_enabled(self.name) {
            println!("changing its unit, so that it also runs {} after a restart", self.goal);
            setup.install(self.name)?;
        }
        self.wait(setup, true)
    }

    /// Runs the checks that need no restart. Returns whether the cluster has a quorum.
    fn check(&self) -> Result<bool, String> {
        let Self { args, name, .. } = *self;
        self.ceph_mon()
            .map_err(|why| format!("{why}, so there is no way back: install the cluster's release"))?;
        if !args.skip_rehearsal {
            way_back::check_isolation().map_err(|why| {
                format!("cannot rehearse, because {why}: correct that, or pass --skip-rehearsal")
            })?;
        }
        if self.local.setup == Setup::DropIn && !systemd::link(name).exists() {
            return Err(format!(
                "ceph-mon@{name}.service has an ExecStart of its own for moncluster: edit the file that `systemctl cat` shows"
            ));
        }
        println!("checking the cluster");
        let status = match self.quorum.query("quorum_status") {
            Err(why) if self.goal == Program::CephMon && !args.dry_run => {
                return if self.running().is_none() {
                    Ok(false)
                } else {
                    self.insist(Err(why)).map(|()| false)
                };
            }
            status => status?,
        };
        let own_fsid = self.local.settings.fsid.map(|fsid| fsid.to_string());
        if quorum::members(&status).iter().all(|it| it.0 != name)
            || own_fsid.is_some_and(|fsid| status["monmap"]["fsid"] != *fsid)
        {
            return Err(format!(
                "mon.{name} of this host is not in the monmap of cluster {}",
                status["monmap"]["fsid"]
            ));
        }
        if args.dry_run {
            self.check_spare(&status)?;
        }
        if self.goal == Program::Moncluster { self.check_takeover() } else { self.check_rollback() }
            .map(|()| true)
    }

    fn check_takeover(&self) -> Result<(), String> {
        if let Some(missing) =
            ["/usr/bin/mon", systemd::DROP_IN].into_iter().find(|it| !Path::new(it).exists())
        {
            return Err(format!("{missing} is missing: install the package moncluster"));
        }
        let mut report = Report::default();
        running::run(&self.args.cluster, false, &mut report).map_err(|why| why.message)?;
        report.conclude()
    }

    fn check_rollback(&self) -> Result<(), String> {
        let health = self.quorum.query("health")?;
        if ["OSDMAP_RESTORE_PAUSED", "FS_RESTORE_PAUSED"]
            .iter()
            .any(|check| health["checks"].get(check).is_some())
        {
            return Err("the cluster is paused after a recovery, which ceph-mon would ignore: see `ceph health detail`".into());
        }
        // ceph-mon does not know this command.
        match self
            .quorum
            .query("mon learner ls")
            .unwrap_or_default()
            .as_array()
            .is_some_and(|all| !all.is_empty())
        {
            true => {
                Err("ceph-mon can neither serve nor remove learners: run `mon member remove-learner` first"
                    .into())
            }
            false => Ok(()),
        }
    }

    fn insist(&self, verdict: Result<(), String>) -> Result<(), String> {
        match verdict {
            Err(why) if self.args.yes_i_really_mean_it => println!("warning: {why}"),
            Err(why) => return Err(format!("{why}; to switch anyway, pass --yes-i-really-mean-it")),
            Ok(()) => {}
        }
        Ok(())
    }

    fn check_spare(&self, status: &Value) -> Result<(), String> {
        self.insist(quorum::check_spare(status, self.name))?;
        let socket = self.local.settings.process.admin_socket.as_deref();
        let reply = socket
            .and_then(|it| admin_socket::query_bytes(it, "connection scores dump", SOCKET_TIMEOUT).ok());
        match reply.as_deref().map(String::from_utf8_lossy).filter(|it| it.contains("\"reports\"")) {
            Some(scores) => self.insist(quorum::check_links(status, self.name, &scores))?,
            None => println!(
                "not checked: whether the other monitors reach each other, because this one reports no connection scores"
            ),
        }
        Ok(())
    }

    fn take_turn(&self) -> Result<Claim<'_>, String> {
        let (claim, status) = self.quorum.take_turn(self.name)?;
        self.check_spare(&status).map(|()| claim)
    }

    fn print_steps(&self) {
        let rehearsal = if self.args.skip_rehearsal { "" } else { " keep a copy of the store, rehearse," };
        let [old, new] = [self.local.setup, self.setups().0].map(|setup| setup.unit(self.name));
        println!("would stop {old},{rehearsal} and start {} under {new}; nothing was changed", self.goal);
    }

    fn perform(&self, has_quorum: bool) -> Result<(), String> {
        let (name, (setup, fallback)) = (self.name, self.setups());
        let copy = private_directory("mon-rehearsal-").map_err(|why| why.message)?;
        let watchdog = Watchdog::arm(name, setup, fallback, copy.path())?;
        println!("stopping mon.{name}");
        self.local.setup.stop(name)?;
        let rehearsed = if self.args.skip_rehearsal {
            Ok(())
        } else {
            self.keep_copy().and_then(|()| self.rehearse(copy.path()))
        };
        drop(copy);
        let Err(why) = rehearsed.and_then(|()| self.start(setup, has_quorum)) else {
            return watchdog.disarm();
        };
        println!("failed: {why}");
        // The current store, because the monitor may have voted since the copy was made.
        let back = setup.stop(name).and_then(|()| self.start(fallback, has_quorum));
        watchdog.disarm()?;
        Err(match back {
            Ok(()) => format!(
                "the {} has failed, and mon.{name} runs {} again: {why}",
                self.command(),
                fallback.program()
            ),
            Err(second) => format!("the {} has failed, and so has switching back: {second}", self.command()),
        })
    }

    fn keep_copy(&self) -> Result<(), String> {
        let data = &self.local.settings.data;
        let kept = data.join(format!("before-{}", self.command()));
        let partial = kept.with_extension("partial");
        println!("copying the store to {}", kept.display());
        let remove = |folder: &Path| if folder.exists() { fs::remove_dir_all(folder) } else { Ok(()) };
        let copy = || -> Result<(), Box<dyn std::error::Error>> {
            remove(&partial).and_then(|()| DirBuilder::new().mode(0o700).create(&partial))?;
            rehearsal::copy_data(data, &partial)?;
            rustix::fs::syncfs(fs::File::open(&partial)?)?;
            Ok(remove(&kept).and_then(|()| fs::rename(&partial, &kept))?)
        };
        copy().map_err(|why| {
            let _best_effort = remove(&partial);
            format!("cannot keep a copy of the store, which --skip-rehearsal would omit: {why}")
        })
    }

    fn rehearse(&self, copy: &Path) -> Result<(), String> {
        let (settings, mut report) = (&self.local.settings, Report::default());
        println!("rehearsing on a private copy");
        let failed = |why: Failed| format!("the rehearsal has failed: {why}");
        rehearse::copy_store(&settings.data, copy).map_err(|why| why.message)?;
        if self.goal == Program::Moncluster {
            rehearse::rehearse(&self.args.cluster, Some(self.name), &settings.data, copy, &mut report)
                .map_err(failed)?;
        } else {
            let (settings, store) = rehearsal::open(settings, copy).map_err(failed)?;
            Trial::start(&settings, &*store)?;
            drop(store);
            report.checked(self.ceph_mon()?.run_on(copy)?);
        }
        report.conclude()
    }

    fn start(&self, setup: Setup, has_quorum: bool) -> Result<(), String> {
        println!("starting {} under {}", setup.program(), setup.unit(self.name));
        setup.install(self.name)?;
        setup.start(self.name)?;
        self.wait(setup, has_quorum)
    }

    /// Returns the local monitor's own view of its state, if it answers.
    fn state(&self) -> Option<String> {
        let socket = self.local.settings.process.admin_socket.as_deref()?;
        Some(admin_socket::query(socket, "mon_status", SOCKET_TIMEOUT).ok()?["state"].as_str()?.into())
    }

    fn is_in_quorum(&self) -> bool {
        self.quorum
            .query("quorum_status")
            .is_ok_and(|status| quorum::members(&status).contains(&(self.name, true)))
    }

    /// Waits until one process of the setup's program has stayed in the quorum, or without one has kept running.
    fn wait(&self, setup: Setup, has_quorum: bool) -> Result<(), String> {
        let (name, program, start) = (self.name, setup.program(), Instant::now());
        let logs = format!("see `journalctl -u {}` and the monitor's log", setup.unit(name));
        let (mut first, mut last_state, mut joined, mut progress) = (None, String::new(), None, start);
        loop {
            match setup.process(name) {
                Some((_, other)) if other != program => {
                    return Err(format!("{} runs {other}: see `systemctl cat`", setup.unit(name)));
                }
                Some((pid, _)) if *first.get_or_insert_with(|| pid.clone()) == pid => {}
                None if first.is_none() && start.elapsed() < EXEC_TIME => {}
                Some(_) | None => return Err(format!("{program} has exited: {logs}")),
            }
            let state = self.state().unwrap_or_default();
            if state != last_state && !state.is_empty() {
                println!("mon.{name} is {state}");
            }
            if state == "synchronizing" {
                progress = Instant::now();
            }
            let has_socket = self.local.settings.process.admin_socket.is_some();
            let is_in = !has_quorum
                || (!has_socket || ["leader", "peon"].contains(&state.as_str())) && self.is_in_quorum();
            joined = is_in.then(|| joined.unwrap_or_else(Instant::now));
            if joined.is_some_and(|since| since.elapsed() >= STABLE_TIME) {
                return Ok(());
            }
            if !is_in && progress.elapsed().as_secs() >= self.args.timeout.into() {
                return Err(format!(
                    "{program} has not joined the quorum within {} s: {logs}",
                    self.args.timeout
                ));
            }
            last_state = state;
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn print_monitors(&self) -> Result<(), String> {
        let (status, metadata) = (self.quorum.query("quorum_status")?, self.quorum.query("mon metadata")?);
        let (mut table, mut left) =
            (crate::ctl::table(["MONITOR", "HOST", "PROGRAM", "IN QUORUM"]), Vec::new());
        for (name, is_in) in quorum::members(&status) {
            let about = metadata
                .as_array()
                .into_iter()
                .flatten()
                .find(|it| it["name"] == name)
                .unwrap_or(&Value::Null);
            let packaged = || about["ceph_version"].as_str()?.split_once("(moncluster-")?.1.split(')').next();
            let (program, version) = match about["moncluster_version"].as_str().or_else(packaged) {
                Some(version) => (Program::Moncluster, Some(version)),
                None => (Program::CephMon, about["ceph_version_short"].as_str()),
            };
            let version = version.filter(|_| is_in);
            let runs = version.map_or_else(|| "unknown".into(), |version| format!("{program} {version}"));
            let cells =
                [name, about["hostname"].as_str().unwrap_or("-"), &runs, if is_in { "yes" } else { "no" }];
            table.add_row(cells.map(|cell| cell.escape_debug().to_string()));
            left.extend((program != self.goal || version.is_none()).then_some((is_in, name)));
        }
        println!("\n{table}\n");
        match left.into_iter().min() {
            Some((false, next)) => println!(
                "Next: get mon.{} back into the quorum, with `mon {}` on its host or with `mon doctor`.",
                next.escape_debug(),
                self.command()
            ),
            Some((true, next)) => {
                println!("Next: run `mon {}` on the host of mon.{}.", self.command(), next.escape_debug())
            }
            None => println!(
                "All monitors run {}. Remove `before-{}` from their data directories when you no longer need the copies.",
                self.goal,
                self.command()
            ),
        }
        Ok(())
    }
}
