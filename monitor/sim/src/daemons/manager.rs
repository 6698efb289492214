//! A simulated manager: sends beacons, becomes active when the mgrmap says so, and restarts when it is replaced.

use mon_core::event::ClientInfo;
use mon_types::encode::Decode;
use mon_types::message::{Envelope, MMgrBeacon, Message};
use mon_types::mgrmap::MgrMap;

use super::{Program, Turn};
use crate::invariant::CheckResult;
use crate::invariant::daemon_maps::DaemonMaps;
use crate::node::fsid;

#[derive(Debug, Default)]
pub(super) struct Manager {
    /// The first mgrmap epoch not yet received.
    next: u32,
    is_active: bool,
}

impl Program for Manager {
    fn connected(&mut self, turn: &mut Turn<'_>) {
        turn.subscribe("mgrmap", self.next);
    }

    fn tick(&mut self, turn: &mut Turn<'_>) {
        turn.send(MMgrBeacon {
            fsid: fsid(),
            gid: turn.me.global_id.0,
            name: turn.me.entity.id.clone(),
            available: self.is_active,
            server_addrs: if self.is_active { turn.me.addrs.clone() } else { Default::default() },
            features: turn.me.features,
            ..MMgrBeacon::default()
        });
    }

    fn handle_message(&mut self, turn: &mut Turn<'_>, envelope: Envelope) -> CheckResult {
        let Message::MgrMap(message) = envelope.message else {
            return Err(format!("{} was not requested", envelope.message.name()));
        };
        let map = MgrMap::from_bytes(&message.map.0).map_err(|error| error.to_string())?;
        if map.epoch.0 == u32::MAX {
            turn.exits = true;
            return if self.is_active { Ok(()) } else { Err("is told to restart as a standby".into()) };
        }
        if map.epoch.0 < self.next {
            return Err(format!("is sent mgrmap {} after a later one", map.epoch));
        }
        self.next = map.epoch.0 + 1;
        let is_active = map.active_gid == turn.me.global_id.0;
        turn.exits = self.is_active && !is_active;
        self.is_active = is_active;
        Ok(())
    }

    fn waiting_for(&self, me: &ClientInfo, maps: &DaemonMaps) -> Option<String> {
        let Some(map) = maps.mgr.as_ref().filter(|map| map.available) else {
            return Some("sees no manager that is available".into());
        };
        let is_known = map.active_gid == me.global_id.0 || map.standbys.contains_key(&me.global_id.0);
        (!is_known).then(|| "is not in the map".into())
    }
}
