//! `Row::Sweep`: garbage-collects objects that belong to no member. It needs a full quorum and the committed
//! monmap. It removes learners that belong to no operation, then orphaned StatefulSets and Services, then PVCs. A
//! PVC is first marked as retired and deleted when its retention expires, or earlier if it holds the only volume
//! available to a new member.

use moncluster_api::{MemberName, Moment, QuorumState};

use crate::action::{Action, MonitorCall, Verb};
use crate::decision::{Reason, Requeue, Row};
use crate::placement;
use crate::planner::{Choice, Planner, removal_id, target};
use crate::view::View;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let map = p.view.map?;
    if p.view.state != QuorumState::Full || p.status.operation.is_some() {
        return None;
    }
    let gone: Vec<MemberName> =
        p.status.members.iter().map(|m| m.name.clone()).filter(|name| !p.view.is_voter(name)).collect();
    if !gone.is_empty() {
        gone.iter().for_each(|name| p.remove_from_status(name));
        return Some(Choice { row: Row::Sweep, action: None, requeue: Requeue::Now });
    }
    if let Some(learner) = map
        .learners
        .iter()
        .find(|learner| learner.name.index().is_some() && !p.view.is_external(&learner.name))
    {
        let (via, _) = p.view.quorum_source?;
        let action = Action::Monitor(MonitorCall {
            via: via.clone(),
            verb: Verb::RemoveLearner { name: learner.name.clone() },
            expected_epoch: map.epoch,
            operation_id: removal_id(&format!("sweep-{}-{}", learner.name, map.epoch), p.now()),
        });
        return Some(p.act(Row::Sweep, action));
    }
    objects(p).or_else(|| claims(p))
}

fn objects(p: &Planner<'_>) -> Option<Choice> {
    let seen = p.view.observation;
    let sets = seen.stateful_sets.iter().filter(|(name, set)| !set.deleting && !p.view.is_voter(name));
    if let Some((member, set)) = sets.into_iter().next() {
        let target = target(&set.uid, &set.resource_version);
        return Some(p.act(Row::Sweep, Action::DeleteStatefulSet { member: member.clone(), target }));
    }
    let mut services =
        seen.services.iter().filter(|(name, service)| !service.deleting && !p.view.is_voter(name));
    services.next().map(|(member, service)| {
        let target = target(&service.uid, &service.resource_version);
        p.act(Row::Sweep, Action::DeleteService { member: member.clone(), target })
    })
}

fn claims(p: &mut Planner<'_>) -> Option<Choice> {
    let seen = p.view.observation;
    let keep = p.view.cluster.retention().failed_member.0;
    let mut orphans = seen.claims.iter().filter(|(name, claim)| !claim.deleting && !p.view.is_voter(name));
    let due = |until: Option<Moment>| until.is_none_or(|until| until <= p.now());
    // All members have all data, so a former member's volume matters less than being able to replace the next
    // failed member.
    let blocking = blocking_retained_claim(&p.view);
    let (member, claim) =
        orphans.find(|(name, claim)| due(claim.retired_until) || blocking.as_ref() == Some(*name))?;
    let (member, target) = (member.clone(), target(&claim.uid, &claim.resource_version));
    let action = match claim.retired_until {
        None => Action::RetireClaim { member, target, until: p.now().after(keep) },
        Some(_) => {
            let early =
                if due(claim.retired_until) { "" } else { ": no other node has one for a new member" };
            let text = format!("deleting the volume of former member mon.{member}{early}");
            p.emit_event(Reason::VolumeDeleted, Some(&member), text);
            Action::DeleteClaim { member, target }
        }
    };
    Some(p.act(Row::Sweep, action))
}

/// Returns the member whose retained PVC holds the only volume for a new member. A size or class that no member has
/// yet may be a mistake, and does not justify a deletion.
fn blocking_retained_claim(view: &View<'_>) -> Option<MemberName> {
    let find = |view: &View<'_>| {
        placement::blocking_retained_claim(view).filter(|_| !placement::has_spare(view)).cloned()
    };
    let template = &view.cluster.spec().storage.volume_claim_template;
    match view
        .observation
        .status
        .rollout
        .last_good
        .as_ref()
        .is_some_and(|it| it.volume_claim_template != *template)
    {
        true => view.with_alternative(find).flatten(),
        false => find(view),
    }
}
