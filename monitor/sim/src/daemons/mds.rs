//! A simulated MDS: starts as a standby, takes a rank through its states, and restarts when it is removed from the
//! map.

use mon_core::event::ClientInfo;
use mon_types::encode::Decode;
use mon_types::fsmap::{FsMap, Gid, INLINE_DATA, MdsMap, MdsState};
use mon_types::id::{MapEpoch, Version};
use mon_types::message::{Envelope, MMDSBeacon, Message, PaxosServiceMessage};
use mon_types::release::Release;
use rand::RngExt;

use super::{Program, Turn};
use crate::invariant::CheckResult;
use crate::invariant::daemon_maps::DaemonMaps;
use crate::node::fsid;

#[derive(Debug)]
pub(super) struct MetadataServer {
    /// The newest mdsmap epoch received.
    epoch: MapEpoch,
    /// This daemon's state in that map.
    state: MdsState,
    /// The state requested in its beacons.
    wanted: MdsState,
    seq: u64,
}

impl Program for MetadataServer {
    fn connected(&mut self, turn: &mut Turn<'_>) {
        turn.subscribe("mdsmap", self.epoch.next().0);
    }

    fn tick(&mut self, turn: &mut Turn<'_>) {
        if self.wanted == self.state {
            self.wanted = self.next_state(turn);
        }
        self.seq += 1;
        let mut compat = FsMap::initial(Release::Tentacle, Default::default()).default_compat;
        compat.incompat.insert(INLINE_DATA.0, INLINE_DATA.1);
        turn.send(MMDSBeacon {
            paxos: PaxosServiceMessage::at(Version(self.epoch.0.into())),
            fsid: fsid(),
            gid: Gid(turn.me.global_id.0),
            state: self.wanted,
            seq: self.seq,
            name: turn.me.entity.id.clone(),
            compat,
            health: Default::default(),
            metadata: Default::default(),
            features: turn.me.features,
            join_fs: String::new(),
        });
    }

    fn handle_message(&mut self, turn: &mut Turn<'_>, envelope: Envelope) -> CheckResult {
        let map = match envelope.message {
            Message::MdsMap(message) => {
                MdsMap::from_bytes(&message.encoded).map_err(|error| error.to_string())?
            }
            Message::MdsBeacon(_) => return Ok(()),
            other => return Err(format!("{} was not requested", other.name())),
        };
        if map.epoch <= self.epoch {
            return Ok(());
        }
        self.epoch = map.epoch;
        let gid = Gid(turn.me.global_id.0);
        let Some(info) = map.daemons.get(&gid) else {
            turn.exits = self.state != MdsState::BOOT;
            return Ok(());
        };
        let committed = turn.maps.fs.get(&map.epoch).and_then(|map| map.daemon(gid));
        if committed.is_none_or(|committed| (committed.state, committed.rank) != (info.state, info.rank)) {
            return Err(format!(
                "was sent state {}, which differs from fsmap {}",
                info.state.name(),
                map.epoch
            ));
        }
        if info.state != self.state {
            (self.state, self.wanted) = (info.state, info.state);
        }
        Ok(())
    }

    fn waiting_for(&self, me: &ClientInfo, maps: &DaemonMaps) -> Option<String> {
        let rests = [MdsState::ACTIVE, MdsState::STANDBY, MdsState::STANDBY_REPLAY].contains(&self.state);
        match maps.fsmap().and_then(|map| map.daemon(Gid(me.global_id.0))) {
            Some(info) if rests && info.state == self.state && !info.is_laggy() => None,
            Some(info) => Some(format!("is {}, and {} in the map", self.state.name(), info.state.name())),
            None => Some("is not in the map".into()),
        }
    }
}

impl MetadataServer {
    pub(super) fn new() -> Self {
        Self { epoch: MapEpoch(0), state: MdsState::BOOT, wanted: MdsState::BOOT, seq: 0 }
    }

    /// Returns the state to request once the work of the current state is done.
    fn next_state(&self, turn: &mut Turn<'_>) -> MdsState {
        let is_unlucky = !turn.faults_ended && self.state != MdsState::BOOT && turn.rng.random_bool(0.01);
        match self.state {
            state if is_unlucky && state.holds_rank() && turn.rng.random() => MdsState::DAMAGED,
            _ if is_unlucky => MdsState::DNE,
            MdsState::REPLAY if turn.rng.random() => MdsState::RESOLVE,
            MdsState::REPLAY | MdsState::RESOLVE => MdsState::RECONNECT,
            MdsState::RECONNECT => MdsState::REJOIN,
            MdsState::REJOIN if turn.rng.random() => MdsState::CLIENTREPLAY,
            MdsState::CREATING | MdsState::STARTING | MdsState::REJOIN | MdsState::CLIENTREPLAY => {
                MdsState::ACTIVE
            }
            MdsState::STOPPING => MdsState::STOPPED,
            state => state,
        }
    }
}
