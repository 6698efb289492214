//! The encoding of an incremental: a client part, an OSD part, and two checksums.
//!
//! ```text
//! ENCODE(8,7){ ENCODE(5 Luminous | 6 Mimic | 8 Nautilus | 9 Reef, 1){ .. }
//!              ENCODE(6 Luminous | 9 Nautilus | 10 stretch mode | 11 ranges | 12 Crimson, 1){ .. }
//!              u32 crc32c of everything but itself | u32 crc32c of the resulting map }
//! ```

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};
use mon_types::features::Features;
use mon_types::release::ReleaseNumber;

use super::Incremental;
use crate::addrs::{encode_addrs, encode_blocklist};
use crate::crush::CrushMap;
use crate::features::{SERVER_MIMIC, SERVER_NAUTILUS, SERVER_REEF, encode_map};
use crate::map::{MapFlags, OsdMap, StretchMode, checksum_of};
use mon_types::osd::OsdId;

/// The release value that means "unchanged".
const SAME_RELEASE: u8 = 0xff;

impl Incremental {
    /// Returns the encoding for a peer with these features. Embedded maps are re-encoded too. The checksum of the
    /// resulting map remains that of the canonical encoding.
    ///
    /// # Errors
    /// [`DecodeError`] if an embedded map cannot be decoded.
    pub fn to_bytes_for(&self, reader: Features) -> Result<Vec<u8>, DecodeError> {
        let features = self.encode_features & reader;
        if features == self.encode_features {
            return Ok(self.to_bytes().into());
        }
        let mut inc = Self { encode_features: features, ..self.clone() };
        if !inc.fullmap.is_empty() {
            inc.fullmap = OsdMap::from_bytes(&inc.fullmap)?.to_bytes_for(features).into();
        }
        if !inc.crush.is_empty() {
            inc.crush = CrushMap::from_stored(&inc.crush)?.to_bytes(features).into();
        }
        let mut out = Vec::new();
        inc.encode_with(features, &mut out);
        Ok(out)
    }

    fn encode_with(&self, features: Features, out: &mut Vec<u8>) {
        let start = out.len();
        envelope(out, 8, 7, |out| {
            self.encode_client_part(features, out);
            self.encode_osd_part(features, out);
            0u32.encode(out);
            self.full_crc.encode(out);
        });
        let crc_offset = out.len() - 8;
        let crc = checksum_of(&[&out[start..crc_offset], &out[crc_offset + 4..]]);
        out[crc_offset..crc_offset + 4].copy_from_slice(&crc.to_le_bytes());
    }

    fn encode_client_part(&self, features: Features, out: &mut Vec<u8>) {
        let version = match () {
            // Mimic also sets Reef's bit, in its earlier meaning.
            () if features.contains(SERVER_REEF | SERVER_NAUTILUS) => 9,
            () if features.contains(SERVER_NAUTILUS) => 8,
            () if features.contains(SERVER_MIMIC) => 6,
            () => 5,
        };
        envelope(out, version, 1, |out| {
            self.fsid.encode(out);
            self.epoch.encode(out);
            self.modified.encode(out);
            self.new_pool_max.map_or(-1, |pool| pool.0).encode(out);
            self.new_flags.map_or(-1, |flags| flags.0 as i32).encode(out);
            self.fullmap.encode(out);
            self.crush.encode(out);
            self.new_max_osd.map_or(-1, |max| max as i32).encode(out);
            encode_map(out, self.new_pools.len(), self.new_pools.iter(), |pool, out| {
                pool.encode(features, out);
            });
            self.new_pool_names.encode(out);
            self.old_pools.encode(out);
            encode_addr_map(&self.new_up_client, version >= 7, features, out);
            self.new_state.encode(out);
            self.new_weight.encode(out);
            self.new_pg_temp.encode(out);
            self.new_primary_temp.encode(out);
            self.new_primary_affinity.encode(out);
            self.new_erasure_code_profiles.encode(out);
            self.old_erasure_code_profiles.encode(out);
            self.new_pg_upmap.encode(out);
            self.old_pg_upmap.encode(out);
            self.new_pg_upmap_items.encode(out);
            self.old_pg_upmap_items.encode(out);
            if version >= 6 {
                self.new_removed_snaps.encode(out);
                self.new_purged_snaps.encode(out);
            }
            if version >= 8 {
                self.new_last_up_change.encode(out);
                self.new_last_in_change.encode(out);
            }
            if version >= 9 {
                self.new_pg_upmap_primary.encode(out);
                self.old_pg_upmap_primary.encode(out);
            }
        });
    }

    fn encode_osd_part(&self, features: Features, out: &mut Vec<u8>) {
        let has_ranges = !self.new_range_blocklist.is_empty() || !self.old_range_blocklist.is_empty();
        let version = match () {
            () if self.new_allow_crimson.is_some() => 12,
            () if has_ranges => 11,
            () if self.new_stretch.is_some() => 10,
            () if features.contains(SERVER_NAUTILUS) => 9,
            () => 6,
        };
        envelope(out, version, 1, |out| {
            encode_addr_map(&self.new_hb_back_up, version >= 7, features, out);
            self.new_up_thru.encode(out);
            self.new_last_clean_interval.encode(out);
            self.new_lost.encode(out);
            encode_blocklist(self.new_blocklist.len(), self.new_blocklist.iter(), features, out);
            (self.old_blocklist.len() as u32).encode(out);
            self.old_blocklist.iter().for_each(|addr| addr.encode_for(features, out));
            encode_addr_map(&self.new_up_cluster, version >= 7, features, out);
            self.cluster_snapshot.encode(out);
            self.new_uuid.encode(out);
            encode_map(out, self.new_xinfo.len(), self.new_xinfo.iter(), |info, out| {
                info.encode(features, out);
            });
            encode_addr_map(&self.new_hb_front_up, version >= 7, features, out);
            self.encode_features.encode(out);
            self.new_nearfull_ratio.unwrap_or(-1.0).encode(out);
            self.new_full_ratio.unwrap_or(-1.0).encode(out);
            self.new_backfillfull_ratio.unwrap_or(-1.0).encode(out);
            self.new_require_min_compat_client.map_or(SAME_RELEASE, |release| release.0).encode(out);
            self.new_require_osd_release.map_or(SAME_RELEASE, |release| release.0).encode(out);
            if version >= 9 {
                self.new_crush_node_flags.encode(out);
                self.new_device_class_flags.encode(out);
            }
            if version >= 10 {
                let stretch = self.new_stretch.unwrap_or_default();
                self.new_stretch.is_some().encode(out);
                stretch.bucket_count.encode(out);
                stretch.degraded.encode(out);
                stretch.recovering.encode(out);
                stretch.bucket.encode(out);
                stretch.enabled.encode(out);
            }
            if version >= 11 {
                encode_blocklist(
                    self.new_range_blocklist.len(),
                    self.new_range_blocklist.iter(),
                    features,
                    out,
                );
                (self.old_range_blocklist.len() as u32).encode(out);
                self.old_range_blocklist.iter().for_each(|addr| addr.encode_for(features, out));
            }
            if version >= 12 {
                out.push(match self.new_allow_crimson {
                    None => 0,
                    Some(true) => 1,
                    Some(false) => 2,
                });
            }
        });
    }
}

fn encode_addr_map(
    by_osd: &BTreeMap<OsdId, AddrVec>,
    has_vectors: bool,
    features: Features,
    out: &mut Vec<u8>,
) {
    encode_map(out, by_osd.len(), by_osd.iter(), |addrs, out| {
        encode_addrs(addrs, has_vectors, features, out)
    });
}

impl Encode for Incremental {
    /// Encodes with the incremental's own features, as monitors store it. Only clients get addresses without
    /// `MSG_ADDR2`.
    fn encode(&self, out: &mut Vec<u8>) {
        self.encode_with(self.encode_features | Features::MSG_ADDR2, out);
    }
}

impl Decode for Incremental {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut whole = input.clone();
        let (inc, crc, left) = input.envelope("OSDMap::Incremental", 8, |version, input| {
            if version < 7 {
                let value = version.into();
                return Err(DecodeError::Invalid { what: "OSDMap::Incremental version", value });
            }
            let mut inc = Self::default();
            input.envelope("Incremental for clients", 9, |v, input| inc.decode_client_part(v, input))?;
            input.envelope("Incremental for OSDs", 12, |v, input| inc.decode_osd_part(v, input))?;
            let crc = u32::decode(input)?;
            let left = input.remaining();
            inc.full_crc = Decode::decode(input)?;
            Ok((inc, crc, left))
        })?;
        let covered = whole.remaining() - input.remaining() - left - 4;
        let before = whole.take(covered)?;
        whole.take(4)?;
        if checksum_of(&[before, whole.take(left)?]) != crc {
            return Err(DecodeError::Checksum { what: "OSDMap::Incremental" });
        }
        Ok(inc)
    }
    const SIZE_MIN: usize = 250;
}

impl Incremental {
    fn decode_client_part(&mut self, version: u8, input: &mut Reader<'_>) -> Result<(), DecodeError> {
        if version < 5 {
            return Err(DecodeError::Invalid {
                what: "Incremental version for clients",
                value: version.into(),
            });
        }
        self.fsid = Decode::decode(input)?;
        self.epoch = Decode::decode(input)?;
        self.modified = Decode::decode(input)?;
        self.new_pool_max = Some(i64::decode(input)?).filter(|pool| *pool != -1).map(mon_types::osd::PoolId);
        self.new_flags = decode_optional_u32(input)?.map(MapFlags);
        self.fullmap = Decode::decode(input)?;
        self.crush = Decode::decode(input)?;
        self.new_max_osd = decode_optional_u32(input)?;
        self.new_pools = Decode::decode(input)?;
        self.new_pool_names = Decode::decode(input)?;
        self.old_pools = Decode::decode(input)?;
        self.new_up_client = Decode::decode(input)?;
        self.new_state = Decode::decode(input)?;
        self.new_weight = Decode::decode(input)?;
        self.new_pg_temp = Decode::decode(input)?;
        self.new_primary_temp = Decode::decode(input)?;
        self.new_primary_affinity = Decode::decode(input)?;
        self.new_erasure_code_profiles = Decode::decode(input)?;
        self.old_erasure_code_profiles = Decode::decode(input)?;
        self.new_pg_upmap = Decode::decode(input)?;
        self.old_pg_upmap = Decode::decode(input)?;
        self.new_pg_upmap_items = Decode::decode(input)?;
        self.old_pg_upmap_items = Decode::decode(input)?;
        if version >= 6 {
            self.new_removed_snaps = Decode::decode(input)?;
            self.new_purged_snaps = Decode::decode(input)?;
        }
        if version >= 8 {
            self.new_last_up_change = Decode::decode(input)?;
            self.new_last_in_change = Decode::decode(input)?;
        }
        if version >= 9 {
            self.new_pg_upmap_primary = Decode::decode(input)?;
            self.old_pg_upmap_primary = Decode::decode(input)?;
        }
        Ok(())
    }

    fn decode_osd_part(&mut self, version: u8, input: &mut Reader<'_>) -> Result<(), DecodeError> {
        if version < 6 {
            return Err(DecodeError::Invalid { what: "Incremental version for OSDs", value: version.into() });
        }
        self.new_hb_back_up = Decode::decode(input)?;
        self.new_up_thru = Decode::decode(input)?;
        self.new_last_clean_interval = Decode::decode(input)?;
        self.new_lost = Decode::decode(input)?;
        self.new_blocklist = Decode::decode(input)?;
        self.old_blocklist = Decode::decode(input)?;
        self.new_up_cluster = Decode::decode(input)?;
        self.cluster_snapshot = Decode::decode(input)?;
        self.new_uuid = Decode::decode(input)?;
        self.new_xinfo = Decode::decode(input)?;
        self.new_hb_front_up = Decode::decode(input)?;
        self.encode_features = Decode::decode(input)?;
        self.new_nearfull_ratio = decode_optional_ratio(input)?;
        self.new_full_ratio = decode_optional_ratio(input)?;
        self.new_backfillfull_ratio = decode_optional_ratio(input)?;
        self.new_require_min_compat_client = decode_optional_release(input)?;
        self.new_require_osd_release = decode_optional_release(input)?;
        if version >= 8 {
            self.new_crush_node_flags = Decode::decode(input)?;
        }
        if version >= 9 {
            self.new_device_class_flags = Decode::decode(input)?;
        }
        if version >= 10 {
            let changes = bool::decode(input)?;
            let stretch = StretchMode {
                bucket_count: Decode::decode(input)?,
                degraded: Decode::decode(input)?,
                recovering: Decode::decode(input)?,
                bucket: Decode::decode(input)?,
                enabled: Decode::decode(input)?,
            };
            self.new_stretch = changes.then_some(stretch);
        }
        if version >= 11 {
            self.new_range_blocklist = Decode::decode(input)?;
            self.old_range_blocklist = Decode::decode(input)?;
        }
        if version >= 12 {
            self.new_allow_crimson = match u8::decode(input)? {
                0 => None,
                1 => Some(true),
                2 => Some(false),
                value => {
                    return Err(DecodeError::Invalid {
                        what: "change of allow_crimson",
                        value: value.into(),
                    });
                }
            };
        }
        Ok(())
    }
}

/// Decodes a number for which a negative value means "unchanged".
fn decode_optional_u32(input: &mut Reader<'_>) -> Result<Option<u32>, DecodeError> {
    Ok(u32::try_from(i32::decode(input)?).ok())
}

fn decode_optional_ratio(input: &mut Reader<'_>) -> Result<Option<f32>, DecodeError> {
    Ok(Some(f32::decode(input)?).filter(|ratio| *ratio >= 0.0))
}

fn decode_optional_release(input: &mut Reader<'_>) -> Result<Option<ReleaseNumber>, DecodeError> {
    Ok(Some(u8::decode(input)?).filter(|release| *release != SAME_RELEASE).map(ReleaseNumber))
}
