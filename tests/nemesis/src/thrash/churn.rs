//! Commands that age a new store, and that keep every Paxos service changing during the faults.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use moncluster_wait as wait;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha12Rng;
use serde_json::{Value, json};

use crate::admin::Admin;
use crate::cluster::Cluster;
use crate::daemons::{FILE_SYSTEM, OSDS};

/// The numbers of cephx keys, config keys and OSD map epochs of an aged store.
const AGED_KEYS: usize = 2000;
pub(super) const AGED_EPOCHS: u64 = 1000;
const INTERVAL: Duration = Duration::from_millis(600);
/// One in this many commands moves data.
const MOVE_RATE: u32 = 12;
/// A command that was rejected this often, and never accepted, is wrong.
const REJECTIONS_MAX: u32 = 8;

/// Fills the store of a new cluster with thousands of keys and epochs.
pub(super) fn age(admin: &Admin) -> Result<()> {
    let keys = (0..AGED_KEYS).flat_map(|number| {
        [
            json!({"prefix": "auth get-or-create", "entity": format!("client.aged{number}"), "caps": ["mon", "allow r"]}),
            json!({"prefix": "config-key set", "key": format!("aged/{number}"), "val": "x".repeat(200)}),
        ]
    });
    admin.run_all(keys, 32)?;
    let change =
        |epoch| json!({"prefix": "osd set-nearfull-ratio", "ratio": 0.85 - (epoch % 2) as f64 / 100.0});
    admin.run_all((0..AGED_EPOCHS).map(change), 1)
}

/// Sends random commands. The monitors may reject or lose them.
#[derive(Debug)]
pub(super) struct Churn {
    admin: Admin,
    pools: &'static [&'static str],
    stretch: bool,
    rng: ChaCha12Rng,
    /// How often each command was accepted, and rejected.
    counts: BTreeMap<String, (u32, u32)>,
}

impl Churn {
    pub(super) fn new(cluster: &Cluster, rng: ChaCha12Rng) -> Self {
        let (admin, pools) = (cluster.admin.clone(), cluster.rados_pools());
        Self { admin, pools, stretch: cluster.stretch, rng, counts: BTreeMap::new() }
    }

    /// Sends one command.
    pub(super) fn step(&mut self) -> Result<()> {
        wait::hold(INTERVAL);
        let commands = if self.rng.random_ratio(1, MOVE_RATE) { self.moves() } else { self.changes() };
        let Some(command) = commands.choose(&mut self.rng) else { return Ok(()) };
        let reply = self.admin.attempt(command, &Bytes::new());
        // If ceph-mon creates a pool in degraded stretch mode, its PGs become inactive when the site has recovered.
        if self.stretch && command["prefix"] == "osd pool create" {
            self.admin.run(&remove_brief_pool())?;
        }
        let Some(reply) = reply else { return Ok(()) };
        let (accepted, rejected) = self.counts.entry(command["prefix"].to_string()).or_default();
        *(if reply.code == 0 { &mut *accepted } else { &mut *rejected }) += 1;
        ensure!(
            *accepted > 0 || *rejected < REJECTIONS_MAX,
            "{command} is always rejected: {}",
            reply.message
        );
        Ok(())
    }

    /// Returns the number of accepted commands.
    pub(super) fn accepted(&self) -> u32 {
        self.counts.values().map(|(accepted, _)| accepted).sum()
    }

    /// Returns commands that change one service each.
    fn changes(&mut self) -> Vec<Value> {
        let number = self.rng.random_range(0..1_000_000u64);
        let entity = format!("client.churn{}", number % 8);
        let size = ((1 << 40) + number).to_string();
        vec![
            json!({"prefix": "auth get-or-create", "entity": entity, "caps": ["mon", "allow r"]}),
            json!({"prefix": "auth caps", "entity": "client.aged0", "caps": ["osd", format!("allow r pool=p{number}")]}),
            json!({"prefix": "auth rm", "entity": entity}),
            json!({"prefix": "config set", "who": "osd", "name": "osd_max_scrubs", "value": (1 + number % 9).to_string()}),
            json!({"prefix": "log", "logtext": [format!("churn {number}")]}),
            json!({"prefix": "fs set", "fs_name": FILE_SYSTEM, "var": "max_file_size", "val": size}),
            json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": format!("192.0.2.1:0/{number}"), "expire": 20.0}),
            json!({"prefix": "osd pool set-quota", "pool": "files", "field": "max_bytes", "val": size}),
        ]
    }

    /// Returns commands that cause peering or move data.
    fn moves(&mut self) -> Vec<Value> {
        let (osd, number) = (self.rng.random_range(0..OSDS), self.rng.random_range(0..1_000_000usize));
        let pool = self.pools[number % self.pools.len()];
        let mut commands = vec![
            json!({"prefix": "osd pool set", "pool": pool, "var": "pg_num", "val": (3 + number % 5).to_string()}),
            json!({"prefix": "osd primary-affinity", "id": format!("osd.{osd}"), "weight": ([0.0, 0.5, 1.0][number % 3])}),
            json!({"prefix": "osd down", "ids": [osd.to_string()]}),
            json!({"prefix": "osd pool create", "pool": "brief", "pg_num": 2}),
            remove_brief_pool(),
        ];
        // In stretch mode every OSD has a replica of every PG.
        if !self.stretch {
            let weight = 0.5 + (number % 100) as f64 / 100.0;
            // The first pools have IDs 1 to 3. The monitors remove an upmap that is invalid, or becomes so.
            let pg = format!("{}.{}", 1 + number % 3, number / 3 % 3);
            let pair = [osd, (osd + 1) % OSDS].map(|osd| format!("osd.{osd}"));
            commands.extend([
                json!({"prefix": "osd crush reweight", "name": format!("osd.{osd}"), "weight": weight}),
                json!({"prefix": "osd pg-upmap-items", "pgid": pg, "id": pair}),
            ]);
        }
        commands
    }
}

fn remove_brief_pool() -> Value {
    json!({"prefix": "osd pool rm", "pool": "brief", "pool2": "brief", "yes_i_really_really_mean_it": true})
}
