//! `DAEMON_OLD_VERSION`: daemons that run an older version for longer than `mon_warn_older_version_delay`.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_options::opt;
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::metadata::Metadata;

use crate::effect::Halt;
use crate::service::monmap::metadata::last_metadata;
use crate::service::{Round, View, fs, mgr, osd};

const KEY: &str = "ceph_version_short";
/// Time between scans, each of which reads the metadata of every daemon.
const SCAN_INTERVAL: Duration = Duration::from_secs(600);
/// Time between scans while the check is raised.
const SCAN_INTERVAL_RAISED: Duration = Duration::from_secs(30);

/// Names of daemons by version.
type Versions = BTreeMap<String, Vec<String>>;

/// The result of the leader's last scan.
#[derive(Debug, Default)]
pub(super) struct Scan {
    at: Option<Duration>,
    /// When daemons with an older version were first seen.
    since: Option<Duration>,
    older: Versions,
}

pub(super) fn check(round: &mut Round<'_>, checks: &mut HealthCheckMap) -> Result<(), Halt> {
    let (view, scan) = (round.view, &mut round.live.health.versions);
    if !view.option(opt::MON_WARN_ON_OLDER_VERSION) {
        *scan = Scan::default();
        return Ok(());
    }
    let (now, delay) = (view.now.mono, view.option(opt::MON_WARN_OLDER_VERSION_DELAY));
    let is_raised = |scan: &Scan| scan.since.is_some_and(|since| now.saturating_sub(since) >= delay);
    let interval = if is_raised(scan) { SCAN_INTERVAL_RAISED } else { SCAN_INTERVAL };
    if scan.at.is_none_or(|at| now.saturating_sub(at) >= interval.min(delay).max(view.settings.tick_interval))
    {
        let older = older(&view)?;
        *scan = Scan { at: Some(now), since: (!older.is_empty()).then(|| scan.since.unwrap_or(now)), older };
    }
    if is_raised(scan) {
        add(checks, &scan.older);
    }
    Ok(())
}

fn add(checks: &mut HealthCheckMap, older: &Versions) {
    let who = if older.values().flatten().count() == 1 { "is a daemon" } else { "are daemons" };
    let (severity, what) = match older.len() {
        1 => (Severity::Warning, "an older version"),
        _ => (Severity::Error, "multiple old versions"),
    };
    let check = checks.add("DAEMON_OLD_VERSION", severity, format!("There {who} running {what} of ceph"));
    check.count = older.len() as i64;
    for (version, names) in older {
        let verb = if names.len() == 1 { "is" } else { "are" };
        check.detail.push(format!("{} {verb} running an older version of ceph: {version}", names.join(" ")));
    }
}

/// Returns all running daemons except those with the newest version.
fn older(view: &View<'_>) -> Result<Versions, Halt> {
    let mut versions = Versions::new();
    let mut note = |name: String, version: Option<&str>| {
        if let Some(version) = version {
            versions.entry(version.into()).or_default().push(name);
        }
    };
    // This monitor implements a release and no patch level of it, so only its major version counts.
    let own = view.identity.metadata.get(KEY);
    let (same, other): (Vec<_>, Vec<_>) =
        last_metadata(view)?.into_iter().partition(|(_, all)| all.get(KEY) == own);
    let mut note_all = |kind: &str, daemons: Vec<(String, Metadata)>| {
        for (name, metadata) in daemons {
            note(format!("{kind}.{name}"), metadata.get(KEY).map(String::as_str));
        }
    };
    note_all("mon", other);
    note_all("mgr", mgr::all_metadata(view)?);
    note_all("mds", fs::all_metadata(view)?);
    for (id, _) in view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up()) {
        note(format!("osd.{id}"), osd::metadata_field(view, id, KEY)?.as_deref());
    }
    let newest = |versions: &Versions| versions.keys().max_by_key(|version| numbers(version)).cloned();
    let major = |version: &str| numbers(version).first().copied();
    if let Some(own) = own.filter(|own| newest(&versions).is_none_or(|newest| major(&newest) != major(own))) {
        versions
            .entry(own.clone())
            .or_default()
            .extend(same.into_iter().map(|(name, _)| format!("mon.{name}")));
    }
    if let Some(newest) = newest(&versions) {
        versions.remove(&newest);
    }
    versions.retain(|_, names| !names.is_empty());
    Ok(versions)
}

/// Returns the numeric components of a version, so that 16.2.15 sorts after 16.2.9.
fn numbers(version: &str) -> Vec<u64> {
    version.split(['.', '-']).map_while(|part| part.parse().ok()).collect()
}
