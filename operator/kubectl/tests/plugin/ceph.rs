//! `kubectl moncluster ceph`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

use serde_json::json;

use crate::objects::{failure, serve};
use crate::server::Server;

/// The exit code of the mock kubectl.
const EXECUTED: i32 = 22;

fn spawn(command: &mut Command) -> Child {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

fn is_pod_deleted(server: &Server) -> bool {
    server.requests("DELETE").iter().any(|request| request.path.contains("/pods/sample-cli-x"))
}

#[test]
fn arguments_streams_and_exit_code_are_passed_unchanged() {
    let server = serve(|_| ());
    let mut child = spawn(server.plugin("ceph --context test -i - -n x --image y").args(["a b; $(c)", ""]));
    let input: Vec<u8> = (0..=255).cycle().take(1 << 20).collect();
    let (mut stdin, copy) = (child.stdin.take().unwrap(), input.clone());
    std::thread::spawn(move || stdin.write_all(&copy));
    let output = child.wait_with_output().unwrap();
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "[exec][--namespace][ceph][--context=test][--stdin][--container][ceph][sample-cli-x][--]\
         [ceph][--connect-timeout=10][-i][-][-n][x][--image][y][a b; $(c)][]\n"
    );
    assert!(output.stdout == input);
    assert_eq!(output.status.code(), Some(EXECUTED));
    assert!(is_pod_deleted(&server));

    let pod = &server.requests("POST")[0].body;
    assert_eq!(pod["metadata"]["labels"], json!({"moncluster.io/cli": "sample"}));
    assert_eq!(pod["spec"]["containers"][0]["image"], "ceph:20");
    assert_eq!(pod["spec"]["imagePullSecrets"][0]["name"], "pull");
    assert_eq!(pod["spec"]["nodeSelector"]["role"], "storage");
    assert_eq!(pod["spec"]["tolerations"][0]["key"], "storage");
}

#[test]
fn a_signal_deletes_the_pod() {
    for (signal, code) in [("INT", 130), ("TERM", 143), ("HUP", 129)] {
        let server = serve(|_| ());
        let mut child = spawn(&mut server.plugin("ceph -w"));
        // The mock runs until its stdin is closed, which `wait` would do.
        let _stdin = child.stdin.take();
        BufReader::new(child.stderr.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
        Command::new("sh").arg("-c").arg(format!("kill -{signal} {}", child.id())).status().unwrap();
        assert_eq!(child.wait().unwrap().code(), Some(code));
        assert!(is_pod_deleted(&server));
    }
}

#[test]
fn a_pod_that_cannot_start_is_reported_and_deleted() {
    let server =
        serve(|it| it.container = json!({"waiting": {"reason": "ErrImagePull", "message": "no tag"}}));
    server.check("ceph -s", 1, "pod sample-cli-x cannot start: ErrImagePull: no tag");
    assert!(is_pod_deleted(&server));
}

#[test]
fn no_pod_is_created_for_a_command_that_cannot_work() {
    for (server, error) in [
        (serve(|it| it.cluster["status"]["quorum"]["state"] = json!("Lost")), "have no quorum"),
        (serve(|it| it.cluster["status"]["hibernatedSince"] = json!("2026-01-01T00:00:00Z")), "hibernated"),
        (serve(|it| it.secret = failure(404, "NotFound")), "Secret sample-admin-keyring does not exist"),
        (serve(|it| it.storage = failure(404, "NotFound")), "has no CephStorage"),
        (serve(|it| it.storage = failure(403, "Forbidden")), "--image: Forbidden (HTTP 403)\n"),
        (serve(|it| it.storage["status"] = json!({})), "has not passed its check"),
    ] {
        server.check("ceph -s", 1, error);
        assert!(server.requests("POST").is_empty());
    }
}

#[test]
fn a_named_image_needs_neither_the_storage_nor_the_operator() {
    let server = serve(|it| {
        it.storage = failure(403, "Forbidden");
        it.secret = failure(403, "Forbidden");
        it.cluster["status"]["quorum"]["state"] = json!("Lost");
        it.cluster["status"]["quorum"]["observedTime"] = json!("2020-01-01T00:00:00Z");
    });
    server.check("ceph --image ceph:18 -s", EXECUTED, "may have no quorum");
    assert_eq!(server.requests("POST")[0].body["spec"]["containers"][0]["image"], "ceph:18");
}

#[test]
fn a_placement_that_was_rolled_back_is_not_used() {
    let server = serve(|it| {
        it.storage["status"]["rolledBack"] = json!({"generation": 2, "message": ""});
        it.storage["status"]["lastGood"] = json!({"placement": {"nodeSelector": {"role": "good"}}});
    });
    server.check("ceph -s", EXECUTED, "[-s]");
    assert_eq!(server.requests("POST")[0].body["spec"]["nodeSelector"]["role"], "good");
}

#[test]
fn rbd_and_rados_run_as_the_user_that_the_namespace_gave_to_the_monitors() {
    let server = serve(|it| {
        it.monitors[0]["spec"]["containers"][0]["securityContext"] = json!({"runAsUser": 1_000_680_000})
    });
    server.check("rbd ls", EXECUTED, "[--][rbd][--client-mount-timeout=10][ls]");
    server.check("rados put x -", EXECUTED, "[--stdin]");
    assert_eq!(server.requests("POST")[0].body["spec"]["securityContext"]["runAsUser"], 1_000_680_000);
}
