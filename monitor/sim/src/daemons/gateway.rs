//! A simulated NVMe-oF gateway: sends beacons of either version, and restarts when it is failed.

use mon_core::event::ClientInfo;
use mon_types::message::{Envelope, Message};
use moncluster_gateway::{Abort, Gateway, TOPIC, subsystem};

use super::{GATEWAYS, Program, Turn, gateway_id};
use crate::invariant::CheckResult;
use crate::invariant::daemon_maps::DaemonMaps;

#[derive(Debug)]
pub(super) struct Process(Gateway);

impl Process {
    /// `number` distinguishes the process from all others.
    pub(super) fn new(id: u8, number: u32) -> Self {
        let subsystems = vec![subsystem("nqn.a", 1..=GATEWAYS.into(), &format!("192.0.2.{id}:0/{number}"))];
        Self(Gateway::new(&gateway_id(id), subsystems, id > 0))
    }
}

impl Program for Process {
    fn connected(&mut self, turn: &mut Turn<'_>) {
        turn.subscribe(TOPIC, 0);
    }

    fn tick(&mut self, turn: &mut Turn<'_>) {
        turn.send(self.0.beacon());
    }

    fn handle_message(&mut self, turn: &mut Turn<'_>, envelope: Envelope) -> CheckResult {
        let Message::GatewayMap(map) = envelope.message else {
            return Err(format!("{} was not requested", envelope.message.name()));
        };
        match self.0.handle_map(&map) {
            Ok(()) => {}
            Err(Abort::EntryRemoved) => turn.exits = true,
            Err(Abort::EpochFell) => return Err(format!("is sent epoch {} after a later one", map.epoch)),
        }
        Ok(())
    }

    fn waiting_for(&self, _: &ClientInfo, _: &DaemonMaps) -> Option<String> {
        (!self.0.serves_only_its_own()).then(|| format!("serves the ANA groups {:?}", self.0.optimized()))
    }
}
