//! Passes the results of the daemon's probes to `service/hosts.rs`.

use std::net::IpAddr;

use mon_types::addr::AddrVec;
use mon_types::id::GlobalId;

use super::Operations;
use crate::cx::Cx;
use crate::event::ProbeResult;
use crate::host_probe::{LeaseReplies, Silence};
use crate::service::hosts;

impl Operations {
    /// A result of `Effect::WatchDaemons`.
    pub fn daemon_probed(&mut self, cx: &mut Cx<'_>, gid: GlobalId, addrs: &AddrVec, result: ProbeResult) {
        hosts::daemon_probed(&mut self.state.local_context(cx), gid, addrs, result);
    }

    /// A result of `Effect::WatchHosts`.
    pub fn host_probed(&mut self, cx: &mut Cx<'_>, ip: IpAddr, silence: Option<Silence>) {
        hosts::host_probed(&mut self.state.local_context(cx), ip, silence);
    }

    /// The result of an `Effect::ProbeLeases`.
    pub fn leases_probed(&mut self, cx: &mut Cx<'_>, replies: &[LeaseReplies]) {
        hosts::leases_probed(&mut self.state.local_context(cx), replies);
    }
}
