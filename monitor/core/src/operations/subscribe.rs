//! Subscriptions: clients are sent maps and other state whenever it changes.
//!
//! A subscription to an unknown service is recorded and never answered, as if there were no updates.

use std::time::Duration;

use mon_types::caps::Access;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::{MMonSubscribe, MMonSubscribeAck, Message};
use mon_types::release::Release;

use super::client::osd_of;
use super::fair_queue::Lane;
use super::{Operations, digest};
use crate::budget::{ITEM_WORK, Task, message_bytes};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::event::SessionId;
use crate::service::request::Requester;
use crate::service::session::{Session, Subscription};
use crate::service::{Service, fs, kv, osd, topic};

/// Seconds after which old clients subscribe again (`mon_subscribe_interval`).
const INTERVAL_SECS: u32 = 86_400;
/// Limit of subscriptions per session.
const SUBSCRIPTIONS_MAX: usize = 64;
/// Pause between two batches of an OSD map backlog, in which other events are handled.
const BACKLOG_PAUSE: Duration = Duration::from_millis(10);

impl Operations {
    /// Serves the topics that help a client to find a quorum if there is none, and returns the remaining topics.
    /// Those wait for a confirmed read, because a peon may lack a commit that the leader has acknowledged.
    pub(super) fn subscribe_without_quorum(
        &mut self,
        cx: &mut Cx<'_>,
        id: SessionId,
        subscribe: MMonSubscribe,
    ) -> Result<Option<MMonSubscribe>, Halt> {
        let has_quorum = self.state.quorum.is_some();
        let is_immediate = |name: &str| match has_quorum {
            true => bug::is_on(Bug::SubscriptionUnconfirmed),
            false => {
                topic(name).is_some_and(|(_, topic)| topic.is_always_sent)
                    || bug::is_on(Bug::HalfSyncedServed)
            }
        };
        if !subscribe.what.keys().any(|name| is_immediate(name)) {
            return Ok(Some(subscribe));
        }
        let MMonSubscribe { what, hostname } = subscribe;
        let (now, later) = what.into_iter().partition(|(name, _)| is_immediate(name));
        self.subscribe(cx, id, &MMonSubscribe { what: now, hostname: hostname.clone() })?;
        Ok(Some(MMonSubscribe { what: later, hostname }).filter(|rest| !rest.what.is_empty()))
    }

    pub(super) fn subscribe(
        &mut self,
        cx: &mut Cx<'_>,
        id: SessionId,
        subscribe: &MMonSubscribe,
    ) -> Result<(), Halt> {
        let newest = |name: &str| topic(name).and_then(|(_, topic)| (topic.versions)(&self.state.maps));
        let Some(session) = self.state.sessions.find_mut(id) else { return Ok(()) };
        if !subscribe.hostname.is_empty() {
            session.hostname.clone_from(&subscribe.hostname);
        }
        if subscribe.what.contains_key("config") {
            session.location =
                self.state.live.config.crush.locate(&session.requester.entity, &session.hostname);
        }
        let release = self.state.identity.release;
        let mut allowed: Vec<String> = Vec::new();
        for (name, item) in &subscribe.what {
            if let Some((_, topic)) = topic(name).filter(|(_, topic)| topic.is_exclusive())
                && is_allowed(&session.requester, name, release)
            {
                session.subscriptions.retain(|other, _| other == name || !topic.is_named(other));
                allowed.retain(|other| !topic.is_named(other));
            }
            let full = session.subscriptions.len() >= SUBSCRIPTIONS_MAX;
            if is_allowed(&session.requester, name, release)
                && (!full || session.subscriptions.contains_key(name))
            {
                let mut wanted = Subscription { next: item.start, onetime: item.is_onetime() };
                if bug::is_on(Bug::SubscriptionGap) && item.start.0 > 0 && name.starts_with("kv:") {
                    wanted.next = newest(name).unwrap_or_default().last.next();
                }
                if topic(name).is_some_and(|(_, topic)| topic.only_if_changed) {
                    // A client that is ahead of this monitor still gets the next change.
                    wanted.next = wanted.next.min(newest(name).unwrap_or_default().last.next());
                }
                if name == osd::OSDMAP_TOPIC && item.start.0 > 0 {
                    session.osdmap_asked_at = Some(cx.now.mono);
                }
                session.subscriptions.insert(name.clone(), wanted);
                allowed.push(name.clone());
            }
        }
        let needs_renewal = !Features(session.requester.features).contains(Features::MON_STATEFUL_SUB)
            && subscribe.what.iter().any(|(name, item)| !item.is_onetime() && allowed.contains(name));
        let requester = session.requester.clone();
        for name in allowed {
            // Every manager subscribes to the keys of its modules.
            if let Some(prefix) =
                name.strip_prefix("kv:").filter(|_| requester.entity.kind != EntityType::Mgr)
            {
                self.audit_watch(cx, &requester, prefix);
            }
            if let Some((service, _)) = topic(&name) {
                self.state.sessions.note_subscriber(service, id);
            }
            match name.as_str() {
                digest::SUBSCRIPTION => self.send_digests(cx),
                name => self.update_subscriber(cx, id, name)?,
            }
        }
        if subscribe.what.contains_key("config") {
            self.send_recent_failure_map(cx, id)?;
        }
        if needs_renewal {
            let ack = MMonSubscribeAck { interval: INTERVAL_SECS, fsid: self.state.identity.fsid };
            cx.out.reply(id, ack, None);
        }
        Ok(())
    }

    /// Returns whether a session has subscribed to a version that it has not been sent yet.
    pub(super) fn has_unsent_update(&self, id: SessionId) -> bool {
        let mut subscriptions = self.state.sessions.find(id).into_iter().flat_map(|it| &it.subscriptions);
        subscriptions.any(|(name, wanted)| {
            let available = topic(name).and_then(|(_, topic)| (topic.versions)(&self.state.maps));
            available.is_some_and(|available| wanted.next <= available.last)
        })
    }

    /// Continues with the work that did not fit into earlier turns, and with subscribers that lacked more OSD maps
    /// than one batch holds.
    ///
    /// # Errors
    /// If the store is damaged.
    pub fn send_backlogs(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.resume_at.take().is_some() {
            self.submit_waiting(cx);
            self.serve_reads(cx)?;
            self.update_outdated(cx)?;
        }
        match self.next_backlog.take_if(|at| *at <= cx.now.mono) {
            Some(_) => self.notify_subscribers(cx, |service| service == osd::Osd::NAME),
            None => Ok(()),
        }
    }

    /// Sends a new map to one OSD, a different one for each map. OSDs subscribe only while they know that they lack
    /// maps, and share the maps that they have. Without this, OSDs that no client writes to would stay on an old
    /// map. Every monitor notifies one of the OSDs connected to it, as in Ceph.
    pub(super) fn share_map_with_one_osd(&self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let read = self.state.read(cx);
        let last = read.maps.osd.versions.last;
        let is_up = |session: &Session| {
            osd_of(&session.requester.entity).is_some_and(|osd| read.maps.osd.map.is_up(osd))
        };
        let osds = || {
            self.state.sessions.iter().filter(|(_, session)| session.requester.entity.kind == EntityType::Osd)
        };
        let turn = (last.0 as usize).checked_rem(osds().count()).unwrap_or_default();
        let Some((id, session)) = osds().skip(turn).chain(osds()).find(|(_, session)| is_up(session)) else {
            return Ok(());
        };
        if self.state.quorum.is_none() {
            return Ok(());
        }
        // An OSD that lacks more than the last incremental requests the rest.
        if let Some(maps) = osd::maps_from(&read.view, &session.requester, MapEpoch(last.0 as u32))? {
            cx.out.reply(id, maps.with_tid(0), None);
        }
        Ok(())
    }

    /// Without a quorum the store may be only partially synced.
    pub(super) fn may_serve_maps(&self) -> bool {
        self.state.quorum.is_some() || bug::is_on(Bug::HalfSyncedServed)
    }

    pub(super) fn update_subscriber(
        &mut self,
        cx: &mut Cx<'_>,
        id: SessionId,
        name: &str,
    ) -> Result<(), Halt> {
        let Some((_, topic)) = topic(name) else { return Ok(()) };
        let Some(session) = self.state.sessions.find(id) else { return Ok(()) };
        let wanted = session.subscriptions.get(name).copied();
        let (Some(wanted), Some(available)) = (wanted, (topic.versions)(&self.state.maps)) else {
            return Ok(());
        };
        if wanted.next > available.last || !(topic.is_always_sent || self.may_serve_maps()) {
            return Ok(());
        }
        let read = self.state.read(cx);
        if name == osd::OSDMAP_TOPIC && osd::needs_job(&read, &session.requester, wanted.next) {
            self.old_maps.enqueue_subscriber(Lane::of(&session.requester), id);
            self.read_old_maps(cx);
        } else if kv::needs_all_keys(read.maps, name, wanted.next) {
            self.scan_subscription(cx, id, name)?;
        } else {
            let messages = (topic.update)(&read, session, name, wanted.next)?;
            self.send_update(cx, id, name, messages);
        }
        Ok(())
    }

    /// Sends the messages of an update, and advances the subscription.
    pub(super) fn send_update(
        &mut self,
        cx: &mut Cx<'_>,
        id: SessionId,
        name: &str,
        mut messages: Vec<Message>,
    ) {
        let (Some((service, topic)), Some(session)) = (topic(name), self.state.sessions.find(id)) else {
            return;
        };
        let wanted = session.subscriptions.get(name).copied();
        let (Some(wanted), Some(available)) = (wanted, (topic.versions)(&self.state.maps)) else { return };
        cx.out.budget.charge(Task::Notify, ITEM_WORK + messages.iter().map(update_work).sum::<usize>());
        let reached = messages.last().and_then(version_reached);
        messages.retain(has_content);
        if messages.is_empty() && topic.waits_for_a_message() {
            return;
        }
        let is_answered = !messages.is_empty() || topic.only_if_changed;
        if topic.only_if_changed {
            if session.last_sent.get(topic.name) == Some(&messages) {
                messages.clear();
            } else if let Some(session) = self.state.sessions.find_mut(id) {
                session.last_sent.insert(topic.name, messages.clone());
            }
        }
        let osdmap_sent = messages.last().and_then(osd::last_epoch_in);
        // An MDS map has an epoch of its own, which may be older than the FSMap's (`MDSMonitor::check_sub`).
        let mdsmap_sent =
            if let Some(Message::MdsMap(map)) = messages.last() { Some(MapEpoch(map.epoch)) } else { None };
        let sent = osdmap_sent
            .or(mdsmap_sent)
            .map(|epoch| Version(epoch.0.into()))
            .or(reached)
            .unwrap_or(available.last);
        let has_more = reached.is_some_and(|reached| reached < available.last);
        if has_more {
            self.outdated.add(id, service);
            self.resume_at = Some(cx.now.mono);
        }
        if osdmap_sent.is_some() && sent < available.last && !wanted.onetime {
            self.next_backlog.get_or_insert(cx.now.mono + BACKLOG_PAUSE);
        }
        for message in messages {
            cx.out.reply(id, message.with_tid(0), None);
        }
        if let Some(session) = self.state.sessions.find_mut(id) {
            session.osdmap_sent = osdmap_sent.unwrap_or(session.osdmap_sent);
            if wanted.onetime && is_answered && !has_more && !bug::is_on(Bug::OneTimeGoesOn) {
                session.subscriptions.remove(name);
            } else if let Some(wanted) = session.subscriptions.get_mut(name) {
                wanted.next = if bug::is_on(Bug::SubscriptionRepeats) { sent } else { sent.next() };
            }
        }
    }
}

/// Estimates the work of building a message of an update.
fn update_work(message: &Message) -> usize {
    match message {
        // These are shared, not encoded.
        Message::OsdMap(_) => message_bytes(message),
        Message::Log(log) => message_bytes(message) + log.entries.len() * ITEM_WORK / 4,
        _ => 4 * message_bytes(message),
    }
}

/// Returns the version at which an update of log entries or config keys ends.
fn version_reached(last: &Message) -> Option<Version> {
    match last {
        Message::Log(log) => Some(log.paxos.version),
        Message::KvData(update) => Some(update.version),
        _ => None,
    }
}

fn has_content(message: &Message) -> bool {
    match message {
        Message::Log(log) => !log.entries.is_empty(),
        Message::KvData(update) => !update.incremental || !update.data.is_empty(),
        _ => true,
    }
}

/// Returns whether a client may subscribe to a name. As in Ceph, it needs `mon r` in addition to the topic's caps,
/// except for the monmap and its configuration, and from release 20 on for `kv:` and the topics of the OSD and MDS
/// services (`Monitor::handle_subscribe`).
fn is_allowed(requester: &Requester, name: &str, release: Release) -> bool {
    let is_kv = name.starts_with("kv:");
    // ceph-mon 20 accepts no grant for single commands or keys. Release 19 gets the checks of both 18 and 20.
    if is_kv
        && release >= Release::Squid
        && !requester.may("config-key", Access::READ)
        && !bug::is_on(Bug::SubscriptionIgnoresCaps)
    {
        return false;
    }
    let has_own_caps =
        is_kv || topic(name).is_some_and(|(service, _)| [osd::Osd::NAME, fs::Fs::NAME].contains(&service));
    let is_exempt = matches!(name, "monmap" | "config") || (has_own_caps && release >= Release::Tentacle);
    (is_exempt || requester.may("mon", Access::READ))
        && topic(name).is_none_or(|(_, topic)| (topic.allows)(requester, name, release))
}
