//! `Row::Recover`: a MonRecovery confirms that members, or their addresses, are permanently lost. The recovery does
//! not start if it could create a second quorum or lose more than was confirmed.

use std::time::Duration;

use moncluster_api::{
    Candidate, MemberName, MonRecoveryStatus, OperationKind, OperationResult, OutageCause, RecoveryPhase,
    majority,
};

use crate::cause::cause;
use crate::decision::{Reason, Row};
use crate::observation::RecoveryFact;
use crate::operation::{recover, restore};
use crate::planner::{Choice, Planner, Start};
use crate::report::candidates;
use crate::view::LEADERLESS_TIMEOUT;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let request = newest(p).cloned();
    let operation = p.status.operation.clone();
    let under_way = operation.as_ref().filter(|operation| operation.kind == OperationKind::Recover);
    let is_new = |request: &&RecoveryFact| under_way.is_none_or(|operation| operation.id != request.uid);
    if let Some(request) = request.as_ref().filter(is_new) {
        if let Some(ended) = p.status.history.iter().find(|ended| ended.id == request.uid) {
            // The operator exited before it wrote the result.
            let phase = match ended.result {
                OperationResult::Succeeded => RecoveryPhase::Succeeded,
                OperationResult::Aborted => RecoveryPhase::Failed,
            };
            let message = ended.message.clone();
            set_recovery_status(p, request, phase, message);
        } else {
            match survivors(p, request) {
                // A restore first removes its new member.
                Ok(_) if under_way.is_some_and(restore::is_restore) => {
                    if under_way.is_some_and(|it| it.abort.is_none()) {
                        return Some(restore::fail(p, &format!("MonRecovery {} replaces it", request.name)));
                    }
                }
                Ok(_) if operation.is_some() => {
                    let text = "aborted for a recovery, because members are permanently lost".to_owned();
                    return Some(p.finish(OperationResult::Aborted, Reason::RecoveryStarted, text));
                }
                Ok(survivors) => {
                    let choice = match &request.backup {
                        Some(backup) => super::restore::begin(p, request, backup),
                        None => begin(p, request, survivors),
                    };
                    set_recovery_status(p, request, RecoveryPhase::Running, "planned".into());
                    return Some(choice);
                }
                Err(CannotStart::Waiting(why)) => {
                    set_recovery_status(p, request, RecoveryPhase::Waiting, why)
                }
                Err(CannotStart::Failed(why)) => {
                    p.emit_event(
                        Reason::RecoveryAborted,
                        None,
                        format!("MonRecovery {}: {why}", request.name),
                    );
                    set_recovery_status(p, request, RecoveryPhase::Failed, why);
                }
            }
        }
    }
    let operation = under_way?;
    let choice = match restore::is_restore(operation) {
        true => Some(restore::next(p, operation)),
        false => recover::next(p, operation),
    };
    if let Some(own) = p.view.observation.recoveries.iter().find(|it| it.uid == operation.id) {
        let ended = p.status.history.first().filter(|ended| ended.id == operation.id);
        let (phase, message) = match (&p.status.operation, ended) {
            (Some(now), _) => (RecoveryPhase::Running, now.message.clone()),
            (None, Some(ended)) if ended.result == OperationResult::Succeeded => {
                (RecoveryPhase::Succeeded, ended.message.clone())
            }
            (None, ended) => {
                (RecoveryPhase::Failed, ended.map_or_else(String::new, |ended| ended.message.clone()))
            }
        };
        if p.recovery.is_none() {
            set_recovery_status(p, own, phase, message);
        }
    }
    choice
}

/// Returns the newest unfinished MonRecovery. A later one names members that were found to be lost meanwhile.
fn newest<'a>(p: &Planner<'a>) -> Option<&'a RecoveryFact> {
    p.view.observation.recoveries.iter().rev().find(|it| !it.status.phase.is_final())
}

/// Sets the newest MonRecovery to Waiting, with this reason.
pub(super) fn hold(p: &mut Planner<'_>, why: &str) {
    if let Some(request) = newest(p) {
        set_recovery_status(p, request, RecoveryPhase::Waiting, why.to_owned());
    }
}

fn set_recovery_status(p: &mut Planner<'_>, about: &RecoveryFact, phase: RecoveryPhase, message: String) {
    let message = message.chars().take(512).collect();
    let mut survivors = about.status.survivors.clone();
    if survivors.is_empty()
        && let Some(operation) = p.status.operation.as_ref().filter(|operation| operation.id == about.uid)
    {
        survivors = ranked(p, &operation.survivors);
    }
    let status = MonRecoveryStatus { phase, message, survivors };
    if status != about.status {
        p.recovery = Some((about.name.clone(), status));
    }
}

/// The reason why a recovery does not start.
pub(super) enum CannotStart {
    /// The recovery may start later.
    Waiting(String),
    Failed(String),
}

/// Validates a MonRecovery and returns the surviving members.
fn survivors(p: &Planner<'_>, request: &RecoveryFact) -> Result<Vec<MemberName>, CannotStart> {
    let view = &p.view;
    let list =
        |names: &[MemberName]| names.iter().map(|name| format!("mon.{name}")).collect::<Vec<_>>().join(", ");
    if !p.status.bootstrapped {
        return Err(CannotStart::Failed("the cluster has never had a quorum: nothing can be lost".into()));
    }
    if view.quorum_source.is_some() {
        return Err(CannotStart::Failed(
            "there is a quorum: the operator replaces lost members automatically".into(),
        ));
    }
    if let Some(backup) = &request.backup {
        return super::restore::check(p, request, backup).map(|()| Vec::new());
    }
    if !request.new_addresses && !request.lost.iter().any(|name| view.is_voter(name)) {
        let text = format!("none of {} is a member: members are {}", list(&request.lost), list(&view.voters));
        return Err(CannotStart::Failed(text));
    }
    let (lost, left): (Vec<_>, Vec<_>) =
        view.voters.iter().cloned().partition(|name| request.lost.contains(name));
    if left.is_empty() {
        return Err(CannotStart::Failed("no member would be left: name a backup to restore".into()));
    }
    if request.new_addresses {
        let refused = &view.observation.addresses_refused;
        let has_its_own = |name: &MemberName| p.has_its_address(name);
        if left.iter().all(has_its_own) {
            return Err(CannotStart::Failed("all members have their addresses: none needs a new one".into()));
        }
        if !left.iter().any(|name| refused.contains(name)) {
            return Err(CannotStart::Waiting(
                "waiting to see whether Kubernetes restores the members' addresses".into(),
            ));
        }
    } else if left.len() as u32 >= majority(view.voters.len() as u32) {
        let text = format!(
            "{} are enough for a quorum: bring them back, or name the lost ones, too, in another MonRecovery",
            list(&left)
        );
        return Err(CannotStart::Failed(text));
    }
    if let Some(name) = lost.iter().find(|name| view.answer(name).is_some()) {
        return Err(CannotStart::Waiting(format!(
            "mon.{name} answers, so it is not lost: stop it permanently, or leave it out"
        )));
    }
    for name in &left {
        if let Some(why) = cannot_survive_reason(p, name) {
            return Err(CannotStart::Waiting(format!(
                "mon.{name} cannot continue, as {why}: fix that, or name it as lost, too, in another MonRecovery"
            )));
        }
    }
    let since = p.status.quorum.leaderless_since.unwrap_or_else(|| p.now());
    match p.now().since(since) < LEADERLESS_TIMEOUT {
        true => Err(CannotStart::Waiting("waiting until it is certain that there is no quorum".into())),
        false => Ok(ranked(p, &left).into_iter().map(|candidate| candidate.name).collect()),
    }
}

/// Returns why a member cannot be a survivor.
fn cannot_survive_reason(p: &Planner<'_>, name: &MemberName) -> Option<&'static str> {
    if p.view.is_external(name) {
        return Some("it is external and the operator cannot change its store");
    }
    // A recovery recreates the survivors' pods.
    if p.view.store(name).is_some_and(|claim| claim.deleting) {
        return Some("its PVC was deleted, and lasts only as long as its pod");
    }
    match cause(&p.view, p.status.member(name)?) {
        OutageCause::VolumeLost => Some("its volume is lost"),
        OutageCause::StoreCorrupt => Some("its store is damaged"),
        OutageCause::NodeDeleted | OutageCause::OutOfService => Some("its node is gone"),
        OutageCause::NodeUnreachable => Some("its node is unreachable"),
        OutageCause::Drained => Some("its node is cordoned and accepts no new pod"),
        OutageCause::Foreign => Some("its volume belongs to another cluster"),
        OutageCause::AddressLost
        | OutageCause::PodFailing
        | OutageCause::Partitioned
        | OutageCause::SyncStalled
        | OutageCause::Synchronizing
        | OutageCause::Electing => None,
    }
}

/// Returns these members, the one with the newest data first.
fn ranked(p: &Planner<'_>, names: &[MemberName]) -> Vec<Candidate> {
    candidates(&p.view, &p.status).into_iter().filter(|candidate| names.contains(&candidate.name)).collect()
}

fn begin(p: &mut Planner<'_>, request: &RecoveryFact, survivors: Vec<MemberName>) -> Choice {
    // Ranking omits no suitable member, so there is at least one.
    let Some(best) = survivors.first().cloned() else { return p.idle(Row::Recover) };
    let names: Vec<_> = survivors.iter().map(|name| format!("mon.{name}")).collect();
    let has = p.status.member(&best).and_then(|member| member.paxos).map_or(0, |paxos| paxos.last_committed);
    let lacks = match p.status.quorum.last_committed.saturating_sub(has) {
        0 => String::new(),
        lacks => format!("; the last {lacks} Paxos versions that the quorum was seen to commit are lost"),
    };
    let how = if request.new_addresses { "at new addresses" } else { "alone" };
    let text = format!("{} continue {how}, by MonRecovery {}{lacks}", names.join(", "), request.name);
    p.emit_event(Reason::RecoveryStarted, Some(&best), text);
    for member in p.status.members.iter_mut().filter(|member| !survivors.contains(&member.name)) {
        member.fenced = true;
    }
    let start = Start {
        kind: OperationKind::Recover,
        target: best,
        replacement: None,
        reason: if request.new_addresses { recover::ADDRESSES_LOST } else { "MajorityLost" },
        timeout: RECOVER_TIMEOUT,
        pod_uid: None,
    };
    let choice = p.begin(Row::Recover, start);
    if let Some(operation) = &mut p.status.operation {
        // Using the UID as operation ID makes the recovery run once, whatever its status says later.
        operation.id.clone_from(&request.uid);
        operation.survivors = survivors;
    }
    choice
}

/// After this time the recovery is reported as late. It is never aborted for being late.
const RECOVER_TIMEOUT: Duration = Duration::from_secs(600);
