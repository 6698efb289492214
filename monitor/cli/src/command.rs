//! Dispatch of the parsed command line.

use std::io::{ErrorKind, Write};
use std::path::Path;

use clap::{CommandFactory, FromArgMatches};
use mon_types::release::Release;

use crate::args::{Action, Cli, Command, Invocation, ceph_mon, groups};
use crate::bench::{self, BenchArgs};
use crate::changes;
use crate::ctl;
use crate::ctl::CtlError;
use crate::dev;
use crate::recovery;
use crate::takeover::{self, Program};
use mon_daemon::config::Settings;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::mkfs;
use mon_daemon::offline::mkfs::MkfsOutcome;
use mon_daemon::startup::detach;
use mon_daemon::startup::host;
use mon_daemon::startup::run;
use mon_daemon::startup::user;
use mon_options::Options;
use mon_options::conf::normal_name;

/// Parses this process's command line and runs the command.
pub(crate) fn main() -> Result<Exit, Failed> {
    let mut arguments = std::env::args();
    let program = arguments.next().unwrap_or_default();
    if Path::new(&program).file_name().is_some_and(|name| name == "ceph-mon") {
        return ceph_mon(arguments);
    }
    let cli =
        Cli::from_arg_matches_mut(&mut groups::parser().get_matches()).unwrap_or_else(|error| error.exit());
    match cli.command {
        Command::Run { monitor, background } => {
            perform(Action::Run { foreground: !background, force_sync: false }, &monitor.options()?)
        }
        Command::Mkfs { monitor, monmap } => perform(Action::Mkfs { monmap }, &monitor.options()?),
        Command::Recovery(command) => {
            let (action, monitor) = command.into_action();
            perform(action, &monitor.options()?)
        }
        Command::ExportKeys(args) => crate::export_keys::run(&args),
        Command::Ctl(ctl) => {
            match ctl::run(ctl, &mut std::io::stdout().lock()) {
                // The reader closed the pipe.
                Err(CtlError::Output(error)) if error.kind() == ErrorKind::BrokenPipe => Ok(Exit::Success),
                Err(error) => Err(Failed::new(Exit::Failure, error)),
                Ok(()) => Ok(Exit::Success),
            }
        }
        Command::CheckTakeover(args) => takeover::run(args),
        Command::Takeover(args) => takeover::switch(args, Program::Moncluster),
        Command::Rollback(args) => takeover::switch(args, Program::CephMon),
        Command::Preview(args) => changes::preview(&args),
        Command::History(args) => changes::history(&args),
        Command::Undo(args) => changes::undo(&args),
        Command::Clients(args) => changes::clients(&args),
        Command::Bench(args) => run_bench(args),
        Command::Dev(arguments) => dev::run(arguments),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "mon", &mut script);
            print_all(&script)
        }
        Command::Man { folder } => {
            let written = std::fs::create_dir_all(&folder)
                .and_then(|()| clap_mangen::generate_to(Cli::command(), &folder));
            written.map_err(|error| {
                Failed::new(Exit::Failure, format!("cannot write to {}: {error}", folder.display()))
            })?;
            Ok(Exit::Success)
        }
        Command::CephMon { arguments } => {
            // Ceph's logrotate script sends SIGHUP to the processes with this name.
            if let Err(error) = rustix::thread::set_name(c"ceph-mon") {
                eprintln!(
                    "mon: warning: cannot set the process name, so logrotate will not find it: {error}"
                );
            }
            ceph_mon(arguments)
        }
    }
}

fn run_bench(args: BenchArgs) -> Result<Exit, Failed> {
    let failed = |error: &dyn std::fmt::Display| Failed::new(Exit::Failure, error.to_string());
    let runtime = tokio::runtime::Runtime::new().map_err(|error| failed(&error))?;
    runtime.block_on(bench::run(args)).map_err(|error| failed(&error))?;
    Ok(Exit::Success)
}

fn ceph_mon(arguments: impl IntoIterator<Item = String>) -> Result<Exit, Failed> {
    let release = mon_daemon::startup::replaced::detect()?.map(|replaced| replaced.release);
    // First, so that every other source of the option overrides it.
    let default = release.map(|release| format!("--default-mon-release={release}"));
    match ceph_mon::parse(default.into_iter().chain(arguments), |name| std::env::var(name).ok())? {
        Invocation::Perform { action: action @ Action::Mkfs { .. }, options } => {
            ceph_mon_mkfs(action, &options)
        }
        Invocation::Perform { action, options } => perform(action, &options),
        Invocation::ShowConfig { name, options } => show_config(name.as_deref(), &options),
        Invocation::Nothing => Ok(Exit::Success),
        Invocation::Help => {
            println!("{}", ceph_mon::HELP);
            Ok(Exit::Success)
        }
        Invocation::Version => {
            println!("{}", host::version_text(release.unwrap_or(Release::Tentacle)));
            Ok(Exit::Success)
        }
    }
}

/// As with ceph-mon, an existing store is no error even if it is damaged. Rook runs mkfs in an init container, also in the pod
/// in which the store is to be salvaged or replaced.
fn ceph_mon_mkfs(action: Action, options: &Options) -> Result<Exit, Failed> {
    let exists =
        options.path(mon_options::opt::MON_DATA).is_some_and(|data| mon_rocksdb::store_exists(&data));
    match perform(action, options) {
        Err(failed) if exists && failed.exit == Exit::StoreDamaged => {
            eprintln!("mon: warning: the store is left unchanged: {failed}");
            Ok(Exit::Success)
        }
        result => result,
    }
}

fn show_config(name: Option<&str>, options: &Options) -> Result<Exit, Failed> {
    let text = match name {
        Some(name) => options.show(&normal_name(name)).map(|value| value + "\n").ok_or_else(|| {
            Failed::new(Exit::Failure, format!("failed to get config option '{name}': option not found"))
        })?,
        None => options.show_all().map(|(name, value)| format!("{name} = {value}\n")).collect(),
    };
    print_all(text.as_bytes())
}

/// The reader may close the pipe early.
fn print_all(text: &[u8]) -> Result<Exit, Failed> {
    match std::io::stdout().write_all(text) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(Failed::new(Exit::Failure, error)),
        Ok(()) | Err(_) => Ok(Exit::Success),
    }
}

fn perform(action: Action, options: &Options) -> Result<Exit, Failed> {
    let foreground = !matches!(action, Action::Run { foreground: false, .. });
    let settings = Settings::from_options(options, foreground)?;
    // The parent of a detached process has already printed the same warnings.
    if !detach::is_detached() {
        for warning in &settings.warnings {
            eprintln!("mon: warning: {warning}");
        }
    }
    // As in ceph-mon, new files belong to the user that the monitor will run as. `Run` switches users itself.
    if !matches!(action, Action::Run { .. }) {
        user::become_user(&settings.process, &[])?;
    }
    match action {
        Action::Run { force_sync, .. } => return run::run(&settings, force_sync),
        Action::Mkfs { monmap } => {
            let data = settings.data.display();
            match mkfs::mkfs(&settings, monmap.as_deref())? {
                MkfsOutcome::Created(fsid) => {
                    println!("created mon.{} of cluster {fsid} in {data}", settings.name)
                }
                MkfsOutcome::AlreadyExists(fsid) => {
                    println!(
                        "'{data}' already exists: it already holds a monitor of cluster {fsid}; left unchanged"
                    )
                }
            }
        }
        Action::Restore { backup, members } => recovery::restore(&settings, &backup, &members)?,
        Action::ReportCrash(signal) => mon_daemon::startup::crash::report_exit(&settings, &signal)?,
        Action::Salvage(maps) => recovery::salvage(&settings, &maps)?,
        Action::ExtractMonmap(path) => recovery::extract_monmap(&settings, &path)?,
        Action::InjectMonmap(path) => recovery::inject_monmap(&settings, &path)?,
        Action::ShrinkMonmap { keep, moved, is_confirmed } => {
            recovery::shrink_monmap(&settings, &keep, &moved, is_confirmed)?;
        }
        Action::AbandonRecovery { is_confirmed } => recovery::abandon(&settings, is_confirmed)?,
    }
    Ok(Exit::Success)
}
