//! Shortens the pools' read leases to `mon_host_failure_timeout`, and tracks the longest lease that an OSD may hold.
//!
//! The lease is the pool option `read_lease_interval`, because no ceph.conf can override that
//! (`PGPool::get_readable_interval`). A value that the monitors have set is 1 µs short of a whole millisecond. So it is
//! told from an administrator's by any later leader, and nothing else is stored.
//!
//! A lease shrinks by less than half at a time, one old lease apart. Otherwise the replicas' old acknowledgements would outlast
//! the new lease, and a PG whose lease then expired would stay `laggy` for good (`PeeringState::proc_lease_ack`).

use std::time::Duration;

use mon_options::opt;
use mon_osdmap::OsdMap;
use mon_osdmap::map::MapFlags;
use mon_osdmap::pool::{OptionValue, Pool, PoolOption};
use mon_types::message::MMonCommand;
use serde_json::json;

use crate::service::osd::epoch::pending::request_epoch;
use crate::service::{Live, LocalContext, Round, View, config, hosts};

const OPTION: &str = "read_lease_interval";
const MARK: Duration = Duration::from_micros(1);
/// The maximum number of commands that a peon sends per tick.
const COMMANDS_MAX: usize = 64;

/// The read leases of recent maps. Every member keeps them, so an election loses nothing.
#[derive(Debug, Default)]
pub(in crate::service::osd) struct Leases {
    /// The longest lease of the current map and configuration. `None` before the first look at them.
    current: Option<Duration>,
    /// A longer one from before, and until when an OSD may hold it.
    earlier: (Duration, Duration),
    /// The longest lease that is not the administrator's, and when it may shrink again.
    managed: Option<Duration>,
    next_step_at: Duration,
}

/// Returns a pool's own lease.
fn lease_of(pool: &Pool) -> Option<Duration> {
    match pool.options.0.get(&PoolOption::from_name(OPTION)?)? {
        OptionValue::Float(secs) => Some(from_secs(*secs)),
        OptionValue::Text(_) | OptionValue::Int(_) => None,
    }
}

/// Returns the lease that an administrator has given a pool.
pub(crate) fn chosen_lease(pool: &Pool) -> Option<Duration> {
    lease_of(pool).filter(|lease| !is_marked(*lease))
}

/// Returns a `mon_host_failure_timeout` with which the monitors keep the leases of this map, or `None` if any value does.
pub fn timeout_of_read_leases(map: &OsdMap) -> Option<Duration> {
    map.pools.iter().find_map(|(_, pool)| match lease_of(pool) {
        Some(lease) => is_marked(lease).then(|| lease.saturating_add(MARK)),
        None => Some(Duration::ZERO),
    })
}

fn from_secs(secs: f64) -> Duration {
    Duration::try_from_secs_f64(secs.max(0.0)).unwrap_or(Duration::MAX)
}

fn is_marked(lease: Duration) -> bool {
    lease.saturating_add(MARK).subsec_nanos().is_multiple_of(1_000_000)
}

/// Returns the longest lease that the configuration gives any OSD in a pool without its own.
pub(crate) fn default_lease(view: &View<'_>) -> Duration {
    let (grace, ratio) = (opt::OSD_HEARTBEAT_GRACE, opt::OSD_POOL_DEFAULT_READ_LEASE_RATIO);
    let grace = config::values_anywhere(view, grace).fold(view.option(grace), Duration::max);
    from_secs(grace.as_secs_f64() * config::values_anywhere(view, ratio).fold(view.option(ratio), f64::max))
}

/// Returns the lease that the monitors give the pools, which is never longer than Ceph's. There is none if the administrator
/// has chosen a ratio, or no host can be failed: with a short lease, reads wait for a silent replica.
fn wanted_lease(view: &View<'_>, live: &Live) -> Option<Duration> {
    let (ratio, flags) = (opt::OSD_POOL_DEFAULT_READ_LEASE_RATIO, view.maps.osd.map.flags);
    let timeout = hosts::agreed_timeout(view, live).filter(|_| {
        config::values_anywhere(view, ratio).next().is_none()
            && !flags.contains(MapFlags::NODOWN)
            && !flags.contains(MapFlags::NOUP)
    })?;
    mark(timeout.min(from_secs(view.option(opt::OSD_HEARTBEAT_GRACE).as_secs_f64() * view.option(ratio))))
}

fn mark(lease: Duration) -> Option<Duration> {
    Duration::from_millis(u64::try_from(lease.as_millis()).ok()?).checked_sub(MARK)
}

/// Returns a pool's next lease on the way to the wanted one.
fn next_lease(
    pool: &Pool,
    wanted: Option<Duration>,
    default: Duration,
    may_shrink: bool,
) -> Option<Duration> {
    let (own, wanted) = (lease_of(pool), wanted?);
    match own.unwrap_or(default) {
        current if current <= wanted => Some(wanted),
        current if may_shrink => mark(current / 16 * 9).max(Some(wanted)),
        _ => own,
    }
}

fn set_lease(pool: &mut Pool, lease: Option<Duration>) {
    let Some(option) = PoolOption::from_name(OPTION) else { return };
    match lease {
        Some(lease) => pool.options.0.insert(option, OptionValue::Float(lease.as_secs_f64())),
        None => pool.options.0.remove(&option),
    };
}

/// Gives a new pool its lease from the start, so that no longer one must be waited out.
pub(super) fn init(view: &View<'_>, live: &Live, pool: &mut Pool) {
    set_lease(pool, wanted_lease(view, live));
}

/// Sets, changes or removes the leases that are not the administrator's.
pub(in crate::service::osd) fn upkeep(round: &mut Round<'_>) {
    let (wanted, default) = (wanted_lease(&round.view, round.live), default_lease(&round.view));
    let may_shrink = round.now.mono >= round.live.osd.leases.next_step_at;
    let next = |pool: &Pool| next_lease(pool, wanted, default, may_shrink);
    let is_due = |pool: &Pool| lease_of(pool) != next(pool) && lease_of(pool).is_none_or(is_marked);
    for (id, _) in round.osdmap().pools.iter().filter(|(_, pool)| is_due(pool)) {
        let mut map = round.next_osdmap();
        let epoch = map.next.epoch;
        if let Some(pool) = map.pool_mut(*id).filter(|pool| is_due(pool)) {
            set_lease(pool, next(pool));
            pool.last_change = epoch;
            request_epoch(round);
        }
    }
}

/// On a peon: has a leader that may be a ceph-mon remove the leases that the monitors have set.
pub(in crate::service::osd) fn remove_through_leader(here: &mut LocalContext<'_>) {
    if here.quorum.is_none_or(|quorum| quorum.all_moncluster) {
        return;
    }
    let map = &here.view.maps.osd.map;
    let marked = map.pools.iter().filter(|(_, pool)| lease_of(pool).is_some_and(is_marked));
    for name in marked.filter_map(|(id, _)| map.pool_name(*id)).take(COMMANDS_MAX) {
        let command = json!({"prefix": "osd pool set", "pool": name.to_string(), "var": OPTION, "val": "0"});
        let (fsid, cmd) = (here.identity.fsid, vec![command.to_string()]);
        here.send_to_leader(MMonCommand { fsid, cmd, ..Default::default() });
    }
}

/// Records the longest lease of the committed map.
pub(in crate::service::osd) fn track(here: &mut LocalContext<'_>) {
    let (view, default) = (here.view, default_lease(&here.view));
    let leases = view.maps.osd.map.pools.iter().map(|(_, pool)| lease_of(pool).unwrap_or(default));
    let longest = leases.max().unwrap_or_default();
    let pools = view.maps.osd.map.pools.iter().filter(|(_, pool)| chosen_lease(pool).is_none());
    let now_managed = pools.map(|(_, pool)| lease_of(pool).unwrap_or(default)).max().unwrap_or(default);
    let Leases { current, earlier: (lease, until), managed, next_step_at } = &mut here.live.osd.leases;
    let was_managed = managed.replace(now_managed).unwrap_or(default);
    if was_managed > now_managed {
        *next_step_at = view.now.mono.saturating_add(was_managed);
    }
    // The pools may have got their leases just before this process started.
    let at_startup = if longest.is_zero() { longest } else { default };
    let previous = current.replace(longest).unwrap_or(at_startup);
    if view.now.mono >= *until {
        *lease = Duration::ZERO;
    }
    if previous > longest {
        // Heartbeats spread a map within the grace, and the last of the old leases starts then.
        let ends_in = view.option(opt::OSD_HEARTBEAT_GRACE).saturating_add(previous);
        (*lease, *until) = (previous.max(*lease), view.now.mono.saturating_add(ends_in).max(*until));
    }
}

/// Returns the longest read lease that an OSD may hold now.
pub(crate) fn longest_lease(live: &Live, now: Duration) -> Duration {
    let Leases { current, earlier: (lease, until), .. } = live.osd.leases;
    current.unwrap_or(Duration::MAX).max(if now < until { lease } else { Duration::ZERO })
}
