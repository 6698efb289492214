//! The default PriorityClass.

use moncluster_controller::defaults::Defaults;
use serde_json::json;

use crate::danger::let_operator_work;
use crate::invalid::with_operator_of;
use crate::lab::{NAMESPACE, defaults};
use crate::scenario::every_pod;
use crate::waiting::wait_until;

#[test]
fn the_default_priority_class_is_named_while_it_exists_and_restarts_nothing() {
    with_operator_of(Defaults { priority_class: Some("high".into()), ..defaults() }, async |world, _| {
        let pods = every_pod(world, "/metadata/uid");
        let count = || {
            let sets = world.list("statefulsets", NAMESPACE);
            sets.iter().filter(|it| it["spec"]["template"]["spec"]["priorityClassName"] == "high").count()
        };
        let_operator_work(world).await;
        assert_eq!(count(), 0);
        world.put("priorityclasses", "", "high", json!({"value": 1000}));
        wait_until("the class in all templates", 60, || count() == 3).await;
        world.destroy("priorityclasses", "", "high");
        wait_until("the class in no template", 60, || count() == 0).await;
        let_operator_work(world).await;
        assert_eq!(every_pod(world, "/metadata/uid"), pods);
    });
}
