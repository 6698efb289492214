//! Golden tests on ceph-mon's output: every value decodes, re-encodes to the same bytes, and applies to produce
//! ceph-mon's next map.
#![expect(clippy::unwrap_used, reason = "a test's helper may fail the test")]

mod chain;
mod codec;
mod dump;
mod record;
mod stretch;
