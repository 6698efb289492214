//! The `StorageHealthy` condition: problems with the members' volumes.

use moncluster_api::{MemberName, MonClusterStatus, OutageCause};

use crate::cause::has_full_disk;
use crate::danger;
use crate::decision::Reason;
use crate::observation::ClaimFact;
use crate::planner::Planner;
use crate::storage_class::{self, CIRCULAR};
use crate::view::View;

pub(crate) const CONDITION: &str = "StorageHealthy";

const DISK_FULL: &str = "DiskFull";
const NOT_EXPANDABLE: &str = "NotExpandable";

/// Returns the worst problem, as a reason and a message.
pub(crate) fn problem(view: &View<'_>, status: &MonClusterStatus) -> Option<(&'static str, String)> {
    danger::problem(view)
        .or_else(|| storage_class::problem(view, status))
        .or_else(|| lost(status))
        .or_else(|| full(view, status))
        .or_else(|| low(view))
        .or_else(|| slow(view))
        .or_else(|| not_expandable(view))
        .or_else(|| expanding(view))
}

/// Returns a difference from the spec that the operator does not correct.
pub(crate) fn remark(view: &View<'_>, status: &MonClusterStatus) -> Option<(&'static str, String)> {
    let wanted = view.cluster.requested().storage_bytes();
    let other = claims(view).find(|(_, claim)| claim.outdated && !status.rollout.moving_volumes);
    let other = other
        .map(|(name, _)| ("OtherClass", name, "has another storage class or access mode than the spec says"));
    let larger = claims(view).find(|(_, claim)| claim.bytes > wanted);
    let larger =
        larger.map(|(name, _)| ("LargerThanSpec", name, "is larger than the spec says, and cannot shrink"));
    let (reason, name, what) = other.or(larger)?;
    Some((
        reason,
        format!("{} {what}: kubectl moncluster replace {name} creates a new one", volume(view, name)),
    ))
}

/// Publishes an event when a store is in danger or on this Ceph cluster, a disk is full, or a size cannot be applied.
pub(crate) fn emit_problem_event(p: &mut Planner<'_>) {
    let before = p.view.observation.status.condition(CONDITION).map(|condition| &condition.reason);
    let now = p.status.condition(CONDITION).filter(|now| Some(&now.reason) != before);
    let is_serious = |reason: &str| [CIRCULAR, DISK_FULL, NOT_EXPANDABLE].contains(&reason);
    if let Some(now) = now.filter(|now| is_serious(&now.reason) || p.status.store_danger().is_some()) {
        p.emit_event(Reason::StorageUnhealthy, None, now.message.clone());
    }
}

/// Reports a volume that is smaller than the spec and cannot be expanded.
pub(crate) fn not_expandable(view: &View<'_>) -> Option<(&'static str, String)> {
    let wanted = view.cluster.requested().storage_bytes();
    let size = |claim: &ClaimFact| claim.bytes.max(claim.capacity.unwrap_or(0));
    let (name, claim) = claims(view).find(|(_, claim)| size(claim) < wanted && !claim.expandable)?;
    let message = format!(
        "{} has {has} and its storage class cannot expand it to {}: set the size back to {has}, or move to a larger \
         volume with kubectl moncluster replace {name}",
        volume(view, name),
        quantity(wanted),
        has = quantity(size(claim)),
    );
    Some((NOT_EXPANDABLE, message))
}

fn expanding(view: &View<'_>) -> Option<(&'static str, String)> {
    let (name, claim) = claims(view).find(|(_, claim)| claim.expanding)?;
    let message = format!(
        "{} is being expanded to {}: if this persists, see the events of the PVC; kubectl moncluster replace {name} creates \
         a new one",
        volume(view, name),
        quantity(claim.bytes)
    );
    Some(("Expanding", message))
}

fn lost(status: &MonClusterStatus) -> Option<(&'static str, String)> {
    let member = status.members.iter().find(|member| {
        matches!(member.out_cause, Some(OutageCause::VolumeLost | OutageCause::StoreCorrupt))
    })?;
    Some(("StoreLost", format!("the store of mon.{} is lost", member.name)))
}

fn full(view: &View<'_>, status: &MonClusterStatus) -> Option<(&'static str, String)> {
    let members = status.members.iter().filter(|member| has_full_disk(view, &member.name));
    let volumes: Vec<_> = members.map(|member| volume(view, &member.name)).collect();
    let advice = "free space there, or raise the size in spec.storage.volumeClaimTemplate";
    (!volumes.is_empty()).then(|| (DISK_FULL, format!("no space left on {}: {advice}", volumes.join(", "))))
}

fn slow(view: &View<'_>) -> Option<(&'static str, String)> {
    view.answers()
        .find_map(|(_, answer)| Some(("DiskSlow", answer.health_checks.get("MON_DISK_SLOW")?.clone())))
}

fn low(view: &View<'_>) -> Option<(&'static str, String)> {
    let checks = ["MON_DISK_CRIT", "MON_DISK_LOW", "MON_DISK_BIG"];
    let text =
        view.answers().find_map(|(_, answer)| checks.iter().find_map(|it| answer.health_checks.get(*it)))?;
    let sized = view.answers().filter(|(_, answer)| answer.disk_bytes_total > 0);
    let fullest = sized
        .min_by_key(|(_, it)| u128::from(it.disk_bytes_available) * 100 / u128::from(it.disk_bytes_total));
    let fullest =
        fullest.map_or_else(String::new, |(name, _)| format!("; the fullest is {}", volume(view, name)));
    Some(("DiskSpace", format!("{text}{fullest}")))
}

fn claims<'v>(view: &'v View<'_>) -> impl Iterator<Item = (&'v MemberName, &'v ClaimFact)> {
    view.voters.iter().filter_map(|name| Some((name, view.store(name)?)))
}

fn volume(view: &View<'_>, name: &MemberName) -> String {
    let node = view.observation.pods.get(name).and_then(|pod| pod.node.as_ref());
    let node = node.map_or_else(String::new, |node| format!(" on node {node}"));
    format!("PVC {} of mon.{name}{node}", view.cluster.names().claim(name))
}

/// Formats bytes as a Kubernetes quantity, in the largest exact unit.
pub(super) fn quantity(bytes: u64) -> String {
    let units = [(1 << 40, "Ti"), (1 << 30, "Gi"), (1_000_000_000, "G"), (1 << 20, "Mi")];
    let exact = units.into_iter().find(|(scale, _)| bytes.is_multiple_of(*scale));
    exact.map_or_else(|| bytes.to_string(), |(scale, unit)| format!("{}{unit}", bytes / scale))
}
