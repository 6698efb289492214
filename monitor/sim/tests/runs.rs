//! A few simulator runs with everything enabled, in an ordinary build. `make test` and the soak run more
//! (`xtask/src/sim.rs`).

use mon_sim::mode::Mode;
use mon_sim::run::run;
use mon_sim::{Plan, Registers};

/// Number of events per run before the faults end.
const EVENTS: u64 = 5_000;

#[test]
fn seeds_hold() {
    for seed in 0..12 {
        let report = run::<Registers>(Plan::from_seed(seed, EVENTS), false);
        assert_eq!(report.violation, None, "replay: cargo xtask sim --seed {seed} --events {EVENTS}");
    }
}

#[test]
fn the_same_seed_is_the_same_run() {
    for seed in 0..8 {
        let hash = || run::<Registers>(Plan::from_seed(seed, EVENTS), false).hash;
        assert_eq!(hash(), hash(), "seed {seed}");
    }
}

#[test]
fn reading_a_run_does_not_change_it() {
    let hash = |readable| run::<Registers>(Plan::from_seed(3, EVENTS), readable).hash;
    assert_eq!(hash(true), hash(false));
}

/// Every sync takes 2 s, and the leader has three writes queued when a peon returns.
#[test]
fn an_election_outlasts_the_writes_before_its_proposal() {
    assert_eq!(Mode::Monitor.run(Mode::Monitor.plan(660_358_379, 2500), false).violation, None);
}
