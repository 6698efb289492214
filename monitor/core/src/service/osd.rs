//! The OSD map, Ceph's `OSDMonitor`: which OSDs there are and run, what pools there are, and where data is placed.
//!
//! ```text
//! osdmap/N               what makes epoch N of the map before it; osdmap/full_N the whole map
//! osd_metadata/ID        what an OSD told of itself when it booted
//! osd_pg_creating/creating   placement groups that OSDs have still to make: see `creating`
//! osd_snap/...           which snapshots are purged, and since when
//! ```
//! What maps are, and how one follows from another, is the library `mon-osdmap`. All operations of a round change the same
//! [`Incremental`], each seeing what those before it did; `seal` makes the next epoch of it.

pub(crate) mod cephfs;
mod commands;
mod crush;
mod daemons;
mod epoch;
mod erasure;
mod fullness;
mod health;
mod pg;
mod pool;
mod query;
pub(crate) mod restore;
mod snaps;
mod stretch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use mon_osdmap::crush::CrushMap;
use mon_osdmap::placement::{Compiled, Placement};
use mon_osdmap::{Incremental, OsdId, OsdMap, PgId, PoolId};
use mon_types::caps::Access;
use mon_types::health::HealthCheckMap;
use mon_types::id::Version;
use mon_types::kv::Transaction;
use mon_types::metadata::Metadata;

use self::daemons::beacon::Beacon;
use self::daemons::failure::Reports;
use self::daemons::{beacon, boot, down_out, failure};
use self::epoch::{load, recent, seal, share, trim};
use self::pg::creating::Creating;
use self::pg::last_epoch_clean::LastEpochClean;
use self::pg::{creating, pg_temp, prime};
use super::command::Command;
use super::handler::Handler;
use super::topic::Topic;
use super::versions::Versions;
use super::{Changed, Here, Round, Service};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::QuorumView;

pub(crate) use self::commands::blocklist::turn_away;
pub(crate) use self::epoch::prune::pinned_epochs;
pub(crate) use self::epoch::share::{is_catching_up, last_epoch_in, maps_from};
pub(crate) use self::epoch::trim::clean_epochs;
pub(crate) use self::pg::prime::take_index;
pub(crate) use self::query::{all_metadata, counts, hosts, objectstore, summary, summary_json};
pub(crate) use self::stretch::osds_elsewhere;

/// The service.
pub(crate) struct Osd;

/// The map as committed.
#[derive(Debug, Default, Clone)]
pub(crate) struct Committed {
    pub(crate) versions: Versions,
    pub(crate) map: OsdMap,
    /// Groups that OSDs have still to make.
    creating: Arc<Creating>,
    /// The same by the OSD that is to make them, once one has asked.
    creating_by_primary: OnceLock<BTreeMap<OsdId, Vec<PgId>>>,
    recent: recent::RecentSteps,
    /// What health has to say of this map.
    found: Arc<health::Found>,
    compiled: OnceLock<Arc<Compiled>>,
    /// Set after a restore, until no OSD has a newer map.
    pause: Option<restore::Pause>,
}

impl Committed {
    /// Maps PGs to OSDs. The CRUSH map is compiled once per epoch, however many messages need it.
    fn placement(&self) -> Placement<'_> {
        self.map.placement_with(self.compiled.get_or_init(|| self.map.compile().into()).clone())
    }
}

/// What a round changes. Some of it is large, and shared with the copy that is kept while a command is prepared.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    /// What makes the next map, once anybody has looked at it to change it.
    inc: Option<Arc<Incremental>>,
    /// The next CRUSH map. It goes into `inc` when that is sealed.
    crush: Option<Arc<CrushMap>>,
    /// Whether there is to be a next map. Refused operations may have looked at `inc`.
    pub(super) is_due: bool,
    /// Whether the round has had its upkeep.
    has_upkeep: bool,
    /// What OSDs tell of themselves; none forgets it.
    metadata: Arc<BTreeMap<OsdId, Option<Metadata>>>,
    /// Groups that OSDs have made.
    created: Arc<BTreeSet<PgId>>,
    /// Groups that are to be made anew, as their data is lost.
    recreated: Vec<PgId>,
    /// Ids that the removal of a self-managed snapshot has used up. They count as purged.
    unused_snap_ids: Vec<(PoolId, u64)>,
    restore: restore::Changes,
}

/// What the leader has heard of OSDs.
#[derive(Debug, Default)]
pub(crate) struct Live {
    beacons: BTreeMap<OsdId, Beacon>,
    reports: BTreeMap<OsdId, Reports>,
    /// The down-to-out timers of OSDs that are down and in. Every member keeps them, so an election does not restart them.
    down_since: BTreeMap<OsdId, down_out::Timer>,
    last_epoch_clean: LastEpochClean,
    /// Since when a lost site of a stretched cluster catches up.
    recovery: Option<stretch::Recovery>,
    /// Whether the map that we build on has been compared with what is stored since we lead.
    is_checked: bool,
    index: prime::Index,
}

impl Service for Osd {
    const NAME: &'static str = "osdmap";
    const COMMANDS: &'static [&'static [Command]] = &[
        query::OVERVIEW,
        query::MAPS,
        query::TREE,
        query::METADATA,
        query::PLACEMENT,
        commands::members::COMMANDS,
        commands::marks::COMMANDS,
        commands::flags::COMMANDS,
        commands::requirements::COMMANDS,
        commands::blocklist::COMMANDS,
        commands::temporary::COMMANDS,
        commands::upmap::COMMANDS,
        crush::PLACES,
        crush::CLASSES,
        crush::RULES,
        crush::TUNABLES,
        crush::WEIGHT_SETS,
        crush::WHOLE,
        crush::QUERY,
        erasure::COMMANDS,
        pool::CREATE,
        pool::REMOVE,
        pool::SET,
        pool::QUERY,
        pool::QUOTA,
        pool::APPLICATION,
        pool::SNAPSHOTS,
        pool::TIER,
        stretch::COMMANDS,
        stretch::POOLS,
        restore::COMMANDS,
    ];
    const MESSAGES: &'static [Handler] = &[
        handler!(Query, MonGetOsdMap, |read, requester, asked| share::ranges(&read.view, requester, asked)
            .map(Some)),
        handler!(Query, GetPurgedSnaps, |read, requester, asked| match requester.may("osd", Access::READ) {
            true => Ok(Some(snaps::purged(&read.view, asked)?.into())),
            false => Ok(None),
        }),
        handler!(Update, OsdBoot, |round, from, told| Ok(boot::boot(round, from, told))),
        handler!(Update, OsdFailure, |round, from, told| Ok(failure::report(round, from, told))),
        handler!(Update, OsdAlive, |round, from, told| Ok(beacon::alive(round, from, told))),
        handler!(Update, OsdMarkMeDown, |round, from, told| Ok(failure::mark_me_down(round, from, told))),
        handler!(Update, OsdMarkMeDead, |round, from, told| Ok(failure::mark_me_dead(round, from, told))),
        handler!(Update, OsdFull, |round, from, told| Ok(beacon::full(round, from, told))),
        handler!(Update, OsdBeacon, |round, from, told| Ok(beacon::beacon(round, from, told))),
        handler!(Update, OsdPgTemp, |round, from, told| Ok(pg_temp::wish(round, from, told))),
        handler!(Update, OsdPgCreated, |round, from, told| Ok(creating::created(round, from, told))),
        handler!(Update, OsdPgReadyToMerge, |round, from, told| Ok(pg_temp::ready_to_merge(
            round, from, told
        ))),
        handler!(Update, PoolOp, |round, from, asked| pool::operation(round, from, asked)),
        handler!(Update, RemoveSnaps, |round, from, asked| snaps::remove(round, from, asked)),
    ];
    const TOPICS: &'static [Topic] = &[share::OSDMAP, creating::TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = Live;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut Live, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let is_new = load::refresh(map, cx)?;
        Ok(restore::refresh(map, cx)? || is_new)
    }

    fn refreshed(here: &mut Here<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) {
            beacon::map_changed(here);
            // What health says of the new map.
            here.want_upkeep();
        }
        Ok(())
    }

    fn quorum_formed(here: &mut Here<'_>, quorum: &QuorumView) {
        let Live { index, reports, down_since, last_epoch_clean, .. } = std::mem::take(&mut here.live.osd);
        // OSDs do not repeat a report, and they take it back with whoever leads.
        let reports = if quorum.we_lead { reports } else { BTreeMap::new() };
        here.live.osd = Live { index, reports, down_since, last_epoch_clean, ..Live::default() };
        beacon::map_changed(here);
    }

    fn tick(here: &mut Here<'_>) {
        prime::renew_index(here);
        if here.we_lead() {
            here.want_upkeep();
        }
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        round.next.osd.has_upkeep = true;
        beacon::upkeep(round);
        failure::upkeep(round);
        fullness::quotas(round);
        snaps::retire(round);
        stretch::upkeep(round);
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        if !restore::encode(round, value)? {
            return Ok(());
        }
        seal::seal(round, value)?;
        trim::trim(round, value)
    }

    fn checks(round: &Round<'_>) -> HealthCheckMap {
        let mut checks = health::checks(&round.view, &round.view.maps.osd);
        restore::check(&round.view.maps.osd, &mut checks);
        checks
    }
}

/// How much of a round a command takes, from 0 to 1. Those on pools and the hierarchy look at every OSD, and a hundred of
/// them in one turn would keep the heartbeats of a large cluster waiting.
pub(crate) fn share_of_round(map: &OsdMap, command: &str) -> f32 {
    const OSDS_PER_ROUND: f32 = 20_000.0;
    let looks_at_all =
        ["osd crush ", "osd pool ", "osd purge"].iter().any(|words| command.starts_with(words));
    if looks_at_all { map.osds.len() as f32 / OSDS_PER_ROUND } else { 0.0 }
}
