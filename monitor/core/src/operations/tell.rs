//! Commands for a single monitor: `ceph tell mon.X`, `ceph ping`, and the admin socket.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::caps::{self, Access};
use mon_types::message::{MCommand, MCommandReply, Message};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::operation::Operation;
use super::propose::InFlight;
use super::{Operations, mon_status, op_history, scores};
use crate::command::arguments::Format;
use crate::command::format;
use crate::command::raw::RawCommand;
use crate::command::socket::{self, HandledBy, SocketCommand};
use crate::command::table::Flags;
use crate::command::xml::{self, Layout};
use crate::cx::Cx;
use crate::effect::{CommandReply, Effect, Halt, ReplyTarget};
use crate::event::SessionId;
use crate::job::{Computed, Job};
use crate::quorum::{ConsensusCommand, QuorumView};
use crate::service::cluster::{quorum, version};
use crate::service::health;
use crate::service::request::{Errno, Requester};

/// More sessions are listed by a job.
const INLINE_SESSIONS_MAX: usize = 1000;

impl Operations {
    /// `ceph tell mon.X`: runs a command of the admin socket if the client's caps allow it.
    pub(super) fn tell(
        &mut self,
        cx: &mut Cx<'_>,
        session: SessionId,
        tid: u64,
        command: &MCommand,
    ) -> Result<(), Halt> {
        let Some(found) = self.state.sessions.find(session) else { return Ok(()) };
        let requester = found.requester.clone();
        let asker = ReplyTarget::Client { session, tid };
        match self.parse_and_authorize_tell(&requester, command) {
            Ok((prefix, arguments)) => self.socket_command(cx, asker, &prefix, arguments),
            Err(rejection) => {
                self.audit_denied_tell(cx, &requester, command, &rejection);
                send_command_reply(cx, asker, rejection);
            }
        }
        Ok(())
    }

    /// Parses a command. As in Ceph, every command needs r, w and x on `mon`, or a grant that names it.
    fn parse_and_authorize_tell(
        &self,
        requester: &Requester,
        command: &MCommand,
    ) -> Result<(String, BTreeMap<String, Value>), CommandReply> {
        self.check_command_size(&command.cmd)?;
        let sent = RawCommand::parse(&command.cmd.concat()).unwrap_or_default();
        let Some(prefix) = sent.prefix() else {
            return Err(CommandReply::refused(Errno::EINVAL, "a command is a JSON object with a prefix"));
        };
        let arguments = sent.to_json();
        let release = self.state.identity.release;
        if !requester.may_run(release, "mon", prefix, &caps::arguments(&arguments), Access::ALL) {
            let text = format!("insufficient caps: {} needs mon 'allow rwx' for tell", requester.entity);
            return Err(CommandReply::refused(Errno::EACCES, text));
        }
        let is_for_quorum = self.table.find(prefix).is_some_and(|desc| !desc.flags.contains(Flags::TELL));
        if is_for_quorum && socket::find(prefix).is_none() {
            let text = format!("'{prefix}' is not a command for a single daemon: run 'ceph {prefix}'");
            return Err(CommandReply::refused(Errno::EINVAL, text));
        }
        Ok((prefix.into(), arguments.into_iter().filter(|(name, _)| name != "prefix").collect()))
    }

    /// Runs an admin socket command.
    pub(super) fn socket_command(
        &mut self,
        cx: &mut Cx<'_>,
        asker: ReplyTarget,
        prefix: &str,
        arguments: BTreeMap<String, Value>,
    ) {
        if let Some(command) = socket::find(prefix) {
            self.audit_socket_command(cx, asker, command);
        }
        // From Ceph 19 on, `AdminSocket::execute_command` writes to this path. Earlier releases ignore it.
        let wants_file = self.state.identity.release >= Release::Squid
            && arguments.get("output-file").and_then(Value::as_str).is_some_and(|path| !path.is_empty());
        let reply = match socket::find(prefix) {
            Some(_) if wants_file => CommandReply::refused(
                Errno::EOPNOTSUPP,
                "--daemon-output-file is not supported: use --out-file, which writes on the client's host",
            ),
            Some(SocketCommand { handled_by: HandledBy::Process, words, .. }) => {
                cx.out.push(Effect::ProcessCommand { reply_target: asker, command: words, arguments });
                return;
            }
            Some(SocketCommand { words: "sessions", .. })
                if self.state.sessions.count() > INLINE_SESSIONS_MAX =>
            {
                self.session_listings.push_back((asker, arguments.get("format").cloned()));
                if self.session_listings.len() == 1 {
                    self.list_sessions(cx);
                }
                return;
            }
            Some(SocketCommand { handled_by: HandledBy::Monitor, words, .. }) => {
                let reply = self.monitor_command(cx, words, &arguments);
                xml::socket_reply(words, arguments.get("format"), reply)
            }
            Some(SocketCommand { handled_by: HandledBy::Unsupported, help, .. }) => {
                CommandReply::refused(Errno::EOPNOTSUPP, *help)
            }
            None if self.table.find(prefix).is_some() => {
                CommandReply::refused(Errno::EOPNOTSUPP, format!("'{prefix}' is not served by this monitor"))
            }
            None => CommandReply::refused(Errno::EINVAL, format!("unknown command '{prefix}': see 'help'")),
        };
        send_command_reply(cx, asker, reply);
    }

    /// Starts the job for the first `sessions` command that waits.
    fn list_sessions(&self, cx: &mut Cx<'_>) {
        let Some((_, form)) = self.session_listings.front().cloned() else { return };
        let list = mon_status::sessions(&self.state.sessions, self.state.identity.release);
        cx.out.push(Effect::Compute(Job::new(move || {
            let reply = CommandReply::output(format::json(json_format(form.as_ref()), &list()));
            Computed::Sessions(xml::socket_reply("sessions", form.as_ref(), reply))
        })));
    }

    pub(super) fn send_sessions(&mut self, cx: &mut Cx<'_>, reply: CommandReply) {
        if let Some((asker, _)) = self.session_listings.pop_front() {
            send_command_reply(cx, asker, reply);
        }
        self.list_sessions(cx);
    }

    /// Runs an admin socket command that concerns the monitor rather than the process.
    fn monitor_command(
        &mut self,
        cx: &mut Cx<'_>,
        words: &str,
        arguments: &BTreeMap<String, Value>,
    ) -> CommandReply {
        let form = json_format(arguments.get("format"));
        let output = |value: &Value| CommandReply::output(format::json(form, value));
        let order = |services: &mut Self, order: ConsensusCommand, text: &str| {
            services.consensus_commands.push(order);
            CommandReply::done(text)
        };
        let op_form = op_history::DumpFormat::from(self.state.identity.release);
        let is_sure = || {
            arguments.get("yes_i_really_mean_it").is_some_and(|value| match value {
                Value::Bool(sure) => *sure,
                other => other.as_str().is_some_and(|text| matches!(text, "--yes-i-really-mean-it" | "true")),
            })
        };
        match words {
            "help" => output(&socket::help()),
            "get_command_descriptions" => output(&socket::descriptions(self.state.identity.release)),
            "version" => output(&version::tell_version(&self.state.identity)),
            "git_version" => output(&json!({ "git_version": version::git_version(&self.state.identity) })),
            "mon_status" => output(&self.mon_status(cx)),
            "quorum_status" => output(&quorum::status(&self.state.read(cx))),
            "quorum enter" => order(self, ConsensusCommand::QuorumEnter, "started responding to quorum"),
            "quorum exit" => {
                let monmap = self.monmap();
                let left = |quorum: &QuorumView| quorum.members.len().saturating_sub(1);
                if self.state.quorum.as_ref().is_some_and(|quorum| left(quorum) < monmap.majority())
                    && !is_sure()
                {
                    let text = "the other monitors cannot form a quorum: nothing would be served until 'quorum enter' is \
                                given at this monitor's admin socket. Start those that are down first, or add \
                                --yes-i-really-mean-it";
                    return CommandReply::refused(Errno::EPERM, text);
                }
                order(self, ConsensusCommand::QuorumExit, "stopped responding to quorum")
            }
            "sync_force" => {
                // Ceph 16 calls the flag `validate`, and later releases still accept that.
                if !is_sure() && arguments.get("validate").is_none_or(|flag| flag != "--yes-i-really-mean-it")
                {
                    let text = "this discards the store's content: add --yes-i-really-mean-it";
                    return CommandReply::refused(Errno::EPERM, text);
                }
                self.consensus_commands.push(ConsensusCommand::SyncForce);
                output(&json!({"ret": 0, "msg": "forcing store sync the next time the monitor starts"}))
            }
            "add_bootstrap_peer_hint" | "add_bootstrap_peer_hintv" => {
                let text = arguments.get("addr").or_else(|| arguments.get("addrv")).and_then(Value::as_str);
                match text.unwrap_or_default().parse::<AddrVec>() {
                    Ok(addrs) => {
                        let text = format!("adding peer {addrs} to list");
                        order(self, ConsensusCommand::AddPeerHint(addrs), &text)
                    }
                    Err(error) => CommandReply::refused(Errno::EINVAL, error.to_string()),
                }
            }
            "connection scores dump" => {
                // In XML each entry of the list has a name in every release, in JSON only in 16.
                let in_xml = Layout::of_argument(arguments.get("format")).is_some();
                let release = if in_xml { Release::Tentacle } else { self.state.identity.release };
                let interval = self.state.read(cx).view.option(opt::MON_CON_TRACKER_PERSIST_INTERVAL);
                CommandReply::output(scores::dump(&self.connection_scores, interval, release, form))
            }
            "connection scores reset" => order(self, ConsensusCommand::ResetConnectionScores, ""),
            "sessions" => output(&mon_status::sessions(&self.state.sessions, self.state.identity.release)()),
            "ops" | "dump_ops_in_flight" => output(&self.operations(cx)),
            "dump_historic_ops" | "dump_historic_ops_by_duration" => {
                let longest_first = words != "dump_historic_ops";
                output(&self.history.dump(cx.now, &self.state.settings.history, op_form, longest_first))
            }
            "dump_historic_slow_ops" => {
                output(&self.history.dump_slow(cx.now, &self.state.settings.history, op_form))
            }
            other => CommandReply::refused(Errno::EOPNOTSUPP, format!("'{other}' is not served here")),
        }
    }

    /// Returns the reply to `ceph ping`.
    pub(super) fn ping_report(&self, cx: &Cx<'_>) -> String {
        let read = self.state.read(cx);
        let health = health::render::json(&health::merged(&read), &read.maps.health.mutes, false);
        format::pretty(&json!({ "health": health, "mon_status": self.mon_status(cx) }))
    }

    pub(super) fn mon_status(&self, cx: &Cx<'_>) -> Value {
        let state = mon_status::State {
            published: &self.published,
            quorum: self.state.quorum.as_ref(),
            quorum_age: cx.now.mono.saturating_sub(self.state.quorum_changed),
            uptime: cx.now.mono.saturating_sub(self.started.unwrap_or(cx.now.mono)),
            sessions: &self.state.sessions,
            bootstrap: &self.bootstrap,
        };
        mon_status::mon_status(&self.state.identity, self.monmap(), &state)
    }

    fn operations(&self, cx: &Cx<'_>) -> Value {
        op_history::in_flight(
            cx.now,
            op_history::DumpFormat::from(self.state.identity.release),
            self.ops_in_flight(),
        )
    }

    /// Returns all operations that have no reply yet.
    pub(super) fn ops_in_flight(&self) -> impl Iterator<Item = &Operation> {
        let proposed = self.in_flight.iter().chain(&self.uncertain).flat_map(InFlight::operations);
        let queued = self
            .queue
            .iter()
            .chain(self.log_backlog.iter())
            .chain(&self.pacer.held)
            .chain(&self.peering.held)
            .chain(&self.restarts.held)
            .chain(self.open_round.iter().flat_map(|round| &round.waiters).map(|(operation, _)| operation))
            .chain(self.scans.operations())
            .chain(&self.waiting)
            .chain(self.forwarded.values().map(Box::as_ref))
            .chain(self.held_replies.iter().map(|reply| &*reply.operation));
        queued.chain(proposed).chain(self.reads.operations()).chain(self.mgr_proxy.operations())
    }
}

fn json_format(argument: Option<&Value>) -> Format {
    if argument.and_then(Value::as_str) == Some("json") { Format::Json } else { Format::JsonPretty }
}

fn send_command_reply(cx: &mut Cx<'_>, asker: ReplyTarget, reply: CommandReply) {
    match asker {
        ReplyTarget::Request(request) => cx.out.push(Effect::AdminReply { request, reply }),
        ReplyTarget::Client { session, tid } => {
            cx.out.reply(session, Message::from(MCommandReply::from(reply)).with_tid(tid), None);
        }
    }
}
