//! `mon takeover` and `mon rollback`: switch this host's monitor to the other program, on the same store.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use mon_client::Target;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::private_copy::temporary_directory;
use mon_daemon::startup::release;
use mon_options::opt;
use mon_types::id::Fsid;
use serde_json::Value;

use super::copies::{self, Copies};
use super::local::Local;
use super::quorum::{self, Claim, Quorum};
use super::systemd::{self, Fallback, Program, Setup, Watchdog};
use super::way_back::{self, CephMon};
use super::{ClusterArgs, Report, join, rollback, running, space};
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
    /// Seconds after which a monitor that has not joined the quorum is switched back; its first store sync does not count
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u32).range(10..))]
    timeout: u32,
    /// Neither keep a copy of the store nor rehearse, for example when the disk has no room for copies; a rollback never does
    #[arg(long)]
    skip_rehearsal: bool,
    /// Stop the monitor although the quorum cannot spare it, or roll back although a check got no answer or the store is damaged
    #[arg(long)]
    yes_i_really_mean_it: bool,
}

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
    let (name, cluster) = (&local.name, &mut args.cluster);
    let conf =
        cluster.conf.get_or_insert_with(|| format!("/etc/ceph/{}.conf", local.options.who().cluster).into());
    let target = Target::from_conf(conf, cluster.name.clone(), cluster.keyring.as_deref());
    let quorum = Quorum::new(target.map_err(|error| error.to_string()))?;
    let switch = Switch { args: &args, local, name, goal, quorum };
    match switch.running() {
        Some(program) => println!("mon.{name} runs {program}, under {}", local.setup.unit(name)),
        None => println!("mon.{name} is not running"),
    }
    let unchanged = |why| format!("{why}; nothing was changed");
    if switch.running() == Some(goal) {
        switch.confirm()?;
    } else if args.dry_run {
        let has_quorum = switch.check().map_err(unchanged)?;
        switch.print_steps();
        if !has_quorum {
            return Ok(());
        }
    } else {
        let has_quorum = switch.check().map_err(unchanged)?;
        let _claim = has_quorum.then(|| switch.take_turn()).transpose().map_err(unchanged)?;
        switch.perform(has_quorum)?;
        if !has_quorum {
            println!("warning: {}", rollback::LEASES_LEFT);
            println!(
                "Next: run `mon rollback` on the other monitors' hosts, unless `ceph -s` shows a quorum now."
            );
            return Ok(());
        }
    }
    if goal == Program::CephMon
        && !args.dry_run
        && let Err(why) = rollback::remove_short_leases(&switch.quorum)
    {
        println!("warning: {why}; {}", rollback::LEASES_LEFT);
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

    fn rehearses(&self) -> bool {
        self.goal == Program::Moncluster && !self.args.skip_rehearsal
    }

    /// Checks that this host's ceph-mon can run the store.
    fn check_ceph_mon(&self) -> Result<(), String> {
        let (data, release) = (self.local.data.display(), release::read_file(&self.local.data));
        if release.is_none() {
            println!(
                "not checked: whether ceph-mon is new enough, because {data}/min_mon_release is unreadable"
            );
        }
        let found = CephMon::find(release.unwrap_or_default().0)
            .map_err(|why| format!("{why}, so there is no way back: install the cluster's release"))?;
        if let Some(release) = release.filter(|it| self.goal == Program::CephMon && it.0 < found.release) {
            println!(
                "warning: the cluster is at {release}, and is upgraded irreversibly once all monitors run ceph-mon {}",
                found.version
            );
        }
        Ok(())
    }

    fn check_space(&self) -> Result<(), String> {
        let Local { data, options, .. } = self.local;
        space::check(data, options, false, None)?;
        match self.rehearses() {
            true => space::check(data, options, true, Some(&temporary_directory()))
                .map_err(|why| format!("{why}; --skip-rehearsal makes no copies")),
            false => Ok(()),
        }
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
        self.quorum.target.as_ref().map_err(Clone::clone)?;
        self.wait(setup, true)
    }

    /// Runs the checks that need no restart. Returns whether the cluster has a quorum.
    fn check(&self) -> Result<bool, String> {
        let Self { args, name, .. } = *self;
        self.check_ceph_mon()?;
        self.check_space()?;
        if self.rehearses() {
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
        let status = self.quorum_status();
        if let Ok(status) = &status {
            if quorum::members(status).iter().all(|it| it.0 != name) {
                let fsid = &status["monmap"]["fsid"];
                return Err(format!("mon.{name} of this host is not in the monmap of cluster {fsid}"));
            }
            if args.dry_run {
                self.check_spare(status)?;
            }
        }
        match self.goal {
            Program::Moncluster => status.and_then(|_| self.check_takeover()).map(|()| true),
            Program::CephMon => self.check_rollback(status.as_ref().err()).map(|()| status.is_ok()),
        }
    }

    /// An answer of another cluster is an error.
    fn quorum_status(&self) -> Result<Value, String> {
        let status = self.quorum.query("quorum_status")?;
        let own = self.local.options.text(opt::FSID).and_then(|fsid| fsid.parse::<Fsid>().ok());
        match own.filter(|own| *own != Fsid::default() && status["monmap"]["fsid"] != own.to_string()) {
            Some(own) => Err(format!(
                "mon.{} has fsid {own}, but cluster {} answers",
                self.name, status["monmap"]["fsid"]
            )),
            None => Ok(status),
        }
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

    /// `no_quorum` says why the cluster has not answered. The doubts are reported together, because one flag overrides them all.
    fn check_rollback(&self, no_quorum: Option<&String>) -> Result<(), String> {
        let unanswered = match no_quorum {
            Some(why) => Some(why.clone()),
            None => rollback::check_cluster(&self.quorum)?,
        };
        let mut doubts = Vec::from_iter(unanswered.map(|why| format!("{why}: {}", rollback::UNCHECKED)));
        // With the flag, the store is not opened, so that no fault in reading it can block the way back.
        if self.running().is_none() && !self.args.yes_i_really_mean_it {
            rollback::check_mark(&self.local.data)?;
            doubts.extend(rollback::check_store(&self.local.data).err());
        }
        self.insist(if doubts.is_empty() { Ok(()) } else { Err(doubts.join("; ")) })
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
        let Some((pid, _)) = self.local.setup.process(self.name) else { return Ok(()) };
        self.insist(quorum::check_spare(status, self.name))?;
        let socket = self.local.admin_socket(pid);
        let reply = socket.and_then(|it| {
            admin_socket::query_bytes(&it, "connection scores dump", join::SOCKET_TIMEOUT).ok()
        });
        match reply.as_deref().map(String::from_utf8_lossy).filter(|it| it.contains("\"reports\"")) {
            Some(scores) => self.insist(quorum::check_links(status, self.name, &scores))?,
            None => println!(
                "not checked: whether the other monitors reach each other, because this one reports no connection scores"
            ),
        }
        Ok(())
    }

    fn take_turn(&self) -> Result<Option<Claim<'_>>, String> {
        match self.quorum.take_turn(self.name) {
            Ok((claim, status)) => self.check_spare(&status).map(|()| Some(claim)),
            Err(why) if self.goal == Program::CephMon => self
                .insist(Err(format!("{why}: not checked whether another host is switching")))
                .map(|()| None),
            Err(why) => Err(why),
        }
    }

    fn print_steps(&self) {
        let rehearsal = if self.rehearses() { " keep a copy of the store, rehearse," } else { "" };
        let [old, new] = [self.local.setup, self.setups().0].map(|setup| setup.unit(self.name));
        println!("would stop {old},{rehearsal} and start {} under {new}; nothing was changed", self.goal);
    }

    /// Returns what a failure restores. A program that does not run now is not started then.
    fn fallback(&self) -> Option<Fallback> {
        match (self.running().is_some_and(|program| program != self.goal), self.goal) {
            (true, _) => Some(Fallback { setup: self.setups().1, was_running: true }),
            (false, Program::Moncluster) => Some(Fallback { setup: self.local.setup, was_running: false }),
            // ceph-mon may still join, and systemd restarts it.
            (false, Program::CephMon) => None,
        }
    }

    fn perform(&self, has_quorum: bool) -> Result<(), String> {
        let (name, setup, fallback) = (self.name, self.setups().0, self.fallback());
        let copies = self.rehearses().then(|| Copies::new(&self.local.data)).transpose()?;
        let copies = copies.as_ref();
        let arm = |fallback| Watchdog::arm(name, setup, fallback, copies.map(Copies::paths));
        let watchdog = fallback.map(arm).transpose()?;
        println!("stopping mon.{name}");
        self.local.setup.stop(name)?;
        let switched = copies
            .map_or(Ok(()), |copies| copies.rehearse(self.local, &self.args.cluster))
            .and_then(|()| self.start(setup, has_quorum));
        let result = switched.map_err(|why| match fallback {
            Some(fallback) => self.switch_back(&why, fallback, copies, has_quorum),
            None => format!("the rollback has failed, and the unit keeps ceph-mon, because moncluster was not running: {why}"),
        });
        watchdog.map_or(Ok(()), Watchdog::disarm)?;
        result.map(|()| copies.into_iter().for_each(Copies::keep))
    }

    /// Restores the host, with the current store, because the monitor may have voted. Returns the command's error.
    fn switch_back(
        &self,
        why: &str,
        fallback: Fallback,
        copies: Option<&Copies>,
        has_quorum: bool,
    ) -> String {
        let (name, command, Local { data, options, .. }) = (self.name, self.command(), self.local);
        println!("failed: {why}");
        // The copy outlives a store that ceph-mon cannot run, unless it takes the space that ceph-mon needs.
        if space::check(data, options, false, None).is_err() {
            copies.into_iter().for_each(Copies::discard);
        }
        let back = self.setups().0.stop(name).and_then(|()| match fallback.was_running {
            true => self
                .start(fallback.setup, has_quorum)
                .map(|()| format!("runs {} again", fallback.setup.program())),
            false => fallback.setup.install(name).map(|()| "is stopped, as before".into()),
        });
        match back {
            Ok(state) => {
                copies.into_iter().for_each(Copies::discard);
                format!("the {command} has failed, and mon.{name} {state}: {why}")
            }
            Err(second) => {
                let copy = copies.map(|copies| &copies.pending).filter(|copy| copy.exists());
                let copy = copy.map(|copy| format!("; the copy of the store stays in {}", copy.display()));
                format!(
                    "the {command} has failed, and so has switching back: {second}{}",
                    copy.unwrap_or_default()
                )
            }
        }
    }

    fn start(&self, setup: Setup, has_quorum: bool) -> Result<(), String> {
        println!("starting {} under {}", setup.program(), setup.unit(self.name));
        setup.install(self.name)?;
        setup.start(self.name)?;
        self.wait(setup, has_quorum)
    }

    fn wait(&self, setup: Setup, has_quorum: bool) -> Result<(), String> {
        let timeout = Duration::from_secs(self.args.timeout.into());
        join::wait(self.local, setup, has_quorum.then_some(&self.quorum), timeout)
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
            None if self.goal == Program::CephMon => println!("All monitors run ceph-mon."),
            None => println!(
                "All monitors run moncluster. Remove `{}` from their data directories when you no longer need the copies. \
                 Keep the package ceph-mon, because removing it would stop the monitor.",
                copies::KEPT
            ),
        }
        Ok(())
    }
}
