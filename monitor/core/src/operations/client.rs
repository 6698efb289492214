//! Client sessions and their messages.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use mon_options::opt;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::Features;
use mon_types::message::{Envelope, MMonMap, MPing, Message};
use mon_types::osd::OsdId;

use super::Operations;
use super::operation::{Operation, Origin};
use crate::command::parsed::Parsed;
use crate::cx::Cx;
use crate::effect::{Effect, Halt, Level};
use crate::event::{ClientInfo, IdOrigin, SessionId};
use crate::service::cluster::features::session_opened;
use crate::service::handler::find_handler;
use crate::service::request::Requester;
use crate::service::{auth, config, hosts, osd};

/// The counter of dropped messages: `moncluster_unhandled_messages_total`.
pub(super) const UNHANDLED: &str = "unhandled_messages";
/// Limits warnings, so that a client that tries every message type cannot fill the log.
const UNHANDLED_WARNINGS_MAX: usize = 100;
/// Minimum time between warnings about monitor-wide limits, which can close thousands of sessions at once.
const OVERLOAD_WARNING_INTERVAL: Duration = Duration::from_secs(10);

impl Operations {
    pub fn client_opened(&mut self, cx: &mut Cx<'_>, session: SessionId, client: ClientInfo) {
        let max = self.state.settings.sessions_max;
        let is_full = self.state.sessions.count() >= max;
        if is_full {
            let text = format!(
                "client {} refused: session limit of {max} reached; raise mon_sessions_max",
                client.entity
            );
            self.log_overload(cx, text);
        }
        let is_misplaced = osd_of(&client.entity).is_some_and(|osd| self.misplaced_osds(cx).contains(&osd));
        if is_full || is_misplaced || self.is_disk_hung {
            cx.out.push(Effect::CloseSession { session });
            return;
        }
        if let Some(key) = client.used_pending_key.clone() {
            auth::used_pending_key(&mut self.state.local_context(cx), client.entity.clone(), key);
        }
        let (kind, features) = (client.con_type, Features(client.features));
        let requester = Requester::from(client);
        if requester.uses_msgr1() {
            // librados does not request the monmap after a msgr1 login, because ceph-mon sends it.
            cx.out.reply(session, self.monmap_for(&requester), None);
        }
        hosts::session_opened(&mut self.state.local_context(cx), &requester);
        self.state.sessions.open(session, requester, cx.now.mono);
        self.count("session_add");
        self.start_client_timeout(cx, session);
        session_opened(&mut self.state.local_context(cx), kind, features);
    }

    fn monmap_for(&self, requester: &Requester) -> MMonMap {
        MMonMap { monmap: self.monmap().to_bytes_for(requester.encoding_features()) }
    }

    pub fn client_alive(&mut self, cx: &mut Cx<'_>, session: SessionId) {
        if let Some(found) = self.state.sessions.find_mut(session) {
            found.last_seen = cx.now.mono;
            self.client_timeouts.record_ping(found.requester.global_id);
        }
    }

    /// Handles a closed session. Its queued operations are dropped when they reach the front of the queue.
    pub fn client_closed(&mut self, cx: &mut Cx<'_>, session: SessionId) {
        if let Some(closed) = self.state.sessions.close(session) {
            self.count("session_rm");
            hosts::report_refusal(&mut self.state.local_context(cx), closed.requester.global_id);
        }
    }

    /// Records whether the disk is hung. That closes all sessions, so that clients move to other monitors.
    pub fn set_disk_hung(&mut self, cx: &mut Cx<'_>, is_hung: bool) {
        if !std::mem::replace(&mut self.is_disk_hung, is_hung) && is_hung {
            for session in self.state.sessions.ids() {
                self.close_session(cx, session);
            }
        }
    }

    pub(super) fn is_stretched(&self) -> bool {
        self.monmap().stretch_mode && self.osdmap().stretch.enabled
    }

    /// Closes the sessions of OSDs that belong to other monitors, when stretch mode starts. The OSDs find those monitors
    /// by themselves.
    pub(super) fn close_misplaced_osd_sessions(&mut self, cx: &mut Cx<'_>) {
        let elsewhere = self.misplaced_osds(cx);
        let sessions = self.state.sessions.iter();
        let misplaced = sessions.filter(|(_, session)| {
            osd_of(&session.requester.entity).is_some_and(|osd| elsewhere.contains(&osd))
        });
        for session in misplaced.map(|(id, _)| id).collect::<Vec<_>>() {
            self.close_session(cx, session);
        }
    }

    fn misplaced_osds(&self, cx: &Cx<'_>) -> BTreeSet<OsdId> {
        osd::osds_in_other_sites(&self.state.read(cx).view)
    }

    pub(super) fn close_session(&mut self, cx: &mut Cx<'_>, session: SessionId) {
        if self.state.sessions.close(session).is_some() {
            cx.out.push(Effect::CloseSession { session });
            self.count("session_rm");
        }
    }

    /// Logs that a monitor-wide limit closes a session: one warning per interval, and debug lines in between.
    pub(super) fn log_overload(&mut self, cx: &mut Cx<'_>, text: String) {
        let is_due = cx.now.mono >= self.next_overload_warning;
        if is_due {
            self.next_overload_warning = cx.now.mono + OVERLOAD_WARNING_INTERVAL;
        }
        cx.out.log(if is_due { Level::Warn } else { Level::Debug }, text);
    }

    /// Replies to a client's message immediately, or creates an operation for it.
    ///
    /// # Errors
    /// If the store is damaged.
    pub fn client_message(
        &mut self,
        cx: &mut Cx<'_>,
        session: SessionId,
        envelope: Envelope,
        parsed: Option<Box<Parsed>>,
    ) -> Result<(), Halt> {
        self.update_session(cx, session)?;
        let Some(found) = self.state.sessions.find(session) else { return Ok(()) };
        if found.requester.id_origin == IdOrigin::NewToLegacy && self.must_reconnect(cx, &envelope.message) {
            self.close_session(cx, session);
            return Ok(());
        }
        let Some(found) = self.state.sessions.find_mut(session) else { return Ok(()) };
        found.last_seen = cx.now.mono;
        let pending = found.operations;
        if pending >= self.state.settings.session_operations_max {
            let text = format!(
                "closing the session of {}: {pending} operations are pending",
                found.requester.entity
            );
            cx.out.log(Level::Warn, text);
            self.close_session(cx, session);
            return Ok(());
        }
        let requester = found.requester.clone();
        let Envelope { tid, message } = envelope;
        let answer: Message = match message {
            Message::Ping(_) => MPing { report: Some(self.ping_report(cx)) }.into(),
            // Without a quorum these two are served from local state, because clients need them to find a quorum.
            Message::MonGetMap(_) if self.state.quorum.is_none() => self.monmap_for(&requester).into(),
            Message::GetConfig(request) if self.state.quorum.is_none() => {
                config::handle_get_config(&self.state.read(cx), &request).into()
            }
            Message::Subscribe(subscribe) => {
                let Some(rest) = self.subscribe_without_quorum(cx, session, subscribe)? else {
                    return Ok(());
                };
                if let Some(found) = self.state.sessions.find_mut(session) {
                    found.operations += 1;
                }
                let origin = Origin::Client(session);
                return self.begin(
                    cx,
                    Operation::new(origin, requester, tid, rest.into(), cx.now.mono),
                    None,
                );
            }
            Message::Auth(auth) => {
                // A daemon starts once it has the rotating keys, and needs the fsid by then. Its request for the monmap
                // may still wait for a confirmed read.
                if pending > 0 && !found.subscriptions.contains_key("monmap") {
                    cx.out.reply(session, self.monmap_for(&requester), None);
                }
                let now = self.state.clock.correct(cx.now);
                let (reply, pending_key) =
                    match auth::renew(&self.state.live, &mut self.state.rng, now, &requester, &auth) {
                        Ok(renewed) => renewed,
                        // As ceph-mon 20 does (`AuthMonitor::prep_auth`).
                        Err(why) => {
                            let text = format!("closing the session of {}: {why}", requester.entity);
                            let level = if self.state.quorum.is_some() { Level::Warn } else { Level::Debug };
                            cx.out.log(level, text);
                            self.close_session(cx, session);
                            return Ok(());
                        }
                    };
                if let Some(key) = pending_key {
                    auth::used_pending_key(&mut self.state.local_context(cx), requester.entity.clone(), key);
                }
                reply.into()
            }
            Message::Command(command) => return self.tell(cx, session, tid, &command),
            message if is_operation(&message) => {
                found.operations += 1;
                if let (Message::OsdFailure(report), EntityType::Osd) = (&message, requester.entity.kind) {
                    self.record_failure_report(cx.now.mono, session, report);
                }
                let operation = Operation::new(Origin::Client(session), requester, tid, message, cx.now.mono);
                return self.begin(cx, operation, parsed);
            }
            other => {
                self.drop_unhandled(cx, &requester.entity, &other);
                return Ok(());
            }
        };
        cx.out.reply(session, answer.with_tid(tid), None);
        Ok(())
    }

    /// Whether a client without the fix for CVE-2021-20288 must reconnect before this message is served. It then
    /// reclaims its global ID, so it is reported or rejected now, and not at the next failover. It gets the monmap
    /// first, because it may need that to reconnect.
    fn must_reconnect(&self, cx: &Cx<'_>, message: &Message) -> bool {
        !matches!(message, Message::MonGetMap(_) | Message::Auth(_) | Message::Ping(_) | Message::Command(_))
            && self.state.read(cx).view.option(opt::AUTH_EXPOSE_INSECURE_GLOBAL_ID_RECLAIM)
    }

    /// Counts a message that no service handles, and warns of the first one of each type.
    pub(super) fn drop_unhandled(&mut self, cx: &mut Cx<'_>, from: impl Display, message: &Message) {
        self.count(UNHANDLED);
        let (kind, name) = (message.kind(), message.name());
        let is_first = self.unhandled.len() < UNHANDLED_WARNINGS_MAX && self.unhandled.insert(kind);
        let text =
            format!("dropping message type {kind} ({name}) from {from}: this monitor has no handler for it");
        cx.out.log(if is_first { Level::Warn } else { Level::Debug }, text);
    }
}

pub(super) fn osd_of(entity: &EntityName) -> Option<OsdId> {
    (entity.kind == EntityType::Osd).then(|| entity.id.parse().ok().map(OsdId)).flatten()
}

/// Returns whether a message is a command or is for a service. Join requests are accepted only in monitor sessions,
/// not from clients.
fn is_operation(message: &Message) -> bool {
    matches!(message, Message::MonCommand(_))
        || (find_handler(message).is_some() && !matches!(message, Message::Join(_)))
}
