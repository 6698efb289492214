//! The plugin against an API server on loopback that leaves some requests unanswered.

use std::process::Output;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::server::Server;

/// Runs the plugin, which must exit within 10 s. `answers` returns the response for a path.
fn plugin(answers: fn(&str) -> Option<Value>, arguments: &str) -> Output {
    let server = Server::start(move |request| answers(&request.path));
    let began = Instant::now();
    let output = server.plugin(arguments).output().unwrap();
    assert!(began.elapsed() < Duration::from_secs(10), "{arguments} took {:?}", began.elapsed());
    output
}

/// mon.b is out of quorum, no node is spare, and no monitor answers through the proxy.
fn degraded(path: &str) -> Option<Value> {
    if path.contains("/proxy/") {
        return None;
    }
    if path.contains("/pods") {
        let pod = |name: &str| {
            json!({
                "metadata": {"name": format!("sample-mon-{name}-0"), "labels": {"moncluster.io/member": name}},
                "spec": {"containers": [{"name": "mon", "ports": [{"name": "http", "containerPort": 7480}]}]},
            })
        };
        return Some(json!({"metadata": {}, "items": (["a", "b", "c", "d"].map(pod))}));
    }
    if !path.contains("/monclusters/") {
        return Some(json!({"metadata": {}}));
    }
    let mut screen: Value = serde_json::from_str(include_str!("../../testdata/replacing.json")).unwrap();
    let mut status = screen["status"].take();
    status["operation"].take();
    status["quorum"]["observedTime"] = json!(moncluster_api::Moment::from(jiff::Timestamp::now()));
    status["healing"] = json!({"noSpareNode": "add a node"});
    Some(json!({
        "apiVersion": "moncluster.io/v1alpha1", "kind": "MonCluster", "metadata": {"name": "sample"},
        "spec": {}, "status": status,
    }))
}

#[test]
fn doctor_does_not_wait_for_monitors_that_are_down() {
    let output = plugin(degraded, "doctor -c sample");
    assert!(String::from_utf8_lossy(&output.stdout).contains("no response within 3 s"), "{output:?}");
}

#[test]
fn a_dry_run_fails_without_a_spare_node() {
    let output = plugin(degraded, "replace b --dry-run -c sample");
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("rejected: there is no spare node"),
        "{output:?}"
    );
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn no_command_waits_for_an_api_server_that_hangs() {
    std::thread::scope(|scope| {
        for command in [
            "status",
            "doctor -c sample",
            "replace b --wait -c sample",
            "pause -c sample",
            "ceph -s",
            "remove-osd 1",
        ] {
            scope.spawn(move || {
                let output = plugin(|_| None, command);
                assert!(
                    String::from_utf8_lossy(&output.stderr).contains("did not answer within"),
                    "{output:?}"
                );
                assert_eq!(output.status.code(), Some(1));
            });
        }
    });
}
