//! `ceph features`, `ceph versions`, `ceph report`, and stored values of old releases.

use mon_types::encode::Encode;
use mon_types::entity::EntityType;
use mon_types::feature_map::FeatureMap;
use mon_types::features::Features;
use mon_types::id::Rank;
use mon_types::kv::Transaction;
use mon_types::message::{MMonMgrReport, Message, SessionFeatures};
use mon_types::release::Release;
use mon_types::service_map::{ServiceDaemon, ServiceMap};
use serde_json::json;

use super::failover::become_peon;
use super::harness::{World, addrs, command_message};
use super::manager::report;
use crate::effect::{Effect, Effects, Level};

#[test]
fn versions_counts_the_daemons_of_the_service_map() {
    let mut world = World::new();
    let manager = world.open_session(1, "mgr.x", "allow profile mgr");
    let metadata = [("ceph_version".to_owned(), "old".to_owned())].into();
    let mut map = ServiceMap { epoch: 2, ..Default::default() };
    let gateways = &mut map.services.entry("rgw".into()).or_default().daemons;
    gateways.insert("a".into(), ServiceDaemon { metadata, ..Default::default() });
    world.client_send(manager, 0, MMonMgrReport { service_map: map.to_bytes(), ..report(0) });
    let versions = world.json(json!({"prefix": "versions"}));
    assert_eq!((&versions["rgw"], &versions["overall"]["old"]), (&json!({"old": 1}), &json!(1)));
}

#[test]
fn status_prints_a_service_with_a_huge_name() {
    let mut world = World::new();
    let manager = world.open_session(1, "mgr.x", "allow profile mgr");
    let (name, mut map) = ("s".repeat(70_000), ServiceMap { epoch: 2, ..Default::default() });
    map.services.entry(name.clone()).or_default().daemons.insert("a".into(), ServiceDaemon::default());
    world.client_send(manager, 0, MMonMgrReport { service_map: map.to_bytes(), ..report(0) });
    let reply = world.run(&json!({"prefix": "status"}));
    let text = String::from_utf8_lossy(&reply.output);
    assert!(text.contains(&format!("{name}: 1 daemon")) && text.contains("    mon: 3 daemons"));
}

#[test]
fn the_leader_counts_the_clients_of_peons() {
    let mut world = World::new();
    let mut features = FeatureMap::default();
    features.add(EntityType::Mon, Features::all(Release::Tentacle));
    features.add(EntityType::Client, Features(1));
    world.peer_send(&addrs(3301), SessionFeatures { features });
    let shown = world.json(json!({"prefix": "features"}));
    assert_eq!((&shown["mon"][0]["num"], &shown["client"][0]["features"]), (&json!(3), &json!("0x1")));
    let require = json!({"prefix": "osd set-require-min-compat-client", "version": "reef"});
    let reply = world.run(&require);
    assert!(reply.message.contains("1 connected client(s)"), "{}", reply.message);
    world.view.members.remove(&Rank(1));
    world.form_quorum();
    assert_eq!(world.run(&require).code, 0);
}

#[test]
fn sessions_are_counted_by_the_type_of_their_connection() {
    let mut world = World::new();
    world.open_session(1, "mgr.x", "profile mgr");
    world.con_type = Some(EntityType::Client);
    world.open_session(2, "mgr.x", "profile mgr");
    let shown = world.json(json!({"prefix": "features"}));
    assert_eq!((&shown["mgr"][0]["num"], &shown["client"][0]["num"]), (&json!(1), &json!(1)));
}

#[test]
fn a_peon_reports_new_features_at_once_and_forwards_the_command() {
    for all_moncluster in [true, false] {
        let mut world = World::new();
        world.view.all_moncluster = all_moncluster;
        become_peon(&mut world);
        let session = world.open_session(1, "client.x", "allow r");
        world.open_session(2, "client.y", "allow r");
        let mut features = FeatureMap::default();
        features.add(EntityType::Mon, Features::all(Release::Tentacle));
        features.add(EntityType::Client, Features::all(Release::Tentacle));
        assert_eq!(world.services.take_feature_map(), Some(features.to_bytes()));
        let expected = all_moncluster.then(|| Message::from(SessionFeatures { features }));
        let mut sent = world.sent_to(&addrs(3301));
        sent.retain(|it| !all_moncluster || !matches!(it, Message::HostReport(_)));
        assert_eq!(sent, Vec::from_iter(expected));
        world.client_send(session, 1, command_message(&json!({"prefix": "features"})));
        assert!(matches!(world.sent_to(&addrs(3301))[..], [Message::Forward(_)]));
    }
}

#[test]
fn a_peon_forwards_the_report() {
    let mut world = World::new();
    become_peon(&mut world);
    let session = world.open_session(1, "client.x", "allow r");
    world.effects.clear();
    world.client_send(session, 1, command_message(&json!({"prefix": "report"})));
    assert!(matches!(world.sent_to(&addrs(3301))[..], [Message::Forward(_)]));
}

#[test]
fn the_report_has_the_sections_of_ceph_mon_20() {
    let report = World::new().json(json!({"prefix": "report"}));
    let keys: Vec<_> = report.as_object().unwrap().keys().map(String::as_str).collect();
    let expected = "cluster_fingerprint version commit timestamp tag health monmap_first_committed \
        monmap_last_committed monmap quorum osdmap osd_metadata osdmap_clean_epochs osdmap_first_committed \
        osdmap_last_committed crushmap fsmap mdsmap_first_committed mdsmap_last_committed auth num_pg num_pg_active \
        num_pg_unknown num_osd pool_sum osd_sum osd_sum_by_class pool_stats osd_stats num_pg_by_state \
        pool_pg_unavailable_map num_pg_by_osd purged_snaps servicemap mgrstat_first_committed mgrstat_last_committed \
        logm_first_committed logm_last_committed paxos";
    assert_eq!(keys.join(" "), expected);
}

#[test]
fn an_old_map_that_does_not_decode_fails_only_its_dump() {
    let mut world = World::new();
    for (service, prefix) in [("monmap", "mon dump"), ("mgr", "mgr dump"), ("mdsmap", "fs dump")] {
        let mut old = Transaction::new();
        old.put(service, "900", ((1_u8, 1_u8), 0_u32).to_bytes());
        mon_store::KvStore::apply(&world.store, &[old], true).unwrap();
        assert_eq!(world.run(&json!({"prefix": prefix, "epoch": 900})).code, -5, "{prefix}");
    }
}

#[test]
fn a_manager_report_that_does_not_decode_is_ignored() {
    let world = World::new();
    let mut old = Transaction::new();
    old.put("mgrstat", "900", ((1_u8, 1_u8), 0_u32).to_bytes());
    old.put_u64("mgrstat", "last_committed", 900);
    mon_store::KvStore::apply(&world.store, &[old], true).unwrap();
    let mut out = Effects::default();
    assert_eq!(world.restarted_with(&mut out).unwrap().versions()["mgrstat"].0, 900);
    let effects: Vec<_> = out.drain().collect();
    let [Effect::Log(Level::Warn, warning)] = &effects[..] else { panic!("{effects:?}") };
    assert!(warning.starts_with("ignoring the manager's report in mgrstat/900"), "{warning}");
}
