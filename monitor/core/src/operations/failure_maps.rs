//! Sends the OSD map that marks an OSD down to sessions that have not subscribed to it, where that ends a stall.
//!
//! A client asks for a map when its connection to an OSD is reset, or a request has waited for 10 to 15 s
//! (`Objecter::tick`). It asks for one epoch, which may have another change. So the clients that have asked recently get
//! the map, and so do daemons. `mon_host_failure_timeout` marks a silent OSD down before any client asks, so all get that map.
//!
//! Other clients get nothing: an idle one would request every epoch that it has missed, or a full map.

use std::time::Duration;

use mon_types::caps::Access;
use mon_types::entity::EntityType;
use mon_types::id::{MapEpoch, Version};

use super::Operations;
use super::client::osd_of;
use crate::budget::{ITEM_WORK, Task, message_bytes};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::event::{IdOrigin, SessionId};
use crate::service::osd;

/// Stands for this update among the services that a session lacks one of.
pub(super) const UPDATE: &str = "osd failure";
/// The time after a failure in which clients that come from another monitor get the map. That monitor may have been
/// on the same host, and its clients take 30 s to leave it.
const RECONNECT_WINDOW: Duration = Duration::from_secs(60);
/// The time after its last request for a map in which a client counts as waiting. It repeats that every 5 s.
const ASKED_WINDOW: Duration = Duration::from_secs(30);

/// The last epochs that marked an OSD down.
#[derive(Debug, Default)]
pub(super) struct LastFailure {
    epoch: MapEpoch,
    /// The last one that all clients get, and until when.
    for_all: Option<(MapEpoch, Duration)>,
}

impl Operations {
    /// Queues the update for the sessions that need it, if the new map has a new failure.
    pub(super) fn queue_failure_maps(&mut self, cx: &Cx<'_>, is_startup: bool) {
        let before = self.last_failure.epoch;
        let failed = || {
            self.osdmap()
                .existing()
                .map(|(_, osd)| osd)
                .filter(|osd| !osd.is_up() && osd.info.down_at > before)
        };
        let Some(epoch) = failed().map(|osd| osd.info.down_at).max() else { return };
        let is_for_all = !is_startup
            && self.state.read(cx).host_failure_timeout().is_some()
            && failed().any(osd::is_presumed_alive);
        self.last_failure.epoch = epoch;
        if is_for_all {
            self.last_failure.for_all = Some((epoch, cx.now.mono + RECONNECT_WINDOW));
        }
        for id in self.state.sessions.ids() {
            if self.lacked_failure_map(cx.now.mono, id).is_some() {
                self.outdated.add(id, UPDATE);
            }
        }
    }

    /// Sends the map of a recent failure to a client that has just subscribed to its configuration.
    pub(super) fn send_recent_failure_map(&mut self, cx: &mut Cx<'_>, id: SessionId) -> Result<(), Halt> {
        match self.failure_for_all(cx.now.mono) {
            Some(_) => self.send_failure_map(cx, id),
            None => Ok(()),
        }
    }

    fn failure_for_all(&self, now: Duration) -> Option<MapEpoch> {
        self.last_failure.for_all.filter(|(_, until)| now < *until).map(|(epoch, _)| epoch)
    }

    pub(super) fn send_failure_map(&mut self, cx: &mut Cx<'_>, id: SessionId) -> Result<(), Halt> {
        let failure = self.lacked_failure_map(cx.now.mono, id).filter(|_| self.state.quorum.is_some());
        let Some((failure, session)) = failure.zip(self.state.sessions.find(id)) else { return Ok(()) };
        let read = self.state.read(cx);
        let is_costly = osd::needs_job(&read, &session.requester, Version(failure.0.into()));
        let from = if is_costly { read.maps.osd.map.epoch } else { failure };
        if let Some(maps) = osd::maps_from(&read, &session.requester, from)? {
            cx.out.budget.charge(Task::Notify, ITEM_WORK + message_bytes(&maps));
            cx.out.reply(id, maps.with_tid(0), None);
        }
        Ok(())
    }

    /// Returns the epoch of the failure that a session should get, if any.
    fn lacked_failure_map(&self, now: Duration, id: SessionId) -> Option<MapEpoch> {
        let session = self.state.sessions.find(id)?;
        let requester = &session.requester;
        let has_asked = session.osdmap_asked_at.is_some_and(|at| now < at + ASKED_WINDOW);
        let failure = match has_asked || requester.con_type != EntityType::Client {
            true => self.last_failure.epoch,
            false => self.failure_for_all(now)?,
        };
        // After a reconnect, librados renews the subscription to its configuration, but not that to OSD maps.
        // A starting program wants only these two (`MonClient::get_monmap_and_config`), and reconnects if it has reached
        // the msgr1 port first. It would report an OSD map on stderr.
        let is_starting = session.subscriptions.keys().all(|name| name == "config" || name == "monmap");
        let has_reconnected = !matches!(requester.id_origin, IdOrigin::New | IdOrigin::NewToLegacy)
            && session.subscriptions.contains_key("config")
            && !is_starting;
        let uses_maps = match osd_of(&requester.entity).filter(|_| requester.con_type == EntityType::Osd) {
            Some(osd) => self.osdmap().is_up(osd),
            None => true,
        } && (session.osdmap_sent.0 > 0 || has_reconnected);
        let lacks_it = uses_maps
            && session.osdmap_sent < failure
            && !session.subscriptions.contains_key(osd::OSDMAP_TOPIC)
            && requester.may("osd", Access::READ);
        lacks_it.then_some(failure)
    }
}
