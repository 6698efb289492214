//! Fills `MMgrOpen` and `MMgrReport` with the options and perf counters of the process.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mon_types::encode::{Encode, envelope};
use mon_types::message::mgr_client::{DaemonConfig, PerfCounterType};
use mon_types::message::{MMgrOpen, MMgrReport};

use super::counters::{Counter, Kind};

/// The state already sent to the mgr on the current connection.
#[derive(Default)]
pub(crate) struct MgrReporter {
    declared: BTreeSet<String>,
    config: DaemonConfig,
}

impl MgrReporter {
    /// Builds the first message of a connection.
    pub(crate) fn open(
        &mut self,
        name: String,
        config: DaemonConfig,
        defaults: &BTreeMap<String, String>,
    ) -> MMgrOpen {
        *self = Self { declared: BTreeSet::new(), config };
        MMgrOpen {
            daemon_name: name,
            config: self.config.to_bytes(),
            config_defaults: defaults.to_bytes(),
            ..MMgrOpen::default()
        }
    }

    /// Builds a report of the counters with at least `priority_min`.
    pub(crate) fn report(
        &mut self,
        name: String,
        config: DaemonConfig,
        counters: &[Counter],
        priority_min: u32,
    ) -> MMgrReport {
        let wanted = counters.iter().filter(|counter| u32::from(counter.priority) >= priority_min);
        // The manager reads the values in the order of their paths.
        let by_path: BTreeMap<String, &Counter> = wanted.map(|counter| (counter.path(), counter)).collect();
        let mut packed = Vec::new();
        envelope(&mut packed, 1, 1, |out| {
            for counter in by_path.values() {
                counter.value.encode(out);
                if counter.kind == Kind::Latency {
                    (counter.count, counter.count).encode(out);
                }
            }
        });
        let new = by_path.iter().filter(|(path, _)| !self.declared.contains(*path));
        let report = MMgrReport {
            daemon_name: name,
            declare_types: new.map(|(_, counter)| declaration(counter)).collect(),
            undeclare_types: self
                .declared
                .iter()
                .filter(|path| !by_path.contains_key(*path))
                .cloned()
                .collect(),
            packed: packed.into(),
            config: if config == self.config { Bytes::new() } else { config.to_bytes() },
            ..MMgrReport::default()
        };
        *self = Self { declared: by_path.into_keys().collect(), config };
        report
    }
}

fn declaration(counter: &Counter) -> PerfCounterType {
    PerfCounterType {
        path: counter.path(),
        description: counter.help.into(),
        nick: counter.nick.into(),
        kind: counter.kind as u8,
        priority: counter.priority,
        unit: counter.unit as u8,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::counters::{Average, Counters, Readings};

    #[test]
    fn counters_are_declared_once_and_options_sent_when_they_change() {
        let readings = Readings { commit: Average { nanoseconds: 900, count: 3 }, ..Readings::default() };
        let mut counters = Counters::default().read(&readings);
        counters.retain(|counter| ["commit_latency", "session_add", "num_mon"].contains(&counter.name));
        let mut reporter = MgrReporter::default();
        let report = |reporter: &mut MgrReporter, config: &DaemonConfig, priority| {
            reporter.report("a".into(), config.clone(), &counters, priority)
        };
        let mut config = DaemonConfig::default();

        let first = report(&mut reporter, &config, 5);
        let paths: Vec<_> = first.declare_types.iter().map(|declared| declared.path.as_str()).collect();
        assert_eq!(paths, ["mon.session_add", "paxos.commit_latency"]);
        assert_eq!(first.packed[6..], [0u64, 900, 3, 3].map(u64::to_le_bytes).concat());
        assert!(first.config.is_empty());

        config.values.insert("mon_lease".into(), [(2, "7".into())].into());
        let second = report(&mut reporter, &config, 8);
        assert_eq!((second.declare_types.len(), second.undeclare_types), (0, vec![paths[1].to_owned()]));
        assert_eq!((second.packed.len(), second.config), (6 + 8, config.to_bytes()));

        reporter.open("a".into(), config.clone(), &BTreeMap::new());
        assert_eq!(report(&mut reporter, &config, 5), first);
    }

    #[test]
    fn cluster_counters_are_reported_only_at_threshold_0() {
        let mut counters = Counters::default().read(&Readings::default());
        counters.retain(|counter| ["num_osd", "osd_bytes"].contains(&counter.name));
        let units = |priority_min| -> Vec<u8> {
            let report =
                MgrReporter::default().report("a".into(), DaemonConfig::default(), &counters, priority_min);
            report.declare_types.iter().map(|declared| declared.unit).collect()
        };
        assert!(units(1).is_empty());
        assert_eq!(units(0), [1, 0]);
    }
}
