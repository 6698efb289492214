//! Monitor addresses in options, with host names resolved by the system.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use mon_client::dns;
use mon_options::hosts;
pub use mon_options::hosts::{BadAddress, Resolver, default_addrs};
use mon_types::addr::AddrVec;

/// Parses the addresses of one monitor.
pub fn parse_addrs(text: &str, with_msgr1: bool) -> Result<AddrVec, BadAddress> {
    hosts::parse_addrs(text, with_msgr1, &resolve)
}

pub(crate) fn resolve(host: &str) -> Vec<IpAddr> {
    distinct(dns::resolve(host))
}

/// Returns a resolver that finds nothing once `timeout` has passed. The system's waits for a silent DNS server for
/// ten seconds or more for each name.
pub(crate) fn resolve_within(
    timeout: Duration,
    resolve: fn(&str) -> Vec<IpAddr>,
) -> impl Fn(&str) -> Vec<IpAddr> {
    let deadline = Instant::now() + timeout;
    move |host| {
        let Some(left) = deadline.checked_duration_since(Instant::now()) else { return Vec::new() };
        let (host, (sender, found)) = (host.to_owned(), std::sync::mpsc::channel());
        // If the thread cannot start, the channel is closed.
        let _detached = std::thread::Builder::new().spawn(move || sender.send(resolve(&host)));
        found.recv_timeout(left).unwrap_or_default()
    }
}

/// Keeps the family of the first IP, and each IP once: a dual-stack host, or a name on several lines of `/etc/hosts`, is
/// one monitor.
pub(crate) fn distinct(mut found: Vec<IpAddr>) -> Vec<IpAddr> {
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
        assert_eq!(hosts::parse_list("localhost:4000", false, &resolve).unwrap().len(), 1);
    }

    #[test]
    fn a_silent_dns_server_is_given_up() {
        let silent = resolve_within(Duration::from_millis(10), |_| {
            loop {
                std::thread::park();
            }
        });
        assert!(silent("a").is_empty() && silent("b").is_empty());
        assert_eq!(resolve_within(Duration::from_secs(60), resolve)("localhost").len(), 1);
    }
}
