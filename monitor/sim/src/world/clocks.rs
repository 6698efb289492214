//! Wall clocks that jump by 8 hours: a blocklist entry of one hour outlasts a brief jump, and expires after a lasting
//! jump of all clocks.

use std::time::Duration;

use serde_json::json;

use super::World;
use crate::process::{Process, Request};

const JUMP_MS: i64 = 8 * 3_600_000;
const HOLD: Duration = Duration::from_secs(15);
/// Shorter than the hold, and longer than two ticks.
const BRIEF: Duration = Duration::from_secs(11);
const CLIENT: &str = "192.0.2.99:0/1";

impl<P: Process> World<P> {
    pub(super) fn drill_clocks(&mut self) {
        let all = 0..self.nodes.len();
        self.set_clocks(all.clone(), 0);
        let hold = HOLD.as_secs().to_string();
        self.order(
            json!({"prefix": "config set", "who": "mon", "name": "mon_clock_jump_hold", "value": hold}),
        );
        self.run_for(HOLD + BRIEF);
        self.order(
            json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": CLIENT, "expire": 3600.0}),
        );
        self.run_for(Duration::from_secs(2));
        let Some(leader) = self.leader().filter(|_| self.lacks_quorum().is_none() && self.is_blocklisted())
        else {
            return;
        };
        let consensus = self.nodes[leader].core().map(|core| core.consensus());
        let view = consensus.and_then(|it| it.view());
        // The other members must be a majority, or nobody can tell whose clock is wrong.
        let majority = consensus.map_or(usize::MAX, |it| it.monmap().majority());
        let can_step_down = view.is_some_and(|view| view.all_moncluster && view.members.len() > majority);
        let epoch = view.map(|view| view.epoch);

        for jumping in [leader..leader + 1, all.clone()] {
            self.set_clocks(jumping.clone(), JUMP_MS);
            self.run_for(BRIEF);
            if !self.is_blocklisted() {
                return self.violate(
                    "clock jump",
                    format!("a jump of the clocks {jumping:?} has emptied the blocklist"),
                );
            }
            if can_step_down && self.nodes[leader].core().map(|core| core.consensus().epoch()) == epoch {
                return self.violate("clock jump", "the leader has not stepped down".into());
            }
            self.set_clocks(jumping, 0);
            self.run_for(Duration::from_secs(3));
        }
        self.set_clocks(all, JUMP_MS);
        let remains =
            |world: &Self| world.is_blocklisted().then(|| "a correction of all clocks is ignored".into());
        if let Some(what) = self.wait_for(HOLD + BRIEF, remains) {
            self.violate("clock jump", what);
        }
    }

    fn set_clocks(&mut self, nodes: std::ops::Range<usize>, error_ms: i64) {
        self.nodes[nodes].iter_mut().for_each(|node| node.clock.wall_ms = error_ms);
    }

    fn order(&mut self, command: serde_json::Value) {
        if let Some(leader) = self.leader() {
            self.send_request(leader, Request::Command(command));
        }
    }

    fn is_blocklisted(&self) -> bool {
        self.osdmap()
            .zip(CLIENT.parse().ok())
            .is_some_and(|(map, addr)| map.blocklisted_until(&addr).is_some())
    }
}
