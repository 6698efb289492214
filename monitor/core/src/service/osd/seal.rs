//! What a round has changed becomes the next epoch.

use std::sync::Arc;

use mon_osdmap::osd::{OsdState, Share};
use mon_osdmap::{ApplyError, Incremental, OsdMap};
use mon_types::encode::Encode;
use mon_types::id::Version;
use mon_types::kv::Transaction;

use super::creating::Creating;
use super::load::{CREATING_KEY, CREATING_PREFIX, FULL_LATEST};
use super::{Committed, Osd, clean, first, fullness, metadata, prime, snaps};
use crate::bug::{self, Bug};
use crate::effect::Halt;
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED};
use crate::service::{Round, Service};

pub(super) fn seal(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
    let base = &round.view.maps.osd;
    if base.versions.last.0 == 0 {
        let mut inc = first::first(round)?;
        let map = base.map.apply(&inc).map_err(impossible)?;
        return store(round, value, &mut inc, map, Arc::default());
    }
    if !round.next.osd.is_due {
        return Ok(());
    }
    let is_new_term = !round.live.osd.is_checked;
    check_base(round)?;
    let Some(inc) = round.next.osd.inc.take() else { return Ok(()) };
    let mut inc = Arc::unwrap_or_clone(inc);
    inc.modified = round.now.wall;
    if let Some(crush) = round.next.osd.crush.take() {
        let features = round.view.quorum.map_or(round.identity.features, |quorum| quorum.features);
        inc.crush = crush.to_bytes(features).into();
    }
    // None at all would mean `UP`.
    inc.new_state.retain(|_, change| !change.is_empty());
    note_times(&base.map, &mut inc);
    let next = base.map.apply(&inc).map_err(impossible)?;
    if round.is_on(prime::OPTION) {
        prime::temps(&base.map, &next, &base.creating, &round.live.osd.index, &mut inc);
    }
    clean::temps(&next, &mut inc);
    next.clean_upmaps(&base.map, &mut inc);
    fullness::of_devices(&next, &mut inc);
    let creating = base.creating.advance(
        &base.map,
        &base.map.apply(&inc).map_err(impossible)?,
        (&round.next.osd.created, &round.next.osd.recreated),
        is_new_term,
        &mut inc,
    );
    value.put(CREATING_PREFIX, CREATING_KEY, creating.to_bytes());
    let map = base.map.apply(&inc).map_err(impossible)?;
    let map = if bug::is_on(Bug::MapWithoutCleanup) { next } else { map };
    inc.encode_features = map.encode_features();
    metadata::store(&round.next.osd.metadata, value);
    snaps::store(&inc, value);
    store(round, value, &mut inc, map, Arc::new(creating))
}

/// All maps of a term follow from the one that it began with. That is compared once with what is stored, as a difference
/// would reach every daemon.
fn check_base(round: &mut Round<'_>) -> Result<(), Halt> {
    if round.live.osd.is_checked {
        return Ok(());
    }
    let base = &round.view.maps.osd;
    let stored = round.store.read(Osd::NAME, &format!("full_{}", base.versions.last))?;
    let ours = base.map.to_bytes_for(base.map.encode_features());
    if stored.is_some_and(|stored| OsdMap::full_crc(&stored) != OsdMap::full_crc(&ours)) {
        let text = format!("osdmap {} is not as stored", base.map.epoch);
        return Err(Halt::Invariant(text));
    }
    round.live.osd.is_checked = true;
    Ok(())
}

/// When OSDs last went up or down, and in or out.
fn note_times(map: &OsdMap, inc: &mut Incremental) {
    let turns = |change: &OsdState| change.contains(OsdState::UP);
    if !inc.new_up_client.is_empty() || inc.new_state.values().any(turns) {
        inc.new_last_up_change = inc.modified;
    }
    let moves = |(id, weight): (&mon_osdmap::OsdId, &Share)| {
        map.osd(*id).is_none_or(|osd| (osd.weight == Share::NONE) != (*weight == Share::NONE))
    };
    if inc.new_weight.iter().any(moves) {
        inc.new_last_in_change = inc.modified;
    }
}

fn store(
    round: &mut Round<'_>,
    value: &mut Transaction,
    inc: &mut Incremental,
    map: OsdMap,
    creating: Arc<Creating>,
) -> Result<(), Halt> {
    let full = map.to_bytes_for(inc.encode_features);
    inc.full_crc = checksum(&full)?;
    let version = Version(map.epoch.0.into());
    let mut versions = round.maps.osd.versions;
    value.put_version(Osd::NAME, version, inc.to_bytes());
    value.put(Osd::NAME, format!("full_{version}"), full);
    value.put_u64(Osd::NAME, FULL_LATEST, version.0);
    value.put_u64(Osd::NAME, LAST_COMMITTED, version.0);
    if versions.last.0 == 0 {
        value.put_u64(Osd::NAME, FIRST_COMMITTED, version.0);
        versions.first = version;
    }
    versions.last = version;
    round.next.osd.next = Some(Arc::new(Committed { versions, map, creating, ..Committed::default() }));
    Ok(())
}

/// What daemons compare their own map with.
pub(super) fn checksum(full: &[u8]) -> Result<u32, Halt> {
    OsdMap::full_crc(full).ok_or_else(|| Halt::Invariant("an osdmap without a checksum".into()))
}

/// Operations check what they change.
fn impossible(error: ApplyError) -> Halt {
    Halt::Invariant(format!("the next osdmap: {error}"))
}
