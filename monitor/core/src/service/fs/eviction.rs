//! Keeps a new MDS from evicting a client that may still read its cache.
//!
//! An MDS that is cut off with its clients renews their caps until `mds_beacon_grace` after its last acknowledged
//! beacon (`Beacon::is_laggy`). The caps then last for `session_timeout`. Its successor evicts those clients after
//! `mds_reconnect_timeout`, and lets others write. docs/internals/host-failure.md has the argument.

use std::time::Duration;

use mon_options::opt;
use mon_types::fsmap::{MdsInfo, MdsMap};

use crate::service::{View, config};

/// Returns the `mds_reconnect_timeout` of an MDS for which the administrator has set none.
pub(crate) fn default_reconnect_timeout(view: &View<'_>) -> Duration {
    let default = opt::MDS_RECONNECT_TIMEOUT.default(view.identity.release);
    let covered = view.host_failure_timeout().into_iter().flat_map(|_| view.maps.fs.map.filesystems.values());
    covered.map(|fs| caps_lifetime(view, &fs.mds_map)).fold(default, Duration::max)
}

/// Returns for how long after its last beacon an MDS that may be cut off must keep its rank.
pub(crate) fn failover_delay(view: &View<'_>, fs: &MdsMap) -> Duration {
    let chosen = config::values_anywhere(view, opt::MDS_RECONNECT_TIMEOUT);
    caps_lifetime(view, fs).saturating_sub(chosen.fold(default_reconnect_timeout(view), Duration::min))
}

/// Like [`failover_delay`], and zero for a standby, which has no clients.
pub(super) fn failover_delay_of(view: &View<'_>, mds: &MdsInfo) -> Duration {
    let map = &view.maps.fs.map;
    let fs = map.roles.get(&mds.gid).and_then(|id| map.filesystems.get(id));
    fs.filter(|_| mds.state.holds_rank()).map_or(Duration::ZERO, |fs| failover_delay(view, &fs.mds_map))
}

/// Returns for how long after an MDS's last beacon its clients may have valid caps.
fn caps_lifetime(view: &View<'_>, fs: &MdsMap) -> Duration {
    // A shorter grace may be set for the monitors only, so the default counts too.
    let default = opt::MDS_BEACON_GRACE.default(view.identity.release);
    let grace = config::values_anywhere(view, opt::MDS_BEACON_GRACE).fold(default, Duration::max);
    grace.saturating_add(Duration::from_secs(fs.session_timeout.into()))
}
