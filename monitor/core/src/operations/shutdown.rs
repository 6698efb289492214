//! Delays a shutdown for what would otherwise be lost: the last beacon of an MDS on this host, and audit entries of reads.

use std::time::Duration;

use mon_types::fsmap::Gid;

use super::Operations;
use crate::cx::Cx;
use crate::service::log;
use crate::service::request::Requester;

/// How long a stopping monitor waits for the commit of its audit entries.
const AUDIT_DELAY: Duration = Duration::from_millis(200);
/// How long a monitor keeps serving after SIGTERM, if an MDS on its host uses it. In a reboot, systemd stops both at once.
const MDS_DELAY: Duration = Duration::from_secs(1);

impl Operations {
    /// Returns whether the shutdown waits. A second signal does not wait.
    pub fn delay_shutdown(&mut self, cx: &mut Cx<'_>) -> bool {
        if self.shutdown_at.take().is_some() || self.state.quorum.is_none() {
            return false;
        }
        let for_audit = log::flush_reads(&mut self.state.local_context(cx)).then_some(AUDIT_DELAY);
        let own = self.state.identity.addrs.msgr2_socket().map(|socket| socket.ip().to_canonical());
        let is_local_mds = |it: &Requester| {
            it.ip().is_some_and(|ip| Some(ip.to_canonical()) == own)
                && self.state.maps.fs.map.daemon(Gid(it.global_id.0)).is_some()
        };
        let for_mds =
            self.state.sessions.iter().any(|(_, it)| is_local_mds(&it.requester)).then_some(MDS_DELAY);
        self.shutdown_at = for_mds.or(for_audit).map(|delay| cx.now.mono + delay);
        self.shutdown_at.is_some()
    }

    /// Returns whether a delayed shutdown begins now.
    pub fn take_due_shutdown(&mut self, cx: &Cx<'_>) -> bool {
        self.shutdown_at.take_if(|at| cx.now.mono >= *at).is_some()
    }
}
