//! Lists of monitor addresses and host names, as in `mon_host` and `public_addr`.
//!
//! ```text
//! 10.0.0.1   10.0.0.1:3300   [fd00::1]:3300   host.example:3300
//! v2:10.0.0.1:3300/0         [v2:10.0.0.1:3300,v1:10.0.0.1:6789]
//! ```

use std::net::{IpAddr, SocketAddr};

use mon_types::addr::{AddrText, AddrType, AddrVec, EntityAddr, PORT_LEGACY, PORT_MSGR2};

/// Returns the IPs of a host name.
pub type Resolver<'a> = &'a dyn Fn(&str) -> Vec<IpAddr>;

/// An invalid address, or a host name that does not resolve.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "'{0}' is neither an address nor a host name that resolves: use IP, IP:PORT, v2:IP:PORT or [v2:IP:PORT,v1:IP:PORT]"
)]
pub struct BadAddress(String);

/// Returns the addresses of a monitor known only by its IP: msgr2 and optionally msgr1, at their default ports.
#[must_use]
pub fn default_addrs(ip: IpAddr, with_msgr1: bool) -> AddrVec {
    if with_msgr1 { AddrVec::at_default_ports(ip) } else { AddrVec::msgr2((ip, PORT_MSGR2).into()) }
}

/// Parses the addresses of one monitor. A host name stands for its first IP.
///
/// # Errors
/// When the text is not exactly one valid entry.
pub fn parse_addrs(text: &str, with_msgr1: bool, resolve: Resolver<'_>) -> Result<AddrVec, BadAddress> {
    let monitors = match entries(text)[..] {
        [entry] => parse_entry(entry, with_msgr1, resolve)?,
        _ => Vec::new(),
    };
    monitors.into_iter().next().ok_or_else(|| BadAddress(text.into()))
}

/// Parses the addresses of several monitors. A host name stands for one monitor at each of its IPs, as the name of a
/// headless Service does.
///
/// # Errors
/// At the first invalid entry.
pub fn parse_list(text: &str, with_msgr1: bool, resolve: Resolver<'_>) -> Result<Vec<AddrVec>, BadAddress> {
    let monitors = entries(text).into_iter().map(|entry| parse_entry(entry, with_msgr1, resolve));
    Ok(monitors.collect::<Result<Vec<_>, _>>()?.concat())
}

/// Returns all addresses in a list. Invalid entries and host names that do not resolve are skipped.
#[must_use]
pub fn all_addrs(text: &str, resolve: Resolver<'_>) -> Vec<EntityAddr> {
    let members = entries(text).into_iter().flat_map(|entry| group(entry).unwrap_or_else(|| vec![entry]));
    members.filter_map(|member| scan(member, resolve).ok()).flatten().map(complete).collect()
}

/// Splits at commas, semicolons and blanks outside of brackets, and between `]` and `[`.
#[must_use]
pub fn entries(text: &str) -> Vec<&str> {
    let (mut entries, mut start, mut depth) = (Vec::new(), 0, 0_usize);
    for (at, character) in text.char_indices() {
        match character {
            '[' if depth == 0 && text[..at].ends_with(']') => {
                entries.push(&text[start..at]);
                (start, depth) = (at, 1);
            }
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            ',' | ';' | ' ' | '\t' if depth == 0 => {
                entries.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    entries.push(&text[start..]);
    entries.retain(|entry| !entry.is_empty());
    entries
}

/// Returns the members of `[v2:...,v1:...]`; `None` for any other entry, such as an IPv6 address.
fn group(entry: &str) -> Option<Vec<&str>> {
    let inner = entry.strip_prefix('[')?.strip_suffix(']')?;
    AddrText::split_type(inner).0.map(|_| entries(inner))
}

fn parse_entry(entry: &str, with_msgr1: bool, resolve: Resolver<'_>) -> Result<Vec<AddrVec>, BadAddress> {
    if let Some(members) = group(entry) {
        let mut addrs = Vec::new();
        for member in members {
            addrs.extend(scan(member, resolve)?.into_iter().take(1).map(complete));
        }
        return Ok(vec![AddrVec(addrs.into())]);
    }
    let monitor = |addr: AddrText| match (addr.kind, addr.has_port) {
        (None | Some(AddrType::Any), false) => default_addrs(addr.socket.ip(), with_msgr1),
        _ => AddrVec([complete(addr)].into()),
    };
    Ok(scan(entry, resolve)?.into_iter().map(monitor).collect())
}

/// Parses one numeric address, or resolves a host name to all its addresses.
fn scan(text: &str, resolve: Resolver<'_>) -> Result<Vec<AddrText>, BadAddress> {
    if let Some((addr, "")) = AddrText::scan(text) {
        return Ok(vec![addr]);
    }
    let (kind, rest) = AddrText::split_type(text);
    let (host, rest) = rest.split_at(rest.find([':', '/']).unwrap_or(rest.len()));
    let with_ip =
        |ip| AddrText::scan_port(kind, SocketAddr::new(ip, 0), rest).filter(|(_, rest)| rest.is_empty());
    let ips = if host.is_empty() || host.starts_with('[') { Vec::new() } else { resolve(host) };
    let addrs: Vec<_> = ips.into_iter().filter_map(with_ip).map(|(addr, _)| addr).collect();
    if addrs.is_empty() { Err(BadAddress(text.into())) } else { Ok(addrs) }
}

/// Fills in the default port and the protocol. As in Ceph, port 6789 means msgr1.
fn complete(mut addr: AddrText) -> EntityAddr {
    if !addr.has_port {
        addr.socket.set_port(if addr.kind == Some(AddrType::Legacy) { PORT_LEGACY } else { PORT_MSGR2 });
    }
    AddrText { kind: addr.kind.filter(|kind| *kind != AddrType::Any), ..addr }.typed_by_port()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(host: &str) -> Vec<IpAddr> {
        if host == "mons" { vec![[10, 0, 0, 8].into(), [10, 0, 0, 9].into()] } else { Vec::new() }
    }

    fn shown(text: &str) -> Vec<String> {
        parse_list(text, false, &resolve).unwrap().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_usual_forms() {
        assert_eq!(shown("10.0.0.1"), ["v2:10.0.0.1:3300/0"]);
        assert_eq!(shown("10.0.0.1:6789"), ["v1:10.0.0.1:6789/0"]);
        assert_eq!(shown("fd00::1"), ["v2:[fd00::1]:3300/0"]);
        assert_eq!(shown("[fd00::1]:3301"), ["v2:[fd00::1]:3301/0"]);
        assert_eq!(shown("[fe80::1%2]:3301"), ["v2:[fe80::1%2]:3301/0"]);
        assert_eq!(shown("v2:10.0.0.1:3300/7"), ["v2:10.0.0.1:3300/7"]);
        assert_eq!(shown("mons:4000"), ["v2:10.0.0.8:4000/0", "v2:10.0.0.9:4000/0"]);
        assert_eq!(shown("[v2:mons,v1:mons]"), ["[v2:10.0.0.8:3300/0,v1:10.0.0.8:6789/0]"]);
        assert_eq!(
            shown("[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0],[v2:[fd00::2]:3300]; 10.0.0.3 "),
            ["[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]", "v2:[fd00::2]:3300/0", "v2:10.0.0.3:3300/0"]
        );
        assert_eq!(shown("[v2:10.0.0.1][v2:10.0.0.2]"), ["v2:10.0.0.1:3300/0", "v2:10.0.0.2:3300/0"]);
        assert_eq!(shown(""), Vec::<String>::new());
    }

    #[test]
    fn a_host_without_protocol_and_port_has_msgr1_too() {
        let addrs = |text| parse_addrs(text, true, &resolve).unwrap().to_string();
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
    fn invalid_addresses_are_rejected() {
        for text in
            ["v2:", "[v2:10.0.0.1:3300", "mons:port", "v2:10.0.0.1:3300/x", "[fd00::1", ":3300", "nowhere"]
        {
            assert!(parse_list(text, true, &resolve).is_err(), "{text}");
        }
        assert!(parse_addrs("10.0.0.1,10.0.0.2", true, &resolve).is_err());
        assert!(parse_addrs("", true, &resolve).is_err());
    }
}
