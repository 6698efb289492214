//! Names the OSD or host that stalls I/O, from a few polls of all OSDs. `mon doctor` runs it; the monitor never acts on it.
//!
//! `SLOW_OPS` names the primaries that wait. So the evidence here is what only the culprit shows: it does not answer, its
//! replica writes are old, or it is the one host that explains every missing reply.

mod sample;

use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::map::MapFlags;
use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{OsdId, OsdMap};

pub use self::sample::{InFlight, Sample};

use self::sample::Waiting;

/// One sample of each up OSD.
pub type Poll = BTreeMap<OsdId, Sample>;

/// Fewer polls name no culprit.
pub const POLLS_MIN: usize = 4;
/// A disk is the culprit if its oldest replica write has this age in seconds, and this many times that on any other disk.
const SLOW_WRITE_SECS: f64 = 0.7;
const OUTLIER_FACTOR: f64 = 10.0;
/// A client request of this age in seconds is stalled.
const STALLED_SECS: f64 = 3.0;

/// Why I/O is stalled.
#[derive(Debug, Clone, PartialEq)]
pub enum Diagnosis {
    NotStalled,
    /// The evidence singles out no culprit, as this text says.
    Unclear(String),
    Culprit(Culprit),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Culprit {
    pub fault: Fault,
    pub osds: BTreeSet<OsdId>,
    pub evidence: String,
    /// Whether every PG that has `min_size` OSDs keeps them without these.
    pub can_be_spared: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The disk hangs, or is very slow.
    Disk,
    /// The process is stopped or hung, or its host does not answer.
    Unresponsive,
    /// The host's OSDs work, but do not reach the others.
    ClusterNetwork,
}

/// Whether a poll gives no reason for further ones.
#[must_use]
pub fn is_quiet(poll: &Poll) -> bool {
    poll.values().all(|sample| match sample {
        Sample::Answered(ops) => ops.replica_write_age.max(ops.client_request_age) < SLOW_WRITE_SECS,
        Sample::NoHandshake | Sample::NoAnswer => false,
        Sample::Unavailable(_) => true,
    })
}

/// Evaluates polls that are about a second apart. It maps all PGs.
#[must_use]
pub fn diagnose(map: &OsdMap, polls: &[Poll]) -> Diagnosis {
    let Some(last) = polls.last() else { return Diagnosis::NotStalled };
    let case = Case { map, hosts: hosts_of(map), polls, stalled: stalled_requests(map, last) };
    let found = || case.slow_disk().or_else(|| case.unresponsive()).or_else(|| case.dead_network());
    if let Some((fault, osds, evidence)) = (polls.len() >= POLLS_MIN).then(found).flatten() {
        let loss = map.placement().loss(&osds.iter().map(|id| (*id, 0)).collect());
        return Diagnosis::Culprit(Culprit { fault, osds, evidence, can_be_spared: !loss.stops_pgs });
    }
    let waiting: Vec<_> = answers(last).filter(|(_, ops)| ops.client_request_age >= STALLED_SECS).collect();
    let oldest = waiting.iter().map(|(_, ops)| ops.client_request_age).fold(0.0, f64::max);
    let mut facts = blocked_by_map(map);
    facts.extend(
        (!waiting.is_empty())
            .then(|| format!("requests have waited up to {oldest:.1} s at {} OSD(s)", waiting.len())),
    );
    let silent = case.always(|sample| matches!(sample, Sample::NoHandshake | Sample::NoAnswer));
    facts
        .extend((!silent.is_empty()).then(|| format!("this monitor gets no answer from {}", names(&silent))));
    facts.extend(last.iter().find_map(|(id, sample)| match sample {
        Sample::Unavailable(why) => Some(format!("osd.{id} cannot be examined: {why}")),
        Sample::Answered(_) | Sample::NoHandshake | Sample::NoAnswer => None,
    }));
    if facts.is_empty() { Diagnosis::NotStalled } else { Diagnosis::Unclear(facts.join("; ")) }
}

/// Returns why clients do not even send their requests.
fn blocked_by_map(map: &OsdMap) -> Vec<String> {
    let (placement, mut inactive) = (map.placement(), 0);
    let mut facts = Vec::new();
    if map.flags.contains(MapFlags::PAUSERD) || map.flags.contains(MapFlags::PAUSEWR) {
        facts.push("I/O is paused until `ceph osd unpause`".to_owned());
    }
    for (id, pool) in map.pools.iter() {
        let up = |acting: &[i32]| acting.iter().filter(|id| map.is_up(OsdId(**id))).count();
        inactive +=
            placement.place_pool(*id).iter().filter(|it| up(&it.acting) < pool.min_size.into()).count();
    }
    facts.extend(
        (inactive > 0).then(|| format!("{inactive} PG(s) have fewer than min_size OSDs, and serve no I/O")),
    );
    let full = map.pools.iter().filter(|(_, pool)| pool.flags.contains(PoolFlags::FULL)).count();
    facts.extend((full > 0).then(|| format!("{full} pool(s) are full, and take no writes")));
    facts
}

/// Formats OSDs for a sentence.
#[must_use]
pub fn names(osds: &BTreeSet<OsdId>) -> String {
    const SHOWN: usize = 12;
    let shown: Vec<_> = osds.iter().take(SHOWN).map(|id| format!("osd.{id}")).collect();
    let more = osds.len().checked_sub(SHOWN).filter(|more| *more > 0).map(|more| format!(" and {more} more"));
    shown.join(", ") + &more.unwrap_or_default()
}

struct Case<'a> {
    map: &'a OsdMap,
    /// The CRUSH bucket of each OSD.
    hosts: BTreeMap<OsdId, i32>,
    polls: &'a [Poll],
    stalled: Vec<Stalled<'a>>,
}

/// A stalled request of the last poll, with its primary and all OSDs of its PG.
struct Stalled<'a> {
    request: &'a Waiting,
    primary: OsdId,
    osds: BTreeSet<OsdId>,
}

type Found = (Fault, BTreeSet<OsdId>, String);

impl Case<'_> {
    /// Finds the same outliers in all polls but one.
    fn slow_disk(&self) -> Option<Found> {
        let outliers: Vec<_> = self.polls.iter().filter_map(|poll| self.outliers(poll)).collect();
        let is_steady =
            |id: &OsdId| outliers.iter().filter(|it| it.0.contains(id)).count() + 1 >= self.polls.len();
        let (osds, age, others) = outliers.last()?;
        let osds: BTreeSet<_> = osds.iter().copied().filter(is_steady).collect();
        let evidence = format!(
            "its oldest replica write has waited {age:.1} s, and that of any other OSD {others:.2} s; such a write waits \
             only for the OSD's own disk"
        );
        (!osds.is_empty()).then_some((Fault::Disk, osds, evidence))
    }

    /// Returns the OSD with by far the oldest replica write, or several such on one host, with that age and the others'.
    fn outliers(&self, poll: &Poll) -> Option<(BTreeSet<OsdId>, f64, f64)> {
        let ages = || answers(poll).map(|(id, ops)| (id, ops.replica_write_age));
        let (worst, age) = ages().max_by(|one, other| one.1.total_cmp(&other.1))?;
        [BTreeSet::from([worst]), self.osds_beside(worst)].into_iter().find_map(|group| {
            let others = ages().filter(|(id, _)| !group.contains(id)).map(|it| it.1).reduce(f64::max)?;
            let limit = SLOW_WRITE_SECS.max(OUTLIER_FACTOR * others);
            (age > limit).then(|| (ages().filter(|it| it.1 > limit).map(|it| it.0).collect(), age, others))
        })
    }

    /// A monitor may be firewalled from a healthy OSD. So an OSD that it cannot reach counts only if it alone explains the stall.
    fn unresponsive(&self) -> Option<Found> {
        let silent = self.always(|sample| matches!(sample, Sample::NoHandshake | Sample::NoAnswer));
        let is_alone = silent.is_subset(&self.osds_beside(*silent.first()?))
            && self.always(|sample| matches!(sample, Sample::Answered(_))).len() >= silent.len();
        let is_frozen = silent == self.always(|sample| *sample == Sample::NoHandshake);
        let explains = |osds: &BTreeSet<OsdId>| self.stalled.iter().all(|it| it.is_explained_by(osds));
        // A primary counts its replicas' replies, and does not say whose is missing.
        let is_rival = |id: &OsdId| {
            let host = self.osds_beside(*id);
            host.is_disjoint(&silent) && (explains(&host) || explains(&[*id].into()))
        };
        let is_awaited =
            self.stalled.first().is_some_and(|it| explains(&silent) && !it.osds.iter().any(is_rival));
        let own = match is_frozen {
            true => "its host accepts connections, but the process has completed no handshake",
            false => "it has answered no command",
        };
        let others = if is_awaited {
            format!(", and all {} stalled requests wait for it", self.stalled.len())
        } else {
            String::new()
        };
        let evidence = format!("{own} in {} attempts{others}", self.polls.len());
        (is_alone && (is_frozen || is_awaited)).then_some((Fault::Unresponsive, silent, evidence))
    }

    /// Finds the one host whose loss explains every stalled request, while all disks are quick.
    fn dead_network(&self) -> Option<Found> {
        let mut disks = answers(self.polls.last()?).map(|(_, ops)| ops.replica_write_age);
        let oldest = self.stalled.iter().map(|it| it.request.age).fold(0.0, f64::max);
        if disks.any(|age| age * 4.0 > oldest) {
            return None;
        }
        let candidates: BTreeSet<_> =
            self.stalled.first()?.osds.iter().map(|id| self.osds_beside(*id)).collect();
        let mut explaining =
            candidates.into_iter().filter(|host| self.stalled.iter().all(|it| it.is_explained_by(host)));
        let host = explaining.next().filter(|_| explaining.next().is_none())?;
        // A dead link stalls both directions.
        let own = self.stalled.iter().filter(|it| host.contains(&it.primary)).count();
        let name = self.hosts.get(host.first()?).and_then(|bucket| self.map.crush.type_and_name(*bucket))?.1;
        let evidence = format!(
            "{own} requests at host {name} wait for other hosts, and {} at other hosts wait for {name}; no other host explains \
             them, and no disk is slow",
            self.stalled.len() - own
        );
        (0 < own && own < self.stalled.len()).then_some((Fault::ClusterNetwork, host, evidence))
    }

    /// Returns the OSDs whose every sample matches.
    fn always(&self, matches: impl Fn(&Sample) -> bool) -> BTreeSet<OsdId> {
        let ids = self.polls.iter().take(1).flat_map(BTreeMap::keys).copied();
        ids.filter(|id| self.polls.iter().all(|poll| poll.get(id).is_some_and(&matches))).collect()
    }

    /// Returns the up OSDs of an OSD's host.
    fn osds_beside(&self, id: OsdId) -> BTreeSet<OsdId> {
        let host = self.hosts.get(&id);
        let beside =
            self.hosts.iter().filter(|(other, bucket)| Some(*bucket) == host && self.map.is_up(**other));
        beside.map(|it| *it.0).chain([id]).collect()
    }
}

impl Stalled<'_> {
    /// Whether the request would wait as it does if only these OSDs were cut off from the others.
    fn is_explained_by(&self, lost: &BTreeSet<OsdId>) -> bool {
        let is_across = |id: &&OsdId| lost.contains(id) != lost.contains(&self.primary);
        match &self.request.replicas {
            Some((replicas, replied)) => {
                let missing = replicas.iter().filter(is_across).count();
                missing > 0 && missing + replied == replicas.len()
            }
            None => self.osds.iter().any(|id| is_across(&id)),
        }
    }
}

fn answers(poll: &Poll) -> impl Iterator<Item = (OsdId, &InFlight)> {
    poll.iter()
        .filter_map(|(id, sample)| if let Sample::Answered(ops) = sample { Some((*id, ops)) } else { None })
}

fn hosts_of(map: &OsdMap) -> BTreeMap<OsdId, i32> {
    let buckets = map.crush.all_buckets().filter(|bucket| !map.crush.is_shadow(bucket.id));
    buckets
        .flat_map(|it| it.items.iter().filter(|item| **item >= 0).map(|item| (OsdId(*item), it.id)))
        .collect()
}

fn stalled_requests<'a>(map: &OsdMap, poll: &'a Poll) -> Vec<Stalled<'a>> {
    let placement = map.placement();
    let waiting = answers(poll).flat_map(|(id, ops)| ops.waiting.iter().map(move |request| (id, request)));
    let stalled = |(primary, request): (OsdId, &'a Waiting)| {
        // Backfill targets get the writes too.
        let mapping = placement.place(request.pg)?;
        let osds =
            mapping.acting.into_iter().chain(mapping.up).map(OsdId).filter(|id| map.is_up(*id)).collect();
        Some(Stalled { request, primary, osds })
    };
    waiting.filter(|(_, request)| request.age >= STALLED_SECS).filter_map(stalled).collect()
}
