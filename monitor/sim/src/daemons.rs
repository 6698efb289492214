//! Simulated OSDs, managers, MDS daemons, NVMe-oF gateways and their administrator, as the monitors see them.
//!
//! Each is a [`Program`] that sends its monitor what the Ceph daemon would send. The world starts, freezes and
//! kills them, and delivers their messages (`world/daemons.rs`). The monitors' behavior is checked in
//! [`crate::invariant`].

mod administrator;
mod gateway;
mod manager;
mod mds;
mod osd;

use std::fmt;
use std::net::SocketAddr;

use mon_core::event::{ClientInfo, IdOrigin};
use mon_types::addr::AddrVec;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::Features;
use mon_types::id::{Fsid, GlobalId, Version};
use mon_types::message::{Envelope, MMonSubscribe, Message, SubscribeItem};
use mon_types::osd::OsdId;
use mon_types::release::Release;
use rand_chacha::ChaCha8Rng;

use crate::invariant::CheckResult;
use crate::invariant::daemon_maps::DaemonMaps;

const OSDS: i32 = 5;
const MANAGERS: u8 = 2;
const MDS_COUNT: u8 = 4;
const GATEWAYS: u8 = 3;

/// A daemon's identity, independent of the process that currently runs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Daemon {
    Administrator,
    Osd(OsdId),
    Manager(u8),
    MetadataServer(u8),
    Gateway(u8),
}

/// The behavior of one daemon process, from start to exit.
pub(crate) trait Program: fmt::Debug {
    /// Called when a session opens. Messages of the previous session may be lost or may still arrive.
    fn connected(&mut self, turn: &mut Turn<'_>);

    /// Called about once a second.
    fn tick(&mut self, turn: &mut Turn<'_>);

    /// Handles a message from the monitor, which must agree with the committed state.
    fn handle_message(&mut self, turn: &mut Turn<'_>, envelope: Envelope) -> CheckResult;

    /// Returns what the daemon is still waiting for after all faults have ended.
    fn waiting_for(&self, me: &ClientInfo, maps: &DaemonMaps) -> Option<String>;
}

/// The inputs and outputs of one step of a program.
#[derive(Debug)]
pub(crate) struct Turn<'a> {
    pub(crate) me: &'a ClientInfo,
    /// All committed maps. A program acts only on the epochs that it was sent.
    pub(crate) maps: &'a DaemonMaps,
    pub(crate) rng: &'a mut ChaCha8Rng,
    /// Whether faults have ended; daemons then cause none either.
    pub(crate) faults_ended: bool,
    pub(crate) outbox: Vec<Envelope>,
    /// Set by a process that exits in order to be restarted.
    pub(crate) exits: bool,
}

impl Turn<'_> {
    fn send(&mut self, message: impl Into<Message>) {
        self.outbox.push(message.into().with_tid(0));
    }

    fn subscribe(&mut self, topic: &str, from: u32) {
        let item = SubscribeItem { start: Version(from.into()), flags: 0 };
        self.send(MMonSubscribe { what: [(topic.to_owned(), item)].into(), hostname: String::new() });
    }
}

impl Daemon {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        std::iter::once(Self::Administrator)
            .chain((0..OSDS).map(OsdId).map(Self::Osd))
            .chain((0..MANAGERS).map(Self::Manager))
            .chain((0..MDS_COUNT).map(Self::MetadataServer))
            .chain((0..GATEWAYS).map(Self::Gateway))
    }

    /// Whether the daemon's process may be killed. A late boot message of an earlier process can mark an OSD down
    /// at any time. Some OSDs therefore keep their first process, so that only failure reports can explain a
    /// mark-down.
    pub(crate) fn may_die(self) -> bool {
        match self {
            Self::Administrator => false,
            Self::Osd(id) => id.0 % 2 == 1,
            Self::Manager(_) | Self::MetadataServer(_) | Self::Gateway(_) => true,
        }
    }

    /// Creates a new process. `number` determines its unique global ID and address.
    pub(crate) fn start(self, number: u32) -> (ClientInfo, Box<dyn Program>) {
        let (kind, id, caps, program): (_, _, _, Box<dyn Program>) = match self {
            Self::Administrator => {
                (EntityType::Client, "admin".into(), "allow *", Box::new(administrator::Administrator::new()))
            }
            Self::Osd(id) => {
                (EntityType::Osd, id.to_string(), "allow profile osd", Box::new(osd::Osd::new(id)))
            }
            Self::Manager(id) => {
                (EntityType::Mgr, format!("x{id}"), "allow profile mgr", Box::<manager::Manager>::default())
            }
            Self::MetadataServer(id) => {
                let program = Box::new(mds::MetadataServer::new());
                (EntityType::Mds, format!("m{id}"), "allow profile mds", program)
            }
            Self::Gateway(id) => (
                EntityType::Client,
                gateway_id(id),
                "profile rbd",
                Box::new(gateway::Process::new(id, number)),
            ),
        };
        let [_, high, middle, low] = number.to_be_bytes();
        let socket = SocketAddr::from(([10, 128 + high, middle, low], 6800));
        let me = ClientInfo {
            entity: EntityName { kind, id },
            con_type: kind,
            global_id: GlobalId(GLOBAL_IDS + u64::from(number)),
            id_origin: IdOrigin::New,
            // Invalid caps would permit nothing, and no daemon would come up.
            caps: caps.parse().unwrap_or_default(),
            addrs: AddrVec::msgr2(socket),
            socket: Some(socket),
            features: Features::all(Release::Tentacle).0,
            used_pending_key: None,
            challenge: 0,
        };
        (me, program)
    }
}

/// First global ID of the daemons, above those that monitors assign to users.
const GLOBAL_IDS: u64 = 1 << 40;

fn gateway_id(gateway: u8) -> String {
    format!("gw{gateway}")
}

/// Returns the UUID of an OSD's disk.
fn osd_uuid(osd: OsdId) -> Fsid {
    Fsid(uuid::Uuid::from_u128(1 + u128::from(osd.0.unsigned_abs())))
}
