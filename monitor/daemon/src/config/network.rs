//! Networks in the syntax of `public_network`: `10.0.0.0/8, fd00::/64`.

use std::net::IpAddr;
use std::str::FromStr;

/// A range of addresses with a common prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network {
    ip: IpAddr,
    prefix: u8,
}

/// Parses a list of networks, keeping their order.
pub(crate) fn parse_networks(text: &str) -> Result<Vec<Network>, String> {
    super::parse::split_list(Some(text.into())).iter().map(|network| network.parse()).collect()
}

impl Network {
    pub fn contains(&self, ip: IpAddr) -> bool {
        match (self.ip, ip) {
            (IpAddr::V4(network), IpAddr::V4(other)) => {
                (network.to_bits() ^ other.to_bits()).leading_zeros() >= self.prefix.into()
            }
            (IpAddr::V6(network), IpAddr::V6(other)) => {
                (network.to_bits() ^ other.to_bits()).leading_zeros() >= self.prefix.into()
            }
            (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => false,
        }
    }
}

impl FromStr for Network {
    type Err = String;

    /// Parses `IP/PREFIX`. The IP may be any address in the network.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bad =
            || format!("'{text}' is not a valid network: use IP/PREFIX, such as 10.0.0.0/24 or fd00::/64");
        let (ip, prefix) = text.split_once('/').ok_or_else(bad)?;
        let ip: IpAddr = ip.trim_matches(['[', ']']).parse().map_err(|_| bad())?;
        let prefix: u8 = prefix.parse().map_err(|_| bad())?;
        let longest = if ip.is_ipv4() { 32 } else { 128 };
        if prefix <= longest { Ok(Self { ip, prefix }) } else { Err(bad()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contains_matches_by_prefix() {
        let contains = |network: &str, ip: &str| {
            parse_networks(network).unwrap().iter().any(|network| network.contains(ip.parse().unwrap()))
        };
        assert!(contains("10.1.2.3/8", "10.200.0.1") && !contains("10.1.2.3/8", "11.0.0.1"));
        assert!(contains("10.0.0.0/24, 192.0.2.0/24", "192.0.2.7"));
        assert!(contains("10.0.0.7/32", "10.0.0.7") && !contains("10.0.0.7/32", "10.0.0.6"));
        assert!(contains("0.0.0.0/0", "10.0.0.7") && !contains("0.0.0.0/0", "::1"));
        assert!(contains("fd00::/64", "fd00::9") && !contains("fd00::/64", "fd00:0:0:1::9"));
        for bad in ["10.0.0.0", "10.0.0.0/33", "10.0.0.0/255.0.0.0", "eth0", "/8", "fd00::/129"] {
            assert!(parse_networks(bad).is_err(), "{bad}");
        }
    }
}
