//! Which features decide how a map is written.
//!
//! Daemons compare checksums of maps that each of them wrote for itself, so all must write alike: with the features
//! that the release required of OSDs implies, whatever their own release could do. Peers with fewer get maps that are
//! written for them.

use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::release::ReleaseNumber;

const INCARNATION_2: u64 = 1 << 57;
const INCARNATION_3: u64 = 1 << 57 | 1 << 28;

/// 13.
pub const SERVER_MIMIC: Features = Features(INCARNATION_2 | 1 << 28);
/// 14.
pub const SERVER_NAUTILUS: Features = Features(INCARNATION_3 | 1 << 2);
/// 15.
pub const SERVER_OCTOPUS: Features = Features(INCARNATION_3 | 1 << 16);
/// 18.
pub const SERVER_REEF: Features = Features::SERVER_REEF;

/// Every feature that any part of a map is written by.
pub const SIGNIFICANT: Features = Features(0x0f04_0880_9021_2a04);

/// What maps are written with once OSDs have to be of a release.
#[must_use]
pub fn of_release(required: ReleaseNumber) -> Features {
    let later = [(14, 1 << 2), (15, 1 << 16), (18, 1 << 31), (20, 1 << 50)];
    later
        .into_iter()
        .filter(|(release, _)| required.0 < *release)
        .fold(SIGNIFICANT, |features, (_, bit)| features.without(Features(bit)))
}

/// Writes a map whose values are written by features.
pub(crate) fn encode_map<'a, K: Encode + 'a, V: 'a>(
    out: &mut Vec<u8>,
    len: usize,
    entries: impl Iterator<Item = (&'a K, &'a V)>,
    mut value: impl FnMut(&V, &mut Vec<u8>),
) {
    (len as u32).encode(out);
    for (k, v) in entries {
        k.encode(out);
        value(v, out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stock_monitors_write_with_these() {
        let masks = [(16, 0x0f00_0880_1021_2a04), (18, 0x0f00_0880_9021_2a04), (20, 0x0f04_0880_9021_2a04)];
        for (release, mask) in masks {
            assert_eq!(of_release(ReleaseNumber(release)), Features(mask), "{release}");
        }
        assert_eq!(of_release(ReleaseNumber(19)), of_release(ReleaseNumber(18)));
        assert!(!of_release(ReleaseNumber(14)).contains(SERVER_OCTOPUS));
    }
}
