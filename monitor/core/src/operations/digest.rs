//! `mgrdigest`: sends health and monitor status to the active manager every few seconds, and immediately when
//! health changes. Manager modules such as Prometheus export them.

use bytes::Bytes;
use mon_types::message::MMgrDigest;

use super::Operations;
use crate::cx::Cx;
use crate::event::SessionId;
use crate::service::health::{self, render};
use crate::service::kv;
use crate::service::session::Session;

/// The name of the managers' subscription. It has no versions: there is always a digest to send.
pub(crate) const SUBSCRIPTION: &str = "mgrdigest";

impl Operations {
    /// Sends the digest to every subscriber. Nothing is sent without a quorum, because the state may be stale.
    pub(super) fn send_digests(&mut self, cx: &mut Cx<'_>) {
        let sessions = self.state.sessions.iter();
        let all = sessions.filter(|(_, session)| self.wants_digest(session));
        let all: Vec<SessionId> = all.map(|(id, _)| id).collect();
        if all.is_empty() || self.state.quorum.is_none() {
            return;
        }
        let digest = self.digest(cx);
        for id in all {
            cx.out.reply(id, digest.clone(), None);
            if let Some(session) = self.state.sessions.find_mut(id) {
                session.subscriptions.retain(|name, wanted| name != SUBSCRIPTION || !wanted.onetime);
            }
        }
    }

    /// A manager starts its modules when the first digest arrives, with the config keys that it has by then
    /// (`Mgr::init`). So the digest waits for a job that reads those keys.
    fn wants_digest(&self, session: &Session) -> bool {
        let mut all = session.subscriptions.iter();
        session.subscriptions.contains_key(SUBSCRIPTION)
            && !all.any(|(name, wanted)| kv::needs_all_keys(&self.state.maps, name, wanted.next))
    }

    fn digest(&self, cx: &Cx<'_>) -> MMgrDigest {
        let read = self.state.read(cx);
        let health = render::json(&health::merged(&read), &read.maps.health.mutes, true);
        let line = |value: serde_json::Value| Bytes::from(value.to_string());
        MMgrDigest { mon_status: line(self.mon_status(cx)), health: line(health) }
    }
}
