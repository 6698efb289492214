//! Data directories of released versions open without data loss.
//!
//! `testdata/b921774.tar.gz` is mon.a of a cluster of three that had keys, entities, a muted check and a learner, as commit
//! b921774 (store format 1) left it.

use std::path::Path;
use std::process::Command;

use mon_core::config::{Config, Identity};
use mon_core::monitor::Monitor;
use mon_rocksdb::TableFormat;
use mon_types::features::{Features, MonFeatures};
use mon_types::kv::KvRead;
use mon_types::release::Release;

#[test]
fn store_of_format_1_keeps_its_content() {
    let folder = tempfile::tempdir().unwrap();
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/b921774.tar.gz");
    let tar = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(folder.path()).status().unwrap();
    assert!(tar.success());
    let data = folder.path().join("mon.a");
    let release = Release::Tentacle;
    let store = mon_rocksdb::open(&data, TableFormat::for_release(release.number().0)).unwrap();

    let identity = Identity {
        name: "a".into(),
        addrs: "v2:127.0.0.1:40300".parse().unwrap(),
        fsid: "13f9a82a-c4c3-4eac-a5e5-075903d2c746".parse().unwrap(),
        release,
        features: Features::all(release),
        mon_features: MonFeatures::all(release),
        enables_point_release_features: false,
        crush_location: Default::default(),
        metadata: Default::default(),
        command_table: Default::default(),
        extra_probe_peers: Vec::new(),
    };
    let monitor = Monitor::new(identity, Config::default(), [1; 32], &store).unwrap();
    let services = monitor.operations();
    assert_eq!((services.monmap().epoch.0, services.monmap().size()), (2, 3));
    assert_eq!(services.learners()["e"].to_string(), "v2:127.0.0.1:45999/0");
    for service in ["auth", "health", "kv", "logm", "monmap"] {
        let stored = store.read_version(service, "last_committed").unwrap();
        assert!(stored.0 > 0 && services.versions()[service] == stored, "{service}");
    }

    let keys = store.scan("mon_config_key", "", 100).unwrap();
    assert_eq!(keys.len(), 40);
    for (key, value) in &keys {
        match key.strip_prefix("app/key") {
            Some(number) => assert_eq!(value, &format!("value {number}")),
            None => assert_eq!((key.as_str(), value.len()), ("app/big", 40_000)),
        }
    }
}
