//! Whether a peer has the same past as we.
//!
//! Version `n` is the same value at everybody, for ever, unless a store was put back from a backup: members that come
//! back from one go on without what was committed since, and give its numbers to other values. Whoever then takes up
//! values after those of a different past has a store that makes no sense. So a member that probes compares the newest
//! values that both have before it acts on what a peer says, and a member of a quorum does so with who comes to it.
//!
//! Ours see it at once: a probe and its answer carry checksums of the newest values that both may have. A stock monitor's
//! do not, nor do those of somebody who is far ahead, and then the values themselves are asked for:
//!
//! ```text
//! we --- sync: values after n - 4 ---> peer      any monitor understands that, stock ones too
//!    <-- values n - 3 ... n ----------
//!    the same: go on      others: the quorum that stands is right, and whoever is outside of it copies everything
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Epoch, Version};
use mon_types::kv::{KvRead, StoreError};
use mon_types::message::{MMonElection, MMonProbe, MMonSync, SyncOp};
use mon_types::monmap::MonMap;

use super::sync::{self, Kind};
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// How many values are compared: what was done right after a backup may have been done again after it was put back.
const COMPARED: u64 = 4;

/// What we know of the pasts of our peers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Histories {
    asked: BTreeMap<AddrVec, Question>,
    /// Peers whose committed values differed from ours when they were last compared.
    parted: BTreeSet<AddrVec>,
    /// We led a quorum when somebody came who has far more: its members came back from a backup that is too old to compare.
    overtaken: bool,
}

/// A comparison under way, with what the peer said that waits for it.
#[derive(Debug, Clone)]
struct Question {
    /// The newest version that both have.
    until: Version,
    /// When it is asked again: the answer was lost with a session that we did not see end.
    again: Duration,
    cookie: Option<u64>,
    reply: Option<MMonProbe>,
    /// With our epoch then: what was said before an election that is over means nothing any more.
    election: Option<(Epoch, MMonElection)>,
}

/// What came of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Finding {
    Same,
    /// This version is another value there.
    Parted(Version),
    /// The peer has no values to show, because it is copying some, say.
    Unknown,
}

impl Histories {
    /// The session with a peer is new: an answer may be lost.
    pub(crate) fn connected(&mut self, peer: &AddrVec) {
        self.asked.remove(peer);
    }

    /// Our past is another now.
    pub(crate) fn forget(&mut self) {
        self.parted.clear();
    }

    /// Whether a full sync takes something from us that nobody else may have; asked once.
    pub(crate) fn take_overtaken(&mut self) -> bool {
        std::mem::take(&mut self.overtaken)
    }

    /// Whether anybody has parted from us: then nobody is taken at their word.
    pub(crate) fn is_known_to_part(&self) -> bool {
        !self.parted.is_empty()
    }

    /// Whether a peer has parted from us, as far as we know.
    pub(crate) fn has_parted(&self, peer: &AddrVec) -> bool {
        self.parted.contains(peer)
    }

    /// Whether values of a peer are on their way to be compared: it gives one of its peers values for one purpose at a time.
    pub(crate) fn is_asking(&self, peer: &AddrVec, now: Duration) -> bool {
        self.asked.get(peer).is_some_and(|question| now < question.again)
    }

    /// Keeps the answer to a probe until its sender was compared with us.
    pub(crate) fn hold_reply(&mut self, peer: &AddrVec, m: MMonProbe) {
        if let Some(question) = self.asked.get_mut(peer) {
            question.reply = Some(m);
        }
    }

    /// The same for a message of an election. Whether there is a comparison to wait for.
    pub(crate) fn hold_election(
        &mut self,
        now: Duration,
        epoch: Epoch,
        peer: &AddrVec,
        m: &MMonElection,
    ) -> bool {
        let Some(question) = self.asked.get_mut(peer).filter(|question| now < question.again) else {
            return false;
        };
        question.election = Some((epoch, m.clone()));
        true
    }
}

/// What to name as our last version, so that who keeps the values from `first` on sends the newest before `until`, too.
pub(super) fn overlap(until: Version, first: Version) -> Version {
    Version(until.0.saturating_sub(COMPARED)).max(first.previous()).min(until)
}

impl Consensus {
    /// Checksums of our newest values up to a version, for peers to compare.
    pub(crate) fn past(
        &self,
        store: &dyn KvRead,
        until: Version,
    ) -> Result<BTreeMap<Version, u32>, StoreError> {
        let until = until.min(self.paxos.last_committed());
        let first = overlap(until, self.paxos.first_committed().max(Version(1))).next();
        let mut past = BTreeMap::new();
        for version in (first.0..=until.0).map(Version) {
            if let Some(value) = self.paxos.values(store, version, 1)?.get(&version) {
                past.insert(version, crc32c::crc32c(value));
            }
        }
        Ok(past)
    }

    /// What a peer's checksums say; nothing when there is none of a value that we have, too.
    pub(crate) fn judge_past(
        &self,
        store: &dyn KvRead,
        theirs: &BTreeMap<Version, u32>,
    ) -> Result<Option<Finding>, StoreError> {
        let Some((until, _)) = theirs.last_key_value() else { return Ok(None) };
        let ours = self.past(store, *until)?;
        let mut common =
            ours.iter().filter_map(|(version, sum)| Some((version, sum, theirs.get(version)?))).peekable();
        if common.peek().is_none() {
            return Ok(None);
        }
        let other = common.find(|(_, ours, theirs)| ours != theirs);
        Ok(Some(other.map_or(Finding::Same, |(version, ..)| Finding::Parted(*version))))
    }

    /// Begins to compare a peer that has these versions with us. False when no version is at both.
    pub(crate) fn compare(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, first: Version, last: Version) -> bool {
        let now = cx.now.mono;
        if self.histories.is_asking(peer, now) {
            return true;
        }
        let until = last.min(self.paxos.last_committed());
        if until < first.max(self.paxos.first_committed()).max(Version(1)) || self.role == Role::Synchronizing
        {
            return false;
        }
        let mut ask = MMonSync::new(SyncOp::CookieRecent, 0);
        ask.last_committed = overlap(until, first.max(self.paxos.first_committed()));
        cx.out.send(peer, ask, None);
        let again = now + self.config.probe_interval * 2;
        let question = Question { until, again, cookie: None, reply: None, election: None };
        self.histories.asked.insert(peer.clone(), question);
        true
    }

    /// An answer of somebody whom we compare with us. False when it is about something else.
    pub(crate) fn take_compared(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonSync,
    ) -> Result<bool, Halt> {
        let Some(question) = self.histories.asked.get_mut(from) else { return Ok(false) };
        let until = question.until;
        let finding = match m.op {
            SyncOp::Cookie => {
                question.cookie = Some(m.cookie);
                cx.out.send(from, MMonSync::new(SyncOp::GetChunk, m.cookie), None);
                return Ok(true);
            }
            SyncOp::Chunk | SyncOp::LastChunk if question.cookie == Some(m.cookie) => {
                let Ok(mut values) = sync::values(&m.chunk) else {
                    return self.compared(cx, from, Finding::Unknown).map(|()| true);
                };
                values.retain(|version, _| *version <= until);
                match self.paxos.first_other(cx.store, &values)? {
                    Some(version) => Finding::Parted(version),
                    None if m.op == SyncOp::Chunk && m.last_committed < until => {
                        cx.out.send(from, MMonSync::new(SyncOp::GetChunk, m.cookie), None);
                        return Ok(true);
                    }
                    None => Finding::Same,
                }
            }
            SyncOp::NoCookie => Finding::Unknown,
            // Of a sync that was given up.
            SyncOp::Chunk | SyncOp::LastChunk => return Ok(true),
            SyncOp::CookieFull | SyncOp::CookieRecent | SyncOp::GetChunk => return Ok(false),
        };
        self.compared(cx, from, finding)?;
        Ok(true)
    }

    /// Acts on what has waited for a comparison.
    fn compared(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, finding: Finding) -> Result<(), Halt> {
        let Some(question) = self.histories.asked.remove(peer) else { return Ok(()) };
        self.note_finding(cx, peer, finding);
        if let Some(m) = question.reply {
            self.take_compared_reply(cx, peer, finding, &m)?;
        }
        match question.election {
            Some((epoch, m)) if !self.histories.has_parted(peer) && epoch == self.elector.epoch() => {
                self.take_election(cx, peer, m)
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(crate) fn note_finding(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, finding: Finding) {
        match finding {
            Finding::Same => _ = self.histories.parted.remove(peer),
            Finding::Parted(version) => self.note_parted(cx, peer, version),
            Finding::Unknown => {}
        }
    }

    /// The answer to a probe, of a peer that was compared with us.
    pub(crate) fn take_compared_reply(
        &mut self,
        cx: &mut Cx<'_>,
        peer: &AddrVec,
        finding: Finding,
        m: &MMonProbe,
    ) -> Result<(), Halt> {
        match finding {
            Finding::Parted(_) => self.meet_parted(cx, peer, m),
            Finding::Unknown if self.histories.has_parted(peer) => Ok(()),
            Finding::Same | Finding::Unknown => self.take_probe_reply(cx, peer, m),
        }
    }

    /// This version is another value at a peer.
    pub(super) fn note_parted(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, version: Version) {
        if !self.histories.parted.insert(peer.clone()) {
            return;
        }
        let who = self.members.rank_of(peer).and_then(|rank| self.members.monmap().name_of(rank));
        let who = who.map_or_else(|| peer.to_string(), |name| format!("mon.{name}"));
        let then = if self.view.is_some() {
            "it cannot join this quorum until it has copied everything from a member; a monitor of ours does so by itself"
        } else {
            "the monitors that agree go on if they are a majority; if no majority agrees, choose whose changes to give up, run \
             `sync_force --yes-i-really-mean-it` at the admin sockets of those monitors, and restart them"
        };
        cx.out.log(
            Level::Warn,
            format!("{who} has a different history from version {version} on, as after a backup was restored: {then}"),
        );
    }

    /// Nobody commits what the leader of a majority lacks: our past is older than that of this peer, from whom we have to copy
    /// everything now.
    pub(crate) fn note_overtaken(&mut self, cx: &mut Cx<'_>, name: &str) {
        self.histories.overtaken = true;
        let last = self.paxos.last_committed();
        cx.out.log(
            Level::Warn,
            format!(
                "mon.{name} has far newer data than this quorum, which seems to have been restored from an old backup: \
                 everything is copied from there, and what was written since the restore is lost; the old store, which \
                 ends at version {last}, is kept"
            ),
        );
    }

    /// A peer with another past answers our probe. The quorum that stands is right, whatever we have: clients go on with
    /// it. Without one nobody gives up anything, unless the administrator said who is to.
    fn meet_parted(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonProbe) -> Result<(), Halt> {
        let looks = self.role == Role::Probing && self.leaving.is_none() && !self.exited;
        if !looks || self.forced_sync.is_fresh(from, cx.now.mono, self.config.probe_interval) {
            return Ok(());
        }
        let Ok(theirs) = self.members.other_map(&m.monmap) else { return Ok(()) };
        let map = theirs.as_ref().unwrap_or_else(|| self.members.monmap());
        if map.fsid != self.identity.fsid || !self.marks.forced && !self.is_outvoted(map, m) {
            return Ok(());
        }
        let last = self.paxos.last_committed();
        cx.out.log(
            Level::Warn,
            format!(
                "this monitor gives up its own history, which ends at version {last}, and copies everything from mon.{}; \
                 its old store is kept",
                m.name
            ),
        );
        // Its map counts, even where ours is newer: what made that is given up, too.
        if let Some(map) = theirs {
            self.install(cx, map, false)?;
            if self.leaving.is_some() {
                return Ok(());
            }
        }
        self.start_sync(cx, from, Kind::Full, m.paxos_first_version)?;
        if let Some(sync) = &mut self.sync {
            sync.gives_up = true;
        }
        Ok(())
    }

    /// Whether a quorum stands with which we cannot agree, and none can ever stand with us. What one peer says of a quorum is
    /// not enough: it may have got into one by mistake a moment ago, or be the only member of a map of long ago.
    fn is_outvoted(&self, theirs: &MonMap, m: &MMonProbe) -> bool {
        let outvoted_in = |map: &MonMap| {
            let parted = map.by_rank().filter(|(_, info)| self.histories.has_parted(&info.addrs));
            parted.count() >= map.majority()
        };
        !m.quorum.is_empty() && outvoted_in(theirs) && outvoted_in(self.members.monmap())
    }
}
