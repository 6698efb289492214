//! Scenarios with members exposed through load balancers.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until_settled};

pub(crate) const EXPOSED: &[Scenario] = &[
    Scenario {
        name: "a_cluster_begins_with_load_balancers",
        from: Origin::Empty,
        act: |world| now(|| world.put("monclusters", NAMESPACE, CLUSTER, exposed())),
        done: |world| {
            has_client_addresses(world, "198.18.")?;
            let has_ceph_ports = |service: &Value| {
                let ports = service["spec"]["ports"].as_array().into_iter().flatten();
                ports.map(|port| port["port"].as_u64()).eq([Some(3300), Some(6789)])
            };
            let only_ceph = balancers(world).iter().all(has_ceph_ports);
            ensure(only_ceph, || "the exposed ports are not exactly 3300 and 6789".into())
        },
    },
    Scenario {
        name: "a_cluster_gets_load_balancers_later",
        from: Origin::Three,
        act: |world| now(|| patch_spec(&world, json!({"network": {"expose": {"type": "LoadBalancer"}}}))),
        done: |world| has_client_addresses(world, "198.18."),
    },
    Scenario {
        name: "load_balancers_are_not_wanted_any_more",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                world.put("monclusters", NAMESPACE, CLUSTER, exposed());
                wait_until_settled(&world).await;
                patch_spec(&world, json!({"network": {"expose": null}}));
            })
        },
        done: |world| has_client_addresses(world, "10.96."),
    },
    Scenario {
        name: "no_load_balancer_serves_it_and_the_spec_is_corrected",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                let mut wanted = exposed();
                wanted["spec"]["network"]["expose"]["loadBalancerClass"] = json!("example.org/none");
                world.put("monclusters", NAMESPACE, CLUSTER, wanted);
                wait_for_message(&world, "Ready", "no load balancer has given mon.a an address").await;
                let point = json!({"ingress": [{"hostname": "a.example.org"}]});
                world.set("services", NAMESPACE, &object_of("a"), &["status", "loadBalancer"], point);
                wait_for_message(&world, "Ready", "has a name and no IP address").await;
                patch_spec(&world, json!({"network": {"expose": null}}));
            })
        },
        done: |world| has_client_addresses(world, "10.96."),
    },
    Scenario {
        name: "services_are_made_again_with_the_addresses_of_their_load_balancers",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                world.put("monclusters", NAMESPACE, CLUSTER, exposed());
                wait_until_settled(&world).await;
                for name in ["a", "b", "c"] {
                    world.destroy("services", NAMESPACE, &object_of(name));
                }
            })
        },
        done: |world| {
            has_client_addresses(world, "198.18.")?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "a_load_balancer_comes_back_with_another_address",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                world.put("monclusters", NAMESPACE, CLUSTER, exposed());
                wait_until_settled(&world).await;
                // The operator pins the current address in the Service as soon as it is idle.
                sleep(Duration::from_secs(60)).await;
                let elsewhere = json!([{"ip": "198.18.200.1"}]);
                let path = ["status", "loadBalancer", "ingress"];
                world.set("services", NAMESPACE, &object_of("b"), &path, elsewhere);
            })
        },
        done: |world| has_client_addresses(world, "198.18."),
    },
    Scenario {
        name: "there_is_no_spare_node_to_move_to",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let used = ["a", "b", "c"].map(|name| node_of(&world, name));
                let spare =
                    (1..=6).map(|number| format!("node-{number}")).filter(|name| !used.contains(name));
                let spare: Vec<_> = spare.collect();
                spare.iter().for_each(|name| world.delete("nodes", "", name));
                // The operator must have seen the deletions, or it starts a replacement. Faults can stall its watches.
                sleep(crate::lab::FAULT_DURATION + Duration::from_secs(10)).await;
                patch_spec(&world, json!({"network": {"expose": {"type": "LoadBalancer"}}}));
                wait_for_message(&world, "Healing", "network.expose has changed: add or uncordon a node")
                    .await;
                wait_for_message(&world, "Ready", "network.expose has changed").await;
                assert_eq!(world.in_quorum().len(), 3);
                world.add_node(&spare[0]);
            })
        },
        done: |world| has_client_addresses(world, "198.18."),
    },
];

fn exposed() -> Value {
    let mut wanted = cluster(3);
    wanted["spec"]["network"] = json!({"expose": {"type": "LoadBalancer"}});
    wanted
}

fn balancers(world: &World) -> Vec<Value> {
    let services = world.list("services", NAMESPACE);
    services.into_iter().filter(|service| service["spec"]["type"] == "LoadBalancer").collect()
}

/// Checks that the cluster has converged, and that the client config lists three monitors with this address prefix.
fn has_client_addresses(world: &World, at: &str) -> Result<(), String> {
    is_settled(world, 3)?;
    let config = world.get("configmaps", NAMESPACE, "test-client").unwrap_or_default();
    let hosts = config["data"]["mon_host"].as_str().unwrap_or_default();
    ensure(hosts.matches(&format!("v2:{at}")).count() == 3, || format!("the client config lists {hosts}"))
}
