//! The event queue: all future events, in time order.
//!
//! A run adds and removes millions of events. So the events stay in their slots, and only times and slot indexes
//! are sorted.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

/// Events ordered by time. Events with the same time keep their insertion order.
#[derive(Debug)]
pub(crate) struct EventQueue<T> {
    order: BinaryHeap<Reverse<Entry>>,
    slots: Vec<Option<T>>,
    free: Vec<usize>,
    next_sequence: u64,
}

/// Time, insertion sequence number, and slot index.
type Entry = (Duration, u64, usize);

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self { order: BinaryHeap::new(), slots: Vec::new(), free: Vec::new(), next_sequence: 0 }
    }
}

impl<T> EventQueue<T> {
    /// Adds an event.
    pub(crate) fn add(&mut self, at: Duration, event: T) {
        let place = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        self.slots[place] = Some(event);
        self.next_sequence += 1;
        self.order.push(Reverse((at, self.next_sequence, place)));
    }

    /// Removes the next event.
    pub(crate) fn take_next(&mut self) -> Option<(Duration, T)> {
        let Reverse((at, _, place)) = self.order.pop()?;
        self.free.push(place);
        self.slots[place].take().map(|event| (at, event))
    }

    /// Returns the time of the next event.
    pub(crate) fn next_at(&self) -> Option<Duration> {
        self.order.peek().map(|Reverse((at, ..))| *at)
    }

    /// Returns the time of the next event that matches `wanted`.
    pub(crate) fn next_of(&self, wanted: impl Fn(&T) -> bool) -> Option<Duration> {
        let wanted = |place: usize| self.slots[place].as_ref().is_some_and(&wanted);
        self.order.iter().filter(|Reverse((.., place))| wanted(*place)).map(|Reverse((at, ..))| *at).min()
    }

    /// Returns all events, unsorted. Everything but their times may be changed.
    pub(crate) fn all_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.slots.iter_mut().flatten()
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        let (places, free) = (&mut self.slots, &mut self.free);
        self.order.retain(|Reverse((.., place))| {
            let stays = places[*place].as_ref().is_some_and(&keep);
            if !stays {
                places[*place] = None;
                free.push(*place);
            }
            stays
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drain(agenda: &mut EventQueue<u32>) -> Vec<u32> {
        std::iter::from_fn(|| agenda.take_next()).map(|(_, what)| what).collect()
    }

    #[test]
    fn events_of_the_same_time_keep_insertion_order() {
        let mut agenda = EventQueue::default();
        for (at, what) in [(2, 20), (1, 10), (2, 21), (1, 11), (0, 0)] {
            agenda.add(Duration::from_secs(at), what);
        }
        assert_eq!(agenda.next_at(), Some(Duration::ZERO));
        assert_eq!(agenda.next_of(|what| *what > 11), Some(Duration::from_secs(2)));
        assert_eq!(drain(&mut agenda), [0, 10, 11, 20, 21]);
    }

    #[test]
    fn slots_are_reused_and_dropped_events_never_fire() {
        let mut agenda = EventQueue::default();
        (0..6).for_each(|what| agenda.add(Duration::from_secs(u64::from(6 - what)), what));
        agenda.retain(|what| what % 2 == 0);
        agenda.all_mut().for_each(|what| *what += 100);
        (0..3).for_each(|what| agenda.add(Duration::from_secs(9), what));
        assert_eq!(agenda.slots.len(), 6);
        assert_eq!(drain(&mut agenda), [104, 102, 100, 0, 1, 2]);
    }
}
