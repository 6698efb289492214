//! A fake OSD: only its monitor session, with the messages of ceph-osd in their order.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use mon_osdmap::{OsdId, OsdMap, PgId};
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::osd::{FailureFlags, Superblock};
use mon_types::message::{
    MMonGetVersion, MMonSubscribe, MOSDAlive, MOSDBeacon, MOSDBoot, MOSDFailure, MOSDMarkMeDown,
    MOSDPGCreated, MOSDPGTemp, Message, PaxosServiceMessage, SubscribeItem,
};
use mon_types::release::Release;
use serde_json::json;
use tokio::task::JoinHandle;
use tokio::time::{Instant, interval_at};

use super::fleet::Fleet;
use super::{BenchError, command, layout};

/// A fake OSD, which runs until it is dropped.
pub(super) struct FakeOsd {
    id: OsdId,
    client: Client,
    is_active: Arc<AtomicBool>,
    task: JoinHandle<Result<(), BenchError>>,
}

/// The state of its session.
struct Process {
    id: OsdId,
    addrs: AddrVec,
    client: Client,
    fleet: Arc<Fleet>,
    /// Whether it has seen the map that marks it up.
    is_active: Arc<AtomicBool>,
    has_sent_boot: bool,
    epoch: MapEpoch,
    /// The first epoch of its last subscription, and its last request for `up_thru`.
    subscribed_from: MapEpoch,
    up_thru: MapEpoch,
    /// Its last request for the `pg_temp` of each PG.
    pg_temp: BTreeMap<PgId, Vec<OsdId>>,
    /// The PGs that it has reported as created in this session. The monitor repeats its order with every epoch.
    created: BTreeSet<PgId>,
}

/// Ten times as frequent as a real OSD's, so that a short benchmark includes some beacons. An OSD that is not up yet
/// requests maps at this interval (`osd_mon_heartbeat_interval`).
const BEACON_INTERVAL: Duration = Duration::from_secs(30);
/// An OSD boots once it lacks fewer epochs (`osd_map_message_max`).
const BOOT_LAG_MAX: u32 = 40;
/// The longest time that an OSD takes to process a map.
const MAP_TIME_MAX: Duration = Duration::from_millis(50);
/// The number of properties in a real OSD's metadata.
const PROPERTIES: usize = 60;

impl FakeOsd {
    /// Connects and starts, as an OSD that has the maps up to `epoch` on its disk.
    pub(super) async fn start(
        target: Target,
        fleet: Arc<Fleet>,
        (id, socket): (OsdId, SocketAddr),
        epoch: MapEpoch,
    ) -> Result<Self, BenchError> {
        let addr = EntityAddr { nonce: rand::random(), ..EntityAddr::msgr2(socket) };
        let entity = EntityName { kind: EntityType::Osd, id: id.to_string() };
        let first = (id.0.unsigned_abs() as usize).checked_rem(target.monitors.len());
        let client = Client::open_as_daemon(Target { entity, first, ..target }, addr).await?;
        let is_active = Arc::new(AtomicBool::new(false));
        let process = Process {
            id,
            addrs: AddrVec([addr].into()),
            client: client.clone(),
            fleet,
            is_active: is_active.clone(),
            has_sent_boot: false,
            epoch,
            subscribed_from: MapEpoch(0),
            up_thru: MapEpoch(0),
            pg_temp: BTreeMap::new(),
            created: BTreeSet::new(),
        };
        Ok(Self { id, client, is_active, task: tokio::spawn(process.run()) })
    }

    pub(super) fn id(&self) -> OsdId {
        self.id
    }

    /// Returns whether it knows that it is up.
    ///
    /// # Errors
    /// It has exited, because the monitors rejected one of its commands.
    pub(super) async fn is_active(&mut self) -> Result<bool, BenchError> {
        if self.task.is_finished() {
            (&mut self.task).await.unwrap_or(Ok(()))?;
            return Err(super::bad_reply("osd boot", &"the session has ended"));
        }
        Ok(self.is_active.load(Ordering::Relaxed))
    }

    /// Asks to be marked down, as on SIGTERM.
    pub(super) fn stop(&self, map: &OsdMap) {
        self.client.send(MOSDMarkMeDown {
            paxos: paxos_header(map.epoch),
            fsid: map.fsid,
            target: self.id,
            target_addrs: client_addrs(map, self.id),
            epoch: map.epoch,
            wants_answer: true,
            is_dead: true,
        });
    }

    /// Reports that `target` refuses connections.
    pub(super) fn report_failure(&self, map: &OsdMap, target: OsdId) {
        self.client.send(MOSDFailure {
            paxos: paxos_header(map.epoch),
            fsid: map.fsid,
            target,
            target_addrs: client_addrs(map, target),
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

impl Process {
    async fn run(mut self) -> Result<(), BenchError> {
        let mut messages = self.client.subscribe(&[("config", Version(0))]);
        let class = json!({"class": layout::CLASS, "ids": [self.id.to_string()]});
        command(&self.client, "osd crush set-device-class", class, Bytes::new()).await?;
        let args = [format!("host={}", layout::host(self.id)), "root=default".into()];
        let location = json!({"id": self.id.0, "weight": 1.0, "args": args});
        command(&self.client, "osd crush create-or-move", location, Bytes::new()).await?;
        drop(self.client.subscribe(&[("mgrmap", Version(0)), ("osd_pg_creates", Version(0))]));
        self.client.send(MMonGetVersion { handle: 1, what: "osdmap".into() });
        let mut beacons =
            interval_at(Instant::now() + BEACON_INTERVAL.mul_f64(rand::random()), BEACON_INTERVAL);
        let (fleet, id, mut session) = (self.fleet.clone(), self.id, self.client.clone());
        // The first connection is no reconnect.
        session.monitor_changed().await;
        loop {
            tokio::select! {
                monitor = session.monitor_changed() => if monitor.is_some() {
                    self.resend();
                },
                message = messages.recv() => match message {
                    Some(message) => self.handle(message),
                    None => return Ok(()),
                },
                () = fleet.wait_for_news(id) => {
                    tokio::time::sleep(MAP_TIME_MAX.mul_f64(rand::random())).await;
                    self.peer();
                }
                _ = beacons.tick() => match self.is_active.load(Ordering::Relaxed) {
                    true => self.send_beacon(),
                    false => self.request_maps(),
                },
            }
        }
    }

    fn handle(&mut self, message: Message) {
        match message {
            Message::MonGetVersionReply(reply) => {
                self.catch_up(u32::try_from(reply.version.0).unwrap_or(u32::MAX))
            }
            Message::OsdMap(update) => {
                if self.is_active.load(Ordering::Relaxed) {
                    // Its peers have sent it the earlier maps.
                    let first = update.incremental_maps.keys().next().copied().unwrap_or_default();
                    self.epoch = self.epoch.max(MapEpoch(first.saturating_sub(1)));
                }
                self.epoch = self.fleet.receive(&update, self.epoch);
                self.catch_up(update.newest_map);
                self.peer();
            }
            Message::OsdPgCreate2(order) => {
                for shard in order.pgs.keys().filter(|shard| self.created.insert(shard.pg)) {
                    self.client.send(MOSDPGCreated { paxos: paxos_header(order.epoch), pg: shard.pg });
                }
            }
            _ => {}
        }
    }

    /// Repeats the requests that its last session may have lost (`OSD::ms_handle_connect`).
    fn resend(&mut self) {
        (self.subscribed_from, self.up_thru) = (MapEpoch(0), MapEpoch(0));
        self.created.clear();
        if self.is_active.load(Ordering::Relaxed) {
            self.send_pg_temp(self.pg_temp.clone());
            self.peer();
        } else {
            self.has_sent_boot = false;
            self.client.send(MMonGetVersion { handle: 1, what: "osdmap".into() });
        }
    }

    /// Boots, or requests the maps that it lacks (`OSD::_preboot`, `OSD::_committed_osd_maps`).
    fn catch_up(&mut self, newest: u32) {
        if !self.has_sent_boot && self.epoch.0 + BOOT_LAG_MAX > newest {
            self.has_sent_boot = true;
            self.client.send(self.boot_message());
        } else if self.epoch.0 < newest {
            self.request_maps();
        }
    }

    fn request_maps(&mut self) {
        if std::mem::replace(&mut self.subscribed_from, self.epoch.next()) <= self.epoch {
            self.client.send(osdmap_request(self.epoch.next()));
        }
    }

    /// Sends the requests of its PGs, once it knows that it is up.
    fn peer(&mut self) {
        let map = self.fleet.map();
        let Some(osd) = map.osd(self.id).filter(|osd| osd.is_up() && osd.addrs.client == self.addrs) else {
            return;
        };
        if osd.info.up_from > self.epoch {
            return;
        }
        if !self.is_active.swap(true, Ordering::Relaxed) {
            self.send_beacon();
        }
        let requests = self.fleet.take_requests(self.id);
        self.epoch = self.epoch.max(map.epoch).max(requests.up_thru);
        self.pg_temp.extend(requests.pg_temp.clone());
        self.send_pg_temp(requests.pg_temp);
        if requests.up_thru > self.up_thru.max(osd.info.up_thru) {
            self.client.send(MOSDAlive { paxos: paxos_header(self.epoch), want: requests.up_thru });
            self.up_thru = requests.up_thru;
        }
    }

    fn send_pg_temp(&self, pg_temp: BTreeMap<PgId, Vec<OsdId>>) {
        if !pg_temp.is_empty() {
            let paxos = paxos_header(self.epoch);
            self.client.send(MOSDPGTemp { paxos, map_epoch: self.epoch, pg_temp, forced: false });
        }
    }

    fn send_beacon(&self) {
        self.client.send(MOSDBeacon { paxos: paxos_header(self.fleet.map().epoch), ..MOSDBeacon::default() });
    }

    fn boot_message(&self) -> MOSDBoot {
        let map = self.fleet.map();
        let release = [Release::Pacific, Release::Quincy, Release::Reef, Release::Squid];
        let release = release.into_iter().find(|release| release.number() >= map.require_osd_release);
        let property = |number| (format!("some_property_{number}"), format!("value of osd.{}", self.id));
        MOSDBoot {
            paxos: paxos_header(self.epoch),
            superblock: Superblock {
                cluster: map.fsid,
                whoami: self.id,
                osd: map.osd(self.id).map(|osd| osd.fsid).unwrap_or_default(),
                current_epoch: self.epoch,
                newest_map: self.epoch,
                ..Superblock::default()
            },
            heartbeat_back: self.addrs.clone(),
            heartbeat_front: self.addrs.clone(),
            cluster: self.addrs.clone(),
            metadata: (0..PROPERTIES).map(property).collect(),
            osd_features: Features::all(release.unwrap_or(Release::Tentacle)).0,
            ..MOSDBoot::default()
        }
    }
}

/// Returns a one-time subscription to the OSD maps from an epoch on, or from 0 to the newest full map.
pub(super) fn osdmap_request(from: MapEpoch) -> MMonSubscribe {
    let once = SubscribeItem { start: Version(from.0.into()), flags: SubscribeItem::ONETIME };
    MMonSubscribe { what: [("osdmap".into(), once)].into(), hostname: String::new() }
}

fn client_addrs(map: &OsdMap, id: OsdId) -> AddrVec {
    map.addrs(id).map(|addrs| addrs.client.clone()).unwrap_or_default()
}

fn paxos_header(epoch: MapEpoch) -> PaxosServiceMessage {
    PaxosServiceMessage::at(Version(epoch.0.into()))
}
