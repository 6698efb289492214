//! Requests from inside the process: the admin socket and the HTTP endpoint.

use std::sync::Arc;

use mon_types::message::MMonCommand;

use super::Operations;
use super::operation::{Operation, Origin};
use crate::cx::Cx;
use crate::effect::{Asker, Halt};
use crate::event::{AdminCommand, RequestId};
use crate::service::request::Requester;

impl Operations {
    /// Handles a request from inside the process. `Effect::AdminReply` answers it: at once, or for a command to the
    /// quorum when that is done.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn admin(&mut self, cx: &mut Cx<'_>, request: RequestId, command: AdminCommand) -> Result<(), Halt> {
        match command {
            AdminCommand::Socket { prefix, arguments } => {
                self.socket_command(cx, Asker::Request(request), &prefix, arguments);
                Ok(())
            }
            AdminCommand::Monitor { command, input } => {
                let fsid = self.state.identity.fsid;
                let message = MMonCommand { fsid, cmd: vec![command], input, ..Default::default() };
                let (origin, requester) = (Origin::Admin(request), Arc::new(Requester::own()));
                self.begin(cx, Operation::new(origin, requester, 0, message.into(), cx.now.mono), None)
            }
        }
    }
}
