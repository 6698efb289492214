//! Invariants, checked after every event. Each has its own module.
//!
//! | property | where Ceph or the literature states it | module |
//! |---|---|---|
//! | a version has one value, on every monitor | Paxos.h: the log is a sequence of agreed values | [`agreement`] |
//! | committed versions have no gap, and never decrease except by a sync | Paxos.h: storage layout | [`no_gaps`] |
//! | promises and election epochs on disk never decrease | Paxos.h `accepted_pn`; ElectionLogic.h `epoch` | [`promises`] |
//! | under one number only one value is proposed | Paxos made simple, P2 | [`ballots`] |
//! | what is committed is on the disks of a majority of the map before it, accepted under the number of its leader | Paxos made simple, P2c | [`majority`] |
//! | an epoch has at most one leader, and its quorum is a majority | ElectionLogic.h: epoch parity | [`leaders`] |
//! | nothing that depends on a write is sent before it is durable | Paxos.cc: store before reply | [`durability`] |
//! | a majority has promised before a value is proposed; confirming a heartbeat is a promise | Paxos.cc: collect, begin | [`phase_one`] |
//! | one vote per epoch, and a victory has the votes it claims | ElectionLogic.h | [`votes`] |
//! | a read sees all earlier acknowledged writes, and a store contains the writes it acknowledges | Paxos.h: is_readable; Raft 6.4 | [`fresh_reads`] |
//! | in-memory state is not older than the disk | | [`memory`] |
//! | the states of the consensus form a legal combination | | [`states`] |
//! | stores are equal at equal versions | Monitor.cc: scrub | [`digests`] |
//! | a monitor outside of the monmap has no vote | PaxosService over MonMap ranks | [`learners`] |
//! | a monitor after `quorum exit` has no vote | Elector::stop, Monitor::exited_quorum | [`exits`] |
//! | a removed monitor exits only when the others no longer need it | | [`leavers`] |
//! | as many values are kept as configured, and not many more | Paxos.cc: `paxos_min` | [`trims`] |
//! | a half-synced store does not take part in consensus, a sync keeps accepted values, and no member syncs needlessly | Monitor.cc: `mon_sync/in_sync` | [`syncs`] |
//! | a request is applied once | PaxosService.h: pending is proposed once; MForward `tid` | [`applied_once`] |
//! | a value advances a service by one complete version | PaxosService.h: `encode_pending` | [`service_versions`] |
//! | a change of the monmap keeps enough members, and happens in the expected epoch | Raft, 4.1; MonmapMonitor | [`map_changes`] |
//! | the state of services equals the content of the store | PaxosService.h: `update_from_paxos` | [`decoded`] |
//! | watchers over HTTP get every version once, as it was committed | KVMonitor: `check_sub` | [`watchers`] |
//! | a half-synced store serves no client | Monitor.cc: `STATE_SYNCHRONIZING` | [`served`] |
//! | an epoch of the OSD map has one checksum everywhere | OSDMap.h: `full_crc` | [`osd_checksums`] |
//! | an OSD is marked down only for a cause | `mon_osd_min_down_reporters` | [`osd_downs`] |
//! | a pool is created once, with all of its PGs | `osd_pg_creating` | [`pools`] |
//! | a manager or MDS is blocklisted by the time that it is replaced | `last_failure_osd_epoch` | [`fencing`] |
//! | a rank has one daemon | FSMap: `sanity` | [`ranks`] |
//! | an ANA group has one NVMe-oF gateway, and a failed one is blocklisted | NVMeofGwMap: `validate_gw_map` | [`ana_groups`] |
//!
//! The last twelve apply only to the whole monitor, as do the checks of what each user receives ([`crate::users`]).
//!
//! [`crate::history`] checks the replies to clients, and [`crate::World::heal_and_check`] checks that a cluster
//! recovers.

pub mod agreement;
pub mod ana_groups;
pub mod applied_once;
pub mod ballots;
pub mod committed_log;
pub mod daemon_maps;
pub mod decoded;
pub mod digests;
mod disks;
pub mod durability;
pub mod exits;
pub mod fencing;
pub mod fresh_reads;
pub mod leaders;
pub mod learners;
pub mod leavers;
pub mod majority;
pub mod map_changes;
pub mod memory;
pub mod no_gaps;
pub mod osd_checksums;
pub mod osd_downs;
pub mod phase_one;
pub mod pools;
pub mod promises;
pub mod ranks;
pub mod served;
pub mod service_versions;
pub mod states;
pub mod syncs;
pub mod trims;
pub mod votes;
pub mod watchers;

use std::fmt;

use mon_core::config::Config;
use mon_core::consensus::Consensus;
use mon_core::effect::KvChange;
use mon_core::event::ClientInfo;
use mon_core::operations::Operations;
use mon_store::MemoryStore;
use mon_types::kv::Transaction;
use mon_types::message::{Envelope, Message};

use crate::node::Node;
use crate::process::{Process, Request};
use committed_log::{CommittedLog, CommittedValue};
pub use disks::{Disk, Disks, Facts};

/// A violated invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub invariant: &'static str,
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.what)
    }
}

/// The machine that an event belongs to.
#[derive(Debug)]
pub struct Subject<'a> {
    pub node: usize,
    /// The consensus, while the process runs.
    pub consensus: Option<&'a Consensus>,
    /// The services, if there are any.
    pub services: Option<&'a Operations>,
    /// Its disk as its process sees it.
    pub store: &'a MemoryStore,
    /// The facts on all disks.
    pub disks: &'a Disks,
}

impl Subject<'_> {
    /// The subject's own disk.
    #[must_use]
    pub fn disk(&self) -> Disk {
        self.disks.of(self.node)
    }
}

/// Result of a check. The error describes the violation.
pub type CheckResult = Result<(), String>;

/// An invariant. Each method is a hook for one kind of event, and may check the invariant then.
pub trait Invariant: fmt::Debug {
    /// Returns the invariant's name in reports.
    fn name(&self) -> &'static str;

    /// Called when a process has started.
    fn started(&mut self, _at: &Subject<'_>) -> CheckResult {
        Ok(())
    }

    /// Called when a write has reached the store. `before` is the disk's previous state.
    fn wrote(&mut self, _at: &Subject<'_>, _before: &Disk) -> CheckResult {
        Ok(())
    }

    /// Called when a process sends a message to a peer.
    fn sent(&mut self, _at: &Subject<'_>, _message: &Envelope) -> CheckResult {
        Ok(())
    }

    /// Called when a process sends a reply to a client.
    fn replied(&mut self, _at: &Subject<'_>, _message: &Envelope) -> CheckResult {
        Ok(())
    }

    /// Called when a value is committed. `committed` contains all earlier values.
    fn chosen(&mut self, _committed: &CommittedLog, _chosen: &CommittedValue) -> CheckResult {
        Ok(())
    }

    /// Like `sent`, with the receiver.
    fn sent_to(&mut self, _at: &Subject<'_>, _to: usize, _message: &Envelope) -> CheckResult {
        Ok(())
    }

    /// Called when a process notifies its own watchers of changed keys.
    fn notified_watchers(
        &mut self,
        _at: &Subject<'_>,
        _committed: &CommittedLog,
        _changes: &[KvChange],
    ) -> CheckResult {
        Ok(())
    }

    /// Called when a daemon sends a message, which may arrive at any later time.
    fn daemon_sent(&mut self, _daemon: &ClientInfo, _message: &Message) {}

    /// Called when an OSD's host stops answering.
    fn host_went_silent(&mut self, _osd: mon_osdmap::OsdId) {}

    /// Called when a request reaches a process.
    fn requested(&mut self, _at: &Subject<'_>, _id: u64, _request: &Request) {}

    /// Called when a process replies to a request. `code` is 0 for success.
    fn answered(&mut self, _at: &Subject<'_>, _id: u64, _code: i32) -> CheckResult {
        Ok(())
    }

    /// Called after a process has handled an event.
    fn after_event(&mut self, _at: &Subject<'_>) -> CheckResult {
        Ok(())
    }

    /// Called when a removed monitor exits before its linger timeout.
    fn left_early(&mut self, _at: &Subject<'_>) -> CheckResult {
        Ok(())
    }

    /// Called when a machine gets a new disk.
    fn replaced(&mut self, _node: usize) {}

    /// Called when a process has exited. `before` is the disk's state until then.
    fn exited(&mut self, _at: &Subject<'_>, _before: &Disk) -> CheckResult {
        Ok(())
    }
}

/// All invariants, with the state that they share.
#[derive(Debug)]
pub struct Invariants {
    list: Vec<Box<dyn Invariant>>,
    disks: Disks,
    committed: CommittedLog,
    /// Whether all stores continue one Paxos log.
    has_one_history: bool,
}

impl Invariants {
    /// Creates the invariants that apply: those for services only if there are services, and without those that do
    /// not hold in a quorum with a ceph-mon.
    #[must_use]
    pub fn all(services: bool, config: &Config) -> Self {
        let ceph_mon_rule = config.ceph_mon_rule;
        let mut list: Vec<Box<dyn Invariant>> = vec![
            Box::<durability::Durability>::default(),
            Box::<promises::Promises>::default(),
            Box::<ballots::Ballots>::default(),
            Box::<phase_one::PhaseOne>::default(),
            Box::<memory::Memory>::default(),
            Box::<agreement::Agreement>::default(),
            Box::<no_gaps::NoGaps>::default(),
            Box::<majority::Majority>::default(),
            Box::<leaders::Leaders>::default(),
            Box::<learners::Learners>::default(),
            Box::<exits::Exits>::default(),
            Box::<leavers::Leavers>::default(),
            Box::<digests::Digests>::default(),
            Box::<states::States>::default(),
            Box::new(trims::Trims::new(config)),
            Box::new(syncs::Syncs::new(config.paxos_max_join_drift)),
        ];
        if services {
            list.extend([
                Box::<applied_once::AppliedOnce>::default() as Box<dyn Invariant>,
                Box::<service_versions::ServiceVersions>::default(),
                Box::<map_changes::MapChanges>::default(),
                Box::<decoded::Decoded>::default(),
                Box::<served::Served>::default(),
                Box::<watchers::Watchers>::default(),
                Box::<osd_checksums::OsdChecksums>::default(),
                Box::<osd_downs::OsdDowns>::default(),
                Box::<pools::Pools>::default(),
                Box::<fencing::Fencing>::default(),
                Box::<ranks::Ranks>::default(),
                Box::<ana_groups::AnaGroups>::default(),
            ]);
        }
        if !services {
            // With services, a peon relays the reply to a write while later commits are not in its store yet.
            list.push(Box::<fresh_reads::FreshReads>::default());
        }
        if !ceph_mon_rule {
            // ceph-mon may ack a better candidate in the same epoch.
            list.push(Box::<votes::Votes>::default());
        }
        if services && !ceph_mon_rule {
            list.push(Box::<applied_once::Twice>::default());
        }
        Self { list, disks: Disks::default(), committed: CommittedLog::default(), has_one_history: true }
    }

    /// Creates the invariants that still hold after a recovery has started another history.
    #[must_use]
    pub fn of_several_histories() -> Self {
        let list: Vec<Box<dyn Invariant>> =
            vec![Box::<states::States>::default(), Box::<served::Served>::default()];
        Self { list, disks: Disks::default(), committed: CommittedLog::default(), has_one_history: false }
    }

    /// Returns everything committed so far. Empty without services.
    #[must_use]
    pub fn committed(&self) -> &CommittedLog {
        &self.committed
    }

    fn each<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        node: usize,
        mut look: impl FnMut(&mut dyn Invariant, &Subject<'_>) -> CheckResult,
    ) -> Result<(), Violation> {
        let consensus = nodes[node].core().map(Process::consensus);
        let services = nodes[node].core().and_then(Process::services);
        let at = Subject { node, consensus, services, store: &nodes[node].store, disks: &self.disks };
        for invariant in &mut self.list {
            if let Err(what) = look(invariant.as_mut(), &at) {
                let what = format!("{}: {what}", crate::node::name(node));
                return Err(Violation { invariant: invariant.name(), what });
            }
        }
        Ok(())
    }

    /// Runs the checks for a process that has started.
    pub fn started<P: Process>(&mut self, nodes: &[Node<P>], node: usize) -> Result<(), Violation> {
        self.disks.reload(node, &nodes[node].store);
        self.each(nodes, node, |invariant, at| invariant.started(at))
    }

    /// Resets the state of a machine that has a new disk.
    pub fn replaced<P: Process>(&mut self, nodes: &[Node<P>], node: usize) -> Result<(), Violation> {
        self.disks.replace(node, &nodes[node].store);
        self.list.iter_mut().for_each(|invariant| invariant.replaced(node));
        Ok(())
    }

    /// Runs the checks for a write that has reached the store.
    pub fn wrote<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        node: usize,
        transaction: &Transaction,
        sync: bool,
    ) -> Result<(), Violation> {
        let before = self.disks.of(node);
        self.disks.wrote(node, &nodes[node].store, transaction, sync);
        self.each(nodes, node, |invariant, at| invariant.wrote(at, &before))?;
        match P::SERVICES && self.has_one_history {
            true => self.read_new_values(nodes, node),
            false => Ok(()),
        }
    }

    /// Reads the values that a write shows to be committed.
    fn read_new_values<P: Process>(&mut self, nodes: &[Node<P>], node: usize) -> Result<(), Violation> {
        let seen = self.disks.of(node).seen;
        if seen.in_sync || seen.last <= self.committed.last {
            return Ok(());
        }
        let values = self
            .committed
            .new_values(&nodes[node].store, seen.last)
            .map_err(|what| Violation { invariant: "committed log", what })?;
        for chosen in values {
            for invariant in &mut self.list {
                invariant
                    .chosen(&self.committed, &chosen)
                    .map_err(|what| Violation { invariant: invariant.name(), what })?;
            }
            self.committed.add(chosen);
        }
        Ok(())
    }

    /// Records a message sent by a daemon.
    pub fn daemon_sent(&mut self, daemon: &ClientInfo, message: &Message) {
        self.list.iter_mut().for_each(|invariant| invariant.daemon_sent(daemon, message));
    }

    /// Records that an OSD's host has stopped answering.
    pub fn host_went_silent(&mut self, osd: mon_osdmap::OsdId) {
        self.list.iter_mut().for_each(|invariant| invariant.host_went_silent(osd));
    }

    /// Runs the checks for a reply to a client.
    pub fn replied<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        node: usize,
        message: &Envelope,
    ) -> Result<(), Violation> {
        self.each(nodes, node, |invariant, at| invariant.replied(at, message))
    }

    /// Runs the checks for a message to a peer.
    pub fn sent<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        (node, to): (usize, usize),
        message: &Envelope,
    ) -> Result<(), Violation> {
        self.each(nodes, node, |invariant, at| {
            invariant.sent(at, message)?;
            invariant.sent_to(at, to, message)
        })
    }

    /// Runs the checks for changed keys that a process reports to its watchers.
    pub fn notified_watchers<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        node: usize,
        changes: &[KvChange],
    ) -> Result<(), Violation> {
        let committed = std::mem::take(&mut self.committed);
        let found =
            self.each(nodes, node, |invariant, at| invariant.notified_watchers(at, &committed, changes));
        self.committed = committed;
        found
    }

    /// Records a request that has reached a process.
    pub fn requested<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        node: usize,
        id: u64,
        request: &Request,
    ) -> Result<(), Violation> {
        self.each(nodes, node, |invariant, at| {
            invariant.requested(at, id, request);
            Ok(())
        })
    }

    /// Runs the checks for the reply to a request.
    pub fn answered<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        node: usize,
        id: u64,
        code: i32,
    ) -> Result<(), Violation> {
        self.each(nodes, node, |invariant, at| invariant.answered(at, id, code))
    }

    /// Runs the checks after a process has handled an event.
    pub fn after_event<P: Process>(&mut self, nodes: &[Node<P>], node: usize) -> Result<(), Violation> {
        self.each(nodes, node, |invariant, at| invariant.after_event(at))
    }

    /// Runs the checks for a removed monitor that exits before its linger timeout.
    pub fn left_early<P: Process>(&mut self, nodes: &[Node<P>], node: usize) -> Result<(), Violation> {
        self.each(nodes, node, |invariant, at| invariant.left_early(at))
    }

    /// Runs the checks for a process that has exited, possibly by a power loss.
    pub fn exited<P: Process>(
        &mut self,
        nodes: &[Node<P>],
        node: usize,
        power_cut: bool,
    ) -> Result<(), Violation> {
        let before = self.disks.of(node);
        if power_cut {
            self.disks.reload(node, &nodes[node].store);
        }
        self.each(nodes, node, |invariant, at| invariant.exited(at, &before))
    }
}
