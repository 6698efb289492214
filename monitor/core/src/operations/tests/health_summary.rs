//! The overall health in the cluster log.

use std::collections::BTreeSet;

use mon_types::id::Rank;
use mon_types::release::Release;
use serde_json::json;

use super::harness::World;
use super::log_and_health::{election, log};

/// Commits the deferred entries, and counts those that contain a text.
fn count(world: &mut World, text: &str) -> usize {
    world.run(&json!({"prefix": "log", "logtext": ["commit"]}));
    log(world).iter().filter(|line| line.contains(text)).count()
}

#[test]
fn a_new_leader_logs_the_overall_health() {
    let mut world = World::of_release(Release::Reef);
    assert_eq!(count(&mut world, "[INF] overall HEALTH_OK"), 1);
    world.view.members = BTreeSet::from([Rank(0), Rank(1)]);
    election(&mut world);
    world.advance_secs(5);
    let lines = log(&mut world);
    let latest: Vec<_> = lines.iter().rev().take(3).rev().map(String::as_str).collect();
    let detail = "[WRN]     mon.c (rank 2) addr v2:127.0.0.1:3302/0 is down (out of quorum)";
    let summary = "[WRN] Health detail: HEALTH_WARN 1/3 mons down, quorum a,b";
    assert_eq!(latest, [summary, "[WRN] [WRN] MON_DOWN: 1/3 mons down, quorum a,b", detail], "{lines:?}");
    world.view.members.insert(Rank(2));
    election(&mut world);
    let texts = ["overall HEALTH_OK", "Health detail", "Cluster is now healthy"];
    assert_eq!(texts.map(|text| count(&mut world, text)), [2, 1, 1]);
}

/// During recovery the summary changes with every report of the manager, and the details have hundreds of lines.
#[test]
fn changes_are_summarized_once_per_interval() {
    let mut world = World::of_release(Release::Reef);
    let counts = |world: &mut World| ["Health detail", "overall HEALTH_WARN"].map(|text| count(world, text));
    for flag in ["noout", "noin", "noup"] {
        world.run(&json!({"prefix": "osd set", "key": flag}));
    }
    assert_eq!(counts(&mut world), [0, 0]);
    world.advance_secs(600);
    assert_eq!(counts(&mut world), [1, 0]);
    world.advance_secs(600);
    assert_eq!(counts(&mut world), [1, 1]);
    world.run(
        &json!({"prefix": "config set", "who": "mon", "name": "mon_health_to_clog_interval", "value": "0"}),
    );
    world.advance_secs(600);
    assert_eq!(counts(&mut world), [1, 1]);
}
