//! Tests of CRUSH against unmodified Ceph 16, 18 and 20.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod codec;
mod dumps;
mod edits;
mod mappings;
mod placement;
