//! Holds back messages until the write that they depend on is persisted. The daemon and the simulator share it.
//!
//! Messages that wait keep their order. Later ones that depend on no write may overtake them, which the core allows
//! for.

use std::collections::VecDeque;

use crate::effect::{Effect, WriteId};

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
    pub fn admit(&mut self, effect: Effect) -> Option<Effect> {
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
    pub fn persisted(&mut self, id: WriteId) -> Vec<Effect> {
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
