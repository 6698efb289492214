//! The processes of OSDs, managers and MDS daemons, and their sessions. Connections are ordered. A daemon's
//! messages may arrive after it has moved to another monitor, or has died.

use std::time::Duration;

use mon_core::event::{ClientInfo, Event, SessionId};
use mon_types::id::GlobalId;
use mon_types::osd::OsdId;
use rand::RngExt;

use super::users::Delivery;
use super::{SimEvent, World};
use crate::daemons::{Daemon, Program, Turn};
use crate::invariant::CheckResult;
use crate::process::Process;
use crate::users::Link;

/// First session ID of the daemons, above those of users.
const SESSIONS: u64 = 1 << 32;

#[derive(Debug, Default)]
pub(super) struct Daemons {
    hosts: Vec<Host>,
    processes_started: u32,
    sessions_opened: u64,
}

/// The host of one daemon.
#[derive(Debug)]
struct Host {
    daemon: Daemon,
    process: Option<(ClientInfo, Box<dyn Program>)>,
    link: Option<Link>,
}

impl Daemons {
    /// Returns whether a daemon has a session, or `None` if its process has exited.
    pub(super) fn has_session(&self, gid: GlobalId) -> Option<bool> {
        self.host_of(gid).map(|host| self.hosts[host].link.is_some())
    }

    /// Returns a daemon that runs without a session.
    pub(super) fn cut_off(&self) -> Option<GlobalId> {
        let unlinked = self.hosts.iter().filter(|host| host.link.is_none());
        unlinked.filter_map(|host| host.process.as_ref()).map(|(me, _)| me.global_id).next()
    }

    fn host_of(&self, gid: GlobalId) -> Option<usize> {
        self.hosts.iter().position(|host| host.process.as_ref().is_some_and(|(me, _)| me.global_id == gid))
    }

    fn owner(&self, session: SessionId) -> Option<usize> {
        self.hosts.iter().position(|host| host.link.as_ref().is_some_and(|link| link.session == session))
    }
}

impl<P: Process> World<P> {
    pub(super) fn install_daemons(&mut self) {
        for (host, daemon) in Daemon::all().enumerate() {
            self.daemons.hosts.push(Host { daemon, process: None, link: None });
            let at = self.now + self.random_duration((0, 1_000_000));
            self.schedule(at, SimEvent::Daemon { host });
        }
    }

    /// Runs a daemon's once-a-second tick, unless it dies or is disconnected for a while.
    pub(super) fn daemon_turn(&mut self, host: usize) {
        let fate = if self.faults_ended { None } else { Some(self.rng.random_range(0..100)) };
        let pause = match fate {
            Some(0) if self.daemons.hosts[host].daemon.may_die() => {
                self.stop_daemon(host);
                (0, 15_000_000)
            }
            // It returns with its old state, and may have been replaced by then.
            Some(1) => {
                self.disconnect_daemon(host);
                (0, 15_000_000)
            }
            Some(2..8) => {
                self.disconnect_daemon(host);
                (0, 100_000)
            }
            Some(_) | None => {
                self.connect_daemon(host);
                self.run_daemon(host, |program, turn| {
                    program.tick(turn);
                    Ok(())
                });
                (500_000, 1_000_000)
            }
        };
        let at = self.now + self.random_duration(pause);
        self.schedule(at, SimEvent::Daemon { host });
    }

    /// Starts the process and opens a session, where either is missing.
    fn connect_daemon(&mut self, host: usize) {
        if let Some(link) = &self.daemons.hosts[host].link {
            let machine = &self.nodes[link.node];
            if machine.incarnation == link.incarnation
                && machine.process.is_some()
                && self.is_member(link.node)
            {
                return;
            }
            self.disconnect_daemon(host);
        }
        let is_there = |node: &usize| self.nodes[*node].process.is_some() && self.is_member(*node);
        let members: Vec<usize> = (0..self.nodes.len()).filter(is_there).collect();
        if members.is_empty() {
            return;
        }
        let node = members[self.rng.random_range(0..members.len())];
        let Daemons { hosts, processes_started, sessions_opened } = &mut self.daemons;
        let this = &mut hosts[host];
        let (me, _) = this.process.get_or_insert_with(|| {
            *processes_started += 1;
            this.daemon.start(*processes_started)
        });
        *sessions_opened += 1;
        let (session, life, now) =
            (SessionId(SESSIONS + *sessions_opened), self.nodes[node].incarnation, self.now);
        this.link = Some(Link {
            session,
            node,
            incarnation: life,
            since: now,
            arrival_at_monitor: now,
            arrival_at_client: now,
        });
        let client = me.clone();
        self.send_as_daemon(host, |session| Event::ClientOpened { session, client: client.into() });
        self.run_daemon(host, |program, turn| {
            program.connected(turn);
            Ok(())
        });
    }

    /// Disconnects a daemon. It opens another session at its next turn.
    pub(super) fn move_daemon(&mut self, gid: GlobalId) {
        if let Some(host) = self.daemons.host_of(gid) {
            self.disconnect_daemon(host);
        }
    }

    /// Kills a daemon permanently. Returns whether it was running.
    pub(super) fn kill_daemon(&mut self, gid: GlobalId) -> bool {
        let Some(host) = self.daemons.host_of(gid) else { return false };
        self.stop_daemon(host);
        self.event_queue.retain(|event| !matches!(event, SimEvent::Daemon { host: other } if *other == host));
        true
    }

    /// Cuts an OSD off without closing its session, as the loss of its host's link does.
    pub(super) fn isolate_osd(&mut self, osd: OsdId) {
        let Some(host) = self.daemons.hosts.iter().position(|it| it.daemon == Daemon::Osd(osd)) else {
            return;
        };
        self.daemons.hosts[host].link = None;
        self.event_queue.retain(|event| !matches!(event, SimEvent::Daemon { host: other } if *other == host));
        self.without_peers.insert(osd);
        self.invariants.host_went_silent(osd);
    }

    pub(super) fn rejoin_osd(&mut self, osd: OsdId) {
        self.without_peers.remove(&osd);
        if let Some(host) = self.daemons.hosts.iter().position(|it| it.daemon == Daemon::Osd(osd)) {
            self.schedule(self.now, SimEvent::Daemon { host });
        }
    }

    fn disconnect_daemon(&mut self, host: usize) {
        self.send_as_daemon(host, |session| Event::ClientClosed { session });
        self.daemons.hosts[host].link = None;
    }

    fn stop_daemon(&mut self, host: usize) {
        self.disconnect_daemon(host);
        if let Some((me, _)) = self.daemons.hosts[host].process.take() {
            self.trace.line(self.now, || format!("{} at {} exits", me.entity, me.addrs));
        }
    }

    /// Runs one step of a daemon that has a session.
    fn run_daemon(&mut self, host: usize, step: impl FnOnce(&mut dyn Program, &mut Turn<'_>) -> CheckResult) {
        let Host { process: Some((me, program)), link: Some(_), .. } = &mut self.daemons.hosts[host] else {
            return;
        };
        let maps = &self.invariants.committed().daemon_maps;
        let mut turn = Turn {
            me,
            maps,
            rng: &mut self.rng,
            faults_ended: self.faults_ended,
            outbox: Vec::new(),
            exits: false,
        };
        if let Err(what) = step(program.as_mut(), &mut turn) {
            let what = format!("{}: {what}", me.entity);
            return self.violate("daemons", what);
        }
        let Turn { outbox: said, exits, .. } = turn;
        said.iter().for_each(|envelope| self.invariants.daemon_sent(me, &envelope.message));
        for envelope in said {
            self.send_as_daemon(host, |session| Event::ClientMessage { session, message: envelope.into() });
        }
        if exits {
            self.stop_daemon(host);
        }
    }

    fn send_as_daemon(&mut self, host: usize, event: impl FnOnce(SessionId) -> Event) {
        let delay = self.random_duration(self.plan.latencies.delay);
        let Some(link) = &mut self.daemons.hosts[host].link else { return };
        link.arrival_at_monitor = link.arrival_at_monitor.max(self.now + delay);
        let (node, life, at, event) =
            (link.node, link.incarnation, link.arrival_at_monitor, event(link.session).into());
        self.schedule(at, SimEvent::Session { node, incarnation: life, event });
    }

    /// Sends a monitor's message to the daemon that owns the session, if any.
    pub(super) fn send_to_daemon(&mut self, session: SessionId, word: Delivery) {
        let Some(host) = self.daemons.owner(session) else { return };
        let delay = self.random_duration(self.plan.latencies.delay);
        let Some(link) = &mut self.daemons.hosts[host].link else { return };
        link.arrival_at_client = link.arrival_at_client.max(self.now + delay);
        let at = link.arrival_at_client;
        self.schedule(at, SimEvent::ToDaemon { session, delivery: Box::new(word) });
    }

    pub(super) fn deliver_to_daemon(&mut self, session: SessionId, word: Delivery) {
        let Some(host) = self.daemons.owner(session) else { return };
        match word {
            Delivery::Message(envelope) => {
                let daemon = self.daemons.hosts[host].daemon;
                self.trace.line(self.now, || format!("{daemon:?} <- {}", envelope.message.name()));
                self.run_daemon(host, |program, turn| program.handle_message(turn, *envelope));
            }
            Delivery::Closed => self.daemons.hosts[host].link = None,
            // Daemons already have a global ID.
            Delivery::GlobalId(_) => {}
        }
    }

    /// Checks that without faults all OSDs come up, all PGs are created, and a manager and all ranks become active.
    pub(super) fn wait_for_daemons(&mut self) {
        const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);
        let lack = |world: &Self| {
            world.daemons.hosts.iter().find_map(|host| {
                let Some((me, program)) = &host.process else {
                    return Some(format!("{:?} does not run", host.daemon));
                };
                let lack = program.waiting_for(me, &world.invariants.committed().daemon_maps)?;
                Some(format!("{} {lack}", me.entity))
            })
        };
        if let Some(lack) = self.wait_for(RECOVERY_TIMEOUT, lack) {
            self.violate("liveness: daemons", lack);
        }
    }
}
