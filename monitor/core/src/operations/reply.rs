//! Serves reads from committed state, and routes each reply to the origin of its operation.

use mon_types::id::{MapEpoch, Version};
use mon_types::message::{
    EmbeddedMessage, EntityInst, Envelope, MCommandReply, MMonCommandAck, MRoute, Message,
};

use super::Operations;
use super::fair_queue::Lane;
use super::operation::{Operation, Origin};
use crate::command::limits::{ERROR_BYTES_MAX, command_bytes};
use crate::cx::Cx;
use crate::effect::{CommandReply, Effect, Halt, Level};
use crate::job::Computed;
use crate::service::command::Run;
use crate::service::request::{Answer, Errno, rejection_to_reply};
use crate::service::{nvmeof, osd};

/// The largest message that the wire sends.
const MESSAGE_BYTES_MAX: usize = 1 << 30;
/// An upper bound of the bytes that headers and encryption add to a reply.
const FRAMING_BYTES: usize = 4 << 10;

impl Operations {
    /// Serves a read from committed state.
    pub(super) fn query(&mut self, cx: &mut Cx<'_>, operation: Operation) -> Result<(), Halt> {
        if let (Message::Subscribe(subscribe), Origin::Client(session)) =
            (&operation.message, &operation.origin)
        {
            self.subscribe(cx, *session, subscribe)?;
        }
        if matches!(operation.message, Message::MonGetOsdMap(_)) {
            self.reads.later_osdmaps.push(Lane::of(&operation.requester), operation);
            self.read_old_maps(cx);
            return Ok(());
        }
        let Some(call) = &operation.call else {
            let answer = self.state.handle_query(cx, &operation.requester, &operation.message)?;
            self.deliver(
                cx,
                &operation,
                answer.map_or(Answer::Nothing, |message| Answer::Message(Box::new(message))),
            );
            return Ok(());
        };
        let long = call.command.long.filter(|(is_long, _)| is_long(&self.state.read(cx), call));
        match long.map_or(call.command.run, |(_, run)| Run::LongRead(run)) {
            Run::Read(run) | Run::Constant(run) => {
                let reply = rejection_to_reply(run(&self.state.read(cx), call), |rejection| rejection)?;
                self.deliver(cx, &operation, Answer::Command(reply));
                Ok(())
            }
            Run::Scan(run) => self.scan_command(cx, operation, run),
            Run::LongRead(_) if self.reads.computing.is_some() => {
                self.reads.long.push(Lane::of(&operation.requester), operation);
                Ok(())
            }
            Run::LongRead(run) => {
                match rejection_to_reply(run(&self.state.read(cx), call).map(Ok), Err)? {
                    Ok(job) => {
                        let call = call.clone();
                        cx.out.push(Effect::Compute(job.map_reply(move |reply| call.formatted(reply))));
                        self.reads.computing = Some(operation);
                    }
                    Err(rejection) => self.deliver(cx, &operation, Answer::Command(rejection)),
                }
                Ok(())
            }
            // `submit` puts these into the leader's queue instead.
            Run::Write(_) | Run::Consensus(..) => {
                Err(Halt::Invariant(format!("'{}' is a write, but was run as a read", call.name())))
            }
        }
    }

    /// Handles the result of a background job.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn computed(&mut self, cx: &mut Cx<'_>, result: Computed) -> Result<(), Halt> {
        match result {
            Computed::PgIndex(groups) => osd::install_index(&mut self.state.live, groups),
            Computed::AllPgsMapped(epoch, has_min_size) => {
                osd::all_pgs_mapped(&mut self.state.local_context(cx), epoch, has_min_size);
            }
            Computed::HostLoss(loss) => {
                crate::service::hosts::loss_computed(&mut self.state.local_context(cx), loss)
            }
            Computed::ValueRemainder(rest) => self.complete_value(rest?),
            Computed::OldMaps(answers) => self.send_old_maps(cx, answers)?,
            Computed::Sessions(reply) => self.send_sessions(cx, reply),
            Computed::Scanned(result) => self.finish_scan(cx, result)?,
            Computed::Reply(reply) => {
                if let Some(operation) = self.reads.computing.take() {
                    self.deliver_formatted(cx, operation, reply);
                }
            }
        }
        while self.reads.computing.is_none()
            && let Some(next) = self.reads.long.pop()
        {
            if self.has_waiting_requester(&next) {
                self.query(cx, next)?;
            }
        }
        Ok(())
    }

    pub(super) fn deliver(&mut self, cx: &mut Cx<'_>, operation: &Operation, answer: Answer) {
        self.record_completion(cx, operation, &answer);
        self.send_reply(cx, operation, answer);
    }

    /// Records a completed operation in the history and the command trace.
    pub(super) fn record_completion(&mut self, cx: &mut Cx<'_>, operation: &Operation, answer: &Answer) {
        self.history.record(cx.now, operation, &self.state.settings.history);
        self.trace_replied(cx, operation, answer);
    }

    pub(super) fn send_reply(&mut self, cx: &mut Cx<'_>, operation: &Operation, answer: Answer) {
        let answer = match (answer, &operation.call) {
            (Answer::Command(reply), Some(call)) => Answer::Command(call.formatted(reply)),
            (Answer::OsdMaps(from), _) if !matches!(operation.origin, Origin::Peer { .. }) => {
                self.osd_maps(cx, operation, from)
            }
            (Answer::Message(mut message), _) => {
                if let Message::GatewayMap(reply) = &mut *message {
                    nvmeof::update_reply(&self.state.maps.nvmeof.map, reply);
                }
                Answer::Message(message)
            }
            (answer, _) => answer,
        };
        let answer = self.reject_oversized(operation, answer);
        match &operation.origin {
            Origin::Admin(request) => {
                let reply = match answer {
                    Answer::Command(reply) => reply,
                    Answer::Message(_) | Answer::OsdMaps(_) | Answer::Nothing => CommandReply::default(),
                };
                cx.out.push(Effect::AdminReply { request: *request, reply });
            }
            Origin::Client(session) => {
                if let Some(found) = self.state.sessions.find_mut(*session) {
                    found.operations = found.operations.saturating_sub(1);
                    if let Some(message) = to_message(operation, answer) {
                        cx.out.reply(*session, message.with_tid(operation.tid), None);
                    }
                }
            }
            Origin::Peer { addrs, tid } => {
                // The peon has the maps too. Sending copies for thousands of OSDs would delay heartbeats.
                let send_osdmap_first = if let Answer::OsdMaps(from) = &answer { from.0.max(1) } else { 0 };
                let message = to_message(operation, answer).map(|message| message.with_tid(operation.tid));
                let route = MRoute {
                    session_mon_tid: *tid,
                    dest: EntityInst::default(),
                    message: message
                        .map(|envelope: Envelope| EmbeddedMessage::new(self.instance(), &envelope)),
                    send_osdmap_first,
                };
                self.send_to_peon(cx, addrs, route);
            }
        }
    }

    /// Replaces a command's reply with an error if no session could buffer it. The reply would close the session,
    /// and librados would resend the command without end.
    fn reject_oversized(&self, operation: &Operation, answer: Answer) -> Answer {
        let Answer::Command(reply) = &answer else { return answer };
        let repeated = if let Message::MonCommand(command) = &operation.message {
            command_bytes(repeated_command(&command.cmd, reply.code))
        } else {
            0
        };
        let bytes = reply.output.len() + reply.message.len() + repeated + FRAMING_BYTES;
        let bytes_max = self.state.settings.operations_bytes_max.min(MESSAGE_BYTES_MAX);
        if bytes <= bytes_max || matches!(operation.origin, Origin::Admin(_)) {
            return answer;
        }
        let text = format!(
            "the reply needs {bytes} bytes, and the limit is {bytes_max} (mon_client_bytes_max, at most 1 GiB): \
             request less, or raise that option and restart the monitors"
        );
        Answer::Command(CommandReply::refused(Errno::EFBIG, text))
    }

    /// Returns the OSD maps starting at epoch `from`, for a client or OSD that needs them.
    fn osd_maps(&mut self, cx: &mut Cx<'_>, operation: &Operation, from: MapEpoch) -> Answer {
        let session = if let Origin::Client(session) = operation.origin { Some(session) } else { None };
        let sent = session.and_then(|id| self.state.sessions.find(id)).map(|found| found.osdmap_sent);
        let Some(from) = osd::first_to_send(self.osdmap(), from, sent.unwrap_or_default()) else {
            return Answer::Nothing;
        };
        let needs_job =
            osd::needs_job(&self.state.read(cx).view, &operation.requester, Version(from.0.max(1).into()));
        if let Some(session) = session.filter(|_| needs_job) {
            self.old_maps.enqueue_lagging(Lane::of(&operation.requester), session, from);
            self.read_old_maps(cx);
            return Answer::Nothing;
        }
        match osd::maps_from(&self.state.read(cx).view, &operation.requester, from) {
            Ok(Some(maps)) => {
                if let Some(found) = session.and_then(|id| self.state.sessions.find_mut(id)) {
                    found.osdmap_sent = osd::last_epoch_in(&maps).unwrap_or(found.osdmap_sent);
                }
                Answer::Message(Box::new(maps))
            }
            Ok(None) => Answer::Nothing,
            Err(halt) => {
                // The next read also detects the corruption, and stops the process.
                cx.out.log(
                    Level::Error,
                    format!("cannot load OSD maps for {}: {halt}", operation.requester.entity),
                );
                Answer::Nothing
            }
        }
    }
}

/// Returns the command as its reply repeats it. Clients only log it: they match a reply by its tid.
fn repeated_command(parts: &[String], code: i32) -> &[String] {
    if code < 0 && command_bytes(parts) > ERROR_BYTES_MAX { &[] } else { parts }
}

fn to_message(operation: &Operation, answer: Answer) -> Option<Message> {
    match (answer, &operation.message) {
        (Answer::Nothing | Answer::OsdMaps(_), _) => None,
        (Answer::Message(message), _) => Some(*message),
        (Answer::Command(reply), Message::Command(_)) => Some(MCommandReply::from(reply).into()),
        (Answer::Command(reply), Message::MonCommand(command)) => {
            let CommandReply { code, message, output } = reply;
            let cmd = repeated_command(&command.cmd, code).to_vec();
            Some(MMonCommandAck { code, message, cmd, output, ..Default::default() }.into())
        }
        (Answer::Command(_), _) => None,
    }
}
