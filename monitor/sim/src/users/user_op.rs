//! Operations of users, and how users choose them.

use bytes::Bytes;
use mon_types::entity::EntityInstanceName;
use mon_types::log::{LogEntry, Priority};
use mon_types::message::{MLog, MMonCommand, MMonGetVersion, Message};
use mon_types::time::UTime;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value as Json, json};

use super::User;
use crate::history::{Action, Key, Value};
use crate::node::fsid;
use crate::whole_monitor::{kv_command, register};

/// An operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UserOp {
    /// An operation on a register.
    Kv {
        key: Key,
        action: Action,
        /// The revision that a swap expects.
        revision: u64,
    },
    /// Reads a register without its revision.
    Get { key: Key },
    /// Adds an entry to the cluster log.
    Log,
    /// Changes the learners, perhaps only in a given epoch.
    Learners,
    /// Creates a key for an entity, or reads the existing one.
    Key { entity: String },
    /// Requests the newest epoch of the monmap.
    MapVersion,
    /// Makes the leader step down.
    StepDown,
}

/// Whether an operation may be sent again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeats {
    /// Always, because the operation is idempotent.
    Always,
    /// Only with the same tid, by which monitors recognize it.
    WithSameTid,
    /// Never, because it would be applied twice.
    Never,
}

impl UserOp {
    /// Returns when it is safe to resend the operation, whatever happened to the first copy.
    #[must_use]
    pub fn repeats(&self) -> Repeats {
        match self {
            // A revision is never reused, but a register may become empty again.
            Self::Kv { action: Action::Swap(..), revision: 1.., .. }
            | Self::Kv { action: Action::Read, .. }
            | Self::Get { .. }
            | Self::Log
            | Self::Learners
            | Self::Key { .. }
            | Self::MapVersion => Repeats::Always,
            Self::Kv { action: Action::Write(_) | Action::Remove | Action::Swap(..), .. } => {
                Repeats::WithSameTid
            }
            Self::StepDown => Repeats::Never,
        }
    }

    /// Returns the register and action, if this is a register operation.
    #[must_use]
    pub fn on_register(&self) -> Option<(Key, Action)> {
        match self {
            Self::Kv { key, action, .. } => Some((*key, *action)),
            Self::Get { key } => Some((*key, Action::Read)),
            Self::Log | Self::Learners | Self::Key { .. } | Self::MapVersion | Self::StepDown => None,
        }
    }
}

/// Chooses a user's next operation by `ticket` (below 100), with its message. `value` was never written before.
pub fn choose(
    user: &mut User,
    ticket: u32,
    keys: u64,
    value: Value,
    map_epoch: u64,
    rng: &mut ChaCha8Rng,
) -> (UserOp, Message) {
    let key = Key(rng.random_range(0..keys));
    match ticket {
        0..22 => kv(key, Action::Write(value), 0),
        22..36 => match user.seen.get(&key) {
            Some((held, revision)) => kv(key, Action::Swap(*held, value), *revision),
            None => kv(key, Action::Read, 0),
        },
        36..40 => kv(key, Action::Remove, 0),
        40..58 => kv(key, Action::Read, 0),
        58..66 => (UserOp::Get { key }, command(&json!({"prefix": "config-key get", "key": register(key)}))),
        66..76 => {
            user.logged += 1;
            (UserOp::Log, log(user, value))
        }
        76..88 => learners(value, map_epoch, rng),
        88..93 => {
            let entity = format!("client.user{}", rng.random_range(0..3));
            let ask = json!({
                "prefix": "auth get-or-create-key", "entity": entity, "caps": ["mon", "allow r"],
            });
            (UserOp::Key { entity }, command(&ask))
        }
        93..99 => {
            let handle = value.0;
            (UserOp::MapVersion, MMonGetVersion { handle, what: "monmap".into() }.into())
        }
        _ => (UserOp::StepDown, command(&json!({"prefix": "mon step-down"}))),
    }
}

fn kv(key: Key, action: Action, revision: u64) -> (UserOp, Message) {
    (UserOp::Kv { key, action, revision }, command(&kv_command(key, action, revision)))
}

/// Adds or removes a learner that never runs, perhaps with a condition that may no longer hold.
fn learners(value: Value, map_epoch: u64, rng: &mut ChaCha8Rng) -> (UserOp, Message) {
    let ghost = rng.random_range(0..2);
    let mut ask = match rng.random_bool(0.5) {
        true => json!({
            "prefix": "mon learner add", "name": format!("ghost{ghost}"),
            "addr": format!("v2:10.9.0.{}:3300/0", ghost + 1),
        }),
        false => json!({"prefix": "mon learner rm", "name": format!("ghost{ghost}")}),
    };
    let expected = match rng.random_range(0..3) {
        0 => None,
        1 => Some(map_epoch),
        _ => Some(map_epoch.saturating_sub(1)),
    };
    let mut id = format!("user{}", value.0);
    if let Some(expected) = expected {
        id = format!("{id}-e{expected}");
        ask["expected_epoch"] = Json::from(expected);
    }
    ask["operation_id"] = Json::from(id);
    (UserOp::Learners, command(&ask))
}

fn log(user: &User, value: Value) -> Message {
    let entry = LogEntry {
        name: user.entity(),
        rank: EntityInstanceName { kind: user.entity().kind as u8, number: user.number as i64 + 5_000 },
        addrs: user.info().addrs,
        stamp: UTime::from_duration(std::time::Duration::from_secs(1_790_000_000 + value.0)),
        seq: user.logged,
        priority: Priority::INFO,
        message: format!("user {} says {}", user.number, value.0),
        channel: "cluster".into(),
        tail: Default::default(),
    };
    MLog { fsid: fsid(), entries: vec![entry], ..MLog::default() }.into()
}

fn command(ask: &Json) -> Message {
    MMonCommand { fsid: fsid(), cmd: vec![ask.to_string()], input: Bytes::new(), ..Default::default() }.into()
}
