//! Fast failure detection for managers and MDS daemons: proves that one is dead, so that it is replaced without
//! waiting for the beacon grace.
//!
//! ```text
//!  the daemon's monitor                each member of the quorum                      leader
//!  session open     --- Watch --->     connects to the daemon; remembers success
//!  session closed   --- Lost ---->     connects again; refused after success --- Gone ---> from every member: dead
//! ```
//! A closed session proves nothing, because daemons move between monitors. Neither does a single refused
//! connection, or one to an address that never accepted any, because firewalls refuse connections too. Failures
//! that are not proven here are left to the beacon grace.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::entity::EntityType;
use mon_types::fsmap::Gid;
use mon_types::id::{GlobalId, Rank};
use mon_types::message::{DaemonProbe, DaemonProbeOp};

use super::Operations;
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Effect, Level};
use crate::event::{ProbeResult, SessionId};
use crate::host_probe::{LeaseState, Silence};
use crate::quorum::QuorumView;
use crate::service::request::Requester;
use crate::service::{fs, hosts, log, mgr};

/// How long a stopping monitor waits for the commit of its audit entries.
const AUDIT_DELAY: Duration = Duration::from_millis(200);
/// The probe interval for a running daemon, and the time for which a successful probe stays valid.
const WATCH_INTERVAL: Duration = Duration::from_secs(20);
const REACHED_TTL: Duration = Duration::from_secs(45);
/// The connections of all members must be refused within this time.
const REFUSAL_TTL: Duration = Duration::from_secs(3);
/// A session that closed this recently is announced again at each tick, and to a new quorum.
const LOST_TTL: Duration = Duration::from_secs(12);
/// How long a monitor keeps serving after SIGTERM, if an MDS on its host uses it.
const SHUTDOWN_DELAY: Duration = Duration::from_secs(1);

/// Probe state, keyed by the daemon's global ID. Only daemons in a map are tracked.
#[derive(Debug, Default)]
pub(super) struct DaemonWatch {
    sessions: BTreeMap<SessionId, DaemonSession>,
    /// Daemons whose session with any monitor has closed.
    lost: BTreeMap<GlobalId, (AddrVec, Duration)>,
    /// The time of this monitor's last successful connection to each daemon.
    reached: BTreeMap<GlobalId, (AddrVec, Duration)>,
    /// On the leader: the time at which each member's connection was refused.
    refusals: BTreeMap<GlobalId, BTreeMap<Rank, Duration>>,
    /// When a delayed shutdown begins.
    pub(super) shutdown_at: Option<Duration>,
}

/// The session of a manager or MDS with this monitor.
#[derive(Debug, Clone, Copy)]
struct DaemonSession {
    gid: GlobalId,
    ip: IpAddr,
    next_watch: Duration,
}

impl DaemonWatch {
    pub(super) fn opened(&mut self, session: SessionId, client: &Requester) {
        if let (EntityType::Mgr | EntityType::Mds, Some(ip)) = (client.entity.kind, client.ip()) {
            self.sessions
                .insert(session, DaemonSession { gid: client.global_id, ip, next_watch: Duration::ZERO });
            self.lost.remove(&client.global_id);
        }
    }
}

impl Operations {
    /// Requests the quorum to probe the daemons that are connected to this monitor and are due for a probe.
    pub(super) fn watch_daemons(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.mono;
        let watch = &mut self.daemon_watch;
        // An entry outlasts the announcements of all members, which would otherwise renew each other.
        watch.lost.retain(|_, (_, at)| now < *at + LOST_TTL * 3);
        watch.reached.retain(|_, (_, at)| now < *at + REACHED_TTL);
        watch.refusals.retain(|_, members| members.values().any(|at| now < *at + REFUSAL_TTL));
        if self.watching_quorum().is_none() {
            return;
        }
        let sessions = self.daemon_watch.sessions.iter().filter(|(_, local)| local.next_watch <= now);
        let due: Vec<_> =
            sessions.filter_map(|(id, local)| Some((*id, local.gid, self.probed_addrs(local)?))).collect();
        for (session, gid, addrs) in due {
            if let Some(local) = self.daemon_watch.sessions.get_mut(&session) {
                local.next_watch = now + WATCH_INTERVAL;
            }
            self.announce(cx, DaemonProbeOp::Watch, gid, addrs);
        }
    }

    /// Repeats all announcements for a new quorum, whose members may not have probed yet and whose leader has no
    /// reports.
    pub(super) fn restart_daemon_watch(&mut self, cx: &mut Cx<'_>) {
        self.daemon_watch.refusals.clear();
        self.daemon_watch.sessions.values_mut().for_each(|local| local.next_watch = Duration::ZERO);
        self.probe_daemons_again(cx);
    }

    /// Repeats the probes that are due, and those of daemons whose session has closed: one that exits keeps its port
    /// for some seconds.
    pub(super) fn probe_daemons_again(&mut self, cx: &mut Cx<'_>) {
        self.watch_daemons(cx);
        for (gid, (addrs, at)) in self.daemon_watch.lost.clone() {
            if cx.now.mono < at + LOST_TTL && self.addrs_in_map(gid) == Some(&addrs) {
                self.announce(cx, DaemonProbeOp::Lost, gid, addrs);
            }
        }
    }

    pub(super) fn daemon_session_closed(&mut self, cx: &mut Cx<'_>, session: SessionId) {
        let Some(local) = self.daemon_watch.sessions.remove(&session) else { return };
        let Some(addrs) = self.probed_addrs(&local) else { return };
        self.daemon_watch.lost.insert(local.gid, (addrs.clone(), cx.now.mono));
        self.announce(cx, DaemonProbeOp::Lost, local.gid, addrs);
    }

    /// Handles a probe message from another monitor, or from this one.
    pub(super) fn handle_daemon_probe(&mut self, cx: &mut Cx<'_>, from: Option<Rank>, probe: DaemonProbe) {
        if !self.state.option(opt::MON_FAST_FAILOVER) {
            return;
        }
        // After an election the message can overtake the victory. The member that gets its victory last announces again.
        if probe.op == DaemonProbeOp::Lost {
            self.daemon_watch.lost.entry(probe.gid).or_insert_with(|| (probe.addrs.clone(), cx.now.mono));
        }
        let is_member = self.watching_quorum().is_some_and(|it| it.epoch == probe.epoch && !it.learner);
        match probe.op {
            DaemonProbeOp::Lost | DaemonProbeOp::Gone if !is_member => {}
            DaemonProbeOp::Lost if bug::is_on(Bug::ClosedSessionProvesDeath) => {
                self.daemon_probed(cx, probe, ProbeResult::Gone);
            }
            DaemonProbeOp::Watch | DaemonProbeOp::Lost => cx.out.push(Effect::ProbeDaemon(probe)),
            DaemonProbeOp::Gone => {
                if let Some(from) = from.filter(|_| self.addrs_in_map(probe.gid) == Some(&probe.addrs)) {
                    self.daemon_watch.refusals.entry(probe.gid).or_default().insert(from, cx.now.mono);
                    self.count_refusals(cx, probe.gid);
                }
            }
        }
    }

    /// The result of an `Effect::ProbeDaemon`.
    pub fn daemon_probed(&mut self, cx: &mut Cx<'_>, probe: DaemonProbe, result: ProbeResult) {
        let now = cx.now.mono;
        match result {
            ProbeResult::Alive => {
                hosts::daemon_reached(&mut self.state.local_context(cx), probe.gid, &probe.addrs);
                self.daemon_watch.reached.insert(probe.gid, (probe.addrs, now));
                return;
            }
            ProbeResult::Unknown if !bug::is_on(Bug::TimeoutProvesDeath) => return,
            ProbeResult::Unknown | ProbeResult::Gone => {}
        }
        let reached = self.daemon_watch.reached.get(&probe.gid);
        let was_reached = reached.is_some_and(|(addrs, at)| *addrs == probe.addrs && now < *at + REACHED_TTL)
            || bug::is_on(Bug::FirewallProvesDeath);
        let Some(quorum) = self.watching_quorum().filter(|_| was_reached && probe.op == DaemonProbeOp::Lost)
        else {
            return;
        };
        let gone = DaemonProbe { op: DaemonProbeOp::Gone, ..probe };
        match quorum.is_leader {
            true => self.handle_daemon_probe(cx, Some(quorum.leader), gone),
            false => cx.out.send(&quorum.leader_addrs, gone, None),
        }
    }

    /// A result of `Effect::WatchHosts`.
    pub fn host_probed(&mut self, cx: &mut Cx<'_>, ip: IpAddr, silence: Option<Silence>) {
        hosts::host_probed(&mut self.state.local_context(cx), ip, silence);
    }

    /// The result of an `Effect::ProbeLeases`.
    pub fn leases_probed(&mut self, cx: &mut Cx<'_>, state: LeaseState) {
        hosts::leases_probed(&mut self.state.local_context(cx), state);
    }

    /// Returns whether the shutdown waits for the last beacon of an MDS on this host. In a reboot, systemd stops both at
    /// once. A second signal does not wait.
    /// It also waits briefly for the audit entries of reads.
    pub fn delay_shutdown(&mut self, cx: &mut Cx<'_>) -> bool {
        if self.daemon_watch.shutdown_at.take().is_some() || self.state.quorum.is_none() {
            return false;
        }
        let for_audit = log::flush_reads(&mut self.state.local_context(cx)).then_some(AUDIT_DELAY);
        let own = self.state.identity.addrs.msgr2_socket().map(|socket| socket.ip().to_canonical());
        let is_local_mds = |it: &DaemonSession| {
            Some(it.ip.to_canonical()) == own && self.state.maps.fs.map.daemon(Gid(it.gid.0)).is_some()
        };
        let for_mds = self.daemon_watch.sessions.values().any(is_local_mds).then_some(SHUTDOWN_DELAY);
        self.daemon_watch.shutdown_at = for_mds.or(for_audit).map(|delay| cx.now.mono + delay);
        self.daemon_watch.shutdown_at.is_some()
    }

    /// Returns whether a delayed shutdown begins now.
    pub fn take_due_shutdown(&mut self, cx: &Cx<'_>) -> bool {
        self.daemon_watch.shutdown_at.take_if(|at| cx.now.mono >= *at).is_some()
    }

    fn count_refusals(&mut self, cx: &mut Cx<'_>, gid: GlobalId) {
        let Some(quorum) = self.watching_quorum().filter(|quorum| quorum.is_leader) else { return };
        let refusals = self.daemon_watch.refusals.get(&gid).into_iter().flatten();
        let refused: BTreeSet<Rank> =
            refusals.filter(|(_, at)| cx.now.mono < **at + REFUSAL_TTL).map(|(rank, _)| *rank).collect();
        if !refused.is_superset(&quorum.members) && !bug::is_on(Bug::OneRefusalProvesDeath) {
            return;
        }
        self.daemon_watch.refusals.remove(&gid);
        let text = format!(
            "daemon with gid {} is dead: no monitor in the quorum can reach it at its address",
            gid.0
        );
        cx.out.log(Level::Info, text);
        let here = &mut self.state.local_context(cx);
        mgr::proven_dead(here, gid.0);
        fs::proven_dead(here, Gid(gid.0));
    }

    /// Recounts after the quorum has shrunk: the connections of all remaining members may have been refused.
    pub(super) fn recount_refusals(&mut self, cx: &mut Cx<'_>) {
        for gid in self.daemon_watch.refusals.keys().copied().collect::<Vec<_>>() {
            self.count_refusals(cx, gid);
        }
    }

    fn announce(&mut self, cx: &mut Cx<'_>, op: DaemonProbeOp, gid: GlobalId, addrs: AddrVec) {
        let Some(quorum) = self.watching_quorum() else { return };
        let probe = DaemonProbe { epoch: quorum.epoch, op, gid, addrs };
        let me = self.monmap().rank_of(&self.state.identity.name);
        for (rank, info) in self.monmap().by_rank() {
            if quorum.members.contains(&rank) && Some(rank) != me {
                cx.out.send(&info.addrs, probe.clone(), None);
            }
        }
        self.handle_daemon_probe(cx, me, probe);
    }

    /// Returns the quorum if fast failover applies. Returns `None` in a quorum with ceph-mon, which does not
    /// support probes.
    fn watching_quorum(&self) -> Option<&QuorumView> {
        self.state
            .quorum
            .as_ref()
            .filter(|quorum| quorum.all_moncluster && self.state.option(opt::MON_FAST_FAILOVER))
    }

    /// Returns the daemon's addresses only if they are on the session's source host: a daemon must not be able to
    /// direct monitors to other hosts.
    fn probed_addrs(&self, local: &DaemonSession) -> Option<AddrVec> {
        let addrs = self.addrs_in_map(local.gid).filter(|addrs| !addrs.is_blank())?;
        let mut ips = addrs.0.iter().map(|addr| addr.socket.map(|socket| socket.ip().to_canonical()));
        ips.all(|ip| ip == Some(local.ip.to_canonical())).then(|| addrs.clone())
    }

    /// Returns the daemon's addresses in its map. Standby managers have none.
    fn addrs_in_map(&self, gid: GlobalId) -> Option<&AddrVec> {
        let maps = &self.state.maps;
        match maps.fs.map.daemon(Gid(gid.0)) {
            Some(mds) => Some(&mds.addrs),
            None => (maps.mgr.map.active_gid == gid.0).then_some(&maps.mgr.map.active_addrs),
        }
    }
}
