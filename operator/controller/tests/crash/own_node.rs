//! Replacements on exactly three nodes.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::danger::{let_operator_work, remove_spare_nodes};
use crate::invalid::with_operator;
use crate::lab::{NAMESPACE, Origin};
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until, wait_until_settled, wait_with_min_running};

pub(crate) const OWN_NODE: &[Scenario] = &[Scenario {
    name: "a_failing_pod_is_replaced_on_its_own_node",
    from: Origin::Three,
    act: |world| {
        Box::pin(async move {
            remove_spare_nodes(&world);
            fill_disk(&world, "b");
            wait_with_min_running(&world, 2, "the replacement", || {
                let is_replaced = !world.voters().contains(&"b".into());
                assert!(
                    is_replaced || world.get("persistentvolumeclaims", NAMESPACE, &claim_of("b")).is_some()
                );
                is_replaced
            })
            .await;
        })
    },
    done: |world| is_settled(world, 3),
}];

#[test]
fn a_member_is_not_replaced_when_its_node_returns_after_the_timeouts() {
    with_operator(async |world, _| {
        remove_spare_nodes(world);
        let node = node_of(world, "b");
        world.kill_node(&node);
        wait_for_message(world, "Healing", "is not usable now").await;
        // Longer than `podFailing`.
        for _ in 0..4 {
            let_operator_work(world).await;
        }
        world.mute("b", 20_000);
        world.revive_node(&node);
        wait_until_settled(world).await;
        assert_eq!(status(world)["nextMemberIndex"], 3);
    });
}

#[test]
fn replacements_that_keep_failing_stop_until_one_is_requested() {
    with_operator(async |world, _| {
        remove_spare_nodes(world);
        patch_spec(world, json!({"healing": {"maxReplacementsPerHour": 10}}));
        fill_disk(world, "b");
        for new in ["d", "e", "f"] {
            fill_new_disk(world, new).await;
        }
        wait_until("the last failure", 1500, || {
            condition(world, "Healing")["reason"] == "ReplacementsFailing"
        })
        .await;
        let_operator_work(world).await;
        assert_eq!(status(world)["operation"], Value::Null);
        assert!(
            world.get("pods", NAMESPACE, &pod_of("b")).is_some(),
            "the old member has not got its node back"
        );
        request(world, "replace:b");
        wait_until_settled(world).await;
        assert_eq!(world.voters(), ["a", "g", "c"]);
    });
}

#[test]
fn a_stopped_member_gets_its_node_back_when_the_quorum_needs_it() {
    with_operator(async |world, _| {
        remove_spare_nodes(world);
        request(world, "replace:b");
        fill_new_disk(world, "d").await;
        assert!(!world.is_running("b"));
        world.kill_node(&node_of(world, "c"));
        wait_until("the old member to vote", 120, || world.in_quorum() == ["a", "b"]).await;
    });
}

/// Fills the volume of a new member as soon as it has one, before its monitor starts.
async fn fill_new_disk(world: &World, member: &str) {
    for _ in 0..7500 {
        let claim = world.get("persistentvolumeclaims", NAMESPACE, &claim_of(member)).unwrap_or_default();
        if claim["status"]["capacity"].is_object() {
            return fill_disk(world, member);
        }
        sleep(Duration::from_millis(200)).await;
    }
    panic!("mon.{member} has got no volume: {}", status(world));
}

fn claim_of(member: &str) -> String {
    format!("{}-data", object_of(member))
}

/// The member's monitor exits at each start, and keeps its store.
fn fill_disk(world: &World, member: &str) {
    world.fill_claim(NAMESPACE, &claim_of(member));
}
