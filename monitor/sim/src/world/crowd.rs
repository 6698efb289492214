//! Greedy and dead clients. Each sends a burst of writes and reads, subscribes, and never reads a reply or closes its
//! session. The checks of users and daemons must hold beside them.

use std::time::Duration;

use mon_core::event::{ClientInfo, Event, IdOrigin, SessionId};
use mon_types::addr::AddrVec;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::Features;
use mon_types::id::GlobalId;
use mon_types::message::{MMonCommand, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use rand::RngExt;
use serde_json::json;

use super::{SimEvent, World};
use crate::node::fsid;
use crate::process::Process;
use crate::users::caps_profile::CapsProfile;

/// Above the session IDs and global IDs of users and daemons.
const FIRST_ID: u64 = 1 << 62;
const BURST_MAX: u64 = 40;

impl<P: Process> World<P> {
    /// Gives a third of the runs a crowd.
    pub(super) fn install_crowd(&mut self) {
        if P::SERVICES && self.plan.seed % 3 == 2 {
            self.schedule(self.now + Duration::from_secs(3), SimEvent::Crowd { client: FIRST_ID });
        }
    }

    pub(super) fn crowd_turn(&mut self, id: u64) {
        if self.faults_ended {
            return;
        }
        let socket = ([10, 9, 0, 1], 40_000).into();
        let client = ClientInfo {
            entity: EntityName { kind: EntityType::Client, id: "greedy".into() },
            con_type: EntityType::Client,
            global_id: GlobalId(id),
            id_origin: IdOrigin::New,
            caps: CapsProfile::Admin.caps(),
            addrs: AddrVec::msgr2(socket),
            socket: Some(socket),
            features: Features::all(Release::Tentacle).0,
            used_pending_key: None,
            challenge: 0,
        };
        let what =
            ["osdmap", "mgrmap", "log-info"].map(|name| (name.into(), SubscribeItem::default())).into();
        let subscribe = Message::from(MMonSubscribe { what, hostname: String::new() }).with_tid(0);
        let commands = (1..self.rng.random_range(1..BURST_MAX)).map(|tid| {
            let command = match tid % 2 {
                0 => json!({"prefix": "log last", "num": 100}),
                _ => json!({"prefix": "config-key set", "key": "greedy", "val": format!("{id}/{tid}")}),
            };
            Message::from(MMonCommand { fsid: fsid(), cmd: vec![command.to_string()], ..Default::default() })
                .with_tid(tid)
        });
        let (node, session) = (self.rng.random_range(0..self.nodes.len()), SessionId(id));
        let incarnation = self.nodes[node].incarnation;
        let messages =
            commands.chain([subscribe]).map(|it| Event::from_client(session, it.into(), Release::Tentacle));
        for event in [Event::ClientOpened { session, client: client.into() }].into_iter().chain(messages) {
            self.schedule(self.now, SimEvent::Session { node, incarnation, event: event.into() });
        }
        let next = self.now + self.random_duration((1_000_000, 20_000_000));
        self.schedule(next, SimEvent::Crowd { client: id + 1 });
    }
}
