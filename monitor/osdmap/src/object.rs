//! Maps an object name to its PG.

use mon_types::osd::{PgId, PoolId};
use mon_types::text::to_bytes;

use crate::placement::PoolShape;
use crate::pool::Pool;

/// The separator between namespace and name in the hashed text.
const SEPARATOR: u8 = 0o37;

/// Returns the raw PG of an object, before it is folded to the pool's `pg_num`.
#[must_use]
pub fn raw_pg(id: PoolId, namespace: &str, name: &str) -> PgId {
    let mut text = Vec::new();
    if !namespace.is_empty() {
        text.extend_from_slice(&to_bytes(namespace));
        text.push(SEPARATOR);
    }
    text.extend_from_slice(&to_bytes(name));
    PgId::new(id, rjenkins(&text))
}

/// Returns the actual PG that a raw PG belongs to.
#[must_use]
pub fn raw_pg_to_pg(raw: PgId, pool: &Pool) -> PgId {
    PgId::new(raw.pool, PoolShape::fold(raw.seed, pool.pg_num))
}

/// Robert Jenkins' hash of 1996, which is in the public domain: `ceph_str_hash_rjenkins`.
fn rjenkins(text: &[u8]) -> u32 {
    const GOLDEN_RATIO: u32 = 0x9e37_79b9;
    let word = |bytes: &[u8]| {
        bytes
            .iter()
            .enumerate()
            .fold(0u32, |word, (at, byte)| word.wrapping_add(u32::from(*byte) << (8 * at)))
    };
    let (mut a, mut b, mut c) = (GOLDEN_RATIO, GOLDEN_RATIO, 0u32);
    let mut blocks = text.chunks_exact(12);
    for block in &mut blocks {
        a = a.wrapping_add(word(&block[..4]));
        b = b.wrapping_add(word(&block[4..8]));
        c = c.wrapping_add(word(&block[8..]));
        (a, b, c) = mix(a, b, c);
    }
    let rest = blocks.remainder();
    let part = |from: usize, to: usize| rest.get(from..to.min(rest.len())).unwrap_or_default();
    c = c.wrapping_add(text.len() as u32);
    // The lowest byte of `c` has the length.
    c = c.wrapping_add(word(part(8, 11)) << 8);
    b = b.wrapping_add(word(part(4, 8)));
    a = a.wrapping_add(word(part(0, 4)));
    mix(a, b, c).2
}

fn mix(mut a: u32, mut b: u32, mut c: u32) -> (u32, u32, u32) {
    a = a.wrapping_sub(b).wrapping_sub(c) ^ (c >> 13);
    b = b.wrapping_sub(c).wrapping_sub(a) ^ (a << 8);
    c = c.wrapping_sub(a).wrapping_sub(b) ^ (b >> 13);
    a = a.wrapping_sub(b).wrapping_sub(c) ^ (c >> 12);
    b = b.wrapping_sub(c).wrapping_sub(a) ^ (a << 16);
    c = c.wrapping_sub(a).wrapping_sub(b) ^ (b >> 5);
    a = a.wrapping_sub(b).wrapping_sub(c) ^ (c >> 3);
    b = b.wrapping_sub(c).wrapping_sub(a) ^ (a << 10);
    c = c.wrapping_sub(a).wrapping_sub(b) ^ (b >> 15);
    (a, b, c)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are from `ceph osd map` on ceph-mon.
    #[test]
    fn object_names_hash_as_in_ceph() {
        let seed = |namespace: &str, name: &str| raw_pg(PoolId(1), namespace, name).seed;
        assert_eq!(seed("", "obj1"), 0x6cf8_deff);
        assert_eq!(seed("ns", "obj1"), 0x8369_d108);
        assert_eq!(seed("", ""), 0xbd49_d10d);
    }
}
