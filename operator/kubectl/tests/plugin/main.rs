//! Runs the plugin against an API server on loopback.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod adopt;
mod ceph;
mod objects;
mod outage;
mod server;
mod storage;
