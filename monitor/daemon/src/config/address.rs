//! Addresses as people write them in `mon_host`, `public_addr` and on command lines.
//!
//! ```text
//! 10.0.0.1   10.0.0.1:3300   [fd00::1]:3300   host.example:3300
//! v2:10.0.0.1:3300/0         [v2:10.0.0.1:3300,v1:10.0.0.1:6789]
//! ```

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};

use mon_types::addr::{AddrType, AddrVec, EntityAddr, PORT_LEGACY, PORT_MSGR2};

/// Text that is no address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not an address: use IP, IP:PORT, v2:IP:PORT or [v2:IP:PORT,v1:IP:PORT]")]
pub struct BadAddress(String);

/// The addresses of a monitor of which only the IP is known: msgr2 and, if wanted, msgr1, at their default ports.
pub fn default_addrs(ip: IpAddr, with_msgr1: bool) -> AddrVec {
    if with_msgr1 { AddrVec::at_default_ports(ip) } else { AddrVec::msgr2((ip, PORT_MSGR2).into()) }
}

/// One monitor's addresses. Of a name it is the first. As in Ceph, a port of 6789 without `v2:` means msgr1, and an IP or
/// name without protocol and port means the [`default_addrs`].
pub fn parse_addrs(text: &str, with_msgr1: bool) -> Result<AddrVec, BadAddress> {
    match parse_entries(text, with_msgr1)?.as_slice() {
        [one] => one.first().cloned().ok_or_else(|| BadAddress(text.into())),
        _ => Err(BadAddress(text.into())),
    }
}

/// The addresses of several monitors, separated by commas, semicolons or spaces; a bracket holds one monitor's. A name
/// stands for a monitor at each of its addresses, as that of a headless service does.
pub fn parse_list(text: &str, with_msgr1: bool) -> Result<Vec<AddrVec>, BadAddress> {
    Ok(parse_entries(text, with_msgr1)?.concat())
}

/// What stands between the separators, each with the monitors that it means.
fn parse_entries(text: &str, with_msgr1: bool) -> Result<Vec<Vec<AddrVec>>, BadAddress> {
    let mut found = Vec::new();
    let mut rest = text.trim_start_matches(is_separator);
    while !rest.is_empty() {
        if let Some(inner) = rest.strip_prefix('[').filter(|inner| starts_with_type(inner)) {
            let (group, after) = split_group(inner).ok_or_else(|| BadAddress(rest.into()))?;
            let mut addrs = Vec::new();
            for part in group.split(is_separator).filter(|part| !part.is_empty()) {
                addrs.extend(parse_one(part)?.into_iter().take(1));
            }
            found.push(vec![AddrVec(addrs.into())]);
            rest = after;
        } else {
            let end = rest.find(is_separator).unwrap_or(rest.len());
            let entry = &rest[..end];
            let monitor = |addr: EntityAddr| match addr.socket {
                Some(socket) if is_host_only(entry) => default_addrs(socket.ip(), with_msgr1),
                _ => AddrVec([addr].into()),
            };
            found.push(parse_one(entry)?.into_iter().map(monitor).collect());
            rest = &rest[end..];
        }
        rest = rest.trim_start_matches(is_separator);
    }
    Ok(found)
}

/// Whether an entry names neither a protocol nor a port.
fn is_host_only(entry: &str) -> bool {
    let place = entry.strip_prefix("any:").unwrap_or(entry);
    let place = place.split_once('/').map_or(place, |(place, _)| place);
    !starts_with_type(place)
        && (!place.contains(':') || place.ends_with(']') || place.parse::<IpAddr>().is_ok())
}

fn is_separator(character: char) -> bool {
    matches!(character, ',' | ';' | ' ' | '\t')
}

fn starts_with_type(text: &str) -> bool {
    ["v1:", "v2:", "any:"].iter().any(|prefix| text.starts_with(prefix))
}

/// Splits behind the bracket that closes the group; IPv6 addresses have brackets of their own inside.
fn split_group(text: &str) -> Option<(&str, &str)> {
    let mut depth = 0;
    for (at, character) in text.char_indices() {
        match character {
            '[' => depth += 1,
            ']' if depth == 0 => return Some((&text[..at], &text[at + 1..])),
            ']' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Several for a name alone.
fn parse_one(text: &str) -> Result<Vec<EntityAddr>, BadAddress> {
    let bad = || BadAddress(text.into());
    let (kind, rest) = match text.split_once(':') {
        Some(("v2", rest)) => (Some(AddrType::Msgr2), rest),
        Some(("v1", rest)) => (Some(AddrType::Legacy), rest),
        Some(("any", rest)) => (None, rest),
        _ => (None, text),
    };
    let (place, nonce) = match rest.rsplit_once('/') {
        Some((place, nonce)) => (place, nonce.parse().map_err(|_| bad())?),
        None => (rest, 0),
    };
    let default_port = if kind == Some(AddrType::Legacy) { PORT_LEGACY } else { PORT_MSGR2 };
    let sockets = sockets_of(place, default_port).ok_or_else(bad)?;
    let addr = |socket: SocketAddr| {
        let by_port = if socket.port() == PORT_LEGACY { AddrType::Legacy } else { AddrType::Msgr2 };
        EntityAddr { kind: kind.unwrap_or(by_port), nonce, socket: Some(socket) }
    };
    Ok(sockets.into_iter().map(addr).collect())
}

fn sockets_of(place: &str, default_port: u16) -> Option<Vec<SocketAddr>> {
    let bare = place.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')).unwrap_or(place);
    if let Ok(ip) = bare.parse::<IpAddr>() {
        return Some(vec![SocketAddr::new(ip, default_port)]);
    }
    if let Ok(socket) = place.parse() {
        return Some(vec![socket]);
    }
    if place.is_empty() || place.starts_with('[') {
        return None;
    }
    let (host, port) = match place.rsplit_once(':') {
        Some((host, port)) => (host, port.parse().ok()?),
        None => (place, default_port),
    };
    Some(distinct((host, port).to_socket_addrs().ok()?.collect())).filter(|found| !found.is_empty())
}

/// A monitor that is reached in both families is one, and so is one that the resolver names twice, as it does where
/// `/etc/hosts` has a name in several lines.
fn distinct(mut found: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut seen = BTreeSet::new();
    if let Some(v4) = found.first().map(SocketAddr::is_ipv4) {
        found.retain(|socket| socket.is_ipv4() == v4 && seen.insert(*socket));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> Vec<String> {
        parse_list(text, false).unwrap().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_usual_forms() {
        assert_eq!(shown("10.0.0.1"), ["v2:10.0.0.1:3300/0"]);
        assert_eq!(shown("10.0.0.1:6789"), ["v1:10.0.0.1:6789/0"]);
        assert_eq!(shown("fd00::1"), ["v2:[fd00::1]:3300/0"]);
        assert_eq!(shown("[fd00::1]:3301"), ["v2:[fd00::1]:3301/0"]);
        assert_eq!(shown("v2:10.0.0.1:3300/7"), ["v2:10.0.0.1:3300/7"]);
        assert_eq!(shown("localhost:4000").len(), 1);
        assert_eq!(
            shown("[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0],[v2:[fd00::2]:3300]; 10.0.0.3 "),
            ["[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]", "v2:[fd00::2]:3300/0", "v2:10.0.0.3:3300/0"]
        );
        assert_eq!(shown(""), Vec::<String>::new());
    }

    #[test]
    fn a_host_without_protocol_and_port_has_msgr1_too() {
        let addrs = |text| parse_addrs(text, true).unwrap().to_string();
        for text in ["10.0.0.1", "any:10.0.0.1", "10.0.0.1/24"] {
            assert_eq!(addrs(text), "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]", "{text}");
        }
        for text in ["fd00::1", "[fd00::1]"] {
            assert_eq!(addrs(text), "[v2:[fd00::1]:3300/0,v1:[fd00::1]:6789/0]", "{text}");
        }
        for text in ["10.0.0.1:3300", "v2:10.0.0.1", "[v2:10.0.0.1]"] {
            assert_eq!(addrs(text), "v2:10.0.0.1:3300/0", "{text}");
        }
        assert_eq!(addrs("[fd00::1]:3300"), "v2:[fd00::1]:3300/0");
    }

    #[test]
    fn a_name_that_is_found_twice_is_not_two_monitors() {
        let found =
            |texts: &[&str]| -> Vec<SocketAddr> { texts.iter().map(|text| text.parse().unwrap()).collect() };
        let all = found(&["10.0.0.1:3300", "[fd00::1]:3300", "10.0.0.2:3300", "10.0.0.1:3300"]);
        assert_eq!(distinct(all), found(&["10.0.0.1:3300", "10.0.0.2:3300"]));
        assert_eq!(distinct(Vec::new()), []);
    }

    #[test]
    fn what_is_no_address() {
        for text in ["v2:", "[v2:10.0.0.1:3300", "10.0.0.1:port", "v2:10.0.0.1:3300/x", "[fd00::1", ":3300"] {
            assert!(parse_list(text, true).is_err(), "{text}");
        }
        assert!(parse_addrs("10.0.0.1,10.0.0.2", true).is_err());
        assert!(parse_addrs("", true).is_err());
    }
}
