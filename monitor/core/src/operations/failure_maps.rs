//! Sends the OSD map that marks an OSD down to the clients and OSDs that have not subscribed to it.
//!
//! A client whose requests all wait for that OSD learns of the map from no one, and asks for it only after 10 to 15 s
//! (`Objecter::tick`). If its connection was reset it asks at once, but only for one epoch, which may have another change.
//! Clients accept maps that they did not ask for, as from OSDs, and request any that they lack.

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

/// The last epoch that marked an OSD down.
#[derive(Debug, Default)]
pub(super) struct LastFailure {
    epoch: MapEpoch,
    /// When this monitor loaded it. `None` if that was at startup.
    loaded_at: Option<Duration>,
}

impl Operations {
    /// Queues the update for all sessions that use OSD maps, if the new map has a new failure.
    pub(super) fn queue_failure_maps(&mut self, cx: &Cx<'_>, is_startup: bool) {
        let down = self.osdmap().existing().filter(|(_, osd)| !osd.is_up());
        let epoch = down.map(|(_, osd)| osd.info.down_at).max().unwrap_or_default();
        if epoch <= self.last_failure.epoch {
            return;
        }
        self.last_failure = LastFailure { epoch, loaded_at: (!is_startup).then_some(cx.now.mono) };
        for id in self.state.sessions.ids() {
            if self.lacks_failure_map(id) {
                self.outdated.add(id, UPDATE);
            }
        }
    }

    /// Sends the map of a recent failure to a client that has just subscribed to its configuration.
    pub(super) fn send_recent_failure_map(&mut self, cx: &mut Cx<'_>, id: SessionId) -> Result<(), Halt> {
        match self.last_failure.loaded_at.is_some_and(|at| cx.now.mono < at + RECONNECT_WINDOW) {
            true => self.send_failure_map(cx, id),
            false => Ok(()),
        }
    }

    pub(super) fn send_failure_map(&mut self, cx: &mut Cx<'_>, id: SessionId) -> Result<(), Halt> {
        let is_due = self.state.quorum.is_some() && self.lacks_failure_map(id);
        let Some(session) = self.state.sessions.find(id).filter(|_| is_due) else { return Ok(()) };
        let (read, failure) = (self.state.read(cx), self.last_failure.epoch);
        let is_costly = osd::is_old_epoch(&read, &session.requester, Version(failure.0.into()));
        let from = if is_costly { read.maps.osd.map.epoch } else { failure };
        if let Some(maps) = osd::maps_from(&read, &session.requester, from)? {
            cx.out.budget.charge(Task::Notify, ITEM_WORK + message_bytes(&maps));
            cx.out.reply(id, maps.with_tid(0), None);
        }
        Ok(())
    }

    fn lacks_failure_map(&self, id: SessionId) -> bool {
        let Some(session) = self.state.sessions.find(id) else { return false };
        let requester = &session.requester;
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
        uses_maps
            && session.osdmap_sent < self.last_failure.epoch
            && !session.subscriptions.contains_key(osd::OSDMAP_TOPIC)
            && requester.may("osd", Access::READ)
    }
}
