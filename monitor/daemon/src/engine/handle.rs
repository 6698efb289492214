//! Access to the core for the HTTP endpoint and the admin socket.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_core::effect::{CommandReply, KvVersion};
use mon_core::event::{AdminCommand, Caller, LocalCheck};
use mon_core::status::Status;
use mon_types::log::LogEntry;
use tokio::sync::{Semaphore, watch};

use crate::engine::feed::Feed;
use crate::engine::queue::Stopping;
use crate::engine::requests::Requests;
use crate::engine::watchdog::Progress;

/// Sends commands to the core, and reads what it has published. Cheap to clone.
#[derive(Clone)]
pub struct CoreHandle {
    requests: Requests,
    /// Limits the number of pending requests; further ones are rejected.
    permits: Arc<Semaphore>,
    published: Published,
    /// The HTTP client that the audit log names for commands.
    caller: Option<Caller>,
    progress: Arc<Progress>,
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
pub enum RequestError {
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
const PENDING_MAX: usize = 1024;
/// Timeout for the core's reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(30);

impl CoreHandle {
    /// Creates a handle that sends through `requests`.
    pub fn new(requests: Requests, published: Published) -> Self {
        Self {
            requests,
            permits: Arc::new(Semaphore::new(PENDING_MAX)),
            published,
            caller: None,
            progress: Arc::default(),
        }
    }

    /// Returns the progress that the engine records, and by which [`CoreHandle::status`] knows that it is blocked.
    pub fn progress(&self) -> Arc<Progress> {
        self.progress.clone()
    }

    /// Returns a handle whose commands are attributed to an HTTP client.
    pub fn on_behalf_of(&self, caller: Caller) -> Self {
        Self { caller: Some(caller), ..self.clone() }
    }

    /// Runs a monitor command with full caps.
    pub async fn command(
        &self,
        command: serde_json::Value,
        input: Bytes,
    ) -> Result<CommandReply, RequestError> {
        let (command, caller) = (command.to_string(), self.caller.clone());
        self.request(AdminCommand::Monitor { command, input, caller }, REPLY_TIMEOUT).await
    }

    /// Records in the audit log that the caller starts to watch config keys.
    pub async fn audit_watch(&self, key_prefix: &str) -> Result<(), RequestError> {
        let command = AdminCommand::AuditWatch { key_prefix: key_prefix.into(), caller: self.caller.clone() };
        self.request(command, REPLY_TIMEOUT).await.map(drop)
    }

    /// Runs an admin socket command.
    pub async fn socket_command(
        &self,
        prefix: &str,
        arguments: BTreeMap<String, serde_json::Value>,
    ) -> Result<CommandReply, RequestError> {
        self.request(AdminCommand::Socket { prefix: prefix.into(), arguments }, REPLY_TIMEOUT).await
    }

    /// Raises a health check of this monitor in `ceph health`, or clears it with `None`. This does not block, and
    /// works before the event loop runs and without a quorum.
    pub fn set_local_check(&self, code: &'static str, check: Option<LocalCheck>) {
        self.requests.set_local_check(code, check);
    }

    /// Returns whether the core replies within `timeout`.
    pub async fn is_alive(&self, timeout: Duration) -> bool {
        let command = AdminCommand::Socket { prefix: "mon_status".into(), arguments: BTreeMap::new() };
        self.request(command, timeout).await.is_ok()
    }

    /// Returns the state that the core has published.
    pub fn published(&self) -> &Published {
        &self.published
    }

    /// Returns the most recently published status. A blocked event loop cannot publish that it is not ready.
    pub fn status(&self) -> Arc<Status> {
        let status = self.published.status.borrow().clone();
        match self.progress.is_blocked() {
            true => Arc::new(Status { ready: false, is_disk_hung: true, ..Status::clone(&status) }),
            false => status,
        }
    }

    async fn request(&self, command: AdminCommand, timeout: Duration) -> Result<CommandReply, RequestError> {
        let _permit = self.permits.try_acquire().map_err(|_| RequestError::Busy)?;
        match tokio::time::timeout(timeout, self.requests.command(command)).await {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(Stopping)) => Err(RequestError::Stopping),
            Err(_) => Err(RequestError::TimedOut),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::ScriptedCore;

    #[tokio::test]
    async fn reply_reaches_the_caller() {
        let core = ScriptedCore::new().on("config-key get", 0, "there", "value");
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
        assert_eq!(handle.socket_command("ops", BTreeMap::new()).await, Err(RequestError::TimedOut));
        drop(receiver);
        assert_eq!(handle.socket_command("ops", BTreeMap::new()).await, Err(RequestError::Stopping));
    }
}
