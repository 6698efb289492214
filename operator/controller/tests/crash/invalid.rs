//! Objects that cannot be decoded, and watches that fail.

use std::sync::Arc;

use moncluster_controller::clock::Clock;
use moncluster_controller::defaults::Defaults;
use moncluster_controller::metrics::Metrics;
use moncluster_controller::preflight;
use moncluster_memapi::{FaultProxy, Faults, World};
use serde_json::json;

use crate::lab::{NAMESPACE, Origin, defaults, run_operator_with, start};
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until, wait_until_settled};

/// Runs `check` beside a new operator, which starts at the first `await`.
pub(crate) fn with_operator(check: impl AsyncFnOnce(&World, &Metrics)) {
    with_operator_of(defaults(), check);
}

pub(crate) fn with_operator_of(defaults: Defaults, check: impl AsyncFnOnce(&World, &Metrics)) {
    with_proxy(defaults, async |world, metrics, _| check(world, metrics).await);
}

fn with_proxy(defaults: Defaults, check: impl AsyncFnOnce(&World, &Metrics, &FaultProxy)) {
    let start = start(Origin::Three);
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(async {
        let (world, metrics) = (World::restore(&start), Arc::new(Metrics::new(Clock::System)));
        let proxy = world.proxy(0, Faults::default(), None);
        tokio::spawn(world.clone().run());
        tokio::select! {
            biased;
            () = check(&world, &metrics, &proxy) => {}
            () = run_operator_with(&world, &proxy, defaults, metrics.clone()) => panic!("the operator exited"),
        }
        assert_eq!(world.violations(), [""; 0]);
    });
}

/// The operator also keeps its Lease.
#[test]
fn healing_resumes_within_a_minute_after_the_connections_have_died() {
    with_proxy(defaults(), async |world, metrics, proxy| {
        let is_synced = || metrics.text().contains("\nmoncluster_operator_synced 1");
        for member in ["a", "b", "c"] {
            wait_until("the watches", 60, is_synced).await;
            proxy.cut_connections();
            world.destroy("statefulsets", NAMESPACE, &object_of(member));
            let is_back = || members_of(world, "statefulsets").contains(member);
            tokio::join!(
                wait_until("an error of the watches", 60, || !is_synced()),
                wait_until("healing", 60, is_back)
            );
            wait_until_settled(world).await;
        }
    });
}

#[test]
fn an_invalid_object_affects_only_itself() {
    with_operator(async |world, metrics| {
        let large = 202_701_011_200_u64;
        let objects = [
            ("monclusters", json!({"auth": {"adminKeyGeneration": large}}), "spec.auth.adminKeyGeneration"),
            ("cephstorages", json!({"osds": {"stopped": [large]}}), "spec.osds.stopped[0]"),
            ("monrecoveries", json!({"lost": ["b,c"]}), "spec.lost[0]"),
        ];
        for (kind, spec, _) in &objects {
            world.put(kind, "a", "bad", json!({"spec": spec}));
        }
        let metadata = json!({"labels": {"moncluster.io/cluster": "bad"}});
        world.put("configmaps", "a", "bad", json!({"metadata": metadata, "data": 1}));
        preflight(&world.client(), &[]).await.unwrap();
        delete_node_of(world, "b");
        wait_until("the replacement", 60, || is_healed(world).is_ok()).await;
        for (kind, _, field) in &objects {
            wait_until(field, 30, || {
                world.get(kind, "a", "bad").unwrap()["status"].to_string().contains(field)
            })
            .await;
        }
        let count = || metrics.text().matches("invalid_object{").count();
        assert_eq!((metrics.is_ready(), count()), (true, 4));

        patch_spec(world, objects[0].1.clone());
        wait_for_message(world, "Ready", objects[0].2).await;
        assert_eq!(condition(world, "Stalled")["status"], "True");
        patch_spec(world, json!({"auth": null}));
        wait_until_settled(world).await;
        assert!(condition(world, "Stalled").is_null());
        objects.iter().for_each(|(kind, ..)| world.delete(kind, "a", "bad"));
        wait_until("one invalid object", 30, || count() == 1).await;
    });
}

#[test]
fn an_operator_that_reconciles_nothing_is_not_ready() {
    for (kind, is_ready) in [("pods", false), ("cephstorages", true)] {
        with_operator(async |world, metrics| {
            world.fail_lists(kind);
            let end = world.now().as_second() + 30;
            wait_until("30 simulated seconds", 60, || world.now().as_second() > end).await;
            assert_eq!(metrics.is_ready(), is_ready);
            assert!(
                ["operator_leader 1\n", "operator_synced 0\n"].iter().all(|it| metrics.text().contains(it))
            );
        });
    }
}
