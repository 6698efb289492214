//! The encoding of a pool. Each release appended fields, and an older peer gets the version that it supports.
//!
//! ```text
//! ENCODE(v, 5): v 26 Luminous | 27 Mimic | 29 Nautilus | 30 stretched | 32 Tentacle
//! ```

use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};
use mon_types::features::Features;

use super::{AutoscaleMode, CacheMode, PeeringCrush, Pool, PoolFlags, PoolType};
use crate::features::{SERVER_MIMIC, SERVER_NAUTILUS};

const VERSION_LUMINOUS: u8 = 26;
const VERSION_MIMIC: u8 = 27;
const VERSION_NAUTILUS: u8 = 29;
const VERSION_STRETCHED: u8 = 30;
const VERSION_TENTACLE: u8 = 32;

impl Pool {
    fn version(&self, features: Features) -> u8 {
        if features.contains(Features::SERVER_TENTACLE) {
            VERSION_TENTACLE
        } else if features.contains(SERVER_NAUTILUS) {
            if self.is_stretched() { VERSION_STRETCHED } else { VERSION_NAUTILUS }
        } else if features.contains(SERVER_MIMIC) {
            VERSION_MIMIC
        } else {
            VERSION_LUMINOUS
        }
    }

    /// Appends the encoding for a peer with these features.
    pub fn encode(&self, features: Features, out: &mut Vec<u8>) {
        let version = self.version(features);
        envelope(out, version, 5, |out| {
            out.extend_from_slice(&[self.kind as u8, self.size, self.crush_rule, self.object_hash]);
            self.pg_num.encode(out);
            self.pgp_num.encode(out);
            // Localized PGs (obsolete).
            0u64.encode(out);
            self.last_change.encode(out);
            self.snap_seq.encode(out);
            self.snap_epoch.encode(out);
            self.snaps.encode(out);
            self.removed_snaps.encode(out);
            self.auid.encode(out);
            let later = PoolFlags::SELFMANAGED_SNAPS.with(PoolFlags::POOL_SNAPS).with(PoolFlags::CREATING);
            if version >= VERSION_MIMIC { self.flags } else { self.flags.without(later) }.encode(out);
            // The crash replay interval (obsolete).
            0u32.encode(out);
            self.min_size.encode(out);
            self.quota_max_bytes.encode(out);
            self.quota_max_objects.encode(out);
            self.tiers.encode(out);
            self.tier_of.encode(out);
            out.push(self.cache_mode as u8);
            self.read_tier.encode(out);
            self.write_tier.encode(out);
            self.properties.encode(out);
            self.hit_set.encode(out);
            self.hit_set_period.encode(out);
            self.hit_set_count.encode(out);
            self.stripe_width.encode(out);
            self.target_max_bytes.encode(out);
            self.target_max_objects.encode(out);
            self.cache_target_dirty_ratio.encode(out);
            self.cache_target_full_ratio.encode(out);
            self.cache_min_flush_age.encode(out);
            self.cache_min_evict_age.encode(out);
            self.erasure_code_profile.encode(out);
            self.last_force_op_resend_preluminous.encode(out);
            self.min_read_recency_for_promote.encode(out);
            self.expected_num_objects.encode(out);
            self.cache_target_dirty_high_ratio.encode(out);
            self.min_write_recency_for_promote.encode(out);
            self.use_gmt_hitset.encode(out);
            self.fast_read.encode(out);
            self.hit_set_grade_decay_rate.encode(out);
            self.hit_set_search_last_n.encode(out);
            self.options.encode(features, out);
            self.last_force_op_resend_prenautilus.encode(out);
            self.application_metadata.encode(out);
            if version >= VERSION_MIMIC {
                self.create_time.encode(out);
            }
            if version >= VERSION_NAUTILUS {
                self.encode_since_nautilus(version, out);
            }
        });
    }

    fn encode_since_nautilus(&self, version: u8, out: &mut Vec<u8>) {
        self.pg_num_target.encode(out);
        self.pgp_num_target.encode(out);
        self.pg_num_pending.encode(out);
        // Two merge epochs (obsolete).
        0u64.encode(out);
        self.last_force_op_resend.encode(out);
        out.push(self.pg_autoscale_mode as u8);
        self.last_pg_merge_meta.encode(out);
        match self.peering_crush {
            Some(peering) if version == VERSION_STRETCHED => peering.encode(out),
            peering if version > VERSION_STRETCHED => peering.encode(out),
            _ => {}
        }
        if version >= VERSION_TENTACLE {
            encode_varint(self.nonprimary_shards as u64, out);
            encode_varint((self.nonprimary_shards >> 64) as u64, out);
        }
    }
}

impl Decode for Pool {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("pg_pool_t", VERSION_TENTACLE, |version, input| {
            if version < VERSION_LUMINOUS {
                return Err(DecodeError::Invalid { what: "pg_pool_t version", value: version.into() });
            }
            let mut pool = Self {
                kind: decode_type(input)?,
                size: Decode::decode(input)?,
                crush_rule: Decode::decode(input)?,
                object_hash: Decode::decode(input)?,
                pg_num: Decode::decode(input)?,
                pgp_num: Decode::decode(input)?,
                ..Self::default()
            };
            u64::decode(input)?;
            pool.last_change = Decode::decode(input)?;
            pool.snap_seq = Decode::decode(input)?;
            pool.snap_epoch = Decode::decode(input)?;
            pool.snaps = Decode::decode(input)?;
            pool.removed_snaps = Decode::decode(input)?;
            pool.auid = Decode::decode(input)?;
            pool.flags = Decode::decode(input)?;
            u32::decode(input)?;
            pool.min_size = Decode::decode(input)?;
            pool.quota_max_bytes = Decode::decode(input)?;
            pool.quota_max_objects = Decode::decode(input)?;
            pool.tiers = Decode::decode(input)?;
            pool.tier_of = Decode::decode(input)?;
            pool.cache_mode = decode_cache_mode(input)?;
            pool.read_tier = Decode::decode(input)?;
            pool.write_tier = Decode::decode(input)?;
            pool.properties = Decode::decode(input)?;
            pool.hit_set = Decode::decode(input)?;
            pool.hit_set_period = Decode::decode(input)?;
            pool.hit_set_count = Decode::decode(input)?;
            pool.stripe_width = Decode::decode(input)?;
            pool.target_max_bytes = Decode::decode(input)?;
            pool.target_max_objects = Decode::decode(input)?;
            pool.cache_target_dirty_ratio = Decode::decode(input)?;
            pool.cache_target_full_ratio = Decode::decode(input)?;
            pool.cache_min_flush_age = Decode::decode(input)?;
            pool.cache_min_evict_age = Decode::decode(input)?;
            pool.erasure_code_profile = Decode::decode(input)?;
            pool.last_force_op_resend_preluminous = Decode::decode(input)?;
            pool.min_read_recency_for_promote = Decode::decode(input)?;
            pool.expected_num_objects = Decode::decode(input)?;
            pool.cache_target_dirty_high_ratio = Decode::decode(input)?;
            pool.min_write_recency_for_promote = Decode::decode(input)?;
            pool.use_gmt_hitset = Decode::decode(input)?;
            pool.fast_read = Decode::decode(input)?;
            pool.hit_set_grade_decay_rate = Decode::decode(input)?;
            pool.hit_set_search_last_n = Decode::decode(input)?;
            pool.options = Decode::decode(input)?;
            pool.last_force_op_resend_prenautilus = Decode::decode(input)?;
            pool.application_metadata = Decode::decode(input)?;
            if version >= VERSION_MIMIC {
                pool.create_time = Decode::decode(input)?;
            }
            if version >= VERSION_NAUTILUS {
                pool.decode_since_nautilus(version, input)?;
            } else {
                pool.pg_num_target = pool.pg_num;
                pool.pgp_num_target = pool.pgp_num;
                pool.pg_num_pending = pool.pg_num;
                pool.last_force_op_resend = pool.last_force_op_resend_prenautilus;
                pool.pg_autoscale_mode = AutoscaleMode::Warn;
            }
            Ok(pool)
        })
    }
    const SIZE_MIN: usize = 200;
}

impl Pool {
    fn decode_since_nautilus(&mut self, version: u8, input: &mut Reader<'_>) -> Result<(), DecodeError> {
        self.pg_num_target = Decode::decode(input)?;
        self.pgp_num_target = Decode::decode(input)?;
        self.pg_num_pending = Decode::decode(input)?;
        u64::decode(input)?;
        self.last_force_op_resend = Decode::decode(input)?;
        self.pg_autoscale_mode = decode_autoscale_mode(input)?;
        self.last_pg_merge_meta = Decode::decode(input)?;
        if version == VERSION_STRETCHED {
            self.peering_crush = Some(PeeringCrush::decode(input)?);
        } else if version > VERSION_STRETCHED {
            self.peering_crush = Decode::decode(input)?;
        }
        if version >= VERSION_TENTACLE {
            let low = decode_varint(input)?;
            self.nonprimary_shards = u128::from(low) | u128::from(decode_varint(input)?) << 64;
        }
        Ok(())
    }
}

fn decode_type(input: &mut Reader<'_>) -> Result<PoolType, DecodeError> {
    match u8::decode(input)? {
        1 => Ok(PoolType::Replicated),
        3 => Ok(PoolType::Erasure),
        value => Err(DecodeError::Invalid { what: "type of a pool", value: value.into() }),
    }
}

fn decode_cache_mode(input: &mut Reader<'_>) -> Result<CacheMode, DecodeError> {
    Ok(match u8::decode(input)? {
        0 => CacheMode::None,
        1 => CacheMode::Writeback,
        2 => CacheMode::Forward,
        3 => CacheMode::Readonly,
        4 => CacheMode::Readforward,
        5 => CacheMode::Readproxy,
        6 => CacheMode::Proxy,
        value => return Err(DecodeError::Invalid { what: "cache mode of a pool", value: value.into() }),
    })
}

fn decode_autoscale_mode(input: &mut Reader<'_>) -> Result<AutoscaleMode, DecodeError> {
    match u8::decode(input)? {
        0 => Ok(AutoscaleMode::Off),
        1 => Ok(AutoscaleMode::Warn),
        2 => Ok(AutoscaleMode::On),
        255 => Ok(AutoscaleMode::Unknown),
        value => Err(DecodeError::Invalid { what: "autoscale mode of a pool", value: value.into() }),
    }
}

/// Encodes seven bits per byte, lowest first. The top bit is set if more bytes follow.
fn encode_varint(mut value: u64, out: &mut Vec<u8>) {
    while value > 0x7f {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

fn decode_varint(input: &mut Reader<'_>) -> Result<u64, DecodeError> {
    let mut value = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = u8::decode(input)?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    Err(DecodeError::Invalid { what: "length of a variable-length number", value: 11 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variable_length_numbers() {
        for value in [0, 1, 0x7f, 0x80, 0x1_0000, u64::MAX] {
            let mut bytes = Vec::new();
            encode_varint(value, &mut bytes);
            assert_eq!(decode_varint(&mut Reader::new(&bytes)), Ok(value));
        }
        assert!(decode_varint(&mut Reader::new(&[0x80; 11])).is_err());
    }

    #[test]
    fn older_peers_get_the_version_they_support() {
        let stretched = PeeringCrush {
            bucket_count: 2,
            bucket_target: 2,
            bucket_barrier: 8,
            mandatory_member: 0x7fff_ffff,
        };
        let pool = Pool { flags: PoolFlags::HASHPSPOOL, peering_crush: Some(stretched), ..Pool::default() };
        let cases = [
            (0, 26),
            (1 << 57 | 1 << 28, 27),
            (crate::features::of_release(mon_types::release::ReleaseNumber(18)).0, 30),
            (u64::MAX, 32),
        ];
        for (features, version) in cases {
            let mut bytes = Vec::new();
            pool.encode(Features(features), &mut bytes);
            assert_eq!(bytes[0], version);
            let read = Pool::from_bytes(&bytes).unwrap();
            assert_eq!(read.peering_crush, (version >= 30).then_some(stretched));
            let pg_autoscale_mode = if version < 29 { AutoscaleMode::Warn } else { pool.pg_autoscale_mode };
            let expected = Pool { pg_autoscale_mode, peering_crush: read.peering_crush, ..pool.clone() };
            assert_eq!(read, expected);
        }
    }

    #[test]
    fn the_unknown_autoscale_mode_is_kept() {
        let (pool, mut bytes) =
            (Pool { pg_autoscale_mode: AutoscaleMode::Unknown, ..Pool::default() }, Vec::new());
        pool.encode(Features(u64::MAX), &mut bytes);
        assert_eq!(Pool::from_bytes(&bytes), Ok(pool));
    }
}
