//! `MLog` and `MLogAck`: cluster log entries from daemons and clients.

use super::PaxosServiceMessage;
use crate::encode::{Decode, Encode};
use crate::id::{Fsid, Version};
use crate::log::LogEntry;

/// Entries for the cluster log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MLog {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The entries.
    pub entries: Vec<LogEntry>,
}

/// The acknowledgement that log entries are committed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MLogAck {
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The highest sequence number of the author's entries that is in the log.
    pub last: Version,
    /// The channel that the entries went to.
    pub channel: String,
}
