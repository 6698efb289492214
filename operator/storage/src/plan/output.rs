//! Collects the tasks and findings of a decision, and derives the conditions from them.

use moncluster_api::storage::CephStorageStatus;
use moncluster_api::{Condition, ConditionStatus};
use serde_json::Value;

use crate::{Action, Decision, Event, ObjectKind, Observation, Query, Task};

/// The reason and message of a condition.
pub(super) type Finding = (&'static str, String);

pub(super) struct Output<'a> {
    seen: &'a Observation,
    /// Starts as the observed status.
    pub(super) status: CephStorageStatus,
    pub(super) queries: Vec<Query>,
    pub(super) events: Vec<Event>,
    /// Why clients cannot use all data.
    pub(super) unavailable: Option<Finding>,
    /// Why redundancy is reduced.
    pub(super) degraded: Option<Finding>,
    /// What existing OSDs keep although the spec says otherwise for new ones.
    pub(super) remark: Option<String>,
    /// Parts of the spec that need an administrator.
    blocked: Vec<Finding>,
    /// Parts of the spec that are being applied.
    pending: Vec<Finding>,
    tasks: Vec<Task>,
    is_frozen: bool,
}

impl<'a> Output<'a> {
    pub(super) fn new(seen: &'a Observation) -> Self {
        let mut status = seen.storage.status.clone().unwrap_or_default();
        status.observed_generation = seen.storage.metadata.generation.unwrap_or(0);
        Self {
            seen,
            status,
            queries: Vec::new(),
            events: Vec::new(),
            unavailable: None,
            degraded: None,
            remark: None,
            blocked: Vec::new(),
            pending: Vec::new(),
            tasks: Vec::new(),
            is_frozen: false,
        }
    }

    /// Drops all further tasks, except those of [`Self::always`].
    pub(super) fn freeze(&mut self, reason: &'static str, message: String) {
        self.is_frozen = true;
        self.block(reason, message);
    }

    pub(super) const fn is_frozen(&self) -> bool {
        self.is_frozen
    }

    /// Reports a part of the spec that needs an administrator.
    pub(super) fn block(&mut self, reason: &'static str, message: String) {
        self.blocked.push((reason, message));
    }

    /// Reports a part of the spec that is not applied yet.
    pub(super) fn wait(&mut self, reason: &'static str, message: String) {
        self.pending.push((reason, message));
    }

    /// Keeps an object current on which the safety of the data or of clients depends.
    pub(super) fn maintain(&mut self, kind: ObjectKind, manifest: Value) {
        self.always(vec![Action::Apply { kind, manifest }]);
    }

    /// Adds a task that also runs while the storage is paused.
    pub(super) fn always(&mut self, actions: Vec<Action>) {
        self.tasks.extend((!actions.is_empty()).then_some(Task { actions, event: None }));
    }

    /// Sets or removes the condition Deletable.
    pub(super) fn set_deletion_blocker(&mut self, message: Option<String>) {
        let (kind, reason) = ("Deletable", "VolumesInUse");
        let Some(message) = message else { return self.status.conditions.retain(|it| it.kind != kind) };
        let is_new = self.status.condition(kind).is_none();
        self.set_condition(kind, ConditionStatus::False, reason, &message);
        self.events.extend(is_new.then(|| Event { is_warning: true, reason: reason.into(), message }));
    }

    /// Adds a task without an event.
    pub(super) fn act(&mut self, action: Action) {
        if !self.is_frozen {
            self.tasks.push(Task { actions: vec![action], event: None });
        }
    }

    /// Adds a task with an event.
    pub(super) fn change(&mut self, reason: &str, message: String, actions: Vec<Action>) {
        if !self.is_frozen {
            let event = Event { is_warning: false, reason: reason.into(), message };
            self.tasks.push(Task { actions, event: Some(event) });
        }
    }

    /// Applies the wanted objects, and deletes the other existing ones. Returns the names of both.
    pub(super) fn keep_exactly(
        &mut self,
        kind: ObjectKind,
        wanted: Vec<Value>,
        existing: &[String],
    ) -> Vec<String> {
        let mut names = Vec::new();
        for manifest in wanted {
            names.extend(manifest["metadata"]["name"].as_str().map(String::from));
            self.act(Action::Apply { kind, manifest });
        }
        for name in existing {
            if !names.contains(name) {
                let delete = Action::delete(kind, name.clone(), "");
                self.change(&format!("{kind:?}Deleted"), format!("deleting {kind:?} {name}"), vec![delete]);
                names.push(name.clone());
            }
        }
        names
    }

    pub(super) fn finish(mut self) -> Decision {
        let failed = self.seen.errors.first().map(|error| ("ActionFailed", error.clone()));
        let blocked = self.blocked.first().cloned().or(failed);
        let task = self.tasks.iter().find_map(|task| task.event.as_ref());
        let pending = self.pending.first().cloned().or_else(|| Some(("Reconciling", task?.message.clone())));
        let (unavailable, degraded) = (self.unavailable.take(), self.degraded.take());
        let outdated = blocked.clone().or(pending);
        let not_ready = [&outdated, &unavailable, &degraded].into_iter().find_map(Clone::clone);
        if let Some(finding) = &blocked {
            self.warn_if_new(finding);
        }
        let applied = self.remark.take().unwrap_or_else(|| "the spec is applied".into());
        let (yes, no) = (ConditionStatus::True, ConditionStatus::False);
        for (kind, finding, good, bad, (reason, message)) in [
            ("Ready", not_ready, yes, no, ("Ready", "the storage matches the spec, and all PGs are clean")),
            (
                "Available",
                unavailable,
                yes,
                no,
                ("Available", "all PGs are active, and writes are not blocked"),
            ),
            ("Degraded", degraded, no, yes, ("Redundant", "all daemons are up, and all PGs are clean")),
            ("UpToDate", outdated, yes, no, ("UpToDate", applied.as_str())),
        ] {
            match finding {
                Some((reason, message)) => self.set_condition(kind, bad, reason, &message),
                None => self.set_condition(kind, good, reason, message),
            }
        }
        self.into_decision()
    }

    pub(super) fn finish_without_ceph(mut self, reason: &str, message: &str) -> Decision {
        (self.status.health, self.status.clean_since, self.status.failing_since) = (None, None, None);
        match self.blocked.iter().find(|(reason, _)| *reason == "InvalidSpec").cloned() {
            Some((reason, message)) => self.set_condition("Ready", ConditionStatus::False, reason, &message),
            None => self.set_condition("Ready", ConditionStatus::False, reason, message),
        }
        for kind in ["Available", "Degraded", "UpToDate"] {
            self.set_condition(kind, ConditionStatus::Unknown, reason, message);
        }
        self.into_decision()
    }

    fn warn_if_new(&mut self, (reason, message): &Finding) {
        if self.status.condition("UpToDate").is_none_or(|known| known.reason != *reason) {
            self.events.push(Event { is_warning: true, reason: (*reason).into(), message: message.clone() });
        }
    }

    pub(super) fn set_condition(&mut self, kind: &str, status: ConditionStatus, reason: &str, message: &str) {
        let same = self.status.condition(kind).filter(|known| known.status == status);
        let condition = Condition {
            kind: kind.into(),
            status,
            observed_generation: self.status.observed_generation,
            last_transition_time: same.map_or(self.seen.now, |known| known.last_transition_time),
            reason: reason.into(),
            message: message.chars().take(1024).collect(),
        };
        self.status.conditions.retain(|known| known.kind != kind);
        self.status.conditions.push(condition);
    }

    fn into_decision(mut self) -> Decision {
        Condition::update_stalled(&mut self.status.conditions);
        Decision { status: self.status, tasks: self.tasks, queries: self.queries, events: self.events }
    }
}
