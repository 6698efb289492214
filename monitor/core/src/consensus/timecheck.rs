//! Clock skew checks: the leader requests each peon's time, estimates the skew, and sends the results to the peons.
//!
//! moncluster's consensus does not depend on wall clocks, but the leases and tickets of ceph-mon peers do.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Epoch, Rank};
use mon_types::message::{MTimeCheck2, TimeCheckOp};
use mon_types::time::UTime;

use crate::config::Config;
use crate::cx::Cx;
use crate::effect::WriteId;

/// The measured clock skews and latencies of the members.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClockReport {
    /// The round: odd while it runs, even once it is finished, 0 before the first.
    pub round: u64,
    /// Lower bound of each member's skew in seconds: the offset beyond what the round trip explains.
    pub skews: BTreeMap<Rank, f64>,
    /// Round-trip seconds to each member.
    pub latencies: BTreeMap<Rank, f64>,
}

/// Clock check state of one term.
#[derive(Debug, Clone, Default)]
pub(crate) struct Timecheck {
    report: ClockReport,
    next: Option<Duration>,
    /// When each outstanding ping was sent, by rank.
    ping_sent_at: BTreeMap<Rank, Duration>,
    skewed_rounds: u32,
}

impl Timecheck {
    pub(crate) fn report(&self) -> &ClockReport {
        &self.report
    }

    pub(crate) fn start(&mut self, now: Duration, lead: bool) {
        *self = Self { next: lead.then_some(now), ..Self::default() };
    }

    pub(crate) fn stop(&mut self) {
        *self = Self::default();
    }

    /// Schedules the next round no later than `at`.
    pub(crate) fn schedule_by(&mut self, at: Duration) {
        self.next = self.next.map(|next| next.min(at));
    }

    pub(crate) fn next_deadline(&self) -> Duration {
        self.next.unwrap_or(Duration::MAX)
    }

    /// Starts a round on the leader when one is due, and finishes any round with missing replies. Peons learn the
    /// epoch from the victory, which waits for the `durability` write, so the pings wait for it too.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Cx<'_>,
        config: &Config,
        (epoch, durability): (Epoch, Option<WriteId>),
        me: Rank,
        peers: &[(Rank, AddrVec)],
    ) {
        let now = cx.now.mono;
        if self.next.is_none_or(|next| now < next) {
            return;
        }
        self.next = Some(now + config.timecheck_interval);
        if peers.is_empty() {
            return;
        }
        if self.report.round % 2 == 1 {
            self.finish(cx, config, epoch, peers.iter().map(|(_, addrs)| addrs));
        }
        self.report.round += 1;
        // A measurement stays until the next one replaces it, or `MON_CLOCK_SKEW` would clear in every round.
        for measured in [&mut self.report.skews, &mut self.report.latencies] {
            measured.retain(|rank, _| peers.iter().any(|(peer, _)| peer == rank));
            measured.insert(me, 0.0);
        }
        self.ping_sent_at = peers.iter().map(|(rank, _)| (*rank, now)).collect();
        for (_, addrs) in peers {
            cx.out.send(addrs, message(TimeCheckOp::Ping, epoch, self.report.round, cx.now.wall), durability);
        }
    }

    /// Stops waiting for peons that have left the quorum, and drops their measurements. `peers` are the remaining
    /// peons.
    pub(crate) fn retain_peers(
        &mut self,
        cx: &mut Cx<'_>,
        config: &Config,
        epoch: Epoch,
        peers: &[(Rank, AddrVec)],
    ) {
        let stays = |rank: &Rank| peers.iter().any(|(peer, _)| peer == rank);
        let left: Vec<Rank> = self.ping_sent_at.keys().copied().filter(|rank| !stays(rank)).collect();
        for rank in &left {
            self.ping_sent_at.remove(rank);
            self.report.skews.remove(rank);
            self.report.latencies.remove(rank);
        }
        if !left.is_empty() && self.ping_sent_at.is_empty() {
            self.finish(cx, config, epoch, peers.iter().map(|(_, addrs)| addrs));
        }
    }

    fn finish<'a>(
        &mut self,
        cx: &mut Cx<'_>,
        config: &Config,
        epoch: Epoch,
        peers: impl Iterator<Item = &'a AddrVec>,
    ) {
        self.report.round += 1;
        self.ping_sent_at.clear();
        let drift = config.clock_drift_allowed.as_secs_f64();
        let is_skewed = self.report.skews.values().any(|skew| skew.abs() > drift);
        if is_skewed || self.skewed_rounds > 0 {
            // Check more often during a skew, with a growing interval, and once more soon after it
            // (`Monitor::timecheck_check_skews`).
            self.skewed_rounds = if is_skewed { self.skewed_rounds + 1 } else { 0 };
            let soon = config.timecheck_skew_interval * self.skewed_rounds.max(1);
            self.next = Some(cx.now.mono + soon.min(config.timecheck_interval));
        }
        for addrs in peers {
            let mut m = message(TimeCheckOp::Report, epoch, self.report.round, UTime::default());
            m.skews = self.report.skews.clone();
            m.latencies = self.report.latencies.clone();
            cx.out.send(addrs, m, None);
        }
    }

    /// Handles a timecheck message of this epoch. On the leader, `peers` are the other quorum members.
    pub(crate) fn handle(
        &mut self,
        cx: &mut Cx<'_>,
        config: &Config,
        from: (Rank, &AddrVec),
        leader: Rank,
        peers: &[(Rank, AddrVec)],
        m: MTimeCheck2,
    ) {
        let (from, addrs) = from;
        match m.op {
            TimeCheckOp::Ping if from == leader => {
                let epoch = Epoch(u32::try_from(m.epoch).unwrap_or(u32::MAX));
                cx.out.send(addrs, message(TimeCheckOp::Pong, epoch, m.round, cx.now.wall), None);
            }
            TimeCheckOp::Report if from == leader => {
                self.report = ClockReport { round: m.round, skews: m.skews, latencies: m.latencies };
            }
            TimeCheckOp::Pong if m.round == self.report.round => {
                let Some(asked) = self.ping_sent_at.remove(&from) else { return };
                let rtt = cx.now.mono.saturating_sub(asked).as_secs_f64();
                self.report.latencies.insert(from, rtt);
                self.report.skews.insert(from, skew(m.timestamp, cx.now.wall, rtt));
                if self.ping_sent_at.is_empty() {
                    let epoch = Epoch(u32::try_from(m.epoch).unwrap_or(u32::MAX));
                    self.finish(cx, config, epoch, peers.iter().map(|(_, addrs)| addrs));
                }
            }
            TimeCheckOp::Ping | TimeCheckOp::Pong | TimeCheckOp::Report => {}
        }
    }
}

/// Returns the minimum skew in seconds of a clock that read `theirs` within the last `rtt` seconds.
fn skew(theirs: UTime, local: UTime, rtt: f64) -> f64 {
    let delta = theirs.to_duration().as_secs_f64() - local.to_duration().as_secs_f64();
    let sure = (delta.abs() - rtt).max(0.0);
    if delta < 0.0 { -sure } else { sure }
}

fn message(op: TimeCheckOp, epoch: Epoch, round: u64, timestamp: UTime) -> MTimeCheck2 {
    let epoch = u64::from(epoch.0);
    MTimeCheck2 { op, epoch, round, timestamp, skews: BTreeMap::new(), latencies: BTreeMap::new() }
}

#[cfg(test)]
mod tests {
    use mon_store::MemoryStore;

    use super::*;
    use crate::effect::Effects;
    use crate::now::Now;

    /// Starts a round at `at` on the leader of two monitors. The peon answers if its clock is given, in seconds.
    fn round(timecheck: &mut Timecheck, at: Duration, peon_clock: Option<u32>) {
        let (store, mut out, config) = (MemoryStore::new(), Effects::default(), Config::default());
        let mut cx = Cx { now: Now { mono: at, ..Now::default() }, store: &store, out: &mut out };
        let addrs = AddrVec::msgr2(([127, 0, 0, 1], 3301).into());
        let peers = [(Rank(1), addrs.clone())];
        timecheck.tick(&mut cx, &config, (Epoch(2), None), Rank(0), &peers);
        if let Some(sec) = peon_clock {
            let pong = message(TimeCheckOp::Pong, Epoch(2), timecheck.report().round, UTime { sec, nsec: 0 });
            timecheck.handle(&mut cx, &config, (Rank(1), &addrs), Rank(0), &peers, pong);
        }
    }

    #[test]
    fn a_skew_stays_while_the_next_round_runs() {
        let mut timecheck = Timecheck::default();
        timecheck.start(Duration::ZERO, true);
        round(&mut timecheck, Duration::ZERO, Some(1));
        let next = timecheck.next_deadline();
        round(&mut timecheck, next, None);
        assert_eq!(timecheck.report().round, 3);
        assert_eq!(timecheck.report().skews, BTreeMap::from([(Rank(0), 0.0), (Rank(1), 1.0)]));
    }

    #[test]
    fn a_skew_that_clears_is_checked_once_more_soon() {
        let (mut timecheck, mut now, config) = (Timecheck::default(), Duration::ZERO, Config::default());
        timecheck.start(now, true);
        let soon = config.timecheck_skew_interval;
        for (sec, pause) in [(1, soon), (1, soon * 2), (0, soon), (0, config.timecheck_interval)] {
            round(&mut timecheck, now, Some(sec));
            now += pause;
            assert_eq!(timecheck.next_deadline(), now);
        }
    }

    #[test]
    fn the_round_trip_explains_small_differences() {
        let at = |ms| UTime::from_duration(Duration::from_millis(ms));
        assert!(skew(at(10_000), at(10_003), 0.005).abs() < 1e-9);
        assert!((skew(at(11_000), at(10_000), 0.1) - 0.9).abs() < 1e-6);
        assert!((skew(at(9_000), at(10_000), 0.1) + 0.9).abs() < 1e-6);
    }
}
