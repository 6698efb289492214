//! The initial OSD map of a new cluster.

use std::sync::Arc;

use mon_options::opt;
use mon_osdmap::crush::CrushMap;
use mon_osdmap::map::MapFlags;
use mon_osdmap::{Incremental, OsdMap, Text};
use mon_types::id::MapEpoch;
use mon_types::release::{Release, ReleaseNumber};

use crate::effect::Halt;
use crate::service::Round;
use crate::service::osd::epoch::finalize::checksum;
use crate::service::osd::erasure;

/// Builds epoch 1, as ceph-mon of the same release does.
pub(in crate::service::osd) fn initial_incremental(round: &Round<'_>) -> Result<Incremental, Halt> {
    let release = round.identity.release;
    let sizes = if release >= Release::Quincy { [1, 100] } else { [1, 10] };
    let domain = i32::try_from(round.option(opt::OSD_CRUSH_CHOOSELEAF_TYPE)).unwrap_or(HOST);
    let crush = CrushMap::of_new_cluster(domain, sizes)
        .or_else(|_| CrushMap::of_new_cluster(HOST, sizes))
        .map_err(|error| Halt::Invariant(format!("cannot build the initial CRUSH map: {error}")))?;
    let flags = MapFlags::SORTBITWISE
        .with(MapFlags::RECOVERY_DELETES)
        .with(MapFlags::PURGED_SNAPDIRS)
        .with(MapFlags::PGLOG_HARDLIMIT);
    let wanted = round.option(opt::MON_OSD_INITIAL_REQUIRE_MIN_COMPAT_CLIENT);
    let oldest_client = (1..=release.number().0).map(ReleaseNumber).find(|number| number.name() == wanted);
    let mut map = OsdMap {
        fsid: round.identity.fsid,
        epoch: MapEpoch(1),
        created: round.now.wall,
        modified: round.now.wall,
        flags,
        crush: crush.into(),
        crush_version: 1,
        require_osd_release: release.number(),
        require_min_compat_client: oldest_client.unwrap_or(LUMINOUS),
        ..OsdMap::default()
    };
    map.full_ratio = crate::service::osd::fullness::configured_ratio(round, opt::MON_OSD_FULL_RATIO);
    map.backfillfull_ratio =
        crate::service::osd::fullness::configured_ratio(round, opt::MON_OSD_BACKFILLFULL_RATIO);
    map.nearfull_ratio = crate::service::osd::fullness::configured_ratio(round, opt::MON_OSD_NEARFULL_RATIO);
    let profile =
        erasure::initial_profile(&round.view).map(|profile| (Text::from(erasure::DEFAULT), profile));
    map.erasure_code_profiles = Arc::new(profile.into_iter().collect());
    let encode_features = map.encode_features();
    let fullmap = map.to_bytes_for(encode_features);
    Ok(Incremental {
        fsid: map.fsid,
        epoch: map.epoch,
        modified: map.modified,
        new_nearfull_ratio: Some(map.nearfull_ratio),
        new_full_ratio: Some(map.full_ratio),
        new_backfillfull_ratio: Some(map.backfillfull_ratio),
        full_crc: checksum(&fullmap)?,
        encode_features,
        fullmap: fullmap.into(),
        ..Incremental::default()
    })
}

/// The CRUSH type of the default failure domain.
const HOST: i32 = 1;
const LUMINOUS: ReleaseNumber = ReleaseNumber(12);
