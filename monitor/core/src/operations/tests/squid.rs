//! Where Squid differs from Reef or Tentacle. The expected values are from the source of a Squid pre-release
//! (Ceph commit 4c76c50).

use mon_types::features::Features;
use mon_types::message::MOSDBoot;
use mon_types::release::Release;
use serde_json::json;

use super::harness::{World, fsid};
use super::stretch::run_all;

const UUID: &str = "00000009-0000-4000-8000-000000000009";

#[test]
fn squid_accepts_its_own_options_and_rejects_removed_ones() {
    let mut world = World::of_release(Release::Squid);
    for (name, value, is_accepted) in [
        ("mds_log_major_segment_event_ratio", "6", true),
        ("rgw_d4n_host", "10.0.0.1", true),
        ("rgw_d4n_port", "6380", true),
        ("rgw_filter", "d4n", true),
        ("rgw_filter", "posix", true),
        ("mon_cluster_log_file_level", "info", true),
        ("mon_cluster_log_to_syslog_level", "warn", true),
        ("rgw_filter", "trace", false),
        ("mds_log_max_segments", "7", false),
        ("leveldb_cache_size", "1M", false),
        ("osd_pg_stat_report_interval_max", "5", false),
    ] {
        let reply =
            world.run(&json!({"prefix": "config set", "who": "global", "name": name, "value": value}));
        assert_eq!(reply.code == 0, is_accepted, "{name} {value}: {}", reply.message);
    }
    let get = json!({"prefix": "config get", "who": "osd", "key": "osd_scrub_reservation_timeout"});
    assert_eq!(world.text(&get).trim(), "300000");
}

#[test]
fn squid_does_not_check_for_filestore() {
    for (release, is_raised) in [(Release::Reef, true), (Release::Squid, false)] {
        let mut world = World::of_release(release);
        run_all(&mut world, &[json!({"prefix": "osd new", "uuid": UUID})]);
        let session = world.open_session(1, "osd.0", "allow profile osd");
        let mut boot = MOSDBoot { osd_features: Features::all(release).0, ..Default::default() };
        (boot.superblock.cluster, boot.superblock.osd) = (fsid(), UUID.parse().unwrap());
        boot.metadata.insert("osd_objectstore".into(), "filestore".into());
        world.client_send(session, 1, boot);
        world.advance_secs(10);
        let health = world.json(json!({"prefix": "health"}));
        assert_eq!(health["checks"].get("OSD_FILESTORE").is_some(), is_raised, "{release}");
    }
}

#[test]
fn squid_does_not_limit_crimson_to_replicated_pools() {
    let create = json!({
        "prefix": "osd pool create", "pool": "ec", "pool_type": "erasure", "autoscale_mode": "off", "crimson": true,
    });
    for (release, reason) in
        [(Release::Reef, "only supports replicated pools"), (Release::Squid, "set-allow-crimson must be set")]
    {
        let message = World::of_release(release).run(&create).message;
        assert!(message.contains(reason), "{release}: {message}");
    }
}
