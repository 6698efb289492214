//! The provider side of a store sync. Any monitor with a complete store can serve one.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::id::{Epoch, Version};
use mon_types::kv::{KvRead, PageLimit, StoreError, Transaction};

use super::prefixes::PREFIXES;
use super::requester::Kind;
use crate::bug::{self, Bug};
use crate::config::Config;
use crate::consensus::paxos::{Paxos, log};

/// The syncs being served.
#[derive(Debug, Clone, Default)]
pub(crate) struct Provider {
    sessions: BTreeMap<u64, Session>,
    count: u64,
}

#[derive(Debug, Clone)]
struct Session {
    peer: AddrVec,
    kind: Kind,
    /// The version at which a full sync started, until its value is sent. ceph-mon replays that value too, and
    /// aborts without it (`Monitor::sync_finish`). It may be trimmed before the key copy reaches it.
    start: Option<Version>,
    /// The last value sent.
    sent: Version,
    /// Where the key copy resumes: an index into the prefixes, and the first key.
    cursor: Option<(usize, String)>,
    deadline: Duration,
}

/// One chunk.
#[derive(Debug, Clone)]
pub(super) struct Chunk {
    pub(super) reached: Version,
    pub(super) last: bool,
    pub(super) bytes: Bytes,
}

/// A peer's sync request.
#[derive(Debug)]
pub(super) struct SyncRequest<'a> {
    pub(super) peer: &'a AddrVec,
    pub(super) kind: Kind,
    /// The peer's last committed version.
    pub(super) have: Version,
}

/// Maximum number of concurrent sync sessions.
const SESSIONS_MAX: usize = 16;

impl Provider {
    /// Closes all sync sessions.
    pub(crate) fn close_all(&mut self) {
        self.sessions.clear();
    }

    /// Returns when the last full sync session times out if it stays idle, or zero if there is none.
    pub(crate) fn serves_until(&self) -> Duration {
        let full = self.sessions.values().filter(|session| session.kind == Kind::Full);
        full.map(|session| session.deadline).max().unwrap_or_default()
    }

    /// Opens a sync session. Returns `None` if the requested values are trimmed or too many sessions are open.
    pub(super) fn open(
        &mut self,
        config: &Config,
        now: Duration,
        epoch: Epoch,
        request: &SyncRequest<'_>,
        paxos: &Paxos,
    ) -> Option<(u64, Version)> {
        let SyncRequest { peer, kind, have } = *request;
        self.sessions.retain(|_, session| session.deadline > now && session.peer != *peer);
        if self.sessions.len() >= SESSIONS_MAX
            || (kind == Kind::Recent && have.next() < paxos.first_committed())
        {
            return None;
        }
        self.count += 1;
        let cookie = (u64::from(epoch.0) << 24) + self.count;
        let sent = match kind {
            // Start at the store view's version. Later values are sent one by one and reapplied at the end.
            Kind::Full => paxos.applied(),
            Kind::Recent => have,
        };
        let start = (kind == Kind::Full && sent > Version(0)).then_some(sent);
        let cursor = (kind == Kind::Full).then(|| (0, String::new()));
        let deadline = now + config.sync_timeout * 2;
        self.sessions.insert(cookie, Session { peer: peer.clone(), kind, start, sent, cursor, deadline });
        Some((cookie, sent))
    }

    /// Returns the next chunk, or `None` if the session is gone or its values are trimmed.
    pub(super) fn chunk(
        &mut self,
        config: &Config,
        now: Duration,
        cookie: u64,
        paxos: &Paxos,
        store: &dyn KvRead,
    ) -> Result<Option<Chunk>, StoreError> {
        let Some(session) = self.sessions.get_mut(&cookie) else { return Ok(None) };
        let oldest_needed = session.start.unwrap_or_else(|| session.sent.next());
        if session.deadline <= now || oldest_needed < paxos.first_committed() {
            self.sessions.remove(&cookie);
            return Ok(None);
        }
        session.deadline = now + config.sync_timeout * 2;
        let mut budget =
            PageLimit { bytes: config.sync_payload_bytes_max, keys: config.sync_payload_keys_max };
        let mut copy = Transaction::new();
        if let Some(start) = session.start.take()
            && let Some(value) = paxos.values(store, start, 1)?.remove(&start)
        {
            copy.put_version(log::PREFIX, start, value);
        }
        // Also send the values committed while keys were being copied.
        let last_committed = match session.kind {
            Kind::Full if bug::is_on(Bug::ProviderMovesOn) => session.sent,
            Kind::Full | Kind::Recent => paxos.last_committed(),
        };
        if session.sent < last_committed {
            for (version, value) in paxos.values(store, session.sent.next(), budget.bytes)? {
                if budget.is_reached() {
                    break;
                }
                budget.charge(value.len());
                copy.put_version(log::PREFIX, version, value);
                session.sent = version;
            }
        }
        session.copy_keys(&mut copy, budget, store)?;
        let last = session.cursor.is_none() && session.sent >= last_committed;
        let chunk = Chunk { reached: session.sent, last, bytes: copy.to_bytes() };
        if last {
            self.sessions.remove(&cookie);
        }
        Ok(Some(chunk))
    }
}

impl Session {
    fn copy_keys(
        &mut self,
        copy: &mut Transaction,
        mut budget: PageLimit,
        store: &dyn KvRead,
    ) -> Result<(), StoreError> {
        debug_assert!(self.kind == Kind::Full || self.cursor.is_none());
        while let Some((index, from)) = self.cursor.take_if(|_| !budget.is_reached()) {
            let Some(prefix) = PREFIXES.get(index) else { return Ok(()) };
            let page = store.scan_page(prefix, &from, budget)?;
            self.cursor =
                Some(budget.next_start(&page).map_or((index + 1, String::new()), |next| (index, next)));
            for (key, value) in page {
                if budget.is_reached() {
                    self.cursor = Some((index, key));
                    break;
                }
                budget.charge(prefix.len() + key.len() + value.len());
                copy.put(prefix, key, value);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};

    use super::*;
    use crate::budget::MeteredStore;

    #[test]
    fn large_values_are_read_once() {
        let (store, mut write) = (MemoryStore::new(), Transaction::new());
        for epoch in 0..100 {
            write.put("osdmap", format!("{epoch}"), "small");
            write.put("osdmap", format!("full_{epoch}"), vec![0; 100_000]);
        }
        store.apply(&[write.clone()], true).unwrap();
        let (store, mut copy) = (MeteredStore::new(&store), Transaction::new());
        let mut session = Session {
            peer: AddrVec::default(),
            kind: Kind::Full,
            start: None,
            sent: Version(0),
            cursor: Some((0, String::new())),
            deadline: Duration::ZERO,
        };
        while session.cursor.is_some() {
            session.copy_keys(&mut copy, PageLimit { keys: 2000, bytes: 50_000 }, &store).unwrap();
        }
        assert_eq!(copy.size_bytes(), write.size_bytes());
        assert!(store.work() < 11_000_000, "{}", store.work());
    }
}
