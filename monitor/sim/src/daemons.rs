//! OSDs, managers, metadata servers and their administrator, as monitors see them.
//!
//! Each is a [`Program`] that says to its monitor what the stock daemon would say. The world starts, freezes and kills
//! them, and carries their messages (`world/daemons.rs`). What monitors make of it is checked in [`crate::invariant`].

mod administrator;
mod manager;
mod metadata_server;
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

use crate::invariant::Finding;
use crate::invariant::daemon_maps::DaemonMaps;

const OSDS: i32 = 5;
const MANAGERS: u8 = 2;
const METADATA_SERVERS: u8 = 4;

/// A daemon of the cluster, whichever process runs it at present.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Daemon {
    Administrator,
    Osd(OsdId),
    Manager(u8),
    MetadataServer(u8),
}

/// What a daemon does, from the start of a process to its end.
pub(crate) trait Program: fmt::Debug {
    /// A session has begun. What was said in the one before may be lost, or still arrive.
    fn connected(&mut self, turn: &mut Turn<'_>);

    /// About a second has passed.
    fn tick(&mut self, turn: &mut Turn<'_>);

    /// Takes a message of the monitor, which must agree with what was committed.
    fn hear(&mut self, turn: &mut Turn<'_>, envelope: Envelope) -> Finding;

    /// What the daemon still waits for once all faults have ended.
    fn lacks(&self, me: &ClientInfo, maps: &DaemonMaps) -> Option<String>;
}

/// What a program may look at and do in one step.
#[derive(Debug)]
pub(crate) struct Turn<'a> {
    pub(crate) me: &'a ClientInfo,
    /// All committed maps. A program acts only on the epochs that it was sent.
    pub(crate) maps: &'a DaemonMaps,
    pub(crate) rng: &'a mut ChaCha8Rng,
    /// Whether faults have ended; daemons then cause none either.
    pub(crate) calm: bool,
    pub(crate) said: Vec<Envelope>,
    /// Set by a process that ends, to be started again.
    pub(crate) exits: bool,
}

impl Turn<'_> {
    fn say(&mut self, message: impl Into<Message>) {
        self.said.push(message.into().with_tid(0));
    }

    fn subscribe(&mut self, topic: &str, from: u32) {
        let item = SubscribeItem { start: Version(from.into()), flags: 0 };
        self.say(MMonSubscribe { what: [(topic.to_owned(), item)].into(), hostname: String::new() });
    }
}

impl Daemon {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        std::iter::once(Self::Administrator)
            .chain((0..OSDS).map(OsdId).map(Self::Osd))
            .chain((0..MANAGERS).map(Self::Manager))
            .chain((0..METADATA_SERVERS).map(Self::MetadataServer))
    }

    /// Whether its process may be killed. A late boot of an earlier process is a cause to mark an OSD down at any time:
    /// some OSDs keep their first process, so that nothing but reports explains it.
    pub(crate) fn may_die(self) -> bool {
        match self {
            Self::Administrator => false,
            Self::Osd(id) => id.0 % 2 == 1,
            Self::Manager(_) | Self::MetadataServer(_) => true,
        }
    }

    /// A new process. Its number gives it a global id and an address that no other has.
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
                let program = Box::new(metadata_server::MetadataServer::new());
                (EntityType::Mds, format!("m{id}"), "allow profile mds", program)
            }
        };
        let [_, high, middle, low] = number.to_be_bytes();
        let socket = SocketAddr::from(([10, 128 + high, middle, low], 6800));
        let me = ClientInfo {
            entity: EntityName { kind, id },
            global_id: GlobalId(GLOBAL_IDS + u64::from(number)),
            id_origin: IdOrigin::New,
            // Invalid caps would permit nothing, and no daemon would come up.
            caps: caps.parse().unwrap_or_default(),
            addrs: AddrVec::msgr2(socket),
            socket: Some(socket),
            features: Features::all(Release::Tentacle).0,
            release: Release::Tentacle as u8,
            used_pending_key: None,
        };
        (me, program)
    }
}

/// Global ids of daemons start here, above those that monitors hand to users.
const GLOBAL_IDS: u64 = 1 << 40;

/// What identifies an OSD's disk.
fn disk_of(osd: OsdId) -> Fsid {
    Fsid(uuid::Uuid::from_u128(1 + u128::from(osd.0.unsigned_abs())))
}
