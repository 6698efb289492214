//! Generates steps from a seed, ceph-mon's command table and the clusters' current state.

use std::collections::{BTreeSet, VecDeque};

use anyhow::{Context, Result, ensure};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};

use super::arguments::{Arguments, uuid};
use super::episodes::Episodes;
use super::pair::{Pair, Setup};
use super::step::{ADMIN, Step, USERS};
use super::{Plan, episodes, explained};

/// Flags of commands that are obsolete, that the manager serves, and that go to `ceph tell`.
const NOT_FOR_THE_QUORUM: [u64; 3] = [0x2, 0x8, 0x21];

/// Maximum number of random episodes that are tried to find one that `--only` selects.
const EPISODE_DRAWS_MAX: usize = 10_000;

/// With `--batched`, the probability that a step ends the batch.
const FLUSH_PROBABILITY: f64 = 0.015;

/// A command of the table.
#[derive(Debug)]
struct Signature {
    prefix: String,
    parameters: Vec<Value>,
    /// Relative frequency of the command.
    weight: u32,
    is_query: bool,
}

pub(super) struct Generator {
    rng: ChaCha8Rng,
    signatures: Vec<Signature>,
    /// Steps that come before any random one.
    queue: VecDeque<Step>,
    episodes: Episodes,
    mons: &'static [&'static str],
    /// Earlier CRUSH maps, for `osd setcrushmap`.
    crush_maps: Vec<String>,
    /// The texts of `--only`.
    only: Vec<String>,
    is_live: bool,
    is_batched: bool,
    is_mixed: bool,
    /// The number of steps after which the daemons are frozen, or `None` once they are or if there are none.
    live_steps: Option<usize>,
    runs_all_episodes: bool,
    /// The number of steps still to generate outside of episodes.
    steps_left: usize,
}

impl Generator {
    pub(super) fn new(seed: u32, descriptions: &Value, plan: Plan<'_>, setup: Setup<'_>) -> Result<Self> {
        let (mut rng, is_live) = (ChaCha8Rng::seed_from_u64(seed.into()), setup.is_live);
        let only = plan.only;
        let described = descriptions.as_object().context("the command table is not an object")?.values();
        let is_wanted = |prefix: &str| {
            explained::is_generated(prefix, setup)
                && (only.is_empty() || only.iter().any(|start| prefix.starts_with(start)))
        };
        let mut signatures: Vec<Signature> =
            described.filter_map(signature).filter(|command| is_wanted(&command.prefix)).collect();
        ensure!(
            !signatures.is_empty() || (is_live && plan.frozen == 0),
            "no command starts with any of {only:?}"
        );
        // Each seed favours some commands, so that sequences of related ones occur.
        for command in &mut signatures {
            command.weight *= if rng.random_bool(0.2) { 5 } else { 1 };
        }
        let queue = match (is_live, setup.is_quorum && rng.random_bool(0.5)) {
            (true, _) => Vec::new(),
            (false, true) => stretch_prelude(&mut rng),
            (false, false) => prelude(&mut rng),
        };
        let live_steps = is_live.then_some(plan.steps);
        Ok(Self {
            rng,
            signatures,
            queue: queue.into(),
            episodes: Episodes::default(),
            mons: setup.mons(),
            crush_maps: Vec::new(),
            only: only.to_vec(),
            is_live,
            is_batched: setup.is_batched,
            is_mixed: setup.mixed.is_some(),
            live_steps,
            runs_all_episodes: plan.all_episodes,
            steps_left: if is_live { plan.frozen } else { plan.steps },
        })
    }

    /// Returns the prefix of each command that may be generated from the table, and whether it has parameters.
    pub(super) fn commands(&self) -> impl Iterator<Item = (&str, bool)> {
        self.signatures.iter().map(|command| (&*command.prefix, !command.parameters.is_empty()))
    }

    /// Returns the next step, or `None` at the end of the run.
    pub(super) fn next(&mut self, pair: &mut Pair) -> Result<Option<Step>> {
        if let Some(left) = self.live_steps.filter(|_| self.queue.is_empty()) {
            let continues = if self.runs_all_episodes { !self.episodes.has_drawn_all() } else { left > 0 };
            self.queue = if continues { self.episode(pair)? } else { episodes::freeze() }.into();
            self.live_steps = continues.then(|| left.saturating_sub(self.queue.len()));
        }
        if self.live_steps.is_some() {
            return Ok(self.queue.pop_front());
        }
        let Some(left) = self.steps_left.checked_sub(1) else { return Ok(None) };
        self.steps_left = left;
        if self.is_batched
            && (left == 0 || (self.queue.is_empty() && self.rng.random_bool(FLUSH_PROBABILITY)))
        {
            return Ok(Some(Step::flush()));
        }
        self.draw(pair).map(Some)
    }

    fn draw(&mut self, pair: &mut Pair) -> Result<Step> {
        if let Some(step) = self.queue.pop_front() {
            return Ok(step);
        }
        if let Some(step) =
            clear_new(pair).filter(|_| self.rng.random_bool(if pair.release < 20 { 0.9 } else { 0.1 }))
        {
            return Ok(step);
        }
        if self.crush_maps.is_empty() || self.rng.random_bool(0.02) {
            // If ceph-mon has crashed, the next step reports that.
            self.crush_maps.extend(pair.crush_map().ok());
        }
        let user = USERS.choose(&mut self.rng).map(|(user, ..)| *user);
        let user = user.filter(|_| self.rng.random_bool(0.2)).unwrap_or(ADMIN).to_owned();
        if !self.is_live && self.rng.random_bool(0.001 * self.mons.len() as f64) {
            return Ok(Step::restart_monitor(
                &mut self.rng,
                &explained::restartable(self.mons, pair.state()),
            ));
        }
        if self.only.is_empty() && !self.is_batched && self.rng.random_bool(0.06) {
            let (call, args) = Arguments::new(&mut self.rng, pair.state(), "").call();
            // Without the cap `osd r`, librados waits for a map forever.
            let user = if ["bootstrap", "roles", "crash"].contains(&user.as_str()) {
                ADMIN.to_owned()
            } else {
                user
            };
            return Ok(Step::Call { call: call.into(), args, user });
        }
        let Signature { prefix, parameters, .. } =
            self.signatures.choose_weighted(&mut self.rng, |command| command.weight)?;

        if prefix == "fs authorize" && self.rng.random_bool(0.3) {
            let commands = Arguments::new(&mut self.rng, pair.state(), prefix).authorizations();
            self.queue.extend(commands.into_iter().map(Step::command));
            return self.queue.pop_front().context("no command was generated");
        }
        let mut arguments = Arguments::new(&mut self.rng, pair.state(), prefix);
        let mut command = arguments.command(parameters);
        if explained::is_avoided(&command, pair.state(), pair.release)
            || (self.is_mixed && explained::lasts_one_epoch(&command))
        {
            return Ok(Step::command(json!({"prefix": "osd crush tree", "format": "json"})));
        }
        let follow_up = explained::follow_up(&command, pair.release).map(Step::command);
        let input = match prefix.as_str() {
            "osd new" => arguments.secrets(),
            "auth import" => arguments.keyring(),
            "config assimilate-conf" => arguments.conf_file(),
            "osd setcrushmap" | "osd crush set" if command["id"].is_null() => {
                self.crush_maps.choose(&mut self.rng).cloned().unwrap_or_default()
            }
            _ => String::new(),
        };
        if !explained::has_varying_text(prefix) && self.rng.random_bool(0.3) {
            command["format"] = json!("plain");
        } else if !explained::has_varying_xml(prefix) && self.rng.random_bool(0.3) {
            command["format"] = json!("xml");
        }
        let step = Step::Command { command, user, input };
        match follow_up {
            // Its effect depends on what else is committed with it, so it runs alone.
            Some(next) if self.is_batched => {
                self.queue.extend([step, Step::flush(), next, Step::flush()]);
                Ok(Step::flush())
            }
            next => {
                self.queue.extend(next);
                Ok(step)
            }
        }
    }

    fn episode(&mut self, pair: &Pair) -> Result<Vec<Step>> {
        let is_wanted = |step: &Step| {
            self.only.is_empty() || self.only.iter().any(|text| step.to_string().contains(text))
        };
        let mut episodes =
            (0..EPISODE_DRAWS_MAX).map(|_| self.episodes.next(&mut self.rng, pair.state(), self.mons));
        let found = episodes.find(|steps| steps.iter().any(is_wanted));
        found.with_context(|| format!("no live episode contains any of {:?}", self.only))
    }
}

/// Reweights all OSDs that have the state `new`, which clears it. ceph-mon fails an assertion in its health checks when
/// a host that is entirely down has OSDs with and without that state, and that would end most runs early.
fn clear_new(pair: &Pair) -> Option<Step> {
    let osds = pair.state().of("osd dump")["osds"].as_array()?.iter();
    let new = osds.filter(|osd| osd["state"].as_array().is_some_and(|states| states.contains(&json!("new"))));
    let weights: Map<String, Value> = new.map(|osd| (osd["osd"].to_string(), json!("65536"))).collect();
    let command = json!({"prefix": "osd reweightn", "weights": json!(weights).to_string()});
    (!weights.is_empty()).then(|| Step::command(command))
}

/// Returns the prefixes of the commands that only read.
pub(super) fn queries(descriptions: &Value) -> BTreeSet<String> {
    let all = descriptions.as_object().into_iter().flat_map(Map::values).filter_map(signature);
    all.filter(|command| command.is_query).map(|command| command.prefix).collect()
}

fn signature(description: &Value) -> Option<Signature> {
    let (words, parameters): (Vec<&Value>, Vec<&Value>) =
        description["sig"].as_array()?.iter().partition(|part| part.is_string());
    let prefix = words.iter().filter_map(|word| word.as_str()).collect::<Vec<_>>().join(" ");
    let flags = description["flags"].as_u64()?;
    if NOT_FOR_THE_QUORUM.iter().any(|mask| flags & mask == *mask) {
        return None;
    }
    let is_query = !description["perm"].as_str()?.contains('w');
    let weight = match prefix.as_str() {
        "osd pool set" => 60,
        "osd pool create" | "fs set" | "config set" => 20,
        "osd new" | "osd crush add" | "osd erasure-code-profile set" | "fs new" | "osd tier add" => 10,
        "fs authorize" => 10,
        _ if is_query => 1 + u32::from(!parameters.is_empty()),
        _ => 3,
    };
    Some(Signature { prefix, parameters: parameters.into_iter().cloned().collect(), weight, is_query })
}

/// Creates six OSDs on three hosts, and four pools.
fn osds_and_pools() -> Vec<Value> {
    let mut commands = Vec::new();
    for id in 0..6 {
        let (host, class) = (format!("host=h{}", id / 2), ["hdd", "ssd"][id % 2]);
        commands.extend([
            json!({"prefix": "osd new", "uuid": uuid(id), "id": id}),
            json!({"prefix": "osd crush add", "id": id, "weight": 1.0, "args": [host, "root=default"]}),
            json!({"prefix": "osd crush set-device-class", "class": class, "ids": [id.to_string()]}),
        ]);
    }
    commands.extend(
        (0..4).map(|pool| json!({"prefix": "osd pool create", "pool": format!("p{pool}"), "pg_num": 4})),
    );
    commands
}

/// Builds a cluster with two racks and a tiebreaker, and mostly enables stretch mode.
fn stretch_prelude(rng: &mut ChaCha8Rng) -> Vec<Step> {
    let mut commands = osds_and_pools();
    commands.push(json!({"prefix": "osd crush reweight-subtree", "name": "h2", "weight": 2.0}));
    for (host, rack) in [("h0", "rack=rack0"), ("h1", "rack=rack0"), ("h2", "rack=rack1")] {
        commands.push(json!({"prefix": "osd crush move", "name": host, "args": [rack, "root=default"]}));
    }
    for (mon, rack) in [("a", "rack=rack0"), ("b", "rack=rack1"), ("c", "rack=rack2")] {
        commands.push(json!({"prefix": "mon set_location", "name": mon, "args": [rack]}));
    }
    commands.extend([
        json!({"prefix": "mon set election_strategy", "strategy": "connectivity"}),
        json!({"prefix": "osd crush rule create-replicated", "name": "r0", "root": "default", "type": "rack"}),
    ]);
    commands.extend(rng.random_bool(0.7).then(|| {
        json!({"prefix": "mon enable_stretch_mode", "tiebreaker_mon": "c", "new_crush_rule": "r0", "dividing_bucket": "rack"})
    }));
    commands.into_iter().map(Step::command).collect()
}

/// Builds the initial cluster: OSDs and pools; in some runs also a file system and a weight-set.
fn prelude(rng: &mut ChaCha8Rng) -> Vec<Step> {
    let mut commands = osds_and_pools();
    let optional = [
        json!({"prefix": "osd pool create", "pool": "p4", "pg_num": 4, "pool_type": "erasure"}),
        json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"}),
        json!({"prefix": "osd set-require-min-compat-client", "version": "reef", "yes_i_really_mean_it": true}),
        json!({"prefix": "osd crush weight-set create", "pool": "p0", "mode": "flat"}),
        json!({"prefix": "osd crush weight-set create-compat"}),
        json!({"prefix": "fs new", "fs_name": "f0", "metadata": "p2", "data": "p3"}),
        json!({"prefix": "fs mirror enable", "fs_name": "f0"}),
        json!({"prefix": "osd pool create", "pool": "p5"}),
        json!({"prefix": "osd pool application enable", "pool": "p0", "app": "rbd"}),
        json!({"prefix": "osd tier add", "pool": "p0", "tierpool": "p5"}),
        json!({"prefix": "osd pool mksnap", "pool": "p1", "snap": "s0"}),
        json!({"prefix": "auth add", "entity": "client.t0", "caps": ["mon", "allow r"]}),
        json!({"prefix": "config-key set", "key": "a", "val": "b"}),
    ];
    commands.extend(optional.into_iter().filter(|_| rng.random_bool(0.6)));
    if rng.random_bool(0.25) {
        // Two file systems that are offline, as `fs swap` and `fs rename` need them.
        commands.extend(["p6", "p7"].map(|pool| json!({"prefix": "osd pool create", "pool": pool})));
        commands.push(json!({"prefix": "fs new", "fs_name": "f1", "metadata": "p6", "data": "p7"}));
        for name in ["f0", "f1"] {
            commands.extend([
                json!({"prefix": "fs mirror disable", "fs_name": name}),
                json!({"prefix": "fs fail", "fs_name": name}),
                json!({"prefix": "fs set", "fs_name": name, "var": "refuse_client_session", "val": "true"}),
            ]);
        }
    }
    commands.into_iter().map(Step::command).collect()
}
