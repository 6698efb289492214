//! Network addresses: `v2:1.2.3.4:3300/0`, alone or in brackets.

use mon_types::addr::{AddrText, AddrType, AddrVec, EntityAddr};
use mon_types::release::Release;

/// Normalizes one address. Ceph 16 ignores trailing text.
pub(super) fn normalize_addr(text: &str, release: Release) -> Option<String> {
    let (addr, rest) = read(text)?;
    (release < Release::Quincy || rest.is_empty()).then(|| addr.to_string())
}

/// Normalizes one address, or several in brackets. Trailing text is ignored.
pub(super) fn normalize_addrvec(text: &str) -> Option<String> {
    let list = match text.strip_prefix('[') {
        // An IPv6 address has brackets of its own.
        Some(list) if !read(text).is_some_and(|(addr, _)| addr.socket.is_some_and(|at| at.is_ipv6())) => list,
        _ => return read(text).map(|(addr, _)| addr.to_string()),
    };
    let mut addrs = Vec::new();
    let mut rest = list;
    loop {
        let (addr, after) = read(rest)?;
        addrs.push(addr);
        match after.strip_prefix(',') {
            Some(next) if !next.is_empty() => rest = next,
            _ => return after.starts_with(']').then(|| AddrVec(addrs.into()).to_string()),
        }
    }
}

/// Parses an address and returns the remaining text. The port defaults to 0 and the type to msgr2.
fn read(text: &str) -> Option<(EntityAddr, &str)> {
    if let Some(rest) = text.strip_prefix('-') {
        return Some((EntityAddr::default(), rest));
    }
    let (addr, rest) = AddrText::scan(text)?;
    let kind = addr.kind.unwrap_or(AddrType::Msgr2);
    Some((EntityAddr { kind, nonce: addr.nonce, socket: Some(addr.socket) }, rest))
}
