//! How results are stored under an `operation_id`.
//!
//! ```text
//! moncluster/op/<id>            i32 code | string message
//! moncluster/op_request/<id>    what was asked, as canonical text
//! moncluster/op_order/<number>  the id that was remembered as this one, for removing the oldest
//! moncluster/op_last            le64 the number of the newest
//! ```
//!
//! The request has its own key, so that older versions of this program can still read the results. Results from such
//! versions have no request: they answer any command under their id, and are never removed.

use bytes::Bytes;
use mon_types::encode::Encode;
use mon_types::kv::{KvRead, StoreError, Transaction};

use crate::effect::{CommandReply, Halt};
use crate::service::request::{Call, Errno};
use crate::service::versions::{OWN_PREFIX, stored_optional};

/// Number of results that are kept. docs/reference/http.md tells clients.
const KEPT: u64 = 1000;

#[derive(Debug, Clone)]
pub(super) struct Name {
    pub(super) id: String,
    /// In canonical form. A retry may have a later epoch and another output format.
    request: Bytes,
}

impl Name {
    pub(super) fn of(call: &Call) -> Option<Self> {
        let id = call.arguments.text("operation_id")?.into();
        let prefix = match call.name() {
            "mon remove" => "mon rm",
            prefix => prefix,
        };
        let request = format!("{prefix} {}", call.arguments.canonical(&["operation_id", "expected_epoch"]));
        Some(Self { id, request: request.into() })
    }

    /// The answer to a command whose id was used before: the first result, or a refusal if that was for another request.
    pub(super) fn answer(&self, (first, reply): (Self, CommandReply)) -> CommandReply {
        if first.request == self.request {
            return reply;
        }
        let (id, first) = (&self.id, String::from_utf8_lossy(&first.request));
        let text = format!("the operation id '{id}' was used for another request, {first}: choose a new id");
        CommandReply::refused(Errno::EINVAL, text)
    }
}

/// What was first asked under the same id, and its result.
pub(super) fn read(store: &dyn KvRead, name: &Name) -> Result<Option<(Name, CommandReply)>, Halt> {
    let Some((code, message)) = stored_optional(store, OWN_PREFIX, &result_key(&name.id))? else {
        return Ok(None);
    };
    let request = store.read(OWN_PREFIX, &request_key(&name.id))?.unwrap_or_else(|| name.request.clone());
    Ok(Some((
        Name { id: name.id.clone(), request },
        CommandReply { code, message, ..CommandReply::default() },
    )))
}

/// Writes results into the value, and removes the oldest.
pub(super) fn write(
    store: &dyn KvRead,
    new: &[(Name, CommandReply)],
    value: &mut Transaction,
) -> Result<(), StoreError> {
    if new.is_empty() {
        return Ok(());
    }
    let before = store.read_u64(OWN_PREFIX, KEY_LAST)?.unwrap_or(0);
    for (number, (Name { id, request }, reply)) in (before + 1..).zip(new) {
        value.put(OWN_PREFIX, result_key(id), (reply.code, reply.message.clone()).to_bytes());
        value.put(OWN_PREFIX, request_key(id), request.clone());
        value.put(OWN_PREFIX, order_key(number), id.clone().into_bytes());
        let Some(oldest) = number.checked_sub(KEPT).filter(|number| *number > 0) else { continue };
        // A result of this round is not in the store yet.
        let forgotten = match oldest.checked_sub(before + 1).and_then(|index| usize::try_from(index).ok()) {
            Some(index) => new.get(index).map(|(name, _)| name.id.clone()),
            None => store
                .read(OWN_PREFIX, &order_key(oldest))?
                .map(|id| String::from_utf8_lossy(&id).into_owned()),
        };
        if let Some(id) = forgotten {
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
