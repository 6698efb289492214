//! `kubectl moncluster adopt`.

use serde_json::{Value, json};

use crate::objects::failure;
use crate::server::Server;

fn volume(name: &str, claim: &str) -> Value {
    json!({
        "metadata": {"name": name},
        "spec": {"persistentVolumeReclaimPolicy": "Retain", "claimRef": {"namespace": "old", "name": claim, "uid": "1"}},
        "status": {"phase": "Released"},
    })
}

/// Serves the volumes of a cluster whose mon.a was replaced by mon.b, after `change` has modified them.
fn serve(change: impl FnOnce(&mut Vec<Value>)) -> Server {
    let claims = ["ceph-mon-a-data", "ceph-mon-b-data", "ceph-osd-0", "other-osd-0"];
    let mut volumes =
        claims.iter().enumerate().map(|(index, claim)| volume(&format!("pv{index}"), claim)).collect();
    change(&mut volumes);
    Server::start(move |request| {
        let (method, path) = (request.method.as_str(), request.path.split('?').next()?);
        Some(match (method, path.rsplit('/').next()?) {
            ("GET", "persistentvolumes") => json!({"metadata": {}, "items": volumes}),
            ("POST", "pods") => {
                json!({"metadata": {"name": request.body["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"]}})
            }
            ("GET", "log") if path.contains("mon-a") => {
                "epoch 1\nfsid f\n0: v2:10.0.0.1:3300/0 mon.a\n".into()
            }
            ("GET", "log") => "epoch 2\nfsid f\n0: v2:10.0.0.2:3300/0 mon.b\n".into(),
            ("GET", _) if path.contains("/pods/") => json!({"status": {"phase": "Succeeded"}}),
            ("GET", _) => failure(404, "NotFound"),
            _ => json!({}),
        })
    })
}

fn has_written(server: &Server) -> bool {
    ["POST", "PATCH", "DELETE"].iter().any(|method| !server.requests(method).is_empty())
}

#[test]
fn the_newest_monmap_decides_which_monitors_are_adopted() {
    let server = serve(|_| ());
    server.check(
        "adopt -c ceph --from old --image ceph --mon-image mon",
        0,
        "mon.a is not in monmap epoch 2",
    );
    let patches = server.requests("PATCH");
    let [.., last] = &patches[..] else { panic!("nothing was patched") };
    assert_eq!(patches.len(), 4, "three volumes and one PVC: {patches:?}");
    assert!(last.path.contains("/persistentvolumeclaims/ceph-mon-b-data"));
    assert_eq!(last.body["metadata"]["annotations"]["moncluster.io/address"], "10.0.0.2:3300");
    assert!(
        server
            .requests("DELETE")
            .iter()
            .any(|it| it.path.contains("/persistentvolumeclaims/ceph-mon-a-data"))
    );
}

#[test]
fn a_dry_run_and_a_doubtful_adoption_change_nothing() {
    type Change = fn(&mut Vec<Value>);
    let cases: [(Change, &str, i32, &str); 7] = [
        (|_| (), "--from old --dry-run", 0, "PV pv2 would become PVC ceph/ceph-osd-0"),
        (|_| (), "--from typo", 1, "no PersistentVolume belonged to typo/ceph"),
        (|_| (), "--from old --pvc typo", 1, "PVC old/typo"),
        (|_| (), "--from old", 1, "--image"),
        (|it| it[2]["status"]["phase"] = "Bound".into(), "--from old", 1, "PV pv2 is in use"),
        (|it| it[2]["spec"]["persistentVolumeReclaimPolicy"] = "Delete".into(), "--from old", 1, "to Retain"),
        (|it| it.push(volume("pv9", "ceph-osd-0")), "--from old", 1, "PV pv2 and PV pv9"),
    ];
    for (change, flags, code, text) in cases {
        let server = serve(change);
        server.check(&format!("adopt -c ceph {flags}"), code, text);
        assert!(!has_written(&server), "{text}");
    }
}

#[test]
fn an_adoption_is_not_done_while_a_pvc_is_terminating() {
    for (cluster, code, text) in [
        (json!({"metadata": {"name": "ceph"}, "spec": {}}), 0, "PVCs left to adopt: 1"),
        (failure(404, "NotFound"), 1, "PVC ceph-osd-0 is still Terminating"),
    ] {
        let server = Server::start(move |request| {
            Some(match request.path.split('?').next()?.rsplit('/').next()? {
                "persistentvolumes" => json!({"metadata": {}, "items": [volume("pv", "ceph-osd-0")]}),
                "ceph-osd-0" => json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}}),
                _ => cluster.clone(),
            })
        });
        assert!(!server.check("adopt -c ceph --from old --no-monitors", code, text).contains("done"));
        assert!(!has_written(&server));
    }
}
