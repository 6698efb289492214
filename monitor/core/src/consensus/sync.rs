//! Store sync: a monitor that is too far behind copies the store of a peer.

mod forced;
mod marks;
mod prefixes;
mod provider;
mod requester;

use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::kv::Transaction;
use mon_types::message::{MMonSync, SyncOp};

use crate::bug::{self, Bug};
use crate::consensus::divergence::overlap_start;
use crate::consensus::fence::Fence;
use crate::consensus::{Consensus, Outcome, Role};
use crate::cx::Cx;
use crate::effect::{Effect, Halt, Level, WriteId};

pub(crate) use forced::ForcedSync;
pub(crate) use marks::SyncMarks;
pub use marks::force_sync;
pub(crate) use prefixes::PREFIXES;
pub(crate) use provider::Provider;
pub(crate) use requester::{Kind, Requester, chunk_values};

use marks::{PREFIX, Preserved};
use provider::SyncRequest;
use requester::Stage;

/// Marks a sync request, in a field that ceph-mon leaves empty and ignores (`Monitor::handle_sync_get_cookie`).
const FROM_MONCLUSTER: &str = "moncluster";

impl Consensus {
    /// Starts a sync from a provider whose log begins at `first`.
    pub(crate) fn start_sync(
        &mut self,
        cx: &mut Cx<'_>,
        provider: &AddrVec,
        kind: Kind,
        first: Version,
    ) -> Result<(), Halt> {
        cx.out.log(
            Level::Info,
            format!("{kind:?} sync from {provider}, local last_committed is {}", self.paxos.last_committed()),
        );
        self.leave_quorum(cx);
        self.elector.withdraw();
        self.role = Role::Synchronizing;
        // From here on the store may be incomplete at any moment, so it must not be served to others.
        self.provider.close_all();
        let op = match kind {
            Kind::Full => SyncOp::CookieFull,
            Kind::Recent => SyncOp::CookieRecent,
        };
        if kind == Kind::Full && bug::is_on(Bug::WipeBeforeConsent) {
            self.wipe(cx)?;
        }
        let mut ask = self.sync_request(op);
        ask.last_committed = match kind {
            Kind::Full => self.paxos.last_committed(),
            Kind::Recent => overlap_start(self.paxos.last_committed(), first),
        };
        self.sync = Some(Requester {
            provider: provider.clone(),
            kind,
            stage: Stage::Requesting,
            start: self.paxos.last_committed(),
            reached: self.paxos.last_committed(),
            wiped: bug::is_on(Bug::WipeBeforeConsent),
            discards_history: kind == Kind::Full && self.crosses_fence(cx.store, first)?,
            deadline: cx.now.mono + self.config.sync_timeout,
            keys: 0,
            bytes: 0,
        });
        cx.out.send(provider, ask, None);
        Ok(())
    }

    pub(super) fn sync_request(&self, op: SyncOp) -> MMonSync {
        let last_prefix = if self.config.ceph_mon_rule { "" } else { FROM_MONCLUSTER };
        MMonSync { last_prefix: last_prefix.into(), ..MMonSync::new(op, 0) }
    }

    /// Wipes the store for a full sync. This waits for the first chunk: a complete store must not be discarded for
    /// a provider that may be about to discard its own to sync from this monitor.
    fn wipe(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let mut write = requester::wipe();
        let gives_up = self.sync.as_ref().is_some_and(|sync| sync.discards_history);
        if self.histories.take_overtaken() || gives_up {
            self.histories.is_replaced = true;
            cx.out.push(Effect::KeepCopy);
        }
        let kept = if gives_up {
            self.marks.discard_history(&mut write);
            Preserved::default()
        } else {
            let last = self.paxos.last_committed();
            let value = self.paxos.values(cx.store, last, usize::MAX)?.remove(&last);
            Preserved { last, value, accepted: self.paxos.uncommitted() }
        };
        write.append(self.paxos.wipe());
        self.marks.begin(&mut write, self.members.encoded().clone(), kept);
        cx.out.persist(write, true);
        Ok(())
    }

    pub(crate) fn handle_sync(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonSync) -> Result<(), Halt> {
        match m.op {
            SyncOp::CookieFull | SyncOp::CookieRecent
                if m.last_prefix != FROM_MONCLUSTER && self.holds_back_ceph_mon(cx, from) =>
            {
                Ok(())
            }
            SyncOp::CookieFull => self.open_provider(cx, from, Kind::Full, &m),
            SyncOp::CookieRecent => self.open_provider(cx, from, Kind::Recent, &m),
            SyncOp::GetChunk => self.provide_chunk(cx, from, m.cookie),
            SyncOp::Cookie | SyncOp::Chunk | SyncOp::LastChunk | SyncOp::NoCookie => {
                if self.handle_comparison_message(cx, from, &m)? {
                    Ok(())
                } else {
                    self.handle_provider_reply(cx, from, &m)
                }
            }
        }
    }

    /// Whether this monitor may serve a sync. A removed member never runs its forced sync, and may have data that
    /// no other monitor has.
    fn may_provide(&self) -> bool {
        let order_is_void = self.leaving.is_some() && !self.marks.is_half_filled();
        self.role != Role::Synchronizing && (!self.marks.must_sync() || order_is_void)
    }

    fn open_provider(&mut self, cx: &mut Cx<'_>, to: &AddrVec, kind: Kind, m: &MMonSync) -> Result<(), Halt> {
        let whole = self.may_provide();
        let epoch = self.elector.epoch();
        let request = SyncRequest { peer: to, kind, have: m.last_committed };
        let opened = whole
            .then(|| self.provider.open(&self.config, cx.now.mono, epoch, &request, &self.paxos))
            .flatten();
        let Some((cookie, start)) = opened else {
            cx.out.send(to, MMonSync::new(SyncOp::NoCookie, m.cookie), None);
            return Ok(());
        };
        let mut answer = MMonSync::new(SyncOp::Cookie, cookie);
        answer.last_committed = start;
        let after = make_durable(cx);
        cx.out.send(to, answer, after);
        Ok(())
    }

    fn provide_chunk(&mut self, cx: &mut Cx<'_>, to: &AddrVec, cookie: u64) -> Result<(), Halt> {
        let whole = self.may_provide();
        let chunk = match whole {
            true => self.provider.chunk(&self.config, cx.now.mono, cookie, &self.paxos, cx.store)?,
            false => None,
        };
        let answer = match chunk {
            Some(chunk) => {
                let op = if chunk.last { SyncOp::LastChunk } else { SyncOp::Chunk };
                let mut answer = MMonSync::new(op, cookie);
                answer.last_committed = chunk.reached;
                answer.chunk = chunk.bytes;
                answer
            }
            None => MMonSync::new(SyncOp::NoCookie, cookie),
        };
        cx.out.send(to, answer, None);
        Ok(())
    }

    /// Handles a reply from the provider.
    fn handle_provider_reply(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonSync) -> Result<(), Halt> {
        let Some(sync) = self.sync.as_mut().filter(|sync| sync.provider == *from) else { return Ok(()) };
        sync.deadline = cx.now.mono + self.config.sync_timeout;
        match (m.op, sync.stage) {
            (SyncOp::NoCookie, _) => {
                self.forced_sync.record_rejection(from, cx.now.mono);
                return self.bootstrap(cx, "the provider aborted the sync");
            }
            (SyncOp::Cookie, Stage::Requesting) => {
                sync.stage = Stage::Copying { cookie: m.cookie, stored: None };
                sync.start = m.last_committed;
                self.forced_sync.record_acceptance(from);
                cx.out.send(from, MMonSync::new(SyncOp::GetChunk, m.cookie), None);
            }
            (SyncOp::Chunk | SyncOp::LastChunk, Stage::Copying { cookie, .. }) if cookie == m.cookie => {
                sync.reached = m.last_committed;
                sync.bytes += m.chunk.len();
                return match sync.kind {
                    Kind::Full => self.handle_full_chunk(cx, m),
                    Kind::Recent => self.handle_recent_chunk(cx, from, m),
                };
            }
            _ => {}
        }
        Ok(())
    }

    fn handle_full_chunk(&mut self, cx: &mut Cx<'_>, m: &MMonSync) -> Result<(), Halt> {
        let copies = match requester::chunk_puts(&m.chunk) {
            Ok(copies) => copies,
            Err(error) => return self.bootstrap(cx, &format!("a sync chunk does not decode: {error}")),
        };
        let wiped = self.sync.as_mut().is_some_and(|sync| std::mem::replace(&mut sync.wiped, true));
        if !wiped {
            self.wipe(cx)?;
        }
        let keys = copies.ops().len();
        // No fsync needed: until the sync is marked complete, a crash invalidates all of it.
        let write = cx.out.persist(copies, false);
        if let Some(sync) = &mut self.sync {
            sync.keys += keys;
            sync.stage = match m.op {
                SyncOp::LastChunk => Stage::Finishing { write, replayed: sync.start },
                _ => Stage::Copying { cookie: m.cookie, stored: Some(write) },
            };
        }
        Ok(())
    }

    fn handle_recent_chunk(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonSync) -> Result<(), Halt> {
        let values = match chunk_values(&m.chunk) {
            Ok(values) => values,
            Err(error) => return self.bootstrap(cx, &format!("a sync chunk does not decode: {error}")),
        };
        if let Some(version) = self.paxos.first_divergence(cx.store, &values)? {
            self.record_divergence(cx, from, version);
            return self.bootstrap(cx, "the provider's history has diverged");
        }
        self.paxos.learn(cx, &values)?;
        if let Some(sync) = &mut self.sync {
            sync.keys += values.len();
        }
        if m.op == SyncOp::LastChunk {
            return self.bootstrap(cx, "the sync is done");
        }
        cx.out.send(from, MMonSync::new(SyncOp::GetChunk, m.cookie), None);
        Ok(())
    }

    /// Advances a full sync after a write; each step waits for the disk. The request for the next chunk is sent
    /// here instead of being queued behind the write. A queued request could outlive an abandoned sync and consume
    /// a chunk of the next one, if the provider restarted and reuses its cookies.
    pub(crate) fn sync_persisted(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), Halt> {
        if self.forced_sync.finish_cancel(id) {
            self.marks.forced = false;
            return self.bootstrap(cx, "the forced sync was cancelled");
        }
        let Some(sync) = &mut self.sync else { return Ok(()) };
        match sync.stage {
            Stage::Copying { cookie, stored: Some(write) } if id >= write => {
                sync.stage = Stage::Copying { cookie, stored: None };
                cx.out.send(&sync.provider, MMonSync::new(SyncOp::GetChunk, cookie), None);
                Ok(())
            }
            Stage::Finishing { write, replayed } if id >= write => {
                let bytes_max = self.config.sync_payload_bytes_max;
                let Some((mut changes, replayed)) =
                    requester::replay_transaction(cx.store, replayed, sync.reached, bytes_max)?
                else {
                    return self.bootstrap(cx, "the copy lacks a value");
                };
                sync.stage = if replayed < sync.reached {
                    Stage::Finishing { write: cx.out.persist(changes, false), replayed }
                } else {
                    self.marks.end(&mut changes, sync.reached)?;
                    Stage::Ending { write: cx.out.persist(changes, true) }
                };
                Ok(())
            }
            Stage::Ending { write } if id >= write => {
                let anew = std::mem::take(&mut self.histories.is_replaced);
                self.sync = None;
                self.paxos.reload(cx.store)?;
                self.histories.forget();
                self.fence = Fence::load(cx.store)?;
                cx.out.log(Level::Info, format!("synced up to {}", self.paxos.last_committed()));
                self.outcomes.push(Outcome::StoreReplaced { anew });
                self.bootstrap(cx, "the sync is done")
            }
            Stage::Requesting | Stage::Copying { .. } | Stage::Finishing { .. } | Stage::Ending { .. } => {
                Ok(())
            }
        }
    }

    /// Restarts the sync if the provider reconnected, because a request may be lost. Starting over is cheap and
    /// always correct.
    pub(crate) fn sync_peer_connected(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> Result<(), Halt> {
        let waits = self.sync.as_ref().is_some_and(|sync| {
            sync.provider == *peer && matches!(sync.stage, Stage::Requesting | Stage::Copying { .. })
        });
        if waits { self.bootstrap(cx, "the provider's session was reset") } else { Ok(()) }
    }

    /// Handles the loss of the provider, which matters only while it still has data to send.
    pub(crate) fn sync_provider_lost(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> Result<(), Halt> {
        match &self.sync {
            Some(sync) if sync.provider == *peer && !sync.has_all() => {
                self.bootstrap(cx, "the sync's provider is gone")
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Whether the final write of a full sync or of a fence is pending, so that the in-memory state is stale.
    pub(crate) fn is_sync_ending(&self) -> bool {
        self.fence.write.is_some()
            || self.sync.as_ref().is_some_and(|sync| matches!(sync.stage, Stage::Ending { .. }))
    }

    pub(crate) fn tick_sync(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        match &self.sync {
            Some(sync) if !sync.has_all() && cx.now.mono >= sync.deadline => {
                self.bootstrap(cx, "the provider is silent")
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(crate) fn sync_deadline(&self) -> Option<Duration> {
        self.sync.as_ref().filter(|sync| !sync.has_all()).map(|sync| sync.deadline)
    }
}

/// Rejects a sync request without using the store. The requester would otherwise wait for `mon_sync_timeout`.
pub(super) fn reject_request(cx: &mut Cx<'_>, from: &AddrVec, m: &MMonSync) {
    match m.op {
        SyncOp::CookieFull | SyncOp::CookieRecent | SyncOp::GetChunk => {
            cx.out.send(from, MMonSync::new(SyncOp::NoCookie, m.cookie), None);
        }
        SyncOp::Cookie | SyncOp::Chunk | SyncOp::LastChunk | SyncOp::NoCookie => {}
    }
}

/// Makes all earlier writes durable. A peer that syncs from this monitor may discard its own store, leaving the
/// only copy of a commit here, and commits are not fsynced. Writes are ordered, so a no-op write with fsync is
/// enough.
pub(crate) fn make_durable(cx: &mut Cx<'_>) -> Option<WriteId> {
    if bug::is_on(Bug::ProvidesUnsynced) {
        return None;
    }
    let mut nothing = Transaction::new();
    nothing.erase(PREFIX, "nothing");
    Some(cx.out.persist(nothing, true))
}
