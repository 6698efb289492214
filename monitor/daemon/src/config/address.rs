//! Monitor addresses in options, with host names resolved by the system.

use std::collections::BTreeSet;
use std::net::{IpAddr, ToSocketAddrs};

use mon_options::hosts;
pub use mon_options::hosts::{BadAddress, default_addrs};
use mon_types::addr::AddrVec;

/// Parses the addresses of one monitor.
pub fn parse_addrs(text: &str, with_msgr1: bool) -> Result<AddrVec, BadAddress> {
    hosts::parse_addrs(text, with_msgr1, &resolve)
}

/// Parses the addresses of several monitors.
pub fn parse_list(text: &str, with_msgr1: bool) -> Result<Vec<AddrVec>, BadAddress> {
    hosts::parse_list(text, with_msgr1, &resolve)
}

fn resolve(host: &str) -> Vec<IpAddr> {
    distinct((host, 0).to_socket_addrs().into_iter().flatten().map(|socket| socket.ip()).collect())
}

/// Keeps the family of the first IP, and each IP once: a dual-stack host, or a name on several lines of `/etc/hosts`, is
/// one monitor.
fn distinct(mut found: Vec<IpAddr>) -> Vec<IpAddr> {
    let mut seen = BTreeSet::new();
    if let Some(v4) = found.first().map(IpAddr::is_ipv4) {
        found.retain(|ip| ip.is_ipv4() == v4 && seen.insert(*ip));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_is_found_twice_is_not_two_monitors() {
        let ips = |text: &str| -> Vec<IpAddr> { text.split(' ').map(|ip| ip.parse().unwrap()).collect() };
        assert_eq!(distinct(ips("10.0.0.1 fd00::1 10.0.0.2 10.0.0.1")), ips("10.0.0.1 10.0.0.2"));
        assert_eq!(parse_list("localhost:4000", false).unwrap().len(), 1);
    }
}
