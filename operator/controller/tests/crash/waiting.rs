//! Wait helpers for scenarios.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::json;
use tokio::time::sleep;

use crate::scenario::{condition, is_settled};

/// Waits until a condition is False with a message that contains `why`.
pub(crate) async fn wait_for_message(world: &World, kind: &str, why: &str) {
    let mut last = json!(null);
    for _ in 0..300 {
        last = condition(world, kind);
        if last["status"] == "False" && last["message"].as_str().is_some_and(|text| text.contains(why)) {
            return;
        }
        sleep(Duration::from_secs(1)).await;
    }
    panic!("{kind} does not report '{why}': {last}");
}

/// Waits until the cluster has converged with three members.
pub(crate) async fn wait_until_settled(world: &World) {
    for _ in 0..1200 {
        if is_settled(world, 3).is_ok() {
            return;
        }
        sleep(Duration::from_secs(1)).await;
    }
    panic!("{:?}", is_settled(world, 3));
}

/// Waits up to `seconds` for a predicate.
pub(crate) async fn wait_until(what: &str, seconds: u32, holds: impl Fn() -> bool) {
    for _ in 0..seconds {
        if holds() {
            return;
        }
        sleep(Duration::from_secs(1)).await;
    }
    panic!("not within {seconds} s: {what}");
}

/// Waits for a predicate, and asserts meanwhile that at least `running` voters run.
pub(crate) async fn wait_with_min_running(
    world: &World,
    running: usize,
    what: &str,
    holds: impl Fn() -> bool,
) {
    wait_until(what, 600, || {
        let voters = world.voters();
        let up: Vec<_> = voters.iter().filter(|name| world.is_running(name)).collect();
        assert!(
            up.len() >= running,
            "of {voters:?}, only {up:?} run before {what}: {}\nlast calls, newest first: {:#?}",
            condition(world, "Progressing"),
            world.calls().iter().rev().take(40).collect::<Vec<_>>()
        );
        holds()
    })
    .await;
}

/// Makes the operator exit by taking its Lease, and waits for the next one, whose watch of `plural` never starts.
pub(crate) async fn restart_without_watch(world: &World, plural: &str) {
    let (namespace, name) = ("operator", "moncluster-operator");
    world.fail_lists(plural);
    world.put("leases", namespace, name, json!({"spec": {"holderIdentity": "another"}}));
    let holder =
        || world.get("leases", namespace, name).unwrap_or_default()["spec"]["holderIdentity"].clone();
    wait_until("the next operator leads", 300, || holder() != "another").await;
    // Time for its first reconciles.
    sleep(Duration::from_secs(20)).await;
}
