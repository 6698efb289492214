//! The connection to the active manager, Ceph's `MgrClient`: it follows the MgrMap, and reports this monitor's options,
//! perf counters and slow ops. `mgr_proxy.rs` sends commands over it.

use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::features::Features;
use mon_types::message::mgr_client::DaemonHealthMetric;
use mon_types::message::{Envelope, MMgrConfigure, MMgrUpdate, Message};

use super::Operations;
use crate::cx::Cx;
use crate::effect::{Effect, Level};
use crate::mgr_client::{ConnectionId, MgrEffect, MgrEvent};

#[derive(Debug, Default)]
pub(super) struct MgrClient {
    /// The global ID and addresses of the available manager.
    target: Option<(u64, AddrVec)>,
    connection: ConnectionId,
    state: State,
}

#[derive(Debug, Default)]
enum State {
    /// No manager is available.
    #[default]
    Idle,
    Retry {
        at: Duration,
    },
    Connecting,
    /// Commands can be sent.
    Connected,
    /// `MMgrOpen` was sent too. Reports start when the manager requests them.
    Open(Option<Reports>),
}

#[derive(Debug)]
struct Reports {
    period: Duration,
    priority_min: u32,
    next: Duration,
}

/// Prevents a busy loop when a manager rejects the monitor immediately.
const RETRY_INTERVAL_MIN: Duration = Duration::from_millis(50);

impl MgrClient {
    pub(super) fn is_connected(&self) -> bool {
        matches!(self.state, State::Connected | State::Open(_))
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        match &self.state {
            State::Retry { at } => Some(*at),
            State::Open(reports) => reports.as_ref().map(|reports| reports.next),
            State::Idle | State::Connecting | State::Connected => None,
        }
    }

    fn connect(&mut self, cx: &mut Cx<'_>) {
        self.connection.0 += 1;
        let (state, effect) = match &self.target {
            Some((_, addrs)) => {
                (State::Connecting, MgrEffect::Connect { connection: self.connection, addrs: addrs.clone() })
            }
            None => (State::Idle, MgrEffect::Disconnect),
        };
        self.state = state;
        emit(cx, effect);
    }
}

pub(super) fn emit(cx: &mut Cx<'_>, effect: MgrEffect) {
    cx.out.push(Effect::Mgr(Box::new(effect)));
}

impl Operations {
    /// Connects to the active manager after a change of the MgrMap or the monmap.
    pub(super) fn follow_mgr(&mut self, cx: &mut Cx<'_>) {
        let map = &self.state.maps.mgr.map;
        let target = map.available.then(|| (map.active_gid, map.active_addrs.clone()));
        if target != self.mgr.target {
            self.mgr.target = target;
            self.mgr.connect(cx);
            self.drop_abandoned_mgr_commands(cx);
        }
        self.open_reports(cx);
    }

    /// Handles an event of the connection to the manager.
    pub fn mgr_event(&mut self, cx: &mut Cx<'_>, connection: ConnectionId, event: MgrEvent) {
        if connection != self.mgr.connection {
            return;
        }
        match event {
            MgrEvent::Connected => {
                self.mgr.state = State::Connected;
                self.open_reports(cx);
                self.resend_mgr_commands(cx);
            }
            MgrEvent::Closed => {
                let interval = self.state.read(cx).option(opt::MGR_CONNECT_RETRY_INTERVAL);
                self.mgr.state =
                    State::Retry { at: cx.now.mono.saturating_add(interval.max(RETRY_INTERVAL_MIN)) };
            }
            MgrEvent::Message(envelope) => match *envelope {
                Envelope { tid, message: Message::MgrCommandReply(reply) } => {
                    self.mgr_replied(cx, tid, reply)
                }
                Envelope { message: Message::MgrConfigure(configure), .. } => {
                    self.configure_reports(cx, &configure)
                }
                Envelope { message, .. } => self.drop_unhandled(cx, "the manager", &message),
            },
        }
    }

    /// Reconnects or reports, if that is due.
    pub(super) fn tick_mgr(&mut self, cx: &mut Cx<'_>) {
        if self.mgr.deadline().is_none_or(|at| cx.now.mono < at) {
            return;
        }
        let State::Open(Some(reports)) = &mut self.mgr.state else { return self.mgr.connect(cx) };
        reports.next = cx.now.mono + reports.period;
        let (name, priority_min) = (self.state.identity.name.clone(), reports.priority_min);
        let slow_ops = self.slow_ops(cx);
        emit(cx, MgrEffect::Report { name, priority_min, slow_ops });
    }

    /// Sends `MMgrOpen` if this monitor is in the monmap. The manager knows no other monitors, and would close the
    /// connection of a learner that reports.
    fn open_reports(&mut self, cx: &mut Cx<'_>) {
        let identity = &self.state.identity;
        if !matches!(self.mgr.state, State::Connected) || self.monmap().rank_of(&identity.name).is_none() {
            return;
        }
        self.mgr.state = State::Open(None);
        emit(cx, MgrEffect::Open { name: identity.name.clone() });
        // Otherwise a manager reads metadata only with a new monmap, and shows the old version after an upgrade.
        // Features do not distinguish 17.2.0, which lacks the message, from 18, so the cluster's release decides.
        let has_update = Features(self.state.maps.mgr.map.active_features).contains(Features::SERVER_QUINCY)
            && self.monmap().min_mon_release.0 >= 18;
        if has_update {
            let update = MMgrUpdate {
                daemon_name: identity.name.clone(),
                service_name: "mon".into(),
                update: Some((identity.metadata.clone(), Default::default())),
            };
            emit(cx, MgrEffect::Send(update.into()));
        }
    }

    fn configure_reports(&mut self, cx: &mut Cx<'_>, configure: &MMgrConfigure) {
        let State::Open(reports) = &mut self.mgr.state else { return };
        *reports = (configure.stats_period > 0).then(|| Reports {
            period: Duration::from_secs(configure.stats_period.into()),
            priority_min: configure.stats_threshold,
            next: cx.now.mono,
        });
        self.tick_mgr(cx);
    }

    /// Returns the metric from which the manager raises `SLOW_OPS`.
    fn slow_ops(&self, cx: &mut Cx<'_>) -> DaemonHealthMetric {
        let limit = self.state.read(cx).option(opt::MON_OP_COMPLAINT_TIME);
        let ages = self.ops_in_flight().map(|operation| cx.now.mono.saturating_sub(operation.arrived));
        let (count, oldest) = ages
            .filter(|age| *age > limit)
            .fold((0, Duration::ZERO), |(count, oldest), age| (count + 1, oldest.max(age)));
        let seconds = u32::try_from(oldest.as_secs()).unwrap_or(u32::MAX);
        if count > 0 {
            cx.out.log(
                Level::Warn,
                format!("reporting {count} slow ops, the oldest is {seconds} s old; see 'ops'"),
            );
        }
        DaemonHealthMetric { kind: DaemonHealthMetric::SLOW_OPS, count, seconds }
    }
}
