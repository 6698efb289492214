//! Fuzz targets for OSD maps, incrementals and CRUSH maps, which come from other monitors and from administrators
//! (`osd setcrushmap`).
//!
//! Checksums would reject nearly every input, so they are corrected first.

use mon_osdmap::crush::CrushMap;
use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::features::Features;
use mon_types::id::MapEpoch;
use mon_types::release::Release;

use crate::value::check_round_trip;

/// Fuzzes a full map, which ends with the checksum of all preceding bytes.
pub(crate) fn osdmap(input: &[u8]) {
    let Some((body, _)) = input.split_last_chunk::<4>() else { return };
    let whole = [body, &(!crc32c::crc32c(body)).to_le_bytes()].concat();
    check_round_trip::<OsdMap>(&whole);
    let Ok(map) = OsdMap::from_bytes(&whole) else { return };
    // Queries that any caller may run on the map.
    let _ = (map.min_compat_client(), map.is_full());
    for release in [Release::Pacific, Release::Tentacle] {
        assert!(OsdMap::from_bytes(&map.to_bytes_for(Features::all(release))).is_ok());
    }
}

/// Fuzzes an incremental, which ends with its own checksum and that of the resulting map. The first covers the
/// second.
pub(crate) fn incremental(input: &[u8]) {
    let Some((rest, outcome)) = input.split_last_chunk::<4>() else { return };
    let Some((body, _)) = rest.split_last_chunk::<4>() else { return };
    let own = !crc32c::crc32c_append(crc32c::crc32c(body), outcome);
    let whole = [body, &own.to_le_bytes()[..], outcome].concat();
    check_round_trip::<Incremental>(&whole);
    let Ok(inc) = Incremental::from_bytes(&whole) else { return };
    let _ = inc.to_bytes_for(Features::all(Release::Pacific));
    let before = OsdMap { fsid: inc.fsid, epoch: MapEpoch(inc.epoch.0.wrapping_sub(1)), ..OsdMap::default() };
    // OSD IDs cost nothing until the map is encoded, and then about 100 bytes each.
    if let Ok(map) = before.apply(&inc)
        && map.osds.len() < 1 << 12
    {
        assert!(OsdMap::from_bytes(&map.to_bytes()).is_ok(), "the resulting map must decode");
    }
}

pub(crate) fn crush(input: &[u8]) {
    let Ok(map) = CrushMap::from_bytes(input) else { return };
    let bytes = map.to_bytes(Features::all(Release::Tentacle));
    let again = CrushMap::from_bytes(&bytes).expect("an encoded map must decode");
    assert_eq!(again.to_bytes(Features::all(Release::Tentacle)), bytes, "encoding is not stable");
    for rule in 0..map.rules.len() as i32 {
        let _ = map.rule_constraints(rule, 3);
    }
}
