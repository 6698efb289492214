//! Sets `dead_epoch` for an OSD that was marked down without proof of its death, once its read leases have ended.
//!
//! A PG that peers waits out a read lease if an OSD of a past interval is down but not dead. So all PGs of a lost
//! host would block I/O a second time when its OSDs are marked out.
//!
//! The monitors cannot know the length of a lease: an OSD's ceph.conf may change it. But the PGs know it, and stay in
//! the `wait` state until it has ended (`PeeringState::Active::react(AllReplicasActivated)`). So an OSD is dead when
//! every PG is active without it, and none waits. See docs/internals/host-failure.md.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_osdmap::osd::Osd;
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use crate::effect::Effect;
use crate::job::{Computed, Job};
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::{LocalContext, Round, View, log};

/// Bits of a PG's state.
const ACTIVE: u64 = 1 << 1;
const STALE: u64 = 1 << 17;
const WAIT: u64 = 1 << 34;

/// The leader's progress in proving that some OSDs hold no lease. A new leader starts again.
#[derive(Debug)]
pub(in crate::service::osd) struct Proof {
    /// The OSDs, each with the epoch that marked it down.
    osds: BTreeMap<OsdId, MapEpoch>,
    since: Duration,
    /// The last report of each OSD at that time. The PG states count once all running OSDs have sent a newer one.
    reports: Vec<u64>,
    stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    AwaitsReports,
    /// A job checks the map of this epoch: a PG that has just moved to OSDs that are all down has no one to report it.
    MapsPgs(MapEpoch),
    Complete,
}

/// Whether an OSD is down and may still serve reads (`OSDMap::is_dead`).
pub(crate) fn is_presumed_alive(osd: &Osd) -> bool {
    !osd.is_up() && osd.info.up_from.0 > 0 && osd.xinfo.dead_epoch <= osd.info.up_from
}

/// Returns the OSDs that the manager's digest shows all PGs to serve I/O without.
fn released_osds(view: &View<'_>) -> BTreeMap<OsdId, MapEpoch> {
    let (map, digest) = (&view.maps.osd.map, &view.maps.mgrstat.stat.digest);
    let states = digest.num_pg_by_state.iter();
    let serving = states.filter(|(state, _)| state & (ACTIVE | STALE | WAIT) == ACTIVE);
    let serving: i64 = serving.map(|(_, count)| i64::from(*count)).sum();
    let all: i64 = map.pools.iter().map(|(_, pool)| i64::from(pool.pg_num)).sum();
    if all == 0 || serving != all || digest.num_pg != all {
        return BTreeMap::new();
    }
    let down = map.existing().filter(|(_, osd)| is_presumed_alive(osd));
    let mut down: BTreeMap<_, _> = down.map(|(id, osd)| (id, osd.info.down_at)).collect();
    for (id, _) in digest.num_pg_by_osd.iter().filter(|(_, pgs)| pgs.acting > 0) {
        down.remove(&OsdId(*id));
    }
    down
}

/// On the leader: starts or continues the proof.
pub(in crate::service::osd) fn tick(here: &mut LocalContext<'_>) {
    let (view, released) = (here.view, released_osds(&here.view));
    if released.is_empty() {
        return;
    }
    let (map, reports) = (&view.maps.osd.map, &view.maps.mgrstat.stat.digest.osd_last_seq);
    let proof = &mut here.live.osd.dead_proof;
    proof.take_if(|proof| proof.osds.iter().any(|(id, down_at)| released.get(id) != Some(down_at)));
    let proof = proof.get_or_insert_with(|| Proof {
        osds: released,
        since: view.now.mono,
        reports: reports.clone(),
        stage: Stage::AwaitsReports,
    });
    let has_reported = |id: OsdId| {
        let index = usize::try_from(id.0).unwrap_or(usize::MAX);
        reports.get(index).is_some_and(|seq| *seq > proof.reports.get(index).copied().unwrap_or_default())
    };
    if proof.stage == Stage::AwaitsReports
        && view.now.mono.saturating_sub(proof.since) >= view.option(opt::OSD_HEARTBEAT_GRACE)
        && map.existing().all(|(id, osd)| !osd.is_up() || has_reported(id))
    {
        proof.stage = Stage::MapsPgs(map.epoch);
        let map = map.clone();
        let check = move || Computed::AllPgsMapped(map.epoch, map.placement().has_min_size());
        here.out.push(Effect::Compute(Job::new(check)));
    }
}

/// Handles the result of the job: whether each PG has `min_size` OSDs in the map of `epoch`.
pub(crate) fn all_pgs_mapped(here: &mut LocalContext<'_>, epoch: MapEpoch, has_min_size: bool) {
    let proof = here.live.osd.dead_proof.take_if(|proof| proof.stage == Stage::MapsPgs(epoch));
    if let Some(proof) = proof.filter(|_| has_min_size) {
        here.live.osd.dead_proof = Some(Proof { stage: Stage::Complete, ..proof });
        here.request_upkeep();
    }
}

/// Marks the OSDs of a complete proof dead, unless they have booted since.
pub(in crate::service::osd) fn upkeep(round: &mut Round<'_>) {
    let Some(proof) = round.live.osd.dead_proof.take_if(|proof| proof.stage == Stage::Complete) else {
        return;
    };
    let mut marked = Vec::new();
    for (id, down_at) in proof.osds {
        let map = round.next_osdmap();
        if let Some(osd) = map.osd(id).filter(|osd| is_presumed_alive(osd) && osd.info.down_at == down_at) {
            let mut xinfo = osd.xinfo;
            xinfo.dead_epoch = down_at;
            map.next.new_xinfo.insert(id, xinfo);
            marked.push(id);
        }
    }
    if let Some(first) = marked.first() {
        let others = if marked.len() > 1 { format!(" and {} more", marked.len() - 1) } else { String::new() };
        let text = format!("Marking osd.{first}{others} dead (all read leases have ended)");
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        request_epoch(round);
    }
}
