//! Compares the monitors' stores.
//!
//! A monitor reports a commit before it has written it, and the leader also commits without clients. So the stores of
//! killed monitors can end at different Paxos versions. Each is compared after the commits that it lacks.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use mon_types::kv::{KvRead, Op, Transaction};
use rustix::process::Signal;

use super::Cluster;

/// The replicated prefixes. Each monitor's local state is under other prefixes.
const REPLICATED: [&str; 7] = ["auth", "health", "kv", "logm", "mon_config_key", "moncluster", "monmap"];
const PAGE: usize = 10_000;

/// The replicated keys of a store, by prefix and key.
type Content = BTreeMap<(String, String), Bytes>;

impl Cluster {
    /// Kills all monitors at once and compares their stores.
    pub(crate) fn compare_stores(&mut self) -> Result<()> {
        self.monitors.iter().try_for_each(|member| member.process.signal(Signal::KILL))?;
        let mut stores = Vec::new();
        for member in &mut self.monitors {
            member.process.reap()?;
            let store = mon_rocksdb::peek(&member.data())?;
            stores.push((version(&store)?, &member.name, store));
        }
        stores.sort_by_key(|(version, ..)| *version);
        let (last, newest_name, newest) = stores.pop().context("no monitors")?;
        for (version, name, store) in &stores {
            let pair = format!("mon.{name} has stored version {version}, and mon.{newest_name} {last}");
            if *version != last {
                println!("    {pair}");
            }
            compare(store, &newest).context(pair)?;
        }
        Ok(())
    }
}

fn compare(older: &dyn KvRead, newer: &dyn KvRead) -> Result<()> {
    let (mut content, expected) = (read(older)?, read(newer)?);
    ensure!(content.len() > 10, "the store holds {} keys", content.len());
    for version in version(older)? + 1..=version(newer)? {
        let value = newer
            .read("paxos", &version.to_string())?
            .with_context(|| format!("version {version} is trimmed"))?;
        apply(&Transaction::from_shared_bytes(&value)?, &mut content);
    }
    let differs = content.keys().chain(expected.keys()).find(|key| content.get(*key) != expected.get(*key));
    ensure!(differs.is_none(), "at equal versions the stores differ in {differs:?}");
    Ok(())
}

fn version(store: &dyn KvRead) -> Result<u64> {
    store.read_u64("paxos", "last_committed")?.context("the store has no Paxos version")
}

fn read(store: &dyn KvRead) -> Result<Content> {
    let mut content = Content::new();
    for prefix in REPLICATED {
        let mut start = String::new();
        loop {
            let page = store.scan(prefix, &start, PAGE)?;
            let Some((last, _)) = page.last() else { break };
            start = format!("{last}\0");
            content.extend(page.into_iter().map(|(key, value)| ((prefix.to_owned(), key), value)));
        }
    }
    Ok(content)
}

fn apply(transaction: &Transaction, content: &mut Content) {
    let at = |prefix: &str, key: &str| (prefix.to_owned(), key.to_owned());
    for op in transaction.ops() {
        match op {
            Op::Put { prefix, key, value } => drop(content.insert(at(prefix, key), value.clone())),
            Op::Erase { prefix, key } => drop(content.remove(&at(prefix, key))),
            Op::EraseRange { prefix, start, end } => {
                let range = at(prefix, start)..at(prefix, end);
                content.retain(|key, _| !range.contains(key));
            }
            Op::Compact { .. } => {}
        }
    }
    content.retain(|(prefix, _), _| REPLICATED.contains(&prefix.as_str()));
}

#[cfg(test)]
mod tests {
    use mon_types::encode::Encode;
    use mon_types::kv::{Page, PageLimit, StoreError};

    use super::*;

    struct Store(Content);

    impl KvRead for Store {
        fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
            Ok(self.0.get(&(prefix.into(), key.into())).cloned())
        }

        fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
            let entries = self.0.iter().filter(|(at, _)| at.0 == prefix && at.1.as_str() >= start);
            Ok(limit.collect(entries.map(|(at, value)| (at.1.clone(), value.clone()))))
        }
    }

    /// Returns a store in which each version has added a log entry.
    fn store(last: u64) -> Store {
        let mut content = Content::new();
        for version in (1..=last).map(|version| version.to_string()) {
            let mut commit = Transaction::new();
            commit.put("logm", version.as_str(), "entry");
            content.insert(("logm".into(), version.clone()), "entry".into());
            content.insert(("paxos".into(), version), commit.to_bytes());
        }
        content.insert(("paxos".into(), "last_committed".into()), last.to_le_bytes().to_vec().into());
        Store(content)
    }

    #[test]
    fn a_missing_commit_is_no_difference_but_a_missing_key_is() {
        for last in [18, 20] {
            let mut older = store(last);
            compare(&older, &store(20)).unwrap();
            older.0.remove(&("logm".into(), last.to_string()));
            assert!(compare(&older, &store(20)).unwrap_err().to_string().contains("differ in"));
        }
    }
}
