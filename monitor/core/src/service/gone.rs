//! Shared code of `mgr gone` and `mds gone`, with which an orchestrator reports that a process has exited.

use std::net::IpAddr;
use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrVec;

use super::View;
use super::request::{Call, Errno, Failure, Prepared};
use crate::effect::CommandReply;

/// Identifies the reported process. The name alone could also match its successor.
pub(super) struct ExitReport<'a> {
    name: &'a str,
    ip: Option<IpAddr>,
    gid: Option<i64>,
}

impl<'a> ExitReport<'a> {
    pub(super) fn parse(view: &View<'_>, call: &'a Call) -> Result<Self, Failure> {
        let invalid = |text: &str| Failure::refused(Errno::EINVAL, format!("invalid IP address '{text}'"));
        let ip = call.arguments.text("ip").map(|text| text.parse().map_err(|_| invalid(text))).transpose()?;
        let gid = call.arguments.int("gid");
        if ip.is_none() && gid.is_none() {
            return Err(Failure::refused(Errno::EINVAL, "specify the IP address or the gid of the daemon"));
        }
        if !view.option(opt::MON_FAST_FAILOVER) {
            return Err(Failure::refused(Errno::EPERM, "mon_fast_failover is disabled"));
        }
        Ok(Self { name: call.arguments.text("who").unwrap_or_default(), ip, gid })
    }

    pub(super) fn matches(&self, name: &str, gid: u64, addrs: &AddrVec) -> bool {
        let mut ips = addrs.0.iter().filter_map(|addr| Some(addr.socket?.ip()));
        name == self.name
            && self.gid.is_none_or(|wanted| u64::try_from(wanted) == Ok(gid))
            && self.ip.is_none_or(|wanted| ips.any(|ip| ip == wanted))
    }

    /// Returns success for an unknown daemon: a report may be late or duplicated.
    pub(super) fn not_found(&self) -> Prepared {
        Prepared::unchanged(CommandReply::done(format!("no matching daemon '{}' in the map", self.name)))
    }
}

/// Whether a daemon still counts as dead. A beacon more than a second after its death refutes that; an earlier one
/// may have been in flight.
pub(super) fn is_still_dead(dead_at: Duration, last_beacon: Option<&Duration>) -> bool {
    last_beacon.is_none_or(|beacon| *beacon <= dead_at + Duration::from_secs(1))
}
