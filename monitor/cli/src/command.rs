//! Dispatch of the parsed command line.

use std::io::{ErrorKind, Write};
use std::net::SocketAddr;
use std::path::Path;

use clap::{CommandFactory, Parser};
use mon_store::KvStore;
use mon_types::encode::{Decode, Encode};
use mon_types::features::MonFeatures;
use mon_types::monmap::MonMap;
use mon_types::release::Release;

use crate::args::{Action, Cli, Command, Invocation, ceph_mon};
use crate::bench::{self, BenchArgs};
use crate::changes;
use crate::ctl;
use crate::ctl::CtlError;
use crate::dev;
use mon_daemon::config::Settings;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::mkfs;
use mon_daemon::offline::mkfs::MkfsOutcome;
use mon_daemon::offline::monmap_store;
use mon_daemon::startup::check;
use mon_daemon::startup::detach;
use mon_daemon::startup::host;
use mon_daemon::startup::release;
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
    match Cli::parse().command {
        Command::Run { monitor, background } => {
            perform(Action::Run { foreground: !background, force_sync: false }, &monitor.options()?)
        }
        Command::Mkfs { monitor, monmap } => perform(Action::Mkfs { monmap }, &monitor.options()?),
        Command::ExtractMonmap { monitor, file } => perform(Action::ExtractMonmap(file), &monitor.options()?),
        Command::InjectMonmap { monitor, file } => perform(Action::InjectMonmap(file), &monitor.options()?),
        Command::ShrinkMonmap { monitor, keep, moved } => {
            perform(Action::ShrinkMonmap { keep, moved }, &monitor.options()?)
        }
        Command::Salvage { monitor } => perform(Action::Salvage, &monitor.options()?),
        Command::Restore { monitor, backup, member } => {
            perform(Action::Restore { backup, members: member }, &monitor.options()?)
        }
        Command::Ctl(ctl) => {
            match ctl::run(ctl, &mut std::io::stdout().lock()) {
                // The reader closed the pipe.
                Err(CtlError::Output(error)) if error.kind() == ErrorKind::BrokenPipe => Ok(Exit::Success),
                Err(error) => Err(Failed::new(Exit::Failure, error)),
                Ok(()) => Ok(Exit::Success),
            }
        }
        Command::CheckTakeover(args) => crate::takeover::run(args),
        Command::Preview(args) => changes::preview(&args),
        Command::History(args) => changes::history(&args),
        Command::Undo(args) => changes::undo(&args),
        Command::Clients(args) => changes::clients(&args),
        Command::Bench(args) => run_bench(args),
        Command::Dev(arguments) => dev::run(arguments),
        Command::Completions { shell } => {
            clap_complete::generate(shell, &mut Cli::command(), "mon", &mut std::io::stdout());
            Ok(Exit::Success)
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
    match std::io::stdout().write_all(text.as_bytes()) {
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
        Action::Restore { backup, members } => {
            let (summary, monmap) = mon_daemon::offline::restore::restore(&settings, &backup, &members)?;
            let (name, data, all) = (&settings.name, settings.data.display(), monmap.ranks.join(", "));
            println!("restored mon.{name} of cluster {} in {data}, with monitors {all}", monmap.fsid);
            println!("backup checksum {:.16}: it must be the same on every monitor", summary.checksum);
            let epoch = summary.manifest.osdmap_epoch;
            println!(
                "the OSD map is paused at epoch {epoch}: start the monitors, then see `ceph health detail`"
            );
        }
        Action::ReportCrash(signal) => mon_daemon::startup::crash::report_exit(&settings, &signal)?,
        Action::Salvage => salvage(&settings)?,
        Action::ExtractMonmap(path) => extract_monmap(&settings, &path)?,
        Action::InjectMonmap(path) => inject_monmap(&settings, &path)?,
        Action::ShrinkMonmap { keep, moved } => shrink_monmap(&settings, &keep, &moved)?,
    }
    Ok(Exit::Success)
}

fn salvage(settings: &Settings) -> Result<(), Failed> {
    let Some(salvaged) = mon_daemon::offline::salvage::salvage(settings)? else {
        println!("the store is intact: left unchanged");
        return Ok(());
    };
    println!("the damaged store is kept as {}: {}", salvaged.original.display(), salvaged.damage);
    let (version, epoch) = (salvaged.paxos_version, salvaged.osdmap_epoch);
    println!("salvaged up to Paxos version {version} and OSD map epoch {epoch}: any later change is lost");
    if salvaged.method == mon_rocksdb::SalvageMethod::Repair {
        println!(
            "files were missing or unusable: keys outside the Paxos log may be lost, or have older values"
        );
    }
    for (start, end) in &salvaged.lost {
        println!(
            "unreadable: the keys between {start:?} and {end:?}; they are lost unless the Paxos log had them"
        );
    }
    if salvaged.monmap.size() > 1 {
        println!(
            "the monmap has {}: remove the lost ones with `mon shrink-monmap`",
            salvaged.monmap.ranks.join(", ")
        );
    }
    println!("the OSD map is paused as after a restore: start the monitor, then see `ceph health detail`");
    Ok(())
}

fn stored_monmap(settings: &Settings) -> Result<MonMap, Failed> {
    let store = mon_rocksdb::peek(&settings.data)?;
    check::check(&store, settings.fsid, settings.release)?;
    monmap_store::newest(&store)?.ok_or_else(|| {
        Failed::new(
            Exit::StoreDamaged,
            format!("the store holds no monmap; {}", mon_types::kv::DAMAGE_ADVICE),
        )
    })
}

fn extract_monmap(settings: &Settings, path: &Path) -> Result<(), Failed> {
    let monmap = stored_monmap(settings)?;
    std::fs::write(path, monmap.to_bytes()).map_err(|error| {
        Failed::new(Exit::Failure, format!("cannot write {}: {error}; choose another file", path.display()))
    })?;
    println!("wrote monmap epoch {} to {}", monmap.epoch, path.display());
    Ok(())
}

fn inject_monmap(settings: &Settings, path: &Path) -> Result<(), Failed> {
    let bad = |why: String| Failed::new(Exit::Configuration, format!("monmap {}: {why}", path.display()));
    let bytes =
        std::fs::File::open(path).and_then(mon_types::input::read).map_err(|error| bad(error.to_string()))?;
    let mut monmap = MonMap::from_bytes(&bytes)
        .map_err(|error| bad(format!("{error}; expected a file from `ceph mon getmap` or monmaptool")))?;
    monmap.enable_msgr2();
    let peeked = mon_rocksdb::peek(&settings.data)?;
    let fsid = check::check(&peeked, settings.fsid, settings.release)?;
    drop(peeked);
    if monmap.fsid != fsid {
        return Err(Failed::new(
            Exit::WrongFsid,
            format!(
                "the monmap belongs to cluster {}, but the store to {fsid}; extract it from a monitor of the same cluster",
                monmap.fsid
            ),
        ));
    }
    inject(settings, monmap)
}

fn shrink_monmap(
    settings: &Settings,
    survivors: &[String],
    moved: &[(String, SocketAddr)],
) -> Result<(), Failed> {
    let monmap = stored_monmap(settings)?;
    let smaller = monmap_store::shrink(&monmap, &settings.name, survivors, moved);
    match smaller.map_err(|why| Failed::new(Exit::Failure, why))? {
        Some(smaller) => inject(settings, smaller),
        // For example a retry after an attempt whose result was not seen.
        None => {
            println!("the monmap is already shrunk: left unchanged at epoch {}", monmap.epoch);
            Ok(())
        }
    }
}

fn inject(settings: &Settings, mut monmap: MonMap) -> Result<(), Failed> {
    let cluster = release::of_cluster(&mon_rocksdb::peek(&settings.data)?, &settings.data)?;
    mon_daemon::http::generated_token::require_at_takeover(&settings.data)?;
    let store = mon_rocksdb::open(&settings.data, release::table_format(settings, cluster))?;
    // `monmaptool --create` enters a release and features of its own choice.
    if let Some(release) = cluster.and_then(Release::from_number)
        && monmap.min_mon_release != release.number()
    {
        println!("the monmap gets the cluster's release {release} instead of {}", monmap.min_mon_release);
        monmap.min_mon_release = release.number();
        let current = monmap_store::newest(&store)?.unwrap_or_default().persistent_features;
        monmap.persistent_features = current | (monmap.persistent_features & MonFeatures::all(release));
    }
    let (injected, transaction) = monmap_store::inject_transaction(&store, monmap)?;
    store.apply(&[transaction], true)?;
    println!("injected as monmap epoch {}, with {}", injected.epoch, injected.ranks.join(", "));
    Ok(())
}
