//! Keeps the monitors' stores off the Ceph cluster that they serve. A commit to such a store waits for a failed OSD,
//! and marking that OSD down needs a commit.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use moncluster_api::{MemberName, MonClusterStatus, ValidatedCluster};

use crate::observation::{ClaimFact, ClaimPhase, ClassState};
use crate::view::View;

/// The reason of conditions.
pub(crate) const CIRCULAR: &str = "CircularStorage";
pub(crate) const ADVICE: &str =
    "set spec.storage.volumeClaimTemplate.storageClassName to a class outside of this Ceph cluster";

/// Returns the class of a new member's PVC, or `None` for the default class. That is the last choice, because it may
/// have become one of this Ceph cluster since the first member was created.
pub fn class_for_new_members(
    cluster: &ValidatedCluster,
    status: &MonClusterStatus,
    claims: &BTreeMap<MemberName, ClaimFact>,
    classes: &BTreeMap<String, ClassState>,
) -> Option<String> {
    let allowed = |it| named(it).filter(|name| classes.get(*name) != Some(&ClassState::Circular));
    let mut used = used_classes(claims).chain(&status.storage_class_name);
    let inherited = used.find(|name| classes.get(*name) == Some(&ClassState::Usable));
    let correction = allowed(cluster.requested()).filter(|_| claims.values().any(|it| it.circular));
    allowed(cluster).or(inherited).or(correction).cloned()
}

pub(crate) fn choose(view: &View<'_>) -> Option<String> {
    let seen = view.observation;
    class_for_new_members(view.cluster, &seen.status, &seen.claims, &seen.classes)
}

/// Returns the classes that have provided a volume outside of this Ceph cluster, the newest member's first.
pub(crate) fn used_classes(claims: &BTreeMap<MemberName, ClaimFact>) -> impl Iterator<Item = &String> {
    let mut all: Vec<_> =
        claims.iter().filter(|(_, it)| it.phase != ClaimPhase::Pending && !it.circular).collect();
    all.sort_by_key(|(name, claim)| (claim.retired_until.is_some(), Reverse(name.index())));
    all.into_iter().map(|(_, claim)| &claim.class)
}

pub(crate) fn is_circular(view: &View<'_>, name: &MemberName) -> bool {
    view.observation.claims.get(name).is_some_and(|claim| claim.circular)
}

/// Returns why a new member must not use its PVC.
pub(crate) fn rejection(view: &View<'_>, name: &MemberName) -> Option<String> {
    is_circular(view, name).then(|| {
        format!("the PVC of mon.{name} would be stored on the Ceph cluster that it serves: {ADVICE}")
    })
}

/// Reports a member's PVC, or a class in the spec, that is on this Ceph cluster.
pub(crate) fn problem(view: &View<'_>, status: &MonClusterStatus) -> Option<(&'static str, String)> {
    if let Some(name) = view.voters.iter().find(|name| is_circular(view, name)) {
        let advice = choose(view).map_or(ADVICE, |_| "the operator replaces it on a spare node");
        let text = format!(
            "the store of mon.{name} is on the Ceph cluster that it serves, so the failure of an OSD can stop the quorum: {advice}"
        );
        return Some((CIRCULAR, text));
    }
    let class = named(view.cluster.requested())
        .filter(|name| view.observation.classes.get(*name) == Some(&ClassState::Circular));
    let of_spec = class.map(|name| {
        format!("the StorageClass {name} is provided by this Ceph cluster, and is not used: {ADVICE}")
    });
    Some((CIRCULAR, of_spec.or_else(|| status.members.iter().find_map(|it| rejection(view, &it.name)))?))
}

fn named(cluster: &ValidatedCluster) -> Option<&String> {
    cluster.spec().storage.volume_claim_template.storage_class_name.as_ref()
}
