//! Health checks derived from the metrics that MDS daemons report.

use std::collections::BTreeMap;

use mon_types::fsmap::{MdsInfo, MdsMetric, MdsMetricKind};
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::release::Release;

use super::pending::current;
use crate::service::Round;
use crate::service::checks::DETAIL_MAX;

/// A metric type: its ID, the first release that has its check, the check's code, and the summary text after the
/// count.
type Kind = (u16, Release, &'static str, &'static str);

const KINDS: &[Kind] = &[
    (1, Release::Pacific, "MDS_TRIM", "MDSs behind on trimming"),
    (2, Release::Pacific, "MDS_CLIENT_RECALL", "clients failing to respond to cache pressure"),
    (3, Release::Pacific, "MDS_CLIENT_LATE_RELEASE", "clients failing to respond to capability release"),
    (
        4,
        Release::Pacific,
        "MDS_CLIENT_RECALL_MANY",
        "MDSs have many clients failing to respond to cache pressure",
    ),
    (
        5,
        Release::Pacific,
        "MDS_CLIENT_LATE_RELEASE_MANY",
        "MDSs have many clients failing to respond to capability release",
    ),
    (6, Release::Pacific, "MDS_CLIENT_OLDEST_TID", "clients failing to advance oldest client/flush tid"),
    (
        7,
        Release::Pacific,
        "MDS_CLIENT_OLDEST_TID_MANY",
        "MDSs have clients failing to advance oldest client/flush tid",
    ),
    (8, Release::Pacific, "MDS_DAMAGE", "MDSs report damaged metadata"),
    (9, Release::Pacific, "MDS_READ_ONLY", "MDSs are read only"),
    (10, Release::Pacific, "MDS_SLOW_REQUEST", "MDSs report slow requests"),
    (11, Release::Pacific, "MDS_CACHE_OVERSIZED", "MDSs report oversized cache"),
    (12, Release::Pacific, "MDS_SLOW_METADATA_IO", "MDSs report slow metadata IOs"),
    (13, Release::Pacific, "MDS_CLIENTS_LAGGY", "client(s) laggy due to laggy OSDs"),
    (14, Release::Squid, "MDS_CLIENTS_LAGGY_MANY", "MDSs have clients laggy due to laggy OSDs"),
    (
        15,
        Release::Reef,
        "MDS_CLIENTS_BROKEN_ROOTSQUASH",
        "MDS report clients with broken root_squash implementation",
    ),
    (16, Release::Tentacle, "MDS_ESTIMATED_REPLAY_TIME", "estimated journal replay time"),
];

/// The check for a metric type that only a newer MDS knows.
const UNKNOWN: (&str, &str) = ("MDS_OTHER", "MDSs report an unknown health metric");

/// Adds a check for each kind of metric, with a line for each daemon that has it.
pub(super) fn checks(round: &Round<'_>, checks: &mut HealthCheckMap) {
    let (committed, news) = (&round.view.maps.fs.health, &round.next.fs.health);
    let mut found: BTreeMap<&str, (Severity, &str, Vec<String>)> = BTreeMap::new();
    let by_gid: BTreeMap<_, _> = current(round).daemons().map(|info| (info.gid, info)).collect();
    for info in by_gid.into_values() {
        let told = news.get(&info.gid).or_else(|| committed.get(&info.gid));
        for metric in told.iter().flat_map(|told| &told.metrics) {
            let severity = match metric.severity {
                0 => Severity::Error,
                1 => Severity::Warning,
                _ => Severity::Ok,
            };
            let (code, words) = check_of(metric.kind, round.identity.release);
            // The metric of `mds_inject_health_dummy` has the first unused number of each release.
            if code == UNKNOWN.0 && metric.message == "dummy" {
                continue;
            }
            let (worst, _, lines) = found.entry(code).or_insert((severity, words, Vec::new()));
            *worst = worst.worst(severity);
            lines.push(line(info, metric));
        }
    }
    for (code, (severity, words, mut lines)) in found {
        let count = lines.len();
        lines.truncate(DETAIL_MAX);
        match checks.0.get_mut(code) {
            // A damaged rank and non-fatal metadata damage share one code.
            Some(check) => check.detail.append(&mut lines),
            None => {
                let check = checks.add(code, severity, format!("{count} {words}"));
                check.count = i64::try_from(count).unwrap_or(i64::MAX);
                check.detail = lines;
            }
        }
    }
}

/// Returns the first release that has a check, or `None` if the check is not that of a metric.
pub(crate) fn first_release(code: &str) -> Option<Release> {
    KINDS.iter().find(|(_, _, known, _)| *known == code).map(|(_, since, ..)| *since)
}

/// Returns the code and summary of the check that a release raises for a metric.
fn check_of(kind: MdsMetricKind, release: Release) -> (&'static str, &'static str) {
    let known = KINDS.iter().find(|(number, since, ..)| *number == kind.0 && *since <= release);
    known.map_or(UNKNOWN, |(_, _, code, words)| (*code, *words))
}

fn line(info: &MdsInfo, metric: &MdsMetric) -> String {
    let more: Vec<String> = metric.metadata.iter().map(|(key, value)| format!("{key}: {value}")).collect();
    let space = if more.is_empty() { "" } else { " " };
    format!("mds.{}(mds.{}): {}{space}{}", info.name, info.rank, metric.message, more.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn squid_knows_many_laggy_clients() {
        assert_eq!(check_of(MdsMetricKind(14), Release::Reef), UNKNOWN);
        assert_eq!(check_of(MdsMetricKind(14), Release::Squid).0, "MDS_CLIENTS_LAGGY_MANY");
    }
}
