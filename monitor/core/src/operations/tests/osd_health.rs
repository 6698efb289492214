//! Health checks and required client features that derive from the OSD map and the OSDs' metadata.

use mon_osdmap::OsdId;
use mon_types::features::Features;
use mon_types::message::MOSDBoot;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, fsid};
use super::health_checks::{check, run, set};
use crate::effect::Effect;

const UUID: &str = "7d5b1b1e-5f0e-4c55-8d2c-0c2f5a1f3e10";

fn with_osd(release: Release, addrs: &str, objectstore: &str) -> World {
    with_metadata(release, addrs, &[("osd_objectstore", objectstore)])
}

fn with_metadata(release: Release, addrs: &str, metadata: &[(&str, &str)]) -> World {
    let mut world = World::of_release(release);
    run(&mut world, json!({"prefix": "osd new", "uuid": UUID}));
    let session = world.open_session_at("osd.0", "allow profile osd", addrs);
    let mut boot = MOSDBoot { osd_features: Features::all(release).0, ..Default::default() };
    (boot.superblock.cluster, boot.superblock.whoami) = (fsid(), OsdId(0));
    boot.superblock.osd = UUID.parse().unwrap();
    boot.metadata.extend(metadata.iter().map(|(key, value)| ((*key).into(), (*value).into())));
    world.client_send(session, 1, boot);
    assert_eq!(world.json(json!({"prefix": "osd stat"}))["num_up_osds"], 1);
    world
}

/// The texts are those of ceph-mon 18 and 20.
#[test]
fn an_osd_outside_the_public_network_is_an_error() {
    let unreachable = |release, addrs, network| {
        let mut world = with_osd(release, addrs, "bluestore");
        set(&mut world, "public_network", network);
        check(&mut world, "OSD_UNREACHABLE")
    };
    let (both, networks) = ("[v2:127.0.0.1:6800/1,v1:127.0.0.1:6801/1]", "10.9.0.0/16, fd00::/64");
    let lines =
        ["1 osds(s) is not reachable", "osd.0's public address is not in '10.9.0.0/16, fd00::/64' subnet"];
    assert_eq!(unreachable(Release::Reef, both, networks), lines);
    assert_eq!(unreachable(Release::Tentacle, both, networks), lines);
    assert!(unreachable(Release::Pacific, both, networks).is_empty());
    assert!(unreachable(Release::Tentacle, both, "10.9.0.0/16,127.0.0.0/8").is_empty());
    assert!(unreachable(Release::Tentacle, "[v2:[fd00::1]:6800/1,v1:[fd00::1]:6801/1]", networks).is_empty());
    assert!(unreachable(Release::Tentacle, "v2:127.0.0.1:6800/1", networks).is_empty());
}

#[test]
fn filestore_is_a_warning_at_release_18() {
    let addrs = "v2:127.0.0.1:6800/1";
    for (release, backend) in [(Release::Pacific, "filestore"), (Release::Reef, "bluestore")] {
        assert!(check(&mut with_osd(release, addrs, backend), "OSD_FILESTORE").is_empty());
    }
    let mut world = with_osd(Release::Reef, addrs, "filestore");
    assert_eq!(check(&mut world, "OSD_FILESTORE")[0], "1 osd(s) is running Filestore [Deprecated]");
    set(&mut world, "mon_warn_on_filestore_osds", "false");
    assert!(check(&mut world, "OSD_FILESTORE").is_empty());
    set(&mut world, "mon_warn_on_filestore_osds", "true");
    run(&mut world, json!({"prefix": "osd down", "ids": ["0"]}));
    assert!(!check(&mut world, "OSD_FILESTORE").is_empty());
    run(&mut world, json!({"prefix": "osd rm", "ids": ["0"]}));
    assert!(check(&mut world, "OSD_FILESTORE").is_empty());
}

/// The bits are those that ceph-mon 20 logs as it adjusts its messenger's policy.
#[test]
fn required_features_follow_the_map() {
    let mut world = World::new();
    let mut after = |command: Value| {
        run(&mut world, command);
        let required =
            |effect: &Effect| if let Effect::RequireFeatures(bits) = effect { Some(bits.0) } else { None };
        world.effects.iter().rev().find_map(required).unwrap()
    };
    let compat = |version| json!({"prefix": "osd set-require-min-compat-client", "version": version});
    assert_eq!(after(compat("luminous")), 0);
    assert_eq!(after(compat("squid")), 0x2000_0000_0000_0000);
    let msr = ["k=2", "m=2", "crush-osds-per-failure-domain=2", "crush-num-failure-domains=2"];
    after(json!({"prefix": "osd erasure-code-profile set", "name": "m", "profile": msr}));
    let rule = json!({"prefix": "osd crush rule create-erasure", "name": "m", "profile": "m"});
    assert_eq!(after(rule), 0x2200_0040_0000_0000);
    assert_eq!(after(json!({"prefix": "osd crush rule rm", "name": "m"})), 0x2000_0000_0000_0000);

    let mut map = world.services.osdmap().clone();
    map.pg_upmap_primaries.insert("1.0".parse().unwrap(), OsdId(0));
    assert_eq!(map.required_features().0, 0x2200_0000_9000_0000);
}

#[test]
fn numa_status_shows_the_nodes_of_network_storage_and_affinity() {
    let metadata = [
        ("hostname", "7"),
        ("network_numa_node", "1"),
        ("network_numa_nodes", "1"),
        ("objectstore_numa_nodes", "0,1"),
        ("objectstore_numa_node", "unknown"),
        ("numa_node", "1"),
        ("numa_node_cpus", "2-4,9"),
    ];
    let mut world = with_metadata(Release::Reef, "v2:127.0.0.1:6800/1", &metadata);
    let command = json!({"prefix": "osd numa-status"});
    let text = world.text(&command);
    let row: Vec<_> = text.lines().nth(1).unwrap().split_whitespace().collect();
    assert_eq!(row, ["0", "7", "1", "0,1", "1", "2-4,9"]);
    let expected = json!([{
        "osd": 0, "host": "7", "network_numa_node": 1, "numa_node": 1,
        "network_numa_nodes": [1], "objectstore_numa_nodes": [0, 1], "numa_node_cpus": [2, 3, 4, 9],
    }]);
    assert_eq!(world.json(command), expected);
}

#[test]
fn group_flags_apply_to_the_targets_before_all() {
    let mut world = with_osd(Release::Reef, "v2:127.0.0.1:6800/1", "bluestore");
    for host in ["before", "after"] {
        run(&mut world, json!({"prefix": "osd crush add-bucket", "name": host, "type": "host"}));
    }
    run(&mut world, json!({"prefix": "osd add-noout", "ids": ["before", "all", "after"]}));
    assert_eq!(check(&mut world, "OSD_FLAGS")[1..], ["osd.0 has flags noout", "host before has flags noout"]);
}

/// In ceph-mon, `mon_health_max_detail` limits only the PG checks and `AUTH_INSECURE_GLOBAL_ID_RECLAIM`.
#[test]
fn health_detail_lists_more_osds_than_mon_health_max_detail() {
    let mut world = World::new();
    (0..60).for_each(|_| run(&mut world, json!({"prefix": "osd create"})));
    run(&mut world, json!({"prefix": "osd add-noout", "ids": ["all"]}));
    assert_eq!(check(&mut world, "OSD_FLAGS")[1..].len(), 60);
}
