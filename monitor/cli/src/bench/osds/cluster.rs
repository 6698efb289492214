//! The running fake OSDs, and what happens to them.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use mon_osdmap::OsdId;
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::fake::FakeOsd;
use super::fleet::Fleet;
use super::{BenchError, POLL_INTERVAL, command, run_limited};

/// The number of peers that report a dead OSD.
const REPORTERS: usize = 3;

pub(super) struct Cluster {
    /// How the OSDs log in.
    pub(super) target: Target,
    pub(super) fleet: Arc<Fleet>,
    /// The address of each OSD, by its ID.
    pub(super) sockets: Vec<SocketAddr>,
    /// The time over which starts and orderly stops are spread.
    pub(super) spread: Duration,
    /// The running OSDs, which have the lowest IDs.
    pub(super) osds: Vec<FakeOsd>,
}

impl Cluster {
    /// Starts all OSDs that are not running, and waits until their PGs have peered.
    pub(super) async fn start_all(&mut self) -> Result<(), BenchError> {
        let (stopped, epoch) = (self.osds.len()..self.sockets.len(), self.fleet.map().epoch);
        let starts = self.schedule(stopped).map(|(at, index)| {
            let (target, fleet) = (self.target.clone(), self.fleet.clone());
            let osd = (OsdId(index as i32), self.sockets[index]);
            async move {
                sleep_until(at).await;
                FakeOsd::start(target, fleet, osd, epoch).await
            }
        });
        let started = run_limited(starts).await?;
        self.osds.extend(started);
        self.osds.sort_by_key(FakeOsd::id);
        let mut polls = tokio::time::interval(POLL_INTERVAL);
        for osd in &mut self.osds {
            while !osd.is_active().await? {
                polls.tick().await;
            }
        }
        self.wait_until_peered().await;
        Ok(())
    }

    /// Stops the last OSDs as systemd does.
    pub(super) async fn stop(&mut self, count: usize) {
        let stopping = self.osds.split_off(self.osds.len() - count);
        for (at, index) in self.schedule(0..count) {
            sleep_until(at).await;
            stopping[index].stop(&self.fleet.map());
        }
        self.wait_until_down().await;
    }

    /// Kills the last OSDs. Their peers report that they refuse connections.
    pub(super) async fn kill(&mut self, count: usize) {
        let killed: Vec<OsdId> = self.osds.drain(self.osds.len() - count..).map(|osd| osd.id()).collect();
        let map = self.fleet.map();
        for (target, reporter) in killed.iter().flat_map(|id| [*id; REPORTERS]).zip(self.osds.iter().cycle())
        {
            reporter.report_failure(&map, target);
        }
        self.wait_until_down().await;
    }

    /// Kills all OSDs, and marks them down.
    pub(super) async fn shut_down(&mut self, admin: &Client) -> Result<(), BenchError> {
        let ids: Vec<String> = self.osds.drain(..).map(|osd| osd.id().to_string()).collect();
        command(admin, "osd down", json!({"ids": ids}), Bytes::new()).await?;
        self.wait_until_down().await;
        Ok(())
    }

    pub(super) async fn wait_until_peered(&self) {
        self.wait_until(|| self.fleet.is_settled()).await;
    }

    async fn wait_until_down(&self) {
        let up = || self.fleet.map().existing().filter(|(_, osd)| osd.is_up()).count();
        self.wait_until(|| up() == self.osds.len()).await;
    }

    async fn wait_until(&self, is_done: impl Fn() -> bool) {
        let mut polls = tokio::time::interval(POLL_INTERVAL);
        while !is_done() {
            polls.tick().await;
        }
    }

    /// Returns a time within the spread for each index, in the order of the times.
    fn schedule(&self, indexes: Range<usize>) -> impl Iterator<Item = (Instant, usize)> + use<> {
        let now = Instant::now();
        let mut times: Vec<_> =
            indexes.map(|index| (now + self.spread.mul_f64(rand::random()), index)).collect();
        times.sort_unstable();
        times.into_iter()
    }
}
