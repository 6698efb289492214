//! `Row::Recreate`: a member has its store, but its Service, StatefulSet or ConfigMap is missing, or the StatefulSet
//! was scaled. The objects are recreated under the same identity. That changes no membership, so it needs no
//! quorum: `Row::QuorumUnknown` and `Row::QuorumLost` do it, too.

use moncluster_api::{MemberName, OperationKind, QuorumState};

use crate::action::{Action, Role};
use crate::decision::Row;
use crate::operation::recover::is_declared_lost;
use crate::planner::{Choice, Planner, target};
use crate::view::ip_of;

pub(crate) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    missing(p).map(|action| p.act(Row::Recreate, action))
}

/// Deletes a voter's Service that has the wrong address, when there is no quorum for a Readdress operation.
/// Restoring a backup creates Services with new addresses. All are deleted before any is created, because one may
/// hold another's address.
pub(super) fn delete_misaddressed_service(p: &Planner<'_>) -> Option<Action> {
    let seen = p.view.observation;
    let mut voters = p.status.members.iter().filter(|member| is_remaining_voter(p, &member.name));
    voters.find_map(|member| {
        let name = &member.name;
        let recorded = member.address.as_deref().and_then(ip_of)?;
        let service = seen.services.get(name).filter(|service| !service.deleting)?;
        let is_elsewhere = service.ip.as_ref().is_some_and(|ip| *ip != recorded);
        let target = target(&service.uid, &service.resource_version);
        (is_elsewhere && !seen.addresses_refused.contains(name))
            .then(|| Action::DeleteService { member: name.clone(), target })
    })
}

/// Returns the action that recreates a voter's next missing object.
pub(super) fn missing(p: &Planner<'_>) -> Option<Action> {
    let members = p.status.members.iter().map(|member| &member.name);
    members.filter(|name| is_remaining_voter(p, name)).find_map(|name| missing_object_of(p, name))
}

/// Returns whether a member votes and no recovery has declared it lost.
pub(super) fn is_remaining_voter(p: &Planner<'_>, name: &MemberName) -> bool {
    p.view.is_voter(name) && !is_declared_lost(p.status.operation.as_ref(), name)
}

fn missing_object_of(p: &Planner<'_>, name: &MemberName) -> Option<Action> {
    let seen = p.view.observation;
    let member = p.status.member(name)?;
    // Without its store the member would start with an empty one, under an identity that has voted.
    p.view.store(name)?;
    if !seen.services.contains_key(name) && !seen.addresses_refused.contains(name) {
        let ip = Some(member.address.as_deref().and_then(ip_of)?);
        let (expose, fenced) = (member.expose, member.fenced);
        return Some(Action::ApplyService { member: name.clone(), ip, expose, fenced });
    }
    match seen.stateful_sets.get(name) {
        // It would take its node back because of an election.
        None if has_given_up_node(p, name) && p.view.state != QuorumState::Lost => None,
        None => p.stateful_set(name, Role::Voter),
        // The StatefulSet still has a new member's role although the member votes, or its next pod would not start.
        Some(set) if (set.role != Role::Voter || !set.is_intact()) && !set.deleting => {
            p.stateful_set(name, Role::Voter)
        }
        Some(_) => None,
    }
}

/// Returns whether a member with a store may have been stopped for its replacement.
fn has_given_up_node(p: &Planner<'_>, name: &MemberName) -> bool {
    p.status.operation.as_ref().is_some_and(|it| {
        let has_pod = |new: &MemberName| p.view.observation.pods.contains_key(new);
        it.target == *name
            && it.kind == OperationKind::Replace
            && it.replacement.as_ref().is_some_and(has_pod)
    })
}
