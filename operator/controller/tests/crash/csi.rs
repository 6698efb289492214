//! The monitor list of ceph-csi.

use moncluster_api::label;
use moncluster_controller::defaults::Defaults;
use serde_json::{Value, json};

use crate::invalid::with_operator_of;
use crate::lab::{CLUSTER, NAMESPACE, defaults};
use crate::scenario::*;
use crate::waiting::wait_until;

#[test]
fn the_monitor_list_follows_a_replacement_beside_other_entries() {
    let csi_config_maps = ["missing", "invalid", "good"].map(|it| ("csi".into(), it.into())).into();
    with_operator_of(Defaults { csi_config_maps, ..defaults() }, async |world, _| {
        let other = json!({"clusterID": "other", "monitors": ["mon.example"]});
        let put =
            |name, text: &str| world.put("configmaps", "csi", name, json!({"data": {"config.json": text}}));
        let text = |namespace, name: &str| {
            world.get("configmaps", namespace, name).unwrap()["data"]["config.json"].take()
        };
        let read = |namespace, name: &str| {
            serde_json::from_str::<Value>(text(namespace, name).as_str().unwrap()).unwrap()
        };
        let is_current =
            || read("csi", "good") == json!([other, read(NAMESPACE, &format!("{CLUSTER}-client"))[0]]);
        put("invalid", "[{");
        put("good", &json!([other]).to_string());
        wait_until("the entry", 60, is_current).await;
        let before = read("csi", "good");
        delete_node_of(world, "b");
        wait_until("the new address", 120, || is_healed(world).is_ok() && is_current()).await;
        assert_ne!(read("csi", "good"), before);
        put("good", &json!([other]).to_string());
        wait_until("the entry that another writer has dropped", 20, is_current).await;
        assert_eq!(text("csi", "invalid"), "[{");
    });
}

#[test]
fn only_the_pods_that_mount_a_changed_list_are_refreshed() {
    let csi_config_maps = [("csi".into(), "list".into())].into();
    with_operator_of(Defaults { csi_config_maps, ..defaults() }, async |world, _| {
        for name in ["list", "other"] {
            let volumes = json!([{"name": "config", "configMap": {"name": name}}]);
            world.put("pods", "csi", name, json!({"spec": {"containers": [], "volumes": volumes}}));
            world.put("configmaps", "csi", name, json!({}));
        }
        let version =
            |name| world.get("pods", "csi", name).unwrap()["metadata"]["annotations"][label::CSI_LIST].take();
        wait_until("the annotation", 20, || version("list").is_string()).await;
        let before = version("list");
        delete_node_of(world, "b");
        wait_until("a new annotation", 120, || version("list") != before).await;
        assert_eq!(version("other"), Value::Null);
    });
}

#[test]
fn a_driver_gets_an_empty_list_before_the_first_cluster() {
    let csi_config_maps = [("csi".into(), "list".into())].into();
    with_operator_of(Defaults { csi_config_maps, ..defaults() }, async |world, _| {
        world.destroy("monclusters", NAMESPACE, CLUSTER);
        world.put("configmaps", "csi", "list", json!({}));
        let is_empty = || world.get("configmaps", "csi", "list").unwrap()["data"]["config.json"] == "[]";
        wait_until("the empty list", 20, is_empty).await;
    });
}
