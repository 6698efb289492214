//! What all services' health checks share: the limit of their detail, and the releases that have them. The releases of
//! MDS metrics are in `fs/metrics.rs`.

use std::ops::RangeInclusive;

use mon_types::release::Release;

/// Maximum number of detail lines of a check. ceph-mon has no limit, but the lines are stored again with each change.
pub(crate) const DETAIL_MAX: usize = 1000;

const NEWEST: Release = Release::ALL[Release::ALL.len() - 1];

const LIMITED: [(&str, RangeInclusive<Release>); 9] = [
    ("MON_NETSPLIT", Release::Squid..=NEWEST),
    ("NONEXISTENT_MON_CRUSH_LOC_STRETCH_MODE", Release::Squid..=NEWEST),
    ("NVMEOF_GATEWAY_DELETING", Release::Tentacle..=NEWEST),
    ("NVMEOF_GATEWAY_DOWN", Release::Tentacle..=NEWEST),
    ("NVMEOF_SINGLE_GATEWAY", Release::Tentacle..=NEWEST),
    ("OSD_FILESTORE", Release::Quincy..=Release::Reef),
    ("OSD_UNREACHABLE", Release::Reef..=NEWEST),
    ("STRETCH_MODE_BUCKET_WEIGHT_IMBALANCE", Release::Tentacle..=NEWEST),
    ("UNEVEN_WEIGHTS_STRETCH_MODE", Release::Pacific..=Release::Squid),
];

/// Whether a release has the health check with this code.
pub(crate) fn has_check(release: Release, code: &str) -> bool {
    LIMITED.iter().all(|(limited, releases)| *limited != code || releases.contains(&release))
}
