//! The monitor list of ceph-csi.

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
