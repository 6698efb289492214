//! The pending OSD map, which the operations of a round read and modify.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use mon_osdmap::crush::CrushMap;
use mon_osdmap::pool::Pool;
use mon_osdmap::{Incremental, OsdMap, Pending};

use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::osd::snaps;
use crate::service::request::{Answer, Call, Prepared};

impl<'a> Round<'a> {
    /// Returns the committed map.
    pub(crate) fn osdmap(&self) -> &'a OsdMap {
        &self.view.maps.osd.map
    }

    /// Returns the pending map. A caller that modifies it must then call [`changed`] or [`request_epoch`].
    pub(crate) fn next_osdmap(&mut self) -> Pending<'_> {
        let base = &self.view.maps.osd.map;
        let next = self.next.osd.inc.get_or_insert_with(|| Incremental::after(base).into());
        Pending::new(base, Arc::make_mut(next))
    }

    /// Returns the pending CRUSH map.
    pub(crate) fn next_crush(&self) -> &CrushMap {
        self.next.osd.crush.as_ref().unwrap_or(&self.view.maps.osd.map.crush)
    }
}

/// Sets the pending CRUSH map, and requests an epoch.
pub(in crate::service::osd) fn set_crush(round: &mut Round<'_>, crush: CrushMap) {
    round.next.osd.crush = Some(crush.into());
    request_epoch(round);
}

/// Ensures that this round proposes a new epoch, even an empty one.
pub(crate) fn request_epoch(round: &mut Round<'_>) {
    if round.next.osd.inc.is_none() {
        let _ = round.next_osdmap();
    }
    round.next.osd.needs_epoch = true;
}

/// Returns whether an epoch without a change is of no use. Every epoch resets full ratios of 0, and checks the upmaps that
/// the one before it has set.
pub(in crate::service::osd) fn may_skip_epoch(round: &Round<'_>) -> bool {
    let base = &round.view.maps.osd;
    !round.settings.osdmap_keeps_empty_epochs
        && [base.map.full_ratio, base.map.backfillfull_ratio, base.map.nearfull_ratio]
            .iter()
            .all(|it| *it > 0.0)
        && base.changed_upmaps.as_ref().is_none_or(BTreeSet::is_empty)
}

/// Cancels the epoch that a command has just requested as the first of its round, if it would change nothing.
pub(crate) fn drop_empty_epoch(round: &mut Round<'_>, call: &Call) {
    // Callers rely on these epochs: the next `crush_version` is in the reply, or fencing waits for the newest map.
    const KEPT: [&str; 5] =
        ["osd setcrushmap", "osd crush set", "osd blocklist", "osd blacklist", "osd restore resume"];
    let (base, next) = (round.osdmap(), &round.next.osd);
    let is_only_map =
        next.metadata.is_empty() && next.recreated.is_empty() && next.unused_snap_ids.is_empty();
    let Some(inc) = next.inc.as_deref().filter(|_| next.needs_epoch && is_only_map) else { return };
    if !call.name().starts_with("osd ") || KEPT.contains(&call.name()) || !may_skip_epoch(round) {
        return;
    }
    if next.crush.as_ref().is_some_and(|crush| *crush != base.crush) {
        return;
    }
    let mut inc = inc.clone();
    snaps::propagate_to_tiers(&mut Pending::new(base, &mut inc));
    inc.new_pools.retain(|id, pool| {
        base.pool(*id).is_none_or(|old| **old != Pool { last_change: old.last_change, ..pool.clone() })
    });
    if base.apply(&inc) == base.apply(&Incremental::after(base)) {
        let next = &mut round.next.osd;
        (next.inc, next.crush, next.needs_epoch) = (None, None, false);
    }
}

/// Requests a new epoch, and builds the reply of the command that changed the pending map.
pub(in crate::service::osd) fn changed(round: &mut Round<'_>, message: impl Into<String>) -> Prepared {
    changed_with_output(round, message, Bytes::new())
}

/// Like [`changed`], with command output.
pub(in crate::service::osd) fn changed_with_output(
    round: &mut Round<'_>,
    message: impl Into<String>,
    output: impl Into<Bytes>,
) -> Prepared {
    request_epoch(round);
    Prepared::changed(CommandReply::output(output).with_message(message))
}

/// Requests a new epoch for a message that changed the pending map. Its sender receives the maps from epoch `from`
/// on.
pub(in crate::service::osd) fn changed_sending_maps(
    round: &mut Round<'_>,
    from: mon_types::id::MapEpoch,
) -> Prepared {
    request_epoch(round);
    Prepared::Changed(Answer::OsdMaps(from))
}
