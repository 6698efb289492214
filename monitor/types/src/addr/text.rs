//! The scanner of `[v1:|v2:|any:]IP[:PORT][/NONCE]`, on which every parser of addresses is built.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::{AddrType, EntityAddr, PORT_LEGACY};

/// An address as it was written. The caller supplies the defaults for what is missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddrText {
    /// The protocol prefix.
    pub kind: Option<AddrType>,
    /// IP and port; the port is 0 if none was written.
    pub socket: SocketAddr,
    /// Whether a port was written.
    pub has_port: bool,
    /// The nonce, or 0.
    pub nonce: u32,
}

impl AddrText {
    /// Scans the address at the start of a text, and returns it with the rest.
    #[must_use]
    pub fn scan(text: &str) -> Option<(Self, &str)> {
        let (kind, text) = Self::split_type(text);
        let (socket, rest) = match text.strip_prefix('[') {
            Some(inner) => {
                let (ip, rest) = inner.split_once(']')?;
                // The standard library parses the scope of an IPv6 address only together with a port.
                let scoped = || format!("[{ip}]:0").parse().ok();
                (ip.parse().ok().map(|ip| SocketAddr::new(ip, 0)).or_else(scoped)?, rest)
            }
            None => bare_ip(text).map(|(ip, rest)| (SocketAddr::new(ip, 0), rest))?,
        };
        Self::scan_port(kind, socket, rest)
    }

    /// Splits off the protocol prefix.
    #[must_use]
    pub fn split_type(text: &str) -> (Option<AddrType>, &str) {
        match text.split_once(':') {
            Some(("v1", rest)) => (Some(AddrType::Legacy), rest),
            Some(("v2", rest)) => (Some(AddrType::Msgr2), rest),
            Some(("any", rest)) => (Some(AddrType::Any), rest),
            _ => (None, text),
        }
    }

    /// Scans the port and nonce that follow an IP or a host name.
    #[must_use]
    pub fn scan_port(kind: Option<AddrType>, mut socket: SocketAddr, text: &str) -> Option<(Self, &str)> {
        let (port, rest) = scan_number(text, ':');
        let (nonce, rest) = scan_number(rest, '/');
        socket.set_port(u16::try_from(port.unwrap_or(0)).ok()?);
        // As in Ceph, a nonce that is too large keeps its low bits.
        Some((Self { kind, socket, has_port: port.is_some(), nonce: nonce.unwrap_or(0) as u32 }, rest))
    }

    /// Returns the address. Without a prefix it is msgr1 at port 6789, and msgr2 otherwise.
    #[must_use]
    pub fn typed_by_port(self) -> EntityAddr {
        let by_port = if self.socket.port() == PORT_LEGACY { AddrType::Legacy } else { AddrType::Msgr2 };
        EntityAddr { kind: self.kind.unwrap_or(by_port), nonce: self.nonce, socket: Some(self.socket) }
    }
}

fn bare_ip(text: &str) -> Option<(IpAddr, &str)> {
    let (v4, rest) = split_while(text, |c| c.is_ascii_digit() || c == '.');
    if let Ok(ip) = v4.parse::<Ipv4Addr>() {
        return Some((ip.into(), rest));
    }
    let (v6, rest) = split_while(text, |c| c.is_ascii_hexdigit() || c == ':');
    Some((v6.parse::<Ipv6Addr>().ok()?.into(), rest))
}

/// Parses the number after `mark`, and returns it with the rest of the text.
fn scan_number(text: &str, mark: char) -> (Option<u64>, &str) {
    let Some(after) = text.strip_prefix(mark) else { return (None, text) };
    let (digits, rest) = split_while(after, |c| c.is_ascii_digit());
    ((!digits.is_empty()).then(|| digits.parse().unwrap_or(u64::MAX)), rest)
}

fn split_while(text: &str, matches: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !matches(c)).unwrap_or(text.len()))
}
