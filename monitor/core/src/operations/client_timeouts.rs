//! Makes clients and daemons leave a dead monitor within `mon_host_failure_timeout`, instead of 30 s.
//!
//! Their configuration gets a shorter `mon_client_ping_interval` (`service/config/subscribe.rs`), and the messenger
//! backdates their keepalive acks (`mon_wire::keepalive`). A shorter `mon_client_ping_timeout` would not reach the
//! kernel, and makes librados reconnect without end if it is below the hunt interval.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_options::opt;
use mon_types::entity::EntityType;
use mon_types::id::{GlobalId, Version};

use super::Operations;
use crate::cx::Cx;
use crate::effect::Effect;
use crate::event::{IdOrigin, SessionId};
use crate::service::config::{self, ConfigDb};
use crate::service::{Service, fs};

/// A client that reconnects to this monitor this often gets plain acks. Its own timeout may be shorter than Ceph's
/// default, or its link too slow.
const RECONNECTS_MAX: u8 = 3;
/// A client checks its timeout whenever it pings. One that stays for this many pings is in no reconnect loop.
const STABLE_PINGS: u8 = 4;
/// The time after a client's last reconnect for which its reconnects count.
const RECONNECTS_TTL: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct ClientTimeouts {
    /// `mon_host_failure_timeout`, as last applied to the sessions.
    option: Option<Duration>,
    /// The MDS daemons that were sent a longer `mds_reconnect_timeout`.
    mds_reconnect: BTreeMap<String, Duration>,
    /// The timeout that the sessions get.
    timeout: Option<Duration>,
    reconnects: BTreeMap<GlobalId, Reconnects>,
}

/// A client's consecutive short sessions.
#[derive(Debug)]
struct Reconnects {
    count: u8,
    last_at: Duration,
    session: SessionId,
    /// The keepalives in that session.
    pings: u8,
}

impl ClientTimeouts {
    fn is_exempt(&self, gid: GlobalId) -> bool {
        self.reconnects.get(&gid).is_some_and(|it| it.count >= RECONNECTS_MAX)
    }

    pub(super) fn record_ping(&mut self, gid: GlobalId) {
        if let Some(reconnects) = self.reconnects.get_mut(&gid).filter(|it| it.count < RECONNECTS_MAX) {
            reconnects.pings += 1;
            if reconnects.pings >= STABLE_PINGS {
                self.reconnects.remove(&gid);
            }
        }
    }
}

impl Operations {
    /// Gives a new session its timeout.
    pub(super) fn start_client_timeout(&mut self, cx: &mut Cx<'_>, session: SessionId) {
        let timeouts = &mut self.client_timeouts;
        let Some(found) = self.state.sessions.find(session).filter(|_| timeouts.timeout.is_some()) else {
            return;
        };
        let gid = found.requester.global_id;
        if !matches!(found.requester.id_origin, IdOrigin::New | IdOrigin::NewToLegacy) {
            let count = timeouts.reconnects.get(&gid).map_or(0, |it| it.count).saturating_add(1);
            timeouts.reconnects.insert(gid, Reconnects { count, last_at: cx.now.mono, session, pings: 0 });
        }
        if !timeouts.is_exempt(gid) {
            cx.out.push(Effect::ClientTimeout { session, timeout: timeouts.timeout });
        }
    }

    /// Applies a change of the option or the quorum to all sessions, and ends exemptions.
    pub(super) fn update_client_timeouts(&mut self, cx: &mut Cx<'_>) {
        let view = self.state.read(cx).view;
        if view.quorum.is_none() {
            return;
        }
        let option = view.host_failure_timeout();
        let mds_reconnect = fs::extended_reconnect_timeouts(&view);
        let is_chosen = || config::values_anywhere(&view, opt::MON_CLIENT_PING_TIMEOUT).next().is_some();
        // A client checks its timeout when it pings. The check one timeout after its last ack must find it expired.
        let timeout = option.filter(|_| !is_chosen()).map(|option| option.mul_f64(0.9));
        let timeouts = &mut self.client_timeouts;
        let expired = timeouts.reconnects.extract_if(.., |_, it| cx.now.mono >= it.last_at + RECONNECTS_TTL);
        for (_, it) in expired.filter(|(_, it)| it.count >= RECONNECTS_MAX) {
            cx.out.push(Effect::ClientTimeout { session: it.session, timeout });
        }
        let exempt = timeouts.reconnects.values().filter(|it| it.count >= RECONNECTS_MAX);
        self.state.live.hosts.slow_sessions = exempt.map(|it| it.session).collect();
        if std::mem::replace(&mut timeouts.timeout, timeout) != timeout {
            let sessions = self.state.sessions.iter();
            for (session, _) in sessions.filter(|(_, it)| !timeouts.is_exempt(it.requester.global_id)) {
                cx.out.push(Effect::ClientTimeout { session, timeout });
            }
        }
        let is_for_all = timeouts.option != option;
        if is_for_all || timeouts.mds_reconnect != mds_reconnect {
            (timeouts.option, timeouts.mds_reconnect) = (option, mds_reconnect);
            self.resend_configs(cx, |kind| is_for_all || kind == EntityType::Mds);
        }
    }

    /// Handles a new quorum. During the election, sessions got their configuration as if it had no ceph-mon.
    pub(super) fn restart_client_timeouts(&mut self, cx: &mut Cx<'_>) {
        self.update_client_timeouts(cx);
        if self.client_timeouts.option.is_none()
            && !self.state.option(opt::MON_HOST_FAILURE_TIMEOUT).is_zero()
        {
            self.resend_configs(cx, |_| true);
        }
    }

    /// Sends sessions their configuration, if that has changed without a new version.
    fn resend_configs(&mut self, cx: &Cx<'_>, is_affected: impl Fn(EntityType) -> bool) {
        for id in self.state.sessions.ids() {
            let session = self.state.sessions.find_mut(id).filter(|it| is_affected(it.requester.entity.kind));
            if let Some(wanted) = session.and_then(|it| it.subscriptions.get_mut("config")) {
                wanted.next = Version(0);
                self.outdated.add(id, ConfigDb::NAME);
                self.resume_at = Some(cx.now.mono);
            }
        }
    }
}
