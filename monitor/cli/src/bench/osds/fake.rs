//! A fake OSD: only its monitor session.

use std::net::SocketAddr;
use std::time::Duration;

use mon_client::{Client, Target};
use mon_osdmap::{OsdId, OsdMap};
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::osd::{FailureFlags, Superblock};
use mon_types::message::{
    MMonSubscribe, MOSDBeacon, MOSDBoot, MOSDFailure, MOSDPGCreated, Message, PaxosServiceMessage,
    SubscribeItem,
};
use mon_types::release::Release;
use tokio::task::JoinHandle;
use tokio::time::{Instant, interval_at};

use super::BenchError;

/// A fake OSD, which runs until it is dropped.
pub(super) struct FakeOsd {
    id: OsdId,
    client: Client,
    task: JoinHandle<()>,
}

/// Real OSDs request maps when a peer's heartbeat shows that they are behind (`osd_heartbeat_interval`).
const MAP_INTERVAL: Duration = Duration::from_secs(6);
/// Ten times as frequent as a real OSD's, so that a short benchmark includes some beacons.
const BEACON_INTERVAL: Duration = Duration::from_secs(30);

impl FakeOsd {
    /// Connects and requests to be marked up, as an OSD that has `map` on its disk.
    pub(super) async fn start(
        target: Target,
        map: OsdMap,
        id: OsdId,
        socket: SocketAddr,
    ) -> Result<Self, BenchError> {
        let number = id.0.unsigned_abs();
        let addr = EntityAddr { nonce: number + 1, ..EntityAddr::msgr2(socket) };
        let entity = EntityName { kind: EntityType::Osd, id: id.to_string() };
        let first = (number as usize).checked_rem(target.monitors.len());
        let client = Client::open_as_daemon(Target { entity, first, ..target }, addr).await?;
        let addrs = AddrVec([addr].into());
        let release = [Release::Pacific, Release::Quincy, Release::Reef, Release::Squid];
        let release = release.into_iter().find(|release| release.number() >= map.require_osd_release);
        client.send(MOSDBoot {
            paxos: paxos_header(map.epoch),
            superblock: Superblock {
                cluster: map.fsid,
                whoami: id,
                osd: map.osd(id).map(|osd| osd.fsid).unwrap_or_default(),
                current_epoch: map.epoch,
                newest_map: map.epoch,
                ..Superblock::default()
            },
            heartbeat_back: addrs.clone(),
            heartbeat_front: addrs.clone(),
            cluster: addrs,
            osd_features: Features::all(release.unwrap_or(Release::Tentacle)).0,
            ..MOSDBoot::default()
        });
        let task = tokio::spawn(run_session(client.clone(), map.epoch));
        Ok(Self { id, client, task })
    }

    pub(super) fn id(&self) -> OsdId {
        self.id
    }

    /// Reports that `target` refuses connections.
    pub(super) fn report_failure(&self, map: &OsdMap, target: OsdId) {
        self.client.send(MOSDFailure {
            paxos: paxos_header(map.epoch),
            fsid: map.fsid,
            target,
            target_addrs: map.addrs(target).map(|addrs| addrs.client.clone()).unwrap_or_default(),
            epoch: map.epoch,
            flags: FailureFlags(FailureFlags::FAILED.0 | FailureFlags::IMMEDIATE.0),
            failed_for_secs: 0,
        });
    }
}

impl Drop for FakeOsd {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Follows the OSD map from `epoch` on, sends beacons, and acknowledges each PG creation request.
async fn run_session(client: Client, mut epoch: MapEpoch) {
    let mut messages = client.subscribe(&[("osd_pg_creates", Version(0))]);
    let every = |time: Duration| interval_at(Instant::now() + time.mul_f64(rand::random()), time);
    let (mut maps, mut beacons) = (every(MAP_INTERVAL), every(BEACON_INTERVAL));
    // The boot message also requests maps. Like a real OSD, never request the same ones twice.
    let mut asked_after = epoch;
    loop {
        tokio::select! {
            message = messages.recv() => match message {
                Some(Message::OsdMap(update)) => {
                    epoch = update.maps.keys().copied().map(MapEpoch).fold(epoch, Ord::max);
                    while update.incremental_maps.contains_key(&epoch.next().0) {
                        epoch = epoch.next();
                    }
                    // Like a real OSD, request the maps that a message has skipped.
                    if update.incremental_maps.keys().any(|received| *received > epoch.0) {
                        asked_after = MapEpoch(0);
                    }
                }
                Some(Message::OsdPgCreate2(order)) => {
                    for shard in order.pgs.keys() {
                        client.send(MOSDPGCreated { paxos: paxos_header(order.epoch), pg: shard.pg });
                    }
                }
                Some(_) => {}
                None => return,
            },
            _ = maps.tick() => {
                if std::mem::replace(&mut asked_after, epoch) == epoch {
                    continue;
                }
                let once = SubscribeItem { start: Version(epoch.next().0.into()), flags: SubscribeItem::ONETIME };
                client.send(MMonSubscribe { what: [("osdmap".into(), once)].into(), hostname: String::new() });
            }
            _ = beacons.tick() => client.send(MOSDBeacon { paxos: paxos_header(epoch), ..MOSDBeacon::default() }),
        }
    }
}

fn paxos_header(epoch: MapEpoch) -> PaxosServiceMessage {
    PaxosServiceMessage::at(Version(epoch.0.into()))
}
