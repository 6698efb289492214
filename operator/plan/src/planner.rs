//! State and helpers shared by rows and operations: the new status, and the constructors of a row's result.

use std::time::Duration;

use moncluster_api::{
    FinishedOperation, MemberName, MemberStatus, Moment, MonClusterStatus, MonRecoveryStatus, Operation,
    OperationKind, OperationResult, ReplacementRecord, RequestResult, Step,
};

use crate::action::{Action, MonitorCall, Role, SupportKind, Target, Verb};
use crate::decision::{Event, Reason, Requeue, Row};
use crate::observation::{SupportFact, SupportState};
use crate::view::View;

/// A decision under construction.
#[derive(Debug, Clone)]
pub(crate) struct Planner<'a> {
    pub(crate) view: View<'a>,
    pub(crate) status: MonClusterStatus,
    pub(crate) events: Vec<Event>,
    /// Work that is due but blocked, for the conditions.
    pub(crate) blocked: Option<Blocked>,
    /// New status of a MonRecovery, by its name.
    pub(crate) recovery: Option<(String, MonRecoveryStatus)>,
}

/// The reason why due work is blocked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Blocked {
    pub(crate) reason: Reason,
    pub(crate) message: String,
}

/// The result of a row.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Choice {
    pub(crate) row: Row,
    pub(crate) action: Option<Action>,
    pub(crate) requeue: Requeue,
}

/// Parameters of a new operation.
#[derive(Debug, Clone)]
pub(crate) struct Start<'t> {
    pub(crate) kind: OperationKind,
    pub(crate) target: MemberName,
    pub(crate) replacement: Option<MemberName>,
    pub(crate) reason: &'t str,
    /// Timeout after which the operation is aborted.
    pub(crate) timeout: Duration,
    pub(crate) pod_uid: Option<String>,
}

impl Planner<'_> {
    pub(crate) fn now(&self) -> Moment {
        self.view.observation.now
    }

    pub(crate) fn emit_event(&mut self, reason: Reason, member: Option<&MemberName>, message: String) {
        self.events.push(Event { reason, member: member.cloned(), message });
    }

    /// Records why work is blocked. Publishes an event only if the reason is new.
    pub(crate) fn block(&mut self, reason: Reason, member: Option<&MemberName>, message: String) {
        let known = self.view.observation.status.condition("Healing");
        if known.is_none_or(|known| known.reason != format!("{reason:?}")) {
            self.emit_event(reason, member, message.clone());
        }
        self.blocked = Some(Blocked { reason, message });
    }

    /// Returns a choice without an action, requeued after the probe interval.
    pub(crate) fn idle(&self, row: Row) -> Choice {
        Choice { row, action: None, requeue: Requeue::After(self.view.cluster.healing().probe_interval.0) }
    }

    pub(crate) fn act(&self, row: Row, action: Action) -> Choice {
        Choice { row, action: Some(action), requeue: Requeue::After(POLL_INTERVAL) }
    }

    /// Adds a member with a new name.
    pub(crate) fn allocate_member(&mut self) -> MemberName {
        let external = &self.view.cluster.spec().external_members;
        let mut free = (self.status.next_member_index..=u32::MAX)
            .filter(|index| !external.contains(&MemberName::from_index(*index)));
        self.status.next_member_index = free.next().unwrap_or(u32::MAX);
        let name = MemberName::from_index(self.status.next_member_index);
        self.status.next_member_index = self.status.next_member_index.saturating_add(1);
        self.status.members.push(MemberStatus::new(name.clone()));
        name
    }

    /// Returns whether there is an ID for the operation and room for another member.
    pub(crate) fn can_begin(&self) -> bool {
        !self.view.observation.fresh.operation.is_empty() && self.status.members.len() < MEMBERS_MAX
    }

    /// Writes a new operation to the status. Nothing else happens in this decision.
    pub(crate) fn begin(&mut self, row: Row, start: Start<'_>) -> Choice {
        let now = self.now();
        let Start { kind, target, replacement, reason, timeout: within, pod_uid } = start;
        self.status.operation = Some(Operation {
            id: self.view.observation.fresh.operation.clone(),
            kind,
            target,
            replacement,
            survivors: Vec::new(),
            reason: reason.into(),
            step: Step::Plan,
            started_time: now,
            step_time: now,
            deadline_time: now.after(within),
            pod_uid,
            abort: None,
            message: String::new(),
            summary: String::new(),
        });
        self.set_step(Step::Plan, "planned".into());
        Choice { row, action: None, requeue: Requeue::Now }
    }

    /// Counts a replacement against the hourly limit.
    pub(crate) fn count_replacement(&mut self, member: &MemberName, reason: &str) {
        let now = self.now();
        let replaced = &mut self.status.healing.replacements;
        replaced.retain(|replaced| now.since(replaced.time) < HOUR);
        replaced.push(ReplacementRecord { time: now, member: member.clone(), reason: reason.into() });
        let surplus = replaced.len().saturating_sub(REPLACEMENTS_MAX);
        replaced.drain(..surplus);
    }

    /// Removes a replacement from the hourly count, if it was aborted because it was not needed.
    pub(crate) fn uncount_replacement(&mut self, operation: &Operation) {
        let is_it =
            |done: &ReplacementRecord| done.member == operation.target && done.time == operation.started_time;
        self.status.healing.replacements.retain(|done| !is_it(done));
    }

    /// Records the operation's current step and message.
    pub(crate) fn set_step(&mut self, step: Step, message: String) {
        let now = self.now();
        if let Some(operation) = &mut self.status.operation {
            if operation.step != step {
                operation.step = step;
                operation.step_time = now;
            }
            let who = match &operation.replacement {
                Some(new) if *new != operation.target => format!("{} by {new}", operation.target),
                _ => operation.target.to_string(),
            };
            operation.summary = format!("{} {who}: {step}", operation.kind);
            operation.message = message.chars().take(512).collect();
        }
    }

    /// Records a step of the operation and returns its action.
    pub(crate) fn step(&mut self, step: Step, message: impl Into<String>, action: Action) -> Choice {
        self.set_step(step, message.into());
        self.act(Row::Operation, action)
    }

    /// Records what the operation is waiting for.
    pub(crate) fn wait(&mut self, step: Step, message: impl Into<String>) -> Choice {
        self.set_step(step, message.into());
        Choice { row: Row::Operation, action: None, requeue: Requeue::After(POLL_INTERVAL) }
    }

    /// Finishes the operation and moves it to the history.
    pub(crate) fn finish(&mut self, result: OperationResult, reason: Reason, message: String) -> Choice {
        if let Some(operation) = self.status.operation.take() {
            if operation.reason == REQUESTED
                && let Some(request) = &mut self.status.request
            {
                request.result = match result {
                    OperationResult::Succeeded => RequestResult::Done,
                    OperationResult::Aborted => RequestResult::Refused,
                };
                request.message.clone_from(&message);
            }
            self.emit_event(reason, Some(&operation.target), message.clone());
            let duration = self.now().since(operation.started_time);
            self.status.history.insert(
                0,
                FinishedOperation {
                    id: operation.id,
                    kind: operation.kind,
                    target: operation.target,
                    replacement: operation.replacement,
                    reason: operation.reason,
                    result,
                    started_time: operation.started_time,
                    duration_seconds: duration.as_secs(),
                    message,
                },
            );
            self.status.history.truncate(10);
        }
        Choice { row: Row::Operation, action: None, requeue: Requeue::Now }
    }

    /// Builds a monitor request, conditional on the current committed monmap. Returns `None` while that is unknown.
    ///
    /// An outdated PodDisruptionBudget is applied before a change of the monmap, because it must hold for the new one
    /// without the operator.
    pub(crate) fn monitor_call(&self, operation: &Operation, verb: Verb) -> Option<Action> {
        let map = self.view.map?;
        let (via, _) = self.view.quorum_source?;
        let kind = SupportKind::DisruptionBudget;
        let is_due = |fact: &SupportFact| {
            fact.kind == kind
                && !fact.refused
                && matches!(fact.state, SupportState::Differs | SupportState::Missing)
        };
        if verb.changes_monmap() && self.view.observation.support.iter().any(is_due) {
            return Some(Action::ApplySupport { kind });
        }
        let id = &operation.id;
        let operation_id = match &verb {
            Verb::AddLearner { .. } => format!("{id}/learner-add"),
            Verb::RemoveLearner { .. } => removal_id(&format!("{id}/learner-remove"), self.now()),
            Verb::Add { .. } => format!("{id}/add"),
            Verb::Remove { .. } => format!("{id}/remove"),
            Verb::Replace { .. } => format!("{id}/replace"),
            Verb::StepDown => format!("{id}/step-down"),
        };
        Some(Action::Monitor(MonitorCall { via: via.clone(), verb, expected_epoch: map.epoch, operation_id }))
    }

    /// Returns the action that applies a member's StatefulSet, or `None` while its address is unknown.
    pub(crate) fn stateful_set(&self, member: &MemberName, role: Role) -> Option<Action> {
        Some(Action::ApplyStatefulSet {
            member: member.clone(),
            role,
            fsid: self.status.fsid.clone()?,
            address: self.address(member)?,
        })
    }

    pub(crate) fn address(&self, member: &MemberName) -> Option<String> {
        self.status.member(member)?.address.clone()
    }

    pub(crate) fn has_msgr1(&self, member: &MemberName) -> bool {
        self.status.member(member).is_some_and(|member| member.msgr1)
    }

    pub(crate) fn remove_from_status(&mut self, member: &MemberName) {
        self.status.members.retain(|known| known.name != *member);
    }
}

pub(crate) fn target(uid: &str, resource_version: &str) -> Target {
    Target { uid: uid.into(), resource_version: resource_version.into() }
}

/// Returns the ID of a request to remove a learner. The monitors replay the earlier result for a known ID. With a
/// fixed ID, a learner that reappeared because its registration was delayed could never be removed. Removing twice
/// is harmless, because names are not reused.
pub(crate) fn removal_id(what: &str, now: Moment) -> String {
    format!("{what}-{}", now.unix_seconds())
}

/// The reason of operations that an administrator requested.
pub(crate) const REQUESTED: &str = "Requested";

/// Polling interval for state that no watch covers.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) const HOUR: Duration = Duration::from_secs(3600);

/// The schema's limits.
const MEMBERS_MAX: usize = 31;
const REPLACEMENTS_MAX: usize = 16;
