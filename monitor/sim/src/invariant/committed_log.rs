//! The log of committed values. Each value is read once and in order, from the first disk that shows it as committed,
//! for its effect on the services. What clients receive is compared with this log, which does not depend on the
//! services' own state.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mon_store::MemoryStore;
use mon_types::encode::Decode;
use mon_types::id::Version;
use mon_types::kv::{KvRead, Op, Transaction};
use mon_types::kv_delta::KvDelta;
use mon_types::log::{LogEntry, LogIncremental};
use mon_types::monmap::MonMap;
use mon_types::results::{self, CommandResult};

use super::daemon_maps::DaemonMaps;

/// Changes of one version of the key/value service.
pub type Delta = BTreeMap<String, Option<Bytes>>;

#[derive(Debug, Default)]
pub struct CommittedLog {
    /// The newest value that was read.
    pub last: Version,
    /// Versions of the key/value service.
    pub kv: BTreeMap<u64, Delta>,
    /// The key/value version that each Paxos value created.
    kv_versions: BTreeMap<Version, u64>,
    /// Monmaps by epoch.
    pub maps: BTreeMap<u64, MonMap>,
    pub daemon_maps: DaemonMaps,
    /// Versions of the cluster log.
    pub log: BTreeMap<u64, Vec<LogEntry>>,
    /// IDs of the completed membership operations.
    pub operations: BTreeSet<String>,
    /// The Paxos version that applied each command, by the command's identity.
    pub done: BTreeMap<String, Version>,
    /// The current version of each service.
    pub services: BTreeMap<&'static str, u64>,
    /// Config keys that were set to the same value twice.
    pub twice: BTreeSet<String>,
    set: BTreeSet<(String, Bytes)>,
    /// What was last written under `moncluster/`.
    own_keys: BTreeMap<String, Bytes>,
}

/// One committed value, decoded.
#[derive(Debug, Default)]
pub struct CommittedValue {
    /// The value's Paxos version.
    pub version: Version,
    /// The last version of each service, as written by the value.
    pub services: BTreeMap<&'static str, u64>,
    /// The value's changes to config keys.
    pub kv: Vec<(u64, Delta)>,
    /// The monmaps in the value.
    pub maps: Vec<MonMap>,
    pub daemon_maps: DaemonMaps,
    /// The cluster log entries in the value.
    pub log: Vec<(u64, Vec<LogEntry>)>,
    /// IDs of the membership operations whose results the value stores.
    pub operations: Vec<String>,
    /// Identities of the commands whose results the value stores.
    pub done: Vec<String>,
    /// The config keys that the value writes or removes, independently of its delta.
    pub touched: BTreeSet<String>,
    own_keys: BTreeMap<String, Bytes>,
}

/// Services with versions of their own.
pub const SERVICES: [&str; 9] =
    ["auth", "health", "kv", "logm", "mdsmap", "mgr", "monmap", "nvmeofgw", "osdmap"];

impl CommittedLog {
    /// Reads the values up to a version that no store has shown before.
    ///
    /// # Errors
    /// A value that cannot be read, or is not there.
    pub fn new_values(&self, store: &MemoryStore, last: Version) -> Result<Vec<CommittedValue>, String> {
        let mut values = Vec::new();
        for version in self.last.0 + 1..=last.0 {
            let bytes = store.read("paxos", &version.to_string()).map_err(|error| error.to_string())?;
            let Some(bytes) = bytes else {
                return Err(format!("value {version} is missing from the first store that committed it"));
            };
            let value = Transaction::from_bytes(&bytes).map_err(|error| error.to_string())?;
            values.push(CommittedValue::read(Version(version), &value, &self.own_keys)?);
        }
        Ok(values)
    }

    pub fn add(&mut self, chosen: CommittedValue) {
        self.last = chosen.version;
        for (key, value) in chosen.kv.iter().flat_map(|(_, delta)| delta) {
            if let Some(value) = value
                && !self.set.insert((key.clone(), value.clone()))
            {
                self.twice.insert(key.clone());
            }
        }
        for (version, delta) in chosen.kv {
            self.kv_versions.insert(chosen.version, version);
            self.kv.insert(version, delta);
        }
        self.maps.extend(chosen.maps.into_iter().map(|map| (u64::from(map.epoch.0), map)));
        self.daemon_maps.add(chosen.daemon_maps);
        self.log.extend(chosen.log);
        self.operations.extend(chosen.operations);
        self.done.extend(chosen.done.into_iter().map(|mark| (mark, chosen.version)));
        self.services.extend(chosen.services);
        self.own_keys.extend(chosen.own_keys);
    }

    /// Returns the newest version of the key/value service.
    #[must_use]
    pub fn kv_last(&self) -> u64 {
        self.kv.last_key_value().map_or(0, |(version, _)| *version)
    }

    /// Returns the newest monmap.
    #[must_use]
    pub fn map(&self) -> Option<&MonMap> {
        self.maps.last_key_value().map(|(_, map)| map)
    }

    /// Returns the newest monmap's epoch.
    #[must_use]
    pub fn map_epoch(&self) -> u64 {
        self.maps.last_key_value().map_or(0, |(epoch, _)| *epoch)
    }

    /// Returns the config key changes in the value that applied a command, or `None` if it was never applied.
    #[must_use]
    pub fn changed_by(&self, mark: &str) -> Option<&Delta> {
        self.kv.get(self.kv_versions.get(self.done.get(mark)?)?)
    }

    /// Returns all config keys as of a version of the key/value service.
    #[must_use]
    pub fn kv_at(&self, version: u64) -> BTreeMap<String, Bytes> {
        let mut state = BTreeMap::new();
        for (key, value) in self.kv.range(..=version).flat_map(|(_, delta)| delta) {
            match value {
                Some(value) => state.insert(key.clone(), value.clone()),
                None => state.remove(key),
            };
        }
        state
    }
}

impl CommittedValue {
    fn read(
        version: Version,
        value: &Transaction,
        own_keys: &BTreeMap<String, Bytes>,
    ) -> Result<Self, String> {
        let (mut chosen, mut is_copy) = (Self { version, ..Self::default() }, false);
        for op in value.ops() {
            match op {
                // The leader begins to write its own keys again, for members that a ceph-mon has synced.
                Op::Erase { prefix, key } if prefix == "moncluster" && key == "equal_at" => is_copy = true,
                Op::Put { prefix, key, value } if prefix == "moncluster" => {
                    let is_first = chosen.own_keys.insert(key.to_string(), value.clone()).is_none();
                    if !(is_copy && is_first && own_keys.get(key.as_str()) == Some(value)) {
                        chosen.read_put(prefix, key, value)?;
                    }
                }
                Op::Put { prefix, key, value } => chosen.read_put(prefix, key, value)?,
                Op::Erase { prefix, key } if prefix == "mon_config_key" => {
                    chosen.touched.insert(key.to_string());
                }
                Op::Erase { .. } | Op::EraseRange { .. } | Op::Compact { .. } => {}
            }
        }
        Ok(chosen)
    }

    fn read_put(&mut self, prefix: &str, key: &str, value: &Bytes) -> Result<(), String> {
        let bad = |error: mon_types::encode::DecodeError| format!("{prefix}/{key} does not decode: {error}");
        let number = key.parse::<u64>();
        match (prefix, &number) {
            ("kv", Ok(number)) => self.kv.push((*number, KvDelta::from_bytes(value).map_err(bad)?.0)),
            ("monmap", Ok(_)) => self.maps.push(MonMap::from_bytes(value).map_err(bad)?),
            ("logm", Ok(number)) => {
                let entries = LogIncremental::from_bytes(value).map_err(bad)?.entries().to_vec();
                self.log.push((*number, entries));
            }
            ("mon_config_key", _) => {
                self.touched.insert(key.into());
            }
            ("moncluster", _) => {
                if let Some(id) = key.strip_prefix("op/") {
                    self.operations.push(id.into());
                } else if let Some((_volume, mark)) =
                    key.strip_prefix("done/").and_then(|key| key.split_once('/'))
                {
                    if mark.starts_with('#') {
                        let mark = |result: CommandResult<'_>| {
                            format!("{}/{:x}", String::from_utf8_lossy(result.sender), result.tid)
                        };
                        results::unpack(value, |result| self.done.push(mark(result))).map_err(bad)?;
                    } else if !mark.starts_with('@') {
                        self.done.push(mark.into());
                    }
                }
            }
            _ => self.daemon_maps.read_put(prefix, key, value).map_err(bad)?,
        }
        if key == "last_committed"
            && let Some(service) = SERVICES.into_iter().find(|service| *service == prefix)
        {
            let bytes = value.as_ref().try_into().map_err(|_| format!("{prefix}/{key} is not a number"))?;
            self.services.insert(service, u64::from_le_bytes(bytes));
        }
        Ok(())
    }
}
