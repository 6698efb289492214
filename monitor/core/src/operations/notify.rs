//! Notifies the subscribers of a change, over several turns if they are many.
//!
//! A client gets an update before any later reply. So a session with a pending operation is updated at once, and any
//! other before its next message is handled.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};

use super::{Operations, failure_maps};
use crate::budget::{MeteredStore, Task};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::event::SessionId;
use crate::service::session::Subscription;
use crate::service::{Changed, topic};

/// The work of finding that a session needs no update.
const SESSION_WORK: usize = 256;

/// The sessions that may lack an update, with the services that have changed.
#[derive(Debug, Default)]
pub(super) struct Outdated {
    services: BTreeMap<SessionId, Changed>,
    /// It may have sessions that were updated out of turn.
    order: VecDeque<SessionId>,
}

impl Outdated {
    pub(super) fn add(&mut self, id: SessionId, service: &'static str) {
        match self.services.entry(id) {
            Entry::Occupied(known) if known.get().contains(&service) => {}
            Entry::Occupied(mut known) => known.get_mut().push(service),
            Entry::Vacant(new) => {
                new.insert(vec![service]);
                self.order.push_back(id);
            }
        }
    }
}

impl Operations {
    /// Sends updates to the subscribers of the services that have changed.
    pub(super) fn notify_subscribers(
        &mut self,
        cx: &mut Cx<'_>,
        has_changed: impl Fn(&str) -> bool,
    ) -> Result<(), Halt> {
        let mut urgent = Vec::new();
        for (service, id, session) in self.state.sessions.subscribers(has_changed) {
            if !session.subscriptions.is_empty() {
                self.outdated.add(id, service);
                urgent.extend((session.operations > 0).then_some(id));
            }
        }
        urgent.into_iter().try_for_each(|id| self.update_session(cx, id))?;
        self.update_outdated(cx)
    }

    /// Returns whether a session waits for the rest of a backlog, or for a job that reads its config keys.
    pub(super) fn is_update_postponed(&self, id: SessionId) -> bool {
        self.outdated.services.contains_key(&id) || self.scans.has_subscriber(id)
    }

    /// Updates sessions in order, as far as the budget of the turn allows.
    pub(super) fn update_outdated(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        while let Some(id) = self.outdated.order.pop_front_if(|_| !cx.out.budget.is_spent(Task::Notify)) {
            self.update_session(cx, id)?;
        }
        if !self.outdated.order.is_empty() {
            self.resume_at = Some(cx.now.mono);
        }
        Ok(())
    }

    /// Sends a session the updates that were postponed, if any.
    pub(super) fn update_session(&mut self, cx: &mut Cx<'_>, id: SessionId) -> Result<(), Halt> {
        let Some(changed) = self.outdated.services.remove(&id) else { return Ok(()) };
        let is_due = |(name, wanted): &(&String, &Subscription)| {
            topic(name).is_some_and(|(service, topic)| {
                changed.contains(&service)
                    && (topic.versions)(&self.state.maps)
                        .is_some_and(|available| wanted.next <= available.last)
            })
        };
        let subscriptions =
            self.state.sessions.find(id).into_iter().flat_map(|session| &session.subscriptions);
        let due: Vec<String> = subscriptions.filter(is_due).map(|(name, _)| name.clone()).collect();
        let store = MeteredStore::new(cx.store);
        for name in due {
            self.update_subscriber(&mut Cx { now: cx.now, store: &store, out: cx.out }, id, &name)?;
        }
        if changed.contains(&failure_maps::UPDATE) {
            self.send_failure_map(&mut Cx { now: cx.now, store: &store, out: cx.out }, id)?;
        }
        cx.out.budget.charge(Task::Notify, SESSION_WORK + store.work());
        Ok(())
    }
}
