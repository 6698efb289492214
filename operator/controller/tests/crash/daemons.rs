//! The pods of managers and MDS daemons, which the operator watches but does not manage.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::json;
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin};
use crate::scenario::*;
use crate::waiting::wait_until;

pub(crate) const GONE_DAEMON: Scenario = Scenario {
    name: "a_deleted_mds_pod_is_reported_once",
    from: Origin::Three,
    act: |world| {
        Box::pin(async move {
            // The pod of another cluster is not reported.
            for (name, cluster, ip) in [("mds", CLUSTER, "10.9.0.1"), ("foreign", "other", "10.9.0.2")] {
                let labels = json!({"moncluster.io/cluster": cluster, "moncluster.io/daemon": "mds.a"});
                let status = json!({"phase": "Running", "podIP": ip, "podIPs": [{"ip": ip}]});
                let spec = json!({"schedulerName": "none", "containers": [{"name": "mds"}]});
                let pod = json!({"metadata": {"labels": labels}, "spec": spec, "status": status});
                world.put("pods", NAMESPACE, name, pod);
            }
            sleep(Duration::from_secs(60)).await;
            assert_eq!(reports(&world), [""; 0]);
            ["foreign", "mds"].iter().for_each(|name| world.destroy("pods", NAMESPACE, name));
            wait_until("the report", 2, || !reports(&world).is_empty()).await;
            sleep(Duration::from_secs(60)).await;
        })
    },
    done: |world| {
        let reports = reports(world);
        let is_right =
            |report: &str| ["\"mds\"", "\"a\"", "10.9.0.1"].iter().all(|part| report.contains(part));
        ensure(reports.len() == 1 && is_right(&reports[0]), || format!("{reports:?}"))?;
        is_settled(world, 3)
    },
};

fn reports(world: &World) -> Vec<String> {
    world.calls().into_iter().filter(|call| call.contains("/v1/daemons/gone")).collect()
}
