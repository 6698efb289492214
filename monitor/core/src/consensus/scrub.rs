//! Scrubbing: the leader compares the stores of its quorum, a stretch of keys at a time, by checksums.
//!
//! ```text
//! leader:  Scrub(version, number of keys, key to go on from)  -->  peons
//!          Result(version, checksums, last key)               <--
//! ```
//! Everybody looks at its store as of the same version; who is past it says nothing, and the leader asks again at a later
//! one. Stock monitors do the same (`Monitor::scrub`), and wait five minutes for who does not answer.

mod part;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Rank, Version};
use mon_types::kv::{KvRead, StoreError};
use mon_types::message::{MMonScrub, ScrubOp, ScrubResult};

use self::part::{Part, part};
use crate::consensus::{Consensus, Outcome};
use crate::cx::Cx;
use crate::effect::{Halt, Level};
use crate::quorum::{Difference, ScrubReport};

/// What a member of a quorum remembers of scrubs.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scrub {
    /// Leader: how often, and when next without being told to.
    interval: Duration,
    next: Option<Duration>,
    running: Option<Running>,
    /// Peon: what the leader asks for, until our store has come to that version.
    asked: Option<MMonScrub>,
}

/// A scrub that we lead.
#[derive(Debug, Clone, Default)]
struct Running {
    report: ScrubReport,
    /// The last key that was compared.
    from: (String, String),
    /// The stretch that is compared now.
    step: Option<Step>,
    /// How often this stretch was begun.
    tries: u32,
    /// When to look at it again.
    due: Duration,
}

#[derive(Debug, Clone)]
struct Step {
    version: Version,
    own: Part,
    told: BTreeMap<Rank, ScrubResult>,
}

/// How long a stretch waits for answers.
const PATIENCE: Duration = Duration::from_secs(5);
/// How long a stretch waits for a moment without a value in flight, if no commit brings one.
const PAUSE: Duration = Duration::from_millis(100);
/// After how many attempts at a stretch the scrub is given up.
const TRIES_MAX: u32 = 12;
/// Differences that are remembered in detail.
const DIFFERENCES_MAX: usize = 4;

impl Scrub {
    /// A term begins; `interval` is for its leader.
    pub(crate) fn start(&mut self, now: Duration, interval: Option<Duration>) {
        *self = Self { interval: interval.unwrap_or_default(), ..Self::default() };
        self.wait(now);
    }

    pub(crate) fn stop(&mut self) {
        *self = Self::default();
    }

    /// Leader: how often from now on.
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
    /// Leader: begins a scrub, unless one is under way.
    pub(super) fn start_scrub(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.view.as_ref().is_some_and(|view| view.we_lead) && self.scrub.running.is_none() {
            self.scrub.next = None;
            self.scrub.running = Some(Running { due: cx.now.mono, ..Running::default() });
            self.begin_stretch(cx)?;
        }
        Ok(())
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
            // A member that has left since is waited for no more.
            self.compare_stretch(cx);
        }
        if let Some(running) = &mut self.scrub.running
            && let Some(step) = running.step.take()
            && running.tries >= TRIES_MAX
        {
            let silent =
                self.view.iter().flat_map(|view| &view.members).filter(|rank| !step.has_told(**rank));
            let silent: Vec<String> = silent.map(Rank::to_string).collect();
            cx.out.log(
                Level::Warn,
                format!(
                    "scrub given up: no checksums of version {} from rank {}",
                    step.version,
                    silent.join(", ")
                ),
            );
            self.scrub.running = None;
            self.scrub.wait(cx.now.mono);
        }
        self.begin_stretch(cx)
    }

    /// A value was committed here: a moment at which the leader has none in flight, and peons may have what is asked for.
    pub(super) fn committed_while_scrubbing(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.answer_scrub(cx)?;
        self.begin_stretch(cx)
    }

    pub(super) fn handle_scrub(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonScrub) -> Result<(), Halt> {
        let (Some(view), Some(rank)) = (&self.view, self.members.rank_of(from)) else { return Ok(()) };
        match m.op {
            ScrubOp::Scrub if rank == view.leader && !view.we_lead => {
                self.scrub.asked = Some(m);
                self.answer_scrub(cx)?;
            }
            ScrubOp::Result if view.we_lead && view.members.contains(&rank) => {
                if let Some(running) = &mut self.scrub.running
                    && let Some(step) = &mut running.step
                    // Not the second answer to the stretch before, which was asked for twice. `num_keys` does not tell
                    // whether a stretch is empty: stock monitors repeat the number that was asked for.
                    && (m.result.prefix_keys.is_empty() || m.key > running.from)
                    && m.version == step.version
                {
                    step.told.insert(rank, m.result);
                    self.compare_stretch(cx);
                }
            }
            ScrubOp::Scrub | ScrubOp::Result => {}
        }
        Ok(())
    }

    /// Peon: sums up what the leader asks for, once our store is at that version.
    fn answer_scrub(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Some(view) = self.view.as_ref().filter(|view| !view.we_lead) else { return Ok(()) };
        let Some(asked) = self.scrub.asked.take() else { return Ok(()) };
        if shown(cx.store)? < asked.version {
            self.scrub.asked = Some(asked);
            return Ok(());
        }
        let keys_max = usize::try_from(asked.num_keys).ok().filter(|keys| *keys > 0).unwrap_or(usize::MAX);
        let from = if starts_over(&asked.key) { &Default::default() } else { &asked.key };
        if let Some(part) = part_at(cx.store, asked.version, !view.all_ours, from, keys_max)? {
            let num_keys = i32::try_from(part.keys).unwrap_or(i32::MAX);
            let result =
                MMonScrub { op: ScrubOp::Result, result: part.result, num_keys, key: part.last, ..asked };
            cx.out.send(&view.leader_addrs, result, None);
        }
        Ok(())
    }

    /// Leader: asks for the next stretch, if it is time and no value is in flight.
    fn begin_stretch(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let free = self.can_propose();
        let (Some(view), Some(running)) = (&self.view, &mut self.scrub.running) else { return Ok(()) };
        if running.step.is_some() {
            return Ok(());
        }
        running.due = cx.now.mono + PAUSE;
        let (version, mut keys_max) = (self.paxos.last_committed(), self.config.scrub_keys_max.max(1));
        if !free {
            return Ok(());
        }
        let own = loop {
            match part_at(cx.store, version, !view.all_ours, &running.from, keys_max as usize)? {
                Some(own) if starts_over(&own.last) && !own.is_end => keys_max += 1,
                Some(own) => break own,
                None => return Ok(()),
            }
        };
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
        running.step = Some(Step { version, own, told });
        running.tries += 1;
        running.due = cx.now.mono + PATIENCE;
        self.compare_stretch(cx);
        Ok(())
    }

    /// Leader: compares a stretch once everybody has told.
    fn compare_stretch(&mut self, cx: &Cx<'_>) {
        let (Some(view), Some(running)) = (&self.view, &mut self.scrub.running) else { return };
        let has_all = |step: &mut Step| view.members.iter().all(|rank| step.has_told(*rank));
        let Some(Step { own, told, .. }) = running.step.take_if(has_all) else { return };
        let report = &mut running.report;
        for (prefix, keys) in &own.result.prefix_keys {
            *report.keys.entry(prefix.clone()).or_default() += keys;
        }
        for (member, theirs) in told.iter().filter(|(_, theirs)| **theirs != own.result) {
            if report.differences.len() < DIFFERENCES_MAX {
                let (ours, theirs) = (differing(&own.result, theirs), differing(theirs, &own.result));
                report.differences.push(Difference { leader: view.leader, member: *member, ours, theirs });
            }
        }
        running.from = own.last;
        running.tries = 0;
        // The next in an event of its own: a large store holds up nobody.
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
    fn has_told(&self, rank: Rank) -> bool {
        self.told.contains_key(&rank)
    }
}

/// Stock monitors take an empty key, as `mgr_command_descs` has one, for the beginning of the store. So our leaders end no
/// stretch there, and our peons start over where a stock leader does.
fn starts_over((_, key): &(String, String)) -> bool {
    key.is_empty()
}

/// The version that the store view shows.
fn shown(store: &dyn KvRead) -> Result<Version, StoreError> {
    store.read_version("paxos", "last_committed")
}

/// A stretch as of a version; none when the view shows a later one already, or comes to do so meanwhile.
fn part_at(
    store: &dyn KvRead,
    version: Version,
    beside_stock: bool,
    from: &(String, String),
    keys_max: usize,
) -> Result<Option<Part>, StoreError> {
    if shown(store)? != version {
        return Ok(None);
    }
    let part = part(store, beside_stock, from, keys_max)?;
    Ok((shown(store)? == version).then_some(part))
}

/// Of one result the prefixes that the other has otherwise.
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
