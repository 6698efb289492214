//! Network addresses: `v2:1.2.3.4:3300/0`, alone or in brackets.

use mon_types::addr::{AddrText, AddrType, AddrVec, EntityAddr};
use mon_types::release::Release;

/// One address. 16 ignores what follows it.
pub(super) fn one(text: &str, release: Release) -> Option<String> {
    let (addr, rest) = read(text)?;
    (release < Release::Quincy || rest.is_empty()).then(|| addr.to_string())
}

/// One address, or several in brackets; what follows them is ignored.
pub(super) fn several(text: &str) -> Option<String> {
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

/// An address and what follows it. Without a port it has port 0, and it speaks msgr2 unless it says otherwise.
fn read(text: &str) -> Option<(EntityAddr, &str)> {
    if let Some(rest) = text.strip_prefix('-') {
        return Some((EntityAddr::default(), rest));
    }
    let (addr, rest) = AddrText::scan(text)?;
    let kind = addr.kind.unwrap_or(AddrType::Msgr2);
    Some((EntityAddr { kind, nonce: addr.nonce, socket: Some(addr.socket) }, rest))
}
