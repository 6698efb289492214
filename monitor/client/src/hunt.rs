//! Hunting for a monitor that accepts the client.

use std::net::SocketAddr;
use std::time::Duration;

use mon_cephx::client::ClientSession;
use mon_types::id::GlobalId;
use rand::seq::SliceRandom;

use crate::error::LinkError;
use crate::link::{Link, Role};
use crate::target::Target;

/// The hunting state that is kept between connection attempts.
pub(crate) struct Hunt {
    target: Target,
    role: Role,
    /// The monitor addresses from the latest monmap, or from the target.
    monitors: Vec<SocketAddr>,
    /// The previously connected monitor, which is tried last.
    previous: Option<SocketAddr>,
    session: Option<ClientSession>,
    backoff: Duration,
}

/// The initial backoff between rounds over all monitors. It doubles up to `BACKOFF_MAX`.
const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);

impl Hunt {
    pub(crate) fn new(target: Target, role: Role) -> Self {
        let monitors = target.monitors.clone();
        Self { target, role, monitors, previous: None, session: None, backoff: BACKOFF_MIN }
    }

    /// Replaces the monitor addresses with those of a new monmap.
    pub(crate) fn set_monitors(&mut self, monitors: Vec<SocketAddr>) {
        if !monitors.is_empty() {
            self.monitors = monitors;
        }
    }

    /// Tries every monitor once, in random order, with the previously connected one last.
    pub(crate) async fn try_monitors(&mut self) -> Result<Link, LinkError> {
        let mut last = LinkError::NoMonitors;
        for monitor in self.connect_order() {
            match Link::open(monitor, &self.target, self.role, self.session.as_ref()).await {
                Ok((link, session)) => {
                    self.session = session;
                    self.previous = Some(monitor);
                    self.backoff = BACKOFF_MIN;
                    return Ok(link);
                }
                Err(error) => {
                    tracing::debug!(%monitor, %error, "cannot open a session with the monitor");
                    let is_final = error.is_final();
                    last = error;
                    if is_final {
                        break;
                    }
                }
            }
        }
        Err(last)
    }

    /// Returns the client's global ID, which scopes its request tids.
    pub(crate) fn global_id(&self) -> Option<GlobalId> {
        self.session.as_ref().map(|session| session.global_id)
    }

    /// Sleeps for the current backoff, then doubles it.
    pub(crate) async fn back_off(&mut self) {
        tokio::time::sleep(self.backoff).await;
        self.backoff = (self.backoff * 2).min(BACKOFF_MAX);
    }

    fn connect_order(&self) -> Vec<SocketAddr> {
        let mut order = self.monitors.clone();
        order.shuffle(&mut rand::rng());
        let first = self.target.first.and_then(|index| self.target.monitors.get(index));
        // Stable: keeps the random order within the three classes.
        order.sort_by_key(|monitor| match (self.previous, first) {
            (Some(left), _) => u8::from(left == *monitor) * 2,
            (None, Some(first)) => u8::from(first != monitor),
            (None, None) => 0,
        });
        order
    }
}
