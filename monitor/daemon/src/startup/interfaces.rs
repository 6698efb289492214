//! The addresses of this host's interfaces, in the order in which the kernel lists them.
//!
//! ```text
//! to the kernel:    nlmsghdr { u32 length, u16 type 22, u16 flags, u32 seq, u32 pid } | ifaddrmsg (8 bytes, all zero)
//! from the kernel:  nlmsghdr { type 20 } | ifaddrmsg { u8 family, u8 prefix, u8 flags, u8 scope, u32 interface }
//!                   | { u16 length, u16 type, content, padding to 4 }*      ... nlmsghdr { type 3: the end }
//! ```
//! (rtnetlink(7); numbers are in the host's byte order.)

use std::io;
use std::net::IpAddr;

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netdevice, netlink};

/// An address and the interface that has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Interface {
    pub name: String,
    pub ip: IpAddr,
}

const GET_ADDRESSES: u16 = 22;
const NEW_ADDRESS: u16 = 20;
const DONE: u16 = 3;
const ERROR: u16 = 2;
/// `NLM_F_REQUEST | NLM_F_DUMP`
const DUMP: u16 = 0x301;
const HEADER_BYTES: usize = 16;
const IFADDRMSG_BYTES: usize = 8;
const IPV4: u8 = 2;
const IPV6: u8 = 10;
/// `IFA_ADDRESS`: on a point-to-point link, the peer's address.
const ADDRESS: u16 = 1;
/// `IFA_LOCAL`: the local address. IPv6 has it only on point-to-point links.
const LOCAL: u16 = 2;

/// Lists all addresses through netlink.
pub(crate) fn all() -> io::Result<Vec<Interface>> {
    let socket =
        rustix::net::socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?;
    let mut request = Vec::with_capacity(HEADER_BYTES + IFADDRMSG_BYTES);
    request.extend_from_slice(&((HEADER_BYTES + IFADDRMSG_BYTES) as u32).to_ne_bytes());
    request.extend_from_slice(&GET_ADDRESSES.to_ne_bytes());
    request.extend_from_slice(&DUMP.to_ne_bytes());
    request.resize(HEADER_BYTES + IFADDRMSG_BYTES, 0);
    let kernel = netlink::SocketAddrNetlink::new(0, 0);
    rustix::net::sendto(&socket, &request, SendFlags::empty(), &kernel)?;
    let mut found = Vec::new();
    let mut buffer = vec![0; 64 << 10];
    loop {
        let (length, _) = rustix::net::recv(&socket, &mut buffer[..], RecvFlags::empty())?;
        let (addresses, ended) = parse_datagram(&buffer[..length]);
        for (index, ip) in addresses {
            // An interface that was removed in the meantime has no name.
            let name = netdevice::index_to_name(&socket, index).unwrap_or_default();
            found.push(Interface { name, ip });
        }
        if ended || length == 0 {
            return Ok(found);
        }
    }
}

/// Parses one datagram. Returns its addresses, each with its interface index, and whether it is the last datagram.
fn parse_datagram(mut datagram: &[u8]) -> (Vec<(u32, IpAddr)>, bool) {
    let mut found = Vec::new();
    while let (Some(length), Some(kind)) = (u32_at(datagram, 0), u16_at(datagram, 4)) {
        let Some(message) = datagram.get(HEADER_BYTES..length as usize) else { break };
        match kind {
            DONE | ERROR => return (found, true),
            NEW_ADDRESS => found.extend(parse_address(message)),
            _ => {}
        }
        datagram = datagram.get((length as usize).next_multiple_of(4)..).unwrap_or_default();
    }
    (found, false)
}

fn parse_address(message: &[u8]) -> Option<(u32, IpAddr)> {
    let family = *message.first()?;
    let index = u32_at(message, 4)?;
    let (mut local, mut other) = (None, None);
    let mut attributes = message.get(IFADDRMSG_BYTES..)?;
    while let (Some(length), Some(kind)) = (u16_at(attributes, 0), u16_at(attributes, 2)) {
        let Some(content) = attributes.get(4..length.into()) else { break };
        let ip = match family {
            IPV4 => <[u8; 4]>::try_from(content).ok().map(IpAddr::from),
            IPV6 => <[u8; 16]>::try_from(content).ok().map(IpAddr::from),
            _ => None,
        };
        match kind {
            LOCAL => local = ip,
            ADDRESS => other = ip,
            _ => {}
        }
        attributes = attributes.get(usize::from(length).next_multiple_of(4)..).unwrap_or_default();
    }
    Some((index, local.or(other)?))
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    bytes.get(at..at + 2)?.try_into().ok().map(u16::from_ne_bytes)
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..at + 4)?.try_into().ok().map(u32::from_ne_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_is_among_them() {
        let all = all().unwrap();
        assert!(all.contains(&Interface { name: "lo".into(), ip: [127, 0, 0, 1].into() }), "{all:?}");
    }

    #[test]
    fn truncated_datagram_yields_only_complete_messages() {
        let mut message = Vec::new();
        for part in [44u32.to_ne_bytes(), [20, 0, 2, 0], [0; 4], [0; 4]] {
            message.extend_from_slice(&part);
        }
        message.extend_from_slice(&[IPV4, 24, 0, 0, 7, 0, 0, 0]);
        message.extend_from_slice(&[8, 0, 1, 0, 10, 0, 0, 2, 8, 0, 2, 0, 10, 0, 0, 1]);
        message.extend_from_slice(&[4, 0, 3, 0]);
        if cfg!(target_endian = "little") {
            let local = (7, IpAddr::from([10, 0, 0, 1]));
            assert_eq!(parse_datagram(&message), (vec![local], false));
        }
        for length in 0..message.len() {
            assert_eq!(parse_datagram(&message[..length]), (vec![], false), "{length}");
        }
    }
}
