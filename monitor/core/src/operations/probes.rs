//! Passes what the daemon has measured to the services: probes of daemons, hosts and leases, the disk, and local checks.

use std::net::IpAddr;

use mon_types::addr::AddrVec;
use mon_types::id::GlobalId;

use super::Operations;
use crate::cx::Cx;
use crate::event::{DiskUse, LocalCheck, ProbeResult};
use crate::host_probe::{LeaseReplies, Silence};
use crate::service::{health, hosts};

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

    pub fn set_disk_usage(&mut self, cx: &mut Cx<'_>, disk: DiskUse) {
        health::update_disk_usage(&mut self.state.local_context(cx), disk);
    }

    /// Returns whether this monitor's disk is down to `mon_data_avail_crit`.
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        let DiskUse { bytes_available, bytes_total, .. } = self.state.live.health.disk;
        let percent = bytes_available.saturating_mul(100).checked_div(bytes_total);
        percent.is_some_and(|percent| percent <= self.state.settings.disk_error_percent)
    }

    pub fn set_local_check(&mut self, cx: &mut Cx<'_>, code: &'static str, check: Option<LocalCheck>) {
        health::set_local_check(&mut self.state.local_context(cx), code, check);
    }
}
