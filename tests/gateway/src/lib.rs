//! A simulated NVMe-oF gateway, as the monitors see it. Debian has no real one.
//!
//! It follows the source of Ceph's `NVMeofGwMonitorClient`, and does no I/O: the caller sends its beacons and passes it the
//! maps.

use mon_types::id::MapEpoch;
use mon_types::message::nvmeof::{AnaState, Entry};
use mon_types::message::{MNVMeofGwBeacon, MNVMeofGwMap};
use mon_types::nvmeof::{Availability, Change, GroupKey, Listener, Namespace, Subsystem};

/// The subscription of a gateway. It starts at version 0 in every session.
pub const TOPIC: &str = "NVMeofGw";

/// One process of a gateway.
#[derive(Debug, Clone)]
pub struct Gateway {
    /// What it exports once it has its entry of the map.
    pub subsystems: Vec<Subsystem>,
    /// The last beacon, with all its subsystems.
    sent: MNVMeofGwBeacon,
    entry: Option<Entry>,
}

/// Why a gateway aborts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Abort {
    /// The monitors have failed or deleted it.
    EntryRemoved,
    /// A monitor sent an older map after a newer one.
    EpochFell,
}

/// Returns the group of the simulated gateways.
#[must_use]
pub fn group() -> GroupKey {
    GroupKey { pool: "nvme".into(), name: "g".into() }
}

/// Returns a subsystem with a listener, and a namespace in each of these ANA groups. `client` is the address of the RADOS
/// client.
#[must_use]
pub fn subsystem(nqn: &str, ana_numbers: impl IntoIterator<Item = u32>, client: &str) -> Subsystem {
    let listener = Listener { family: "ipv4".into(), address: "192.0.2.1".into(), port: "4420".into() };
    let namespace = |ana_number| Namespace { ana_number, client: client.into() };
    let namespaces = ana_numbers.into_iter().map(namespace).collect();
    Subsystem { nqn: nqn.into(), listeners: vec![listener], namespaces, change: Change::Added }
}

impl Gateway {
    /// Starts a process. With `sends_diffs`, its beacons are of version 2.
    #[must_use]
    pub fn new(id: &str, subsystems: Vec<Subsystem>, sends_diffs: bool) -> Self {
        let sequence = sends_diffs.then_some(u64::MAX);
        let sent = MNVMeofGwBeacon { id: id.into(), group: group(), sequence, ..Default::default() };
        Self { subsystems, sent, entry: None }
    }

    /// Returns the next beacon.
    pub fn beacon(&mut self) -> MNVMeofGwBeacon {
        let (availability, all) = match self.entry {
            Some(_) => (Availability::Available, self.subsystems.clone()),
            None => (Availability::Created, Vec::new()),
        };
        let before = std::mem::replace(&mut self.sent.subsystems, all);
        self.sent.availability = availability;
        self.sent.sequence = self.sent.sequence.map(|last| last.wrapping_add(1));
        let mut beacon = self.sent.clone();
        if beacon.sequence.is_some() {
            beacon.subsystems = diff(&before, &beacon.subsystems);
        }
        beacon
    }

    /// Handles an update, or the reply to a beacon.
    ///
    /// # Errors
    /// If the real gateway would abort.
    pub fn handle_map(&mut self, map: &MNVMeofGwMap) -> Result<(), Abort> {
        self.sent.group_epoch = map.epoch;
        let Some(entry) = map.groups.get(&self.sent.group).and_then(|entries| entries.0.get(&self.sent.id))
        else {
            return self.entry.as_ref().map_or(Ok(()), |_| Err(Abort::EntryRemoved));
        };
        if entry.has_gap {
            self.sent.sequence = self.sent.sequence.map(|_| entry.sequence);
            self.sent.subsystems.clear();
            return Ok(());
        }
        if self.entry.as_ref().is_some_and(|known| entry.epoch < known.epoch) {
            return Err(Abort::EpochFell);
        }
        let known = self.optimized();
        let new = optimized(entry).filter(|(number, _)| !known.contains(number));
        self.sent.osd_epoch = new.map(|(_, osd_epoch)| osd_epoch).fold(self.sent.osd_epoch, MapEpoch::max);
        self.entry = Some(entry.clone());
        Ok(())
    }

    /// Returns the numbers of the ANA groups that it serves.
    #[must_use]
    pub fn optimized(&self) -> Vec<u32> {
        self.entry.iter().flat_map(optimized).map(|(number, _)| number).collect()
    }

    /// Returns whether it serves its own ANA group and no other.
    #[must_use]
    pub fn serves_only_its_own(&self) -> bool {
        self.entry.as_ref().is_some_and(|entry| self.optimized() == [entry.own.number()])
    }

    /// Returns its last entry of the map.
    #[must_use]
    pub fn entry(&self) -> Option<&Entry> {
        self.entry.as_ref()
    }
}

/// Returns the ANA groups that an entry tells its gateway to serve, each with the OSD map epoch to wait for.
fn optimized(entry: &Entry) -> impl Iterator<Item = (u32, MapEpoch)> {
    let states = entry.subsystems.values().take(1).flat_map(|states| (1..).zip(&states.0));
    states
        .filter(|(_, state)| state.access == AnaState::OPTIMIZED)
        .map(|(number, state)| (number, state.osd_epoch))
}

fn diff(before: &[Subsystem], after: &[Subsystem]) -> Vec<Subsystem> {
    let has = |all: &[Subsystem], subsystem: &Subsystem| all.iter().any(|other| other.nqn == subsystem.nqn);
    let changed = after.iter().filter(|new| !before.contains(new));
    let changed = changed.map(|new| (new, if has(before, new) { Change::Changed } else { Change::Added }));
    let deleted = before.iter().filter(|old| !has(after, old)).map(|old| (old, Change::Deleted));
    changed.chain(deleted).map(|(subsystem, change)| Subsystem { change, ..subsystem.clone() }).collect()
}
