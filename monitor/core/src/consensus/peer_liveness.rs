//! Peer liveness, inferred from connections, messages and silence.
//!
//! Every monitor pings the other members once a second (`MMonPing`, which ceph-mon answers and counts in its
//! connection scores). Liveness only determines which members an election waits for. Data safety never depends on
//! it.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::features::Features;

use super::stalls::Stalls;

/// Liveness state of all peers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Liveness {
    peers: BTreeMap<AddrVec, Peer>,
    silence_max: Duration,
}

#[derive(Debug, Default, Clone, Copy)]
struct Peer {
    connected: bool,
    /// Whether the connection closed or was refused.
    down: bool,
    last_seen: Option<Duration>,
    /// Whether the connection closed while the peer was active. A silent connection closes by timeout anyway.
    closed_while_active: bool,
    /// When the peer's host last refused a connection.
    refused_at: Option<Duration>,
    /// Whether the peer, as leader or peon, missed its heartbeat timeout.
    suspect: bool,
    /// Whether a message is already queued in the session, waiting for a connection.
    has_queued: bool,
    /// Whether the peer's last election message contained moncluster peer info.
    is_moncluster: Option<bool>,
    /// Whether `is_moncluster` was learned on the current connection. Otherwise another program may run at that
    /// address now.
    is_kind_current: bool,
    /// How often the peer, a ceph-mon, has probed on the current connection since it last entered an election.
    join_attempts: u32,
    /// Whether the peer has shown on the current connection that its monmap has this monitor's address.
    lists_this_monitor: bool,
    /// The features of the session.
    features: Option<Features>,
    /// Late messages on the current connection.
    stalls: Stalls,
}

impl Liveness {
    pub(crate) fn new(silence_max: Duration) -> Self {
        Self { peers: BTreeMap::new(), silence_max }
    }

    pub(crate) fn set_silence_max(&mut self, silence_max: Duration) {
        self.silence_max = silence_max;
    }

    pub(crate) fn connected(&mut self, addrs: &AddrVec, now: Duration, features: Features) {
        let (is_moncluster, features) =
            (self.peers.get(addrs).and_then(|peer| peer.is_moncluster), Some(features));
        self.peers.insert(
            addrs.clone(),
            Peer { connected: true, last_seen: Some(now), is_moncluster, features, ..Peer::default() },
        );
    }

    /// Records that a peer's connection closed or failed. `refused` means that its host refused a new connection.
    pub(crate) fn down(&mut self, addrs: &AddrVec, now: Duration, refused: bool) {
        let talking = self.silence_max * 3 / 4;
        let peer = self.peers.entry(addrs.clone()).or_default();
        peer.closed_while_active |=
            peer.connected && peer.last_seen.is_some_and(|heard| now < heard + talking);
        if refused {
            peer.refused_at = Some(now);
        }
        peer.connected = false;
        peer.down = true;
        peer.is_kind_current = false;
        peer.has_queued = false;
    }

    pub(crate) fn record_message(&mut self, addrs: &AddrVec, now: Duration) {
        let peer = self.peers.entry(addrs.clone()).or_default();
        peer.last_seen = Some(now);
        peer.connected = true;
        peer.down = false;
        peer.closed_while_active = false;
        peer.suspect = false;
        peer.has_queued = false;
    }

    /// Passes a message's arrival to [`Stalls::record_message`].
    pub(super) fn record_delay(&mut self, addrs: &AddrVec, now: Duration, interval: Duration) -> bool {
        self.peers.get_mut(addrs).is_some_and(|peer| peer.stalls.record_message(now, interval))
    }

    /// Returns the timeout extension for a peer whose messages were repeatedly late.
    pub(crate) fn stall_slack(&self, addrs: &AddrVec, now: Duration) -> Duration {
        self.peers.get(addrs).filter(|peer| !peer.down).map_or(Duration::ZERO, |peer| peer.stalls.slack(now))
    }

    pub(crate) fn suspect(&mut self, addrs: &AddrVec) {
        self.peers.entry(addrs.clone()).or_default().suspect = true;
    }

    pub(crate) fn set_is_moncluster(&mut self, addrs: &AddrVec, is_moncluster: bool) {
        let peer = self.peers.entry(addrs.clone()).or_default();
        (peer.is_moncluster, peer.is_kind_current) = (Some(is_moncluster), true);
        peer.join_attempts = 0;
    }

    pub(crate) fn record_join_attempt(&mut self, addrs: &AddrVec) {
        let attempts = &mut self.peers.entry(addrs.clone()).or_default().join_attempts;
        *attempts = attempts.saturating_add(1);
    }

    /// Returns the most attempts that a connected ceph-mon has made to join.
    pub(crate) fn join_attempts(&self) -> u32 {
        self.peers.values().filter(|peer| !peer.down).map(|peer| peer.join_attempts).max().unwrap_or(0)
    }

    pub(crate) fn set_lists_this_monitor(&mut self, addrs: &AddrVec, lists: bool) {
        self.peers.entry(addrs.clone()).or_default().lists_this_monitor = lists;
    }

    /// Whether the monmap of the process that is connected now is known to have this monitor's address.
    pub(crate) fn lists_this_monitor(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.lists_this_monitor)
    }

    /// Whether the process that is connected now is known to be moncluster.
    pub(crate) fn is_confirmed_moncluster(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.is_moncluster == Some(true) && peer.is_kind_current)
    }

    pub(crate) fn is_moncluster(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.is_moncluster == Some(true))
    }

    /// Whether the peer is known to be a ceph-mon. False until it has sent an election message.
    pub(crate) fn is_ceph_mon(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.is_moncluster == Some(false))
    }

    pub(crate) fn is_connected(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.connected && !peer.down)
    }

    /// Whether a message to the peer is likely to arrive soon. A long-silent connection may still recover and
    /// deliver everything queued in it, so it must not accumulate stale messages.
    pub(crate) fn is_reachable(&self, addrs: &AddrVec, now: Duration) -> bool {
        let timeout = self.silence_max * 15;
        let heard = self.peers.get(addrs).and_then(|peer| peer.last_seen);
        self.is_connected(addrs) && heard.is_some_and(|heard| now < heard + timeout)
    }

    /// Whether the peer's process was down at some time after `since`: its active connection closed, and then its
    /// host refused a new one. Neither alone is proof, because middleboxes also close and refuse connections.
    pub(crate) fn has_exited_since(&self, addrs: &AddrVec, since: Duration) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.closed_while_active && peer.refused_at >= Some(since))
    }

    /// Whether the peer appears to be dead, paused or partitioned.
    pub(crate) fn is_dead(&self, addrs: &AddrVec, now: Duration) -> bool {
        self.is_dead_after(addrs, now, self.silence_max + self.stall_slack(addrs, now))
    }

    /// Whether the peer counts as alive in the connection scores, for which repeated stalls are no excuse.
    pub(crate) fn answers_pings(&self, addrs: &AddrVec, now: Duration) -> bool {
        self.is_connected(addrs) && !self.is_dead_after(addrs, now, self.silence_max)
    }

    fn is_dead_after(&self, addrs: &AddrVec, now: Duration, timeout: Duration) -> bool {
        self.peers.get(addrs).is_some_and(|peer| {
            peer.down || peer.suspect || peer.last_seen.is_some_and(|heard| now >= heard + timeout)
        })
    }

    /// Returns the wire features negotiated with the peer.
    pub(crate) fn features(&self, addrs: &AddrVec) -> Option<Features> {
        self.peers.get(addrs).and_then(|peer| peer.features)
    }

    /// Whether a message to the peer may be queued. Only one is queued while the peer is unreachable.
    pub(crate) fn may_enqueue(&mut self, addrs: &AddrVec, now: Duration) -> bool {
        let reached = self.is_reachable(addrs, now);
        let peer = self.peers.entry(addrs.clone()).or_default();
        reached || !std::mem::replace(&mut peer.has_queued, true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dead_is_down_suspect_or_silent_but_not_unknown() {
        let (a, sec) = (AddrVec::msgr2("10.0.0.1:3300".parse().unwrap()), Duration::from_secs);
        let mut liveness = Liveness::new(sec(2));
        assert!(!liveness.is_dead(&a, sec(100)));
        liveness.record_message(&a, sec(100));
        assert!(!liveness.is_dead(&a, sec(101)));
        assert!(liveness.is_dead(&a, sec(102)));
        liveness.connected(&a, sec(103), Features(1));
        liveness.suspect(&a);
        assert!(liveness.is_dead(&a, sec(103)));
        liveness.record_message(&a, sec(103));
        assert!(!liveness.is_dead(&a, sec(103)));
        liveness.down(&a, sec(104), false);
        assert!(
            liveness.is_dead(&a, sec(104)) && !liveness.has_exited_since(&a, sec(0)),
            "that may have been the network"
        );
        liveness.down(&a, sec(104), true);
        assert!(liveness.has_exited_since(&a, sec(104)) && !liveness.has_exited_since(&a, sec(105)));
        liveness.connected(&a, sec(105), Features(1));
        assert!(!liveness.has_exited_since(&a, sec(0)));
        liveness.down(&a, sec(107), false);
        liveness.down(&a, sec(107), true);
        assert!(
            liveness.is_dead(&a, sec(107)) && !liveness.has_exited_since(&a, sec(0)),
            "that was a timeout"
        );
        assert!(liveness.may_enqueue(&a, sec(107)) && !liveness.may_enqueue(&a, sec(107)));
    }

    /// After half an hour of partitions, each session delivered thousands of old pings and probes (simulator, seed
    /// 40857).
    #[test]
    fn only_one_message_is_queued_for_a_long_silent_peer() {
        let (a, sec) = (AddrVec::msgr2("10.0.0.1:3300".parse().unwrap()), Duration::from_secs);
        let mut liveness = Liveness::new(sec(2));
        liveness.connected(&a, sec(0), Features(1));
        assert!(liveness.may_enqueue(&a, sec(29)) && liveness.may_enqueue(&a, sec(29)));
        for again in [0, 100] {
            assert!(liveness.may_enqueue(&a, sec(again + 30)) && !liveness.may_enqueue(&a, sec(again + 90)));
            liveness.record_message(&a, sec(again + 100));
            assert!(liveness.may_enqueue(&a, sec(again + 101)) && liveness.may_enqueue(&a, sec(again + 101)));
        }
    }
}
