//! The encoding of a CRUSH map. Fields were appended over the years, so an old map simply ends earlier. Peers older
//! than Squid do not get the last part.
//!
//! ```text
//! u32 magic | i32 slots | u32 rules | i32 max_devices | slots * {u32 alg, 0 for none | bucket}
//! rules * {u32 present | rule} | types | names | rule names: map<i32, string> each
//! u32 choose_local_tries, choose_local_fallback_tries, choose_total_tries | u32 chooseleaf_descend_once
//! u8 chooseleaf_vary_r | u8 straw_calc_version | u32 allowed_bucket_algs | u8 chooseleaf_stable
//! map<i32, i32> item classes | map<i32, string> class names | map<i32, map<i32, i32>> shadows
//! map<i64, choose_args>
//! u32 msr_descents | u32 msr_collision_tries
//! ```

use mon_types::encode::{Decode, DecodeError, Encode, Reader};
use mon_types::features::Features;

use super::bucket::Bucket;
use super::rule::Rule;
use super::tunables::Tunables;
use super::{CrushMap, slot};

const MAGIC: u32 = 0x0001_0000;
/// The `CRUSH_MSR` feature: bit 38 in its second incarnation, which bit 57 marks.
const MSR: Features = Features(1 << 57 | 1 << 38);

impl CrushMap {
    /// Appends the encoding for a peer with these features.
    pub fn encode(&self, features: Features, out: &mut Vec<u8>) {
        MAGIC.encode(out);
        (self.buckets.len() as u32).encode(out);
        (self.rules.len() as u32).encode(out);
        self.max_devices.encode(out);
        for bucket in &self.buckets {
            bucket.as_ref().map_or(0, |bucket| bucket.alg() as u32).encode(out);
            bucket.iter().for_each(|bucket| bucket.encode(out));
        }
        for (id, rule) in self.rules.iter().enumerate() {
            u32::from(rule.is_some()).encode(out);
            rule.iter().for_each(|rule| rule.encode(id, features, out));
        }
        self.types.encode(out);
        self.names.encode(out);
        self.rule_names.encode(out);

        let tunables = &self.tunables;
        tunables.choose_local_tries.encode(out);
        tunables.choose_local_fallback_tries.encode(out);
        tunables.choose_total_tries.encode(out);
        tunables.chooseleaf_descend_once.encode(out);
        tunables.chooseleaf_vary_r.encode(out);
        tunables.straw_calc_version.encode(out);
        tunables.allowed_bucket_algs.encode(out);
        tunables.chooseleaf_stable.encode(out);

        self.item_classes.encode(out);
        self.class_names.encode(out);
        self.shadows.encode(out);
        self.choose_args.encode(out);
        if features.contains(MSR) {
            tunables.msr_descents.encode(out);
            tunables.msr_collision_tries.encode(out);
        }
    }

    /// Returns the encoding for a peer with these features.
    #[must_use]
    pub fn to_bytes(&self, features: Features) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode(features, &mut out);
        out
    }
}

impl Decode for CrushMap {
    /// Decodes a map up to the end of the input, and rejects one whose hierarchy cannot be traversed.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let magic = u32::decode(input)?;
        if magic != MAGIC {
            return Err(DecodeError::Invalid { what: "magic number of a CRUSH map", value: magic.into() });
        }
        let [slots, rules, max_devices] = [(); 3].map(|()| u32::decode(input));
        let (slots, rules, max_devices) = (slots?, rules?, max_devices? as i32);
        let left = input.remaining();
        if (u64::from(slots) + u64::from(rules)) * 4 > left as u64 {
            return Err(DecodeError::TooMany { count: u64::from(slots) + u64::from(rules), left });
        }
        let buckets = (0..slots as usize).map(|at| decode_bucket(at, input)).collect::<Result<_, _>>()?;
        let rules = (0..rules as usize).map(|id| decode_rule(id, input)).collect::<Result<_, _>>()?;
        let [types, names, rule_names] = [(); 3].map(|()| Decode::decode(input));
        let mut map = Self {
            buckets,
            rules,
            max_devices,
            types: types?,
            names: names?,
            rule_names: rule_names?,
            tunables: Tunables::ARGONAUT,
            ..Self::default()
        };
        decode_later_parts(&mut map, input)?;
        map.validate_and_normalize()?;
        Ok(map)
    }
}

/// Decodes the fields that later releases appended. The map may end before any of them.
fn decode_later_parts(map: &mut CrushMap, input: &mut Reader<'_>) -> Result<(), DecodeError> {
    let tunables = &mut map.tunables;
    if input.remaining() > 0 {
        tunables.choose_local_tries = u32::decode(input)?;
        tunables.choose_local_fallback_tries = u32::decode(input)?;
        tunables.choose_total_tries = u32::decode(input)?;
    }
    if input.remaining() > 0 {
        tunables.chooseleaf_descend_once = u32::decode(input)?;
    }
    if input.remaining() > 0 {
        tunables.chooseleaf_vary_r = u8::decode(input)?;
    }
    if input.remaining() > 0 {
        tunables.straw_calc_version = u8::decode(input)?;
    }
    if input.remaining() > 0 {
        tunables.allowed_bucket_algs = u32::decode(input)?;
    }
    if input.remaining() > 0 {
        tunables.chooseleaf_stable = u8::decode(input)?;
    }
    if input.remaining() > 0 {
        map.item_classes = Decode::decode(input)?;
        map.class_names = Decode::decode(input)?;
        map.shadows = Decode::decode(input)?;
    }
    if input.remaining() > 0 {
        map.choose_args = Decode::decode(input)?;
    }
    // Up to Reef, ceph-mon ignores what follows, and stores the file of `osd setcrushmap` whole in the incremental.
    if input.remaining() >= 8 {
        tunables.msr_descents = u32::decode(input)?;
        tunables.msr_collision_tries = u32::decode(input)?;
    }
    Ok(())
}

/// Decodes a slot. The algorithm is encoded twice: before the bucket, where 0 means an empty slot, and inside it.
fn decode_bucket(at: usize, input: &mut Reader<'_>) -> Result<Option<Bucket>, DecodeError> {
    let alg = u32::decode(input)?;
    if alg == 0 {
        return Ok(None);
    }
    let bucket = Bucket::decode(input)?;
    if bucket.alg() as u32 != alg {
        return Err(DecodeError::Invalid { what: "algorithm before a CRUSH bucket", value: alg.into() });
    }
    if slot(bucket.id) != Some(at) {
        return Err(DecodeError::Invalid {
            what: "id of a CRUSH bucket in the slot of another",
            value: bucket.id as u64,
        });
    }
    Ok(Some(bucket))
}

fn decode_rule(id: usize, input: &mut Reader<'_>) -> Result<Option<Rule>, DecodeError> {
    (u32::decode(input)? != 0).then(|| Rule::decode(id, input)).transpose()
}
