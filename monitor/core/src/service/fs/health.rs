//! Health checks of file systems.

use mon_types::fsmap::{FsFlags, FsId, FsMap, MdsMap, MdsState};
use mon_types::health::{HealthCheckMap, Severity};

use super::pending::current;
use super::standby::find_replacement;
use super::{metrics, restore};
use crate::service::Round;
use crate::service::checks::DETAIL_MAX;

pub(super) fn checks(round: &Round<'_>) -> HealthCheckMap {
    let mut checks = HealthCheckMap::default();
    check_filesystems(&mut checks, current(round));
    metrics::checks(round, &mut checks);
    restore::check(round, &mut checks);
    checks
}

/// A health check: code, severity, singular and plural summary, and a function that returns an affected file
/// system's detail.
type CheckDef =
    (&'static str, Severity, &'static str, &'static str, fn(&FsMap, FsId, &MdsMap) -> Option<String>);

const CHECKS: &[CheckDef] = &[
    ("FS_DEGRADED", Severity::Warning, "filesystem is degraded", "filesystems are degraded", |_, _, fs| {
        fs.is_degraded().then(|| "is degraded".into())
    }),
    (
        "FS_WITH_FAILED_MDS",
        Severity::Warning,
        "filesystem has a failed mds daemon",
        "filesystems have a failed mds daemon",
        |map, id, fs| {
            let count = fs.failed.iter().filter(|rank| find_replacement(map, id, **rank).is_none()).count();
            (count > 0).then(|| format!("has {count} failed mds{}", if count > 1 { "s" } else { "" }))
        },
    ),
    ("MDS_ALL_DOWN", Severity::Error, "filesystem is offline", "filesystems are offline", |_, _, fs| {
        let is_offline = fs.up.is_empty() && fs.max_mds > 0;
        is_offline.then(|| "is offline because no MDS is active for it.".into())
    }),
    (
        "MDS_UP_LESS_THAN_MAX",
        Severity::Warning,
        "filesystem is online with fewer MDS than max_mds",
        "filesystems are online with fewer MDS than max_mds",
        |_, _, fs| {
            let (count, wanted) = (fs.in_ranks.len(), fs.max_mds);
            let is_less = i32::try_from(count).is_ok_and(|count| count < wanted);
            is_less.then(|| format!("has {count} MDS online, but wants {wanted}"))
        },
    ),
    (
        "MULTIMDS_WITH_OLDSNAPS",
        Severity::Error,
        "filesystem is multi-active mds with old snapshots",
        "filesystems are multi-active mds with old snapshots",
        |_, _, fs| {
            let had_snapshots = u32::from(fs.ever_allowed) & FsFlags::ALLOW_SNAPS.0 != 0;
            let is_unsafe =
                fs.max_mds > 1 && had_snapshots && !fs.flags.contains(FsFlags::ALLOW_MULTIMDS_SNAPS);
            is_unsafe.then(|| "has several active MDS, and may have snapshots from before Mimic".into())
        },
    ),
    (
        "FS_INLINE_DATA_DEPRECATED",
        Severity::Warning,
        "filesystem with deprecated feature inline_data",
        "filesystems with deprecated feature inline_data",
        |_, _, fs| fs.inline_data.then(|| "has deprecated feature inline_data enabled.".into()),
    ),
];

fn check_filesystems(checks: &mut HealthCheckMap, map: &FsMap) {
    let all = || map.filesystems.iter().map(|(id, fs)| (*id, &fs.mds_map));
    let mut add = |code: &str, severity, summary: String, detail: Vec<String>| {
        let check = checks.add(code, severity, summary);
        check.count = i64::try_from(detail.len()).unwrap_or(i64::MAX);
        check.detail = detail.into_iter().take(DETAIL_MAX).collect();
    };
    for (code, severity, one, several, look) in CHECKS {
        let say = |(id, fs): (FsId, &MdsMap)| Some(format!("fs {} {}", fs.fs_name, look(map, id, fs)?));
        let detail: Vec<String> = all().filter_map(say).collect();
        let words = if detail.len() == 1 { one } else { several };
        if !detail.is_empty() {
            add(code, *severity, format!("{} {words}", detail.len()), detail);
        }
    }
    let damaged = all().flat_map(|(_, fs)| {
        fs.damaged.iter().map(move |rank| format!("fs {} mds.{rank} is damaged", fs.fs_name))
    });
    let damaged: Vec<String> = damaged.collect();
    if !damaged.is_empty() {
        let plural = if damaged.len() == 1 { "" } else { "s" };
        add("MDS_DAMAGE", Severity::Error, format!("{} mds daemon{plural} damaged", damaged.len()), damaged);
    }
    let there = map.standbys.len();
    let lacking = all().map(|(_, fs)| {
        let followers = fs.daemons.values().filter(|info| info.state == MdsState::STANDBY_REPLAY).count();
        usize::try_from(fs.standby_count_wanted).unwrap_or(0).saturating_sub(there + followers)
    });
    let lacking = lacking.max().unwrap_or(0);
    if lacking > 0 {
        let text = "insufficient standby MDS daemons available";
        let detail = vec![format!("have {there}; want {lacking} more")];
        add("MDS_INSUFFICIENT_STANDBY", Severity::Warning, text.into(), detail);
    }
}
