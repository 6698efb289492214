//! Where this monitor and the others are, as far as the options say.

use std::net::SocketAddr;

use mon_options::{InvalidOption, Options, opt};
use mon_types::addr::{AddrVec, EntityAddr};

use crate::config::address::{BadAddress, parse_addrs, parse_list};
use crate::config::network::{Network, parse_networks};
use crate::config::words::list;

/// Addresses, and what they can be found by.
#[derive(Debug, Clone, Default)]
pub struct Whereabouts {
    /// Own addresses, if given; the monmap goes before them for a member.
    pub public_addrs: Option<AddrVec>,
    /// Where to listen, if elsewhere than at the own addresses.
    pub bind_addr: Option<SocketAddr>,
    /// Whether to answer at the port of msgr1, too.
    pub bind_msgr1: bool,
    /// The networks of which the own address is one, where none is given.
    pub public_networks: Vec<Network>,
    /// The interfaces that may have it; none: any.
    pub public_interfaces: Vec<String>,
    /// Monitors to ask at first.
    pub mon_host: Vec<AddrVec>,
    /// The same by name, from the sections of a ceph.conf; only where `mon_host` is not given.
    pub named: Vec<(String, AddrVec)>,
}

impl Whereabouts {
    /// Reads the options; what is odd about them goes to the warnings.
    pub(super) fn from_options(options: &Options, warnings: &mut Vec<String>) -> Result<Self, InvalidOption> {
        let bind_msgr1 = options.get(opt::MS_BIND_MSGR1);
        let own_addrs = |text: &str| own_addrs(text, bind_msgr1);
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
        let mut speaks_msgr2 = |addrs: &mut AddrVec| match reached(addrs) {
            Some(reached) => {
                *addrs = reached;
                true
            }
            None => {
                warnings.push(format!(
                    "mon_host: {addrs} speaks msgr1 alone and is not looked for; give its msgr2 address (port 3300)"
                ));
                false
            }
        };
        mon_host.retain_mut(&mut speaks_msgr2);
        let mon_host = each_once(mon_host);
        named.retain_mut(|(_, addrs)| speaks_msgr2(addrs));
        if mon_host.is_empty() && named.is_empty() && options.is_set(opt::MON_INITIAL_MEMBERS) {
            warnings.push(
                "mon_initial_members without mon_host: the addresses of the others are not known".into(),
            );
        }
        Ok(Self {
            public_addrs,
            bind_addr: options
                .parse_optional(opt::PUBLIC_BIND_ADDR, |text| parse_addrs(text, false))?
                .and_then(|addrs| addrs.0.first().and_then(|addr| addr.socket)),
            bind_msgr1,
            public_networks: options.parse_optional(opt::PUBLIC_NETWORK, parse_networks)?.unwrap_or_default(),
            public_interfaces: list(options.text(opt::PUBLIC_NETWORK_INTERFACE)),
            mon_host,
            named,
        })
    }
}

/// A monitor that is written twice is one, such as `IP:3300,IP:6789` without brackets.
fn each_once(listed: Vec<AddrVec>) -> Vec<AddrVec> {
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

/// The addresses with that of msgr2, if it is listed or can be told.
fn reached(addrs: &AddrVec) -> Option<AddrVec> {
    addrs.with_msgr2().or_else(|| addrs.msgr2_socket().map(|_| addrs.clone()))
}

/// Monitors have no nonces, and one that is told its msgr1 port listens at that of msgr2.
fn own_addrs(text: &str, with_msgr1: bool) -> Result<AddrVec, BadAddress> {
    let addrs = parse_addrs(text, with_msgr1)?;
    let addrs = AddrVec(addrs.0.iter().map(|addr| EntityAddr { nonce: 0, ..*addr }).collect());
    Ok(reached(&addrs).unwrap_or(addrs))
}
