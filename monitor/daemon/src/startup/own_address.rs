//! Finds the address of a monitor that is not in a monmap yet: the configured one, or an address of this host that
//! matches the configuration.

use std::net::{IpAddr, SocketAddr};

use mon_types::addr::AddrVec;
use mon_types::monmap::MonMap;

use crate::config::AddressSettings;
use crate::config::address::default_addrs;
use crate::exit::{Exit, Failed};

/// An address of this host, and the interface that has it.
#[derive(Debug, PartialEq, Eq)]
struct Interface {
    name: String,
    ip: IpAddr,
}

/// Returns the first of: the configured public address, a local address in `public_network`, the address in this
/// monitor's ceph.conf section, a local address in `mon_host`, and one that the monmap lists without a name.
pub(crate) fn find(name: &str, config: &AddressSettings, monmap: &MonMap) -> Result<AddrVec, Failed> {
    if let Some(addrs) = configured(name, config)? {
        return Ok(addrs);
    }
    let unnamed =
        monmap.mons.values().filter(|info| info.name.starts_with("noname-")).map(|info| &info.addrs);
    let is_own = |addrs: &&AddrVec| addrs.msgr2_socket().is_some_and(is_local);
    config.mon_host.iter().chain(unnamed).find(is_own).cloned().ok_or_else(|| {
        let invalid: String = config.invalid_peers.iter().map(|bad| format!("; {bad}")).collect();
        let message = format!(
            "mon.{name} is not in the monmap and has no address: give public_addr or public_network{invalid}"
        );
        Failed::new(Exit::Address, message)
    })
}

/// Like [`find`], but without guessing.
pub(crate) fn configured(name: &str, config: &AddressSettings) -> Result<Option<AddrVec>, Failed> {
    if config.public_addrs.is_some() {
        return Ok(config.public_addrs.clone());
    }
    // A guess would go into the monmap.
    if let Some(bad) = config.invalid_own.first() {
        return Err(bad.clone().into());
    }
    if !config.public_networks.is_empty() {
        let interfaces = list_interfaces().map_err(|error| {
            Failed::new(Exit::Address, format!("cannot list this host's addresses: {error}"))
        })?;
        return in_network(config, &interfaces).map(Some);
    }
    let own = config.named.iter().find(|(listed, _)| listed == name);
    Ok(own.map(|(_, addrs)| addrs.clone()))
}

/// Lists this host's addresses in the order of getifaddrs(3), which ceph-mon uses too.
fn list_interfaces() -> std::io::Result<Vec<Interface>> {
    let found = if_addrs::get_if_addrs()?.into_iter();
    Ok(found.map(|interface| Interface { ip: interface.ip(), name: interface.name }).collect())
}

/// Picks an address in `public_network`. As in Ceph, networks are tried in their order, and within each the
/// interfaces in the host's order. A loopback address is the last choice.
fn in_network(config: &AddressSettings, interfaces: &[Interface]) -> Result<AddrVec, Failed> {
    let AddressSettings { public_networks, public_interfaces, mon_host, .. } = config;
    let is_allowed =
        |interface: &&Interface| public_interfaces.is_empty() || public_interfaces.contains(&interface.name);
    let found = public_networks.iter().find_map(|network| {
        interfaces
            .iter()
            .filter(is_allowed)
            .filter(|found| network.contains(found.ip))
            .min_by_key(|found| found.ip.is_loopback())
    });
    let Some(Interface { ip, .. }) = found else {
        let has: Vec<String> =
            interfaces.iter().map(|interface| format!("{} ({})", interface.ip, interface.name)).collect();
        let message = format!(
            "no address of this host is in public_network; correct it, or give public_addr. The host has {}",
            has.join(", ")
        );
        return Err(Failed::new(Exit::Address, message));
    };
    // `mon_host` may specify a non-default port.
    let listed = mon_host.iter().find(|addrs| addrs.msgr2_socket().is_some_and(|socket| socket.ip() == *ip));
    Ok(listed.cloned().unwrap_or_else(|| default_addrs(*ip, config.bind_msgr1)))
}

/// Returns whether an address is local, by binding a port on it.
pub(crate) fn is_local(mut socket: SocketAddr) -> bool {
    socket.set_port(0);
    std::net::UdpSocket::bind(socket).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use mon_options::{MonName, Options, Source};

    fn settings(given: &[(&str, &str)]) -> AddressSettings {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        for (option, value) in given {
            options.set(option, *value, Source::CommandLine);
        }
        AddressSettings::read(&options, &|_| Vec::new())
    }

    fn both(ip: &str) -> String {
        format!("[v2:{ip}:3300/0,v1:{ip}:6789/0]")
    }

    #[test]
    fn loopback_is_the_last_choice() {
        let all = [("lo", "127.0.0.1"), ("eth0", "10.0.0.1")]
            .map(|(name, ip)| Interface { name: name.into(), ip: ip.parse().unwrap() });
        let found = in_network(&settings(&[("public_network", "0.0.0.0/0")]), &all).unwrap();
        assert_eq!(found.to_string(), both("10.0.0.1"));
    }

    #[test]
    fn loopback_is_listed() {
        let all = list_interfaces().unwrap();
        assert!(all.contains(&Interface { name: "lo".into(), ip: [127, 0, 0, 1].into() }), "{all:?}");
    }

    /// Verified against ceph-mon 16, 18 and 20, which log the address that they pick.
    #[test]
    fn the_first_address_in_the_first_network_that_has_one() {
        let interface = |name: &str, ip: &str| Interface { name: name.into(), ip: ip.parse().unwrap() };
        let interfaces = [
            interface("lo", "127.0.0.1"),
            interface("eth0", "10.1.0.1"),
            interface("eth1", "192.0.2.1"),
            interface("eth1", "192.0.2.2"),
            interface("eth1", "fd00::1"),
        ];
        let picked = |given: &[(&str, &str)]| {
            let found = in_network(&settings(given), &interfaces);
            found.map(|addrs| addrs.to_string()).map_err(|failed| failed.message)
        };
        let network = |text| ("public_network", text);
        assert_eq!(picked(&[network("192.0.2.0/24")]), Ok(both("192.0.2.1")));
        assert_eq!(picked(&[network("172.16.0.0/12, 192.0.2.0/24,10.0.0.0/8")]), Ok(both("192.0.2.1")));
        assert_eq!(picked(&[network("fd00::/64")]), Ok(both("[fd00::1]")));
        let on_eth1 = ("public_network_interface", "eth1");
        assert_eq!(picked(&[network("0.0.0.0/0"), on_eth1]), Ok(both("192.0.2.1")));
        let port = ("mon_host", "10.1.0.1:4300,192.0.2.1");
        assert_eq!(picked(&[network("10.0.0.0/8"), port]), Ok("v2:10.1.0.1:4300/0".into()));
        let error = picked(&[network("172.16.0.0/12")]).unwrap_err();
        assert!(error.contains("public_network") && error.contains("10.1.0.1 (eth0)"), "{error}");
    }

    #[test]
    fn configured_address_takes_precedence_over_guesses() {
        let found = |given: &[(&str, &str)]| {
            find("a", &settings(given), &MonMap::default())
                .map(|addrs| addrs.to_string())
                .map_err(|failed| failed.exit)
        };
        let public = ("public_addr", "10.0.0.9");
        let network = ("public_network", "127.0.0.0/8");
        assert_eq!(found(&[]), Err(Exit::Address));
        assert_eq!(
            found(&[("mon_host", "late.test")]),
            Err(Exit::Address),
            "the units restart after this code"
        );
        assert_eq!(found(&[("public_addr", "1.2.3.4:port"), network]), Err(Exit::Configuration));
        assert_eq!(found(&[public, network]), Ok(both("10.0.0.9")));
        assert_eq!(found(&[public, ("public_network", "eth0")]), Ok(both("10.0.0.9")));
        assert_eq!(found(&[network]), Ok(both("127.0.0.1")));
        let no_msgr1 = ("ms_bind_msgr1", "false");
        assert_eq!(found(&[public, no_msgr1]), Ok("v2:10.0.0.9:3300/0".into()));
        assert_eq!(found(&[network, no_msgr1]), Ok("v2:127.0.0.1:3300/0".into()));
        assert_eq!(found(&[("mon_host", "192.0.2.1,127.0.0.1:3311")]), Ok("v2:127.0.0.1:3311/0".into()));
        // Old guides use the msgr1 port, and nonces are only for clients.
        assert_eq!(found(&[("public_addr", "10.0.0.9:6789")]), Ok(both("10.0.0.9")));
        assert_eq!(found(&[("public_addr", "10.0.0.9/24")]), Ok(both("10.0.0.9")));
    }
}
