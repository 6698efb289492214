//! The feature bits that determine how a map is encoded.
//!
//! Daemons compare the checksums of maps that each encoded itself, so all must encode alike: with the features that
//! `require_osd_release` implies, whatever their own release supports. Maps are re-encoded for peers with fewer
//! features.

use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::release::ReleaseNumber;

const INCARNATION_2: u64 = 1 << 57;
const INCARNATION_3: u64 = 1 << 57 | 1 << 28;

/// The feature of Mimic (13).
pub const SERVER_MIMIC: Features = Features(INCARNATION_2 | 1 << 28);
/// The feature of Nautilus (14).
pub const SERVER_NAUTILUS: Features = Features(INCARNATION_3 | 1 << 2);
/// The feature of Octopus (15).
pub const SERVER_OCTOPUS: Features = Features(INCARNATION_3 | 1 << 16);
/// The feature of Reef (18).
pub const SERVER_REEF: Features = Features::SERVER_REEF;

/// All features that affect the encoding of any part of a map.
pub const SIGNIFICANT: Features = Features(0x0f04_0880_9021_2a04);

/// Returns the encoding features for a value of `require_osd_release`.
#[must_use]
pub fn of_release(required: ReleaseNumber) -> Features {
    let later = [(14, 1 << 2), (15, 1 << 16), (18, 1 << 31), (20, 1 << 50)];
    later
        .into_iter()
        .filter(|(release, _)| required.0 < *release)
        .fold(SIGNIFICANT, |features, (_, bit)| features.without(Features(bit)))
}

/// Returns the release of an OSD with these features, at least Nautilus (14).
#[must_use]
pub fn osd_release(features: Features) -> ReleaseNumber {
    if !features.contains(SERVER_OCTOPUS) {
        return ReleaseNumber(14);
    }
    features.release().map_or(ReleaseNumber(15), ReleaseNumber::from)
}

/// Encodes a key-value map whose values depend on features.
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
    fn encode_features_match_ceph_mon() {
        let masks = [(16, 0x0f00_0880_1021_2a04), (18, 0x0f00_0880_9021_2a04), (20, 0x0f04_0880_9021_2a04)];
        for (release, mask) in masks {
            assert_eq!(of_release(ReleaseNumber(release)), Features(mask), "{release}");
        }
        assert_eq!(of_release(ReleaseNumber(19)), of_release(ReleaseNumber(18)));
        assert!(!of_release(ReleaseNumber(14)).contains(SERVER_OCTOPUS));
    }
}
