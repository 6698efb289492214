//! Requests to services and their replies.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::caps::{Access, MonCap, Request};
use mon_types::entity::{EntityInstanceName, EntityName, EntityType};
use mon_types::features::Features;
use mon_types::id::{GlobalId, MapEpoch};
use mon_types::kv::StoreError;
use mon_types::message::Message;
use mon_types::release::Release;

use super::command::{Command, Xml};
use crate::command::arguments::Arguments;
use crate::command::limits::{NotUtf8, TooLong, shorten_error};
use crate::command::{format, xml, xml_names};
use crate::effect::{CommandReply, Halt};
use crate::event::{ClientInfo, IdOrigin};

/// The sender of a request.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Requester {
    pub(crate) entity: EntityName,
    /// The type that the peer claims for its connection. It grants nothing.
    pub(crate) con_type: EntityType,
    pub(crate) global_id: GlobalId,
    pub(crate) id_origin: IdOrigin,
    /// The server's challenge in the session's handshake; 0 if there is none.
    pub(crate) challenge: u64,
    pub(crate) caps: MonCap,
    pub(crate) addrs: AddrVec,
    pub(crate) socket: Option<std::net::SocketAddr>,
    pub(crate) features: u64,
}

/// A parsed command. The requester's caps were checked.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) command: &'static Command,
    pub(crate) arguments: Arguments,
    /// The content of `-i FILE`.
    pub(crate) input: Bytes,
    pub(crate) requester: Arc<Requester>,
}

/// The reply to a request.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Answer {
    Command(CommandReply),
    Message(Box<Message>),
    /// The OSD maps from this epoch up to the newest at the time of sending.
    OsdMaps(MapEpoch),
    Nothing,
}

/// Result of preparing a request on the leader.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Prepared {
    /// State was changed. The reply is sent once the change is committed.
    Changed(Answer),
    /// Nothing was changed.
    Unchanged(Answer),
    /// The request conflicts with this round, and is prepared again in a later one. Only its requester waits.
    NextRound,
    /// The request has done a turn's part of its work. It ends this round, and goes first in the next.
    Unfinished,
}

/// Why a request was not carried out.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Failure {
    /// Rejected, with a human-readable reason.
    Refused(Errno, String),
    /// The process must stop.
    Halt(Halt),
}

impl Failure {
    pub(crate) fn refused(errno: Errno, text: impl Into<String>) -> Self {
        Self::Refused(errno, text.into())
    }
}

impl From<Halt> for Failure {
    fn from(halt: Halt) -> Self {
        Self::Halt(halt)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::Halt(error.into())
    }
}

impl From<TooLong> for Failure {
    fn from(error: TooLong) -> Self {
        Self::refused(Errno::EINVAL, error.to_string())
    }
}

impl From<NotUtf8> for Failure {
    fn from(error: NotUtf8) -> Self {
        Self::refused(Errno::EINVAL, error.to_string())
    }
}

/// Converts a rejection into an ordinary reply. Only a halt remains an error.
pub(crate) fn rejection_to_reply<T>(
    result: Result<T, Failure>,
    refused: fn(CommandReply) -> T,
) -> Result<T, Halt> {
    match result {
        Ok(answer) => Ok(answer),
        Err(Failure::Refused(errno, text)) => Ok(refused(CommandReply::refused(errno, text))),
        Err(Failure::Halt(halt)) => Err(halt),
    }
}

impl Call {
    pub(crate) fn name(&self) -> &'static str {
        self.command.name
    }

    /// Converts a reply to the format that the client asked for.
    pub(crate) fn formatted(&self, reply: CommandReply) -> CommandReply {
        let reply = xml::reply(&self.arguments, self.xml_root(), reply);
        CommandReply { output: format::trim_compact(self.name(), &self.arguments, reply.output), ..reply }
    }

    /// Returns the name of the XML root element; `None` if the output is returned unchanged.
    pub(crate) fn xml_root(&self) -> Option<&str> {
        match self.command.xml {
            Xml::Plain => None,
            Xml::Name => Some(xml_names::root(self.name(), &self.arguments)),
            Xml::Root(root) => Some(root),
            Xml::Argument(name, root) => {
                Some(self.arguments.text(name).filter(|text| *text != "all").unwrap_or(root))
            }
        }
    }
}

impl Prepared {
    /// Returns a reply for a command that changed nothing.
    pub(crate) fn unchanged(reply: CommandReply) -> Self {
        Self::Unchanged(Answer::Command(reply))
    }

    /// Returns a reply that is sent once the change is committed.
    pub(crate) fn changed(reply: CommandReply) -> Self {
        Self::Changed(Answer::Command(reply))
    }
}

impl CommandReply {
    pub(crate) fn done(message: impl Into<String>) -> Self {
        Self { code: 0, message: message.into(), output: Bytes::new() }
    }

    pub(crate) fn output(output: impl Into<Bytes>) -> Self {
        Self { code: 0, message: String::new(), output: output.into() }
    }

    pub(crate) fn refused(errno: Errno, message: impl Into<String>) -> Self {
        Self { code: errno.code(), message: shorten_error(message.into()), output: Bytes::new() }
    }

    /// Sets the status message.
    pub(crate) fn with_message(mut self, message: impl Into<String>) -> Self {
        self.message = message.into();
        self
    }
}

/// Linux error numbers, which the CLI shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::upper_case_acronyms, reason = "Linux's names")]
pub(crate) enum Errno {
    EPERM,
    ENOENT,
    ERANGE,
    EFBIG,
    EACCES,
    EBUSY,
    EEXIST,
    EIO,
    EAGAIN,
    ENOTDIR,
    ELOOP,
    ENOTEMPTY,
    EOVERFLOW,
    EINVAL,
    ENOSPC,
    EOPNOTSUPP,
    /// The state is not the expected one.
    ECANCELED,
    /// An error number of an erasure-code plugin, above those of Linux.
    Plugin(u16),
}

impl Errno {
    pub(crate) fn code(self) -> i32 {
        -match self {
            Self::EPERM => 1,
            Self::ENOENT => 2,
            Self::EIO => 5,
            Self::EAGAIN => 11,
            Self::EACCES => 13,
            Self::EBUSY => 16,
            Self::EEXIST => 17,
            Self::ENOTDIR => 20,
            Self::EINVAL => 22,
            Self::EFBIG => 27,
            Self::ENOSPC => 28,
            Self::ERANGE => 34,
            Self::ENOTEMPTY => 39,
            Self::ELOOP => 40,
            Self::EOVERFLOW => 75,
            Self::EOPNOTSUPP => 95,
            Self::ECANCELED => 125,
            Self::Plugin(number) => i32::from(number),
        }
    }
}

impl Requester {
    /// Returns the name that the sender uses in messages, as logs show it: `client.4123`, but `osd.0`.
    pub(crate) fn instance(&self) -> EntityInstanceName {
        match (self.entity.kind, self.entity.id.parse()) {
            (EntityType::Osd, Ok(number)) => EntityInstanceName { kind: EntityType::Osd as u8, number },
            _ => self.global_instance(),
        }
    }

    /// Returns the entity type with the global ID.
    pub(crate) fn global_instance(&self) -> EntityInstanceName {
        let number = i64::try_from(self.global_id.0).unwrap_or(-1);
        EntityInstanceName { kind: self.entity.kind as u8, number: if number == 0 { -1 } else { number } }
    }

    /// Returns a requester for this process itself, with full caps.
    pub(crate) fn own() -> Self {
        Self {
            entity: EntityName::new(EntityType::Client, "admin"),
            con_type: EntityType::Client,
            global_id: GlobalId(0),
            id_origin: IdOrigin::None,
            challenge: 0,
            caps: MonCap::allow_all(),
            addrs: AddrVec::default(),
            socket: None,
            features: 0,
        }
    }

    /// Returns the features that select the encoding. This process has no connection, and decodes like a Ceph 16
    /// client.
    pub(crate) fn encoding_features(&self) -> Features {
        if self.features == 0 { Features::all(Release::Pacific) } else { Features(self.features) }
    }

    /// Whether the client is connected by msgr1. Its banner has one v1 address, while msgr2 clients show a v2 or an untyped one.
    pub(crate) fn uses_msgr1(&self) -> bool {
        self.addrs.0.len() == 1 && self.addrs.legacy().is_some()
    }

    /// Returns the address that network clauses of caps are checked against.
    pub(crate) fn ip(&self) -> Option<IpAddr> {
        self.socket.map(|socket| socket.ip())
    }

    /// Whether the caps allow an operation that is not a command. Releases differ only in the commands that their
    /// profiles grant.
    pub(crate) fn may(&self, service: &str, need: Access) -> bool {
        self.may_run(Release::Pacific, service, "", &Default::default(), need)
    }

    /// Whether the caps allow a command with these arguments, with the profiles of `release`.
    pub(crate) fn may_run(
        &self,
        release: Release,
        service: &str,
        command: &str,
        args: &BTreeMap<String, String>,
        need: Access,
    ) -> bool {
        let addr = self.ip();
        self.caps.allows(&Request { entity: &self.entity, service, command, args, need, addr, release })
    }
}

impl From<ClientInfo> for Requester {
    fn from(client: ClientInfo) -> Self {
        let ClientInfo {
            entity,
            con_type,
            global_id,
            id_origin,
            caps,
            addrs,
            socket,
            features,
            used_pending_key: _,
            challenge,
        } = client;
        Self { entity, con_type, global_id, id_origin, challenge, caps, addrs, socket, features }
    }
}
