//! Scrub: the leader compares the stores of the quorum by checksum, one chunk of keys at a time.
//!
//! ```text
//! leader:  Scrub(version, number of keys, key to go on from)  -->  peons
//!          Result(version, checksums, last key)               <--
//! ```
//! Every member checksums its store at the same version. A member that is past it does not reply, and the leader
//! retries at a later version. ceph-mon does the same (`Monitor::scrub`), and waits five minutes for a missing
//! reply.
//!
//! The protocol counts keys, and a hundred OSD maps may have half a gigabyte. So the leader requests only as many keys
//! as fit into [`CHUNK_BYTES`]. A ceph-mon leader does not, but its timeouts allow for the longer turn.

mod chunk;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Rank, Version};
use mon_types::kv::{KvRead, PageLimit, StoreError};
use mon_types::message::{MMonScrub, ScrubOp, ScrubResult};

use self::chunk::{ScrubChunk, checksum_chunk};
use crate::consensus::{Consensus, Outcome};
use crate::cx::Cx;
use crate::effect::{Halt, Level};
use crate::quorum::{Difference, ScrubReport};

/// Scrub state of a quorum member.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scrub {
    /// On the leader: the scrub interval, and when the next scheduled scrub starts.
    interval: Duration,
    next: Option<Duration>,
    running: Option<Running>,
    /// On a peon: the leader's request, held until the store reaches its version.
    request: Option<MMonScrub>,
}

/// A scrub in progress on the leader.
#[derive(Debug, Clone, Default)]
struct Running {
    report: ScrubReport,
    /// The last key that was compared.
    from: (String, String),
    /// The chunk being compared.
    step: Option<Step>,
    /// Number of attempts at this chunk.
    tries: u32,
    /// When the scrub is next checked.
    due: Duration,
}

#[derive(Debug, Clone)]
struct Step {
    version: Version,
    own: ScrubChunk,
    results: BTreeMap<Rank, ScrubResult>,
}

/// Bytes of values at which a chunk ends.
const CHUNK_BYTES: usize = 4 << 20;
/// How long the leader waits for the checksums of a chunk.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// Retry interval while a value is in flight. A commit also triggers a retry.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Attempts at one chunk before the scrub is aborted.
const TRIES_MAX: u32 = 12;
/// Maximum number of differences reported in detail.
const DIFFERENCES_MAX: usize = 4;

impl Scrub {
    /// Resets the state for a new term. `interval` is set only on the leader.
    pub(crate) fn start(&mut self, now: Duration, interval: Option<Duration>) {
        *self = Self { interval: interval.unwrap_or_default(), ..Self::default() };
        self.wait(now);
    }

    pub(crate) fn stop(&mut self) {
        *self = Self::default();
    }

    /// Changes the scrub interval on the leader.
    pub(crate) fn set_interval(&mut self, now: Duration, interval: Duration) {
        self.interval = interval;
        if self.running.is_none() {
            self.wait(now);
        }
    }

    fn wait(&mut self, now: Duration) {
        self.next = (!self.interval.is_zero()).then_some(now + self.interval);
    }
}

impl Consensus {
    /// Starts a scrub on the leader, unless one is in progress.
    pub(super) fn start_scrub(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.view.as_ref().is_some_and(|view| view.is_leader) && self.scrub.running.is_none() {
            self.scrub.next = None;
            self.scrub.running = Some(Running { due: cx.now.mono, ..Running::default() });
            self.start_scrub_chunk(cx)?;
        }
        Ok(())
    }

    /// Whether this monitor leads a scrub that is in progress.
    pub(crate) fn is_scrubbing(&self) -> bool {
        self.scrub.running.is_some()
    }

    pub(super) fn scrub_deadline(&self) -> Option<Duration> {
        self.scrub.running.as_ref().map(|running| running.due).or(self.scrub.next)
    }

    pub(super) fn tick_scrub(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.scrub_deadline().is_none_or(|due| cx.now.mono < due) {
            return Ok(());
        }
        let Some(running) = &mut self.scrub.running else { return self.start_scrub(cx) };
        if running.step.is_some() {
            // Stop waiting for members that have left the quorum.
            self.compare_scrub_chunk(cx);
        }
        if let Some(running) = &mut self.scrub.running
            && let Some(step) = running.step.take()
            && running.tries >= TRIES_MAX
        {
            let silent =
                self.view.iter().flat_map(|view| &view.members).filter(|rank| !step.has_replied(**rank));
            let silent: Vec<String> = silent.map(Rank::to_string).collect();
            cx.out.log(
                Level::Warn,
                format!(
                    "scrub aborted: no checksums of version {} from rank {}",
                    step.version,
                    silent.join(", ")
                ),
            );
            self.scrub.running = None;
            self.scrub.wait(cx.now.mono);
        }
        self.start_scrub_chunk(cx)
    }

    /// Advances the scrub after a commit: the leader has no value in flight, and a peon may have reached the
    /// requested version.
    pub(super) fn advance_scrub_after_commit(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.answer_scrub(cx)?;
        self.start_scrub_chunk(cx)
    }

    pub(super) fn handle_scrub(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonScrub) -> Result<(), Halt> {
        let (Some(view), Some(rank)) = (&self.view, self.members.rank_of(from)) else { return Ok(()) };
        match m.op {
            ScrubOp::Scrub if rank == view.leader && !view.is_leader => {
                self.scrub.request = Some(m);
                self.answer_scrub(cx)?;
            }
            ScrubOp::Result if view.is_leader && view.members.contains(&rank) => {
                if let Some(running) = &mut self.scrub.running
                    && let Some(step) = &mut running.step
                    // Ignore a duplicate reply for the previous chunk, if that was requested twice. `num_keys` does
                    // not show whether a chunk is empty, because ceph-mon echoes the requested number.
                    && (m.result.prefix_keys.is_empty() || m.key > running.from)
                    && m.version == step.version
                {
                    step.results.insert(rank, m.result);
                    self.compare_scrub_chunk(cx);
                }
            }
            ScrubOp::Scrub | ScrubOp::Result => {}
        }
        Ok(())
    }

    /// Replies with the requested checksums on a peon, once its store is at that version.
    fn answer_scrub(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Some(view) = self.view.as_ref().filter(|view| !view.is_leader) else { return Ok(()) };
        let Some(asked) = self.scrub.request.take() else { return Ok(()) };
        if store_version(cx.store)? < asked.version {
            self.scrub.request = Some(asked);
            return Ok(());
        }
        let keys_max = usize::try_from(asked.num_keys).ok().filter(|keys| *keys > 0).unwrap_or(usize::MAX);
        let from = if starts_over(&asked.key) { &Default::default() } else { &asked.key };
        if let Some(part) =
            checksum_chunk_at(cx.store, asked.version, !view.all_moncluster, from, keys_max.into())?
        {
            let num_keys = i32::try_from(part.keys).unwrap_or(i32::MAX);
            let result =
                MMonScrub { op: ScrubOp::Result, result: part.result, num_keys, key: part.last, ..asked };
            cx.out.send(&view.leader_addrs, result, None);
        }
        Ok(())
    }

    /// Requests the next chunk on the leader, unless one is pending or a value is in flight.
    fn start_scrub_chunk(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let free = self.can_propose();
        let (Some(view), Some(running)) = (&self.view, &mut self.scrub.running) else { return Ok(()) };
        if running.step.is_some() {
            return Ok(());
        }
        running.due = cx.now.mono + RETRY_INTERVAL;
        if !free {
            return Ok(());
        }
        let version = self.paxos.last_committed();
        let mut limit = PageLimit { keys: self.config.scrub_keys_max.max(1) as usize, bytes: CHUNK_BYTES };
        let own = loop {
            match checksum_chunk_at(cx.store, version, !view.all_moncluster, &running.from, limit)? {
                Some(own) if starts_over(&own.last) && !own.is_end => limit = (own.keys + 1).into(),
                Some(own) => break own,
                None => return Ok(()),
            }
        };
        // At the end a peon must also count keys that the leader lacks.
        let keys_max = if own.is_end { limit.keys } else { own.keys };
        let ask = MMonScrub {
            op: ScrubOp::Scrub,
            version,
            result: ScrubResult::default(),
            num_keys: i32::try_from(keys_max).unwrap_or(i32::MAX),
            key: running.from.clone(),
        };
        for rank in view.members.iter().filter(|rank| **rank != view.leader) {
            if let Some(addrs) = self.members.addrs_of(*rank) {
                cx.out.send(addrs, ask.clone(), None);
            }
        }
        let told = [(view.leader, own.result.clone())].into();
        running.step = Some(Step { version, own, results: told });
        running.tries += 1;
        running.due = cx.now.mono + REPLY_TIMEOUT;
        self.compare_scrub_chunk(cx);
        Ok(())
    }

    /// Compares a chunk once every member has replied.
    fn compare_scrub_chunk(&mut self, cx: &Cx<'_>) {
        let (Some(view), Some(running)) = (&self.view, &mut self.scrub.running) else { return };
        let has_all = |step: &mut Step| view.members.iter().all(|rank| step.has_replied(*rank));
        let Some(Step { own, results: told, .. }) = running.step.take_if(has_all) else { return };
        let report = &mut running.report;
        for (prefix, keys) in &own.result.prefix_keys {
            *report.keys.entry(prefix.clone()).or_default() += keys;
        }
        for (member, theirs) in told.iter().filter(|(_, theirs)| **theirs != own.result) {
            if report.differences.len() < DIFFERENCES_MAX {
                let (local, theirs) = (differing(&own.result, theirs), differing(theirs, &own.result));
                report.differences.push(Difference {
                    leader: view.leader,
                    member: *member,
                    leader_result: local,
                    member_result: theirs,
                });
            }
        }
        running.from = own.last;
        running.tries = 0;
        // Scrub the next chunk in a separate event, so that a large store does not block the monitor.
        running.due = cx.now.mono;
        if own.is_end {
            let report = ScrubReport { members: view.members.clone(), ..std::mem::take(report) };
            self.scrub.running = None;
            self.scrub.wait(cx.now.mono);
            self.outcomes.push(Outcome::Scrubbed(report));
        }
    }
}

impl Step {
    fn has_replied(&self, rank: Rank) -> bool {
        self.results.contains_key(&rank)
    }
}

/// Whether ceph-mon treats this position as the start of the store. It does for an empty key, which
/// `mgr_command_descs` has. So a moncluster leader never ends a chunk there, and a moncluster peon starts over when
/// a ceph-mon leader does.
fn starts_over((_, key): &(String, String)) -> bool {
    key.is_empty()
}

/// Returns the last committed version in the store view.
fn store_version(store: &dyn KvRead) -> Result<Version, StoreError> {
    store.read_version("paxos", "last_committed")
}

/// Checksums a chunk at `version`. Returns `None` if the store view is at another version or advances meanwhile.
fn checksum_chunk_at(
    store: &dyn KvRead,
    version: Version,
    with_ceph_mon: bool,
    from: &(String, String),
    limit: PageLimit,
) -> Result<Option<ScrubChunk>, StoreError> {
    if store_version(store)? != version {
        return Ok(None);
    }
    let part = checksum_chunk(store, with_ceph_mon, from, limit)?;
    Ok((store_version(store)? == version).then_some(part))
}

/// Returns the prefixes of `one` that differ in `other`.
fn differing(one: &ScrubResult, other: &ScrubResult) -> ScrubResult {
    let all: BTreeSet<&String> = one.prefix_keys.keys().collect();
    let same = |prefix: &String| {
        one.prefix_keys.get(prefix) == other.prefix_keys.get(prefix)
            && one.prefix_crc.get(prefix) == other.prefix_crc.get(prefix)
    };
    let mut left = one.clone();
    for prefix in all.into_iter().filter(|prefix| same(prefix)) {
        left.prefix_keys.remove(prefix);
        left.prefix_crc.remove(prefix);
    }
    left
}
