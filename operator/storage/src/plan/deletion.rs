//! Holds the deletion of a CephStorage, and of its MonCluster, while PersistentVolumes use the storage.

use moncluster_api::label;

use super::Output;
use crate::{Action, ClaimState, ClientVolume, Guard, Guarded, Observation};

/// Maximum number of volumes that the status names.
const NAMED_MAX: usize = 5;

pub(super) fn plan_guards(seen: &Observation, out: &mut Output<'_>) {
    let meta = &seen.storage.metadata;
    let own =
        Guard::of(meta.finalizers.as_ref(), meta.annotations.as_ref(), meta.deletion_timestamp.is_some());
    // The MonCluster may be missing or invalid.
    let fsid = seen.cluster.fsid.as_ref().or_else(|| seen.claims.values().map(|it| &it.fsid).next());
    let is_stored_here = |it: &&ClientVolume| {
        out.status.storage_classes.contains(&it.class)
            || (it.cluster_id.is_some() && it.cluster_id.as_ref() == fsid)
    };
    let volumes: Vec<_> = seen.client_volumes.iter().filter(is_stored_here).collect();
    // A deleted namespace takes the OSDs' PVCs with it. A guard would then only keep it in Terminating.
    let has_osds = seen.claims.values().any(|it| !it.deleting && it.state != ClaimState::Removed);
    let is_used = has_osds && !volumes.is_empty();
    // Nothing would remove the MonCluster's finalizer once the CephStorage is gone.
    let stays = !(own.deleting && own.is_forced);
    let cluster =
        seen.cluster.guard.map(|it| (Guarded::Cluster, "moncluster", Some(&seen.storage.spec.cluster), it));
    let (mut actions, mut blocked) = (Vec::new(), None);
    for (object, kind, name, guard) in
        cluster.into_iter().chain([(Guarded::Storage, "cephstorage", meta.name.as_ref(), own)])
    {
        // Kubernetes rejects a new finalizer on an object that is being deleted.
        let is_set = is_used && stays && !guard.is_forced && (guard.is_set || !guard.deleting);
        if is_set != guard.is_set {
            actions.push(Action::SetGuard { object, is_set });
        }
        if is_set && guard.deleting {
            let object = format!("{kind}/{}", name.map_or("", String::as_str));
            blocked = Some(format!(
                "the deletion of {object} waits for the PersistentVolumes {}: delete them, or run kubectl annotate {object} {}=true, \
                 which stops the daemons. To keep them, see docs/guides/runbook.md, \"Take back a deletion\"",
                describe(&volumes),
                label::FORCE_DELETE
            ));
        }
    }
    out.always(actions);
    out.set_deletion_blocker(blocked);
}

fn describe(volumes: &[&ClientVolume]) -> String {
    let name = |it: &&ClientVolume| {
        it.claim.as_ref().map_or_else(|| it.name.clone(), |claim| format!("{} (PVC {claim})", it.name))
    };
    let named = volumes.iter().take(NAMED_MAX).map(name).collect::<Vec<_>>().join(", ");
    match volumes.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
