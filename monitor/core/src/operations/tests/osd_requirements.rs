//! Commands that raise the required releases, or use a feature that a running daemon may lack.

use std::sync::Arc;

use mon_osdmap::pool::CacheMode;
use mon_osdmap::{OsdId, PoolId};
use mon_types::features::Features;
use mon_types::id::Rank;
use mon_types::message::MOSDBoot;
use mon_types::release::{Release, ReleaseNumber};
use serde_json::{Value, json};

use super::harness::World;
use super::health_checks::run;
use super::osd_daemons::{boot_message, send_as};
use super::osd_ids::with_osds;
use super::prime_pg_temp::with_data;

/// The features of a Linux client without `pg_upmap_primary`.
const LUMINOUS: Features = Features(0x2f01_8fb8_7aa4_aafe);

fn connect(world: &mut World, entity: &str, features: Features) {
    let session = world.open_session(600, entity, "allow r");
    Arc::make_mut(&mut world.services.state.sessions.find_mut(session).unwrap().requester).features =
        features.0;
}

fn require_clients(version: &str) -> Value {
    json!({"prefix": "osd set-require-min-compat-client", "version": version})
}

fn require_osds(release: &str) -> Value {
    json!({"prefix": "osd require-osd-release", "release": release, "yes_i_really_mean_it": true})
}

fn set_required_osd_release(world: &mut World, release: u8) {
    Arc::make_mut(&mut world.services.state.maps.osd).map.require_osd_release = ReleaseNumber(release);
}

#[test]
fn connected_peers_need_only_the_features_of_the_required_release() {
    for kind in ["client", "mds", "mgr"] {
        let mut world = World::new();
        connect(&mut world, &format!("{kind}.a"), LUMINOUS);
        run(&mut world, require_clients("quincy"));
        let reply = world.run(&require_clients("reef"));
        let expected = format!(
            "cannot set require_min_compat_client to reef: 1 connected {kind}(s) look like luminous (missing 0x80000000); \
             add --yes-i-really-mean-it to do it anyway"
        );
        assert_eq!((reply.code, reply.message), (-1, expected));
    }
}

#[test]
fn a_client_looks_like_squid_if_it_supports_msr_rules() {
    let mut world = World::new();
    connect(&mut world, "client.a", LUMINOUS | Features::SERVER_REEF | Features::CRUSH_MSR);
    run(&mut world, require_clients("squid"));
}

#[test]
fn the_client_release_is_not_lowered_below_a_feature_of_the_same_round() {
    let mut world = with_data();
    let mut up = world.json(json!({"prefix": "pg map", "pgid": "1.0"}))["up"].as_array().unwrap().clone();
    up.reverse();
    world.send(&json!({"prefix": "osd pg-upmap", "pgid": "1.0", "id": up}), &[]);
    assert_eq!(world.run(&require_clients("jewel")).code, -1);
}

/// Returns a cluster with one OSD up, which lacks a feature.
fn with_osd_lacking(feature_bit: u32) -> World {
    let mut world = with_osds();
    let boot = boot_message(&world, 0);
    send_as(&mut world, 0, MOSDBoot { osd_features: boot.osd_features & !(1 << feature_bit), ..boot });
    world
}

#[test]
fn msr_tunables_need_support_by_clients_and_osds() {
    let mut world = with_osd_lacking(38);
    let mut crush = (*world.services.osdmap().crush).clone();
    crush.tunables.msr_descents = 50;
    let input = crush.to_bytes(Features::all(Release::Tentacle));
    for (clients, expected) in [("reef", "requires client version squid"), ("squid", "unsupported by: osd.0")]
    {
        run(&mut world, require_clients(clients));
        let reply = world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &input);
        assert!(reply.code == -22 && reply.message.contains(expected), "{reply:?}");
    }
}

#[test]
fn a_network_is_not_blocklisted_while_an_osd_would_ignore_that() {
    let command =
        json!({"prefix": "osd blocklist", "range": "range", "blocklistop": "add", "addr": "192.0.2.0/24"});
    assert_eq!(with_osd_lacking(34).run(&command).code, -95);
}

#[test]
fn a_blocklist_entry_may_expire_at_once() {
    let command =
        json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": "192.0.2.1:0/1", "expire": 0.0});
    assert!(World::new().run(&command).message.ends_with("(0 sec)"));
}

#[test]
fn the_osd_release_is_not_raised_while_an_old_monitor_may_be_down() {
    let mut world = with_osds();
    world.view.members.remove(&Rank(2));
    world.form_quorum();
    run(&mut world, json!({"prefix": "osd set", "key": "noout"}));
    set_required_osd_release(&mut world, 19);
    for (min_mon_release, code) in [(19, -1), (20, 0)] {
        Arc::make_mut(&mut world.services.state.maps.monmap).map.min_mon_release =
            ReleaseNumber(min_mon_release);
        assert_eq!(world.run(&require_osds("tentacle")).code, code);
    }
}

#[test]
fn pools_are_converted_when_the_osd_release_passes_octopus() {
    let mut world = with_data();
    set_required_osd_release(&mut world, 14);
    let pools = &mut Arc::make_mut(&mut world.services.state.maps.osd).map.pools;
    Arc::make_mut(pools.get_mut(&PoolId(1)).unwrap()).cache_mode = CacheMode::Forward;
    run(&mut world, require_osds("pacific"));
    assert_eq!(world.services.osdmap().pool(PoolId(1)).unwrap().cache_mode, CacheMode::Proxy);
}

#[test]
fn osds_of_nautilus_and_octopus_boot_and_limit_the_required_release() {
    let (nautilus, octopus) = (0x3ffd_dff8_ffec_ffff, 0x3f01_cfb8_ffed_ffff);
    for (osd_features, expected) in [(nautilus, [-1, -1]), (octopus, [-1, 0])] {
        let mut world = with_osds();
        set_required_osd_release(&mut world, 14);
        let boot = MOSDBoot { osd_features, ..boot_message(&world, 0) };
        send_as(&mut world, 0, boot);
        assert!(world.services.osdmap().is_up(OsdId(0)));
        let codes = ["pacific", "octopus"]
            .map(|release| world.run(&json!({"prefix": "osd require-osd-release", "release": release})).code);
        assert_eq!(codes, expected);
    }
}

#[test]
fn an_osd_that_boots_in_the_same_round_needs_the_feature_too() {
    let mut world = with_osds();
    let osd_features = Features::all(Release::Tentacle).0 & !(1 << 34);
    let boot = MOSDBoot { osd_features, ..boot_message(&world, 0) };
    world.commits = false;
    world.send(&json!({"prefix": "config-key set", "key": "in-flight", "val": "1"}), &[]);
    world.settle();
    send_as(&mut world, 0, boot);
    let command =
        json!({"prefix": "osd blocklist", "range": "range", "blocklistop": "add", "addr": "192.0.2.0/24"});
    let request = world.send(&command, &[]);
    world.commits = true;
    world.commit();
    world.settle();
    assert_eq!(world.reply_to(request).unwrap().code, -95);
}

#[test]
fn a_later_release_names_the_step_that_is_missing() {
    let mut world = World::of_release(Release::Reef);
    for (release, advice) in [("tentacle", "set mon_release = tentacle"), ("umbrella", "`mon rollback`")] {
        let reply = world.run(&json!({"prefix": "osd require-osd-release", "release": release}));
        assert!(reply.code == -22 && reply.message.contains(advice), "{}", reply.message);
    }
}
