//! `MForward` and `MRoute`: a client's request that a peon forwards to the leader, and the routed reply.

use super::Payload;
use super::embedded::EmbeddedMessage;
use super::entity_inst::EntityInst;
use crate::addr::{AddrVec, EntityAddr};
use crate::caps::MonCap;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::entity::{EntityName, EntityType};

/// A client's request.
#[derive(Debug, Clone, PartialEq, Eq, Encode)]
pub struct MForward {
    /// The peon's ID for the request.
    pub tid: u64,
    /// The client's entity type (`EntityType` as a number).
    pub client_type: u8,
    /// The addresses that the client advertises.
    pub client_addrs: AddrVec,
    /// The source address of the client's connection.
    pub client_socket_addr: EntityAddr,
    /// The client's caps.
    pub client_caps: MonCap,
    /// The request.
    pub message: EmbeddedMessage,
    /// The features of the client's connection.
    pub con_features: u64,
    /// The client's entity name.
    pub entity_name: EntityName,
}

/// The leader's answer to a [`MForward`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MRoute {
    /// The peon's ID for the request, or 0 if the message is not a reply to one.
    pub session_mon_tid: u64,
    /// Unused.
    pub dest: EntityInst,
    /// The message for the client, or `None` if the request is complete without a reply.
    pub message: Option<EmbeddedMessage>,
    /// First OSD map epoch that the client must be sent, 0 for none.
    pub send_osdmap_first: u32,
}

impl Payload for MForward {
    const KIND: u16 = 46;
    const VERSION: u16 = 4;
    const COMPAT: u16 = 4;

    /// A forwarded request keeps the client's priority.
    fn priority(&self) -> Option<u16> {
        Some(self.message.raw.priority)
    }
}

impl Decode for MForward {
    /// When ceph-mon forwards a message of its own (its log entries), the entity name has type 0. That decodes as
    /// `mon.`.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            tid: Decode::decode(input)?,
            client_type: Decode::decode(input)?,
            client_addrs: Decode::decode(input)?,
            client_socket_addr: Decode::decode(input)?,
            client_caps: Decode::decode(input)?,
            message: Decode::decode(input)?,
            con_features: Decode::decode(input)?,
            entity_name: EntityName {
                kind: EntityType::decode_unchecked(input)?.unwrap_or(EntityType::Mon),
                id: Decode::decode(input)?,
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entity::EntityInstanceName;
    use crate::message::RawMessage;

    #[test]
    fn a_monitor_forwards_for_itself_without_a_name() {
        let source = EntityInstanceName { kind: 1, number: 1 };
        let mut forward = MForward {
            tid: 7,
            client_type: 1,
            client_addrs: AddrVec::default(),
            client_socket_addr: EntityAddr::default(),
            client_caps: MonCap::allow_all(),
            message: EmbeddedMessage { seq: 0, source, raw: RawMessage::default() },
            con_features: 0,
            entity_name: EntityName::mon(),
        };
        let bytes = forward.to_bytes();
        let mut nameless = bytes.to_vec();
        let kind = nameless.len() - 8;
        assert_eq!(nameless[kind..], [1, 0, 0, 0, 0, 0, 0, 0]);
        nameless[kind] = 0;
        forward.entity_name = EntityName::mon();
        assert_eq!(MForward::from_bytes(&nameless), Ok(forward));
    }
}
