//! Drills that need a cluster of their own. They follow some runs of the whole monitor, and share their trace.

use mon_types::monmap::ElectionStrategy;

use super::World;
use crate::plan::{Latencies, Plan};
use crate::process::Process;

impl<P: Process> World<P> {
    /// Runs the drill that the seed selects, if any.
    pub fn drill_second_cluster(&mut self) {
        let (seed, is_stretched) = (self.plan.seed, self.plan.seed % 16 == 4);
        if !P::SERVICES || self.plan.daemons || self.violation.is_some() || !(is_stretched || seed % 8 == 2) {
            return;
        }
        let plan = Plan {
            voters: if is_stretched || self.plan.voters > 4 { 5 } else { 3 },
            strategy: if is_stretched { ElectionStrategy::Connectivity } else { self.plan.strategy },
            config: Default::default(),
            latencies: Latencies::FAST,
            spares: 0,
            clients: 0,
            users: 0,
            faults_max: 0,
            ..self.plan.clone()
        };
        let mut world = Self::new(plan, false);
        // A recovery needs clocks that are about right. The monitors start again with them.
        for node in 0..world.nodes.len() {
            world.stop_process(node, false);
            world.nodes[node].clock.wall_ms = 0;
        }
        (0..world.nodes.len()).for_each(|node| world.start(node));
        self.trace.line(self.now, || "DRILL in a second cluster".into());
        std::mem::swap(&mut self.trace, &mut world.trace);
        let result = if is_stretched { world.drill_stretch() } else { world.drill_recovery() };
        if let Err(what) = result {
            world.violate(if is_stretched { "stretch mode" } else { "recovery" }, what);
        }
        (self.trace, self.violation) = (world.trace, world.violation);
    }
}
