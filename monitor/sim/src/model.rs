//! The model: the core, driven through every order in which messages arrive, disks finish, timers fire, sessions break
//! and processes die, within a [`Budget`] for each. The simulator goes far in one random order; the model goes a few
//! steps in all of them. `cargo xtask model` runs it, docs/internals/testing.md says how.
//!
//! A state holds three or four members with their disks, the messages on each link, and what is left of the budget. Each
//! member has a clock of its own that moves only when its timer fires. So clocks may drift apart at will, and steps of
//! different members lead to the same state in either order.
//!
//! # What must hold
//! * An epoch has one leader, whose quorum is a majority of its map. A member acknowledges one candidate per epoch.
//! * A committed version is the same bytes at every member, for ever, and there are no gaps.
//! * A committed value stays on the synced disks of a majority of those who had a vote in it. Where it changes the
//!   monmap, it is on so many disks of the new members that every majority of these has it (docs/internals/paxos.md).
//! * A promise, acceptance or epoch in a message is what a power cut at that moment would leave on disk.
//! * No member stops because of a broken invariant or a damaged store.
//!
//! # Which orders are skipped, and why that misses nothing
//! A step takes from the head of its own member's links and adds to the tail of others. So where nobody else can affect
//! what happens next at one member, it is enough to try that member's steps first (partial-order reduction with ample
//! sets: Peled 1993, Godefroid 1996). `reduction.rs` chooses such a member if all of these hold, and tries everything if
//! there is none:
//! * Nobody else can give it a new *first* message: each link to it has one already, or comes from a member that has
//!   nothing to do and that only the chosen member can wake.
//! * Its steps take nothing from the budget, which all members share. While power cuts, deaths, resets or timers are
//!   left, any of them may happen at any moment, and nothing is skipped.
//! * Its steps change no value on its disk and do not end it. The one check that spans several members is that committed
//!   values are on enough disks; a write that moves forward could hide that it came late.
//! * It does not lead back to a state on the present path, where the others would wait for ever.
//!
//! Any member may write to any other, except in a **calm** state: all running members are in one quorum, only messages
//! of its term are on their way or wait for a write, and no fault, timer or change of the monmap is left. Then peons
//! write to the leader alone. The search checks this as it goes: a step out of a calm state that changes the leader or
//! the quorum is reported as an error.
//!
//! Where a search without the reduction ends, it meets the same members and gives them the same events
//! (`tests/model.rs`). Symmetry is not used: ranks decide elections and are part of proposal numbers.
//!
//! # How sure it is
//! States are known by hashes of 64 bits, so two different ones can be taken for one. Among n states the chance of any
//! such pair is at most n²/2^65: 6 in 10^8 for 1.5 million, the bound in the gate. Members and messages have 128 bits.
//!
//! Not covered: clients' reads and answers, full syncs of learners, stock members, random pauses of elections (they come
//! from a fixed seed), and all that needs a larger budget.

mod book;
mod catalogue;
mod facts;
mod member;
mod queues;
mod reduction;
mod said;
mod scenario;
mod search;
mod state;

pub use reduction::Reduction;
pub use scenario::{Scenario, Start};
pub use search::{Found, Search, Verdict};
pub use state::{Budget, Step};
