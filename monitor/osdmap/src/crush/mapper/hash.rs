//! `rjenkins1`, the hash behind all CRUSH choices: Robert Jenkins' 96-bit mix, whose third word carries the result
//! from round to round.

const SEED: u32 = 1_315_423_911;
/// Padding for the rounds that have no input word left.
const X: u32 = 231_232;
const Y: u32 = 1_232;

#[inline(always)]
fn mix(mut a: u32, mut b: u32, mut c: u32) -> (u32, u32, u32) {
    for [first, second, third] in [[13, 8, 13], [12, 16, 5], [3, 10, 15]] {
        a = a.wrapping_sub(b).wrapping_sub(c) ^ (c >> first);
        b = b.wrapping_sub(c).wrapping_sub(a) ^ (a << second);
        c = c.wrapping_sub(a).wrapping_sub(b) ^ (b >> third);
    }
    (a, b, c)
}

/// Hashes two words.
#[inline]
pub(crate) fn hash2(a: u32, b: u32) -> u32 {
    let (a, b, hash) = mix(a, b, SEED ^ a ^ b);
    let (_, _, hash) = mix(X, a, hash);
    mix(b, Y, hash).2
}

/// Hashes three words. Always inlined, so that loops over it are vectorized.
#[inline(always)]
pub(super) fn hash3(a: u32, b: u32, c: u32) -> u32 {
    let (a, b, hash) = mix(a, b, SEED ^ a ^ b ^ c);
    let (c, x, hash) = mix(c, X, hash);
    let (y, _, hash) = mix(Y, a, hash);
    let (_, _, hash) = mix(b, x, hash);
    mix(y, c, hash).2
}

/// Hashes four words.
#[inline]
pub(super) fn hash4(a: u32, b: u32, c: u32, d: u32) -> u32 {
    let (a, b, hash) = mix(a, b, SEED ^ a ^ b ^ c ^ d);
    let (c, d, hash) = mix(c, d, hash);
    let (_, x, hash) = mix(a, X, hash);
    let (y, _, hash) = mix(Y, b, hash);
    let (_, _, hash) = mix(c, x, hash);
    mix(y, d, hash).2
}
