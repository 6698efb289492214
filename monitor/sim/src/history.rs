//! The history of client operations, and its linearizability check: could a single copy of the data have returned
//! the same results?
//!
//! ```text
//! client 1   |--- write 5 ---|              |-- read: 5 --|
//! client 2          |------ read: 5 ------|                  |- read: 4 -|   <- not linearizable
//! time       ------------------------------------------------------------->
//! ```

mod linearizable;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub use linearizable::{Contradiction, Verdict, check_key};

/// One register of the store, by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub u64);

/// Content of a register. Every write has its own value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Value(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Action {
    Read,
    Write(Value),
    Remove,
    /// Compare-and-swap: sets the second value if the register has the first. Returns the previous value.
    Swap(Option<Value>, Value),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Outcome {
    Written,
    /// The swap did not happen, as the register had another value.
    Differed,
    /// The previous value, returned by a read or a swap. The swap happened if this was the expected value.
    Held(Option<Value>),
    /// The operation may have happened, may happen later, or may never happen.
    Unknown,
}

/// One operation of one client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Operation {
    pub client: usize,
    pub key: Key,
    pub action: Action,
    /// Time of the request.
    pub invoked: Duration,
    /// Time of the reply. Meaningless if the outcome is unknown.
    pub returned: Duration,
    pub outcome: Outcome,
}

/// All operations of a run.
#[derive(Debug, Clone, Default)]
pub struct History {
    operations: Vec<Operation>,
}

impl FromIterator<Operation> for History {
    fn from_iter<T: IntoIterator<Item = Operation>>(operations: T) -> Self {
        Self { operations: operations.into_iter().collect() }
    }
}

impl History {
    /// Adds an operation that has completed, or never will.
    pub fn push(&mut self, operation: Operation) {
        self.operations.push(operation);
    }

    /// Returns the newest operation.
    #[must_use]
    pub fn last(&self) -> Option<&Operation> {
        self.operations.last()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.operations.len()
    }

    /// Whether the history is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    /// Checks each register alone, except those that are left out. Linearizability is local: the whole history is
    /// linearizable if every part is. Returns the registers that the search could not decide.
    ///
    /// # Errors
    /// The first register whose history is not linearizable.
    pub fn check(&self, leave_out: impl Fn(Key) -> bool) -> Result<BTreeSet<Key>, (Key, Contradiction)> {
        let mut keys: BTreeMap<Key, Vec<Operation>> = BTreeMap::new();
        for operation in self.operations.iter().filter(|operation| !leave_out(operation.key)) {
            keys.entry(operation.key).or_default().push(*operation);
        }
        let mut undecided = BTreeSet::new();
        for (key, operations) in keys {
            match check_key(&operations).map_err(|found| (key, found))? {
                Verdict::Explained => {}
                Verdict::Undecided => _ = undecided.insert(key),
            }
        }
        Ok(undecided)
    }
}
