//! Conditions. Without evidence they are Unknown, not False.

use std::time::Duration;

use moncluster_api::{
    Condition, ConditionStatus, HealingMode, HoldReason, MonClusterStatus, OperationKind, OperationResult,
    QuorumState, UpdateStrategy,
};

use crate::decision::Reason;
use crate::observation::{SupportFact, SupportState};
use crate::planner::Blocked;
use crate::report::{backup, is_managed, pending::pending, refusal, storage};
use crate::view::View;
use crate::{danger, placement, storage_class};

/// A condition without its transition time and generation.
struct ConditionValue {
    kind: &'static str,
    status: ConditionStatus,
    reason: String,
    message: String,
}

/// Returns all conditions, each with the time of its last transition.
pub(crate) fn conditions(
    view: &View<'_>,
    status: &MonClusterStatus,
    blocked: Option<&Blocked>,
) -> Vec<Condition> {
    let all = status.hibernated_since.map_or_else(|| running(view, status, blocked), |_| hibernated(view));
    let dated = |now: ConditionValue| {
        let before = view.observation.status.condition(now.kind).filter(|before| before.status == now.status);
        Condition {
            kind: now.kind.into(),
            status: now.status,
            observed_generation: view.cluster.generation(),
            last_transition_time: before.map_or(view.observation.now, |before| before.last_transition_time),
            reason: now.reason,
            message: now.message.chars().take(1024).collect(),
        }
    };
    let mut all = all.into_iter().map(|now| mask_on_split_brain(now, blocked)).map(dated).collect();
    Condition::update_stalled(&mut all);
    all
}

fn running(view: &View<'_>, status: &MonClusterStatus, blocked: Option<&Blocked>) -> Vec<ConditionValue> {
    let always = [
        available(view, status),
        ready(view, status, blocked),
        progressing(view, status),
        degraded(status),
        fault_tolerant(status),
        healing(view, blocked),
        up_to_date(view, status),
        topology(view),
        clocks(view),
        storage(view, status),
        objects(view),
    ];
    let sometimes = [backed_up(view, status), blocklisted_node(view), delayed_hibernation(view)];
    always.into_iter().chain(sometimes.into_iter().flatten()).collect()
}

/// Returns `None` unless `spec.hibernate` waits for a store in danger.
fn delayed_hibernation(view: &View<'_>) -> Option<ConditionValue> {
    let why = danger::hibernation_blocker(view).filter(|_| view.cluster.spec().hibernate)?;
    Some(condition("Hibernated", ConditionStatus::False, "StoreInDanger", why))
}

/// Returns `None` unless a node in service is blocklisted. Not every observation reads the blocklist.
fn blocklisted_node(view: &View<'_>) -> Option<ConditionValue> {
    let (kind, seen) = ("NodesAllowed", view.observation);
    let message = match &seen.ceph.blocklisted_hosts {
        None => seen.status.condition(kind)?.message.clone(),
        Some(listed) => {
            let mut nodes = seen.nodes.iter().filter(|(_, node)| node.ready && !node.out_of_service);
            let (name, ip) = nodes.find_map(|(name, node)| {
                Some((name, node.addresses.iter().find(|it| listed.contains(it))?))
            })?;
            format!("node {name} is ready, but Ceph rejects its clients: run ceph node unfence {ip}")
        }
    };
    Some(condition(kind, ConditionStatus::False, "Blocklisted", message))
}

/// Returns `None` without `spec.backup`. A failed backup does not affect `Ready`.
fn backed_up(view: &View<'_>, status: &MonClusterStatus) -> Option<ConditionValue> {
    let (kind, backup) = ("BackedUp", status.backup.as_ref()?);
    let waiting = backup.running.as_ref().and_then(|running| running.waiting.as_ref());
    let succeeded = backup.last_success_time.filter(|_| backup.location == backup.settings.location());
    Some(match (backup::blocker(view, &backup.settings), backup.failure.as_ref(), waiting, succeeded) {
        (Some(why), ..) => condition(kind, ConditionStatus::False, "Blocked", why),
        (_, Some(why), ..) => condition(kind, ConditionStatus::False, "BackupFailed", why),
        _ if view.observation.backup.circular => {
            let text = "the backups' PVC is on this Ceph cluster, so no restore could read it: use another PVC, or S3";
            condition(kind, ConditionStatus::False, storage_class::CIRCULAR, text)
        }
        (_, _, Some(why), _) => condition(kind, ConditionStatus::Unknown, "PodPending", why),
        (.., Some(time)) => {
            condition(kind, ConditionStatus::True, "BackupSucceeded", format!("last backup at {time}"))
        }
        (.., None) => condition(kind, ConditionStatus::Unknown, "NoBackup", "no backup has been taken yet"),
    })
}

/// Returns the conditions of a hibernated cluster. The others do not apply to stopped monitors.
fn hibernated(view: &View<'_>) -> Vec<ConditionValue> {
    let left = view.observation.stateful_sets.keys().chain(view.observation.pods.keys()).next();
    let (reason, message) = match left {
        None => ("Hibernated", "all monitors are stopped; unset spec.hibernate to start them".to_owned()),
        Some(_) if let Some((reason, text)) = danger::problem(view) => {
            (reason, format!("{text}; unset spec.hibernate, because a replacement needs a quorum"))
        }
        Some(name) => ("Hibernating", format!("waiting for mon.{name} to stop")),
    };
    let in_danger = danger::problem(view)
        .map(|(reason, text)| condition(storage::CONDITION, ConditionStatus::False, reason, text));
    let always = [
        condition("Available", ConditionStatus::False, reason, message.clone()),
        condition("Ready", ConditionStatus::False, reason, message.clone()),
        condition("Hibernated", to_status(left.is_none()), reason, message),
        objects(view),
    ];
    always.into_iter().chain(in_danger).collect()
}

/// Sets quorum conditions to Unknown during a split brain: it is unknown which quorum has the clients' data.
fn mask_on_split_brain(now: ConditionValue, blocked: Option<&Blocked>) -> ConditionValue {
    let doubt = blocked.filter(|blocked| blocked.reason == Reason::SplitBrainSuspected);
    match (doubt, now.kind) {
        (Some(doubt), kind @ ("Available" | "Ready" | "Degraded" | "FaultTolerant")) => {
            condition(kind, ConditionStatus::Unknown, "SplitBrainSuspected", doubt.message.clone())
        }
        (Some(_) | None, _) => now,
    }
}

fn condition(
    kind: &'static str,
    status: ConditionStatus,
    reason: &str,
    message: impl Into<String>,
) -> ConditionValue {
    ConditionValue { kind, status, reason: reason.into(), message: message.into() }
}

fn to_status(holds: bool) -> ConditionStatus {
    if holds { ConditionStatus::True } else { ConditionStatus::False }
}

fn available(view: &View<'_>, status: &MonClusterStatus) -> ConditionValue {
    let kind = "Available";
    if !status.bootstrapped {
        return condition(kind, ConditionStatus::False, "Bootstrapping", "there is no monitor yet");
    }
    let summary = &status.quorum.summary;
    match status.quorum.state {
        QuorumState::Full | QuorumState::Degraded | QuorumState::AtRisk => {
            condition(kind, ConditionStatus::True, "QuorumServing", format!("{summary} in quorum"))
        }
        QuorumState::Lost => {
            let since = status.quorum.leaderless_since.unwrap_or(view.observation.now);
            let advice = status.recovery.as_ref().map_or("", |recovery| recovery.advice.as_str());
            match view.observation.now.since(since) >= QUORUM_LOST_GRACE {
                true => condition(kind, ConditionStatus::False, "QuorumLost", advice),
                false => condition(kind, ConditionStatus::Unknown, "QuorumLost", advice),
            }
        }
        QuorumState::Unknown => condition(
            kind,
            ConditionStatus::Unknown,
            "QuorumUnknown",
            "too few monitors answer to tell whether there is a quorum",
        ),
    }
}

fn ready(view: &View<'_>, status: &MonClusterStatus, blocked: Option<&Blocked>) -> ConditionValue {
    let kind = "Ready";
    if let Some(SupportState::Unusable(text)) = view
        .observation
        .support
        .iter()
        .map(|fact| &fact.state)
        .find(|state| matches!(state, SupportState::Unusable(_)))
    {
        return condition(kind, ConditionStatus::False, "ReferenceUnusable", text.clone());
    }
    let missing = |fact: &SupportFact| fact.kind.is_identity() && fact.state == SupportState::Missing;
    if status.bootstrapped && view.observation.support.iter().any(missing) {
        let text = "the Secret with the key of mon. is gone: restore it before pods restart, see docs/guides/runbook.md";
        return condition(kind, ConditionStatus::False, "KeyLost", text);
    }
    let refused = refusal::summary(view);
    if !status.bootstrapped {
        if let Some((reason, text)) = refused {
            return condition(kind, ConditionStatus::False, reason, text);
        }
        let message = blocked.map_or_else(
            || status.operation.as_ref().map_or_else(String::new, |operation| operation.message.clone()),
            |blocked| blocked.message.clone(),
        );
        return condition(kind, ConditionStatus::False, "Bootstrapping", message);
    }
    let (quorum, wanted) = (&status.quorum, view.cluster.replicas());
    let waits = blocked.map_or_else(String::new, |blocked| format!("; {}", blocked.message));
    match quorum.state {
        QuorumState::Unknown => condition(
            kind,
            ConditionStatus::Unknown,
            "QuorumUnknown",
            "too few monitors answer to tell whether there is a quorum",
        ),
        QuorumState::Lost => condition(kind, ConditionStatus::False, "QuorumLost", "there is no quorum"),
        QuorumState::Degraded | QuorumState::AtRisk => {
            let external =
                view.voters.iter().filter(|name| view.is_external(name) && !view.in_quorum.contains(*name));
            let out: Vec<_> = status
                .members
                .iter()
                .filter_map(|member| Some(format!("mon.{} ({})", member.name, member.out_cause?)))
                .chain(external.map(|name| format!("mon.{name} (external)")))
                .collect();
            condition(
                kind,
                ConditionStatus::False,
                "MembersOut",
                format!("out of quorum: {}{waits}", out.join(", ")),
            )
        }
        QuorumState::Full if let Some((reason, text)) = danger::problem(view) => {
            condition(kind, ConditionStatus::False, reason, format!("{text}{waits}"))
        }
        QuorumState::Full if status.rollout.hold.is_some() => {
            let (reason, text) = held(status).unwrap_or_default();
            condition(kind, ConditionStatus::False, reason, text)
        }
        QuorumState::Full if let Some((reason, text)) = storage_class::problem(view, status) => {
            condition(kind, ConditionStatus::False, reason, format!("{text}{waits}"))
        }
        // Such a monitor votes, but its pod is not ready and the operator cannot reach it.
        QuorumState::Full
            if let Some(text) =
                view.quorum_source.and_then(|(_, it)| it.health_checks.get("MON_HTTP_CLOSED")) =>
        {
            condition(
                kind,
                ConditionStatus::False,
                "HttpClosed",
                format!("{text}: kubectl moncluster doctor shows why"),
            )
        }
        QuorumState::Full
            if status.replicas == wanted
                && let Some(name) = view.missing_external() =>
        {
            let text = format!(
                "spec.externalMembers names {name}, and no external monitor of that name is in the monmap"
            );
            condition(kind, ConditionStatus::False, "ExternalMemberMissing", format!("{text}{waits}"))
        }
        QuorumState::Full if status.replicas != wanted => condition(
            kind,
            ConditionStatus::False,
            "Scaling",
            format!("{} of {wanted} monitors vote{waits}", status.replicas),
        ),
        QuorumState::Full
            if let Some(name) =
                view.voters.iter().find(|name| !is_managed(view, name) && !view.is_external(name)) =>
        {
            let text =
                format!("mon.{name} votes, and is neither a member nor in spec.externalMembers{waits}");
            condition(kind, ConditionStatus::False, "Scaling", text)
        }
        QuorumState::Full if status.updated_replicas < status.replicas => condition(
            kind,
            ConditionStatus::False,
            "Updating",
            format!("{} of {} monitors are up to date{waits}", status.updated_replicas, status.replicas),
        ),
        QuorumState::Full if status.members.iter().any(|member| !view.is_exposed_as_wanted(&member.name)) => {
            let text = format!("network.expose has changed: members are replaced one by one{waits}");
            condition(kind, ConditionStatus::False, "Updating", text)
        }
        QuorumState::Full if is_moving_volumes(view, status) => {
            let text = format!(
                "the storage class or access mode has changed: members are replaced one by one{waits}"
            );
            condition(kind, ConditionStatus::False, "Updating", text)
        }
        // An operation may wait for permission, for example of a disruption budget.
        QuorumState::Full if status.operation.is_none() && refused.is_some() => {
            let (reason, text) = refused.unwrap_or_default();
            condition(kind, ConditionStatus::False, reason, text)
        }
        QuorumState::Full => match pending(view, status).or_else(|| storage::not_expandable(view)) {
            Some((reason, text)) => condition(kind, ConditionStatus::False, reason, text),
            None => {
                condition(kind, ConditionStatus::True, "AllInQuorum", format!("{} in quorum", quorum.summary))
            }
        },
    }
}

fn is_moving_volumes(view: &View<'_>, status: &MonClusterStatus) -> bool {
    status.rollout.moving_volumes
        && view.voters.iter().any(|name| view.store(name).is_some_and(|it| it.outdated))
}

fn progressing(view: &View<'_>, status: &MonClusterStatus) -> ConditionValue {
    let kind = "Progressing";
    if let Some(operation) = &status.operation {
        let reason = operation.kind.to_string();
        let late = if view.observation.now > operation.deadline_time { ", past its deadline" } else { "" };
        let message = format!("{}{late}: {}", operation.summary, operation.message);
        return condition(kind, ConditionStatus::True, &reason, message);
    }
    match status.history.first() {
        Some(last)
            if last.kind == OperationKind::Restart
                && last.result == OperationResult::Aborted
                && status.quorum.state != QuorumState::Full =>
        {
            condition(kind, ConditionStatus::False, "UpdateStalled", last.message.clone())
        }
        _ => condition(kind, ConditionStatus::False, "Idle", ""),
    }
}

fn degraded(status: &MonClusterStatus) -> ConditionValue {
    let kind = "Degraded";
    match status.quorum.state {
        QuorumState::Unknown => condition(kind, ConditionStatus::Unknown, "QuorumUnknown", ""),
        QuorumState::Full => condition(kind, ConditionStatus::False, "Full", ""),
        state @ (QuorumState::Degraded | QuorumState::AtRisk | QuorumState::Lost) => {
            condition(kind, ConditionStatus::True, &state.to_string(), status.quorum.summary.clone())
        }
    }
}

fn fault_tolerant(status: &MonClusterStatus) -> ConditionValue {
    let kind = "FaultTolerant";
    match (status.quorum.state, status.quorum.fault_tolerance) {
        (QuorumState::Unknown, _) => condition(kind, ConditionStatus::Unknown, "QuorumUnknown", ""),
        (_, 0) => condition(kind, ConditionStatus::False, "NoSlack", "no member may fail now"),
        (_, more) => condition(kind, ConditionStatus::True, "Slack", format!("{more} more may fail")),
    }
}

fn healing(view: &View<'_>, blocked: Option<&Blocked>) -> ConditionValue {
    let kind = "Healing";
    if view.cluster.spec().paused {
        return condition(kind, ConditionStatus::False, "Paused", planned(blocked, "spec.paused is set"));
    }
    match view.cluster.healing().mode {
        HealingMode::Automatic => {}
        HealingMode::ObserveOnly => {
            return condition(
                kind,
                ConditionStatus::False,
                "ObserveOnly",
                planned(blocked, "nothing would be done"),
            );
        }
        HealingMode::Disabled => return condition(kind, ConditionStatus::False, "Disabled", ""),
    }
    match blocked {
        Some(blocked) => {
            condition(kind, ConditionStatus::False, &format!("{:?}", blocked.reason), blocked.message.clone())
        }
        None if view.observation.status.bootstrapped && !view.state.has_quorum() => {
            condition(kind, ConditionStatus::False, "NoQuorum", "membership changes require a quorum")
        }
        None => condition(kind, ConditionStatus::True, "Allowed", ""),
    }
}

fn planned(blocked: Option<&Blocked>, otherwise: &str) -> String {
    blocked.map_or_else(|| otherwise.into(), |blocked| blocked.message.clone())
}

fn up_to_date(view: &View<'_>, status: &MonClusterStatus) -> ConditionValue {
    let kind = "UpToDate";
    if let Some((reason, text)) = held(status) {
        return condition(kind, ConditionStatus::False, reason, text);
    }
    let (updated, size) = (status.updated_replicas, status.replicas);
    let message = format!("{updated} of {size} pods are up to date");
    let reason = match view.cluster.update().strategy {
        _ if size == 0 => return condition(kind, ConditionStatus::Unknown, "NoMembers", ""),
        _ if updated == size => "Updated",
        UpdateStrategy::QuorumAware => "Updating",
        UpdateStrategy::OnDelete => "WaitingForDeletion",
    };
    condition(kind, to_status(updated == size), reason, message)
}

fn topology(view: &View<'_>) -> ConditionValue {
    let kind = "TopologySatisfied";
    match placement::crowded(view) {
        None => condition(kind, ConditionStatus::True, "Spread", ""),
        Some(name) => {
            let message = format!("mon.{name} shares a failure domain with another member");
            condition(kind, ConditionStatus::False, "Crowded", message)
        }
    }
}

fn clocks(view: &View<'_>) -> ConditionValue {
    let kind = "ClockSynchronized";
    if view.quorum_source.is_none() {
        return condition(kind, ConditionStatus::Unknown, "QuorumUnknown", "");
    }
    match view.answers().find_map(|(_, answer)| answer.health_checks.get("MON_CLOCK_SKEW")) {
        None => condition(kind, ConditionStatus::True, "Synchronized", ""),
        Some(text) => condition(kind, ConditionStatus::False, "ClockSkew", text.clone()),
    }
}

fn storage(view: &View<'_>, status: &MonClusterStatus) -> ConditionValue {
    if let Some((reason, message)) = storage::problem(view, status) {
        return condition(storage::CONDITION, ConditionStatus::False, reason, message);
    }
    let (reason, message) = storage::remark(view, status)
        .or_else(|| danger::remark(view))
        .unwrap_or_else(|| ("Healthy", String::new()));
    condition(storage::CONDITION, ConditionStatus::True, reason, message)
}

/// Returns the reason and message for a rollout that is on hold.
fn held(status: &MonClusterStatus) -> Option<(&'static str, String)> {
    let hold = status.rollout.hold.as_ref()?;
    Some(match hold.reason {
        HoldReason::Failed => {
            ("RolledBack", format!("{}; correct the spec, or run kubectl moncluster retry", hold.message))
        }
        HoldReason::HealingWithLastGood | HoldReason::HealingWithSpec => {
            ("HealingFirst", hold.message.clone())
        }
    })
}

fn objects(view: &View<'_>) -> ConditionValue {
    match refusal::summary(view) {
        None => condition(refusal::CONDITION, ConditionStatus::True, "Applied", ""),
        Some((reason, text)) => condition(refusal::CONDITION, ConditionStatus::False, reason, text),
    }
}

/// Time without a leader before Available becomes False. A quorum may still return within it.
const QUORUM_LOST_GRACE: Duration = Duration::from_secs(120);
