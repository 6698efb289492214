//! Proxy for manager commands that arrive as `MMonCommand`: any monitor passes them on to the active manager, as
//! ceph-mon does.
//!
//! The manager lets a monitor do anything, so the client's `mon` caps are the only check. A client's command waits
//! while no manager is available, and is sent again on each new connection until it has a reply.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_types::caps::{self, Access};
use mon_types::command_desc::CommandDesc as MgrCommandDesc;
use mon_types::message::{MCommand, MCommandReply, MMgrCommand, MMgrCommandReply, Message};
use serde_json::Value;

use super::mgr_client::emit;
use super::operation::{Operation, Origin};
use super::parse_and_authorize::denied;
use super::submit::OPERATION_BYTES;
use super::{Operations, audit};
use crate::command::parsed::Parsed;
use crate::command::table::Flags;
use crate::cx::Cx;
use crate::effect::CommandReply;
use crate::mgr_client::MgrEffect;
use crate::service::find;
use crate::service::request::{Answer, Errno, Requester};

/// Commands without a reply, by their transaction ID towards the manager.
#[derive(Debug, Default)]
pub(super) struct MgrProxy {
    waiting: BTreeMap<u64, Proxied>,
    last_tid: u64,
    bytes: usize,
}

#[derive(Debug)]
struct Proxied {
    operation: Operation,
    text: String,
    bytes: usize,
}

/// A manager command that the client's caps allow.
#[derive(Debug)]
pub(super) struct MgrCall {
    /// The command, re-encoded from the checked arguments so that the manager's JSON parser cannot interpret it
    /// differently.
    text: String,
    /// The redacted command, for the audit log and `ops`.
    redacted: String,
    is_read_only: bool,
}

impl MgrProxy {
    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.waiting.values().map(|proxied| &proxied.operation)
    }

    fn remove(&mut self, tid: u64) -> Option<Operation> {
        let proxied = self.waiting.remove(&tid)?;
        self.bytes -= proxied.bytes;
        Some(proxied.operation)
    }
}

impl Proxied {
    fn send(&self, cx: &mut Cx<'_>, tid: u64) {
        let Message::MonCommand(request) = &self.operation.message else { return };
        let command =
            MCommand { cmd: vec![self.text.clone()], input: request.input.clone(), ..MCommand::default() };
        emit(cx, MgrEffect::Send(Message::from(MMgrCommand(command)).with_tid(tid).into()));
    }
}

impl Operations {
    /// Checks the caps for a manager command. Returns `None` for any other command. The manager checks the
    /// arguments.
    pub(super) fn mgr_call(
        &self,
        requester: &Requester,
        parsed: &Parsed,
    ) -> Option<Result<MgrCall, CommandReply>> {
        if parsed.checked.as_ref().is_ok_and(|(desc, _)| !desc.flags.contains(Flags::MGR)) {
            return None;
        }
        let name = parsed.sent.prefix()?;
        let built_in = self.table.find(name);
        if built_in.is_some_and(|desc| !desc.flags.contains(Flags::MGR) || find(name).is_some()) {
            return None;
        }
        // The manager may be of another release than this monitor, so its own list comes first.
        let (service, permissions, flags) = match self.mgr_command(name) {
            Some(desc) => (&desc.module, &desc.permissions, Flags(desc.flags)),
            None => built_in.map(|desc| (&desc.module, &desc.perm, desc.flags))?,
        };
        let letters: String = permissions.matches(['r', 'w', 'x']).collect();
        let need = Access::from_letters(&letters).unwrap_or(Access::ALL);
        let mut arguments = parsed.sent.to_json();
        let release = self.state.identity.release;
        if !requester.may_run(release, service, name, &caps::arguments(&arguments), need) {
            return Some(Err(denied(requester, name)));
        }
        if flags.contains(Flags::OBSOLETE) {
            let text = "command is obsolete; please check usage and/or man page";
            return Some(Err(CommandReply::refused(Errno::EOPNOTSUPP, text)));
        }
        let text = Value::Object(arguments.clone()).to_string();
        // A module's command does not declare which of its arguments are secret.
        let is_public = |argument: &str| {
            built_in.is_some_and(|desc| desc.signature.params.iter().any(|param| param.name == argument))
        };
        arguments.retain(|argument, _| argument == "prefix" || is_public(argument));
        Some(Ok(MgrCall {
            text,
            redacted: audit::format_redacted(&arguments),
            is_read_only: !letters.contains(['w', 'x']),
        }))
    }

    /// Looks up a command in the list of the last available manager.
    pub(super) fn mgr_command(&self, name: &str) -> Option<&MgrCommandDesc> {
        let all = &self.state.maps.mgr.commands().0;
        all.iter().find(|desc| desc.signature.starts_with(name) && desc.prefix() == name)
    }

    pub(super) fn proxy_to_mgr(&mut self, cx: &mut Cx<'_>, mut operation: Operation, call: MgrCall) {
        let MgrCall { text, redacted: shown, is_read_only: only_reads } = call;
        if !only_reads {
            self.audit_proxied(cx, &operation.requester, &shown);
        }
        operation.redacted = Some(audit::truncate_command(shown));
        let ratio = self.state.read(cx).option(opt::MON_MGR_PROXY_CLIENT_BYTES_RATIO);
        let bytes_max = (self.state.settings.operations_bytes_max as f64 * ratio) as usize;
        let bytes = OPERATION_BYTES + operation.size_bytes() + text.len();
        if self.mgr_proxy.bytes + bytes > bytes_max {
            let reply = CommandReply::refused(Errno::EAGAIN, "hit limit on proxied mgr commands");
            return self.deliver(cx, &operation, Answer::Command(reply));
        }
        if !self.can_wait_for_mgr(&operation) {
            return self.deliver(cx, &operation, no_manager());
        }
        self.trace_command(cx, &operation, || "forwarded to the manager");
        let (proxied, proxy) = (Proxied { operation, text, bytes }, &mut self.mgr_proxy);
        proxy.last_tid += 1;
        if self.mgr.is_connected() {
            proxied.send(cx, proxy.last_tid);
        }
        proxy.bytes += bytes;
        proxy.waiting.insert(proxy.last_tid, proxied);
    }

    pub(super) fn resend_mgr_commands(&mut self, cx: &mut Cx<'_>) {
        self.drop_abandoned_mgr_commands(cx);
        self.mgr_proxy.waiting.iter().for_each(|(tid, proxied)| proxied.send(cx, *tid));
    }

    pub(super) fn mgr_replied(&mut self, cx: &mut Cx<'_>, tid: u64, reply: MMgrCommandReply) {
        if let Some(operation) = self.mgr_proxy.remove(tid) {
            let MCommandReply { code, message, output } = reply.0;
            self.deliver(cx, &operation, Answer::Command(CommandReply { code, message, output }));
        }
    }

    /// Drops commands that can no longer wait: a command whose client has disconnected must not run when a manager
    /// returns hours later.
    pub(super) fn drop_abandoned_mgr_commands(&mut self, cx: &mut Cx<'_>) {
        let waiting = self.mgr_proxy.waiting.iter();
        let abandoned = waiting.filter(|(_, proxied)| !self.can_wait_for_mgr(&proxied.operation));
        for tid in abandoned.map(|(tid, _)| *tid).collect::<Vec<_>>() {
            if let Some(operation) = self.mgr_proxy.remove(tid) {
                self.deliver(cx, &operation, no_manager());
            }
        }
    }

    /// Returns whether an operation may wait for a manager. Only a local session shows whether its client still
    /// waits.
    fn can_wait_for_mgr(&self, operation: &Operation) -> bool {
        match operation.origin {
            Origin::Client(_) => self.has_waiting_requester(operation),
            Origin::Peer { .. } | Origin::Admin(_) => self.state.maps.mgr.map.available,
        }
    }
}

fn no_manager() -> Answer {
    Answer::Command(CommandReply::refused(
        Errno::EOPNOTSUPP,
        "the command is served by ceph-mgr, and none is active",
    ))
}
