//! Scenarios with members exposed through load balancers.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{said, settled};

pub(crate) const EXPOSED: &[Scenario] = &[
    Scenario {
        name: "a_cluster_begins_with_load_balancers",
        from: Origin::Nothing,
        act: |world| now(|| world.put("monclusters", NAMESPACE, CLUSTER, exposed())),
        done: |world| {
            is_reached(world, "198.18.")?;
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
        act: |world| now(|| spec(&world, json!({"network": {"expose": {"type": "LoadBalancer"}}}))),
        done: |world| is_reached(world, "198.18."),
    },
    Scenario {
        name: "load_balancers_are_not_wanted_any_more",
        from: Origin::Nothing,
        act: |world| {
            Box::pin(async move {
                world.put("monclusters", NAMESPACE, CLUSTER, exposed());
                settled(&world).await;
                spec(&world, json!({"network": {"expose": null}}));
            })
        },
        done: |world| is_reached(world, "10.96."),
    },
    Scenario {
        name: "no_load_balancer_serves_it_and_the_spec_is_corrected",
        from: Origin::Nothing,
        act: |world| {
            Box::pin(async move {
                let mut wanted = exposed();
                wanted["spec"]["network"]["expose"]["loadBalancerClass"] = json!("example.org/none");
                world.put("monclusters", NAMESPACE, CLUSTER, wanted);
                said(&world, "Ready", "no load balancer has given mon.a an address").await;
                let point = json!({"ingress": [{"hostname": "a.example.org"}]});
                world.set("services", NAMESPACE, &object_of("a"), &["status", "loadBalancer"], point);
                said(&world, "Ready", "has a name and no IP address").await;
                spec(&world, json!({"network": {"expose": null}}));
            })
        },
        done: |world| is_reached(world, "10.96."),
    },
    Scenario {
        name: "services_are_made_again_with_the_addresses_of_their_load_balancers",
        from: Origin::Nothing,
        act: |world| {
            Box::pin(async move {
                world.put("monclusters", NAMESPACE, CLUSTER, exposed());
                settled(&world).await;
                for name in ["a", "b", "c"] {
                    world.destroy("services", NAMESPACE, &object_of(name));
                }
            })
        },
        done: |world| {
            is_reached(world, "198.18.")?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "a_load_balancer_comes_back_with_another_address",
        from: Origin::Nothing,
        act: |world| {
            Box::pin(async move {
                world.put("monclusters", NAMESPACE, CLUSTER, exposed());
                settled(&world).await;
                // The operator pins the current address in the Service as soon as it is idle.
                sleep(Duration::from_secs(60)).await;
                let elsewhere = json!([{"ip": "198.18.200.1"}]);
                let path = ["status", "loadBalancer", "ingress"];
                world.set("services", NAMESPACE, &object_of("b"), &path, elsewhere);
            })
        },
        done: |world| is_reached(world, "198.18."),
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
                // Waits for the operator to see the deletions; otherwise it would start a replacement.
                sleep(Duration::from_secs(10)).await;
                spec(&world, json!({"network": {"expose": {"type": "LoadBalancer"}}}));
                said(&world, "Healing", "network.expose has changed: add or uncordon a node").await;
                said(&world, "Ready", "network.expose has changed").await;
                assert_eq!(world.in_quorum().len(), 3);
                world.add_node(&spare[0]);
            })
        },
        done: |world| is_reached(world, "198.18."),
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
fn is_reached(world: &World, at: &str) -> Result<(), String> {
    is_settled(world, 3)?;
    let config = world.get("configmaps", NAMESPACE, "test-client").unwrap_or_default();
    let hosts = config["data"]["mon_host"].as_str().unwrap_or_default();
    ensure(hosts.matches(&format!("v2:{at}")).count() == 3, || format!("the client config lists {hosts}"))
}
