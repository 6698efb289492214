//! Blocklisting of an MDS that lost its rank: it may still be running and writing to the OSDs.

use mon_options::opt;
use mon_types::fsmap::{Gid, MdsInfo};
use mon_types::time::UTime;

use super::pending::{current, edit};
use super::ranks;
use crate::bug::{self, Bug};
use crate::service::{Round, osd};

/// Removes a daemon from the map and, if it held a rank, blocklists it. Both changes commit atomically.
pub(super) fn fail(round: &mut Round<'_>, gid: Gid) -> Option<MdsInfo> {
    let info = current(round).daemon(gid)?.clone();
    let is_spared = bug::is_on(Bug::RecoveringMdsNotBlocklisted) && info.state.is_recovering();
    let blocklisted = (info.state.holds_rank() && !is_spared).then(|| blocklist_mds(round, &info));
    let now = round.now.wall;
    round.live.fs.last_beacon.remove(&gid);
    ranks::drop_daemon(edit(round), gid, blocklisted, now)
}

/// Blocklists a daemon. Returns the OSD map epoch in which that takes effect.
fn blocklist_mds(round: &mut Round<'_>, info: &MdsInfo) -> u32 {
    let interval = round.option(opt::MON_MDS_BLOCKLIST_INTERVAL);
    let until = UTime::from_duration(round.blocklist_start().to_duration().saturating_add(interval));
    osd::blocklist_addrs(round, info.addrs.0.iter().copied(), until).0
}
