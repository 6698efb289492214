//! `remove-osd`, and the storage in `status` and `doctor`.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::{Value, json};

use crate::objects::{condition, failure, serve};

#[test]
fn a_removal_names_the_uuid_and_drops_only_stale_requests() {
    let server = serve(|it| {
        it.storage["metadata"]["annotations"] = json!({
            "moncluster.io/remove-osd-0": "uuid-0",
            "moncluster.io/remove-osd-2": "an earlier osd.2",
            "moncluster.io/remove-osd-9": "uuid-9",
            "other": "kept",
        });
    });
    server.check("remove-osd 9", 1, "has no osd.9");
    server.check("remove-osd osd.1", 0, "a new OSD replaces it");
    server.check("remove-osd 0 --cancel", 0, "osd.0 is cancelled");
    let patches = server.requests("PATCH");
    let with_stale = |id: u32, value: Option<&str>| {
        let key = format!("moncluster.io/remove-osd-{id}");
        json!({key: value, "moncluster.io/remove-osd-2": null, "moncluster.io/remove-osd-9": null})
    };
    assert_eq!(patches[0].body["metadata"], json!({"annotations": with_stale(1, Some("uuid-1"))}));
    assert_eq!(
        patches[1].body["metadata"],
        json!({"annotations": with_stale(0, None), "resourceVersion": "7"})
    );
}

#[test]
fn a_dry_run_predicts_the_result() {
    let server = serve(|it| it.storage["spec"]["osds"] = json!({"count": 2}));
    server.check("remove-osd 1 --dry-run", 0, "no new OSD replaces it");
    assert!(server.requests("PATCH")[0].path.contains("dryRun=All"));
    serve(|it| it.storage["spec"]["paused"] = json!(true)).check("remove-osd 1 --dry-run", 1, "is paused");
}

#[test]
fn a_purge_cannot_be_cancelled() {
    let server = serve(|it| it.storage["status"]["osds"][1]["state"] = json!("Purging"));
    server.check("remove-osd 1 --cancel", 1, "too late");
    assert!(server.requests("PATCH").is_empty());
}

#[test]
fn waiting_ends_with_the_result() {
    for (flags, uuid, state, code, text) in [
        ("--wait", "uuid-1", "Removed", 0, "kubectl delete pvc -n ceph data-osd-1"),
        ("--wait", "a later osd.1", "Creating", 0, "done: osd.1 is removed\n"),
        ("--wait", "uuid-1", "Up", 1, "reverted"),
        ("--wait --cancel", "uuid-1", "Up", 0, "done: osd.1 is Up"),
        ("--wait --cancel", "uuid-1", "Purging", 1, "too late"),
    ] {
        let server = serve(|it| {
            let later = it.patched_storage.insert(it.storage.clone());
            later["status"]["osds"][1] = json!({"id": 1, "uuid": uuid, "state": state});
        });
        server.check(&format!("remove-osd 1 {flags}"), code, text);
    }
}

#[test]
fn waiting_shows_why_the_drain_does_not_start() {
    let server = serve(|it| {
        it.storage["metadata"]["annotations"] = json!({"moncluster.io/remove-osd-1": "uuid-1"});
        it.storage["status"]["conditions"] = json!([condition("Ready", "False", "add an OSD")]);
    });
    let mut child = server.plugin("remove-osd 1 --wait").stdout(Stdio::piped()).spawn().unwrap();
    let progress = BufReader::new(child.stdout.take().unwrap()).lines().nth(2);
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(progress.unwrap().unwrap(), "osd.1 is Up; add an OSD");
}

#[test]
fn status_and_doctor_show_a_degraded_storage() {
    let server = serve(|it| {
        let status = &mut it.storage["status"];
        status["health"] = json!("HEALTH_WARN");
        status["healthChecks"] = json!(["OSD_DOWN"]);
        status["osdSummary"] = json!("2/3");
        status["osds"][2] = json!({"id": 2, "uuid": "uuid-2", "state": "Lost", "message": "remove it"});
        status["conditions"] =
            json!([condition("Ready", "False", "why"), condition("Degraded", "True", "why")]);
    });
    let screen = "
Storage    data: Ready False (Reason)
Health     HEALTH_WARN (OSD_DOWN)
Image      ceph:20, Ceph 20.2.4
OSDs       2/3 up, 4% of 30G used
PGs        33: 33 active, 33 clean
Alerts     Degraded True: Reason, why

  DAEMON      STATE   NODE  MESSAGE
  mgr.data-a  Active  n2
  osd.0       Up      n1
  osd.1       Up      n1
  osd.2       Lost    -     remove it
";
    server.check("status", 0, screen);
    server.check(
        "doctor",
        2,
        "storage Degraded True: Reason, why\nlook  osd.2 is Lost\n      -> remove it\n",
    );
    let json: Value = serde_json::from_str(&server.check("status -o json", 0, "")).unwrap();
    assert_eq!(json["storage"]["status"]["health"], "HEALTH_WARN");
}

#[test]
fn a_missing_driver_is_shown_although_the_storage_is_ready() {
    let server = serve(|it| {
        it.storage["status"]["conditions"] =
            json!([condition("Ready", "True", ""), condition("CsiReady", "False", "no node runs it")]);
    });
    server.check("status", 0, "CsiReady False: Reason, no node runs it");
    server.check("doctor", 2, "look  storage CsiReady False: Reason, no node runs it");
}

#[test]
fn a_driver_that_no_pvc_needs_is_no_fault() {
    let server = serve(|it| {
        let mut csi = condition("CsiReady", "False", "no node runs it");
        csi["reason"] = "DriverNotNeeded".into();
        it.storage["status"]["conditions"] = json!([condition("Ready", "True", ""), csi]);
    });
    server.check("doctor", 0, "ok    no node runs it");
}

#[test]
fn doctor_names_a_failed_mount_of_this_storage_until_the_pod_gets_further() {
    let event = |reason: &str, second: u8| json!({"reason": reason, "message": "no\nmodule", "lastTimestamp": format!("2026-01-01T00:00:0{second}Z")});
    for (class, failed_at, code, text) in [
        ("files", 3, 2, "look  pod app/web waits for a volume: no module\n"),
        ("files", 1, 0, ""),
        ("another", 3, 0, ""),
    ] {
        let server = serve(|it| {
            it.storage["status"]["storageClasses"] = json!([class]);
            it.events = vec![event("FailedMount", failed_at), event("Pulling", 2)];
        });
        assert!(!server.check("doctor", code, text).contains("not checked"));
    }
}

#[test]
fn doctor_warns_of_unchecked_mounts_unless_it_only_lacks_the_right() {
    for (status, reason, code) in [(403, "Forbidden", 0), (500, "InternalError", 2)] {
        serve(|it| it.claim = failure(status, reason)).check("doctor", code, "mounts not checked");
    }
}

#[test]
fn doctor_names_a_fenced_node_once_and_several_lost_osds_as_critical() {
    let server = serve(|it| {
        let fence = |address| json!({"node": "n2", "address": address, "blocklisted": true});
        it.cluster["status"]["fencedNodes"] = json!(["192.0.2.1", "192.0.2.2"].map(fence));
        (0..2).for_each(|id| it.storage["status"]["osds"][id]["state"] = "Lost".into());
    });
    assert_eq!(server.check("doctor", 3, "-> reboot the node").matches("n2 is fenced").count(), 1);
}

#[test]
fn unavailable_storage_is_critical_once_it_has_pgs() {
    serve(|_| ()).check("doctor", 0, "ok    storage data: health HEALTH_OK, 3/3 OSDs up");
    serve(|it| it.storage["status"] = json!({})).check("doctor", 2, "never reconciled CephStorage data");
    for (pgs, code) in [(0, 2), (33, 3)] {
        let server = serve(|it| {
            it.storage["status"]["pgs"] = json!({"total": pgs});
            it.storage["status"]["conditions"] = json!([condition("Available", "False", "")]);
        });
        server.check("doctor", code, "storage Available False");
    }
}

#[test]
fn the_monitors_are_shown_without_access_to_the_storage() {
    for (status, reason, code) in [(404, "NotFound", 0), (403, "Forbidden", 0), (500, "InternalError", 2)] {
        let server = serve(|it| it.storage = failure(status, reason));
        assert_eq!(server.check("status", 0, "mon.a leads").contains("Storage"), status != 404);
        assert_eq!(server.check("doctor", code, "quorum Full").contains("not checked"), status != 404);
        assert!(!server.check("status -o json", 0, "quorum").contains("\"storage"));
    }
}

#[test]
fn doctor_does_not_trust_a_status_whose_monitors_are_gone() {
    serve(|it| it.monitors.clear()).check("doctor", 3, "cannot confirm that: it has no pod");
}

#[test]
fn a_release_includes_the_guard_of_the_storage() {
    let server =
        serve(|it| it.storage["metadata"]["finalizers"] = json!(["other", "moncluster.io/volumes-in-use"]));
    server.check("release", 0, "released");
    assert_eq!(server.requests("PATCH")[0].body["metadata"]["finalizers"], json!(["other"]));
}

#[test]
fn a_request_is_repeated_only_after_a_conflict() {
    for command in ["replace a", "remove-osd 1"] {
        for (status, reason, code, patches) in [(409, "Conflict", 0, 2), (403, "Forbidden", 1, 1)] {
            let server = serve(|it| it.patch_failure = Some(failure(status, reason)));
            server.check(command, code, "");
            assert_eq!(server.requests("PATCH").len(), patches, "{command}");
        }
    }
}
