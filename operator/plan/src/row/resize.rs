//! `Row::Resize`: a volume is smaller than the spec says, and can grow. One at a time is expanded, so a size that the
//! storage system cannot provide reaches only one PVC.

use moncluster_api::{MemberName, QuorumState};

use crate::action::Action;
use crate::cause::has_full_disk;
use crate::decision::Row;
use crate::planner::{Choice, Planner, target};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let bytes = p.view.cluster.requested().storage_bytes();
    let is_expanding =
        |name: &MemberName| p.view.store(name).is_some_and(|it| it.expanding && it.bytes == bytes);
    if p.view.state != QuorumState::Full || p.view.voters.iter().any(is_expanding) {
        return None;
    }
    p.view.voters.iter().find_map(|name| expand(p, name))
}

/// A monitor that is down with a full disk needs the space to return, so this does not wait for a quorum.
pub(super) fn expand_full_volume(p: &mut Planner<'_>) -> Option<Choice> {
    // A quota that rejects the size must not keep the member from being replaced.
    if !p.view.observation.refusals.is_empty() {
        return None;
    }
    p.view.voters.iter().filter(|name| has_full_disk(&p.view, name)).find_map(|name| expand(p, name))
}

fn expand(p: &Planner<'_>, name: &MemberName) -> Option<Choice> {
    let bytes = p.view.cluster.requested().storage_bytes();
    let claim =
        p.view.store(name).filter(|claim| claim.bytes < bytes && claim.expandable && !claim.deleting)?;
    let target = target(&claim.uid, &claim.resource_version);
    Some(p.act(Row::Resize, Action::ResizeClaim { member: name.clone(), target, bytes }))
}
