//! Differences of Quincy and Squid from the adjacent releases. The expected values are from Ceph's source and
//! release notes.

use mon_osdmap::OsdId;
use mon_types::features::{Features, MonFeatures};
use mon_types::health::HealthCheckMap;
use mon_types::message::MOSDBoot;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, fsid, identity};
use super::stretch::run_all;
use crate::command::table::Table;
use crate::config::{Config, Identity};
use crate::effect::Effects;
use crate::operations::Operations;
use crate::service::versions::read_optional;

const UUID: &str = "00000009-0000-4000-8000-000000000009";

/// Returns the numbers of the releases for which `holds` is true.
fn releases(holds: impl Fn(Release) -> bool) -> Vec<u8> {
    Release::ALL.into_iter().filter(|release| holds(*release)).map(|release| release as u8).collect()
}

fn health(world: &mut World) -> Value {
    world.advance_secs(10);
    world.json(json!({"prefix": "health"}))["checks"].take()
}

fn boots(world: &mut World, release: Release) -> bool {
    boots_with(world, Features::all(release))
}

fn boots_with(world: &mut World, features: Features) -> bool {
    run_all(world, &[json!({"prefix": "osd new", "uuid": UUID})]);
    let session = world.open_session(1, "osd.0", "allow profile osd");
    let mut boot = MOSDBoot { osd_features: features.0, ..Default::default() };
    boot.superblock.cluster = fsid();
    boot.superblock.osd = UUID.parse().unwrap();
    world.client_send(session, 1, boot);
    world.services.osdmap().is_up(OsdId(0))
}

#[test]
fn commands_come_with_their_release() {
    for (prefix, wanted) in [
        ("mds dump", &[16][..]),
        ("fs rename", &[17, 18, 19, 20]),
        ("osd pg-upmap-primary", &[18, 19, 20]),
        ("auth rotate", &[19, 20]),
        ("mds last-seen", &[19, 20]),
        ("osd pool availability-status", &[20]),
    ] {
        assert_eq!(
            releases(|release| Table::for_release(release).find(prefix).is_some()),
            wanted,
            "{prefix}"
        );
    }
}

#[test]
fn options_come_with_their_release() {
    for (name, wanted) in [
        ("ms_osd_compress_mode", &[17, 18, 19, 20][..]),
        ("osd_pool_default_crimson", &[18, 19, 20]),
        ("mds_log_trim_threshold", &[19, 20]),
        ("mon_nvmeofgw_beacon_grace", &[20]),
    ] {
        let known = |release| {
            World::of_release(release).run(&json!({"prefix": "config help", "key": name})).code == 0
        };
        assert_eq!(releases(known), wanted, "{name}");
    }
}

#[test]
fn each_release_can_be_required_of_osds() {
    for release in Release::ALL {
        let mut world = World::of_release(release);
        run_all(&mut world, &[json!({"prefix": "osd require-osd-release", "release": release.name()})]);
        assert!(boots(&mut world, release), "{release}");
        assert_eq!(health(&mut world).get("OSD_UPGRADE_FINISHED"), None, "{release}");
    }
}

#[test]
fn upgraded_osds_raise_a_warning_with_the_count_of_ceph_mon() {
    let mut world = World::of_release(Release::Reef);
    world.services.state.identity.release = Release::Tentacle;
    assert!(boots(&mut world, Release::Tentacle));
    let message = "all OSDs are running tentacle or later but require_osd_release < tentacle";
    assert_eq!(
        health(&mut world)["OSD_UPGRADE_FINISHED"]["summary"],
        json!({"message": message, "count": 0})
    );
}

#[test]
fn a_quincy_osd_is_not_taken_for_reef() {
    assert_eq!(releases(|release| boots(&mut World::of_release(release), Release::Quincy)), [16, 17]);
}

#[test]
fn quincy_managers_create_their_pool_without_a_confirmation() {
    let creates = |release| {
        let mut world = World::of_release(release);
        world.run(&json!({"prefix": "osd pool create", "pool": ".mgr"}));
        world.text(&json!({"prefix": "osd pool ls"})).contains(".mgr")
    };
    assert_eq!(releases(creates), [16, 17]);
}

#[test]
fn file_systems_have_the_fields_of_their_release() {
    let dumps = Release::ALL.map(|release| {
        let mut world = World::of_release(release);
        run_all(&mut world, &["meta", "data"].map(|pool| json!({"prefix": "osd pool create", "pool": pool})));
        run_all(
            &mut world,
            &[json!({"prefix": "fs new", "fs_name": "vol", "metadata": "meta", "data": "data"})],
        );
        world.json(json!({"prefix": "fs dump"})).to_string()
    });
    for (field, wanted) in [
        ("flags_state", &[17, 18, 19, 20][..]),
        ("max_xattr_size", &[18, 19, 20]),
        ("btime", &[19, 20]),
        ("qdb_leader", &[19, 20]),
        ("quiesce subvolumes", &[19, 20]),
    ] {
        assert_eq!(releases(|release| dumps[release as usize - 16].contains(field)), wanted, "{field}");
    }
}

#[test]
fn squid_requires_aes256k_only_when_asked() {
    let required =
        |world: &mut World| world.json(json!({"prefix": "mon dump"}))["features"]["persistent"].to_string();
    let set_cipher = json!({"prefix": "mon set", "name": "auth_service_cipher", "value": "aes256k"});
    assert!(required(&mut World::new()).contains("cephx_auth_aes256k"));

    let mut world = World::of_release(Release::Squid);
    assert!(!required(&mut world).contains("cephx_auth_aes256k"));
    assert_eq!(health(&mut world).get("AUTH_INSECURE_SERVICE_TICKETS"), None);
    assert!(world.run(&set_cipher).message.contains("ceph mon feature set cephx_auth_aes256k"));

    let require = json!({"prefix": "mon feature set", "feature_name": "cephx_auth_aes256k", "yes_i_really_mean_it": true});
    run_all(&mut world, &[require]);
    assert!(health(&mut world).get("AUTH_INSECURE_SERVICE_TICKETS").is_some());
    run_all(&mut world, &[set_cipher]);
    assert_eq!(world.json(json!({"prefix": "mon dump"}))["auth_service_cipher"]["name"], "aes256k");
}

/// Rook sets the key types in every reconcile, and expects the feature from the image's version.
#[test]
fn drop_in_image_of_19_2_6_requires_aes256k() {
    let mut world = World::of_release(Release::Squid);
    let identity = Identity { enables_point_release_features: true, ..identity("a", Release::Squid) };
    world.services =
        Operations::new(&identity, &Config::default(), [9; 32], &world.store, &mut Effects::default())
            .unwrap();
    // cephadm and Rook set the policy also while a monitor is down.
    let absent = world.view.members.pop_last().unwrap();
    world.form_quorum();
    run_all(&mut world, &[json!({"prefix": "mon set", "name": "auth_service_cipher", "value": "aes256k"})]);
    world.lose_quorum();
    world.view.members.insert(absent);
    world.form_quorum();
    world.advance_secs(10);
    let dump = world.json(json!({"prefix": "mon dump"}));
    assert_eq!(dump["auth_service_cipher"]["name"], "aes256k");
    assert!(dump["features"]["persistent"].to_string().contains("cephx_auth_aes256k"));
}

#[test]
fn beside_ceph_mon_the_features_are_those_of_the_whole_quorum() {
    for (features, is_required) in [(MonFeatures(0x7ff), false), (MonFeatures::all(Release::Squid), true)] {
        let mut world = World::of_release(Release::Squid);
        world.lose_quorum();
        (world.view.all_moncluster, world.view.mon_features) = (false, features);
        world.form_quorum();
        world.advance_secs(10);
        let dump = world.json(json!({"prefix": "mon dump"}));
        assert_eq!(dump.get("auth_service_cipher").is_some(), is_required, "{dump}");
    }
}

/// ceph-mon adds up `health/health` and the keys of the services, and would keep a copy there after the cause is gone.
#[test]
fn a_check_of_a_service_is_stored_once() {
    let mut world = World::new();
    assert!(health(&mut world).get("AUTH_INSECURE_KEYS_ALLOWED").is_some());
    for (key, is_there) in [("auth", true), ("health", false)] {
        let stored = read_optional::<HealthCheckMap>(&world.store, "health", key).unwrap().unwrap();
        assert_eq!(stored.0.contains_key("AUTH_INSECURE_KEYS_ALLOWED"), is_there, "{key}");
    }
}

/// As under ceph-mon 20, peers and OSDs of a later release take part, and the maps stay at 20.
#[test]
fn a_later_release_raises_nothing() {
    let mut world = World::new();
    let before = world.json(json!({"prefix": "mon dump"}));
    world.view.release_min = 21;
    world.form_quorum();
    assert!(boots_with(&mut world, Features(u64::MAX)));
    let require =
        json!({"prefix": "osd require-osd-release", "release": "umbrella", "yes_i_really_mean_it": true});
    assert_eq!(world.run(&require).code, -22);
    assert_eq!(world.json(json!({"prefix": "mon dump"})), before);
    let map = world.services.osdmap();
    assert_eq!(map.encode_features(), World::new().services.osdmap().encode_features());
}
