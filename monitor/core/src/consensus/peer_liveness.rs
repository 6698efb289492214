//! Which peers live, as far as connections, messages and silence tell.
//!
//! Everybody pings everybody once a second while connected (`MMonPing`, which stock peers answer and count in
//! their connection scores). What is known here only decides for whom an election waits; it is never a
//! reason to believe something about data.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::features::Features;

/// What is known of all peers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Liveness {
    peers: BTreeMap<AddrVec, Peer>,
    silence_max: Duration,
}

#[derive(Debug, Default, Clone, Copy)]
struct Peer {
    connected: bool,
    /// Its connection closed, or it refuses one.
    down: bool,
    heard: Option<Duration>,
    /// Its connection closed while it was talking, which a silent one does by itself.
    broke_off: bool,
    /// When its host last said that nobody listens there.
    refused_at: Option<Duration>,
    /// It was silent although it should have spoken (a leader, a peon).
    suspect: bool,
    /// Whether something waits in its session for a connection already.
    knocked: bool,
    /// Whether its last election message had our peer info.
    ours: Option<bool>,
    /// Whether `ours` was learned over the present connection. Otherwise another program may run at its address now.
    is_ours_current: bool,
    /// What the session with it can do.
    features: Option<Features>,
}

impl Liveness {
    pub(crate) fn new(silence_max: Duration) -> Self {
        Self { peers: BTreeMap::new(), silence_max }
    }

    pub(crate) fn set_silence_max(&mut self, silence_max: Duration) {
        self.silence_max = silence_max;
    }

    pub(crate) fn connected(&mut self, addrs: &AddrVec, now: Duration, features: Features) {
        let (ours, features) = (self.peers.get(addrs).and_then(|peer| peer.ours), Some(features));
        self.peers.insert(
            addrs.clone(),
            Peer { connected: true, heard: Some(now), ours, features, ..Peer::default() },
        );
    }

    /// Its connection closed or it cannot be reached; `refused` if its host refuses a new connection.
    pub(crate) fn down(&mut self, addrs: &AddrVec, now: Duration, refused: bool) {
        let talking = self.silence_max * 3 / 4;
        let peer = self.peers.entry(addrs.clone()).or_default();
        peer.broke_off |= peer.connected && peer.heard.is_some_and(|heard| now < heard + talking);
        if refused {
            peer.refused_at = Some(now);
        }
        peer.connected = false;
        peer.down = true;
        peer.is_ours_current = false;
        peer.knocked = false;
    }

    pub(crate) fn heard(&mut self, addrs: &AddrVec, now: Duration) {
        let peer = self.peers.entry(addrs.clone()).or_default();
        peer.heard = Some(now);
        peer.connected = true;
        peer.down = false;
        peer.broke_off = false;
        peer.suspect = false;
        peer.knocked = false;
    }

    pub(crate) fn suspect(&mut self, addrs: &AddrVec) {
        self.peers.entry(addrs.clone()).or_default().suspect = true;
    }

    pub(crate) fn note_ours(&mut self, addrs: &AddrVec, ours: bool) {
        let peer = self.peers.entry(addrs.clone()).or_default();
        (peer.ours, peer.is_ours_current) = (Some(ours), true);
    }

    /// Whether the process that is connected now is known to be moncluster.
    pub(crate) fn is_certainly_ours(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.ours == Some(true) && peer.is_ours_current)
    }

    pub(crate) fn is_ours(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.ours == Some(true))
    }

    /// Whether it is known to be a stock monitor; one that has not spoken yet is not.
    pub(crate) fn is_stock(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.ours == Some(false))
    }

    pub(crate) fn is_connected(&self, addrs: &AddrVec) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.connected && !peer.down)
    }

    /// Whether what is sent to it arrives soon. A connection that has been silent for long may still come back, with all
    /// that was sent in it: it must not gather what nobody wants to hear by then.
    pub(crate) fn is_reached(&self, addrs: &AddrVec, now: Duration) -> bool {
        let patience = self.silence_max * 15;
        let heard = self.peers.get(addrs).and_then(|peer| peer.heard);
        self.is_connected(addrs) && heard.is_some_and(|heard| now < heard + patience)
    }

    /// Whether its process was not there at some time after `since`: it closed its connection while it was talking, and
    /// then its host refused another. Either alone does not tell: devices in between close connections, and refuse them.
    pub(crate) fn has_ended_since(&self, addrs: &AddrVec, since: Duration) -> bool {
        self.peers.get(addrs).is_some_and(|peer| peer.broke_off && peer.refused_at >= Some(since))
    }

    /// Whether there is reason to believe that it is dead, paused or cut off.
    pub(crate) fn is_dead(&self, addrs: &AddrVec, now: Duration) -> bool {
        self.peers.get(addrs).is_some_and(|peer| {
            peer.down || peer.suspect || peer.heard.is_some_and(|heard| now >= heard + self.silence_max)
        })
    }

    /// The wire features that a peer and we both have, by its session.
    pub(crate) fn features(&self, addrs: &AddrVec) -> Option<Features> {
        self.peers.get(addrs).and_then(|peer| peer.features)
    }

    /// Whether a message to it may be queued: one is enough while it is not reached.
    pub(crate) fn may_knock(&mut self, addrs: &AddrVec, now: Duration) -> bool {
        let reached = self.is_reached(addrs, now);
        let peer = self.peers.entry(addrs.clone()).or_default();
        reached || !std::mem::replace(&mut peer.knocked, true)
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
        liveness.heard(&a, sec(100));
        assert!(!liveness.is_dead(&a, sec(101)));
        assert!(liveness.is_dead(&a, sec(102)));
        liveness.connected(&a, sec(103), Features(1));
        liveness.suspect(&a);
        assert!(liveness.is_dead(&a, sec(103)));
        liveness.heard(&a, sec(103));
        assert!(!liveness.is_dead(&a, sec(103)));
        liveness.down(&a, sec(104), false);
        assert!(
            liveness.is_dead(&a, sec(104)) && !liveness.has_ended_since(&a, sec(0)),
            "that may have been the network"
        );
        liveness.down(&a, sec(104), true);
        assert!(liveness.has_ended_since(&a, sec(104)) && !liveness.has_ended_since(&a, sec(105)));
        liveness.connected(&a, sec(105), Features(1));
        assert!(!liveness.has_ended_since(&a, sec(0)));
        liveness.down(&a, sec(107), false);
        liveness.down(&a, sec(107), true);
        assert!(
            liveness.is_dead(&a, sec(107)) && !liveness.has_ended_since(&a, sec(0)),
            "that was a timeout"
        );
        assert!(liveness.may_knock(&a, sec(107)) && !liveness.may_knock(&a, sec(107)));
    }

    /// After half an hour of cuts, each session brought thousands of old pings and probes (simulator, seed 40857).
    #[test]
    fn one_that_is_silent_for_long_is_knocked_for_once() {
        let (a, sec) = (AddrVec::msgr2("10.0.0.1:3300".parse().unwrap()), Duration::from_secs);
        let mut liveness = Liveness::new(sec(2));
        liveness.connected(&a, sec(0), Features(1));
        assert!(liveness.may_knock(&a, sec(29)) && liveness.may_knock(&a, sec(29)));
        for again in [0, 100] {
            assert!(liveness.may_knock(&a, sec(again + 30)) && !liveness.may_knock(&a, sec(again + 90)));
            liveness.heard(&a, sec(again + 100));
            assert!(liveness.may_knock(&a, sec(again + 101)) && liveness.may_knock(&a, sec(again + 101)));
        }
    }
}
