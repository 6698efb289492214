//! Address options of this monitor and its peers.

use std::net::SocketAddr;

use mon_options::{InvalidOption, Options, opt};
use mon_types::addr::{AddrVec, EntityAddr};

use crate::config::address::{BadAddress, parse_addrs, parse_list};
use crate::config::network::{Network, parse_networks};
use crate::config::parse::split_list;

/// The configured addresses, and the networks and interfaces to choose an address from.
#[derive(Debug, Clone, Default)]
pub struct AddressSettings {
    /// This monitor's addresses, if configured. For a member, the monmap takes precedence.
    pub public_addrs: Option<AddrVec>,
    /// Bind address, if it differs from the public address.
    pub bind_addr: Option<SocketAddr>,
    /// Whether to also listen on the msgr1 port.
    pub bind_msgr1: bool,
    /// Networks from which the public address is chosen if none is configured.
    pub public_networks: Vec<Network>,
    /// Interfaces from which the public address may be chosen; empty means any.
    pub public_interfaces: Vec<String>,
    /// Monitors to contact first.
    pub mon_host: Vec<AddrVec>,
    /// Monitors by name, from the `[mon.NAME]` sections of ceph.conf. Only used if `mon_host` is unset.
    pub named: Vec<(String, AddrVec)>,
}

impl AddressSettings {
    /// Parses the options, and adds a warning for each questionable setting.
    pub(super) fn from_options(options: &Options, warnings: &mut Vec<String>) -> Result<Self, InvalidOption> {
        let bind_msgr1 = options.get(opt::MS_BIND_MSGR1);
        let own_addrs = |text: &str| parse_own_addrs(text, bind_msgr1);
        let public_addrs = match options.parse_optional(opt::PUBLIC_ADDRV, own_addrs)? {
            Some(addrs) => Some(addrs),
            None => options.parse_optional(opt::PUBLIC_ADDR, own_addrs)?,
        };
        let mut mon_host =
            options.parse_optional(opt::MON_HOST, |text| parse_list(text, bind_msgr1))?.unwrap_or_default();
        let mut named = Vec::new();
        if mon_host.is_empty() {
            for (name, addr) in options.mon_addrs() {
                let addrs = parse_addrs(addr, bind_msgr1).map_err(|error| InvalidOption {
                    option: "mon_addr".into(),
                    value: addr.into(),
                    origin: format!("section mon.{name}"),
                    why: error.to_string(),
                })?;
                named.push((name.to_owned(), addrs));
            }
        }
        let mut speaks_msgr2 = |addrs: &mut AddrVec| match with_msgr2_addr(addrs) {
            Some(reached) => {
                *addrs = reached;
                true
            }
            None => {
                warnings.push(format!(
                    "mon_host: {addrs} is msgr1-only and is ignored; specify its msgr2 address (port 3300)"
                ));
                false
            }
        };
        mon_host.retain_mut(&mut speaks_msgr2);
        let mon_host = merge_duplicates(mon_host);
        named.retain_mut(|(_, addrs)| speaks_msgr2(addrs));
        if mon_host.is_empty() && named.is_empty() && options.is_set(opt::MON_INITIAL_MEMBERS) {
            warnings.push(
                "mon_initial_members without mon_host: the other monitors' addresses are unknown".into(),
            );
        }
        Ok(Self {
            public_addrs,
            bind_addr: options
                .parse_optional(opt::PUBLIC_BIND_ADDR, |text| parse_addrs(text, false))?
                .and_then(|addrs| addrs.0.first().and_then(|addr| addr.socket)),
            bind_msgr1,
            public_networks: options.parse_optional(opt::PUBLIC_NETWORK, parse_networks)?.unwrap_or_default(),
            public_interfaces: split_list(options.text(opt::PUBLIC_NETWORK_INTERFACE)),
            mon_host,
            named,
        })
    }
}

/// Merges entries that name the same monitor, such as `IP:3300,IP:6789` without brackets.
fn merge_duplicates(listed: Vec<AddrVec>) -> Vec<AddrVec> {
    let mut monitors: Vec<AddrVec> = Vec::new();
    for addrs in listed {
        match monitors.iter_mut().find(|known| known.msgr2_socket() == addrs.msgr2_socket()) {
            Some(known) if known.0.len() < addrs.0.len() => *known = addrs,
            Some(_) => {}
            None => monitors.push(addrs),
        }
    }
    monitors
}

/// Returns the addresses including a msgr2 address, if one is listed or can be derived.
fn with_msgr2_addr(addrs: &AddrVec) -> Option<AddrVec> {
    addrs.with_msgr2().or_else(|| addrs.msgr2_socket().map(|_| addrs.clone()))
}

/// Parses this monitor's addresses. Monitors have no nonces, and one that is given its msgr1 port listens on the
/// msgr2 port.
fn parse_own_addrs(text: &str, with_msgr1: bool) -> Result<AddrVec, BadAddress> {
    let addrs = parse_addrs(text, with_msgr1)?;
    let addrs = AddrVec(addrs.0.iter().map(|addr| EntityAddr { nonce: 0, ..*addr }).collect());
    Ok(with_msgr2_addr(&addrs).unwrap_or(addrs))
}
