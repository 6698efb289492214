//! Addresses for peers that predate msgr2: Linux before 5.11 and Ceph before Nautilus.
//!
//! ```text
//! without MSG_ADDR2: u32 0 | u32 nonce | be16 family | be16 port | IPv4: 4 B | IPv6: be32 flow, 16 B, u32 scope
//!                    | zeros up to 136 bytes
//! ```

use std::net::SocketAddr;

use super::{AddrType, AddrVec, EntityAddr, FAMILY_IPV4, FAMILY_IPV6, decode_sockaddr};
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::features::Features;

impl EntityAddr {
    /// Length of the encoding without `MSG_ADDR2`, which msgr1 banners use too.
    pub const LEGACY_LEN: usize = 136;

    /// Appends the encoding for a reader with these features. Before Nautilus the type `any` did not exist.
    pub fn encode_for(&self, reader: Features, out: &mut Vec<u8>) {
        if !reader.contains(Features::MSG_ADDR2) {
            self.encode_legacy(out);
        } else if self.kind == AddrType::Any && !reader.contains(Features::SERVER_NAUTILUS) {
            Self { kind: AddrType::Legacy, ..*self }.encode(out);
        } else {
            self.encode(out);
        }
    }

    /// Appends the encoding without `MSG_ADDR2`, which has no type.
    pub fn encode_legacy(&self, out: &mut Vec<u8>) {
        let end = out.len() + Self::LEGACY_LEN;
        (0u32, self.nonce).encode(out);
        match self.socket {
            None => {}
            Some(SocketAddr::V4(v4)) => {
                out.extend_from_slice(&FAMILY_IPV4.to_be_bytes());
                out.extend_from_slice(&v4.port().to_be_bytes());
                out.extend_from_slice(&v4.ip().octets());
            }
            Some(SocketAddr::V6(v6)) => {
                out.extend_from_slice(&FAMILY_IPV6.to_be_bytes());
                out.extend_from_slice(&v6.port().to_be_bytes());
                out.extend_from_slice(&v6.flowinfo().to_be_bytes());
                out.extend_from_slice(&v6.ip().octets());
                v6.scope_id().encode(out);
            }
        }
        out.resize(end, 0);
    }

    /// Decodes the encoding without `MSG_ADDR2` as a msgr1 address.
    ///
    /// # Errors
    /// Too few bytes.
    pub fn decode_legacy(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (_type, nonce) = <(u32, u32)>::decode(input)?;
        let mut sockaddr = input.array::<{ Self::LEGACY_LEN - 8 }>()?;
        // The byte order of the family is the only difference from the newer encoding.
        sockaddr.swap(0, 1);
        Ok(Self { kind: AddrType::Legacy, nonce, socket: decode_sockaddr(&sockaddr)? })
    }
}

impl AddrVec {
    /// Returns the first msgr1 address.
    #[must_use]
    pub fn legacy(&self) -> Option<EntityAddr> {
        self.0.iter().find(|addr| addr.kind == AddrType::Legacy).copied()
    }

    /// Whether both belong to one process. A daemon that connects over msgr1 shows only its msgr1 address
    /// (`entity_addrvec_t::legacy_equals`).
    #[must_use]
    pub fn legacy_equals(&self, other: &Self) -> bool {
        self == other
            || (self.0.len() == 1 || other.0.len() == 1)
                && self.legacy().is_some_and(|it| other.legacy() == Some(it))
    }

    /// Appends the vector, or only the msgr1 address for a reader without `MSG_ADDR2`.
    pub fn encode_for(&self, reader: Features, out: &mut Vec<u8>) {
        if !reader.contains(Features::MSG_ADDR2) {
            return self.encode_single_for(reader, out);
        }
        (2u8, self.0.len() as u32).encode(out);
        self.0.iter().for_each(|addr| addr.encode_for(reader, out));
    }

    /// Appends the msgr1 address, or a blank one, for a field that had a single address before Nautilus.
    pub fn encode_single_for(&self, reader: Features, out: &mut Vec<u8>) {
        self.legacy().unwrap_or_default().encode_for(reader, out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn legacy_addresses_round_trip() {
        for (text, start) in [
            ("v1:10.0.0.1:6789/7", &b"\0\0\0\0\x07\0\0\0\0\x02\x1a\x85\x0a\0\0\x01"[..]),
            ("v1:[fd00::1]:6789/7", b"\0\0\0\0\x07\0\0\0\0\x0a\x1a\x85\0\0\0\0\xfd\0"),
        ] {
            let (addr, mut bytes) = (text.parse::<EntityAddr>().unwrap(), Vec::new());
            addr.encode_for(Features(0), &mut bytes);
            assert!(bytes.starts_with(start) && bytes.len() == EntityAddr::LEGACY_LEN, "{bytes:x?}");
            assert_eq!(EntityAddr::decode_legacy(&mut Reader::new(&bytes)), Ok(addr));
            assert!(EntityAddr::decode_legacy(&mut Reader::new(&bytes[..135])).is_err());
        }
    }
}
