//! Merges the monitors' addresses into ceph-csi's `config.json`, which also has the entries of other Ceph clusters.
//!
//! Each entry that the operator writes belongs to one MonCluster. Two can have the same fsid, as after a trial restore,
//! and the second must not redirect the volumes of the first.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde_json::{Value, json};

/// Without this option, kernel clients would speak msgr1 to the msgr2 port.
const MSGR2_OPTION: &str = "ms_mode=prefer-crc";
/// More than a MonCluster can have. The limit keeps one cluster from filling the ConfigMap.
const MONITORS_MAX: usize = 16;

/// The content of a driver's ConfigMap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MonitorList {
    /// The entries of `config.json`.
    pub entries: Vec<Value>,
    /// The MonCluster of each `clusterID`, as `NAMESPACE/NAME`.
    pub owners: BTreeMap<String, String>,
}

/// Everything that the list depends on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListInput {
    /// All MonClusters, the oldest first.
    pub clusters: Vec<ListedCluster>,
    /// The `clusterID`s of all PersistentVolumes.
    pub ids_in_use: BTreeSet<String>,
    /// The namespaces that the operator watches; empty for all.
    pub namespaces: Vec<String>,
}

/// A MonCluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedCluster {
    /// `NAMESPACE/NAME`.
    pub name: String,
    pub fsid: Option<String>,
    /// Whether clients are given msgr1 addresses.
    pub msgr1: bool,
    /// The `config.json` of its client ConfigMap.
    pub config: Option<String>,
}

impl MonitorList {
    /// Updates the entries of the MonClusters. Returns those that get no entry, each with the reason.
    pub fn update(&mut self, input: &ListInput) -> BTreeMap<String, String> {
        let is_obsolete = |id: &str| self.owners.get(id).is_some_and(|owner| !input.needs(id, owner));
        self.entries.retain(|entry| !entry["clusterID"].as_str().is_some_and(is_obsolete));
        self.owners.retain(|id, _| self.entries.iter().any(|entry| entry["clusterID"] == *id));
        let mut conflicts = BTreeMap::new();
        for cluster in &input.clusters {
            let Some((id, monitors)) = cluster.fsid.as_ref().zip(cluster.monitors()) else { continue };
            if self.entries.iter().all(|entry| entry["clusterID"] != *id) {
                self.entries.push(json!({"clusterID": id}));
                self.owners.insert(id.clone(), cluster.name.clone());
            }
            let whose = match self.owners.get(id) {
                Some(owner) if *owner == cluster.name => {
                    for entry in self.entries.iter_mut().filter(|entry| entry["clusterID"] == *id) {
                        entry["monitors"] = json!(monitors);
                        set_protocol(entry, cluster.msgr1);
                    }
                    continue;
                }
                Some(owner) => format!("belongs to the MonCluster {owner}"),
                None => "was not written by the operator".into(),
            };
            let advice = "if its volumes should use this cluster, remove it from config.json";
            conflicts.insert(cluster.name.clone(), format!("the entry {id} {whose}: {advice}"));
        }
        conflicts
    }
}

impl ListInput {
    /// An entry outlives its MonCluster while volumes use it, because that may be created again.
    fn needs(&self, id: &str, owner: &str) -> bool {
        let is_watched = self.namespaces.is_empty()
            || self.namespaces.iter().any(|it| owner.starts_with(&format!("{it}/")));
        let is_owner = |it: &ListedCluster| it.name == owner && it.fsid.as_ref().is_none_or(|it| it == id);
        !is_watched || self.ids_in_use.contains(id) || self.clusters.iter().any(is_owner)
    }
}

impl ListedCluster {
    /// Users of the namespace can edit the client ConfigMap, so only addresses are taken from it.
    fn monitors(&self) -> Option<Vec<SocketAddr>> {
        let config: Value = serde_json::from_str(self.config.as_ref()?).ok()?;
        let monitors: Vec<_> = serde_json::from_value(config[0]["monitors"].clone()).ok()?;
        let is_own = config[0]["clusterID"].as_str() == self.fsid.as_deref();
        (is_own && (1..=MONITORS_MAX).contains(&monitors.len())).then_some(monitors)
    }
}

/// Adds or removes [`MSGR2_OPTION`], and keeps the mount options of an administrator.
fn set_protocol(entry: &mut Value, msgr1: bool) {
    let before = entry["cephFS"]["kernelMountOptions"].as_str().unwrap_or_default();
    let mut options: Vec<_> = before.split_terminator(',').collect();
    if msgr1 {
        options.retain(|it| *it != MSGR2_OPTION);
    } else if !before.contains("ms_mode=") {
        options.push(MSGR2_OPTION);
    }
    let options = options.join(",");
    if options != before && (entry["cephFS"].is_object() || entry["cephFS"].is_null()) {
        entry["cephFS"]["kernelMountOptions"] = options.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input(clusters: &[(&str, &str)]) -> ListInput {
        let cluster = |&(name, monitor): &(&str, &str)| ListedCluster {
            name: name.into(),
            fsid: Some("f".into()),
            msgr1: true,
            config: Some(json!([{"clusterID": "f", "monitors": [monitor]}]).to_string()),
        };
        ListInput { clusters: clusters.iter().map(cluster).collect(), ..ListInput::default() }
    }

    fn listed() -> MonitorList {
        let mut list = MonitorList::default();
        assert!(list.update(&input(&[("a/ceph", "10.0.0.1:6789")])).is_empty());
        list
    }

    #[test]
    fn only_addresses_and_the_protocol_are_changed() {
        let (mut list, mut input) = (listed(), input(&[("a/ceph", "[fd00::1]:3300")]));
        list.entries[0]["cephFS"] = json!({"kernelMountOptions": "noatime"});
        list.entries.push(json!(7));
        for (msgr1, options) in [(false, "noatime,ms_mode=prefer-crc"), (true, "noatime")] {
            input.clusters[0].msgr1 = msgr1;
            list.update(&input);
            let own = json!({"clusterID": "f", "monitors": ["[fd00::1]:3300"], "cephFS": {"kernelMountOptions": options}});
            assert_eq!(list.entries, [own, json!(7)]);
        }
    }

    #[test]
    fn a_cluster_of_the_same_fsid_redirects_no_volume() {
        let (mut list, mut copy) = (listed(), input(&[("b/trial", "10.0.0.2:6789")]));
        let both = input(&[("b/trial", "10.0.0.2:6789"), ("a/ceph", "10.0.0.1:6789")]);
        assert!(list.update(&both)["b/trial"].contains("belongs to the MonCluster a/ceph"));
        copy.ids_in_use.insert("f".into());
        assert_eq!((list.update(&copy).len(), &list), (1, &listed()));
        list.owners.clear();
        assert!(list.update(&copy)["b/trial"].contains("not written by the operator"));
        assert_eq!(list.entries, listed().entries);

        let mut list = MonitorList { entries: Vec::new(), ..listed() };
        assert!(list.update(&copy).is_empty(), "the administrator has removed the entry");
    }

    #[test]
    fn an_entry_is_removed_only_when_its_cluster_is_known_to_be_gone() {
        let mut list = listed();
        list.update(&input(&[("a/ceph", "not an address")]));
        list.update(&ListInput { namespaces: vec!["b".into()], ..input(&[]) });
        assert_eq!(list, listed());
        list.update(&input(&[]));
        assert_eq!(list, MonitorList::default());
    }
}
