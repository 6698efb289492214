//! Explores the model's smallest scenarios completely. The larger ones are run by `cargo xtask model`.

use mon_sim::model::{Budget, Reduction, Scenario, Search, SearchResult, Start, Verdict};

fn search(start: Start, budget: Budget, reduction: Reduction) -> SearchResult {
    Search { states_max: 100_000, reduction }.run(&Scenario { name: "test", start, budget })
}

#[test]
fn two_rounds_in_every_order() {
    let budget = Budget { writes: 2, ..Budget::default() };
    let found = search(Start::Quorum, budget, Reduction::Off);
    assert_eq!(found.verdict, Verdict::Complete, "{found:?}");
    assert!(found.states > 500, "{found:?}");
}

#[test]
fn a_learner_replaces_a_member_in_every_order() {
    let found = search(Start::Couple, Budget { changes: 1, ..Budget::default() }, Reduction::On);
    assert_eq!(found.verdict, Verdict::Complete, "{found:?}");
}

#[test]
fn a_reduced_search_is_complete_with_fewer_states() {
    for budget in
        [Budget { writes: 2, ..Budget::default() }, Budget { writes: 1, deaths: 1, ..Budget::default() }]
    {
        let all = search(Start::Quorum, budget, Reduction::Off);
        let reduced = search(Start::Quorum, budget, Reduction::On);
        assert_eq!(all.verdict, Verdict::Complete, "{all:?}");
        assert_eq!(reduced.verdict, Verdict::Complete, "{reduced:?}");
        assert!(reduced.states < all.states, "{reduced:?} {all:?}");
        // The reduction skips no event of any member, only interleavings between members.
        assert_eq!((reduced.members, reduced.core_runs), (all.members, all.core_runs));
    }
}
