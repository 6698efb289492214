//! The monmap for clients that predate Nautilus. They know one address per monitor.
//!
//! ```text
//! no MONNAMES (Linux before 5.11): u16 1 | fsid | u32 epoch | vec<u8 1, i64 rank, addr> | utime changed, created
//! no MONENC:                       u16 2 | fsid | u32 epoch | map<string, addr> | utime changed, created
//! no SERVER_NAUTILUS:              ENCODE(5,3){ as version 2 | mon_feature_t persistent, optional
//!                                  | map<string, ENCODE(2,1){ mon_info_t with one address }> }
//! ```

use bytes::Bytes;

use super::{MonInfo, MonMap};
use crate::addr::{AddrType, EntityAddr};
use crate::encode::{Encode, envelope};
use crate::entity::EntityType;
use crate::features::Features;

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

impl MonInfo {
    /// A monitor without msgr1 is listed with its first address, because librados needs distinct addresses.
    fn single_addr(&self) -> EntityAddr {
        let first = || self.addrs.0.first().copied().unwrap_or_default();
        EntityAddr { kind: AddrType::Legacy, ..self.addrs.legacy().unwrap_or_else(first) }
    }
}
