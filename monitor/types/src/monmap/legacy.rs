//! The monmap of clients and monitors that predate Nautilus. They know one address per monitor.
//!
//! ```text
//! no MONNAMES (Linux before 5.11): u16 1 | fsid | u32 epoch | vec<u8 1, i64 rank, addr> | utime changed, created
//! no MONENC:                       u16 2 | fsid | u32 epoch | map<string, addr> | utime changed, created
//! no SERVER_NAUTILUS:              ENCODE(5,3){ as version 2 | mon_feature_t persistent, optional
//!                                  | map<string, ENCODE(2,1){ mon_info_t with one address }> }
//! ```
//! Monitors also stored versions 3 and 4, which end before the features and before the last map.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{MonInfo, MonMap};
use crate::addr::{AddrType, AddrVec, EntityAddr};
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::entity::EntityType;
use crate::features::Features;
use crate::release::ReleaseNumber;

impl MonMap {
    /// Returns the newest encoding that a client with these features can decode.
    #[must_use]
    pub fn to_bytes_for(&self, reader: Features) -> Bytes {
        let mut out = Vec::new();
        if !reader.contains(Features::MONNAMES) {
            1u16.encode(&mut out);
            self.encode_by_rank(reader, &mut out);
        } else if !reader.contains(Features::MONENC) {
            2u16.encode(&mut out);
            self.encode_by_name(reader, &mut out);
        } else if !reader.contains(Features::SERVER_NAUTILUS | Features::MSG_ADDR2) {
            envelope(&mut out, 5, 3, |out| self.encode_luminous(reader, out));
        } else {
            self.encode(&mut out);
        }
        out.into()
    }

    fn encode_by_rank(&self, reader: Features, out: &mut Vec<u8>) {
        (self.fsid, self.epoch).encode(out);
        (self.by_rank().count() as u32).encode(out);
        for (rank, info) in self.by_rank() {
            (EntityType::Mon as u8, i64::from(rank.0)).encode(out);
            info.addrs.encode_single_for(reader, out);
        }
        (self.changed, self.created).encode(out);
    }

    fn encode_by_name(&self, reader: Features, out: &mut Vec<u8>) {
        (self.fsid, self.epoch).encode(out);
        (self.mons.len() as u32).encode(out);
        for (name, info) in &self.mons {
            name.encode(out);
            info.single_addr().encode_for(reader, out);
        }
        (self.changed, self.created).encode(out);
    }

    fn encode_luminous(&self, reader: Features, out: &mut Vec<u8>) {
        self.encode_by_name(reader, out);
        (self.persistent_features, self.optional_features).encode(out);
        (self.mons.len() as u32).encode(out);
        for (name, info) in &self.mons {
            name.encode(out);
            // ceph-mon appends the fields of later versions too; these clients skip them.
            envelope(out, 2, 1, |out| {
                info.name.encode(out);
                info.single_addr().encode_for(reader, out);
                (info.priority, info.weight).encode(out);
                info.crush_location.encode(out);
                info.time_added.iter().for_each(|time| time.encode(out));
            });
        }
    }
}

impl MonMap {
    /// Decodes the fields of versions 2 to 5.
    pub(super) fn decode_legacy(version: u8, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut map = Self { fsid: Decode::decode(input)?, epoch: Decode::decode(input)?, ..Self::default() };
        let addrs: BTreeMap<String, EntityAddr> = Decode::decode(input)?;
        map.changed = Decode::decode(input)?;
        map.created = Decode::decode(input)?;
        if version >= 4 {
            map.persistent_features = Decode::decode(input)?;
            map.optional_features = Decode::decode(input)?;
        }
        if version >= 5 {
            map.mons = Decode::decode(input)?;
        } else {
            for (name, addr) in addrs {
                map.mons.insert(name.clone(), MonInfo::new(name, AddrVec([addr].into())));
            }
        }
        // Bits 0 to 2 are the features of Kraken (11), Luminous and Mimic.
        let newest = (0..3_u8).rfind(|bit| map.persistent_features.0 & (1_u64 << *bit) != 0);
        map.min_mon_release = ReleaseNumber(newest.map_or(0, |bit| 11 + bit));
        map.rank_by_address();
        if !map.is_consistent() {
            return Err(DecodeError::Invalid { what: "MonMap ranks", value: map.ranks.len() as u64 });
        }
        Ok(map)
    }
}

impl MonInfo {
    /// A monitor without msgr1 is listed with its first address, because librados needs distinct addresses.
    fn single_addr(&self) -> EntityAddr {
        let first = || self.addrs.0.first().copied().unwrap_or_default();
        EntityAddr { kind: AddrType::Legacy, ..self.addrs.legacy().unwrap_or_else(first) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::features::MonFeatures;
    use crate::id::MapEpoch;

    #[test]
    fn maps_that_were_stored_before_nautilus_decode() {
        let mut map = MonMap { epoch: MapEpoch(3), ..MonMap::default() };
        for (name, addr) in [("a", "v1:10.0.0.9:6789"), ("b", "v1:10.0.0.5:6789")] {
            map.mons.insert(name.into(), MonInfo::new(name, addr.parse().unwrap()));
        }
        map.ranks = vec!["b".into(), "a".into()];
        let argonaut = map.to_bytes_for(Features::MONNAMES);
        assert_eq!(MonMap::from_bytes(&argonaut).unwrap(), map);
        let mut jewel = Vec::new();
        envelope(&mut jewel, 3, 3, |out| out.extend_from_slice(&argonaut[2..]));
        assert_eq!(MonMap::from_bytes(&jewel).unwrap(), map);

        map.persistent_features = MonFeatures(0b11);
        let luminous = map.to_bytes_for(Features::MONNAMES | Features::MONENC | Features::MSG_ADDR2);
        let read = MonMap::from_bytes(&luminous).unwrap();
        assert_eq!((read.min_mon_release, &read.ranks), (ReleaseNumber(12), &map.ranks));
        assert_eq!(read.mons["a"].addrs, map.mons["a"].addrs);
    }
}
