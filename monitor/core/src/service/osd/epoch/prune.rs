//! Full map pruning. While old epochs cannot be trimmed, most of their full maps are deleted: an outage of weeks
//! would otherwise fill the disk.
//!
//! `osdmap/osdmap_manifest` lists the pinned epochs, which keep their full maps. ceph-mon relies on two invariants:
//! the oldest map is the first pin, and every epoch after the last pin has its full map.

use std::collections::BTreeSet;

use mon_options::opt;
use mon_types::encode::{Decode, Encode};
use mon_types::id::Version;
use mon_types::kv::Transaction;
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use crate::effect::Halt;
use crate::service::osd::{Osd, epoch::load};
use crate::service::versions::read_optional;
use crate::service::{Round, Service, View, log};

pub(crate) const MANIFEST: &str = "osdmap_manifest";

#[derive(Debug, Default, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(in crate::service::osd) struct Manifest {
    pub(in crate::service::osd) pinned: BTreeSet<u64>,
}

/// Returns the pinned epochs. The set is empty while nothing is pruned.
pub(crate) fn pinned_epochs(view: &View<'_>) -> Result<BTreeSet<u64>, Halt> {
    Ok(read_optional::<Manifest>(view.store, Osd::NAME, MANIFEST)?.unwrap_or_default().pinned)
}

/// Prunes the next batch of full maps before epoch `before`, if there are enough of them.
pub(in crate::service::osd) fn prune(
    view: &View<'_>,
    before: u64,
    value: &mut Transaction,
) -> Result<(), Halt> {
    let option = |key| u64::try_from(view.option::<i64>(key)).unwrap_or_default();
    let (least, interval) =
        (option(opt::MON_OSDMAP_FULL_PRUNE_MIN), option(opt::MON_OSDMAP_FULL_PRUNE_INTERVAL));
    let first = view.maps.osd.versions.first.0;
    let is_wanted = view.option(opt::MON_OSDMAP_FULL_PRUNE_ENABLED) && (2..=least).contains(&interval);
    if !is_wanted || before.saturating_sub(first) < least {
        return Ok(());
    }
    let mut pinned = pinned_epochs(view)?;
    let last = pinned.last().copied().unwrap_or(first);
    let steps = (before.saturating_sub(last) / interval)
        .min(option(opt::MON_OSDMAP_FULL_PRUNE_TXSIZE) / (interval - 1));
    if steps == 0 {
        return Ok(());
    }
    for epoch in last..=last + steps * interval {
        if (epoch - last).is_multiple_of(interval) {
            pinned.insert(epoch);
        } else {
            value.erase(Osd::NAME, format!("full_{epoch}"));
        }
    }
    value.put(Osd::NAME, MANIFEST, Manifest { pinned }.to_bytes());
    Ok(())
}

/// Returns the epoch at which a trim up to `until` can stop. The oldest epoch needs its full map, so this is the pin
/// before `until` if that map is pruned and cannot be rebuilt. The cluster log gets one warning for each such pin.
pub(in crate::service::osd) fn trim_stop(round: &mut Round<'_>, until: u64) -> Result<u64, Halt> {
    let pinned = pinned_epochs(&round.view)?;
    let is_pruned = pinned.last().is_some_and(|last| until < *last) && !pinned.contains(&until);
    if !is_pruned {
        return Ok(until);
    }
    let Err(error) = load::read_old_full_map(round.view.store, Version(until))? else { return Ok(until) };
    let pin = pinned.range(..until).next_back().copied().unwrap_or_default();
    if round.live.osd.trim_stopped_at.replace(pin) != Some(pin) {
        let text = format!(
            "trimming of OSD maps stops at epoch {pin}: the pruned map of epoch {until} cannot be rebuilt: {error}"
        );
        log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
    }
    Ok(pin)
}

/// Updates the manifest after the maps before `first` were trimmed: `first` becomes the first pin, and its full map
/// is restored.
pub(in crate::service::osd) fn update_manifest_after_trim(
    view: &View<'_>,
    first: u64,
    value: &mut Transaction,
) -> Result<(), Halt> {
    let mut all = pinned_epochs(view)?;
    let Some(last) = all.last().copied() else { return Ok(()) };
    let mut pinned = all.split_off(&first);
    if first < last && pinned.insert(first) {
        let map = load::read_full_map(view.store, Version(first))?;
        value.put(Osd::NAME, format!("full_{first}"), map.to_bytes_for(map.encode_features()));
    }
    if first + 1 < last {
        value.put(Osd::NAME, MANIFEST, Manifest { pinned }.to_bytes());
    } else {
        value.erase(Osd::NAME, MANIFEST);
    }
    Ok(())
}
