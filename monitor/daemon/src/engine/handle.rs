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
    /// Limit of waiting requests; others are refused.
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
    /// Committed entries of the cluster log from `Effect::ClusterLog`, with numbers of this process.
    pub log: Arc<Feed<LogEntry>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoAnswer {
    /// The monitor is ending.
    #[error("the monitor is stopping")]
    Stopping,
    /// Probably there is no quorum, and the request waits for one.
    #[error("no answer in time; the monitor may have no quorum")]
    TimedOut,
    /// Too many requests wait already.
    #[error("too many requests wait for an answer; try again later")]
    Busy,
}

/// Requests that may wait at a time.
const WAITING_MAX: usize = 1024;
/// How long a request may wait for its answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

impl CoreHandle {
    /// Asks through `requests`.
    pub fn new(requests: Requests, published: Published) -> Self {
        Self { requests, places: Arc::new(Semaphore::new(WAITING_MAX)), published, caller: None }
    }

    /// A handle whose commands are attributed to an HTTP client.
    pub fn on_behalf_of(&self, caller: Caller) -> Self {
        Self { caller: Some(caller), ..self.clone() }
    }

    /// Runs a monitor command, with full rights.
    pub async fn command(&self, command: serde_json::Value, input: Bytes) -> Result<CommandReply, NoAnswer> {
        let (command, caller) = (command.to_string(), self.caller.clone());
        self.ask(AdminCommand::Monitor { command, input, caller }, ANSWER_WITHIN).await
    }

    /// Runs a command of the admin socket.
    pub async fn socket(
        &self,
        prefix: &str,
        arguments: BTreeMap<String, serde_json::Value>,
    ) -> Result<CommandReply, NoAnswer> {
        self.ask(AdminCommand::Socket { prefix: prefix.into(), arguments }, ANSWER_WITHIN).await
    }

    /// Whether the core answers within `patience`.
    pub async fn is_alive(&self, patience: Duration) -> bool {
        let command = AdminCommand::Socket { prefix: "mon_status".into(), arguments: BTreeMap::new() };
        self.ask(command, patience).await.is_ok()
    }

    /// What the core published.
    pub fn published(&self) -> &Published {
        &self.published
    }

    /// The status that the core published last.
    pub fn status(&self) -> Arc<Status> {
        self.published.status.borrow().clone()
    }

    async fn ask(&self, command: AdminCommand, patience: Duration) -> Result<CommandReply, NoAnswer> {
        let _place = self.places.try_acquire().map_err(|_| NoAnswer::Busy)?;
        match tokio::time::timeout(patience, self.requests.command(command)).await {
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
    async fn an_answer_reaches_who_asked() {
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
    async fn an_engine_that_is_gone_or_silent_is_told_apart() {
        let (handle, receiver) = crate::testing::handle();
        assert_eq!(handle.socket("ops", BTreeMap::new()).await, Err(NoAnswer::TimedOut));
        drop(receiver);
        assert_eq!(handle.socket("ops", BTreeMap::new()).await, Err(NoAnswer::Stopping));
    }
}
