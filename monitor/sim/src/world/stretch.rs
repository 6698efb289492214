//! Stretch mode in a new cluster of five monitors: a site or the tiebreaker fails, or the sites lose each other.

use std::time::Duration;

use rand::RngExt;
use serde_json::{Value, json};

use super::World;
use super::faults::both_directions;
use crate::node::name;
use crate::process::{Process, Request};

const SITES: [[usize; 2]; 2] = [[0, 1], [2, 3]];
const TIEBREAKER: usize = 4;
const ALL: [usize; 5] = [0, 1, 2, 3, TIEBREAKER];
/// How long a fault lasts. One site must serve well before its end.
const FAULT: Duration = Duration::from_secs(40);

impl<P: Process> World<P> {
    pub(super) fn drill_stretch(&mut self) -> Result<(), String> {
        self.enter_stretch_mode()?;
        let lost = self.rng.random_range(0..2);
        let (site, other, end) = (SITES[lost], SITES[1 - lost], self.now + FAULT);
        let links = |others: &[usize]| {
            others
                .iter()
                .flat_map(|other| site.iter().flat_map(|one| both_directions(*one, *other)))
                .collect()
        };
        match self.rng.random_range(0..4) {
            0 => site.iter().for_each(|node| _ = self.kill_until(*node, true, end)),
            1 => _ = self.kill_until(TIEBREAKER, true, end),
            2 => _ = self.cut(links(&[other[0], other[1], TIEBREAKER]), end),
            _ => _ = self.cut(links(&other), end),
        }
        self.run_for(FAULT / 2);
        let leader = self.leader().filter(|leader| *leader != TIEBREAKER).ok_or("no data site leads")?;
        self.mark(&SITES[leader / 2], "during")?;
        if self.now >= end {
            return Err("no site took a write during the fault".into());
        }
        self.run_for(end - self.now);
        self.mark(&ALL, "after")
    }

    fn enter_stretch_mode(&mut self) -> Result<(), String> {
        let site = |index: usize| format!("datacenter=dc{}", index / 2);
        let mut commands: Vec<Value> = ALL
            .map(|node| json!({"prefix": "mon set_location", "name": name(node), "args": [site(node)]}))
            .into();
        for osd in 0..4 {
            let place = [format!("host=h{osd}"), site(osd), "root=default".into()];
            commands.push(json!({"prefix": "osd create"}));
            commands.push(json!({"prefix": "osd crush add", "id": osd, "weight": 1.0, "args": place}));
        }
        commands.push(json!({
            "prefix": "mon enable_stretch_mode", "tiebreaker_mon": name(TIEBREAKER), "new_crush_rule": "replicated_rule",
            "dividing_bucket": "datacenter",
        }));
        self.mark(&ALL, "before")?;
        for command in commands {
            self.send_request(0, Request::Command(command));
            self.run_for(Duration::from_millis(500));
        }
        let lack = |world: &Self| {
            let is_on = world.nodes[0].core().is_some_and(|core| core.consensus().monmap().stretch_mode);
            world.lacks_quorum().or_else(|| (!is_on).then(|| "stretch mode is off".into()))
        };
        self.wait_for(FAULT, lack).map_or(Ok(()), Err)
    }
}
