//! The blocklist: client addresses that OSDs reject.

use std::cmp::Ordering;
use std::net::{IpAddr, SocketAddr};

use mon_types::addr::{AddrType, EntityAddr};
use mon_types::encode::{Decode, Encode};
use mon_types::time::UTime;

use crate::shared::SharedMap;

/// An address as a blocklist key. Ceph sorts these by their memory layout: type, nonce, family, port, IP, where the
/// first two compare least significant byte first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Encode, Decode)]
pub struct BlocklistKey(pub EntityAddr);

/// Addresses with their expiry times.
pub type Blocklist = SharedMap<BlocklistKey, UTime>;

type SortKey = (u32, u32, Option<(IpAddr, u16, u32, u32)>);

impl BlocklistKey {
    /// Builds the key of a client address. Blocklists store addresses regardless of the messenger protocol.
    #[must_use]
    pub fn client(addr: EntityAddr) -> Self {
        Self(EntityAddr { kind: AddrType::Any, ..addr })
    }

    /// Whether an address is in this CIDR range, whose prefix length is stored in the nonce field.
    #[must_use]
    pub fn covers(&self, addr: IpAddr) -> bool {
        let length = self.0.nonce;
        match (self.0.socket.map(|socket| socket.ip()), addr) {
            (Some(IpAddr::V4(net)), IpAddr::V4(addr)) => {
                let mask = u32::MAX.checked_shl(32u32.saturating_sub(length)).unwrap_or(0);
                (u32::from(net) ^ u32::from(addr)) & mask == 0
            }
            (Some(IpAddr::V6(net)), IpAddr::V6(addr)) => {
                let mask = u128::MAX.checked_shl(128u32.saturating_sub(length)).unwrap_or(0);
                (u128::from(net) ^ u128::from(addr)) & mask == 0
            }
            _ => false,
        }
    }

    fn sort_key(&self) -> SortKey {
        let Self(addr) = self;
        let socket = addr.socket.map(|socket| match socket {
            SocketAddr::V4(v4) => (socket.ip(), v4.port(), 0, 0),
            SocketAddr::V6(v6) => (socket.ip(), v6.port(), v6.flowinfo(), v6.scope_id().swap_bytes()),
        });
        (addr.kind as u32, addr.nonce.swap_bytes(), socket)
    }
}

impl Ord for BlocklistKey {
    fn cmp(&self, other: &Self) -> Ordering {
        let ((kind, nonce, socket), (other_kind, other_nonce, other_socket)) =
            (self.sort_key(), other.sort_key());
        let family = |socket: &Option<(IpAddr, u16, u32, u32)>| socket.map(|(ip, ..)| ip.is_ipv6());
        let place = |socket: Option<(IpAddr, u16, u32, u32)>| {
            socket.map(|(ip, port, flow, scope)| (port, flow, ip, scope))
        };
        (kind, nonce, family(&socket))
            .cmp(&(other_kind, other_nonce, family(&other_socket)))
            .then_with(|| place(socket).cmp(&place(other_socket)))
    }
}

impl PartialOrd for BlocklistKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Returns when a client's blocklisting expires: the latest of its own entry, its host's (port and nonce 0) and
/// those of ranges that contain it.
#[must_use]
pub fn blocked_until(addresses: &Blocklist, ranges: &Blocklist, addr: &EntityAddr) -> Option<UTime> {
    let client = BlocklistKey::client(*addr);
    let host = addr.socket.map(|mut socket| {
        socket.set_port(0);
        BlocklistKey(EntityAddr { kind: AddrType::Any, nonce: 0, socket: Some(socket) })
    });
    let single = [Some(client), host].into_iter().flatten().filter_map(|key| addresses.get(&key));
    let ip = addr.socket.map(|socket| socket.ip());
    let in_range = ranges.iter().filter(|(range, _)| ip.is_some_and(|ip| range.covers(ip)));
    single.chain(in_range.map(|(_, until)| until)).max().copied()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn addr(text: &str) -> EntityAddr {
        text.parse().unwrap()
    }

    fn range(network: &str, length: u32) -> BlocklistKey {
        let socket = Some(SocketAddr::new(network.parse().unwrap(), 0));
        BlocklistKey(EntityAddr { kind: AddrType::Cidr, nonce: length, socket })
    }

    fn at(sec: u32) -> UTime {
        UTime { sec, nsec: 0 }
    }

    proptest! {
        #[test]
        fn order_matches_the_encoded_bytes(
            keys in prop::collection::vec((0..4usize, any::<u32>(), any::<u16>(), any::<Option<(bool, u128)>>()), 2),
        ) {
            let ip = |(is_v4, bits): (bool, u128)| -> IpAddr {
                if is_v4 { (bits as u32).to_be_bytes().into() } else { bits.to_be_bytes().into() }
            };
            let key = |(kind, nonce, port, bits): (usize, u32, u16, Option<(bool, u128)>)| {
                let kind = [AddrType::None, AddrType::Legacy, AddrType::Any, AddrType::Cidr][kind];
                BlocklistKey(EntityAddr { kind, nonce, socket: bits.map(|bits| SocketAddr::new(ip(bits), port)) })
            };
            let keys: Vec<_> = keys.into_iter().map(key).collect();
            // The marker and the envelope header are followed by type, nonce, and the length of the rest.
            let memory = |key: &BlocklistKey| { let bytes = key.to_bytes(); [&bytes[7..15], &bytes[19..]].concat() };
            prop_assert_eq!(keys[0].cmp(&keys[1]), memory(&keys[0]).cmp(&memory(&keys[1])));
        }
    }

    #[test]
    fn clients_are_blocklisted_by_instance_host_and_range() {
        let client = addr("v2:10.1.2.3:5000/77");
        let blocked = |entries: &[(BlocklistKey, u32)], ranges: &[(BlocklistKey, u32)]| {
            let list =
                |entries: &[(BlocklistKey, u32)]| entries.iter().map(|(key, sec)| (*key, at(*sec))).collect();
            blocked_until(&list(entries), &list(ranges), &client)
        };
        assert_eq!(blocked(&[], &[]), None);
        assert_eq!(blocked(&[(BlocklistKey(addr("any:10.1.2.3:5000/77")), 9)], &[]), Some(at(9)));
        assert_eq!(blocked(&[(BlocklistKey(addr("any:10.1.2.3:5000/78")), 9)], &[]), None);
        assert_eq!(blocked(&[(BlocklistKey(addr("any:10.1.2.3:0/0")), 9)], &[]), Some(at(9)));
        assert_eq!(blocked(&[], &[(range("10.1.0.0", 16), 8), (range("10.1.2.0", 24), 9)]), Some(at(9)));
        assert_eq!(blocked(&[], &[(range("10.2.0.0", 16), 8), (range("::", 0), 9)]), None);
        assert_eq!(blocked(&[], &[(range("99.0.0.0", 0), 8)]), Some(at(8)));
        assert!(
            range("10.1.2.3", 32).covers([10, 1, 2, 3].into())
                && !range("10.1.2.3", 99).covers([10, 1, 2, 4].into())
        );
    }
}
