//! The pause of the OSD map after a recovery, as far as it concerns sessions.

use super::Operations;
use crate::cx::Cx;

impl Operations {
    /// Whether the OSD map is paused after a recovery.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.state.maps.osd.is_paused()
    }

    /// Closes all sessions if the pause has just ended. Daemons and clients repeat the messages and commands that it has dropped only
    /// when they reconnect.
    pub(super) fn close_sessions_after_pause(&mut self, cx: &mut Cx<'_>, was_paused: bool) {
        if was_paused && !self.is_paused() {
            for session in self.state.sessions.ids() {
                self.close_session(cx, session);
            }
        }
    }
}
