//! Access to the core for the HTTP endpoint and the admin socket.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_core::effect::{CommandReply, KvVersion};
use mon_core::event::{AdminCommand, Caller};
use mon_core::status::Status;
use mon_types::log::LogEntry;
use tokio::sync::{Semaphore, watch};

use crate::engine::feed::Feed;
use crate::engine::queue::Stopping;
use crate::engine::requests::Requests;

/// Sends commands to the core, and reads what it has published. Cheap to clone.
#[derive(Clone)]
pub struct CoreHandle {
    requests: Requests,
    /// Limits the number of pending requests; further ones are rejected.
    places: Arc<Semaphore>,
    published: Published,
    /// The HTTP client that the audit log names for commands.
    caller: Option<Caller>,
}

/// State that the engine publishes.
#[derive(Clone)]
pub struct Published {
    /// The last `Effect::PublishStatus`.
    pub status: watch::Receiver<Arc<Status>>,
    /// Committed changes of config keys by service version, from `Effect::KvChanged`.
    pub kv: Arc<Feed<KvVersion>>,
    /// Committed cluster log entries from `Effect::ClusterLog`, with sequence numbers local to this process.
    pub log: Arc<Feed<LogEntry>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoAnswer {
    /// The monitor is shutting down.
    #[error("the monitor is stopping")]
    Stopping,
    /// The request timed out, probably while waiting for a quorum.
    #[error("request timed out; the monitor may have no quorum")]
    TimedOut,
    /// Too many requests are pending.
    #[error("too many pending requests; try again later")]
    Busy,
}

/// Maximum number of pending requests.
const WAITING_MAX: usize = 1024;
/// Timeout for the core's reply.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

impl CoreHandle {
    /// Creates a handle that sends through `requests`.
    pub fn new(requests: Requests, published: Published) -> Self {
        Self { requests, places: Arc::new(Semaphore::new(WAITING_MAX)), published, caller: None }
    }

    /// Returns a handle whose commands are attributed to an HTTP client.
    pub fn on_behalf_of(&self, caller: Caller) -> Self {
        Self { caller: Some(caller), ..self.clone() }
    }

    /// Runs a monitor command with full caps.
    pub async fn command(&self, command: serde_json::Value, input: Bytes) -> Result<CommandReply, NoAnswer> {
        let (command, caller) = (command.to_string(), self.caller.clone());
        self.ask(AdminCommand::Monitor { command, input, caller }, ANSWER_WITHIN).await
    }

    /// Runs an admin socket command.
    pub async fn socket(
        &self,
        prefix: &str,
        arguments: BTreeMap<String, serde_json::Value>,
    ) -> Result<CommandReply, NoAnswer> {
        self.ask(AdminCommand::Socket { prefix: prefix.into(), arguments }, ANSWER_WITHIN).await
    }

    /// Returns whether the core replies within `timeout`.
    pub async fn is_alive(&self, timeout: Duration) -> bool {
        let command = AdminCommand::Socket { prefix: "mon_status".into(), arguments: BTreeMap::new() };
        self.ask(command, timeout).await.is_ok()
    }

    /// Returns the state that the core has published.
    pub fn published(&self) -> &Published {
        &self.published
    }

    /// Returns the most recently published status.
    pub fn status(&self) -> Arc<Status> {
        self.published.status.borrow().clone()
    }

    async fn ask(&self, command: AdminCommand, timeout: Duration) -> Result<CommandReply, NoAnswer> {
        let _permit = self.places.try_acquire().map_err(|_| NoAnswer::Busy)?;
        match tokio::time::timeout(timeout, self.requests.command(command)).await {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(Stopping)) => Err(NoAnswer::Stopping),
            Err(_) => Err(NoAnswer::TimedOut),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Core;

    #[tokio::test]
    async fn reply_reaches_the_caller() {
        let core = Core::new().on("config-key get", 0, "there", "value");
        let reply =
            core.handle().command(serde_json::json!({"prefix": "config-key get"}), Bytes::new()).await;
        let reply = reply.unwrap();
        assert_eq!(
            (reply.code, reply.message.as_str(), reply.output.as_ref()),
            (0, "there", b"value".as_slice())
        );
    }

    #[tokio::test(start_paused = true)]
    async fn stopped_and_unresponsive_engines_give_different_errors() {
        let (handle, receiver) = crate::testing::handle();
        assert_eq!(handle.socket("ops", BTreeMap::new()).await, Err(NoAnswer::TimedOut));
        drop(receiver);
        assert_eq!(handle.socket("ops", BTreeMap::new()).await, Err(NoAnswer::Stopping));
    }
}
