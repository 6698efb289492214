//! Restores and shrinks in a new cluster, under power cuts, and with their premise true or false. The keys in the stores
//! show whose history has survived.

use std::time::Duration;

use mon_store::{KvStore, MemoryStore};
use mon_types::encode::Encode;
use mon_types::kv::{KvRead, Transaction};
use rand::RngExt;
use rand::seq::SliceRandom;
use serde_json::json;

use super::World;
use super::faults::both_directions;
use crate::invariant::Invariants;
use crate::node::name;
use crate::process::{Process, Request};
use crate::register::stored_map;

const TIMEOUT: Duration = Duration::from_secs(60);

impl<P: Process> World<P> {
    pub(super) fn drill_recovery(&mut self) -> Result<(), String> {
        let mut all: Vec<usize> = (0..self.nodes.len()).collect();
        all.shuffle(&mut self.rng);
        self.mark(&all, "backup")?;
        let backup = self.nodes[all[0]].store.clone();
        self.mark(&all, "later")?;
        self.invariants = Invariants::of_several_histories();
        let (minority, majority) = all.split_at(all.len() / 2);
        match self.rng.random_range(0..3) {
            0 => self.restore_twice(&backup, majority, &all),
            1 => self.shrink_after_loss(minority, majority),
            _ => self.shrink_beside_quorum(minority, majority),
        }
    }

    /// The other members return with their stores, and copy the restored one.
    fn restore_twice(
        &mut self,
        backup: &MemoryStore,
        restored: &[usize],
        all: &[usize],
    ) -> Result<(), String> {
        for (lost, key) in [("later", "first"), ("first", "second")] {
            all.iter().for_each(|node| self.stop_process(*node, true));
            let pause = self.random_duration((5_000_000, 120_000_000));
            self.run_for(pause);
            let write =
                mon_core::restore::complete(backup, Transaction::new()).map_err(|halt| halt.to_string())?;
            for node in restored {
                self.nodes[*node].store = backup.clone();
                self.write_offline(*node, write.clone())?;
            }
            self.start_with_power_cut(restored);
            self.mark(restored, key)?;
            self.start_with_power_cut(all);
            self.await_keys(all, key, lost)?;
        }
        Ok(())
    }

    /// A lost member returns, and exits.
    fn shrink_after_loss(&mut self, survivors: &[usize], lost: &[usize]) -> Result<(), String> {
        lost.iter().for_each(|node| self.stop_process(*node, true));
        self.shrink(survivors)?;
        self.start(lost[0]);
        let runs =
            |world: &Self| (!world.nodes[lost[0]].gone).then(|| format!("{} does not exit", name(lost[0])));
        self.wait_for(TIMEOUT, runs).map_or(Ok(()), Err)?;
        self.await_keys(survivors, "later", "none")
    }

    /// The majority was only cut off. Both quorums keep their data, and each finds the other.
    fn shrink_beside_quorum(&mut self, shrunk: &[usize], serving: &[usize]) -> Result<(), String> {
        let links =
            shrunk.iter().flat_map(|one| serving.iter().flat_map(|other| both_directions(*one, *other)));
        let end = self.now + TIMEOUT / 2;
        self.cut(links.collect(), end);
        self.shrink(shrunk)?;
        self.mark(serving, "served")?;
        self.run_for(end.saturating_sub(self.now));
        for side in [serving, shrunk, serving] {
            self.start_with_power_cut(side);
            self.await_keys(serving, "served", "shrunk")?;
            self.await_keys(shrunk, "shrunk", "served")?;
        }
        let unaware = |world: &Self| {
            let knows = |node: &usize| {
                world.nodes[*node].core().is_some_and(|it| it.consensus().second_quorum().count() > 0)
            };
            (!serving.iter().any(knows) || !shrunk.iter().any(knows))
                .then(|| "a quorum is not reported".into())
        };
        self.wait_for(TIMEOUT, unaware).map_or(Ok(()), Err)
    }

    fn shrink(&mut self, survivors: &[usize]) -> Result<(), String> {
        survivors.iter().for_each(|node| self.stop_process(*node, false));
        self.run_for(Duration::from_secs(5));
        let mut map = stored_map(&self.nodes[survivors[0]].store).ok().flatten().ok_or("no monmap")?;
        (0..self.nodes.len())
            .filter(|node| !survivors.contains(node))
            .for_each(|lost| _ = map.remove(&name(lost)));
        map.epoch = map.epoch.next();
        let mut write = Transaction::new();
        write.put("monmap", map.epoch.to_string(), map.to_bytes());
        write.put_u64("monmap", "last_committed", map.epoch.0.into());
        mon_core::request_fence(&mut write);
        survivors.iter().try_for_each(|node| self.write_offline(*node, write.clone()))?;
        self.start_with_power_cut(survivors);
        self.mark(survivors, "shrunk")
    }

    fn write_offline(&self, node: usize, write: Transaction) -> Result<(), String> {
        self.nodes[node].store.apply(&[write], true).map_err(|error| error.to_string())
    }

    /// Starts the monitors, and cuts the power of one while they elect, set the fence or sync.
    fn start_with_power_cut(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|node| self.start(*node));
        let (pause, victim) =
            (self.random_duration((0, 20_000)), nodes[self.rng.random_range(0..nodes.len())]);
        self.run_for(pause);
        self.stop_process(victim, true);
        self.start(victim);
        self.run_for(Duration::from_secs(3));
    }

    /// Sets a config-key in the quorum of these monitors.
    pub(super) fn mark(&mut self, quorum: &[usize], key: &str) -> Result<(), String> {
        let end = self.now + TIMEOUT;
        while let Some(lack) =
            self.wait_for(Duration::from_secs(1), |world| world.lacks_key(quorum, key, "none"))
        {
            if self.now > end {
                return Err(lack);
            }
            self.send_request(
                quorum[0],
                Request::Command(json!({"prefix": "config-key set", "key": key, "val": ""})),
            );
        }
        Ok(())
    }

    fn await_keys(&mut self, quorum: &[usize], kept: &str, lost: &str) -> Result<(), String> {
        self.wait_for(TIMEOUT, |world| world.lacks_key(quorum, kept, lost)).map_or(Ok(()), Err)
    }

    fn lacks_key(&self, quorum: &[usize], kept: &str, lost: &str) -> Option<String> {
        quorum.iter().find_map(|node| {
            let machine = &self.nodes[*node];
            let has = |key| machine.store.read("mon_config_key", key).is_ok_and(|value| value.is_some());
            let serves = machine.core().is_some_and(|core| core.consensus().view().is_some());
            (!serves || !has(kept) || has(lost)).then(|| {
                format!("{} is in no quorum with the key '{kept}' and without '{lost}'", name(*node))
            })
        })
    }
}
