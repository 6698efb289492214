//! The event loop that the daemon, the simulator and the tests share. It passes events to a core and executes the
//! effects. A message that depends on a write is held back until the write is persisted.

use std::collections::VecDeque;

use crate::effect::{Effect, WriteId};
use crate::event::Event;

/// Runs a core, and provides its clock, disk and network.
pub trait Driver {
    /// Returns the queue, or `None` once the process has exited, which any effect may cause. The remaining effects
    /// are then dropped.
    fn durability(&mut self) -> Option<&mut DurabilityQueue>;

    /// Passes the event to the core, and returns its effects.
    fn handle(&mut self, event: Event) -> Vec<Effect>;

    /// Executes an effect that no longer waits for a write.
    fn execute_effect(&mut self, effect: Effect);

    /// Runs one iteration of the loop.
    fn feed(&mut self, event: Event) {
        if let Event::Persisted(id) = event {
            let released = self.durability().map(|queue| queue.persisted(id));
            self.dispatch(released.unwrap_or_default());
        }
        if self.durability().is_some() {
            let effects = self.handle(event);
            self.dispatch(effects);
        }
    }

    /// Executes effects in order, except those that wait for a write.
    fn dispatch(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            if let Some(effect) = self.durability().and_then(|queue| queue.admit(effect)) {
                self.execute_effect(effect);
            }
        }
    }
}

/// Messages that wait for a write, in order. Later messages that depend on no write may overtake them, which the
/// core tolerates.
#[derive(Debug, Clone, Default)]
pub struct DurabilityQueue {
    persisted: WriteId,
    waiting: VecDeque<(WriteId, Effect)>,
}

impl DurabilityQueue {
    /// Returns the messages that wait for a write.
    pub fn waiting(&self) -> impl Iterator<Item = &Effect> {
        self.waiting.iter().map(|(_, effect)| effect)
    }

    /// Returns the effect if it may be executed now, and queues it otherwise.
    #[must_use]
    fn admit(&mut self, effect: Effect) -> Option<Effect> {
        let after = match &effect {
            Effect::Send { after, .. } | Effect::Reply { after, .. } => *after,
            Effect::Compute(job) => job.after,
            _ => None,
        };
        match after {
            Some(id) if id > self.persisted => {
                self.waiting.push_back((id, effect));
                None
            }
            _ => Some(effect),
        }
    }

    /// Records that all writes up to `id` are persisted. Returns the messages that waited for them, in order.
    #[must_use]
    fn persisted(&mut self, id: WriteId) -> Vec<Effect> {
        self.persisted = self.persisted.max(id);
        let (ready, waiting) = std::mem::take(&mut self.waiting)
            .into_iter()
            .partition::<VecDeque<_>, _>(|(after, _)| *after <= id);
        self.waiting = waiting;
        ready.into_iter().map(|(_, effect)| effect).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::event::SessionId;
    use mon_types::message::{Envelope, Message, RawMessage};

    use super::*;

    fn reply(session: u64, after: Option<u64>) -> Effect {
        Effect::Reply {
            session: SessionId(session),
            message: Envelope { tid: 0, message: Message::Unknown(RawMessage::default()) }.into(),
            after: after.map(WriteId),
        }
    }

    fn sessions(effects: &[Effect]) -> Vec<u64> {
        effects
            .iter()
            .map(|effect| match effect {
                Effect::Reply { session, .. } => session.0,
                other => panic!("unexpected {other:?}"),
            })
            .collect()
    }

    #[test]
    fn a_reply_waits_for_its_write_and_no_other() {
        let mut durability = DurabilityQueue::default();
        assert!(durability.admit(reply(1, Some(2))).is_none());
        assert!(durability.admit(reply(2, Some(1))).is_none());
        assert!(durability.admit(reply(3, None)).is_some());
        assert_eq!(sessions(&durability.persisted(WriteId(1))), [2]);
        assert_eq!(sessions(&durability.persisted(WriteId(2))), [1]);
        assert!(durability.admit(reply(4, Some(2))).is_some());
    }
}
