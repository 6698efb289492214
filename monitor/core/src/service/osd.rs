//! The OSD map service, Ceph's `OSDMonitor`: OSDs and their states, pools, and data placement.
//!
//! ```text
//! osdmap/N               the incremental of epoch N; osdmap/full_N is the full map
//! osd_metadata/ID        the metadata that an OSD reported at boot
//! osd_pg_creating/creating   PGs that OSDs have yet to create: see `creating`
//! osd_snap/...           purged snapshots, and the epochs in which they were purged
//! ```
//! The `mon-osdmap` crate defines the maps and applies incrementals. All operations of a round modify the same
//! [`Incremental`], and each sees the changes of the earlier ones. The `finalize` module builds the next epoch from
//! it.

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

use bytes::Bytes;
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
use self::daemons::{beacon, boot, dead, down_out, failure};
use self::epoch::{encodings, finalize, load, recent, share, trim};
use self::pg::creating::Creating;
use self::pg::last_epoch_clean::LastEpochClean;
use self::pg::{creating, pg_temp, prime};
use self::pool::read_lease;
use super::command::Command;
use super::config::ConfigDb;
use super::handler::Handler;
use super::request::Call;
use super::topic::Topic;
use super::versions::Versions;
use super::{Changed, LocalContext, Round, Service};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::QuorumView;

pub(crate) use self::commands::blocklist::{add_secs, blocklist_addrs, unblocklist};
pub(crate) use self::daemons::beacon::beacon_needs_epoch;
pub(crate) use self::daemons::boot::inherits_flag;
pub(crate) use self::daemons::dead::{all_pgs_mapped, is_presumed_alive};
pub(crate) use self::daemons::failure::{can_mark_down, mark_failed, reporter_subtree};
pub(crate) use self::daemons::metadata::metadata_field;
pub(crate) use self::epoch::conflicts::conflicts_with_pending;
pub(crate) use self::epoch::messages::MapQuery;
pub(crate) use self::epoch::pending::{drop_empty_epoch, request_epoch};
pub(crate) use self::epoch::prune::pinned_epochs;
pub(crate) use self::epoch::share::{OSDMAP_TOPIC, first_to_send, last_epoch_in, maps_from, needs_job};
pub(crate) use self::epoch::trim::{clean_epochs, untrimmed};
pub(crate) use self::pg::prime::install_index;
pub use self::pool::read_lease::timeout_of_read_leases;
pub(crate) use self::pool::read_lease::{chosen_lease, default_lease, longest_lease};
pub(crate) use self::query::{all_metadata, count_by_property, osds_by_host, summary, summary_json};
pub(crate) use self::snaps::log_lost_purged_snaps;
pub(crate) use self::stretch::osds_in_other_sites;

/// A starting OSD sends these, and exits if they fail (`OSD::init`). So they pass on a nearly full disk, and in a pause.
const START_COMMANDS: [&str; 2] = ["osd crush set-device-class", "osd crush create-or-move"];

/// The OSD map service.
pub(crate) struct Osd;

/// The committed OSD map.
#[derive(Debug, Default, Clone)]
pub(crate) struct Committed {
    pub(crate) versions: Versions,
    pub(crate) map: OsdMap,
    /// PGs that OSDs have yet to create.
    creating: Arc<Creating>,
    /// The creating PGs by primary OSD, computed on first use.
    creating_by_primary: OnceLock<BTreeMap<OsdId, Vec<PgId>>>,
    recent: recent::IncrementalCache,
    /// Shared by consecutive epochs.
    encodings: Arc<encodings::EncodingCache>,
    /// The PGs whose `pg_upmap_items` this epoch has changed. `None` if it was loaded as a full map.
    changed_upmaps: Option<BTreeSet<PgId>>,
    /// The stored encoding of `map`, read on first use. Every new client needs it.
    encoded: OnceLock<Bytes>,
    /// Cached health findings for this map.
    health_cache: Arc<health::CheckCache>,
    compiled: OnceLock<Arc<Compiled>>,
    counts: OnceLock<(u32, u32)>,
    /// Set after a restore, until no OSD has a newer map.
    pause: Option<restore::Pause>,
    /// Set during a pause for which no OSD has shown a reason yet.
    unconfirmed: Option<restore::Unconfirmed>,
    /// Set after a recovery from a store whose service keys had expired.
    stale_keys: Option<restore::StaleKeys>,
}

impl Committed {
    /// Returns the number of OSDs, and of those that are up.
    pub(crate) fn counts(&self) -> (u32, u32) {
        let count =
            || self.map.existing().fold((0, 0), |(all, up), (_, osd)| (all + 1, up + u32::from(osd.is_up())));
        *self.counts.get_or_init(count)
    }

    /// Maps PGs to OSDs. The CRUSH map is compiled once per epoch, however many messages need it.
    fn placement(&self) -> Placement<'_> {
        self.map.placement_with(self.compiled.get_or_init(|| self.map.compile().into()).clone())
    }
}

/// The pending changes of a round. Large fields are shared with the copy that is kept while a command is prepared.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    /// The pending incremental, created on first mutable access.
    inc: Option<Arc<Incremental>>,
    /// The pending CRUSH map. It is encoded into `inc` when the epoch is finalized.
    crush: Option<Arc<CrushMap>>,
    /// Whether a new epoch must be proposed. `inc` alone does not show that: rejected operations may have created
    /// it.
    pub(super) needs_epoch: bool,
    /// Whether upkeep has run in this round.
    has_upkeep: bool,
    /// Pending OSD metadata. `None` removes the entry.
    metadata: Arc<BTreeMap<OsdId, Option<Metadata>>>,
    /// PGs that OSDs have reported as created.
    created: Arc<BTreeSet<PgId>>,
    /// PGs to recreate because their data is lost.
    recreated: Vec<PgId>,
    /// Snapshot IDs consumed by the removal of a self-managed snapshot. They count as purged.
    unused_snap_ids: Vec<(PoolId, u64)>,
    restore: restore::Changes,
}

impl Changes {
    /// Whether the round so far makes PGs peer: it creates a pool, or changes CRUSH or an OSD's state or weight.
    pub(super) fn starts_peering(&self) -> bool {
        let moves = |inc: &Incremental| {
            !(inc.new_state.is_empty()
                && inc.new_up_client.is_empty()
                && inc.new_weight.is_empty()
                && inc.new_pool_names.is_empty())
        };
        self.crush.is_some() || self.inc.as_deref().is_some_and(moves)
    }
}

/// The leader's in-memory state about OSDs.
#[derive(Debug, Default)]
pub(crate) struct Live {
    beacons: BTreeMap<OsdId, Beacon>,
    reports: BTreeMap<OsdId, Reports>,
    /// The down-to-out timers of OSDs that are down and in. Every member keeps them, so an election does not restart them.
    down_since: BTreeMap<OsdId, down_out::Timer>,
    last_epoch_clean: LastEpochClean,
    dead_proof: Option<dead::Proof>,
    leases: read_lease::Leases,
    /// The recovery of a failed site in stretch mode, with its start time.
    recovery: Option<stretch::Recovery>,
    /// Whether the in-memory map has been verified against the store since this monitor became leader.
    is_base_verified: bool,
    /// Whether the last quorum had no ceph-mon, so that its leader applies incrementals as this monitor does.
    is_all_moncluster: bool,
    /// Whether the pools' recovery priorities have been checked since then.
    are_priorities_checked: bool,
    /// The pinned epoch at which a trim last had to stop, with a warning.
    trim_stopped_at: Option<u64>,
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
        commands::lifecycle::COMMANDS,
        commands::marks::COMMANDS,
        commands::flags::COMMANDS,
        commands::requirements::COMMANDS,
        commands::blocklist::COMMANDS,
        commands::temporary::COMMANDS,
        commands::upmap::COMMANDS,
        commands::undo::COMMANDS,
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
        handler!(Query, MonGetOsdMap, |read, requester, request| Ok(MapQuery::ranges(requester, request)
            .answer(&read.view)?
            .messages
            .pop())),
        handler!(
            Query,
            GetPurgedSnaps,
            |read, requester, request| match requester.may("osd", Access::READ) {
                true => Ok(Some(snaps::handle_get_purged_snaps(&read.view, request)?.into())),
                false => Ok(None),
            }
        ),
        handler!(Update, OsdBoot, |round, from, message| Ok(boot::handle_boot(round, from, message))),
        handler!(Update, OsdFailure, |round, from, message| Ok(failure::handle_failure(
            round, from, message
        ))),
        handler!(Update, OsdAlive, |round, from, message| Ok(beacon::handle_alive(round, from, message))),
        handler!(Update, OsdMarkMeDown, |round, from, message| Ok(failure::handle_mark_me_down(
            round, from, message
        ))),
        handler!(Update, OsdMarkMeDead, |round, from, message| Ok(failure::handle_mark_me_dead(
            round, from, message
        ))),
        handler!(Update, OsdFull, |round, from, message| Ok(beacon::handle_full(round, from, message))),
        handler!(Update, OsdBeacon, |round, from, message| Ok(beacon::handle_beacon(round, from, message))),
        handler!(Update, OsdPgTemp, |round, from, message| Ok(pg_temp::handle_pg_temp(round, from, message))),
        handler!(Update, OsdPgCreated, |round, from, message| Ok(creating::handle_pg_created(
            round, from, message
        ))),
        handler!(Update, OsdPgReadyToMerge, |round, from, message| Ok(pg_temp::handle_ready_to_merge(
            round, from, message
        ))),
        handler!(Update, PoolOp, |round, from, request| pool::handle_pool_op(round, from, request)),
        handler!(Update, RemoveSnaps, |round, from, request| snaps::handle_remove_snaps(
            round, from, request
        )),
    ];
    const TOPICS: &'static [Topic] = &[share::OSDMAP, creating::TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = Live;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, live: &mut Live, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let is_new = load::refresh(map, !live.is_all_moncluster, cx)?;
        Ok(restore::refresh(map, is_new, cx)? || is_new)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) {
            beacon::map_changed(here);
            // Recompute the health checks for the new map.
            here.request_upkeep();
        }
        if (changed.contains(&Self::NAME) || changed.contains(&ConfigDb::NAME))
            && here.host_failure_timeout().is_some()
        {
            read_lease::track(here);
        }
        load::correct_full_latest(here)
    }

    fn quorum_formed(here: &mut LocalContext<'_>, quorum: &QuorumView) {
        let Live { index, reports, down_since, last_epoch_clean, beacons, recovery, leases, .. } =
            std::mem::take(&mut here.live.osd);
        // OSDs do not resend failure reports, and they send cancellations to the current leader.
        let reports = if quorum.is_leader { reports } else { BTreeMap::new() };
        here.live.osd = Live {
            index,
            reports,
            down_since,
            last_epoch_clean,
            beacons,
            recovery,
            leases,
            ..Live::default()
        };
        here.live.osd.is_all_moncluster = quorum.all_moncluster;
        if quorum.is_leader {
            beacon::restart_timeouts(here);
        }
        beacon::map_changed(here);
    }

    fn tick(here: &mut LocalContext<'_>) {
        prime::refresh_index(here);
        read_lease::track(here);
        read_lease::remove_through_leader(here);
        if here.is_leader() {
            dead::tick(here);
            here.request_upkeep();
        }
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        round.next.osd.has_upkeep = true;
        beacon::upkeep(round);
        failure::upkeep(round);
        dead::upkeep(round);
        read_lease::upkeep(round);
        fullness::enforce_quotas(round);
        snaps::prune_purged_snaps(round);
        stretch::upkeep(round);
        if !std::mem::replace(&mut round.live.osd.are_priorities_checked, true) {
            pool::rescale_priorities(round);
        }
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        if !restore::encode(round, value)? {
            return Ok(());
        }
        finalize::finalize_epoch(round, value)?;
        trim::trim(round, value)
    }

    fn health_checks(round: &Round<'_>) -> HealthCheckMap {
        let mut checks = health::checks(&round.view, &round.view.maps.osd);
        restore::check(round, &mut checks);
        checks
    }
}

/// Whether a starting OSD's command finds its class or location already set in `map`, as on every start but the first.
pub(crate) fn repeats_start(map: &OsdMap, call: &Call) -> bool {
    let [set_class, create_or_move] = START_COMMANDS;
    (call.name() == set_class && crush::names_osd_with_class(map, call))
        || (call.name() == create_or_move && crush::is_at_location(&map.crush, call))
}

/// Returns the work of a command that grows with the cluster. Pool and CRUSH commands visit every OSD, so a hundred of
/// them in one round would delay the heartbeats of a large cluster.
pub(crate) fn command_work(map: &OsdMap, call: &Call) -> usize {
    if repeats_start(map, call) {
        // It searches the names of all CRUSH items several times.
        return 4 * map.osds.len();
    }
    // A CRUSH command also copies the CRUSH map.
    const WORK_PER_OSD: [(&str, usize); 4] =
        [("osd crush ", 210), ("osd purge", 210), ("osd pool ", 42), ("osd ", 1)];
    WORK_PER_OSD
        .iter()
        .find(|(words, _)| call.name().starts_with(words))
        .map_or(0, |(_, work)| work * map.osds.len())
}
