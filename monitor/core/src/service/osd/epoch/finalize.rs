//! Builds the next epoch from the pending changes of a round.

use std::collections::BTreeSet;
use std::sync::Arc;

use mon_options::opt;
use mon_osdmap::crush::CrushMap;
use mon_osdmap::osd::{FixedWeight, OsdState};
use mon_osdmap::{ApplyError, Incremental, OsdMap, Pending, PgId};
use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::id::Version;
use mon_types::kv::Transaction;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::release::Release;

use crate::bug::{self, Bug};
use crate::effect::Halt;
use crate::job::Job;
use crate::service::osd::epoch::load::{self, CREATING_KEY, CREATING_PREFIX};
use crate::service::osd::{
    Committed, Osd, daemons::failure, daemons::metadata, epoch::first, fullness, pg::clean, pg::pg_temp,
    pg::prime, snaps,
};
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED};
use crate::service::{Round, Service, log};

/// All inputs of the next epoch. It borrows nothing, so that it can move to a job.
struct Draft {
    base: Arc<Committed>,
    inc: Incremental,
    crush: Option<Arc<CrushMap>>,
    features: Features,
    release: Release,
    /// `None` if `pg_temp` priming is disabled.
    index: Option<prime::Index>,
    created: Arc<BTreeSet<PgId>>,
    recreated: Vec<PgId>,
    is_new_term: bool,
}

pub(in crate::service::osd) fn finalize_epoch(
    round: &mut Round<'_>,
    value: &mut Transaction,
) -> Result<(), Halt> {
    let base = &round.view.maps.osd;
    if base.versions.last.0 == 0 {
        let inc = first::initial_incremental(round)?;
        let map = base.map.apply(&inc).map_err(invariant_violation)?;
        value.put_u64(Osd::NAME, FIRST_COMMITTED, map.epoch.0.into());
        value.put_u64(Osd::NAME, LAST_COMMITTED, map.epoch.0.into());
        return store(value, inc, &map);
    }
    let Some(inc) = round.next.osd.inc.take().filter(|_| round.next.osd.needs_epoch) else { return Ok(()) };
    let mut inc = Incremental { modified: round.now.wall, ..Arc::unwrap_or_clone(inc) };
    failure::reset_stale_laggy_stats(&round.view, &mut inc);
    fullness::restore_ratios(&round.view, &mut inc);
    let draft = Draft {
        base: base.clone(),
        inc,
        crush: round.next.osd.crush.take(),
        features: round.view.quorum.map_or(round.identity.features, |quorum| quorum.features),
        release: round.identity.release,
        index: round.option(opt::MON_OSD_PRIME_PG_TEMP).then(|| round.live.osd.index.clone()),
        created: std::mem::take(&mut round.next.osd.created),
        recreated: std::mem::take(&mut round.next.osd.recreated),
        is_new_term: !round.live.osd.is_base_verified,
    };
    check_base(round)?;
    value.put_u64(Osd::NAME, LAST_COMMITTED, draft.inc.epoch.0.into());
    snaps::store(&round.view, &draft.inc, &std::mem::take(&mut round.next.osd.unused_snap_ids), value)?;
    metadata::store(&round.next.osd.metadata, value);
    let map = &base.map;
    let entries = map.osds.len() + map.pg_temp.len() + map.pg_upmap.len() + map.pg_upmap_items.len();
    if entries > round.settings.osdmap_inline_entries_max {
        round.next.rest = Some(Job::value_remainder(round.next.rest.take(), move || draft.finish()));
    } else {
        value.append(draft.finish()?);
    }
    Ok(())
}

impl Draft {
    fn finish(&self) -> Result<Transaction, Halt> {
        let (base, mut inc, mut value) = (&self.base, self.inc.clone(), Transaction::new());
        let apply = |inc: &Incremental| base.map.apply(inc).map_err(invariant_violation);
        if let Some(crush) = &self.crush {
            inc.crush = crush.to_bytes(self.features).into();
        }
        // An empty state change would be read as `UP`.
        inc.new_state.retain(|_, change| !change.is_empty());
        record_change_times(&base.map, &mut inc);
        snaps::propagate_to_tiers(&mut Pending::new(&base.map, &mut inc));
        pg_temp::reorder(&base.map, &mut inc);
        let next = apply(&inc)?;
        if let Some(index) = &self.index {
            prime::prime_pg_temps(&base.map, &next, &base.creating, index, &mut inc);
        }
        clean::remove_obsolete_temps(&next, &mut inc);
        next.clean_upmaps(self.release, base.changed_upmaps.as_ref(), &mut inc);
        fullness::update_pool_full_flags(&next, &mut inc);
        let cleaned = apply(&inc)?;
        // Without its upmap, a PG's up set may equal its `pg_temp`. No OSD requests the removal of such an entry.
        if !(inc.old_pg_upmap.is_empty()
            && inc.old_pg_upmap_items.is_empty()
            && inc.new_pg_upmap_items.is_empty())
        {
            clean::remove_obsolete_temps(&cleaned, &mut inc);
        }
        let news = (&*self.created, &*self.recreated);
        let creating = base.creating.advance(&base.map, &cleaned, news, self.is_new_term, &mut inc);
        value.put(CREATING_PREFIX, CREATING_KEY, creating.to_bytes());
        let map = if bug::is_on(Bug::MapWithoutCleanup) { next } else { apply(&inc)? };
        inc.encode_features = map.encode_features();
        store(&mut value, inc, &map)?;
        Ok(value)
    }
}

/// Verifies the in-memory map against the store, once per leader term. All maps of the term derive from it, so a
/// difference would reach every daemon. A restart repairs the map in memory, but not a stored map that encodes
/// differently once it is decoded: every leader would exit on that in turn.
fn check_base(round: &mut Round<'_>) -> Result<(), Halt> {
    if round.live.osd.is_base_verified {
        return Ok(());
    }
    let (base, store) = (&round.view.maps.osd, round.view.store);
    if !load::matches_store(&base.map, store)? {
        let (epoch, stored) = (base.map.epoch, load::read_full_map(store, base.versions.last)?);
        if !base.map.matches_stored(&stored.to_bytes_for(stored.encode_features())) {
            return Err(Halt::Invariant(format!("osdmap {epoch} in memory differs from the stored one")));
        }
        let text = format!(
            "osdmap {epoch} has another checksum when moncluster encodes it, so daemons may request the next map in \
             full; please report this with the output of `ceph osd getmap {epoch}`"
        );
        log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
    }
    round.live.osd.is_base_verified = true;
    Ok(())
}

/// Records when OSDs last went up or down, and in or out.
fn record_change_times(map: &OsdMap, inc: &mut Incremental) {
    let turns = |change: &OsdState| change.contains(OsdState::UP);
    if !inc.new_up_client.is_empty() || inc.new_state.values().any(turns) {
        inc.new_last_up_change = inc.modified;
    }
    let moves = |(id, weight): (&mon_osdmap::OsdId, &FixedWeight)| {
        map.osd(*id).is_none_or(|osd| (osd.weight == FixedWeight::ZERO) != (*weight == FixedWeight::ZERO))
    };
    if inc.new_weight.iter().any(moves) {
        inc.new_last_in_change = inc.modified;
    }
}

fn store(value: &mut Transaction, mut inc: Incremental, map: &OsdMap) -> Result<(), Halt> {
    let full = map.to_bytes_for(inc.encode_features);
    inc.full_crc = checksum(&full)?;
    let version = Version(map.epoch.0.into());
    value.put_version(Osd::NAME, version, inc.to_bytes());
    value.put(Osd::NAME, format!("full_{version}"), full);
    Ok(())
}

/// Returns the CRC of a full map, which daemons compare with that of their own map.
pub(in crate::service::osd) fn checksum(full: &[u8]) -> Result<u32, Halt> {
    OsdMap::full_crc(full).ok_or_else(|| Halt::Invariant("the encoded osdmap has no checksum".into()))
}

/// Converts an apply error into a halt. It cannot occur, because operations validate their changes.
fn invariant_violation(error: ApplyError) -> Halt {
    Halt::Invariant(format!("cannot apply the pending osdmap incremental: {error}"))
}
