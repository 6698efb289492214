//! Disks: writes take time and are applied in order. A power cut may lose what was not synced.

use std::time::Duration;

use mon_core::effect::WriteId;
use mon_core::event::{DiskUse, Event};
use mon_store::KvStore;
use mon_types::kv::Transaction;
use rand::RngExt;

use super::faults::Repair;
use super::{SimEvent, World, new_node};
use crate::node::{Node, Write, name};
use crate::process::Process;
use crate::register::stored_map;

impl<P: Process> World<P> {
    pub(super) fn write(&mut self, node: usize, id: WriteId, transaction: Transaction, sync: bool) {
        let latencies = self.plan.latencies;
        let mut took = self.random_duration(if sync { latencies.sync } else { latencies.write });
        if self.now < self.nodes[node].slow_until {
            took *= 50;
        }
        let machine = &mut self.nodes[node];
        let Some(process) = &mut machine.process else { return };
        let at = process.writes.back().map_or(self.now, |last| last.at.max(self.now)).max(machine.hung_until)
            + took;
        process.writes.push_back(Write { at, id, transaction, sync });
        let life = machine.incarnation;
        self.schedule(at, SimEvent::Disk { node, incarnation: life });
    }

    /// Reschedules a disk's pending writes at normal speed, once it is no longer slow.
    pub(super) fn speed_up_disk(&mut self, node: usize) {
        let (sync, write) = (self.plan.latencies.sync, self.plan.latencies.write);
        let Some(process) = &self.nodes[node].process else { return };
        let mut at = self.now;
        let synced: Vec<bool> = process.writes.iter().map(|write| write.sync).collect();
        for (index, synced) in synced.into_iter().enumerate() {
            at += self.random_duration(if synced { sync } else { write });
            let machine = &mut self.nodes[node];
            let life = machine.incarnation;
            if let Some(write) = machine.process.as_mut().and_then(|process| process.writes.get_mut(index)) {
                write.at = write.at.min(at);
                at = write.at;
            }
            self.schedule(at, SimEvent::Disk { node, incarnation: life });
        }
    }

    /// Completes the writes that are due.
    pub(super) fn disk_done(&mut self, node: usize, life: u64) {
        loop {
            let machine = &mut self.nodes[node];
            if machine.incarnation != life || machine.paused {
                return;
            }
            let now = self.now;
            let Some(process) = &mut machine.process else { return };
            let Some(write) = process.writes.pop_front_if(|write| write.at <= now) else { return };
            if std::mem::take(&mut machine.write_fails) {
                // It is unknown what reached the disk, so the process must exit at once.
                self.trace.line(self.now, || format!("{} cannot write", name(node)));
                process.writes.push_front(write);
                self.stop_process(node, false);
                return;
            }
            self.apply(node, &write);
            self.feed(node, Event::Persisted(write.id));
        }
    }

    /// Delays further writes of a disk. Returns whether a process uses it.
    pub(super) fn hang_disk(&mut self, node: usize, until: Duration) -> bool {
        self.nodes[node].hung_until = until;
        self.nodes[node].process.is_some()
    }

    /// Makes a disk nearly full. Returns whether a live process was notified.
    pub(super) fn fill_disk(&mut self, node: usize, until: Duration) -> bool {
        self.nodes[node].full = true;
        self.schedule(until, SimEvent::Repair(Repair::MakeRoom(node)));
        let live = self.nodes[node].is_live();
        self.measure_disk(node);
        live
    }

    pub(super) fn free_disk(&mut self, node: usize) {
        if std::mem::take(&mut self.nodes[node].full) {
            self.measure_disk(node);
        }
    }

    /// Reports the disk usage to a process.
    pub(super) fn measure_disk(&mut self, node: usize) {
        let bytes_available = if self.nodes[node].full { 10 } else { 900 };
        self.feed(node, Event::Disk(DiskUse { bytes_total: 1_000, bytes_available, bytes_store: 10 }));
    }

    /// Replaces a monitor's disk with an empty one under the same name, which is unsafe.
    pub(super) fn wipe_in_place(&mut self, node: usize) {
        let Ok(Some(map)) = stored_map(&self.nodes[node].store) else { return };
        let fresh: Node<P> = new_node(node, &self.plan, &map, &mut self.rng);
        self.nodes[node].store = fresh.store;
        self.check(|invariants, nodes| invariants.replaced(nodes, node));
    }

    fn apply(&mut self, node: usize, write: &Write) {
        let applied = self.nodes[node].store.apply(std::slice::from_ref(&write.transaction), write.sync);
        if let Err(error) = applied {
            return self.violate("disk", format!("unexpected error from a simulated disk: {error}"));
        }
        self.check(|invariants, nodes| invariants.wrote(nodes, node, &write.transaction, write.sync));
    }

    /// Kills a process. A few of its pending writes may still reach the disk; without power, only the first few
    /// unsynced ones remain.
    pub(super) fn stop_process(&mut self, node: usize, power_cut: bool) {
        let machine = &mut self.nodes[node];
        machine.incarnation += 1;
        machine.paused = false;
        let Some(mut process) = machine.process.take() else { return };
        let through = self.rng.random_range(0..=process.writes.len());
        for write in process.writes.drain(..through) {
            self.apply(node, &write);
        }
        if power_cut {
            let kept = self.rng.random_range(0..=self.nodes[node].store.unsynced_batches());
            self.nodes[node].store.crash_keeping(kept);
        }
        self.check(|invariants, nodes| invariants.exited(nodes, node, power_cut));
        self.process_gone(node, power_cut);
    }
}
