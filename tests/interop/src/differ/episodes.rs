//! The steps of live mode.
//!
//! Random commands would soon leave PGs inactive and clients blocked on both sides, after which nothing more is learned. So
//! live steps come in episodes, each of which leaves the cluster able to serve I/O.

mod clients;
mod filesystem;
mod maintenance;
mod manager;
mod osds;
mod pools;

use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::live::OSDS;
use super::state::State;
use super::step::{Event, Step};

const EPISODES: [&[Episode]; 6] = [
    osds::EPISODES,
    pools::EPISODES,
    filesystem::EPISODES,
    manager::EPISODES,
    maintenance::EPISODES,
    clients::EPISODES,
];

/// Probability that a monitor restarts during an episode.
const RESTART_PROBABILITY: f64 = 0.25;

/// Generates an episode's steps.
type Episode = fn(&mut Draw<'_>) -> Vec<Step>;

/// The inputs of an episode.
struct Draw<'a> {
    rng: &'a mut ChaCha8Rng,
    state: &'a State,
    /// A new name for the pools or other things that the episode creates.
    name: &'a str,
    /// The ID of a random OSD.
    osd: usize,
}

/// Draws episodes at random, and each of them once before it repeats one.
#[derive(Default)]
pub(super) struct Episodes {
    left: Vec<Episode>,
    has_drawn_all: bool,
}

impl Episodes {
    /// Generates the next episode of steps.
    pub(super) fn next(&mut self, rng: &mut ChaCha8Rng, state: &State, mons: &[&str]) -> Vec<Step> {
        if self.left.is_empty() {
            self.left = EPISODES.concat();
            self.left.shuffle(rng);
        }
        let (name, osd) = (format!("n{}", rng.random_range(0..1_000_000)), rng.random_range(0..OSDS));
        let mut steps = self.left.remove(0)(&mut Draw { rng, state, name: &name, osd });
        self.has_drawn_all |= self.left.is_empty();
        if rng.random_bool(RESTART_PROBABILITY) {
            steps.insert(rng.random_range(1..=steps.len()), Step::restart_monitor(rng, mons));
        }
        steps
    }

    pub(super) fn has_drawn_all(&self) -> bool {
        self.has_drawn_all
    }
}

fn on_osd(prefix: &str, id: usize) -> Step {
    Step::command(json!({"prefix": prefix, "ids": [id.to_string()]}))
}

fn set_pool(pool: &str, var: &str, val: &str) -> Step {
    Step::command(json!({"prefix": "osd pool set", "pool": pool, "var": var, "val": val}))
}

/// Sets an option for the duration of some steps.
fn with_option(who: &str, name: &str, value: &str, mut steps: Vec<Step>) -> Vec<Step> {
    steps.insert(0, Step::command(json!({"prefix": "config set", "who": who, "name": name, "value": value})));
    steps.push(Step::command(json!({"prefix": "config rm", "who": who, "name": name})));
    steps
}

fn call(name: &str, args: &[&str]) -> Step {
    Step::call(name, args.iter().map(|arg| json!(arg)).collect())
}

fn event(event: Event, daemon: &str) -> Step {
    Step::Event { event, daemon: daemon.to_owned() }
}

/// Sends a command of the manager to the monitor, until it succeeds.
fn relayed(command: Value) -> Step {
    Step::call("manager_command", vec![command])
}

fn has_check(code: &str, is_raised: bool) -> Step {
    Step::call("has_check", vec![json!(code), json!(is_raised)])
}

fn has_flag(pool: &str, flag: &str, is_set: bool) -> Step {
    Step::call("has_flag", vec![json!(pool), json!(flag), json!(is_set)])
}

/// Freezes all daemons. The maps still show them as running, but no longer change by themselves, so any command can follow.
pub(super) fn freeze() -> Vec<Step> {
    let commands = [
        // ceph-mon primes only if a background job has finished in time.
        json!({"prefix": "config set", "who": "mon", "name": "mon_osd_prime_pg_temp", "value": "false"}),
        json!({"prefix": "osd set-require-min-compat-client", "version": "reef", "yes_i_really_mean_it": true}),
        json!({"prefix": "osd pool create", "pool": "p1", "pool_type": "erasure"}),
    ];
    let freeze = Step::Event { event: Event::Freeze, daemon: String::new() };
    [freeze].into_iter().chain(commands.map(Step::command)).collect()
}
