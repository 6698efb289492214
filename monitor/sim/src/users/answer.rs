//! Checks replies, and derives their outcome for the history.

use mon_types::message::{MMonCommandAck, MMonGetVersionReply, Message};

use super::stream::Stream;
use super::user_op::UserOp;
use super::{OpenRequest, Users};
use crate::history::{Action, Outcome};
use crate::invariant::committed_log::{CommittedLog, Delta};
use crate::whole_monitor::{parse_stat, register, text};

/// `EACCES`
const DENIED: i32 = -13;
/// `ENOENT`
const ABSENT: i32 = -2;
/// `ECANCELED`
const DIFFERS: i32 = -125;

/// The outcome for the history, or `None` if the request was not about a register.
pub type HistoryOutcome = Option<Outcome>;

impl Users {
    /// Checks a command's reply when a process sends it: whatever it acknowledges must be committed.
    pub fn check_sent_ack(
        &self,
        user: usize,
        tid: u64,
        ack: &MMonCommandAck,
        committed: &CommittedLog,
    ) -> Result<(), String> {
        // The user may have disconnected, or given up.
        let Some(asked) = self.list[user].open.get(&tid) else { return Ok(()) };
        let UserOp::Kv { key, action, .. } = &asked.op else { return Ok(()) };
        if ack.code != 0 {
            return Ok(());
        }
        let id = self.list[user].global_id.filter(|_| self.detects_duplicates);
        let mark = id.map(|id| format!("{}/{:x}/{tid:x}", self.list[user].entity(), id.0));
        // This includes a removal that found no key, because a late duplicate of it might find one.
        if *action == Action::Remove && mark.as_ref().is_some_and(|mark| !committed.done.contains_key(mark)) {
            return Err(format!("'rm {}' is acknowledged, but no value names it", register(*key)));
        }
        let (Action::Write(value) | Action::Swap(_, value)) = action else { return Ok(()) };
        // A later command of the same value may have overwritten it, but the key is among those that the value has
        // changed.
        let name = register(*key);
        let written = match mark {
            Some(mark) => committed.changed_by(&mark).is_some_and(|delta| delta.contains_key(&name)),
            // In a quorum with a ceph-mon, values do not record their commands.
            None => committed.kv.range(asked.kv_version + 1..).any(|(_, delta)| delta.contains_key(&name)),
        };
        if !written {
            return Err(format!("'set {name} {}' is acknowledged, but not chosen", text(*value)));
        }
        // A revision means one state of the register. A later command of the same value would have given it another.
        let Action::Swap(..) = action else { return Ok(()) };
        let revision = swapped_at(&ack.output).ok_or("a swap is acknowledged without its revision")?;
        let held = committed.kv.get(&revision).and_then(|delta| delta.get(&name)?.as_ref());
        match held {
            Some(held) if held == text(*value).as_bytes() => Ok(()),
            _ => Err(format!("{name} is said to hold {} at revision {revision}: {held:?}", text(*value))),
        }
    }

    /// Checks that a user has received the update of a register before the acknowledgement of its write.
    pub fn check_update_came_first(
        &self,
        user: usize,
        asked: &OpenRequest,
        committed: &CommittedLog,
    ) -> Result<(), String> {
        let UserOp::Kv { key, action: Action::Write(value) | Action::Swap(_, value), .. } = &asked.op else {
            return Ok(());
        };
        let (this, key, value) = (&self.list[user], register(*key), text(*value));
        let has_value =
            |delta: &Delta| delta.get(&key).is_some_and(|held| held.as_deref() == Some(value.as_bytes()));
        // A later command of the same version may have overwritten the value.
        let Some((version, _)) =
            committed.kv.range(asked.kv_version + 1..).find(|(_, delta)| has_value(delta))
        else {
            return Ok(());
        };
        let is_late = |(name, stream): &(&String, &Stream)| {
            let has_key = name.strip_prefix("kv:").is_some_and(|prefix| key.starts_with(prefix));
            has_key
                && this.profile.may_see(&key)
                && stream.is_established
                && !stream.once
                && stream.next <= *version
        };
        match this.streams.iter().find(is_late) {
            Some((name, _)) => {
                Err(format!("'set {key} {value}' is acknowledged before version {version} of {name}"))
            }
            None => Ok(()),
        }
    }

    /// Handles a command's reply.
    pub fn handle_ack(
        &mut self,
        user: usize,
        tid: u64,
        ack: &MMonCommandAck,
    ) -> Result<(OpenRequest, HistoryOutcome), String> {
        let this = &mut self.list[user];
        let Some(asked) = this.open.remove(&tid) else {
            return Err(format!("unexpected reply to tid {tid}: {:?}", ack.cmd));
        };
        let Message::MonCommand(question) = &asked.message else {
            return Err(format!("a command's answer to {:?}", asked.op));
        };
        if question.cmd != ack.cmd {
            return Err(format!("{:?} is answered with the answer to {:?}", question.cmd, ack.cmd));
        }
        self.answered += 1;
        let permitted = this.profile.permits(&asked.op);
        if (ack.code == DENIED) == permitted {
            let profile = this.profile;
            return Err(format!("{profile:?} received {} for {:?}: {}", ack.code, asked.op, ack.message));
        }
        if !permitted {
            return Ok((asked, None));
        }
        if ack.code == 0 && matches!(asked.op, UserOp::Kv { action: Action::Write(_) | Action::Swap(..), .. })
        {
            self.kv_acknowledged = self.kv_acknowledged.max(asked.kv_version + 1);
        }
        let meaning = match &asked.op {
            UserOp::Kv { key, action, .. } => match (action, ack.code) {
                (Action::Read, 0) => {
                    let Some((value, revision)) = parse_stat(&ack.output) else {
                        return Err(format!("a register holds {:?}", ack.output));
                    };
                    this.seen.insert(*key, (value, revision));
                    Some(Outcome::Held(value))
                }
                (Action::Read, _) => None,
                (Action::Write(_) | Action::Remove, 0) => Some(Outcome::Written),
                (Action::Swap(expected, value), 0) => {
                    if let Some(revision) = swapped_at(&ack.output) {
                        this.seen.insert(*key, (Some(*value), revision));
                    }
                    Some(Outcome::Held(*expected))
                }
                (Action::Swap(..), DIFFERS) if !asked.is_duplicated => {
                    this.seen.remove(key);
                    Some(Outcome::Differed)
                }
                (Action::Write(_) | Action::Remove | Action::Swap(..), _) => {
                    this.seen.remove(key);
                    Some(Outcome::Unknown)
                }
            },
            UserOp::Get { .. } => match ack.code {
                0 => {
                    let number = std::str::from_utf8(&ack.output).ok().and_then(|text| text.parse().ok());
                    let Some(value) = number.map(crate::history::Value) else {
                        return Err(format!("a register holds {:?}", ack.output));
                    };
                    Some(Outcome::Held(Some(value)))
                }
                ABSENT => Some(Outcome::Held(None)),
                _ => None,
            },
            UserOp::Key { entity } => {
                let key = String::from_utf8_lossy(&ack.output).trim().to_owned();
                if ack.code == 0 && *self.keys.entry(entity.clone()).or_insert_with(|| key.clone()) != key {
                    return Err(format!("{entity} is given a second key"));
                }
                None
            }
            UserOp::Log | UserOp::Learners | UserOp::MapVersion | UserOp::StepDown => None,
        };
        Ok((asked, meaning))
    }

    /// Handles the reply to a request for the newest monmap epoch.
    pub fn handle_version(
        &mut self,
        user: usize,
        reply: &MMonGetVersionReply,
        committed: &CommittedLog,
    ) -> Result<(), String> {
        let this = &mut self.list[user];
        let asks = |asked: &OpenRequest| matches!(&asked.message, Message::MonGetVersion(m) if m.handle == reply.handle);
        let Some(tid) = this.open.iter().find(|(_, asked)| asks(asked)).map(|(tid, _)| *tid) else {
            return Err(format!("unexpected version reply with handle {}", reply.handle));
        };
        let Some(asked) = this.open.remove(&tid) else { return Ok(()) };
        self.answered += 1;
        let version = reply.version.0;
        if version < asked.map_epoch_seen || version > committed.map_epoch() {
            let (told, last) = (asked.map_epoch_seen, committed.map_epoch());
            return Err(format!(
                "the monmap is at {version}, when {told} was known before and {last} is the last"
            ));
        }
        self.map_epoch_seen = self.map_epoch_seen.max(version);
        Ok(())
    }

    /// Handles the acknowledgement of log entries.
    pub fn handle_log_ack(&mut self, user: usize, tid: u64, committed: &CommittedLog) -> Result<(), String> {
        let this = &mut self.list[user];
        let Some(asked) = this.open.remove(&tid) else {
            return Err(format!("unexpected log ack with tid {tid}"));
        };
        let Message::Log(log) = &asked.message else {
            return Err(format!("log entries are acknowledged to {:?}", asked.op));
        };
        self.answered += 1;
        if !this.profile.permits(&asked.op) {
            return Err(format!("{:?} writes to the cluster log", this.profile));
        }
        let is_chosen =
            |text: &str| committed.log.values().rev().flatten().any(|entry| entry.message == text);
        match log.entries.iter().find(|entry| !is_chosen(&entry.message)) {
            None => Ok(()),
            Some(entry) => Err(format!("log entry '{}' is acknowledged, but not chosen", entry.message)),
        }
    }
}

/// Returns the new revision from the output of a swap.
fn swapped_at(output: &[u8]) -> Option<u64> {
    let answer: serde_json::Value = serde_json::from_slice(output).ok()?;
    answer["revision"].as_u64()
}
