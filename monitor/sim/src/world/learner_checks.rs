//! The last command checks: a new learner follows the leader, but may not be promoted yet.

use std::time::Duration;

use serde_json::json;

use super::command_checks::{EBUSY, EINVAL, Expect};
use super::{World, new_node};
use crate::node::{addrs, name};
use crate::process::Process;

/// How many machines have an address.
const MACHINES_MAX: usize = 20;
/// Time limit for the learner's store sync.
const SYNC_TIMEOUT: Duration = Duration::from_secs(20);
/// More versions than a learner may lack to be promoted.
const LAG_VERSIONS: u32 = 12;

impl<P: Process> World<P> {
    /// Checks that a lagging learner cannot replace a voter, and that no learner can replace the only voter.
    pub(super) fn check_new_learner(&mut self) {
        let Some(leader) = self.leader() else { return };
        let Some(map) = self.nodes[leader].core().map(|core| core.consensus().monmap().clone()) else {
            return;
        };
        let new = self.nodes.len();
        // With several voters only some runs do this, as it takes as long as all the rest.
        if new >= MACHINES_MAX || map.size() > 1 && !self.plan.seed.is_multiple_of(4) {
            return;
        }
        let mut machine = new_node(new, &self.plan, &map, &mut self.rng);
        machine.learner = true;
        self.nodes.push(machine);
        let add = json!({"prefix": "mon learner add", "name": name(new), "addr": addrs(new).to_string()});
        self.check_command(leader, add, &Expect::Success);
        self.start(new);
        let lacks = |world: &Self| (!world.follows(leader, new)).then(String::new);
        if self.wait_for(SYNC_TIMEOUT, lacks).is_some() {
            return self.violate("commands", format!("{} does not follow after {SYNC_TIMEOUT:?}", name(new)));
        }
        let replace = json!({"prefix": "mon replace", "voter": map.ranks[0], "learner": name(new)});
        if map.size() == 1 {
            self.check_command(leader, replace, &Expect::Error(EINVAL));
        } else {
            self.pause(new, self.now + SYNC_TIMEOUT);
            for number in 0..LAG_VERSIONS {
                let set = json!({"prefix": "config-key set", "key": "exam/late", "val": number.to_string()});
                self.check_command(leader, set, &Expect::Success);
            }
            self.check_command(leader, replace, &Expect::Error(EBUSY));
        }
        self.check_command(leader, json!({"prefix": "mon learner rm", "name": name(new)}), &Expect::Success);
        self.stop_process(new, false);
        self.nodes[new].gone = true;
    }

    /// Whether a learner has everything that its leader has, and the leader knows that.
    fn follows(&self, leader: usize, learner: usize) -> bool {
        let Some(consensus) = self.nodes[leader].core().map(P::consensus) else { return false };
        let (last, name) = (consensus.last_committed(), name(learner));
        consensus.following_learners().any(|(who, has)| who == name && has == last)
    }
}
