//! A simulated OSD: boots, follows the OSD map, creates PGs, and reports other OSDs as failed, truthfully or not.

use std::collections::BTreeSet;

use mon_core::event::ClientInfo;
use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{OsdId, OsdMap, PgId};
use mon_types::id::{MapEpoch, Version};
use mon_types::message::osd::{FailureFlags, Superblock};
use mon_types::message::{
    Envelope, MOSDAlive, MOSDBeacon, MOSDBoot, MOSDFailure, MOSDMap, MOSDMarkMeDown, MOSDPGCreated, Message,
    PaxosServiceMessage,
};
use rand::RngExt;

use super::{Daemon, OSDS, Program, Turn, osd_uuid};
use crate::invariant::CheckResult;
use crate::invariant::daemon_maps::DaemonMaps;
use crate::node::fsid;

#[derive(Debug)]
pub(super) struct Osd {
    id: OsdId,
    /// The newest OSD map epoch received.
    epoch: MapEpoch,
    /// PGs that this OSD has created in pools still being created. They are reported again in each new session.
    created: BTreeSet<PgId>,
    /// A failure report that is delayed for a long time.
    late_report: Option<MOSDFailure>,
}

impl Program for Osd {
    fn connected(&mut self, turn: &mut Turn<'_>) {
        turn.subscribe("osdmap", self.epoch.next().0);
        turn.subscribe("osd_pg_creates", 0);
        for pg in &self.created {
            turn.send(MOSDPGCreated { paxos: self.paxos(), pg: *pg });
        }
    }

    fn tick(&mut self, turn: &mut Turn<'_>) {
        let Some(map) = turn.maps.osd.get(&self.epoch).map(|stored| &stored.map) else { return };
        self.created
            .retain(|pg| map.pool(pg.pool).is_none_or(|pool| pool.flags.contains(PoolFlags::CREATING)));
        if !self.is_up(turn.me, map) {
            if map.exists(self.id) {
                self.boot(turn);
            }
            return;
        }
        if turn.faults_ended {
            return;
        }
        match turn.rng.random_range(0..100) {
            0..12 => self.report(turn, map),
            12..24 => self.late_report.take().into_iter().for_each(|report| turn.send(report)),
            24..28 => turn.send(MOSDAlive { paxos: self.paxos(), want: self.epoch }),
            28..40 => turn.send(MOSDBeacon { paxos: self.paxos(), ..MOSDBeacon::default() }),
            40 if Daemon::Osd(self.id).may_die() => self.stop(turn),
            _ => {}
        }
    }

    fn handle_message(&mut self, turn: &mut Turn<'_>, envelope: Envelope) -> CheckResult {
        match envelope.message {
            Message::OsdMap(message) => self.handle_maps(turn.maps, &message),
            Message::OsdPgCreate2(order) => {
                for pg in order.pgs.keys().map(|shard| shard.pg) {
                    if self.created.insert(pg) {
                        turn.send(MOSDPGCreated { paxos: self.paxos(), pg });
                    }
                }
                Ok(())
            }
            other => Err(format!("{} was not requested", other.name())),
        }
    }

    fn waiting_for(&self, me: &ClientInfo, maps: &DaemonMaps) -> Option<String> {
        match maps.osdmap() {
            Some(map) if map.epoch != self.epoch => {
                Some(format!("has map {}, not {}", self.epoch, map.epoch))
            }
            Some(map) if self.is_up(me, map) && map.is_in(self.id) => None,
            Some(_) | None => Some("is not up and in".into()),
        }
    }
}

impl Osd {
    pub(super) fn new(id: OsdId) -> Self {
        Self { id, epoch: MapEpoch(0), created: BTreeSet::new(), late_report: None }
    }

    fn paxos(&self) -> PaxosServiceMessage {
        PaxosServiceMessage::at(Version(self.epoch.0.into()))
    }

    fn is_up(&self, me: &ClientInfo, map: &OsdMap) -> bool {
        map.up_osd_at(&me.addrs) == Some(self.id)
    }

    fn boot(&self, turn: &mut Turn<'_>) {
        let superblock = Superblock {
            cluster: fsid(),
            whoami: self.id,
            osd: osd_uuid(self.id),
            current_epoch: self.epoch,
            newest_map: self.epoch,
            ..Superblock::default()
        };
        let (cluster, osd_features) = (turn.me.addrs.clone(), turn.me.features);
        turn.send(MOSDBoot { paxos: self.paxos(), superblock, cluster, osd_features, ..MOSDBoot::default() });
    }

    fn stop(&self, turn: &mut Turn<'_>) {
        turn.send(MOSDMarkMeDown {
            paxos: self.paxos(),
            fsid: fsid(),
            target: self.id,
            target_addrs: turn.me.addrs.clone(),
            epoch: self.epoch,
            ..MOSDMarkMeDown::default()
        });
        turn.exits = true;
    }

    /// Reports another OSD as unresponsive, refusing connections, or alive again. A monitor cannot verify the
    /// report.
    fn report(&mut self, turn: &mut Turn<'_>, map: &OsdMap) {
        let target = OsdId(turn.rng.random_range(0..OSDS));
        let Some(addrs) = map.addrs(target).filter(|_| target != self.id && map.is_up(target)) else {
            return;
        };
        let flags = match turn.rng.random_range(0..6) {
            0 => FailureFlags::default(),
            1 | 2 => FailureFlags(FailureFlags::FAILED.0 | FailureFlags::IMMEDIATE.0),
            _ => FailureFlags::FAILED,
        };
        let report = MOSDFailure {
            paxos: self.paxos(),
            fsid: fsid(),
            target,
            target_addrs: addrs.client.clone(),
            epoch: self.epoch,
            flags,
            failed_for_secs: turn.rng.random_range(0..8),
        };
        match turn.rng.random_bool(0.3) {
            true => self.late_report = Some(report),
            false => turn.send(report),
        }
    }

    /// Handles OSD maps. They may arrive twice, and ahead of the subscription. The subscription itself must leave
    /// no gap, which `waiting_for` checks.
    fn handle_maps(&mut self, maps: &DaemonMaps, message: &MOSDMap) -> CheckResult {
        for (epoch, bytes) in &message.incremental_maps {
            let epoch = MapEpoch(*epoch);
            if maps.osd.get(&epoch).is_none_or(|stored| stored.incremental != bytes) {
                return Err(format!("was sent an incremental for osdmap {epoch} that was not committed"));
            }
            if epoch == self.epoch.next() {
                self.epoch = epoch;
            }
        }
        for (epoch, bytes) in &message.maps {
            let epoch = MapEpoch(*epoch);
            if maps.osd.get(&epoch).is_none_or(|stored| Some(stored.checksum) != OsdMap::full_crc(bytes)) {
                return Err(format!("is sent an osdmap {epoch} that was not committed"));
            }
            self.epoch = self.epoch.max(epoch);
        }
        Ok(())
    }
}
