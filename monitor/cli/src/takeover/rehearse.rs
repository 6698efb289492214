//! The check of a stopped monitor, on a private copy of its store.

use std::path::{Path, PathBuf};

use mon_daemon::config::Settings;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::monmap_store;
use mon_daemon::offline::rehearsal::{self, Trial, parse_output};
use mon_daemon::startup::release;
use mon_options::{Options, opt};
use mon_store::KvStore;
use mon_types::kv::KvRead;
use mon_types::monmap::MonMap;

use super::problems::{Facts, SetOption};
use super::way_back::{self, CephMon};
use super::{ClusterArgs, Report, TakeoverArgs, host, maps, space};

pub(super) fn run(args: &TakeoverArgs, data: &Path, report: &mut Report) -> Result<(), Failed> {
    let copy = mon_daemon::offline::private_copy::private_directory("mon-rehearsal-")?;
    if mon_rocksdb::store_exists(data) {
        // Only the copy tells the name, and without it the sections `[global]` and `[mon]` apply.
        let options =
            host::plain_options(args.id.as_deref().unwrap_or("-"), conf_of(&args.cluster, data).as_deref())?;
        space::check(data, &options, false, copy.path().parent())
            .map_err(|why| Failed::new(Exit::Failure, format!("cannot rehearse: {why}")))?;
    }
    copy_store(data, copy.path())?;
    println!("copied {} to {}; the monitor may be started again now", data.display(), copy.path().display());
    if let Err(why) = rehearse(&args.cluster, args.id.as_deref(), data, copy.path(), report) {
        let why = why.message.replace(&copy.path().display().to_string(), &data.display().to_string());
        report.problem(format!("moncluster would not start: {why}"));
    }
    Ok(())
}

pub(super) fn copy_store(data: &Path, copy: &Path) -> Result<(), Failed> {
    let failed = |why: &dyn std::fmt::Display| Failed::new(Exit::Failure, format!("cannot rehearse: {why}"));
    rehearsal::copy_data(data, copy).map_err(|error| match error.exit {
        Exit::StoreLocked => failed(&"a monitor runs on this store: stop it, or check without --rehearse"),
        Exit::StoreMissing => failed(&format!(
            "{} has no store: name a monitor's data directory, such as /var/lib/ceph/mon/ceph-a",
            data.display()
        )),
        Exit::NoSpace => failed(&format!("{} has too little space for a copy: set TMPDIR", copy.display())),
        _ => failed(&error),
    })
}

/// Rehearses the takeover and the rollback on `copy`, which is that of the data directory `data`.
pub(super) fn rehearse(
    args: &ClusterArgs,
    id: Option<&str>,
    data: &Path,
    copy: &Path,
    report: &mut Report,
) -> Result<(), Failed> {
    let data = &data.canonicalize().unwrap_or_else(|_| data.into());
    let peeked = mon_rocksdb::peek(copy)?;
    peeked.verify()?;
    let monmap = monmap_store::newest(&peeked)?.unwrap_or_default();
    if peeked.read("mon_sync", "in_sync")?.is_some()
        || peeked.read_version("monmap", "last_committed")?.0 == 0
    {
        report.problem(
            "this monitor is new or in a sync: let ceph-mon join its quorum, and rehearse again".into(),
        );
        return Ok(());
    }
    drop(peeked);
    let conf = conf_of(args, data);
    let is_here = |options: &Options| {
        options
            .path(opt::MON_DATA)
            .and_then(|path| path.canonicalize().ok())
            .is_some_and(|path| path == *data)
    };
    let configured = |name: &str| host::plain_options(name, conf.as_deref());
    let name = match id
        .map(str::to_owned)
        .or_else(|| member_of(data, &monmap, |name| configured(name).is_ok_and(|it| is_here(&it))))
    {
        Some(name) if monmap.mons.contains_key(&name) => name,
        Some(_) | None => {
            report.problem(format!(
                "name the monitor of this store with --id: its monmap has {}",
                monmap.ranks.join(", ")
            ));
            return Ok(());
        }
    };
    let options = host::unit_options(&name, is_here, report).map_or_else(
        || {
            report.skip("a unit", &format!("no ceph-mon@{name}.service runs this directory"));
            configured(&name)
        },
        Ok,
    )?;
    let (settings, store) = rehearsal::open(&Settings::from_options(&options, true)?, copy)?;
    host::check(&settings, data, &monmap, report);
    let mut facts = Facts { monmap, ..Facts::default() };
    if let Some(ran) = release::read_file(data).filter(|ran| *ran > settings.release.number()) {
        facts.versions = serde_json::json!({format!("ceph version {}.x", ran.0): 1});
    }
    maps::check(&*store, u64::MAX, report);
    let read = |trial: &mut Trial<'_>| {
        let mut query = |prefix| parse_output(&trial.query(prefix)?);
        facts.status = query("status")?;
        facts.require_osd_release =
            query("osd dump")?["require_osd_release"].as_str().unwrap_or_default().into();
        facts.options = SetOption::of_database(&query("config dump")?)?;
        Ok(())
    };
    if commit_changes(&settings, &*store, read, report) {
        // Who is in the quorum shows only in the running cluster.
        facts.status["quorum_names"] = facts.monmap.ranks.clone().into();
        let default = Some(PathBuf::from(format!("/etc/ceph/{}.conf", options.who().cluster)));
        super::check_facts(
            &mut facts,
            conf.or_else(|| default.filter(|file| file.exists())).as_deref(),
            args,
            report,
        )?;
        drop(store);
        let found = way_back::check_isolation().and_then(|()| CephMon::find(settings.release.number().0));
        match found.map(|it| it.run_on(copy)) {
            Ok(Ok(checked)) => report.checked(checked),
            Ok(Err(why)) => report.problem(why),
            Err(why) => report.skip("the way back", &why),
        }
    }
    Ok(())
}

/// cephadm keeps a monitor's ceph.conf in its data directory.
fn conf_of(args: &ClusterArgs, data: &Path) -> Option<PathBuf> {
    args.conf.clone().or_else(|| Some(data.join("config")).filter(|file| file.exists()))
}

/// Returns the member whose data directory this is: by its options, or else by the end of the path, as in `ceph-a`,
/// cephadm's `mon.a` and Rook's `mon-a/data`.
fn member_of(data: &Path, monmap: &MonMap, is_configured: impl Fn(&str) -> bool) -> Option<String> {
    let path = data.to_string_lossy();
    let is_named = |name: &&String| {
        path.trim_end_matches("/data").strip_suffix(*name).is_some_and(|rest| rest.ends_with(['-', '.', '/']))
    };
    let by_path = monmap.ranks.iter().filter(is_named).max_by_key(|name| name.len());
    let configured: Vec<_> = monmap.ranks.iter().filter(|name| is_configured(name)).collect();
    match (&configured[..], &monmap.ranks[..]) {
        (&[name], _) | (_, [name]) => Some(name.clone()),
        _ => by_path.cloned(),
    }
}

/// Starts a monitor on `store`, lets `read` query it, and commits a change of each map. Returns whether all that worked.
pub(super) fn commit_changes(
    settings: &Settings,
    store: &dyn KvStore,
    read: impl FnOnce(&mut Trial<'_>) -> Result<(), String>,
    report: &mut Report,
) -> bool {
    let changed = Trial::start(settings, store).and_then(|mut trial| {
        read(&mut trial)?;
        trial.change_each_map()
    });
    let mut written = Report::default();
    match &changed {
        Ok(services) => {
            report.checked(format!(
                "a trial commit as {} in each of {}",
                settings.release,
                services.join(", ")
            ));
            maps::check(store, 2, &mut written);
        }
        Err(why) => report.problem(format!("the trial on a private copy failed: {why}")),
    }
    written.problems.into_iter().for_each(|problem| report.problem(problem));
    changed.is_ok()
}
