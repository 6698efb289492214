//! Validation of monitor addresses. A monitor needs at least one msgr2 address, because moncluster requires msgr2.
//!
//! A monitor that is listed at an unreachable address counts toward the majority but never votes. Addresses
//! therefore enter a map only through [`MonMap::add`] and [`MonMap::set_addrs`], which validate them here.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use super::{AddError, MonMap};
use crate::addr::{AddrType, AddrVec, EntityAddr, PORT_LEGACY, PORT_MSGR2};
use crate::id::MapEpoch;

/// The reason that a monitor would be unreachable at its addresses.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unreachable {
    /// There is no address, or only msgr1.
    #[error(
        "{0} has no msgr2 address, which every monitor needs: use IP, v2:IP:PORT or [v2:IP:PORT,v1:IP:PORT]"
    )]
    NoMsgr2(AddrVec),
    /// A port of 0.
    #[error("a monitor cannot listen at {0}: give the port, such as {PORT_MSGR2}")]
    NoPort(EntityAddr),
    /// The address is unspecified, multicast or broadcast.
    #[error("{0} is not the address of a host that others could reach")]
    NoHost(EntityAddr),
    /// The address is blank, or its type is neither msgr1 nor msgr2.
    #[error("{0} is not an address of a monitor: use v2:IP:PORT")]
    Kind(EntityAddr),
}

impl AddrVec {
    /// Validates the addresses and returns them as the monmap lists them: without nonces, which monitors do not
    /// have.
    ///
    /// # Errors
    /// Returns [`Unreachable`] if a monitor cannot use these addresses.
    pub fn of_monitor(&self) -> Result<Self, Unreachable> {
        let listed = self.0.iter().map(|addr| {
            let (AddrType::Legacy | AddrType::Msgr2, Some(socket)) = (addr.kind, addr.socket) else {
                return Err(Unreachable::Kind(*addr));
            };
            if !is_host(socket.ip()) {
                return Err(Unreachable::NoHost(*addr));
            }
            if socket.port() == 0 {
                return Err(Unreachable::NoPort(*addr));
            }
            Ok(EntityAddr { nonce: 0, ..*addr })
        });
        let listed = Self(listed.collect::<Result<_, _>>()?);
        match listed.msgr2_socket() {
            Some(_) => Ok(listed),
            None => Err(Unreachable::NoMsgr2(listed)),
        }
    }

    /// Adds msgr2 at its default port if only msgr1 is listed at its default port, as `ceph mon enable-msgr2` does.
    /// Returns `None` if there is nothing to add.
    #[must_use]
    pub fn with_msgr2(&self) -> Option<Self> {
        let legacy = |addr: &EntityAddr| addr.socket.filter(|_| addr.kind == AddrType::Legacy);
        let socket = self.0.iter().filter_map(legacy).find(|socket| socket.port() == PORT_LEGACY)?;
        if self.msgr2_socket().is_some() {
            return None;
        }
        let added = EntityAddr::msgr2(SocketAddr::new(socket.ip(), PORT_MSGR2));
        Some(Self(std::iter::once(added).chain(self.0.iter().copied()).collect()))
    }
}

/// Returns whether the address can belong to a single host.
fn is_host(ip: IpAddr) -> bool {
    let broadcast = matches!(ip, IpAddr::V4(ip) if ip.is_broadcast());
    !ip.is_unspecified() && !ip.is_multicast() && !broadcast
}

impl MonMap {
    /// Changes a monitor's addresses. Returns `false` if the monitor does not exist or already has them.
    ///
    /// # Errors
    /// Returns [`AddError`] if another monitor has one of the addresses, or if the monitor would be unreachable.
    pub fn set_addrs(&mut self, name: &str, addrs: &AddrVec) -> Result<bool, AddError> {
        let addrs = self.validate_addrs(name, addrs)?;
        match self.mons.get_mut(name) {
            Some(info) if info.addrs != addrs => {
                info.addrs = addrs;
                Ok(true)
            }
            Some(_) | None => Ok(false),
        }
    }

    /// Adds msgr2 at its default port for every monitor that has only msgr1. Returns their names.
    pub fn enable_msgr2(&mut self) -> Vec<String> {
        let taken: BTreeSet<_> = self.mons.values().flat_map(|info| info.addrs.0.to_vec()).collect();
        let mut enabled = Vec::new();
        for info in self.mons.values_mut() {
            let added = info.addrs.with_msgr2().filter(|addrs| !taken.contains(&addrs.0[0]));
            if let Some(addrs) = added {
                info.addrs = addrs;
                enabled.push(info.name.clone());
            }
        }
        enabled
    }

    /// Validates a monitor's addresses and returns them in the form to list.
    pub(super) fn validate_addrs(&self, name: &str, addrs: &AddrVec) -> Result<AddrVec, AddError> {
        // Before the first quorum a member may be known only by name, with a placeholder address.
        let unknown = self.epoch == MapEpoch(0) && !addrs.0.is_empty() && addrs.is_blank();
        let addrs = match unknown {
            true => addrs.clone(),
            false => addrs.with_msgr2().as_ref().unwrap_or(addrs).of_monitor()?,
        };
        for addr in addrs.0.iter() {
            if let Some(owner) = self.name_of_addr(addr).filter(|owner| *owner != name) {
                return Err(AddError::AddrTaken { addr: *addr, name: owner.into() });
            }
        }
        Ok(addrs)
    }
}

#[cfg(test)]
mod tests {
    use super::super::MonInfo;
    use super::*;

    fn listed(text: &str) -> Result<String, AddError> {
        let mut map = MonMap { epoch: MapEpoch(1), ..MonMap::default() };
        map.add(MonInfo::new("a", text.parse().unwrap()))?;
        Ok(map.mons["a"].addrs.to_string())
    }

    #[test]
    fn every_monitor_is_listed_with_msgr2() {
        for (text, shown) in [
            ("10.0.0.1:6789", "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]"),
            ("v1:[fd00::1]:6789", "[v2:[fd00::1]:3300/0,v1:[fd00::1]:6789/0]"),
            ("v2:10.0.0.1:6789/7", "v2:10.0.0.1:6789/0"),
            ("[v1:10.0.0.1:6790/3,v2:10.0.0.1:3301/4]", "[v1:10.0.0.1:6790/0,v2:10.0.0.1:3301/0]"),
        ] {
            assert_eq!(listed(text).as_deref(), Ok(shown), "{text}");
        }
    }

    #[test]
    fn unreachable_addresses_are_rejected() {
        for text in [
            "v1:10.0.0.1:3301",
            "v2:10.0.0.1:0",
            "[v2:10.0.0.1:3300,v1:10.0.0.1:0]",
            "0.0.0.0:3300",
            "0.0.0.0:0",
            "v2:[::]:3300",
            "v2:224.0.0.1:3300",
            "v2:255.255.255.255:3300",
            "any:10.0.0.1:3300",
        ] {
            assert!(matches!(listed(text), Err(AddError::Unreachable(_))), "{text}: {:?}", listed(text));
        }
        let mut map = MonMap { epoch: MapEpoch(1), ..MonMap::default() };
        let nowhere = map.add(MonInfo::new("a", AddrVec::default()));
        assert!(matches!(nowhere, Err(AddError::Unreachable(Unreachable::NoMsgr2(_)))));
    }

    #[test]
    fn a_new_cluster_may_know_members_by_name_alone() {
        let mut map = MonMap::default();
        let blank =
            |nonce| AddrVec([EntityAddr { nonce, ..EntityAddr::msgr2(([0, 0, 0, 0], 0).into()) }].into());
        for (name, nonce) in [("a", 1), ("b", 2)] {
            map.add(MonInfo::new(name, blank(nonce))).unwrap();
        }
        assert_eq!(map.mons["b"].addrs, blank(2));
    }

    #[test]
    fn set_addrs_rejects_taken_address() {
        let mut map = MonMap::default();
        for (name, addr) in [("a", "v2:10.0.0.1:3300"), ("b", "v2:10.0.0.2:3300")] {
            map.add(MonInfo::new(name, addr.parse().unwrap())).unwrap();
        }
        assert!(matches!(
            map.set_addrs("a", &"10.0.0.2".parse().unwrap()),
            Err(AddError::AddrTaken { name, .. }) if name == "b"
        ));
        assert_eq!(map.set_addrs("a", &"10.0.0.1".parse().unwrap()), Ok(true));
        assert_eq!(map.set_addrs("a", &"10.0.0.1".parse().unwrap()), Ok(false));
        assert_eq!(map.set_addrs("c", &"10.0.0.3".parse().unwrap()), Ok(false));
    }

    /// The map is like one from `monmaptool --create --add NAME IP`, or from a cluster older than Nautilus.
    #[test]
    fn msgr2_is_enabled_for_msgr1_only_monitors() {
        let mut map = MonMap::default();
        for (name, addr) in [("a", "v2:10.0.0.1:3300"), ("b", "v2:10.0.0.2:3300"), ("c", "v2:10.0.0.2:3301")]
        {
            map.add(MonInfo::new(name, addr.parse().unwrap())).unwrap();
        }
        for (name, addr) in [("a", "v1:10.0.0.1:6789"), ("c", "v1:10.0.0.2:6789")] {
            map.mons.get_mut(name).unwrap().addrs = addr.parse().unwrap();
        }
        assert_eq!(map.enable_msgr2(), ["a"], "the default port of the host of c is taken by b");
        assert_eq!(map.mons["a"].addrs, "10.0.0.1".parse().unwrap());
        assert!(map.enable_msgr2().is_empty());
    }
}
