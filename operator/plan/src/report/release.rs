//! Keeps `status.release` current, and accepts `spec.release` only if the cluster can take that step.

use moncluster_api::{CephRelease, MonClusterStatus, ReleaseStatus};

use crate::decision::{Event, Reason};
use crate::view::View;

pub(super) fn update(view: &View<'_>, status: &mut MonClusterStatus) {
    let has_volumes = view.observation.claims.values().any(|claim| claim.retired_until.is_none());
    let is_new = !status.bootstrapped && (status.operation.is_some() || !has_volumes);
    let release = &mut status.release;
    release.current = view.map.and_then(|map| map.release).or(release.current);
    let wanted = view.cluster.spec().release;
    match (wanted, release.current) {
        (None, _) => (release.target, release.refused) = (None, None),
        (Some(_), None) if is_new => release.target = wanted,
        // Until the monmap of an adopted cluster is read, its monitors keep the release of their stores.
        (Some(_), None) => {}
        (Some(wanted), Some(current)) if release.target == Some(wanted) && wanted >= current => {
            release.refused = None;
        }
        (Some(wanted), Some(current)) if view.map.is_some() || wanted <= current => {
            release.refused = refusal(view, current, wanted);
            release.target = match release.refused {
                None => Some(wanted),
                Some(_) => release.target.map(|_| current),
            };
        }
        (Some(_), Some(_)) => {}
    }
}

fn refusal(view: &View<'_>, current: CephRelease, wanted: CephRelease) -> Option<String> {
    if wanted < current {
        return Some(format!("the cluster is at {current} and cannot be downgraded to {wanted}"));
    }
    if wanted == current {
        return None;
    }
    let furthest = current.furthest_upgrade();
    if wanted > furthest {
        return Some(format!("the cluster is at {current}: upgrade to {furthest} before {wanted}"));
    }
    let Some(osds) = &view.observation.ceph.osds else {
        let why = if view.observation.ceph.no_commands { ": update the monitors' image" } else { "" };
        return Some(format!("the OSD map cannot be read to check the upgrade to {wanted}{why}"));
    };
    let fits = osds.count == 0 || osds.required.is_some_and(|required| wanted <= required.furthest_upgrade());
    (!fits).then(|| {
        format!(
            "require_osd_release is more than two releases older than {wanted}: upgrade the OSDs and run 'ceph osd \
             require-osd-release {current}' first"
        )
    })
}

/// Returns the events for changes of the release status.
pub(super) fn events(before: &ReleaseStatus, after: &ReleaseStatus) -> Vec<Event> {
    let event = |reason, message| Event { reason, member: None, message };
    let refused = after.refused.clone().filter(|_| after.refused != before.refused);
    let changed = before.current.zip(after.current).filter(|(old, new)| old != new);
    let changed = changed.map(|(old, new)| format!("the cluster is upgraded from {old} to {new}"));
    let refused = refused.map(|text| event(Reason::ReleaseRefused, text));
    refused.into_iter().chain(changed.map(|text| event(Reason::ReleaseChanged, text))).collect()
}
