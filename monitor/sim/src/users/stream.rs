//! Checks subscriptions across all sessions of a user: updates arrive in order, once and without gaps, and contain
//! nothing uncommitted or forbidden by the caps. A subscription resumes through any monitor. A full list of keys
//! contains every write that was acknowledged before the subscription.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_types::encode::Decode;
use mon_types::log::{LogEntry, Priority};
use mon_types::message::{MKVData, MLog, MMonMap};
use mon_types::monmap::MonMap;

use super::caps_profile::CapsProfile;
use crate::invariant::committed_log::CommittedLog;

/// Versions that the log service keeps for subscribers (`mon_max_log_epochs`: 500).
const LOG_KEPT: u64 = 500;

/// State of a subscription.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stream {
    /// The first version that the user does not have.
    pub next: u64,
    /// Whether this is a one-time subscription.
    pub once: bool,
    /// Whether the one-time subscription has been served.
    pub over: bool,
    /// The version of the config keys that was acknowledged to any user before the subscription was sent.
    pub kv_acknowledged: u64,
    /// Whether config keys have arrived since the subscription was sent, which shows that it is in effect.
    pub is_established: bool,
}

impl Stream {
    /// Handles changes of config keys.
    pub fn handle_kv(
        &mut self,
        told: &MKVData,
        profile: CapsProfile,
        committed: &CommittedLog,
    ) -> Result<(), String> {
        let version = told.version.0;
        self.is_established = true;
        if let Some(key) = told.data.keys().find(|key| !profile.may_see(key)) {
            return Err(format!("{profile:?} received key {key}"));
        }
        if version < self.next {
            return Err(format!("version {version} after it has everything before {}", self.next));
        }
        let wanted = |key: &str| key.starts_with(&told.prefix) && profile.may_see(key);
        if !told.incremental {
            if version < self.kv_acknowledged {
                return Err(format!(
                    "all keys as of {version}, after {} was acknowledged",
                    self.kv_acknowledged
                ));
            }
            let full: BTreeMap<String, Option<Bytes>> = committed
                .kv_at(version)
                .into_iter()
                .filter(|(key, _)| wanted(key))
                .map(|(key, value)| (key, Some(value)))
                .collect();
            if !committed.kv.contains_key(&version) || full != told.data {
                return Err(format!("as of version {version}, {:?} instead of {full:?}", told.data));
            }
            self.next = version + 1;
            return Ok(());
        }
        let changes = |version: u64| -> BTreeMap<String, Option<Bytes>> {
            let delta = committed.kv.get(&version).into_iter().flatten();
            delta.filter(|(key, _)| wanted(key)).map(|(key, value)| (key.clone(), value.clone())).collect()
        };
        if let Some(missed) = (self.next..version).find(|missed| !changes(*missed).is_empty()) {
            return Err(format!("version {version} before {missed}"));
        }
        if changes(version) != told.data {
            return Err(format!("in version {version}, {:?} instead of {:?}", told.data, changes(version)));
        }
        self.next = version + 1;
        Ok(())
    }

    /// Handles a monmap.
    pub fn handle_monmap(&mut self, told: &MMonMap, committed: &CommittedLog) -> Result<u64, String> {
        let map = MonMap::from_bytes(&told.monmap).map_err(|error| error.to_string())?;
        let epoch = u64::from(map.epoch.0);
        if epoch < self.next {
            return Err(format!("monmap {epoch} after it has everything before {}", self.next));
        }
        if committed.maps.get(&epoch) != Some(&map) {
            return Err(format!("monmap {epoch} is not the one that was chosen"));
        }
        self.next = epoch + 1;
        Ok(epoch)
    }

    /// Handles log entries.
    pub fn handle_log(&mut self, told: &MLog, committed: &CommittedLog) -> Result<(), String> {
        let version = told.paxos.version.0;
        if version < self.next || told.entries.is_empty() {
            return Err(format!("log version {version} after it has everything before {}", self.next));
        }
        let loud = |entry: &&LogEntry| entry.priority >= Priority::INFO;
        let said = |entry: &LogEntry| (entry.key(), entry.message.clone());
        let told: Vec<_> = told.entries.iter().map(said).collect();
        let range = committed.log.range(self.next.max(1)..=version);
        let chosen: Vec<_> = range.flat_map(|(_, entries)| entries.iter().filter(loud).map(said)).collect();
        // The first message has one entry, to show that the subscription works, or the next new ones.
        let whole = self.next > 0 && version - self.next < LOG_KEPT;
        if !chosen.ends_with(&told) || (chosen.len() > told.len() && whole) {
            let (next, told, chosen) = (self.next, told.len(), chosen.len());
            return Err(format!("log {next}..{version} was sent with {told} entries, of {chosen}"));
        }
        self.next = version + 1;
        Ok(())
    }

    /// Whether a committed update has not been received yet.
    #[must_use]
    pub fn is_behind(&self, name: &str, profile: CapsProfile, committed: &CommittedLog) -> bool {
        if self.over {
            return false;
        }
        if let Some(prefix) = name.strip_prefix("kv:") {
            let wanted = |key: &str| key.starts_with(prefix) && profile.may_see(key);
            return committed.kv.range(self.next..).any(|(_, delta)| delta.keys().any(|key| wanted(key)));
        }
        if name == "monmap" {
            return committed.map_epoch() >= self.next;
        }
        let loud = |entry: &LogEntry| entry.priority >= Priority::INFO;
        committed.log.range(self.next..).any(|(_, entries)| entries.iter().any(loud))
    }
}
