//! Searches for an order of one register's operations that explains every result. This is the algorithm of Wing and
//! Gong, with Lowe's memoization of failed attempts.
//!
//! Operations are taken from a list of calls and returns, sorted by time. Every operation that was called before the
//! first remaining return may be next. If an operation's return is reached before it was taken, the last choice was
//! wrong. An operation with unknown outcome has no return: it may be taken at any time or never, and is tried last.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::BuildHasherDefault;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{Action, Operation, Outcome, Value};
use crate::hash::FastHasher;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contradiction {
    /// The operation that could not be explained, of those after the longest order that was found.
    pub stuck: Operation,
    /// Number of operations that this order explains.
    pub explained: usize,
}

/// Result of a search without a contradiction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub enum Verdict {
    /// An order explains every result.
    Explained,
    /// The search hit its limit: too many operations with unknown outcome allow too many orders.
    Undecided,
}

/// Searches for an order of one register's operations that starts with an empty register.
///
/// # Errors
/// When no such order exists.
pub fn check_key(operations: &[Operation]) -> Result<Verdict, Contradiction> {
    let operations = relevant(operations);
    Search::new(&operations).run(TRIED_MAX)
}

/// Drops operations that cannot matter: reads without a reply, and writes with unknown outcome that no client saw
/// and no operation could depend on. Any order with such a write is also valid without it.
fn relevant(operations: &[Operation]) -> Vec<Operation> {
    let seen = seen(operations);
    let emptied = operations.iter().any(|operation| {
        operation.outcome == Outcome::Held(None) || matches!(operation.action, Action::Swap(None, _))
    });
    // Any operation may have replaced a swap's expected value.
    let differs = operations.iter().any(|operation| operation.outcome == Outcome::Differed);
    let matters = |operation: &Operation| match (operation.outcome, operation.action) {
        (Outcome::Unknown, Action::Read) => false,
        (Outcome::Unknown, Action::Write(value) | Action::Swap(_, value)) => seen.contains(&value) || differs,
        (Outcome::Unknown, Action::Remove) => emptied || differs,
        (Outcome::Written | Outcome::Differed | Outcome::Held(_), _) => true,
    };
    operations.iter().copied().filter(matters).collect()
}

/// Returns the values that a client saw or a swap expected.
fn seen(operations: &[Operation]) -> BTreeSet<Value> {
    let returned = operations.iter().filter_map(|operation| match operation.outcome {
        Outcome::Held(value) => value,
        Outcome::Written | Outcome::Differed | Outcome::Unknown => None,
    });
    let expected = operations.iter().filter_map(|operation| match operation.action {
        Action::Swap(expected, _) => expected,
        Action::Read | Action::Write(_) | Action::Remove => None,
    });
    returned.chain(expected).collect()
}

/// A call or return in the list.
#[derive(Debug, Clone, Copy)]
struct Entry {
    operation: usize,
    is_call: bool,
    previous: usize,
    next: usize,
}

/// An operation that was taken.
#[derive(Debug, Clone, Copy)]
struct Choice {
    call: usize,
    /// The register's value before the operation.
    held: Option<Value>,
    /// Whether the search had moved on to operations with unknown outcome.
    unknowns: bool,
    /// The register's value before the preceding operation, if that had an unknown outcome.
    without: Option<Option<Value>>,
    /// Whether no alternative to this choice needs to be tried.
    is_forced: bool,
}

struct Search<'a> {
    operations: &'a [Operation],
    /// Entry 0 is the list's head.
    entries: Vec<Entry>,
    /// Index of each operation's return entry; `None` for unknown outcomes.
    returns: Vec<Option<usize>>,
    returns_left: usize,
    /// For each operation, an indistinguishable one that was called earlier and must be taken first.
    twins: Vec<Option<usize>>,
}

impl<'a> Search<'a> {
    fn new(operations: &'a [Operation]) -> Self {
        let mut moments = Vec::new();
        for (index, operation) in operations.iter().enumerate() {
            // At equal times calls sort first, so such operations overlap.
            moments.push((operation.invoked, false, index));
            if operation.outcome != Outcome::Unknown {
                moments.push((operation.returned, true, index));
            }
        }
        moments.sort_unstable();
        let mut entries = vec![Entry { operation: usize::MAX, is_call: false, previous: 0, next: 0 }];
        let mut returns = vec![None; operations.len()];
        for (_, is_return, operation) in moments {
            let at = entries.len();
            if is_return {
                returns[operation] = Some(at);
            }
            entries.push(Entry { operation, is_call: !is_return, previous: at - 1, next: at + 1 });
        }
        let count = entries.len();
        for (at, entry) in entries.iter_mut().enumerate() {
            entry.next = if at + 1 == count { 0 } else { at + 1 };
        }
        let returns_left = returns.iter().flatten().count();
        Self { operations, entries, returns, returns_left, twins: twins(operations) }
    }

    fn run(mut self, most: usize) -> Result<Verdict, Contradiction> {
        let mut tried: HashSet<_, BuildHasherDefault<FastHasher>> = HashSet::default();
        let mut taken = Taken::none_of(self.operations.len());
        let mut order: Vec<Choice> = Vec::new();
        let mut held: Option<Value> = None;
        // Operations whose outcome is known come first: few histories need those that may never have happened.
        let mut unknowns = false;
        // An operation with unknown outcome is placed only directly before one that depends on it. Anywhere else it
        // can be dropped, or moved past read-only operations.
        let mut without: Option<Option<Value>> = None;
        let mut at = self.entries[0].next;
        let mut best: Option<Contradiction> = None;
        while self.returns_left > 0 {
            if tried.len() > most {
                return Ok(Verdict::Undecided);
            }
            let entry = self.entries[at];
            if entry.is_call {
                let operation = &self.operations[entry.operation];
                let before = self.twins[entry.operation];
                let is_unknown = operation.outcome == Outcome::Unknown;
                let not_yet = is_unknown != unknowns || before.is_some_and(|twin| !taken.holds(twin));
                let needless = without.is_some_and(|without| !depends(without, held, operation));
                let next = if not_yet || needless { None } else { step(held, operation) };
                let next = next.filter(|next| !is_unknown || *next != held);
                let then_without = is_unknown.then_some(held);
                taken.flip(entry.operation);
                if let Some(next) = next
                    && tried.insert((taken.sum, next, then_without))
                {
                    order.push(Choice {
                        call: at,
                        held,
                        unknowns,
                        without,
                        is_forced: is_read_only(operation),
                    });
                    held = next;
                    unknowns = false;
                    without = then_without;
                    self.take_out(at);
                    at = self.entries[0].next;
                } else {
                    taken.flip(entry.operation);
                    at = entry.next;
                }
                continue;
            }
            if !unknowns {
                unknowns = true;
                at = self.entries[0].next;
                continue;
            }
            if best.as_ref().is_none_or(|best| order.len() >= best.explained) {
                let stuck = self.operations[entry.operation];
                best = Some(Contradiction { stuck, explained: order.len() });
            }
            loop {
                let Some(choice) = order.pop() else {
                    return best.map_or(Ok(Verdict::Explained), Err);
                };
                held = choice.held;
                unknowns = choice.unknowns;
                without = choice.without;
                taken.flip(self.entries[choice.call].operation);
                self.put_back(choice.call);
                at = self.entries[choice.call].next;
                if !choice.is_forced {
                    break;
                }
            }
        }
        Ok(Verdict::Explained)
    }

    fn unlink(&mut self, at: usize) {
        let Entry { previous, next, .. } = self.entries[at];
        self.entries[previous].next = next;
        if next != 0 {
            self.entries[next].previous = previous;
        }
    }

    fn relink(&mut self, at: usize) {
        let Entry { previous, next, .. } = self.entries[at];
        self.entries[previous].next = at;
        if next != 0 {
            self.entries[next].previous = at;
        }
    }

    fn take_out(&mut self, call: usize) {
        self.unlink(call);
        if let Some(end) = self.returns[self.entries[call].operation] {
            self.unlink(end);
            self.returns_left -= 1;
        }
    }

    /// Undoes the last `take_out`.
    fn put_back(&mut self, call: usize) {
        if let Some(end) = self.returns[self.entries[call].operation] {
            self.relink(end);
            self.returns_left += 1;
        }
        self.relink(call);
    }
}

/// Maximum number of memoized (operation set, value) pairs, at a few hundred bytes each. Contradictions appear much
/// earlier, and a history that is still undecided would use all memory.
const TRIED_MAX: usize = 1_000_000;

/// Returns the register's value after an operation, or `None` if the result is inconsistent with `held`.
fn step(held: Option<Value>, operation: &Operation) -> Option<Option<Value>> {
    match (operation.action, operation.outcome) {
        (Action::Read, Outcome::Held(returned)) => (returned == held).then_some(held),
        (Action::Write(value), Outcome::Written | Outcome::Unknown) => Some(Some(value)),
        (Action::Remove, Outcome::Written | Outcome::Unknown) => Some(None),
        (Action::Swap(expected, _), Outcome::Differed) => (expected != held).then_some(held),
        (Action::Swap(expected, value), Outcome::Held(returned)) if returned == held => {
            Some(if expected == held { Some(value) } else { held })
        }
        (Action::Swap(expected, value), Outcome::Unknown) => {
            Some(if expected == held { Some(value) } else { held })
        }
        (Action::Read, Outcome::Unknown) => Some(held),
        (Action::Read, Outcome::Written | Outcome::Differed)
        | (Action::Write(_) | Action::Remove, Outcome::Held(_) | Outcome::Differed)
        | (Action::Swap(..), Outcome::Written | Outcome::Held(_)) => None,
    }
}

/// Whether an operation changed nothing. If its result fits, it can be taken at once: any order that explains the
/// rest stays valid when it is moved there.
fn is_read_only(operation: &Operation) -> bool {
    match (operation.action, operation.outcome) {
        (_, Outcome::Differed) | (Action::Read, Outcome::Held(_)) => true,
        (Action::Swap(expected, _), Outcome::Held(returned)) => expected != returned,
        _ => false,
    }
}

/// Whether an operation would have behaved differently if the register had held `other`.
fn depends(other: Option<Value>, held: Option<Value>, operation: &Operation) -> bool {
    match step(other, operation) {
        None => true,
        Some(next) => !is_read_only(operation) && Some(next) != step(held, operation),
    }
}

/// Links indistinguishable operations: those with unknown outcome whose effects no client saw. Their call order is
/// as good as any other, and trying all orders would take too long.
fn twins(operations: &[Operation]) -> Vec<Option<usize>> {
    let seen = seen(operations);
    let mut calls: Vec<usize> = (0..operations.len()).collect();
    calls.sort_by_key(|index| (operations[*index].invoked, *index));
    let mut last: BTreeMap<(u8, Option<Value>), usize> = BTreeMap::new();
    let mut twins = vec![None; operations.len()];
    for index in calls {
        let kind = match (operations[index].action, operations[index].outcome) {
            (Action::Remove, Outcome::Unknown) => (0, None),
            (Action::Write(value), Outcome::Unknown) if !seen.contains(&value) => (1, None),
            (Action::Swap(expected, value), Outcome::Unknown) if !seen.contains(&value) => (2, expected),
            _ => continue,
        };
        twins[index] = last.insert(kind, index);
    }
    twins
}

/// The operations that were taken.
struct Taken {
    held: Vec<bool>,
    /// A random number for each operation.
    marks: Vec<u128>,
    /// XOR of the marks of the taken operations, memoized instead of the set. A collision among a million sets is
    /// less likely than a hardware error.
    sum: u128,
}

impl Taken {
    fn none_of(count: usize) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(0);
        let marks = (0..count).map(|_| rng.random()).collect();
        Self { held: vec![false; count], marks, sum: 0 }
    }

    fn holds(&self, index: usize) -> bool {
        self.held[index]
    }

    fn flip(&mut self, index: usize) {
        self.held[index] = !self.held[index];
        self.sum ^= self.marks[index];
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::Key;
    use super::*;

    fn op(client: usize, action: Action, span: (u64, u64), outcome: Outcome) -> Operation {
        let at = Duration::from_millis;
        Operation { client, key: Key(0), action, invoked: at(span.0), returned: at(span.1), outcome }
    }

    fn write(client: usize, value: u64, span: (u64, u64)) -> Operation {
        op(client, Action::Write(Value(value)), span, Outcome::Written)
    }

    fn lost_write(client: usize, value: u64, begun: u64) -> Operation {
        op(client, Action::Write(Value(value)), (begun, 0), Outcome::Unknown)
    }

    fn read(client: usize, returned: u64, span: (u64, u64)) -> Operation {
        op(client, Action::Read, span, Outcome::Held((returned > 0).then_some(Value(returned))))
    }

    fn swap(client: usize, expected: u64, value: u64, returned: u64, span: (u64, u64)) -> Operation {
        let some = |n: u64| (n > 0).then_some(Value(n));
        op(client, Action::Swap(some(expected), Value(value)), span, Outcome::Held(some(returned)))
    }

    #[test]
    fn good_histories_pass() {
        let good: &[&[Operation]] = &[
            &[],
            &[read(1, 0, (0, 1)), write(1, 1, (2, 3)), read(2, 1, (4, 5))],
            // A read may see a write that overlaps it, or not.
            &[write(1, 1, (0, 10)), read(2, 1, (1, 2)), read(3, 1, (3, 4))],
            &[write(1, 1, (0, 10)), read(2, 0, (1, 2)), read(3, 1, (3, 4))],
            // An unknown write may take effect long after.
            &[lost_write(1, 1, 0), write(2, 2, (1, 2)), read(3, 2, (3, 4)), read(3, 1, (5, 6))],
            &[lost_write(1, 1, 0), read(3, 0, (3, 4))],
            &[write(1, 1, (0, 1)), swap(2, 1, 2, 1, (2, 3)), swap(3, 1, 3, 2, (4, 5)), read(1, 2, (6, 7))],
            // Two operations whose intervals touch count as overlapping.
            &[write(1, 1, (0, 5)), read(2, 0, (5, 6))],
        ];
        for history in good {
            assert_eq!(check_key(history), Ok(Verdict::Explained), "{history:#?}");
        }
    }

    /// Found by the other checker: the write was dropped because no result shows its value.
    #[test]
    fn an_unknown_write_that_an_unknown_swap_built_upon_counts() {
        let lost_swap = op(2, Action::Swap(Some(Value(1)), Value(21)), (10, 0), Outcome::Unknown);
        assert_eq!(
            check_key(&[lost_write(0, 1, 0), lost_swap, read(1, 21, (13, 25))]),
            Ok(Verdict::Explained)
        );
        assert!(check_key(&[lost_swap, read(1, 21, (13, 25))]).is_err());
    }

    #[test]
    fn a_search_that_hits_its_limit_is_undecided() {
        let writes: Vec<Operation> = (1..6).map(|n| lost_write(n as usize, n, 0)).collect();
        let reads = (1..6).rev().zip(1..).map(|(n, at)| read(9, n, (10 * at, 10 * at + 1)));
        let history: Vec<Operation> = writes.into_iter().chain(reads).collect();
        assert_eq!(Search::new(&history).run(5), Ok(Verdict::Undecided));
        assert_eq!(Search::new(&history).run(TRIED_MAX), Ok(Verdict::Explained));
    }

    #[test]
    fn bad_histories_fail() {
        let bad: &[&[Operation]] = &[
            // A stale read, a value from nowhere, a read that goes back.
            &[write(1, 1, (0, 1)), read(2, 0, (2, 3))],
            &[read(2, 7, (2, 3))],
            &[write(1, 1, (0, 10)), read(2, 1, (1, 2)), read(3, 0, (3, 4))],
            // A lost update: both swaps report that they found 1.
            &[write(1, 1, (0, 1)), swap(2, 1, 2, 1, (2, 5)), swap(3, 1, 3, 1, (2, 5))],
            // An unknown write cannot take effect twice.
            &[
                lost_write(1, 1, 0),
                read(2, 1, (1, 2)),
                write(2, 2, (3, 4)),
                read(2, 2, (5, 6)),
                read(2, 1, (7, 8)),
            ],
            // Nor can it take effect before its call.
            &[read(2, 1, (0, 1)), lost_write(1, 1, 2)],
        ];
        for history in bad {
            assert!(check_key(history).is_err(), "{history:#?}");
        }
    }
}
