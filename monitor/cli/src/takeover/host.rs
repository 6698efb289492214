//! Checks of a monitor of this host: its unit, its options, its files and its addresses.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use mon_daemon::config::Settings;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::rehearsal;
use mon_options::{Options, opt};
use mon_types::monmap::MonMap;

use super::Report;
use super::problems::check_configured_release;
use super::systemd::{Program, Setup};
use super::unit::{self, Service};
use crate::args::{Invocation, ceph_mon};

/// Returns the options of `ceph-mon --id NAME --conf FILE`.
pub(super) fn plain_options(name: &str, conf: Option<&Path>) -> Result<Options, Failed> {
    let conf = conf.map(|file| format!("--conf={}", file.display()));
    parse([format!("--id={name}")].into_iter().chain(conf), |name| std::env::var(name).ok())
}

pub(super) fn parse(
    arguments: impl IntoIterator<Item = String>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Options, Failed> {
    match ceph_mon::parse(arguments, variable)? {
        Invocation::Perform { options, .. } => Ok(*options),
        Invocation::ShowConfig { .. } | Invocation::Help | Invocation::Version | Invocation::Nothing => {
            Err(Failed::new(Exit::Usage, "the command line starts no monitor"))
        }
    }
}

/// Returns the options with which Ceph's unit would start moncluster, if that unit runs a monitor that `is_meant`.
pub(super) fn unit_options(
    name: &str,
    is_meant: impl Fn(&Options) -> bool,
    report: &mut Report,
) -> Option<Options> {
    let loaded = Service::load(&unit::folders(), name);
    let (before, after) =
        loaded.map_err(|why| report.problem(format!("cannot check ceph-mon@.service: {why}"))).ok()??;
    compare_units(name, &before, &after, is_meant, report)
}

fn compare_units(
    name: &str,
    before: &Service,
    after: &Service,
    is_meant: impl Fn(&Options) -> bool,
    report: &mut Report,
) -> Option<Options> {
    let options = |service: &Service| {
        let Some(program) = service.command.first() else {
            return Err("is masked, or has no ExecStart".into());
        };
        let arguments = service.arguments().ok_or_else(|| format!("runs `{program}`"))?;
        parse(arguments.iter().cloned(), |name| service.variable(name))
            .map_err(|why| format!("has a command line that moncluster rejects ({why})"))
    };
    let (old, new, unit) = (options(before), options(after), format!("ceph-mon@{name}.service"));
    // A unit whose options are unknown may run this monitor.
    if (old.is_ok() || new.is_ok()) && !old.iter().chain(&new).any(is_meant) {
        return None;
    }
    let remedy = "write `/usr/bin/mon ceph-mon` for `/usr/bin/ceph-mon` in the unit's own ExecStart, instead of linking the drop-in";
    let (old, new) = match (old, new) {
        (Ok(old), Ok(new)) => (old, new),
        (Err(why), _) => {
            report.problem(format!("{unit} {why}, so the drop-in cannot replace it: {remedy}"));
            return None;
        }
        (_, Err(why)) => {
            report.problem(format!("with the drop-in, {unit} {why}: {remedy}"));
            return None;
        }
    };
    let names: BTreeSet<&str> = old.names_set().chain(new.names_set()).collect();
    let lost = names.into_iter().filter(|name| *name != "host" && !old.has_same_value(&new, name));
    let lost: Vec<&str> = lost.chain((old.who() != new.who()).then_some("the name")).collect();
    if before.runs_moncluster() {
        report.checked(match Setup::DropIn.process(name) {
            Some((_, Program::Moncluster)) => format!("{unit}: it runs moncluster already"),
            Some((_, Program::CephMon)) => {
                format!("{unit}: it still runs ceph-mon, and would start moncluster next")
            }
            None => format!("{unit}: it would start moncluster"),
        });
        return Some(old);
    } else if !after.runs_moncluster() {
        report.problem(format!("another drop-in of {unit} sets ExecStart after moncluster.conf: {remedy}"));
    } else if !lost.is_empty() {
        report.problem(format!(
            "the drop-in would change {} of {unit}: move that to ceph.conf, or {remedy}",
            lost.join(", ")
        ));
    } else {
        report.checked(format!("{unit}: the drop-in keeps its options"));
    }
    Some(old)
}

/// Checks what a monitor with these settings needs of this host. `data` is its real data directory.
pub(super) fn check(settings: &Settings, data: &Path, monmap: &MonMap, report: &mut Report) {
    let name = &settings.name;
    if let Some(bad) = &settings.http.invalid {
        report.problem(format!("the HTTP endpoint of mon.{name} would stay closed: {bad}"));
    }
    if let Some(bad) = &settings.backup.invalid {
        report.problem(format!("mon.{name} would store no backups: {bad}"));
    }
    if settings.fsid.is_some_and(|fsid| fsid != monmap.fsid) {
        report.problem(format!(
            "mon.{name} is configured for another cluster: set fsid to {} in its ceph.conf",
            monmap.fsid
        ));
    }
    if !settings.core.follows_release
        && let Some(problem) = check_configured_release(settings.release, monmap)
    {
        report.problem(problem);
    }
    if std::fs::read_to_string(data.join("kv_backend")).is_ok_and(|backend| backend.trim() == "leveldb") {
        report.problem(format!(
            "mon.{name} has a LevelDB store: remove the monitor and add it again, with ceph-mon"
        ));
    }
    if let Some(file) = settings.options.text(opt::SETUSER).and_then(|_| foreign_file(data)) {
        let (file, data) = (file.display(), data.display());
        report.problem(format!(
            "{file} has another owner than the data directory: run `chown -R ceph: {data}`"
        ));
    }
    let Some(info) = monmap.mons.get(name) else { return };
    let foreign = rehearsal::foreign_addresses(settings, &info.addrs);
    for socket in &foreign {
        report.problem(format!(
            "mon.{name} must listen on {}, which is not an address of this host",
            socket.ip()
        ));
    }
    if foreign.is_empty() {
        report.checked(format!("mon.{name}: its options, and its addresses {} on this host", info.addrs));
    }
}

/// Returns a file that the owner of the data directory cannot use. Ceph's tools leave such files when root runs them.
fn foreign_file(data: &Path) -> Option<PathBuf> {
    let owner = data.metadata().ok()?.uid();
    let store =
        std::fs::read_dir(data.join("store.db")).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files = store.chain(["store.db", "keyring", "kv_backend"].map(|name| data.join(name)));
    files.find(|file| {
        let is_written = file.is_dir() || file.ends_with("LOCK");
        file.metadata().is_ok_and(|about| {
            owner != 0 && about.uid() != owner && (is_written || about.mode() & 0o044 == 0)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(before: &str, after: &str) -> String {
        let service = |line: &str| Service {
            command: line.split_whitespace().map(str::to_owned).collect(),
            environment: [("CEPH_CONF".into(), "/dev/null".into())].into(),
        };
        let mut report = Report::default();
        compare_units("a", &service(before), &service(after), |_| true, &mut report);
        report.problems.join("\n")
    }

    #[test]
    fn a_unit_that_the_drop_in_would_change_is_a_problem() {
        let (stock, ours) = ("/usr/bin/ceph-mon -f --id a", "/usr/bin/mon ceph-mon -f --cluster ceph --id a");
        assert_eq!(problems(stock, ours), "");
        assert_eq!(problems(&format!("{ours} --mon-data /srv/a"), ours), "");
        assert!(problems(&format!("{stock} --mon-data /srv/a"), ours).contains("would change mon_data"));
        assert!(problems(&format!("{stock} --cluster backup"), ours).contains("would change the name"));
        assert!(problems(stock, stock).contains("another drop-in"));
        assert!(problems("/usr/bin/docker run ceph", ours).contains("runs `/usr/bin/docker`"));
        assert!(problems("/opt/wrapper", "/opt/wrapper").contains("runs `/opt/wrapper`"));
        assert!(problems("/usr/bin/ceph-mon -f", "/usr/bin/ceph-mon -f").contains("moncluster rejects"));
        assert!(problems("", ours).contains("is masked"));
    }
}
