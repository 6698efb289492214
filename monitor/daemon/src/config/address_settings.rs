//! Address options of this monitor and its peers.

use std::net::SocketAddr;

use mon_options::{InvalidOption, Options, hosts, opt};
use mon_types::addr::{AddrVec, EntityAddr};

use crate::config::address::{BadAddress, Resolver};
use crate::config::network::{Network, parse_networks};
use crate::config::parse::split_list;

/// The configured addresses, and the networks and interfaces to choose an address from. A monitor that is in the
/// monmap needs none of them, so an invalid value is an error only where it is used.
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
    /// The invalid values among this monitor's own options.
    pub invalid_own: Vec<InvalidOption>,
    /// The entries that are left out of `mon_host` and `named`, because they are invalid or do not resolve.
    pub invalid_peers: Vec<InvalidOption>,
    /// The monitors that are left out because they have no msgr2 address.
    pub msgr1_only: Vec<AddrVec>,
}

impl AddressSettings {
    /// Parses the options, and resolves host names.
    pub fn read(options: &Options, resolve: Resolver<'_>) -> Self {
        let bind_msgr1 = options.get(opt::MS_BIND_MSGR1);
        let mut this = Self { bind_msgr1, ..Self::default() };
        let mut own = |key, with_msgr1| {
            let parsed = options.parse_optional(key, |text| parse_own_addrs(text, with_msgr1, resolve));
            parsed.map_err(|bad| this.invalid_own.push(bad)).ok().flatten()
        };
        // As in Ceph, a blank IP means that the option is not set.
        let is_blank = |addr: &EntityAddr| addr.socket.is_none_or(|socket| socket.ip().is_unspecified());
        let public = [opt::PUBLIC_ADDRV, opt::PUBLIC_ADDR].map(|key| own(key, bind_msgr1));
        this.bind_addr = own(opt::PUBLIC_BIND_ADDR, false).and_then(|addrs| addrs.0.first()?.socket);
        this.public_addrs = public.into_iter().flatten().find(|addrs| !addrs.0.iter().all(is_blank));
        match options.parse_optional(opt::PUBLIC_NETWORK, parse_networks) {
            Ok(networks) => this.public_networks = networks.unwrap_or_default(),
            Err(bad) => this.invalid_own.push(bad),
        }
        this.public_interfaces = split_list(options.text(opt::PUBLIC_NETWORK_INTERFACE));

        let key = if options.text(opt::MON_HOST_OVERRIDE).is_some() {
            opt::MON_HOST_OVERRIDE
        } else {
            opt::MON_HOST
        };
        let listed = options.get(key);
        for bad in this.add_hosts(&listed, resolve) {
            this.invalid_peers.push(options.invalid(key, bad));
        }
        for (name, addr) in options.mon_addrs().filter(|_| listed.is_empty()) {
            match hosts::parse_addrs(addr, bind_msgr1, resolve) {
                Ok(addrs) => {
                    let reached = this.with_msgr2_or_noted(addrs);
                    this.named.extend(reached.map(|addrs| (name.to_owned(), addrs)));
                }
                Err(error) => this.invalid_peers.push(InvalidOption {
                    option: "mon_addr".into(),
                    value: addr.into(),
                    origin: format!("section mon.{name}"),
                    why: error.to_string(),
                }),
            }
        }
        this
    }

    /// Adds a list of monitors to `mon_host`. Returns the entries that are left out.
    pub(crate) fn add_hosts(&mut self, list: &str, resolve: Resolver<'_>) -> Vec<BadAddress> {
        let mut invalid = Vec::new();
        for entry in hosts::entries(list) {
            let parsed = hosts::parse_list(entry, self.bind_msgr1, resolve).map_err(|bad| invalid.push(bad));
            for addrs in parsed.unwrap_or_default() {
                let reached = self.with_msgr2_or_noted(addrs);
                self.mon_host.extend(reached);
            }
        }
        self.mon_host = merge_duplicates(std::mem::take(&mut self.mon_host));
        invalid
    }

    /// Returns a line for each value that is not used.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let invalid =
            self.invalid_own.iter().chain(&self.invalid_peers).map(|bad| format!("{bad}; it is ignored"));
        invalid.chain(self.msgr1_only.iter().map(|addrs| {
            format!("mon_host: {addrs} is msgr1-only and is ignored; specify its msgr2 address (port 3300)")
        }))
    }

    fn with_msgr2_or_noted(&mut self, addrs: AddrVec) -> Option<AddrVec> {
        let reached = with_msgr2_addr(&addrs);
        if reached.is_none() {
            self.msgr1_only.push(addrs);
        }
        reached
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
fn parse_own_addrs(text: &str, with_msgr1: bool, resolve: Resolver<'_>) -> Result<AddrVec, BadAddress> {
    let addrs = hosts::parse_addrs(text, with_msgr1, resolve)?;
    let addrs = AddrVec(addrs.0.iter().map(|addr| EntityAddr { nonce: 0, ..*addr }).collect());
    Ok(with_msgr2_addr(&addrs).unwrap_or(addrs))
}
