//! Access to `/v1` of a real monitor without a token, and the resulting audit log entries.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::time::Duration;

use rustix::process::{Uid, geteuid};
use serde_json::json;
use support::Dev;
use support::http::Endpoint;
use ureq::http::Method;

#[test]
fn changes_are_in_the_audit_log_without_values() {
    let dev = Dev::up("3", &[]);
    let [leader, peon] = [100, 101].map(|offset| Endpoint::at(dev.port + offset));
    assert_eq!(leader.request(Method::PUT, "/v1/kv/one", &[], "top-secret").status, 204);
    assert_eq!(peon.request(Method::PUT, "/v1/kv/two", &[("if-none-match", "*")], "top-secret").status, 200);
    assert_eq!(peon.request(Method::DELETE, "/v1/kv/one", &[], "").status, 204);
    assert_eq!(peon.request(Method::POST, "/v1/leader/step-down", &[], "").status, 200);
    let from = format!("127.0.0.1:0/0' entity='client.http-uid-{}'", geteuid().as_raw());
    let last = json!({"prefix": "log last", "num": 100, "channel": "audit"}).to_string();
    let mut audit = String::new();
    let complete = moncluster_wait::until("the audit lines", Duration::from_secs(60), || {
        audit = dev.commands(std::slice::from_ref(&last)).concat();
        let has = |command: &&str| audit.lines().any(|line| line.contains(&from) && line.contains(command));
        Ok(["config-key set", "config-key cas", "config-key rm", "mon step-down"]
            .iter()
            .all(has)
            .then_some(()))
    });
    assert!(complete.is_ok() && !audit.contains("top-secret"), "{audit}");
}

mod system_tier {
    use super::*;

    #[test]
    fn another_local_user_gets_only_probes_and_metrics() {
        assert!(geteuid().is_root(), "run this test as root");
        let dev = Dev::up("1", &[]);
        dev.put(0..1);
        let port = dev.port + 100;
        // Linux changes the user of the calling thread only.
        let as_another_user = std::thread::spawn(move || {
            let uid = Uid::from_raw(1234);
            rustix::thread::set_thread_res_uid(uid, uid, uid).unwrap();
            let endpoint = Endpoint::at(port);
            for (method, path) in [
                (Method::GET, "/v1/kv/key/0"),
                (Method::PUT, "/v1/kv/planted"),
                (Method::DELETE, "/v1/kv/key/0"),
                (Method::GET, "/v1/watch"),
                (Method::GET, "/v1/events"),
                (Method::GET, "/v1/status"),
                (Method::POST, "/v1/leader/step-down"),
            ] {
                let answer = endpoint.request(method, path, &[], "");
                assert!(answer.status == 403 && answer.text.contains("uid 1234"), "{path}: {answer:?}");
            }
            for path in ["/livez", "/metrics"] {
                assert_eq!(endpoint.request(Method::GET, path, &[], "").status, 200, "{path}");
            }
        });
        as_another_user.join().unwrap();
        assert_eq!(Endpoint::at(port).get("/v1/kv?prefix=planted")["keys"], json!([]));
        dev.expect(0..1);
    }
}
