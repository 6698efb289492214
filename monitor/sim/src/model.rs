//! The model checker: drives the core through every order in which messages arrive, writes finish, timers fire,
//! sessions break and processes die, within a [`Budget`] for each. The simulator runs long in one random order, and
//! the model checker runs a few steps in all orders. Run it with `cargo xtask model` (see
//! docs/internals/testing.md).
//!
//! A state holds three or four members with their disks, the messages on each link, and the remaining budget. Each
//! member has its own clock, which advances only when its timer fires. So clocks may drift arbitrarily, and steps
//! of different members lead to the same state in either order.
//!
//! # Invariants
//! * An epoch has one leader, whose quorum is a majority of its map. A member acknowledges one candidate per epoch.
//! * A committed version is the same bytes at every member, forever, and there are no gaps.
//! * A committed value stays on the synced disks of a majority of its voters. Where it changes the
//!   monmap, it is on so many disks of the new members that every majority of these has it (docs/internals/paxos.md).
//! * A promise, acceptance or epoch in a message is what a power cut at that moment would leave on disk.
//! * No member stops because of a broken invariant or a damaged store.
//!
//! # Partial-order reduction
//! A step takes from the head of its own member's links and adds to the tail of others. So if no other member can
//! affect what happens next at one member, it is enough to try that member's steps first (partial-order reduction
//! with ample sets: Peled 1993, Godefroid 1996). `reduction.rs` chooses such a member if all of these hold, and
//! otherwise tries every step:
//! * No other member can give it a new *first* message: each link to it has one already, or comes from an idle
//!   member that only the chosen member can wake.
//! * Its steps take nothing from the budget, which all members share. While power cuts, deaths, resets or timers are
//!   left, any of them may happen at any moment, and nothing is skipped.
//! * Its steps change no value on its disk and do not stop it. The one check that spans several members is that committed
//!   values are on enough disks; a write that moves forward could hide that it came late.
//! * It does not lead back to a state on the current path, which would starve the other members.
//!
//! Any member may send to any other, except in a **calm** state: all running members are in one quorum, only
//! messages of its term are in flight or waiting for a write, and no fault, timer or monmap change is left. Then
//! peons send only to the leader. The search verifies this: a step out of a calm state that changes the leader or
//! the quorum is reported as an error.
//!
//! Where a search without the reduction terminates, it visits the same member states and feeds them the same events
//! (`tests/model.rs`). Symmetry is not used, because ranks decide elections and are part of proposal numbers.
//!
//! # Limits
//! States are identified by 64-bit hashes, so two can collide. Among n states the probability of any collision is
//! at most n²/2^65: 6 in 10^6 for 15 million, the bound in the soak. Members and messages have 128-bit hashes.
//!
//! Not covered: client reads and replies, full syncs of learners, ceph-mon members, random election backoffs (they
//! come from a fixed seed), and anything that needs a larger budget.

mod catalogue;
mod facts;
mod ledger;
mod member;
mod messages;
mod queues;
mod reduction;
mod scenario;
mod search;
mod state;

pub use reduction::Reduction;
pub use scenario::{Scenario, Start};
pub use search::{Search, SearchResult, Verdict};
pub use state::{Budget, Step};
