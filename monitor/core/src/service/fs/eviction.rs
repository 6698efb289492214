//! Keeps a new MDS from evicting a client that may still read its cache.
//!
//! An MDS that is cut off with its clients renews their caps until `mds_beacon_grace` after its last acknowledged
//! beacon (`Beacon::is_laggy`). The caps then last for `session_timeout`. Its successor evicts those clients after
//! `mds_reconnect_timeout`, and lets others write. docs/internals/host-failure.md has the argument.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_options::opt;
use mon_types::fsmap::{MdsInfo, MdsMap};

use crate::service::{View, config};

/// Returns the MDS daemons by name whose file system has just lost an MDS on a silent host, each with the
/// `mds_reconnect_timeout` that applies unless the administrator has set one. An MDS reads that option while it waits.
pub(crate) fn extended_reconnect_timeouts(view: &View<'_>) -> BTreeMap<String, Duration> {
    let recent = view.maps.hosts.caps_valid_until.iter().filter(|(_, until)| view.now.wall < **until);
    let maps = recent.filter_map(|(id, _)| view.maps.fs.map.filesystems.get(id)).map(|fs| &fs.mds_map);
    maps.flat_map(|fs| fs.daemons.values().map(move |mds| (mds.name.clone(), extended_timeout(view, fs))))
        .collect()
}

fn extended_timeout(view: &View<'_>, fs: &MdsMap) -> Duration {
    caps_lifetime(view, fs).max(opt::MDS_RECONNECT_TIMEOUT.default(view.identity.release))
}

/// Returns for how long after its last beacon an MDS that may be cut off must keep its rank.
pub(crate) fn failover_delay(view: &View<'_>, fs: &MdsMap) -> Duration {
    let default = match view.host_failure_timeout() {
        Some(_) => extended_timeout(view, fs),
        None => opt::MDS_RECONNECT_TIMEOUT.default(view.identity.release),
    };
    let chosen = config::values_anywhere(view, opt::MDS_RECONNECT_TIMEOUT);
    caps_lifetime(view, fs).saturating_sub(chosen.fold(default, Duration::min))
}

/// Like [`failover_delay`], and zero for a standby, which has no clients.
pub(super) fn failover_delay_of(view: &View<'_>, mds: &MdsInfo) -> Duration {
    let map = &view.maps.fs.map;
    let fs = map.roles.get(&mds.gid).and_then(|id| map.filesystems.get(id));
    fs.filter(|_| mds.state.holds_rank()).map_or(Duration::ZERO, |fs| failover_delay(view, &fs.mds_map))
}

/// Returns for how long after an MDS's last beacon its clients may have valid caps.
pub(crate) fn caps_lifetime(view: &View<'_>, fs: &MdsMap) -> Duration {
    // A shorter grace may be set for the monitors only, so the default counts too.
    let default = opt::MDS_BEACON_GRACE.default(view.identity.release);
    let grace = config::values_anywhere(view, opt::MDS_BEACON_GRACE).fold(default, Duration::max);
    grace.saturating_add(Duration::from_secs(fs.session_timeout.into()))
}
