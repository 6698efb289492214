//! Clusters of `Consensus` on a simulated network and disk, stepped in virtual time from a seed.
#![allow(clippy::unwrap_used, reason = "what cannot fail in the simulation fails the test")]

mod ceph_mon_rule;
mod cluster;
mod durability;
mod failover;
mod hung_disk;
mod lag;
mod membership;
mod netsplit;
mod node;
mod oracle;
mod random;
mod regressions;
mod scrub;
mod short_commits;
mod slow_disks;
mod starvation;
mod sync;
