//! Trimming and pruning of old OSD maps.

use std::collections::BTreeMap;

use mon_types::id::Version;
use mon_types::kv::{KvRead, Op, Transaction};
use mon_types::message::{MMonGetOSDMap, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::World;
use super::health_checks::set;
use crate::effect::{Effect, Level};

fn first(world: &World) -> u64 {
    world.store.read_u64("osdmap", "first_committed").unwrap().unwrap()
}

fn create_epochs(world: &mut World, count: usize) {
    for _ in 0..count {
        world.create_epoch();
    }
}

fn dump(epoch: u64) -> Value {
    json!({"prefix": "osd dump", "epoch": epoch})
}

#[test]
fn maps_left_after_a_trim_lead_to_the_newest() {
    let mut world = World::with_options(Release::Reef, &[("mon_min_osdmap_epochs", "10")]);
    create_epochs(&mut world, 600);
    let kept = first(&world);
    assert!(kept > 250, "{kept}");
    assert!(world.store.read("osdmap", &format!("full_{}", kept - 1)).unwrap().is_none());
    assert_eq!((world.run(&dump(kept)).code, world.run(&dump(kept - 1)).code), (0, -2));

    // A subscriber whose epoch was trimmed starts with a full map.
    let osd = world.open_session(1, "osd.0", "allow profile osd");
    let item = SubscribeItem { start: Version(2), flags: 0 };
    let what = BTreeMap::from([("osdmap".to_owned(), item)]);
    world.client_send(osd, 1, MMonSubscribe { what, hostname: "h".into() });
    let (mut full, mut incrementals) = (Vec::new(), Vec::new());
    for envelope in world.take_replies(osd) {
        let Message::OsdMap(message) = envelope.message else { continue };
        full.extend(message.maps.keys().map(|epoch| u64::from(*epoch)));
        incrementals.extend(message.incremental_maps.keys().map(|epoch| u64::from(*epoch)));
    }
    let newest = world.services.versions()["osdmap"].0;
    assert_eq!((full, incrementals), (vec![kept], (kept + 1..=newest).collect()));
}

#[test]
fn maps_that_a_job_read_before_a_trim_are_read_again() {
    let mut world = World::with_options(Release::Reef, &[("mon_min_osdmap_epochs", "10")]);
    // Only a job reads epochs that have left the cache of incrementals.
    create_epochs(&mut world, 1100);
    world.computes = false;
    let osd = world.open_session(1, "osd.0", "allow profile osd");
    let what = BTreeMap::from([("osdmap".to_owned(), SubscribeItem { start: Version(2), flags: 1 })]);
    world.client_send(osd, 1, MMonSubscribe { what, hostname: "h".into() });
    let job = world.effects.extract_if(.., |effect| matches!(effect, Effect::Compute(_))).next();
    let Some(Effect::Compute(job)) = job else { panic!("no job") };
    let (result, before) = (job.run(&world.store), first(&world));
    create_epochs(&mut world, 300);
    let kept = first(&world);
    assert!(kept > before);

    world.with(|services, cx| services.computed(cx, result).unwrap());
    let Message::OsdMap(message) = world.take_replies(osd).remove(0).message else { panic!("no maps") };
    let full: Vec<u64> = message.maps.keys().map(|epoch| u64::from(*epoch)).collect();
    assert_eq!((full, u64::from(message.cluster_osdmap_trim_lower_bound)), (vec![kept], kept));
}

#[test]
fn no_map_is_trimmed_until_pgs_report_clean() {
    let mut world = World::with_options(Release::Reef, &[("mon_min_osdmap_epochs", "10")]);
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1})).code, 0);
    create_epochs(&mut world, 300);
    assert_eq!(first(&world), 1);
}

#[test]
fn a_forced_trim_passes_pgs_that_are_not_clean() {
    let mut world = World::with_options(Release::Reef, &[("mon_min_osdmap_epochs", "10")]);
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1})).code, 0);
    create_epochs(&mut world, 300);
    // An epoch that does not exist yet is ignored.
    for (forced, kept) in [("1000", 1), ("270", 270)] {
        set(&mut world, "mon_osd_force_trim_to", forced);
        create_epochs(&mut world, 1);
        assert_eq!(first(&world), kept, "{forced}");
    }
}

#[test]
fn pruned_maps_are_rebuilt_and_trimmed_later() {
    let options = [
        ("mon_min_osdmap_epochs", "10"),
        ("mon_osdmap_full_prune_min", "100"),
        ("mon_allow_pool_delete", "true"),
    ];
    let mut world = World::with_options(Release::Reef, &options);
    let full = |world: &World, epoch: u64| world.store.read("osdmap", &format!("full_{epoch}")).unwrap();
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1})).code, 0);
    create_epochs(&mut world, 50);
    let stored = full(&world, 17).unwrap();
    create_epochs(&mut world, 250);
    assert_eq!((1..30).filter(|epoch| full(&world, *epoch).is_some()).collect::<Vec<_>>(), [1, 11, 21]);
    assert_eq!(world.run(&json!({"prefix": "osd getmap", "epoch": 17})).output, stored);

    let remove = json!({"prefix": "osd pool rm", "pool": "data", "pool2": "data", "yes_i_really_really_mean_it": true});
    assert_eq!(world.run(&remove).code, 0);
    create_epochs(&mut world, 1);
    assert!(first(&world) > 290 && full(&world, first(&world)).is_some());
    assert_eq!(world.store.read("osdmap", "osdmap_manifest").unwrap(), None);
}

#[test]
fn pruning_continues_without_new_epochs() {
    let mut world = World::with_options(Release::Reef, &[("mon_min_osdmap_epochs", "10")]);
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1})).code, 0);
    create_epochs(&mut world, 300);
    let newest = world.services.osdmap().epoch;
    set(&mut world, "mon_osdmap_full_prune_min", "100");
    (0..3).for_each(|_| world.advance_secs(5));
    assert!(world.store.read("osdmap", "full_275").unwrap().is_none());
    assert_eq!((world.run(&dump(275)).code, world.services.osdmap().epoch), (0, newest));
}

/// Creates a cluster whose pinned epochs are 1, 11, 21 and so on, and whose value at `key` does not decode.
fn pruned_with_undecodable(key: &str) -> World {
    let options = [("mon_min_osdmap_epochs", "10"), ("mon_osdmap_full_prune_min", "100")];
    let mut world = World::with_options(Release::Reef, &options);
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1})).code, 0);
    create_epochs(&mut world, 300);
    let mut write = Transaction::new();
    write.put("osdmap", key, vec![8_u8]);
    mon_store::KvStore::apply(&world.store, &[write], true).unwrap();
    world
}

#[test]
fn a_pruned_map_that_cannot_be_rebuilt_fails_only_the_request() {
    for key in ["full_11", "12"] {
        let mut world = pruned_with_undecodable(key);
        assert_eq!(world.run(&dump(15)).code, -5, "{key}");
        let osd = world.open_session(1, "osd.0", "allow *");
        world.client_send(
            osd,
            0,
            MMonGetOSDMap { full_first: 10, full_last: 25, ..MMonGetOSDMap::default() },
        );
        let sent = world.take_replies(osd).into_iter().find_map(|envelope| match envelope.message {
            Message::OsdMap(sent) => Some(sent.maps.keys().copied().collect::<Vec<_>>()),
            _ => None,
        });
        assert_eq!(sent, Some(vec![10, 11]), "{key}");
    }
}

#[test]
fn replies_that_end_before_such_a_map_cause_one_warning_per_minute() {
    let mut world = pruned_with_undecodable("12");
    let osd = world.open_session(1, "osd.0", "allow *");
    for (waited_secs, full_last, expected) in [(0, 11, 0), (0, 25, 1), (30, 25, 1), (30, 25, 2)] {
        world.now.mono += std::time::Duration::from_secs(waited_secs);
        world.client_send(osd, 0, MMonGetOSDMap { full_first: 10, full_last, ..MMonGetOSDMap::default() });
        let warnings = world.effects.iter().filter(
            |effect| matches!(effect, Effect::Log(Level::Warn, text) if text.contains("ends before epoch 12:")),
        );
        assert_eq!(warnings.count(), expected, "up to {full_last} after {waited_secs} s");
    }
}

#[test]
fn a_trim_stops_at_the_pin_before_a_map_that_cannot_be_rebuilt() {
    let mut world = pruned_with_undecodable("full_261");
    assert!(world.store.read("osdmap", "full_265").unwrap().is_none());
    set(&mut world, "mon_osd_force_trim_to", "265");
    create_epochs(&mut world, 1);
    assert_eq!(first(&world), 261);
}

#[test]
fn a_stalled_trim_is_logged_once() {
    let mut world = pruned_with_undecodable("full_261");
    set(&mut world, "paxos_service_trim_min", "1");
    set(&mut world, "mon_osd_force_trim_to", "265");
    create_epochs(&mut world, 3);
    (0..3).for_each(|_| world.advance_secs(5));
    let log = world.text(&json!({"prefix": "log last", "num": 100}));
    let warning = "[WRN] trimming of OSD maps stops at epoch 261: the pruned map of epoch 265";
    assert_eq!((first(&world), log.matches(warning).count()), (261, 1), "{log}");
}

#[test]
fn only_the_trim_of_a_backlog_requests_a_compaction_and_only_one() {
    let options = [("mon_min_osdmap_epochs", "10"), ("paxos_service_trim_max", "50")];
    for (epochs, expected) in [(300, 0), (700, 1)] {
        let mut world = World::with_options(Release::Reef, &options);
        let block = |value| json!({"prefix": "config set", "who": "mon", "name": "mon_debug_block_osdmap_trim", "value": value});
        world.text(&block("true"));
        create_epochs(&mut world, epochs);
        world.commits = false;
        world.send(&block("false"), b"");
        let mut compactions = 0;
        for _ in 0..20 {
            world.create_epoch();
            let ops = world.in_flight.iter().flat_map(Transaction::ops);
            compactions += ops.filter(|op| matches!(op, Op::Compact { .. })).count();
            world.commit();
        }
        assert!(first(&world) > 50);
        assert_eq!(compactions, expected);
    }
}
