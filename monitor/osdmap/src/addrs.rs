//! Address encodings for peers of any release.

use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::time::UTime;

use crate::blocklist::BlocklistKey;

/// Appends an OSD's addresses. Parts of a map with a version from before Nautilus have no vectors, only the msgr1 address.
pub(crate) fn encode_addrs(addrs: &AddrVec, has_vectors: bool, features: Features, out: &mut Vec<u8>) {
    if has_vectors { addrs.encode_for(features, out) } else { addrs.encode_single_for(features, out) }
}

/// Encodes a blocklist, in the order of `entries`.
pub(crate) fn encode_blocklist<'a>(
    len: usize,
    entries: impl Iterator<Item = (&'a BlocklistKey, &'a UTime)>,
    features: Features,
    out: &mut Vec<u8>,
) {
    (len as u32).encode(out);
    for (addr, until) in entries {
        addr.0.encode_for(features, out);
        until.encode(out);
    }
}
