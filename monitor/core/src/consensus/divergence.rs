//! Detection of diverged Paxos histories.
//!
//! Version `n` has the same value on every monitor forever, unless a store was restored from a backup. Restored
//! members continue without the later commits and reuse their version numbers for other values. Applying values on
//! top of a different history corrupts the store. So a probing monitor compares the newest common values before it
//! acts on a peer's reply, and a quorum member does the same with a peer that contacts it.
//!
//! moncluster detects divergence at once: a probe and its reply carry checksums of the newest values that both may
//! have. ceph-mon sends none, and those of a peer that is far ahead do not overlap. In these cases the values are
//! requested:
//!
//! ```text
//! monitor --- sync: values after n - 4 ---> peer      ceph-mon serves this request too
//!         <-- values n - 3 ... n ----------
//! equal: continue      different: the existing quorum's history wins, and a monitor outside it does a full sync
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Epoch, Version};
use mon_types::kv::{KvRead, StoreError};
use mon_types::message::{ElectionOp, MMonElection, MMonPaxos, MMonProbe, MMonSync, PaxosOp, SyncOp};
use mon_types::monmap::MonMap;

use super::sync::{self, Kind};
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// Number of values compared. The first changes after a backup may have been repeated after the restore.
const VERSIONS_COMPARED: u64 = 4;

/// Results of comparing histories with peers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Histories {
    comparisons: BTreeMap<AddrVec, Comparison>,
    /// Peers whose committed values differed from the local ones at the last comparison.
    diverged: BTreeSet<AddrVec>,
    /// Whether a peer far ahead appeared while this monitor led a quorum: the quorum was restored from a backup too
    /// old to compare.
    overtaken: bool,
    /// Whether the store was wiped for another history, and no full sync has completed since.
    pub(super) is_replaced: bool,
}

/// A comparison in progress, with the peer's messages that wait for it.
#[derive(Debug, Clone)]
struct Comparison {
    /// The newest version that both have.
    until: Version,
    /// When to retry, in case the reply was lost in an unnoticed session reset.
    retry_at: Duration,
    cookie: Option<u64>,
    reply: Option<MMonProbe>,
    /// The held election message and the local epoch at the time. The message is stale once that epoch is over,
    /// unless it is a proposal for the current or a later epoch.
    election: Option<(Epoch, MMonElection)>,
    /// The COLLECT that followed a held victory.
    collect: Option<MMonPaxos>,
}

/// The result of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ComparisonResult {
    Same,
    /// The peer has a different value at this version.
    Diverged(Version),
    /// The peer has no values to compare, for example because it is syncing.
    Unknown,
}

impl Histories {
    /// Cancels the comparison with a peer that has reconnected, because the reply may have been lost.
    pub(crate) fn connected(&mut self, peer: &AddrVec) {
        self.comparisons.remove(peer);
    }

    /// Forgets the diverged peers, after the local history was replaced.
    pub(crate) fn forget(&mut self) {
        self.diverged.clear();
    }

    /// Returns and clears the flag that a full sync would discard data that no other monitor may have.
    pub(crate) fn take_overtaken(&mut self) -> bool {
        std::mem::take(&mut self.overtaken)
    }

    /// Whether any peer has diverged. If so, no peer is trusted without a comparison.
    pub(crate) fn any_diverged(&self) -> bool {
        !self.diverged.is_empty()
    }

    /// Whether `peer` is known to have diverged.
    pub(crate) fn has_diverged(&self, peer: &AddrVec) -> bool {
        self.diverged.contains(peer)
    }

    /// Whether a comparison with `peer` is in progress. A provider serves only one sync session per requester.
    pub(crate) fn is_comparing(&self, peer: &AddrVec, now: Duration) -> bool {
        self.comparisons.get(peer).is_some_and(|question| now < question.retry_at)
    }

    /// Holds a probe reply until the comparison with its sender is done.
    pub(crate) fn hold_reply(&mut self, peer: &AddrVec, m: MMonProbe) {
        if let Some(question) = self.comparisons.get_mut(peer) {
            question.reply = Some(m);
        }
    }

    /// Holds an election message until the comparison with its sender is done. Returns false if none is in
    /// progress.
    pub(crate) fn hold_election(
        &mut self,
        now: Duration,
        epoch: Epoch,
        peer: &AddrVec,
        m: &MMonElection,
    ) -> bool {
        let Some(question) = self.comparisons.get_mut(peer).filter(|question| now < question.retry_at) else {
            return false;
        };
        question.election = Some((epoch, m.clone()));
        true
    }

    /// Holds a COLLECT while the victory of its term is held, because ceph-mon does not repeat it. Returns false for
    /// any other message.
    pub(crate) fn hold_collect(&mut self, peer: &AddrVec, m: &MMonPaxos) -> bool {
        let Some(comparison) = self.comparisons.get_mut(peer) else { return false };
        let held = comparison.election.as_ref().map(|(_, held)| (held.op, held.epoch));
        let follows_victory = m.op == PaxosOp::Collect && held == Some((ElectionOp::Victory, m.epoch));
        if follows_victory {
            comparison.collect = Some(m.clone());
        }
        follows_victory
    }
}

/// Returns the `last_committed` to request, so that a peer whose log starts at `first` also sends the newest values
/// up to `until`.
pub(super) fn overlap_start(until: Version, first: Version) -> Version {
    Version(until.0.saturating_sub(VERSIONS_COMPARED)).max(first.previous()).min(until)
}

impl Consensus {
    /// Returns checksums of the newest local values up to `until`, for peers to compare.
    pub(crate) fn recent_checksums(
        &self,
        store: &dyn KvRead,
        until: Version,
    ) -> Result<BTreeMap<Version, u32>, StoreError> {
        let until = until.min(self.paxos.last_committed());
        let first = overlap_start(until, self.paxos.first_committed().max(Version(1))).next();
        let mut past = BTreeMap::new();
        for version in (first.0..=until.0).map(Version) {
            if let Some(value) = self.paxos.values(store, version, 1)?.get(&version) {
                past.insert(version, crc32c::crc32c(value));
            }
        }
        Ok(past)
    }

    /// Compares a peer's checksums with the local ones. Returns `None` if they have no version in common.
    pub(crate) fn compare_checksums(
        &self,
        store: &dyn KvRead,
        theirs: &BTreeMap<Version, u32>,
    ) -> Result<Option<ComparisonResult>, StoreError> {
        let Some((until, _)) = theirs.last_key_value() else { return Ok(None) };
        let local = self.recent_checksums(store, *until)?;
        let mut common =
            local.iter().filter_map(|(version, sum)| Some((version, sum, theirs.get(version)?))).peekable();
        if common.peek().is_none() {
            return Ok(None);
        }
        let other = common.find(|(_, local, theirs)| local != theirs);
        Ok(Some(other.map_or(ComparisonResult::Same, |(version, ..)| ComparisonResult::Diverged(*version))))
    }

    /// Starts a comparison with a peer that has versions `first..=last`. Returns false if there is no common
    /// version.
    pub(crate) fn start_comparison(
        &mut self,
        cx: &mut Cx<'_>,
        peer: &AddrVec,
        first: Version,
        last: Version,
    ) -> bool {
        let now = cx.now.mono;
        if self.histories.is_comparing(peer, now) {
            return true;
        }
        let until = last.min(self.paxos.last_committed());
        if until < first.max(self.paxos.first_committed()).max(Version(1)) || self.role == Role::Synchronizing
        {
            return false;
        }
        let mut ask = self.sync_request(SyncOp::CookieRecent);
        ask.last_committed = overlap_start(until, first.max(self.paxos.first_committed()));
        cx.out.send(peer, ask, None);
        let again = now + self.config.probe_interval * 2;
        let question =
            Comparison { until, retry_at: again, cookie: None, reply: None, election: None, collect: None };
        self.histories.comparisons.insert(peer.clone(), question);
        true
    }

    /// Handles a sync message that belongs to a comparison. Returns false if it does not.
    pub(crate) fn handle_comparison_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonSync,
    ) -> Result<bool, Halt> {
        let Some(question) = self.histories.comparisons.get_mut(from) else { return Ok(false) };
        let until = question.until;
        let finding = match m.op {
            SyncOp::Cookie => {
                question.cookie = Some(m.cookie);
                cx.out.send(from, MMonSync::new(SyncOp::GetChunk, m.cookie), None);
                return Ok(true);
            }
            SyncOp::Chunk | SyncOp::LastChunk if question.cookie == Some(m.cookie) => {
                let Ok(mut values) = sync::chunk_values(&m.chunk) else {
                    return self.finish_comparison(cx, from, ComparisonResult::Unknown).map(|()| true);
                };
                values.retain(|version, _| *version <= until);
                match self.paxos.first_divergence(cx.store, &values)? {
                    Some(version) => ComparisonResult::Diverged(version),
                    None if m.op == SyncOp::Chunk && m.last_committed < until => {
                        cx.out.send(from, MMonSync::new(SyncOp::GetChunk, m.cookie), None);
                        return Ok(true);
                    }
                    None => ComparisonResult::Same,
                }
            }
            SyncOp::NoCookie => ComparisonResult::Unknown,
            // Left over from an abandoned sync.
            SyncOp::Chunk | SyncOp::LastChunk => return Ok(true),
            SyncOp::CookieFull | SyncOp::CookieRecent | SyncOp::GetChunk => return Ok(false),
        };
        self.finish_comparison(cx, from, finding)?;
        Ok(true)
    }

    /// Finishes a comparison and handles the messages held for it.
    fn finish_comparison(
        &mut self,
        cx: &mut Cx<'_>,
        peer: &AddrVec,
        finding: ComparisonResult,
    ) -> Result<(), Halt> {
        let Some(question) = self.histories.comparisons.remove(peer) else { return Ok(()) };
        self.record_comparison(cx, peer, finding);
        // The reply may start an election, in which the held message still counts.
        let current = self.elector.epoch();
        if let Some(m) = question.reply {
            self.handle_compared_probe_reply(cx, peer, finding, &m)?;
        }
        // Another peer may have started the election that a held proposal is for. ceph-mon does not resend it.
        let is_open = |m: &MMonElection| m.op == ElectionOp::Propose && m.epoch >= current;
        match question.election {
            Some((epoch, m)) if !self.histories.has_diverged(peer) && (epoch == current || is_open(&m)) => {
                self.dispatch_election(cx, peer, m)?;
                // The victory begins the term.
                self.run_until_idle(cx)?;
                question.collect.map_or(Ok(()), |m| self.handle_paxos(cx, peer, m))
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(crate) fn record_comparison(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, finding: ComparisonResult) {
        match finding {
            ComparisonResult::Same => _ = self.histories.diverged.remove(peer),
            ComparisonResult::Diverged(version) => self.record_divergence(cx, peer, version),
            ComparisonResult::Unknown => {}
        }
    }

    /// Handles a probe reply after the comparison with its sender.
    pub(crate) fn handle_compared_probe_reply(
        &mut self,
        cx: &mut Cx<'_>,
        peer: &AddrVec,
        finding: ComparisonResult,
        m: &MMonProbe,
    ) -> Result<(), Halt> {
        match finding {
            ComparisonResult::Diverged(_) => self.handle_diverged_probe_reply(cx, peer, m),
            ComparisonResult::Unknown if self.histories.has_diverged(peer) => Ok(()),
            ComparisonResult::Same | ComparisonResult::Unknown => self.handle_probe_reply(cx, peer, m),
        }
    }

    /// Records and logs that a peer has a different value at `version`.
    pub(super) fn record_divergence(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, version: Version) {
        if !self.histories.diverged.insert(peer.clone()) {
            return;
        }
        let who = self.members.rank_of(peer).and_then(|rank| self.members.monmap().name_of(rank));
        let who = who.map_or_else(|| peer.to_string(), |name| format!("mon.{name}"));
        let then = if self.view.is_some() {
            "it cannot join this quorum until it has copied everything from a member; moncluster does so automatically"
        } else {
            "the monitors that agree go on if they are a majority; if no majority agrees, choose whose changes to give up, run \
             `sync_force --yes-i-really-mean-it` at the admin sockets of those monitors, and restart them"
        };
        cx.out.log(
            Level::Warn,
            format!("{who} has a different history from version {version} on, as after a backup was restored: {then}"),
        );
    }

    /// Records that a peer is ahead of this leader and must be copied in full. Nothing commits without the leader
    /// of a majority, so the local history must be the older one.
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

    /// Handles a probe reply from a diverged peer. An existing quorum always wins, because clients are using it.
    /// Without a quorum, no monitor discards its history unless the administrator forces a sync.
    fn handle_diverged_probe_reply(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonProbe,
    ) -> Result<(), Halt> {
        let is_probing = self.role == Role::Probing && self.seeks_quorum();
        if !is_probing || self.forced_sync.rejected_recently(from, cx.now.mono, self.config.probe_interval) {
            return Ok(());
        }
        let Ok(theirs) = self.members.decode_if_different(&m.monmap) else { return Ok(()) };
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
        // Use the peer's monmap even if the local one is newer: the commits that produced the local one are
        // discarded too.
        if let Some(map) = theirs {
            self.install_monmap(cx, map, false)?;
            if self.leaving.is_some() {
                return Ok(());
            }
        }
        self.start_sync(cx, from, Kind::Full, m.paxos_first_version)?;
        if let Some(sync) = &mut self.sync {
            sync.discards_history = true;
        }
        Ok(())
    }

    /// Whether a diverged quorum exists and no quorum can ever include this monitor. One peer's report of a quorum
    /// is not enough: it may have just joined one by mistake, or be the only member of a very old monmap.
    fn is_outvoted(&self, theirs: &MonMap, m: &MMonProbe) -> bool {
        let outvoted_in = |map: &MonMap| {
            let parted = map.by_rank().filter(|(_, info)| self.histories.has_diverged(&info.addrs));
            parted.count() >= map.majority()
        };
        !m.quorum.is_empty() && outvoted_in(theirs) && outvoted_in(self.members.monmap())
    }
}
