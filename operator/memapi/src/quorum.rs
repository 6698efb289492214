//! A model of the monitors: voters, running processes, the quorum, and the content of each store.
//!
//! While there is a quorum, every step commits a value, and every store records the newest one that it has. So a
//! quorum without the newest value shows data loss: an empty store got the identity of a monitor that has voted.

use std::collections::{BTreeMap, BTreeSet};

use crate::object::Lookup;
use serde_json::Value;

/// The monitors of one cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Quorum {
    pub(crate) fsid: String,
    pub(crate) epoch: u64,
    pub(crate) election: u64,
    /// Names and addresses by rank.
    pub(crate) voters: Vec<(String, String)>,
    pub(crate) learners: BTreeMap<String, String>,
    /// Monitors with a v1 address.
    pub(crate) msgr1: BTreeSet<String>,
    /// The key of client.admin.
    pub(crate) admin_key: Option<String>,
    /// The key of `mon.`, once it was rotated.
    pub(crate) mon_key: Option<String>,
    pub(crate) config_keys: BTreeMap<String, String>,
    /// The blocklisted IP addresses.
    pub(crate) blocklist: BTreeSet<String>,
    /// Backups by file name.
    pub(crate) backups: BTreeMap<String, crate::backups::Backup>,
    pub(crate) ever_voted: BTreeSet<String>,
    /// Request and result of each completed operation, by operation ID.
    pub(crate) done: BTreeMap<String, (String, String)>,
    pub(crate) committed: u64,
    /// Stores by PVC UID.
    pub(crate) disks: BTreeMap<String, Disk>,
    /// Running monitors by pod UID.
    pub(crate) processes: BTreeMap<String, Process>,
    pub(crate) view: Option<View>,
    /// Start of the current election, in simulated milliseconds.
    electing_since: Option<u64>,
    /// Running monitors that are isolated, with the end of the isolation.
    pub(crate) muted: BTreeMap<String, u64>,
}

/// The store on a volume.
#[derive(Debug, Clone, Default)]
pub(crate) struct Disk {
    pub(crate) name: String,
    pub(crate) fsid: String,
    pub(crate) version: u64,
    /// An edit of its monmap that the other remaining stores do not have yet.
    pub(crate) monmap_edit: Option<MonmapEdit>,
    /// Address and monmap epoch of a store that was restored from a backup and has not run yet.
    pub(crate) restored: Option<(String, u64)>,
}

/// An offline edit of the monmap in a store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MonmapEdit {
    /// The members that remain.
    pub(crate) keep: Vec<String>,
    /// Names and new addresses of the members that move.
    pub(crate) moved: Vec<(String, String)>,
}

/// A running monitor.
#[derive(Debug, Clone)]
pub(crate) struct Process {
    pub(crate) name: String,
    pub(crate) claim: String,
    pub(crate) address: String,
    pub(crate) node: String,
    pub(crate) since_ms: u64,
    pub(crate) http_listen: String,
}

/// A quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) leader: String,
    /// Member names, each with the UID of its pod.
    pub(crate) members: BTreeMap<String, String>,
}

/// Result of starting a monitor.
#[derive(Debug)]
pub(crate) enum Started {
    Runs(Vec<String>),
    Exits(u8),
}

/// Placeholder for the pod, PVC and node of a monitor that runs outside Kubernetes.
pub(crate) const EXTERNAL: &str = "external";

/// Duration of an election.
const ELECTION_MS: u64 = 1000;
/// Time that a started monitor needs to catch up.
const CATCH_UP_MS: u64 = 1500;

impl Quorum {
    pub(crate) fn is_voter(&self, name: &str) -> bool {
        self.voters.iter().any(|(voter, _)| voter == name)
    }

    pub(crate) fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    pub(crate) fn in_quorum(&self) -> Vec<String> {
        self.view.iter().flat_map(|view| view.members.keys().cloned()).collect()
    }

    pub(crate) fn is_in_quorum(&self, name: &str, pod: &str) -> bool {
        self.view.as_ref().is_some_and(|view| view.members.get(name).is_some_and(|known| known == pod))
    }

    pub(crate) fn wipe(&mut self, claim: &str) {
        self.disks.remove(claim);
        self.processes.retain(|_, process| process.claim != claim);
    }

    pub(crate) fn forget_disk(&mut self, claim: &str) {
        self.wipe(claim);
    }

    /// Starts a monitor container with this configuration.
    pub(crate) fn start(
        &mut self,
        pod: &str,
        config: &Value,
        claim: &str,
        address: &str,
        node: &str,
        now_ms: u64,
    ) -> Started {
        let option = |name: &str| option(config, name);
        let (name, fsid) = (option("name"), option("fsid"));
        let mut violations = Vec::new();
        if name.is_empty() {
            return Started::Exits(2);
        }
        if !self.disks.contains_key(claim) {
            if option("mon_mkfs_if_empty") != "true" {
                return Started::Exits(20);
            }
            if fsid.is_empty() {
                return Started::Exits(10);
            }
            if self.ever_voted.contains(&name) {
                violations.push(format!("mon.{name} has voted, and was given an empty store"));
            }
            // Without `mon_host` it bootstraps a new cluster, even as a learner.
            if option("mon_host").is_empty() {
                violations.extend(self.bootstrap(&name, &fsid, &option("public_addrv")));
            }
            self.disks
                .insert(claim.into(), Disk { name: name.clone(), fsid: fsid.clone(), ..Disk::default() });
        }
        violations.extend(self.start_restored(claim));
        let disk = &self.disks[claim];
        if disk.fsid != fsid {
            return Started::Exits(23);
        }
        if disk.name != name {
            violations.push(format!("mon.{name} was started on the store of mon.{}", disk.name));
        }
        if disk.monmap_edit.is_some() {
            violations.push(format!("mon.{name} started with an edited monmap before all others had it"));
        }
        let process = Process {
            name,
            claim: claim.into(),
            address: address.into(),
            node: node.into(),
            since_ms: now_ms,
            http_listen: option("mon_http_listen"),
        };
        self.processes.insert(pod.into(), process);
        Started::Runs(violations)
    }

    /// Records whether the addresses of a monitor include a v1 address.
    pub(crate) fn record_msgr1(&mut self, name: &str, addrs: &str) {
        match addrs.contains("v1:") {
            true => self.msgr1.insert(name.into()),
            false => self.msgr1.remove(name),
        };
    }

    fn bootstrap(&mut self, name: &str, fsid: &str, address: &str) -> Vec<String> {
        if !self.voters.is_empty() {
            return vec![format!("mon.{name} bootstrapped a second cluster beside the first one")];
        }
        self.fsid = fsid.into();
        self.epoch = 1;
        self.record_msgr1(name, address);
        self.voters.push((name.into(), socket(address)));
        self.ever_voted.insert(name.into());
        Vec::new()
    }

    /// Runs `mon shrink-monmap` on a store. Once it has run on all remaining stores, they form the cluster, and
    /// values that only the removed monitors had are lost.
    pub(crate) fn shrink(&mut self, claim: &str, left: MonmapEdit) -> Started {
        let keep = left.keep.clone();
        let is_used = self.processes.values().any(|process| process.claim == claim);
        let Some(disk) = self.disks.get_mut(claim) else { return Started::Exits(20) };
        // The store is locked while a monitor runs on it.
        if is_used || !keep.contains(&disk.name) {
            return Started::Exits(1);
        }
        let is_done = self.voters.len() <= keep.len() && left.moved.iter().all(|it| self.voters.contains(it));
        if is_done {
            return Started::Exits(0);
        }
        disk.monmap_edit = Some(left.clone());
        if self.all_have_edit(&left) {
            self.disks.values_mut().for_each(|disk| disk.monmap_edit = None);
            self.voters.retain(|(name, _)| keep.contains(name));
            for (name, address) in &mut self.voters {
                if let Some((_, moved)) = left.moved.iter().find(|(moved, _)| moved == name) {
                    address.clone_from(moved);
                }
            }
            self.epoch += 1;
            self.view = None;
            let known = self.disks.values().filter(|disk| keep.contains(&disk.name));
            self.committed = known.map(|disk| disk.version).max().unwrap_or(0);
        }
        Started::Exits(0)
    }

    /// Returns whether all remaining members have the same monmap edit.
    fn all_have_edit(&self, left: &MonmapEdit) -> bool {
        let has = |name: &String| {
            self.disks.values().any(|disk| disk.name == *name && disk.monmap_edit.as_ref() == Some(left))
        };
        left.keep.iter().all(has)
    }

    /// Advances the quorum by one step, and returns any data loss.
    pub(crate) fn step(
        &mut self,
        now_ms: u64,
        cut_off: &BTreeSet<String>,
        dead: &BTreeMap<String, u64>,
        misplaced: &BTreeSet<String>,
    ) -> Vec<String> {
        self.muted.retain(|_, until| *until > now_ms);
        let muted = &self.muted;
        let is_reachable = |process: &Process| {
            !cut_off.contains(&process.node)
                && !dead.contains_key(&process.node)
                && !muted.contains_key(&process.name)
                && !misplaced.contains(&process.name)
        };
        let up: BTreeMap<String, (String, Process)> = self
            .processes
            .iter()
            .filter(|(_, process)| {
                is_reachable(process) && self.voters.iter().any(|(name, _)| *name == process.name)
            })
            .map(|(pod, process)| (process.name.clone(), (pod.clone(), process.clone())))
            .collect();
        let mut lost = Vec::new();
        let stays = self.view.as_ref().is_some_and(|view| {
            let left = view
                .members
                .iter()
                .filter(|(name, pod)| up.get(*name).is_some_and(|(there, _)| there == *pod));
            up.contains_key(&view.leader) && left.count() >= self.majority()
        });
        if !stays {
            self.view = None;
            if up.len() < self.majority() || self.voters.is_empty() {
                self.electing_since = None;
                return lost;
            }
            let since = *self.electing_since.get_or_insert(now_ms);
            if now_ms < since + ELECTION_MS {
                return lost;
            }
            self.electing_since = None;
            lost.extend(self.elect(&up));
        }
        self.advance(&up, now_ms);
        lost
    }

    fn elect(&mut self, up: &BTreeMap<String, (String, Process)>) -> Option<String> {
        let version = |process: &Process| self.disks.get(&process.claim).map_or(0, |disk| disk.version);
        let best = up.values().map(|(_, process)| version(process)).max().unwrap_or(0);
        let lost = (best < self.committed).then(|| {
            let names: Vec<_> = up.keys().cloned().collect();
            format!("a quorum of {} knows {best} of {} committed values", names.join(","), self.committed)
        });
        let leader = self.voters.iter().map(|(name, _)| name).find(|name| up.contains_key(*name)).cloned();
        let members: BTreeMap<_, _> = up.iter().map(|(name, (pod, _))| (name.clone(), pod.clone())).collect();
        self.election += 2;
        self.view = leader.map(|leader| View { leader, members });
        lost
    }

    /// Advances a quorum: returning monitors join, a value is committed, and learners follow.
    fn advance(&mut self, up: &BTreeMap<String, (String, Process)>, now_ms: u64) {
        let Some(view) = &mut self.view else { return };
        let caught_up = |process: &Process| now_ms >= process.since_ms + CATCH_UP_MS;
        let was = view.members.clone();
        view.members = up
            .iter()
            .filter(|(name, (pod, process))| was.get(*name) == Some(pod) || caught_up(process))
            .map(|(name, (pod, _))| (name.clone(), pod.clone()))
            .collect();
        self.committed += 1;
        let members = view.members.clone();
        for (pod, process) in &self.processes {
            let follows = self.learners.contains_key(&process.name) && caught_up(process);
            if (members.values().any(|member| member == pod) || follows)
                && let Some(disk) = self.disks.get_mut(&process.claim)
            {
                disk.version = self.committed;
            }
        }
    }

    /// Returns how many committed values a learner lacks, or `None` if it is not running or is isolated.
    pub(crate) fn learner_lag(&self, name: &str) -> Option<u64> {
        let process = self.processes.values().find(|process| process.name == name)?;
        let disk = self.disks.get(&process.claim)?;
        let lacks = self.committed - disk.version.min(self.committed);
        (self.learners.contains_key(name) && !self.muted.contains_key(name)).then_some(lacks)
    }

    /// Returns whether a monitor lacks at most the newest two values.
    pub(crate) fn has_caught_up(&self, process: &Process) -> bool {
        let version = self.disks.get(&process.claim).map_or(0, |disk| disk.version);
        version + 2 >= self.committed && !self.muted.contains_key(&process.name)
    }

    /// Hands leadership to another quorum member. Returns `false` if there is none.
    pub(crate) fn step_down(&mut self) -> bool {
        let Some(view) = &mut self.view else { return false };
        let next = self
            .voters
            .iter()
            .map(|(name, _)| name)
            .find(|name| **name != view.leader && view.members.contains_key(*name));
        match next.cloned() {
            Some(next) => {
                view.leader = next;
                self.election += 2;
                true
            }
            None => false,
        }
    }
}

/// Normalizes `IP`, `IP:PORT` or `v2:IP:PORT/0` to `IP:PORT`.
pub(crate) fn socket(address: &str) -> String {
    let address = address.trim_matches(['[', ']']).trim_start_matches("v2:");
    let address = address.split(['/', ',']).next().unwrap_or_default();
    if address.contains(':') { address.into() } else { format!("{address}:3300") }
}

/// Reads an option from `mon.yaml`, nested or not.
fn option(config: &Value, name: &str) -> String {
    let short = name.strip_prefix("mon_").unwrap_or(name);
    let pointers = [format!("/{name}"), format!("/mon/{short}")];
    let found = pointers.iter().find_map(|pointer| config.lookup(pointer));
    match found {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    }
}
