//! Requests from inside the process: the admin socket and the HTTP endpoint.

use std::sync::Arc;

use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::entity::{EntityName, EntityType};
use mon_types::message::MMonCommand;

use super::Operations;
use super::operation::{Operation, Origin};
use crate::cx::Cx;
use crate::effect::{CommandReply, Effect, Halt, ReplyTarget};
use crate::event::{AdminCommand, Caller, RequestId};
use crate::service::request::Requester;

impl Operations {
    /// Handles a request from inside the process. The reply is `Effect::AdminReply`: immediate, or for a cluster
    /// command when that completes.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn admin(&mut self, cx: &mut Cx<'_>, request: RequestId, command: AdminCommand) -> Result<(), Halt> {
        match command {
            AdminCommand::Socket { prefix, arguments } => {
                self.socket_command(cx, ReplyTarget::Request(request), &prefix, arguments);
                Ok(())
            }
            AdminCommand::AuditWatch { key_prefix, caller } => {
                self.audit_watch(cx, &requester(caller), &key_prefix);
                cx.out.push(Effect::AdminReply { request, reply: CommandReply::default() });
                Ok(())
            }
            AdminCommand::Monitor { command, input, caller } => {
                let fsid = self.state.identity.fsid;
                let message = MMonCommand { fsid, cmd: vec![command], input, ..Default::default() };
                let (origin, requester) = (Origin::Admin(request), Arc::new(requester(caller)));
                self.begin(cx, Operation::new(origin, requester, 0, message.into(), cx.now.mono), None)
            }
        }
    }
}

fn requester(caller: Option<Caller>) -> Requester {
    let Some(Caller { name, ip }) = caller else { return Requester::own() };
    // Port 0, as Ceph's clients have it. Repeated reads of one caller then share a line in the audit log.
    let addr = EntityAddr { kind: AddrType::Any, nonce: 0, socket: Some((ip, 0).into()) };
    Requester {
        entity: EntityName::new(EntityType::Client, name),
        addrs: AddrVec([addr].into()),
        ..Requester::own()
    }
}
