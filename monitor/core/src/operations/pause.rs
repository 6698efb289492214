//! Sessions while the OSD map is paused after a recovery.

use std::collections::BTreeSet;

use super::Operations;
use crate::cx::Cx;
use crate::event::SessionId;

/// The sessions of a pause whose entity the recovered store lacks. They were opened with an old ticket, and have no caps.
pub(super) struct Keyless(BTreeSet<SessionId>);

impl Operations {
    /// Whether the OSD map is paused after a recovery.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.state.maps.osd.is_paused()
    }

    /// Returns `None` outside a pause.
    pub(super) fn keyless_sessions(&self) -> Option<Keyless> {
        let (sessions, keys) = (self.state.sessions.iter(), &self.state.maps.auth.keys.secrets);
        let keyless = sessions.filter(|(_, session)| keys.get(&session.requester.entity).is_none());
        self.is_paused().then(|| Keyless(keyless.map(|(id, _)| id).collect()))
    }

    /// Closes the sessions whose key has just been added, or all if the pause has ended. Daemons and clients repeat
    /// dropped messages only when they reconnect.
    pub(super) fn close_sessions_of_pause(&mut self, cx: &mut Cx<'_>, before: Option<Keyless>) {
        let Some(Keyless(before)) = before else { return };
        let closed = match self.keyless_sessions() {
            Some(Keyless(now)) => &before - &now,
            None => self.state.sessions.iter().map(|(id, _)| id).collect(),
        };
        closed.into_iter().for_each(|session| self.close_session(cx, session));
    }
}
