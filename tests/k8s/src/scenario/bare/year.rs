//! A year of a small cluster: seeded events, one after the other, under checked writes to RBD and CephFS.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{HEALING_TIMEOUT, NAMESPACE, NODES, disks, events};
use crate::storage::{OutsideWriter, Storage};
use crate::world::World;

/// The state that lasts from one event to the next.
pub(super) struct Year<'a> {
    pub(super) world: &'a World,
    pub(super) storage: &'a Storage,
    /// The path of each node's disk in the chart's values.
    pub(super) disks: Vec<PathBuf>,
    /// Further arguments of `helm`.
    pub(super) settings: Vec<String>,
}

/// What the seed has chosen for one event.
#[derive(Debug, Clone, Copy)]
pub(super) struct Draw {
    pub(super) number: usize,
    pub(super) node: usize,
    /// Whether the fault lasts until its member is due for replacement.
    pub(super) is_long: bool,
    kills_operator: bool,
}

/// Injects a fault, and returns when the nodes are usable again.
type Event = fn(&mut Year<'_>, Draw) -> Result<()>;

const EVENTS: [(&str, Event); 12] = [
    ("reboot", events::reboot),
    ("power cut", events::power_cut),
    ("reinstalled node", events::reinstalled_node),
    ("dead disk", disks::dead_disk),
    ("renamed disk", disks::renamed_disk),
    ("full monitor disk", events::full_monitor_disk),
    ("drain", events::drain),
    ("application fills the nodes", events::full_nodes),
    ("quota", events::quota),
    ("deleted monitor PVC", events::deleted_claim),
    ("dead API connections", events::dead_api_connections),
    ("helm upgrade", events::helm_upgrade),
];

pub(crate) fn year(world: &World) -> Result<()> {
    let storage = Storage::new(&world.kube, NAMESPACE);
    run(world, &storage).map_err(|error| storage.with_diagnostics(&error))
}

fn run(world: &World, storage: &Storage) -> Result<()> {
    NODES.into_iter().try_for_each(|node| world.lab()?.add_system_disk(node))?;
    let mut year = Year { world, storage, disks: super::insert_disks(world)?, settings: Vec::new() };
    year.install()?;
    super::create_storage(storage)?;
    storage.wait_status("HEALTH_OK", |status| status["health"] == "HEALTH_OK")?;
    let doctor = storage.cluster.plugin().arg("doctor").output()?;
    ensure!(doctor.status.success(), "doctor says:\n{}", String::from_utf8_lossy(&doctor.stdout));
    let mut writer = OutsideWriter::start(storage)?;
    for (draw, name, event) in draw_events(world.seed, world.events) {
        println!("    seed {}, {name}: {draw:?}", world.seed);
        let (start, before) = (Instant::now(), storage.cluster.names()?);
        let mut pass = || {
            event(&mut year, draw)?;
            storage.cluster.wait_idle(3, HEALING_TIMEOUT)?;
            storage.wait_status("the storage to be Ready", |it| {
                crate::cluster::condition(it, "Ready")["status"] == "True"
            })?;
            writer.wait_for_writes()?;
            storage.cluster.wait_idle(3, HEALING_TIMEOUT)
        };
        pass().with_context(|| format!("seed {}, event {} ({name})", world.seed, draw.number))?;
        let (before, after) = (before.join(","), storage.cluster.names()?.join(","));
        println!("      healed after {} s; members {before} -> {after}", start.elapsed().as_secs());
    }
    writer.verify()?;
    super::wait_for_one_store_per_node(world)
}

/// Every kind occurs once before any occurs again.
fn draw_events(seed: u64, count: usize) -> Vec<(Draw, &'static str, Event)> {
    let (mut random, mut all) = (ChaCha8Rng::seed_from_u64(seed), Vec::new());
    while all.len() < count {
        let mut kinds = EVENTS;
        kinds.shuffle(&mut random);
        for (name, event) in kinds {
            let (node, is_long) = (random.random_range(1..=NODES.len()), random.random_bool(0.4));
            let draw = Draw { number: all.len() + 1, node, is_long, kills_operator: random.random_bool(0.4) };
            all.push((draw, name, event));
        }
    }
    all.truncate(count);
    all
}

impl Year<'_> {
    pub(super) fn install(&self) -> Result<()> {
        self.world
            .install_with(&[vec![super::values(self.world, &self.disks)?], self.settings.clone()].concat())
    }

    /// Marks the middle of an event, where the active operator may be killed.
    pub(super) fn interrupt(&self, draw: Draw) -> Result<()> {
        if !draw.kills_operator {
            return Ok(());
        }
        // The Lease may still name an operator that has died with its node.
        let mut last = Ok(false);
        let killed = wait::until("an active operator to kill", HEALING_TIMEOUT, || {
            last = self.world.kill_operator();
            Ok(matches!(last, Ok(true)).then_some(()))
        });
        killed.with_context(|| format!("{last:?}"))
    }

    /// Like `interrupt`, once a member is being replaced.
    pub(super) fn interrupt_replacement(&self, draw: Draw, member: &str) -> Result<()> {
        self.storage.cluster.wait_status(
            &format!("the replacement of mon.{member}"),
            HEALING_TIMEOUT,
            |status| {
                [&status["operation"], &status["history"][0]]
                    .iter()
                    .any(|it| it["type"] == "Replace" && it["target"] == member)
                    .then_some(())
            },
        )?;
        self.interrupt(draw)
    }
}
