//! The encoding of a map: a client part, an OSD part, and a checksum over both.
//!
//! ```text
//! ENCODE(8,7){ ENCODE(6 Luminous | 7 Mimic | 9 Nautilus | 10 Reef, 1){ .. }
//!              ENCODE(5 Luminous | 6 Mimic | 9 Nautilus | 10 stretch mode | 11 ranges | 12 Crimson, 1){ .. }
//!              u32 crc32c of all before }
//! ```

use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope, prefixed};
use mon_types::features::Features;

use super::{MAX_OSD_LIMIT, OsdMap};
use crate::addrs::{encode_addrs, encode_blocklist};
use crate::crush::CrushMap;
use crate::features::{self, SERVER_MIMIC, SERVER_NAUTILUS, SERVER_REEF, encode_map};
use crate::osd::{FixedWeight, Osd, OsdAddrs, OsdXinfo};
use crate::shared::{SharedList, SharedMap};
use mon_types::osd::PoolId;

/// The minimum bytes per OSD in the client part: state, weight and no addresses.
const OSD_SIZE_MIN: u64 = 13;
/// The typical bytes per OSD, with four pairs of IPv4 addresses and its part of the CRUSH map.
const OSD_SIZE_TYPICAL: usize = 448;

impl OsdMap {
    /// Returns the features of the canonical encoding, which daemons use and every checksum refers to.
    #[must_use]
    pub fn encode_features(&self) -> Features {
        features::of_release(self.require_osd_release)
    }

    /// Returns the encoding for a peer with these features: the canonical one, without what the peer does not
    /// support.
    #[must_use]
    pub fn to_bytes_for(&self, reader: Features) -> Vec<u8> {
        self.to_bytes_with(self.encode_features() & reader)
    }

    /// Returns whether `stored` is a monitor's encoding of this map, by its checksum. ceph-mon 18.2.0 and 18.2.1
    /// write Reef's encoding also while `require_osd_release` is older.
    #[must_use]
    pub fn matches_stored(&self, stored: &[u8]) -> bool {
        let matches = |features| Self::full_crc(&self.to_bytes_with(features)) == Self::full_crc(stored);
        matches(self.encode_features()) || matches(self.encode_features() | SERVER_REEF)
    }

    fn to_bytes_with(&self, features: Features) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.osds.len() * OSD_SIZE_TYPICAL);
        envelope(&mut out, 8, 7, |out| {
            self.encode_client_part(features, out);
            self.encode_osd_part(features, out);
            0u32.encode(out);
        });
        let covered = out.len() - 4;
        let crc = checksum_of(&[&out[..covered]]);
        out[covered..].copy_from_slice(&crc.to_le_bytes());
        out
    }

    /// Returns the checksum stored in the last bytes of an encoded map.
    #[must_use]
    pub fn full_crc(bytes: &[u8]) -> Option<u32> {
        bytes.last_chunk().map(|crc| u32::from_le_bytes(*crc))
    }

    fn encode_client_part(&self, features: Features, out: &mut Vec<u8>) {
        let version = match () {
            // Mimic also sets Reef's bit, in its earlier meaning.
            () if features.contains(SERVER_REEF | SERVER_NAUTILUS) => 10,
            () if features.contains(SERVER_NAUTILUS) => 9,
            () if features.contains(SERVER_MIMIC) => 7,
            () => 6,
        };
        envelope(out, version, 1, |out| {
            self.fsid.encode(out);
            self.epoch.encode(out);
            self.created.encode(out);
            self.modified.encode(out);
            encode_map(out, self.pools.len(), self.pools.iter(), |pool, out| pool.encode(features, out));
            encode_shared(&self.pool_names, out);
            (self.pool_max.0 as i32).encode(out);
            self.flags.encode(out);
            (self.osds.len() as u32).encode(out);
            encode_per_osd(&self.osds, out, |osd, out| osd.state.encode(out));
            encode_per_osd(&self.osds, out, |osd, out| osd.weight.encode(out));
            encode_per_osd(&self.osds, out, |osd, out| {
                encode_addrs(&osd.addrs.client, version >= 8, features, out)
            });
            encode_shared(&self.pg_temp, out);
            encode_shared(&self.primary_temp, out);
            if self.has_primary_affinity {
                encode_per_osd(&self.osds, out, |osd, out| osd.primary_affinity.encode(out));
            } else {
                0u32.encode(out);
            }
            prefixed(out, |out| self.crush.encode(features, out));
            self.erasure_code_profiles.encode(out);
            encode_shared(&self.pg_upmap, out);
            encode_shared(&self.pg_upmap_items, out);
            self.crush_version.encode(out);
            if version >= 7 {
                self.new_removed_snaps.encode(out);
                self.new_purged_snaps.encode(out);
            }
            if version >= 9 {
                self.last_up_change.encode(out);
                self.last_in_change.encode(out);
            }
            if version >= 10 {
                encode_shared(&self.pg_upmap_primaries, out);
            }
        });
    }

    fn encode_osd_part(&self, features: Features, out: &mut Vec<u8>) {
        let version = match () {
            () if self.allow_crimson => 12,
            () if !self.range_blocklist.is_empty() => 11,
            () if self.stretch.enabled => 10,
            () if features.contains(SERVER_NAUTILUS) => 9,
            () if features.contains(SERVER_MIMIC) => 6,
            () => 5,
        };
        envelope(out, version, 1, |out| {
            encode_per_osd(&self.osds, out, |osd, out| {
                encode_addrs(&osd.addrs.heartbeat_back, version >= 7, features, out)
            });
            encode_per_osd(&self.osds, out, |osd, out| osd.info.encode(out));
            encode_blocklist(self.blocklist.len(), self.blocklist.iter(), features, out);
            encode_per_osd(&self.osds, out, |osd, out| {
                encode_addrs(&osd.addrs.cluster, version >= 7, features, out)
            });
            self.cluster_snapshot_epoch.encode(out);
            self.cluster_snapshot.encode(out);
            encode_per_osd(&self.osds, out, |osd, out| osd.fsid.encode(out));
            encode_per_osd(&self.osds, out, |osd, out| osd.xinfo.encode(features, out));
            encode_per_osd(&self.osds, out, |osd, out| {
                encode_addrs(&osd.addrs.heartbeat_front, version >= 7, features, out)
            });
            self.nearfull_ratio.encode(out);
            self.full_ratio.encode(out);
            self.backfillfull_ratio.encode(out);
            self.require_min_compat_client.encode(out);
            self.require_osd_release.encode(out);
            if version >= 6 {
                encode_shared(&self.removed_snaps_queue, out);
            }
            if version >= 9 {
                self.crush_node_flags.encode(out);
                self.device_class_flags.encode(out);
            }
            if version >= 10 {
                self.stretch.encode(out);
            }
            if version >= 11 {
                encode_blocklist(self.range_blocklist.len(), self.range_blocklist.iter(), features, out);
            }
            if version >= 12 {
                self.allow_crimson.encode(out);
            }
        });
    }
}

/// Computes the checksum over all parts. Ceph starts with all bits set and does not invert the result.
pub(crate) fn checksum_of(parts: &[&[u8]]) -> u32 {
    !parts.iter().fold(0, |crc, part| crc32c::crc32c_append(crc, part))
}

fn encode_shared<K: Encode + Ord + Clone, V: Encode + Clone>(map: &SharedMap<K, V>, out: &mut Vec<u8>) {
    encode_map(out, map.len(), map.iter(), |value, out| value.encode(out));
}

fn encode_per_osd(osds: &SharedList<Osd>, out: &mut Vec<u8>, mut part: impl FnMut(&Osd, &mut Vec<u8>)) {
    (osds.len() as u32).encode(out);
    osds.iter().for_each(|osd| part(osd, out));
}

impl Encode for OsdMap {
    /// Appends the canonical encoding, see [`OsdMap::encode_features`].
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.to_bytes_for(self.encode_features()));
    }
}

impl Decode for OsdMap {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut whole = input.clone();
        let map = input.envelope("OSDMap", 8, |version, input| {
            if version < 7 {
                return Err(DecodeError::Invalid { what: "OSDMap version", value: version.into() });
            }
            let mut map = Self::default();
            let osds =
                input.envelope("OSDMap for clients", 10, |v, input| map.decode_client_part(v, input))?;
            input.envelope("OSDMap for OSDs", 12, |v, input| map.decode_osd_part(v, osds, input))?;
            Ok((map, u32::decode(input)?, input.remaining()))
        });
        let (map, crc, left) = map?;
        let covered = whole.remaining() - input.remaining() - left - 4;
        if checksum_of(&[whole.take(covered)?]) != crc {
            return Err(DecodeError::Checksum { what: "OSDMap" });
        }
        Ok(map)
    }
    const SIZE_MIN: usize = 300;
}

impl OsdMap {
    /// Decodes the client part, and returns the partly filled OSD entries.
    fn decode_client_part(&mut self, version: u8, input: &mut Reader<'_>) -> Result<Vec<Osd>, DecodeError> {
        if version < 6 {
            return Err(DecodeError::Invalid { what: "OSDMap version for clients", value: version.into() });
        }
        self.fsid = Decode::decode(input)?;
        self.epoch = Decode::decode(input)?;
        self.created = Decode::decode(input)?;
        self.modified = Decode::decode(input)?;
        self.pools = decode_shared(input, |input| Decode::decode(input).map(Arc::new))?;
        self.pool_names = decode_shared(input, Decode::decode)?;
        self.pool_max = PoolId(i32::decode(input)?.into());
        self.flags = Decode::decode(input)?;
        let max_osd = u32::decode(input)?;
        if max_osd > MAX_OSD_LIMIT {
            return Err(DecodeError::Invalid { what: "max_osd", value: max_osd.into() });
        }
        if u64::from(max_osd) * OSD_SIZE_MIN > input.remaining() as u64 {
            return Err(DecodeError::TooMany { count: max_osd.into(), left: input.remaining() });
        }
        let mut osds = vec![Osd::default(); max_osd as usize];
        let mut client = Vec::new();
        decode_per_osd(&mut osds, input, |osd, value| osd.state = value)?;
        decode_per_osd(&mut osds, input, |osd, value| osd.weight = value)?;
        decode_per_osd(&mut osds, input, |_, value: AddrVec| client.push(value))?;
        for (osd, client) in osds.iter_mut().zip(client) {
            if !client.0.is_empty() {
                osd.addrs = Arc::new(OsdAddrs { client, ..OsdAddrs::default() });
            }
        }
        self.pg_temp = decode_shared(input, decode_list)?;
        self.primary_temp = decode_shared(input, Decode::decode)?;
        self.has_primary_affinity = input.clone().count(4)? > 0;
        if self.has_primary_affinity {
            decode_per_osd(&mut osds, input, |osd, value: FixedWeight| osd.primary_affinity = value)?;
        } else {
            u32::decode(input)?;
        }
        self.crush = Arc::new(input.contained::<CrushMap>()?);
        self.erasure_code_profiles = Arc::new(Decode::decode(input)?);
        self.pg_upmap = decode_shared(input, decode_list)?;
        self.pg_upmap_items = decode_shared(input, decode_list)?;
        self.crush_version = Decode::decode(input)?;
        if version >= 7 {
            self.new_removed_snaps = Arc::new(Decode::decode(input)?);
            self.new_purged_snaps = Arc::new(Decode::decode(input)?);
        }
        if version >= 9 {
            self.last_up_change = Decode::decode(input)?;
            self.last_in_change = Decode::decode(input)?;
        }
        if version >= 10 {
            self.pg_upmap_primaries = decode_shared(input, Decode::decode)?;
        }
        Ok(osds)
    }

    fn decode_osd_part(
        &mut self,
        version: u8,
        mut osds: Vec<Osd>,
        input: &mut Reader<'_>,
    ) -> Result<(), DecodeError> {
        if version < 5 {
            return Err(DecodeError::Invalid { what: "OSDMap version for OSDs", value: version.into() });
        }
        decode_per_osd(&mut osds, input, |osd, value| {
            set_addrs(osd, value, |addrs| &mut addrs.heartbeat_back)
        })?;
        decode_per_osd(&mut osds, input, |osd, value| osd.info = value)?;
        self.blocklist = decode_shared(input, Decode::decode)?;
        decode_per_osd(&mut osds, input, |osd, value| set_addrs(osd, value, |addrs| &mut addrs.cluster))?;
        self.cluster_snapshot_epoch = Decode::decode(input)?;
        self.cluster_snapshot = Decode::decode(input)?;
        decode_per_osd(&mut osds, input, |osd, value| osd.fsid = value)?;
        decode_per_osd(&mut osds, input, |osd, value: OsdXinfo| osd.xinfo = value)?;
        decode_per_osd(&mut osds, input, |osd, value| {
            set_addrs(osd, value, |addrs| &mut addrs.heartbeat_front)
        })?;
        self.osds = osds.into_iter().collect();
        self.nearfull_ratio = Decode::decode(input)?;
        self.full_ratio = Decode::decode(input)?;
        self.backfillfull_ratio = Decode::decode(input)?;
        self.require_min_compat_client = Decode::decode(input)?;
        self.require_osd_release = Decode::decode(input)?;
        if version >= 6 {
            self.removed_snaps_queue = decode_shared(input, Decode::decode)?;
        }
        if version >= 8 {
            self.crush_node_flags = Arc::new(Decode::decode(input)?);
        }
        if version >= 9 {
            self.device_class_flags = Arc::new(Decode::decode(input)?);
        }
        if version >= 10 {
            self.stretch = Decode::decode(input)?;
        }
        if version >= 11 {
            self.range_blocklist = decode_shared(input, Decode::decode)?;
        }
        if version >= 12 {
            self.allow_crimson = Decode::decode(input)?;
        }
        Ok(())
    }
}

fn decode_shared<K: Decode + Ord + Clone, V: Clone>(
    input: &mut Reader<'_>,
    mut value: impl FnMut(&mut Reader<'_>) -> Result<V, DecodeError>,
) -> Result<SharedMap<K, V>, DecodeError> {
    let mut map = SharedMap::default();
    for _ in 0..input.count(K::SIZE_MIN)? {
        map.insert(K::decode(input)?, value(input)?);
    }
    Ok(map)
}

fn decode_list<T: Decode>(input: &mut Reader<'_>) -> Result<Arc<[T]>, DecodeError> {
    Vec::<T>::decode(input).map(Into::into)
}

/// Decodes a list that has one value per OSD.
fn decode_per_osd<T: Decode>(
    osds: &mut [Osd],
    input: &mut Reader<'_>,
    mut set: impl FnMut(&mut Osd, T),
) -> Result<(), DecodeError> {
    let count = u32::decode(input)?;
    if count as usize != osds.len() {
        return Err(DecodeError::Invalid { what: "length of a list of OSDs", value: count.into() });
    }
    for osd in osds {
        set(osd, T::decode(input)?);
    }
    Ok(())
}

/// Sets an OSD's addresses unless they are empty, so that unused IDs keep sharing one empty value.
fn set_addrs(osd: &mut Osd, value: AddrVec, which: impl FnOnce(&mut OsdAddrs) -> &mut AddrVec) {
    if !value.0.is_empty() {
        *which(Arc::make_mut(&mut osd.addrs)) = value;
    }
}

#[cfg(test)]
mod tests {
    use mon_types::release::ReleaseNumber;

    use super::*;

    #[test]
    fn early_reef_stores_its_own_encoding_of_a_quincy_map() {
        let map = OsdMap { require_osd_release: ReleaseNumber(17), ..OsdMap::default() };
        let early = map.to_bytes_with(features::of_release(ReleaseNumber(18)));
        // The version of the client part follows the outer header.
        assert_eq!((early[6], map.to_bytes()[6]), (10, 9));
        let read = OsdMap::from_bytes(&early).unwrap();
        assert!(read.matches_stored(&early) && read.matches_stored(&map.to_bytes()));
        let other = OsdMap { full_ratio: 0.5, ..read };
        assert!(!other.matches_stored(&early) && !other.matches_stored(&map.to_bytes()));
    }
}
