//! Interned link queues. A queue is identified by its content, so two states with the same items in flight have the
//! same queue IDs.

use super::catalogue::Id;
use crate::hash::Map;

/// All distinct queues seen so far.
#[derive(Debug)]
pub(super) struct Queues {
    all: Vec<Queue>,
    /// The queue that results from appending an item to a queue.
    longer: Map<(Id, Id), Id>,
}

/// A queue: its oldest item, and the queue that remains without it.
#[derive(Debug, Clone, Copy, Default)]
struct Queue {
    first: Id,
    rest: Id,
    /// The latest term of any item in the queue.
    term: u32,
}

impl Queues {
    /// The empty queue.
    pub(super) const EMPTY: Id = 0;

    pub(super) fn new() -> Self {
        Self { all: vec![Queue::default()], longer: Map::default() }
    }

    /// Returns `queue` with `item` appended. The item belongs to `term`.
    pub(super) fn with(&mut self, queue: Id, item: Id, term: u32) -> Id {
        if let Some(longer) = self.longer.get(&(queue, item)) {
            return *longer;
        }
        let next = match queue {
            Self::EMPTY => Queue { first: item, rest: Self::EMPTY, term },
            _ => {
                let Queue { first, rest, term: latest } = self.all[queue as usize];
                Queue { first, rest: self.with(rest, item, term), term: latest.max(term) }
            }
        };
        let id = self.all.len() as Id;
        self.all.push(next);
        self.longer.insert((queue, item), id);
        id
    }

    /// Returns the oldest item of a queue, and the remaining queue.
    pub(super) fn split(&self, queue: Id) -> (Id, Id) {
        let Queue { first, rest, term: _ } = self.all[queue as usize];
        (first, rest)
    }

    /// Returns the latest term of any item in a queue.
    pub(super) fn latest_term(&self, queue: Id) -> u32 {
        self.all[queue as usize].term
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(queues: &mut Queues, items: &[Id]) -> Id {
        items.iter().fold(Queues::EMPTY, |queue, item| queues.with(queue, *item, *item))
    }

    #[test]
    fn equal_queues_have_equal_ids() {
        let mut queues = Queues::new();
        let long = queue(&mut queues, &[7, 0, 3, 5]);
        let (first, rest) = queues.split(long);
        assert_eq!((first, rest), (7, queue(&mut queues, &[0, 3, 5])));
        assert_ne!(rest, queue(&mut queues, &[3, 0, 5]));
        assert_eq!(queues.latest_term(long), 7);
        assert_eq!(queues.latest_term(rest), 5);
        let emptied = (0..3).fold(rest, |queue, _| queues.split(queue).1);
        assert_eq!(emptied, Queues::EMPTY);
    }
}
