//! Storage of results by `operation_id`.
//!
//! ```text
//! moncluster/op/<id>            i32 code | string message
//! moncluster/op_request/<id>    the request, as canonical text
//! moncluster/op_order/<number>  the ID with this sequence number, for removing the oldest
//! moncluster/op_last            le64 the sequence number of the newest
//! ```
//!
//! The request has its own key, so that older moncluster versions can still read the results. Results written by
//! those versions have no request: they match any command with their ID, and are never removed.

use bytes::Bytes;
use mon_types::encode::Encode;
use mon_types::kv::{KvRead, StoreError, Transaction};

use crate::effect::{CommandReply, Halt};
use crate::service::request::{Call, Errno};
use crate::service::versions::{OWN_PREFIX, read_optional};

/// Number of results that are kept. It is documented in docs/reference/http.md.
const RESULTS_MAX: u64 = 1000;

#[derive(Debug, Clone)]
pub(super) struct OperationId {
    pub(super) id: String,
    /// The request in canonical form, which ignores the expected epoch and the output format: a retry may change
    /// both.
    request: Bytes,
}

impl OperationId {
    pub(super) fn of(call: &Call) -> Option<Self> {
        let id = call.arguments.text("operation_id")?.into();
        let prefix = match call.name() {
            "mon remove" => "mon rm",
            prefix => prefix,
        };
        let request = format!("{prefix} {}", call.arguments.canonical(&["operation_id", "expected_epoch"]));
        Some(Self { id, request: request.into() })
    }

    /// Returns the reply to a command whose ID was used before: the first result, or an error if that was for a
    /// different request.
    pub(super) fn duplicate_reply(&self, (first, reply): (Self, CommandReply)) -> CommandReply {
        if first.request == self.request {
            return reply;
        }
        let (id, first) = (&self.id, String::from_utf8_lossy(&first.request));
        let text = format!("the operation id '{id}' was used for another request, {first}: choose a new id");
        CommandReply::refused(Errno::EINVAL, text)
    }
}

/// Returns the first request with the same ID, and its result.
pub(super) fn read(
    store: &dyn KvRead,
    name: &OperationId,
) -> Result<Option<(OperationId, CommandReply)>, Halt> {
    let Some((code, message)) = read_optional(store, OWN_PREFIX, &result_key(&name.id))? else {
        return Ok(None);
    };
    let request = store.read(OWN_PREFIX, &request_key(&name.id))?.unwrap_or_else(|| name.request.clone());
    Ok(Some((
        OperationId { id: name.id.clone(), request },
        CommandReply { code, message, ..CommandReply::default() },
    )))
}

/// Writes results into the value, and removes the oldest.
pub(super) fn write(
    store: &dyn KvRead,
    new: &[(OperationId, CommandReply)],
    value: &mut Transaction,
) -> Result<(), StoreError> {
    if new.is_empty() {
        return Ok(());
    }
    let before = store.read_u64(OWN_PREFIX, KEY_LAST)?.unwrap_or(0);
    for (number, (OperationId { id, request }, reply)) in (before + 1..).zip(new) {
        value.put(OWN_PREFIX, result_key(id), (reply.code, reply.message.clone()).to_bytes());
        value.put(OWN_PREFIX, request_key(id), request.clone());
        value.put(OWN_PREFIX, order_key(number), id.clone().into_bytes());
        let Some(oldest) = number.checked_sub(RESULTS_MAX).filter(|number| *number > 0) else { continue };
        // A result of this round is not in the store yet.
        let evicted = match oldest.checked_sub(before + 1).and_then(|index| usize::try_from(index).ok()) {
            Some(index) => new.get(index).map(|(name, _)| name.id.clone()),
            None => store
                .read(OWN_PREFIX, &order_key(oldest))?
                .map(|id| String::from_utf8_lossy(&id).into_owned()),
        };
        if let Some(id) = evicted {
            value.erase(OWN_PREFIX, result_key(&id));
            value.erase(OWN_PREFIX, request_key(&id));
            value.erase(OWN_PREFIX, order_key(oldest));
        }
    }
    value.put_u64(OWN_PREFIX, KEY_LAST, before + new.len() as u64);
    Ok(())
}

const KEY_LAST: &str = "op_last";

fn result_key(id: &str) -> String {
    format!("op/{id}")
}

fn request_key(id: &str) -> String {
    format!("op_request/{id}")
}

fn order_key(number: u64) -> String {
    format!("op_order/{number}")
}
