//! Changes of msgr1, the release and the key of client.admin.

use moncluster_memapi::World;
use serde_json::{Value, json};

use crate::lab::{NAMESPACE, Origin};
use crate::scenario::*;
use crate::typos::is_settled_with_original_members;
use crate::waiting::{wait_for_message, wait_until};

pub(crate) const PROTOCOLS: &[Scenario] = &[
    Scenario {
        name: "msgr1_is_disabled_and_enabled",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                patch_spec(&world, json!({"network": {"msgr1": false}}));
                wait_until("msgr1 is off", 900, || has_msgr1(&world, false).is_ok()).await;
                patch_spec(&world, json!({"network": {"msgr1": true}}));
            })
        },
        done: |world| has_msgr1(world, true),
    },
    Scenario {
        name: "a_downgrade_is_refused",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                patch_spec(&world, json!({"release": "reef"}));
                wait_for_message(&world, "Ready", "cannot be downgraded").await;
                assert!(!json!(world.list("configmaps", NAMESPACE)).to_string().contains("mon release"));
                patch_spec(&world, json!({"release": null}));
            })
        },
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "the_admin_key_is_rotated",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let before = admin_key(&world);
                patch_spec(&world, json!({"auth": {"adminKeyGeneration": 1}}));
                wait_until("the rotation is done", 600, || status(&world)["auth"]["adminKeyGeneration"] == 1)
                    .await;
                assert_ne!(admin_key(&world), before);
            })
        },
        done: is_settled_with_original_members,
    },
];

fn admin_key(world: &World) -> Value {
    world.get("secrets", NAMESPACE, "test-admin-keyring").unwrap()["data"]["adminKey"].clone()
}

fn has_msgr1(world: &World, wanted: bool) -> Result<(), String> {
    is_settled_with_original_members(world)?;
    let config = world.get("configmaps", NAMESPACE, "test-client");
    let objects =
        world.list("services", NAMESPACE).into_iter().chain(world.list("networkpolicies", NAMESPACE));
    for object in objects.chain(config) {
        let content = json!([object["spec"], object["data"]["mon_host"]]).to_string();
        ensure(content.contains(":6789") == wanted, || {
            format!("{} has {content}", object["metadata"]["name"])
        })?;
    }
    Ok(())
}
