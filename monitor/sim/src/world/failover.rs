//! Probes of managers and MDSs, and what monitors may conclude from them: a daemon that runs is never declared dead, and
//! one that was killed is replaced within a second.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_core::event::{Event, ProbeResult};
use mon_core::host_probe::DaemonWatch;
use mon_core::quorum::ConsensusCommand;
use mon_types::addr::AddrVec;
use mon_types::fsmap::MdsState;
use mon_types::id::GlobalId;

use super::{SimEvent, World};
use crate::process::{Process, Request};

const FAILOVER_MAX: Duration = Duration::from_secs(1);
/// Daemons open a new session within a second.
const RECONNECT: Duration = Duration::from_millis(1500);
/// The longest time for which a fault disconnects a daemon.
const CUT_MAX: Duration = Duration::from_secs(15);

/// The interval at which a monitor tries again to connect to a daemon.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// A monitor's connections to daemons.
#[derive(Debug, Default)]
pub(super) struct Probes {
    incarnation: u64,
    /// Each daemon's addresses, and the last report with its time of arrival.
    daemons: BTreeMap<GlobalId, (AddrVec, Option<(ProbeResult, Duration)>)>,
}

/// The firewall between the monitors and a daemon, chosen by the daemon's global ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Firewall {
    None,
    /// Rejects every connection to it, from its start.
    RejectsAll,
    /// While it has no session, connections to it time out.
    CutDrops,
    /// While it has no session, connections from this machine are rejected.
    CutRejects(usize),
}

impl Firewall {
    fn of(gid: GlobalId) -> Self {
        match gid.0 % 5 {
            0 => Self::RejectsAll,
            1 => Self::CutDrops,
            2 => Self::CutRejects((gid.0 % 3) as usize),
            _ => Self::None,
        }
    }
}

impl<P: Process> World<P> {
    pub(super) fn watch_daemons(&mut self, node: usize, watch: &DaemonWatch) {
        let incarnation = self.nodes[node].incarnation;
        let earlier =
            self.probes.remove(&node).filter(|it| it.incarnation == incarnation).unwrap_or_default();
        let last = |gid, addrs| earlier.daemons.get(gid).filter(|it| it.0 == addrs).and_then(|it| it.1);
        let daemons =
            watch.iter().map(|(gid, addrs)| (*gid, (addrs.clone(), last(gid, addrs.clone())))).collect();
        self.probes.insert(node, Probes { incarnation, daemons });
    }

    /// Reports each connection whose state has changed, and repeats the attempts that fail.
    pub(super) fn probe_daemons(&mut self) {
        let mut all = std::mem::take(&mut self.probes);
        all.retain(|node, probes| probes.incarnation == self.nodes[*node].incarnation);
        for (node, Probes { incarnation, daemons }) in &mut all {
            for (gid, (addrs, last)) in daemons {
                let result = self.connect_to_daemon(*node, *gid);
                let is_due = |(before, at): (ProbeResult, Duration)| {
                    self.now > at
                        && (before != result
                            || result != ProbeResult::Alive && self.now >= at + PROBE_INTERVAL)
                };
                if last.is_none_or(is_due) {
                    let at = self.now + self.random_duration(self.plan.latencies.delay) * 2;
                    let event = Event::DaemonProbed { gid: *gid, addrs: addrs.clone(), result }.into();
                    self.schedule(at, SimEvent::Session { node: *node, incarnation: *incarnation, event });
                    *last = Some((result, at));
                }
            }
        }
        self.probes = all;
    }

    fn connect_to_daemon(&self, node: usize, gid: GlobalId) -> ProbeResult {
        match (self.daemons.has_session(gid), Firewall::of(gid)) {
            (None, _) | (_, Firewall::RejectsAll) => ProbeResult::Gone,
            (Some(false), Firewall::CutDrops) => ProbeResult::Unknown,
            (Some(false), Firewall::CutRejects(from)) if from == node && !self.is_alone(node) => {
                ProbeResult::Gone
            }
            (Some(_), Firewall::None | Firewall::CutDrops | Firewall::CutRejects(_)) => ProbeResult::Alive,
        }
    }

    /// A single monitor has no second opinion.
    fn is_alone(&self, node: usize) -> bool {
        self.nodes[node].core().is_none_or(|core| core.consensus().monmap().size() <= 1)
    }

    /// Checks a monitor's log line for a false failover. The maps do not show whether a daemon was removed because
    /// of a probe or the beacon grace.
    pub(super) fn check_death(&mut self, node: usize, line: &str) {
        let gid = line.strip_prefix("daemon with gid ").and_then(|rest| rest.split(' ').next()?.parse().ok());
        // The other members were removed while the firewall rejected this one, so it rejects all monitors.
        let is_excused = |gid| {
            matches!(Firewall::of(gid), Firewall::CutRejects(from) if from == node) && self.is_alone(node)
        };
        if gid.map(GlobalId).is_some_and(|gid| self.daemons.has_session(gid).is_some() && !is_excused(gid)) {
            self.violate("false failover", format!("it runs, but: {line}"));
        }
    }

    /// Checks that in a healthy cluster reconnects, an election and a monitor restart replace no daemon, and that a
    /// kill does.
    pub(super) fn drill_failover(&mut self) {
        self.event_queue.retain(|event| !matches!(event, SimEvent::Repair(_)));
        // A daemon that an earlier fault has cut off is rightly replaced when its beacon grace ends.
        let cut_off = |world: &Self| world.daemons.cut_off().map(|gid| format!("{gid:?} has no session"));
        if let Some(lack) = self.wait_for(CUT_MAX + RECONNECT * 2, cut_off) {
            return self.violate("liveness: daemons", lack);
        }
        self.run_for(RECONNECT * 2);
        self.wait_for_daemons();
        let Some(leader) = self.leader().filter(|_| self.violation.is_none()) else { return };
        let before = self.serving();
        match self.plan.seed % 3 {
            0 => before.iter().for_each(|gid| self.move_daemon(*gid)),
            1 => drop(self.send_request(leader, Request::Consensus(ConsensusCommand::StepDown))),
            _ => _ = self.kill_until(leader, false, self.now + Duration::from_millis(200)),
        }
        self.run_for(RECONNECT * 2);
        if self.serving() != before {
            return self.violate("false failover", format!("{before:?} became {:?}", self.serving()));
        }
        if self.wait_for(RECONNECT * 10, Self::lacks_quorum).is_some() {
            return;
        }
        self.run_for(RECONNECT * 2);
        let maps = &self.invariants.committed().daemon_maps;
        let manager = maps.mgr.as_ref().filter(|map| !map.standbys.is_empty()).map(|map| map.active_gid);
        let has_standby = maps.fsmap().is_some_and(|map| !map.standbys.is_empty());
        let mds = self.serving().into_iter().skip(1).take(1).filter(|_| has_standby);
        for gid in manager.map(GlobalId).into_iter().chain(mds).collect::<Vec<_>>() {
            // The monitors may not reach a daemon that is still cut off.
            let can_be_proven = matches!(Firewall::of(gid), Firewall::None | Firewall::CutDrops)
                && self.daemons.has_session(gid) == Some(true);
            if !can_be_proven || !self.kill_daemon(gid) {
                continue;
            }
            let stays =
                |world: &Self| world.serving().contains(&gid).then(|| format!("{gid:?} still serves"));
            if let Some(lack) = self.wait_for(FAILOVER_MAX, stays) {
                return self.violate("slow failover", lack);
            }
        }
    }

    /// Returns the active manager, then the active MDS daemons.
    fn serving(&self) -> Vec<GlobalId> {
        let maps = &self.invariants.committed().daemon_maps;
        let daemons = maps.fsmap().into_iter().flat_map(|map| map.daemons());
        let active = daemons.filter(|info| info.state == MdsState::ACTIVE).map(|info| info.gid.0);
        maps.mgr.iter().map(|map| map.active_gid).chain(active).map(GlobalId).collect()
    }
}
