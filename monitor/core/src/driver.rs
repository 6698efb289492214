//! The loop around a core, which the daemon, the simulator and the tests share: an event goes in, effects come out, and a
//! message that depends on a write is held back until that is persisted.

use std::collections::VecDeque;

use crate::effect::{Effect, WriteId};
use crate::event::Event;

/// Runs a core, and has its clock, disk and network.
pub trait Driver {
    /// None once the process has ended, which any effect may bring about. The remaining effects are dropped then.
    fn durability(&mut self) -> Option<&mut DurabilityQueue>;

    /// Gives the event to the core, and returns its effects.
    fn handle(&mut self, event: Event) -> Vec<Effect>;

    /// The effect waits for nothing any more.
    fn carry_out(&mut self, effect: Effect);

    /// One turn of the loop.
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

    /// Carries out effects in order, except those that wait for a write.
    fn dispatch(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            if let Some(effect) = self.durability().and_then(|queue| queue.admit(effect)) {
                self.carry_out(effect);
            }
        }
    }
}

/// Messages that wait keep their order. Later ones that depend on no write may overtake them, which the core allows
/// for.
#[derive(Debug, Clone, Default)]
pub struct DurabilityQueue {
    persisted: WriteId,
    waiting: VecDeque<(WriteId, Effect)>,
}

impl DurabilityQueue {
    /// Messages that wait for a write.
    pub fn waiting(&self) -> impl Iterator<Item = &Effect> {
        self.waiting.iter().map(|(_, effect)| effect)
    }

    /// Returns the effect if it may be carried out now, and keeps it otherwise.
    #[must_use]
    fn admit(&mut self, effect: Effect) -> Option<Effect> {
        let after = match &effect {
            Effect::Send { after, .. } | Effect::Reply { after, .. } => *after,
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

    /// All writes up to `id` are persisted: returns the messages that waited for them, in order.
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
