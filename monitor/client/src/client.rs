//! The client handle and its background task.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Instant;

use bytes::Bytes;
use mon_types::addr::EntityAddr;
use mon_types::encode::Decode;
use mon_types::features::Features;
use mon_types::id::{Fsid, Version};
use mon_types::message::{
    Envelope, MCommand, MMonCommand, MMonSubscribe, Message, PaxosServiceMessage, RawMessage, SubscribeItem,
};
use mon_types::monmap::MonMap;
use tokio::sync::{mpsc, oneshot, watch};

use crate::error::{ClientError, LinkError};
use crate::hunt::Hunt;
use crate::link::Link;
use crate::link::Role;
use crate::target::Target;

/// A monitor client. Clones share one session, which closes when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct Client {
    requests: mpsc::UnboundedSender<Request>,
    monitor: watch::Receiver<Option<SocketAddr>>,
    monmap: watch::Receiver<Option<MonMap>>,
}

/// The reply to a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CommandReply {
    /// 0, or a negative errno.
    pub code: i32,
    /// The human-readable status line.
    pub message: String,
    /// The output.
    pub output: Bytes,
}

type ReplySender = oneshot::Sender<Result<CommandReply, ClientError>>;

/// A request from a handle to the background task.
enum Request {
    /// A command for the quorum, resent until it is answered.
    Command { command: String, input: Bytes, answer: ReplySender },
    /// A command for the connected monitor.
    Tell { command: String, input: Bytes, answer: ReplySender },
    /// A message that is sent once.
    Send(Box<Envelope>),
    /// A subscription that lasts until the receiver is dropped.
    Subscribe { what: BTreeMap<String, SubscribeItem>, messages: mpsc::UnboundedSender<Message> },
}

impl Client {
    /// Hunts for a monitor and opens a session with it.
    ///
    /// # Errors
    /// Fails if the monitors reject the client, or if none is found within [`Target::open_timeout`].
    pub async fn open(target: Target) -> Result<Self, ClientError> {
        Self::open_at(target, Role::default()).await
    }

    /// Opens a session as a daemon. Monitors identify a daemon by its address and by the type and ID in its name.
    ///
    /// # Errors
    /// See [`Client::open`].
    pub async fn open_as_daemon(target: Target, addr: EntityAddr) -> Result<Self, ClientError> {
        Self::open_at(target, Role { daemon: Some(addr), ..Role::default() }).await
    }

    /// Opens a session that announces only these features, as an older client does. Monitors encode maps for them.
    ///
    /// # Errors
    /// See [`Client::open`].
    pub async fn open_with_features(target: Target, features: Features) -> Result<Self, ClientError> {
        Self::open_at(target, Role { daemon: None, features }).await
    }

    async fn open_at(target: Target, role: Role) -> Result<Self, ClientError> {
        let (requests, inbox) = mpsc::unbounded_channel();
        let (monitor_out, monitor) = watch::channel(None);
        let (monmap_out, monmap) = watch::channel(None);
        let waited = target.open_timeout;
        let monitors = target.monitors.clone();
        let mut task = Task {
            fsid: target.fsid,
            resend: target.resend,
            hunt: Hunt::new(target, role),
            inbox,
            monitor: monitor_out,
            monmap: monmap_out,
            pending: VecDeque::new(),
            subscribers: Vec::new(),
            subscriptions: BTreeMap::new(),
            last_tid: 0,
        };
        let started = Instant::now();
        let link = loop {
            match task.connect().await {
                Ok(link) => break link,
                Err(error) if error.is_final() => return Err(ClientError::Refused(error)),
                Err(last) if started.elapsed() >= waited => {
                    return Err(ClientError::Unreachable { monitors, waited, last: Box::new(last) });
                }
                Err(_) => task.hunt.back_off().await,
            }
        };
        tokio::spawn(task.run(link));
        Ok(Self { requests, monitor, monmap })
    }

    /// Runs a command. `command` is JSON with a `prefix`, as `ceph` sends it, and `input` is the data of `-i FILE`.
    /// There is no timeout: add one where it matters.
    ///
    /// # Errors
    /// Fails only if the monitors reject the client. A failed command has a negative code in its reply.
    pub async fn command(
        &self,
        command: impl Into<String>,
        input: Bytes,
    ) -> Result<CommandReply, ClientError> {
        let command = command.into();
        self.send_request(|answer| Request::Command { command, input, answer }).await
    }

    /// Runs a command on the connected monitor (`ceph tell`). Like any command, it is resent to the next monitor if
    /// the connection is lost.
    ///
    /// # Errors
    /// See [`Client::command`].
    pub async fn tell(&self, command: impl Into<String>, input: Bytes) -> Result<CommandReply, ClientError> {
        let command = command.into();
        self.send_request(|answer| Request::Tell { command, input, answer }).await
    }

    /// Subscribes by name (`osdmap`, `log-info`, `kv:prefix` ...), each starting at the given version. The returned
    /// channel receives every later message that is not a command reply.
    #[must_use]
    pub fn subscribe(&self, names: &[(&str, Version)]) -> mpsc::UnboundedReceiver<Message> {
        let item = |start| SubscribeItem { start, flags: 0 };
        let what = names.iter().map(|(name, start)| ((*name).to_owned(), item(*start))).collect();
        let (messages, receiver) = mpsc::unbounded_channel();
        // If the task has exited, the caller sees a closed channel.
        let _ = self.requests.send(Request::Subscribe { what, messages });
        receiver
    }

    /// Sends a message once; it is not resent if the connection is lost. Replies arrive through
    /// [`Client::subscribe`].
    pub fn send(&self, message: impl Into<Message>) {
        // If the task has exited, the message is dropped.
        let _ = self.requests.send(Request::Send(Box::new(message.into().with_tid(0))));
    }

    /// Returns the address of the connected monitor, or `None` while hunting.
    #[must_use]
    pub fn monitor(&self) -> Option<SocketAddr> {
        *self.monitor.borrow()
    }

    /// Waits until the client connects, disconnects or switches monitors, and returns the new address.
    pub async fn monitor_changed(&mut self) -> Option<SocketAddr> {
        // An error means that the task has exited, so there is no connection.
        if self.monitor.changed().await.is_err() {
            return None;
        }
        *self.monitor.borrow_and_update()
    }

    /// Returns the latest monmap, waiting for the first one if necessary.
    ///
    /// # Errors
    /// [`ClientError::Closed`].
    pub async fn monmap(&self) -> Result<MonMap, ClientError> {
        let mut monmap = self.monmap.clone();
        let shown = monmap.wait_for(Option::is_some).await.map_err(|_| ClientError::Closed)?;
        shown.clone().ok_or(ClientError::Closed)
    }

    async fn send_request(
        &self,
        request: impl FnOnce(ReplySender) -> Request,
    ) -> Result<CommandReply, ClientError> {
        let (answer, reply) = oneshot::channel();
        self.requests.send(request(answer)).map_err(|_| ClientError::Closed)?;
        reply.await.map_err(|_| ClientError::Closed)?
    }
}

/// A request that awaits its reply.
struct Pending {
    message: RawMessage,
    answer: ReplySender,
}

struct Task {
    /// [`Target::resend`].
    resend: bool,
    hunt: Hunt,
    fsid: Option<Fsid>,
    inbox: mpsc::UnboundedReceiver<Request>,
    monitor: watch::Sender<Option<SocketAddr>>,
    monmap: watch::Sender<Option<MonMap>>,
    /// Ordered by tid, which is the order of submission and of resending.
    pending: VecDeque<Pending>,
    subscribers: Vec<mpsc::UnboundedSender<Message>>,
    /// The subscriptions other than the monmap.
    subscriptions: BTreeMap<String, SubscribeItem>,
    last_tid: u64,
}

/// The reason that a link stopped being served.
enum StopReason {
    /// The last `Client` handle was dropped.
    Dropped,
    Lost(LinkError),
}

impl Task {
    async fn run(mut self, mut link: Link) {
        loop {
            match self.serve(&mut link).await {
                StopReason::Dropped => return,
                StopReason::Lost(error) => tracing::debug!(%error, "session lost, hunting"),
            }
            drop(link);
            self.monitor.send_replace(None);
            if !self.resend {
                self.fail_pending(&ClientError::Lost);
            }
            link = loop {
                match self.connect().await {
                    Ok(link) => break link,
                    Err(error) if error.is_final() => self.fail_pending(&ClientError::Refused(error)),
                    Err(_) => {}
                }
                if self.inbox.is_closed() {
                    return;
                }
                self.hunt.back_off().await;
            };
        }
    }

    /// Runs one round of hunting, then subscribes and resends all pending requests.
    async fn connect(&mut self) -> Result<Link, LinkError> {
        let known_as = self.hunt.global_id();
        let mut link = self.hunt.try_monitors().await?;
        // Without cephx, each session has a new ID too.
        if self.hunt.global_id() != known_as || known_as.is_none() {
            self.fail_pending(&ClientError::Lost);
        }
        let mut what = self.subscriptions.clone();
        what.insert("monmap".into(), SubscribeItem::default());
        link.send(&MMonSubscribe { what, hostname: String::new() }.into())?;
        // Commands must carry the fsid, which comes from the monmap.
        while self.fsid.is_none() {
            let message = link.next().await?;
            self.handle_message(&link, message)?;
        }
        for pending in &self.pending {
            link.send_raw(pending.message.clone())?;
        }
        self.monitor.send_replace(Some(link.monitor()));
        Ok(link)
    }

    async fn serve(&mut self, link: &mut Link) -> StopReason {
        loop {
            let result = tokio::select! {
                message = link.next() => message.and_then(|message| self.handle_message(link, message)),
                request = self.inbox.recv() => match request {
                    Some(request) => self.handle_request(link, request),
                    None => return StopReason::Dropped,
                },
            };
            if let Err(error) = result {
                return StopReason::Lost(error);
            }
        }
    }

    fn handle_request(&mut self, link: &mut Link, request: Request) -> Result<(), LinkError> {
        let fsid = self.fsid.unwrap_or_default();
        let (message, answer) = match request {
            Request::Command { command, input, answer } => {
                let paxos = PaxosServiceMessage::default();
                (Message::from(MMonCommand { paxos, fsid, cmd: vec![command], input }), answer)
            }
            Request::Tell { command, input, answer } => {
                (Message::from(MCommand { fsid, cmd: vec![command], input }), answer)
            }
            Request::Send(message) => return link.send(&message),
            Request::Subscribe { what, messages } => {
                self.subscribers.push(messages);
                self.subscriptions.extend(what.clone());
                return link.send(&MMonSubscribe { what, hostname: String::new() }.into());
            }
        };
        self.last_tid += 1;
        let message = message.with_tid(self.last_tid).to_raw();
        let sent = link.send_raw(message.clone());
        self.pending.push_back(Pending { message, answer });
        sent
    }

    fn handle_message(&mut self, link: &Link, envelope: Envelope) -> Result<(), LinkError> {
        match envelope.message {
            Message::MonCommandAck(ack) => {
                let reply = CommandReply { code: ack.code, message: ack.message, output: ack.output };
                self.complete_request(envelope.tid, reply);
            }
            Message::CommandReply(reply) => {
                let reply = CommandReply { code: reply.code, message: reply.message, output: reply.output };
                self.complete_request(envelope.tid, reply);
            }
            message => {
                if let Message::MonMap(map) = &message {
                    self.handle_monmap(link, &map.monmap)?;
                }
                advance_subscriptions(&mut self.subscriptions, &message);
                self.subscribers.retain(|subscriber| subscriber.send(message.clone()).is_ok());
            }
        }
        Ok(())
    }

    fn handle_monmap(&mut self, link: &Link, encoded: &[u8]) -> Result<(), LinkError> {
        let monitor = link.monitor();
        let map =
            MonMap::from_bytes(encoded).map_err(|error| LinkError::Message { monitor, kind: 4, error })?;
        if self.fsid.is_some_and(|fsid| fsid != map.fsid) {
            return Err(LinkError::OtherCluster { monitor, fsid: map.fsid });
        }
        self.fsid = Some(map.fsid);
        self.hunt.set_monitors(map.by_rank().filter_map(|(_, info)| info.addrs.msgr2_socket()).collect());
        self.monmap.send_replace(Some(map));
        Ok(())
    }

    fn complete_request(&mut self, tid: u64, reply: CommandReply) {
        // A request that was sent twice may be answered twice.
        let found = self.pending.binary_search_by_key(&tid, |pending| pending.message.tid);
        if let Some(pending) = found.ok().and_then(|at| self.pending.remove(at)) {
            // The caller may have stopped waiting.
            let _ = pending.answer.send(Ok(reply));
        }
    }

    fn fail_pending(&mut self, error: &ClientError) {
        for pending in std::mem::take(&mut self.pending) {
            // The caller may have stopped waiting.
            let _ = pending.answer.send(Err(error.clone()));
        }
    }
}

/// Advances the start version of the subscription that `message` serves, so that it resumes there after a reconnect.
fn advance_subscriptions(subscriptions: &mut BTreeMap<String, SubscribeItem>, message: &Message) {
    for (name, item) in subscriptions {
        let received = match message {
            // `newest_map` is the monitor's epoch; a long backlog arrives in several messages.
            Message::OsdMap(maps) if name == "osdmap" => {
                maps.maps.keys().chain(maps.incremental_maps.keys()).max().map(|epoch| u64::from(*epoch))
            }
            Message::KvData(data) if name.strip_prefix("kv:") == Some(&data.prefix) => Some(data.version.0),
            Message::FsMap(map) if name == "fsmap" => Some(u64::from(map.epoch)),
            Message::Log(log) if name.starts_with("log-") => Some(log.paxos.version.0),
            _ => None,
        };
        if let Some(version) = received {
            item.start = item.start.max(Version(version.saturating_add(1)));
        }
    }
}

#[cfg(test)]
mod tests {
    use mon_types::message::{MLog, MOSDMap};

    use super::*;

    fn start_after(name: &str, message: &Message) -> u64 {
        let mut subscriptions =
            BTreeMap::from([(name.to_owned(), SubscribeItem { start: Version(5), ..Default::default() })]);
        advance_subscriptions(&mut subscriptions, message);
        subscriptions[name].start.0
    }

    #[test]
    fn subscriptions_resume_after_the_last_version_received() {
        let incremental_maps = [(5, Bytes::new()), (6, Bytes::new())].into();
        let maps = Message::OsdMap(MOSDMap { incremental_maps, newest_map: 900, ..MOSDMap::default() });
        assert_eq!(start_after("osdmap", &maps), 7);
        assert_eq!(start_after("fsmap", &maps), 5);
        let mut log = MLog::default();
        log.paxos.version = Version(40);
        assert_eq!(start_after("log-info", &Message::Log(log)), 41);
    }
}
