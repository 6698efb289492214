//! `Row::Prepare`: the finalizer and the cluster-wide support objects. The first monitor waits for all of them.
//! Later they are corrected only when the planner is idle, so that an object that the API server rejects never
//! blocks healing.

use moncluster_api::QuorumState;

use crate::action::{Action, SupportKind};
use crate::decision::{Reason, Row};
use crate::observation::{SupportFact, SupportState};
use crate::planner::{Choice, Planner, target};
use crate::view::ip_of;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    if !p.view.observation.cluster.finalizer {
        return Some(p.act(Row::Prepare, Action::AddFinalizer));
    }
    if p.status.bootstrapped {
        // While a member is out, the PDB keeps a drain from evicting another. The member's next pod reads the
        // options, which may have been corrected or rolled back.
        let is_urgent = matches!(p.view.state, QuorumState::Degraded | QuorumState::AtRisk);
        let differs = |kind: &SupportKind| {
            due(p).any(|fact| fact.kind == *kind && fact.state == SupportState::Differs && !fact.refused)
        };
        let budget = is_urgent.then_some(SupportKind::DisruptionBudget);
        let options = (is_urgent || p.view.cluster.is_fallback()).then_some(SupportKind::MonConfig);
        // No new monitor can join with an outdated key of `mon.`.
        let kind = budget.into_iter().chain(options).chain([SupportKind::MonKeyring]).find(differs)?;
        return Some(p.act(Row::Prepare, Action::ApplySupport { kind }));
    }
    if let Some(action) = support(p) {
        return Some(p.act(Row::Prepare, action));
    }
    if due(p).next().is_some() {
        return Some(p.idle(Row::Prepare));
    }
    let unusable = p.view.observation.support.iter().find_map(|fact| match &fact.state {
        SupportState::Unusable(text) => Some(text.clone()),
        SupportState::Missing if fact.kind.is_identity() => Some(KEY_LOST.into()),
        SupportState::Current
        | SupportState::Missing
        | SupportState::Differs
        | SupportState::Prunable
        | SupportState::Waiting
        | SupportState::Unwanted => None,
    });
    unusable.map(|text| {
        p.block(Reason::HealingSuspended, None, text);
        p.idle(Row::Prepare)
    })
}

/// Returns the next correction of a PVC, Service or support object, for when the planner is idle. PVCs go first.
pub(crate) fn next_correction(p: &Planner<'_>) -> Option<Action> {
    let seen = p.view.observation;
    let prunable = seen.claims.iter().find(|(_, claim)| claim.prunable && !claim.deleting);
    if let Some((member, claim)) = prunable {
        let target = target(&claim.uid, &claim.resource_version);
        return Some(Action::ProtectClaim { member: member.clone(), target });
    }
    // If the MonCluster is lost, a member's address is recovered from its PVC.
    let moved = p.status.members.iter().filter(|_| p.view.map.is_some()).find_map(|member| {
        let claim = seen.claims.get(&member.name).filter(|claim| !claim.deleting)?;
        let address = member
            .address
            .clone()
            .filter(|address| claim.address.as_ref().is_some_and(|it| it != address))?;
        let target = target(&claim.uid, &claim.resource_version);
        Some(Action::ReaddressClaim { member: member.name.clone(), target, address, expose: member.expose })
    });
    if moved.is_some() {
        return moved;
    }
    let mut outdated = seen.services.iter().filter(|(_, service)| service.outdated && !service.deleting);
    let service = outdated.find_map(|(member, service)| {
        // A load balancer may have assigned an IP other than the member's. Requesting that IP would make it
        // permanent.
        let recorded = p.address(member).as_deref().and_then(ip_of).filter(|_| service.expose.is_some());
        let ip = Some(recorded.or_else(|| service.ip.clone())?);
        let (member, expose, fenced) = (member.clone(), service.expose, service.fenced);
        Some(Action::ApplyService { member, ip, expose, fenced })
    });
    service.or_else(|| support(p))
}

/// Returns the action for the next support object to correct. One that was recently rejected does not delay the
/// others or an operation.
fn support(p: &Planner<'_>) -> Option<Action> {
    let fact = due(p).find(|fact| !fact.refused)?;
    let unwanted = fact.state == SupportState::Unwanted;
    let kind = fact.kind;
    Some(if unwanted { Action::DeleteSupport { kind } } else { Action::ApplySupport { kind } })
}

/// Returns the support objects that must and can be corrected.
fn due<'a>(p: &Planner<'a>) -> impl Iterator<Item = &'a SupportFact> + use<'a> {
    // Once there is data, a new key would lock all clients out of it.
    let has_data = p.status.fsid.is_some()
        || p.view.observation.claims.values().any(|claim| claim.retired_until.is_none());
    p.view.observation.support.iter().filter(move |fact| match &fact.state {
        SupportState::Missing => !(fact.kind.is_identity() && has_data),
        SupportState::Unwanted => !fact.kind.is_identity(),
        SupportState::Differs | SupportState::Prunable => true,
        SupportState::Current | SupportState::Waiting | SupportState::Unusable(_) => false,
    })
}

const KEY_LOST: &str = "the Secret with the key of mon. is gone while the cluster's volumes exist: restore it, see \
                        docs/guides/runbook.md, \"Key lost\"";
