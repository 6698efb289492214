//! The plugin against an API server on loopback that leaves some requests unanswered.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

/// Returns the response for a path. `None` leaves the request unanswered.
type Answers = fn(&str) -> Option<Value>;

fn serve(stream: &TcpStream, answers: Answers) {
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    let Some(request) = lines.next() else { return };
    lines.by_ref().find(String::is_empty);
    if let Some(body) = answers(request.split(' ').nth(1).unwrap()).map(|body| body.to_string()) {
        let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}", body.len());
        write!(&mut &*stream, "{head}\r\n\r\n{body}").unwrap();
    }
    // Waits until the client closes the connection.
    lines.for_each(drop);
}

/// Runs the plugin, which must exit within 10 s.
fn plugin(answers: Answers, arguments: &str) -> Output {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || serve(&stream, answers));
        }
    });
    let config = json!({
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "namespace": "ceph"}}],
        "clusters": [{"name": "test", "cluster": {"server": format!("http://{address}")}}],
    });
    let path = format!("{}/kubeconfig-{}", env!("CARGO_TARGET_TMPDIR"), address.port());
    std::fs::write(&path, config.to_string()).unwrap();
    let began = Instant::now();
    let mut command = Command::new(env!("CARGO_BIN_EXE_kubectl-moncluster"));
    let output = command.env_clear().env("KUBECONFIG", &path).args(arguments.split(' ')).output().unwrap();
    std::fs::remove_file(path).unwrap();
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
    let mut screen: Value = serde_json::from_str(include_str!("../testdata/replacing.json")).unwrap();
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
        for command in ["status", "doctor -c sample", "replace b --wait -c sample", "pause -c sample"] {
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
