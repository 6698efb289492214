//! A queue in which requesters take turns, so that one with a long backlog delays each other by one item.

use std::collections::{BTreeMap, VecDeque};

use mon_types::entity::EntityType;
use mon_types::id::GlobalId;

use crate::service::request::Requester;

/// The items of one requester, which keep their order. A global ID also identifies the client of a peon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Lane {
    is_daemon: bool,
    id: GlobalId,
}

impl Lane {
    /// The lane of this monitor's own work.
    pub(super) const OWN: Self = Self { is_daemon: true, id: GlobalId(0) };

    pub(super) fn of(requester: &Requester) -> Self {
        Self { is_daemon: requester.entity.kind != EntityType::Client, id: requester.global_id }
    }
}

/// Daemons get every other turn, however many clients wait.
#[derive(Debug)]
pub(super) struct FairQueue<T> {
    lanes: BTreeMap<Lane, VecDeque<T>>,
    /// The lanes of clients, and those of daemons, in the order of their turns.
    turns: [VecDeque<Lane>; 2],
    /// The lanes that have no turn until [`FairQueue::resume`].
    deferred: Vec<Lane>,
    was_daemon: bool,
    len: usize,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self {
            lanes: BTreeMap::new(),
            turns: Default::default(),
            deferred: Vec::new(),
            was_daemon: false,
            len: 0,
        }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn push(&mut self, lane: Lane, item: T) {
        let items = self.lanes.entry(lane).or_insert_with(|| VecDeque::with_capacity(1));
        if items.is_empty() {
            self.turns[usize::from(lane.is_daemon)].push_back(lane);
        }
        items.push_back(item);
        self.len += 1;
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        let classes = [!self.was_daemon, self.was_daemon];
        let lane =
            classes.into_iter().find_map(|is_daemon| self.turns[usize::from(is_daemon)].pop_front())?;
        let items = self.lanes.get_mut(&lane)?;
        let item = items.pop_front();
        if items.is_empty() {
            self.lanes.remove(&lane);
        } else {
            self.turns[usize::from(lane.is_daemon)].push_back(lane);
        }
        self.was_daemon = lane.is_daemon;
        self.len -= 1;
        item
    }

    /// Undoes [`FairQueue::pop`]. No lane may be deferred.
    pub(super) fn put_back(&mut self, lane: Lane, item: T) {
        self.return_item(lane, item);
        self.give_next_turn(lane);
    }

    /// Returns an item to the front of its lane, which then has no turn until [`FairQueue::resume`].
    pub(super) fn defer(&mut self, lane: Lane, item: T) {
        self.return_item(lane, item);
        self.deferred.push(lane);
    }

    /// Ends all deferrals. The lane that was deferred first has the next turn, so that it cannot starve.
    pub(super) fn resume(&mut self) {
        let mut lanes = std::mem::take(&mut self.deferred).into_iter();
        if let Some(first) = lanes.next() {
            self.give_next_turn(first);
        }
        lanes.for_each(|lane| self.turns[usize::from(lane.is_daemon)].push_back(lane));
    }

    /// Puts an item at the front of its lane, and takes the lane out of the turns.
    fn return_item(&mut self, lane: Lane, item: T) {
        let (items, turns) =
            (self.lanes.entry(lane).or_default(), &mut self.turns[usize::from(lane.is_daemon)]);
        if !items.is_empty()
            && let Some(at) = turns.iter().rposition(|other| *other == lane)
        {
            turns.remove(at);
        }
        items.push_front(item);
        self.len += 1;
    }

    fn give_next_turn(&mut self, lane: Lane) {
        self.turns[usize::from(lane.is_daemon)].push_front(lane);
        self.was_daemon = !lane.is_daemon;
    }

    /// Returns whether [`FairQueue::pop`] has an item.
    pub(super) fn has_turn(&self) -> bool {
        self.turns.iter().any(|lanes| !lanes.is_empty())
    }

    pub(super) fn has(&self, lane: Lane) -> bool {
        self.lanes.contains_key(&lane)
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.lanes.values().flatten()
    }

    pub(super) fn take_all(&mut self) -> impl Iterator<Item = T> + use<T> {
        std::mem::take(self).lanes.into_values().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lanes_take_turns_and_daemons_get_every_other_one() {
        let mut queue = FairQueue::default();
        for (id, items) in (0..).zip(["abc", "m", "x", "AB", "M"]) {
            items
                .chars()
                .for_each(|item| queue.push(Lane { is_daemon: item.is_uppercase(), id: GlobalId(id) }, item));
        }
        assert_eq!(queue.len(), 8);
        assert_eq!(std::iter::from_fn(|| queue.pop()).collect::<String>(), "AaMmBxbc");
        assert!(queue.lanes.is_empty());
    }

    #[test]
    fn a_deferred_lane_keeps_its_order_and_holds_back_no_other() {
        let lane = |id| Lane { is_daemon: id == 2, id: GlobalId(id) };
        let mut queue = FairQueue::default();
        for (id, items) in (0..).zip(["ab", "mn", "AB"]) {
            items.chars().for_each(|item| queue.push(lane(id), item));
        }
        assert_eq!([queue.pop(), queue.pop()], [Some('A'), Some('a')]);
        queue.defer(lane(0), 'a');
        queue.push(lane(0), 'c');
        assert_eq!(std::iter::from_fn(|| queue.pop()).collect::<String>(), "Bmn");
        assert_eq!((queue.len(), queue.has_turn()), (3, false));
        queue.push(lane(2), 'C');
        queue.resume();
        assert_eq!(std::iter::from_fn(|| queue.pop()).collect::<String>(), "aCbc");
    }
}
