//! Scenarios from the documentation. They run once, without faults.

use serde_json::{Value, json};

use crate::lab::{CLUSTER, NAMESPACE, Origin};
use crate::scenario::*;

pub(crate) const DOCUMENTED: &[Scenario] = &[Scenario {
    name: "the_sample_for_one_node",
    from: Origin::Empty,
    act: |world| {
        now(|| {
            for number in 2..=6 {
                world.delete("nodes", "", &format!("node-{number}"));
            }
            let sample = include_str!("../../../../charts/moncluster/samples/one-node.yaml");
            let sample: Value = serde_yaml::from_str(sample).unwrap();
            let spec = json!({"metadata": {}, "spec": sample["spec"]});
            world.put("monclusters", NAMESPACE, CLUSTER, spec);
        })
    },
    done: |world| is_settled(world, 3),
}];
