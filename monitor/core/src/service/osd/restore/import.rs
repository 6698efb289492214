//! `osd restore import`: adds an epoch that OSDs have and the backup lacks, exactly as it was issued.

use std::sync::Arc;

use bytes::Bytes;
use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::id::Version;
use mon_types::kv::Transaction;

use crate::effect::CommandReply;
use crate::service::osd::epoch::load::{self, CREATING_KEY, CREATING_PREFIX};
use crate::service::osd::epoch::prune::MANIFEST;
use crate::service::osd::{Osd, snaps};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED};
use crate::service::{Round, Service};

/// Imports the next incremental, or with `--full` a full map. That may be of any later epoch, because OSDs also trim old
/// maps. The stored epochs are then dropped, so the caller must confirm that no OSD has those in between.
pub(super) fn import(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if round.next.osd.restore.imported.is_some() {
        return Ok(Prepared::NextRound);
    }
    let is_full = call.arguments.switch("full");
    let inc = match is_full {
        true => wrap_full_map(&call.input)?,
        false => Incremental::from_bytes(&call.input)
            .map_err(|error| invalid(format!("not an incremental: {error}")))?,
    };
    let (base, version) = (&round.view.maps.osd, Version(inc.epoch.0.into()));
    if inc.fsid != base.map.fsid {
        return Err(invalid(format!("the map belongs to cluster {}", inc.fsid)));
    }
    if version <= base.versions.last {
        return compare(round, &inc);
    }
    if !super::is_paused(round) {
        return Err(Failure::refused(
            Errno::EPERM,
            "maps can only be imported while the OSD map is paused after a restore",
        ));
    }
    let map = match is_full {
        true => OsdMap::from_bytes(&call.input).map_err(invalid)?,
        false => base.map.apply(&inc).map_err(invalid)?,
    };
    let full = map.to_bytes_for(inc.encode_features);
    if OsdMap::full_crc(&full) != Some(inc.full_crc) {
        return Err(invalid(format!(
            "epoch {version} has the wrong checksum: it is damaged, or from another history"
        )));
    }

    let mut value = Transaction::new();
    if version > base.versions.last.next() {
        if !call.arguments.switch("yes_i_really_mean_it") {
            let text = format!(
                "epoch {version} does not follow epoch {}: all earlier maps would be deleted, and an OSD that has missed \
                 some could make the others delete newer objects. Import the epochs in between with `mon restore-maps`; \
                 if no OSD has them, pass --yes-i-really-mean-it",
                base.versions.last
            );
            return Err(Failure::refused(Errno::EPERM, text));
        }
        for epoch in base.versions.first.0..=base.versions.last.0 {
            value.erase(Osd::NAME, epoch.to_string());
            value.erase(Osd::NAME, format!("full_{epoch}"));
        }
        value.erase(Osd::NAME, MANIFEST);
        value.put_u64(Osd::NAME, FIRST_COMMITTED, version.0);
    }
    value.put_version(Osd::NAME, version, if is_full { inc.to_bytes() } else { call.input.clone() });
    value.put(Osd::NAME, format!("full_{version}"), full);
    value.put_u64(Osd::NAME, LAST_COMMITTED, version.0);
    value.put(CREATING_PREFIX, CREATING_KEY, base.creating.after_import(&base.map, &map).to_bytes());
    let purging = Incremental { new_purged_snaps: (*map.new_purged_snaps).clone(), ..inc };
    snaps::store(&round.view, &purging, &[], &mut value)?;
    round.next.osd.restore.imported = Some(Arc::new(value));
    Ok(Prepared::changed(CommandReply::done(format!("imported epoch {version}"))))
}

/// Wraps a full map in an incremental, which every stored epoch needs.
pub(super) fn wrap_full_map(bytes: &Bytes) -> Result<Incremental, Failure> {
    let map = OsdMap::from_bytes(bytes).map_err(|error| invalid(format!("not an OSD map: {error}")))?;
    Ok(Incremental {
        fsid: map.fsid,
        epoch: map.epoch,
        modified: map.modified,
        fullmap: bytes.clone(),
        encode_features: map.encode_features(),
        full_crc: OsdMap::full_crc(bytes).unwrap_or_default(),
        ..Incremental::default()
    })
}

/// Compares an import with the stored epoch. A repeated import is harmless, but a different map for a known epoch
/// is an error.
fn compare(round: &Round<'_>, inc: &Incremental) -> Result<Prepared, Failure> {
    let version = Version(inc.epoch.0.into());
    if version < round.maps.osd.versions.first {
        return Ok(Prepared::unchanged(CommandReply::done(format!(
            "epoch {version} is older than all stored maps"
        ))));
    }
    let stored = load::read_full_map(round.store, version)?;
    if OsdMap::full_crc(&stored.to_bytes_for(inc.encode_features)) != Some(inc.full_crc) {
        return Err(Failure::refused(
            Errno::EEXIST,
            format!("the monitors have a different map at epoch {version}"),
        ));
    }
    Ok(Prepared::unchanged(CommandReply::done(format!("epoch {version} is already present"))))
}

fn invalid(why: impl std::fmt::Display) -> Failure {
    Failure::refused(Errno::EINVAL, why.to_string())
}
