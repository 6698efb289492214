//! Addresses: `entity_addr_t` (the form with `MSG_ADDR2`) and `entity_addrvec_t`.
//!
//! ```text
//! entity_addr_t:    u8 marker 1 | ENCODE(1,1){ u32 type, u32 nonce, u32 n, sockaddr[n] }
//! sockaddr:         le16 family | be16 port | IPv4: 4 B, 8 B zero | IPv6: be32 flow, 16 B, u32 scope
//! entity_addrvec_t: u8 marker 2 | u32 n | n * entity_addr_t
//! ```

mod text;

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;

pub use self::text::AddrText;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};

mod legacy;

/// The messenger protocol of an address.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AddrType {
    /// No address.
    #[default]
    None,
    /// msgr1.
    Legacy,
    /// msgr2.
    Msgr2,
    /// Any protocol. Clients use this type for their own address.
    Any,
    /// A CIDR range (a blocklist entry).
    Cidr,
}

/// One address of an entity.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntityAddr {
    /// The protocol.
    pub kind: AddrType,
    /// Distinguishes processes that reuse an address. 0 for monitors.
    pub nonce: u32,
    /// The IP and port, or `None` for a blank address.
    pub socket: Option<SocketAddr>,
}

/// All addresses of an entity. Monitors have one msgr2 address and optionally a legacy one. The monitor identifies
/// peers by them everywhere, so clones share one allocation.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AddrVec(pub Arc<[EntityAddr]>);

impl AddrType {
    /// Ceph does not check the type, so an unknown one may be stored.
    fn from_wire(raw: u32) -> Self {
        match raw {
            1 => Self::Legacy,
            2 => Self::Msgr2,
            3 => Self::Any,
            4 => Self::Cidr,
            _ => Self::None,
        }
    }

    fn prefix(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Legacy => "v1",
            Self::Msgr2 => "v2",
            Self::Any => "any",
            Self::Cidr => "cidr",
        }
    }
}

impl EntityAddr {
    /// Creates a msgr2 address with nonce 0, as monitors have.
    #[must_use]
    pub fn msgr2(socket: SocketAddr) -> Self {
        Self { kind: AddrType::Msgr2, nonce: 0, socket: Some(socket) }
    }
}

impl AddrVec {
    /// Creates a vector of one msgr2 address.
    #[must_use]
    pub fn msgr2(socket: SocketAddr) -> Self {
        Self([EntityAddr::msgr2(socket)].into())
    }

    /// Creates a monitor's msgr2 and msgr1 addresses at the default ports.
    #[must_use]
    pub fn at_default_ports(ip: IpAddr) -> Self {
        let at = |kind, port| EntityAddr { kind, nonce: 0, socket: Some((ip, port).into()) };
        Self([at(AddrType::Msgr2, PORT_MSGR2), at(AddrType::Legacy, PORT_LEGACY)].into())
    }

    /// Returns the socket address of the first msgr2 address.
    #[must_use]
    pub fn msgr2_socket(&self) -> Option<SocketAddr> {
        self.0.iter().find(|a| a.kind == AddrType::Msgr2).and_then(|a| a.socket)
    }

    /// Returns whether the vector is empty or has only blank addresses.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        self.0.iter().all(|a| a.socket.is_none_or(|s| s.ip().is_unspecified() && s.port() == 0))
    }
}

impl fmt::Display for EntityAddr {
    /// Formats as Ceph does: `v2:127.0.0.1:3300/0`. Client addresses, of type `any`, have no prefix.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.socket {
            Some(socket) if self.kind == AddrType::Any => write!(f, "{socket}/{}", self.nonce),
            Some(socket) => write!(f, "{}:{}/{}", self.kind.prefix(), socket, self.nonce),
            None => f.write_str("-"),
        }
    }
}

impl fmt::Debug for EntityAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for AddrVec {
    /// Formats a single address bare, and several in brackets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.0 {
            [] => f.write_str("-"),
            [one] => one.fmt(f),
            many => {
                for (i, addr) in many.iter().enumerate() {
                    write!(f, "{}{addr}", if i == 0 { '[' } else { ',' })?;
                }
                f.write_str("]")
            }
        }
    }
}

/// The error for an invalid address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not an address: use IP:PORT, v2:IP:PORT or [v2:IP:PORT,v1:IP:PORT]")]
pub struct BadAddr(pub String);

/// The port that monitors listen on with msgr2.
pub const PORT_MSGR2: u16 = 3300;
/// The port that monitors listen on with msgr1.
pub const PORT_LEGACY: u16 = 6789;

impl FromStr for EntityAddr {
    type Err = BadAddr;

    /// Parses `v2:IP:PORT` with an optional `/NONCE`. As in Ceph, a bare `IP:PORT` is msgr1 at port 6789 and msgr2
    /// otherwise.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match AddrText::scan(text) {
            Some((addr, "")) if addr.has_port => Ok(addr.typed_by_port()),
            Some(_) | None => Err(BadAddr(text.into())),
        }
    }
}

impl FromStr for AddrVec {
    type Err = BadAddr;

    /// Parses one address, several in brackets, or a bare IP, which means both default ports.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let list = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Ok(ip) = list.unwrap_or(text).parse::<IpAddr>() {
            return Ok(Self::at_default_ports(ip));
        }
        match list {
            Some(list) if list.starts_with('v') => {
                list.split(',').map(|addr| addr.trim().parse()).collect::<Result<_, _>>().map(Self)
            }
            _ => Ok(Self([text.parse()?].into())),
        }
    }
}

const FAMILY_IPV4: u16 = 2;
const FAMILY_IPV6: u16 = 10;

impl Encode for EntityAddr {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(1);
        envelope(out, 1, 1, |out| {
            (self.kind as u32).encode(out);
            self.nonce.encode(out);
            match self.socket {
                // Ceph writes the whole union, which has an IPv6 address's size.
                None => [0u8; 28][..].encode(out),
                Some(SocketAddr::V4(v4)) => {
                    16u32.encode(out);
                    FAMILY_IPV4.encode(out);
                    out.extend_from_slice(&v4.port().to_be_bytes());
                    out.extend_from_slice(&v4.ip().octets());
                    out.extend_from_slice(&[0; 8]);
                }
                Some(SocketAddr::V6(v6)) => {
                    28u32.encode(out);
                    FAMILY_IPV6.encode(out);
                    out.extend_from_slice(&v6.port().to_be_bytes());
                    out.extend_from_slice(&v6.flowinfo().to_be_bytes());
                    out.extend_from_slice(&v6.ip().octets());
                    v6.scope_id().encode(out);
                }
            }
        });
    }
}

impl Decode for EntityAddr {
    /// Also accepts the encoding without `MSG_ADDR2` (marker 0).
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(&mut input.clone())? {
            0 => {
                let addr = Self::decode_legacy(input)?;
                return Ok(if addr.socket.is_some() { addr } else { Self { kind: AddrType::None, ..addr } });
            }
            1 => input.take(1)?,
            marker => {
                return Err(DecodeError::Invalid { what: "entity_addr_t marker", value: marker.into() });
            }
        };
        input.envelope("entity_addr_t", 1, |_, input| {
            let kind = AddrType::from_wire(u32::decode(input)?);
            Ok(Self { kind, nonce: u32::decode(input)?, socket: decode_sockaddr(input.slice()?)? })
        })
    }
    const SIZE_MIN: usize = 19;
}

/// Decodes a sockaddr, whose missing bytes are zero. Family 0 is a blank address, which Ceph daemons send before they
/// know their own. An unknown family is blank too: ceph-mon stores it, for example the number that FreeBSD has for IPv6.
fn decode_sockaddr(bytes: &[u8]) -> Result<Option<SocketAddr>, DecodeError> {
    let mut padded = [0; 28];
    let length = bytes.len().min(padded.len());
    padded[..length].copy_from_slice(&bytes[..length]);
    let mut input = Reader::new(&padded);
    let family = u16::decode(&mut input)?;
    let port = u16::from_be_bytes(input.array()?);
    match family {
        FAMILY_IPV4 => Ok(Some((IpAddr::V4(Ipv4Addr::from(input.array::<4>()?)), port).into())),
        FAMILY_IPV6 => {
            let flow = u32::from_be_bytes(input.array()?);
            let ip = Ipv6Addr::from(input.array::<16>()?);
            let scope = u32::decode(&mut input)?;
            Ok(Some(std::net::SocketAddrV6::new(ip, port, flow, scope).into()))
        }
        _ => Ok(None),
    }
}

impl Encode for AddrVec {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(2);
        self.0.encode(out);
    }
}

impl AddrVec {
    /// Validates and skips what [`AddrVec::decode`] would decode.
    pub(crate) fn skip_encoded(input: &mut Reader<'_>) -> Result<(), DecodeError> {
        if input.clone().array()? != [2] {
            return Self::decode(input).map(drop);
        }
        u8::decode(input)?;
        (0..input.count(EntityAddr::SIZE_MIN)?).try_for_each(|_| EntityAddr::decode(input).map(drop))
    }
}

impl Decode for AddrVec {
    /// Also accepts the older form of the field: a single address (marker 0 or 1).
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let marker = input.clone().array::<1>()?[0];
        match marker {
            0 | 1 => Ok(Self([EntityAddr::decode(input)?].into())),
            2 => {
                u8::decode(input)?;
                // Most vectors have one address, which needs no intermediate `Vec`.
                if u32::decode(&mut input.clone())? == 1 {
                    return Ok(Self([<(u32, EntityAddr)>::decode(input)?.1].into()));
                }
                Ok(Self(Vec::decode(input)?.into()))
            }
            other => Err(DecodeError::Invalid { what: "entity_addrvec_t marker", value: other.into() }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_parse_as_in_ceph() {
        let cases = [
            ("v2:127.0.0.1:23200/0", "v2:127.0.0.1:23200/0"),
            ("127.0.0.1:6789", "v1:127.0.0.1:6789/0"),
            ("127.0.0.1:3301", "v2:127.0.0.1:3301/0"),
            ("10.0.0.1", "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]"),
            ("[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]", "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]"),
            ("[v2:10.0.0.1:3300]", "v2:10.0.0.1:3300/0"),
            ("[fd00::1]:3300", "v2:[fd00::1]:3300/0"),
            ("v2:[fd00::1]:3300", "v2:[fd00::1]:3300/0"),
        ];
        for (text, shown) in cases {
            assert_eq!(text.parse::<AddrVec>().map(|addrs| addrs.to_string()), Ok(shown.into()), "{text}");
        }
        for text in ["junk", "", "[]", "v2:1.2.3.4", "1.2.3.4:99999", "[v2:1.2.3.4:1"] {
            assert!(text.parse::<AddrVec>().is_err(), "{text}");
        }
    }
}
