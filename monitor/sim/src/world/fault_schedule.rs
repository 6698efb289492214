//! Decides when the faults of a run strike.

use std::time::Duration;

use super::faults::Repair;
use super::{SimEvent, World};
use crate::fault::{Class, Fault};
use crate::process::Process;

/// How long a fault waits for a full, idle quorum, and how often it checks for one.
const PRECONDITION_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

impl<P: Process> World<P> {
    /// Schedules the next fault.
    pub(super) fn draw_fault(&mut self, number: u64) {
        if number < self.plan.faults_max
            && let Some(fault) = self.plan.fault_mix.draw(self.plan.seed, number)
        {
            self.schedule(self.now + fault.gap, SimEvent::Fault(Box::new(fault)));
        }
    }

    pub(super) fn handle_fault(&mut self, fault: Fault) {
        if self.faults_ended {
            return;
        }
        self.draw_fault(fault.number + 1);
        self.faults_drawn = fault.number + 1;
        if !self.plan.skipped.contains(&fault.number) {
            self.try_fault(fault, self.now + PRECONDITION_TIMEOUT);
        }
    }

    /// Injects a fault. One whose precondition seldom holds is tried again up to `until`.
    pub(super) fn try_fault(&mut self, fault: Fault, until: Duration) {
        if self.faults_ended {
            return;
        }
        let (class, number, length) = (fault.class, fault.number, fault.length);
        if self.inject(fault.clone()) {
            *self.faults.entry(class).or_default() += 1;
            self.trace.mix(number);
            self.trace.line(self.now, || format!("FAULT {number} {class:?} for {length:?}"));
        } else if matches!(class, Class::MutedLeader | Class::DiskLost) && self.now < until {
            self.schedule(self.now + RETRY_INTERVAL, SimEvent::Repair(Repair::Retry(fault.into(), until)));
        }
    }
}
