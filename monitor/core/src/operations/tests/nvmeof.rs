//! NVMe-oF gateways: commands, failover, failback and the order of their maps. `tests/interop` compares them with ceph-mon.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::encode::Encode;
use mon_types::kv::KvRead;
use mon_types::message::{MMonSubscribe, MNVMeofGwBeacon, Message, SubscribeItem};
use mon_types::nvmeof::{AnaGroup, Availability, Group, PathState};
use mon_types::release::Release;
use moncluster_gateway::{Abort, Gateway, TOPIC, group, subsystem};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::harness::{World, addrs};
use crate::event::SessionId;

const IDS: [&str; 4] = ["a", "b", "c", "d"];

/// A leader with gateway processes.
struct Lab {
    world: World,
    running: BTreeMap<&'static str, (SessionId, Gateway)>,
    started: u16,
    /// The ANA groups for which a gateway has waited for a blocklist entry.
    awaited: BTreeSet<AnaGroup>,
}

impl Lab {
    /// Creates gateways, and waits until each serves its own ANA group.
    fn new(count: usize) -> Self {
        let mut lab =
            Self { world: World::new(), running: BTreeMap::new(), started: 0, awaited: BTreeSet::new() };
        for id in &IDS[..count] {
            assert_eq!(lab.run("create", json!({"id": id})), 0);
            lab.start(id);
        }
        lab.pass(20);
        assert!(lab.is_balanced());
        lab
    }

    fn run(&mut self, verb: &str, mut command: Value) -> i32 {
        command["prefix"] = format!("nvme-gw {verb}").into();
        (command["pool"], command["group"]) = (group().pool.into(), group().name.into());
        self.world.run(&command).code
    }

    /// Starts a process. That of gateway a sends beacons of version 1.
    fn start(&mut self, id: &'static str) {
        self.started += 1;
        let session = self.world.open_session(self.started.into(), "client.nvmeof", "profile rbd");
        let requester = &mut self.world.services.state.sessions.find_mut(session).unwrap().requester;
        std::sync::Arc::make_mut(requester).addrs = addrs(self.started);
        let what = [(TOPIC.to_owned(), SubscribeItem::default())].into();
        self.world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        let subsystems = vec![subsystem("nqn.x", 1..=4, &format!("192.0.2.1:0/{}", self.started))];
        self.running.insert(id, (session, Gateway::new(id, subsystems, id != "a")));
    }

    /// Lets seconds pass, in each of which every process sends a beacon.
    fn pass(&mut self, secs: u32) {
        for _ in 0..secs {
            self.world.advance_secs(1);
            for id in IDS {
                self.deliver();
                if let Some((session, gateway)) = self.running.get_mut(id) {
                    self.world.client_send(*session, 0, gateway.beacon());
                }
            }
            self.deliver();
        }
    }

    /// Passes the maps to the processes. One without an entry exits.
    fn deliver(&mut self) {
        self.running.retain(|id, (session, gateway)| {
            self.world.take_replies(*session).into_iter().all(|reply| {
                let Message::GatewayMap(map) = reply.message else { panic!("{reply:?}") };
                let result = gateway.handle_map(&map);
                assert_ne!(result, Err(Abort::EpochFell), "{id}");
                result.is_ok()
            })
        });
        let group = self.group();
        for ana in group.gateways.values().map(|gateway| gateway.own) {
            let serving = group.gateways.values().filter(|gateway| gateway.state(ana).is_optimized());
            assert!(serving.count() <= 1, "{ana:?} in {group:#?}");
            if group.gateways.values().any(|gateway| gateway.state(ana) == PathState::AwaitingBlocklist) {
                self.awaited.insert(ana);
            }
        }
        // Beacons with only the changes would never bring them back.
        let lacks_subsystems =
            group.gateways.values().any(|it| it.is_available() && it.subsystems.is_empty());
        assert!(!lacks_subsystems, "{group:#?}");
    }

    fn group(&self) -> Group {
        self.world
            .services
            .state
            .maps
            .nvmeof
            .map
            .groups
            .get(&group())
            .map(|it| Group::clone(it))
            .unwrap_or_default()
    }

    fn served(&self, id: &str) -> Vec<u32> {
        self.running[id].1.optimized()
    }

    fn is_balanced(&self) -> bool {
        self.running.values().all(|(_, gateway)| gateway.serves_only_its_own())
    }

    fn blocklist(&mut self) -> Vec<String> {
        let dump = self.world.json(json!({"prefix": "osd dump"}));
        dump["blocklist"].as_object().unwrap().keys().cloned().collect()
    }

    fn checks(&mut self) -> Vec<String> {
        let health = self.world.json(json!({"prefix": "health"}));
        health["checks"]
            .as_object()
            .unwrap()
            .keys()
            .filter(|code| code.starts_with("NVMEOF"))
            .cloned()
            .collect()
    }
}

#[test]
fn the_first_gateway_is_stored_as_by_ceph_mon() {
    let mut world = World::new();
    assert_eq!(
        world.run(&json!({"prefix": "nvme-gw create", "id": "gw1", "pool": "rbd", "group": "grp1"})).code,
        0
    );
    // ceph-mon enables beacon diffs in an epoch of its own.
    let mut map = world.services.state.maps.nvmeof.map.clone();
    map.epoch = map.epoch.next();
    map.groups.values_mut().for_each(|group| std::sync::Arc::make_mut(group).epoch = Some(map.epoch));
    assert_eq!(map.to_bytes(), &include_bytes!("../../../../types/testdata/20/nvmeofgw_3")[..]);
    assert_eq!(World::of_release(Release::Reef).store.read("nvmeofgw", "last_committed"), Ok(None));
}

#[test]
fn a_silent_gateway_is_blocklisted_and_gets_its_ana_group_back() {
    let mut lab = Lab::new(2);
    let version = |lab: &Lab| lab.world.services.versions()["nvmeofgw"];
    let before = version(&lab);
    lab.pass(30);
    assert_eq!(version(&lab), before, "unchanged beacons commit nothing");

    let stopped = lab.running.remove("a").unwrap();
    lab.pass(7);
    assert_eq!((lab.served("b"), lab.blocklist()), (vec![2], vec![]));
    lab.pass(1);
    assert_eq!((lab.served("b"), lab.blocklist()), (vec![1, 2], vec!["192.0.2.1:0/1".to_owned()]));
    assert_eq!(lab.checks(), ["NVMEOF_GATEWAY_DOWN"]);
    lab.running.insert("a", stopped);
    lab.pass(1);
    assert!(!lab.running.contains_key("a"), "a process that outlives its failover exits");

    lab.start("a");
    lab.pass(2);
    assert_eq!((lab.served("a"), lab.served("b")), (vec![], vec![2]));
    lab.pass(3);
    assert!(lab.is_balanced() && lab.checks().is_empty());
}

/// Returns a lab in which gateway a is dead, and b has served its ANA group until now.
fn with_a_silent_holder(count: usize) -> Lab {
    let mut lab = Lab::new(count);
    lab.running.remove("a");
    lab.pass(20);
    assert_eq!(lab.served("b"), [1, 2]);
    lab.running.remove("b");
    lab.awaited.clear();
    lab
}

#[test]
fn a_paused_failover_of_a_borrowed_ana_group_waits_for_the_holders_blocklist_entry() {
    let mut lab = with_a_silent_holder(3);
    // A quick restart pauses the failovers.
    lab.start("c");
    lab.pass(12);
    assert_eq!(lab.served("c"), [3]);
    lab.pass(20);
    assert_eq!(lab.served("c"), [1, 2, 3]);
    assert!(lab.awaited.contains(&AnaGroup(0)));
}

#[test]
fn an_owner_that_returns_waits_for_the_blocklist_entry_of_a_holder_without_successor() {
    let mut lab = with_a_silent_holder(2);
    lab.pass(20);
    lab.start("a");
    lab.pass(10);
    assert_eq!(lab.served("a"), [1, 2]);
    assert!(lab.awaited.contains(&AnaGroup(0)));
}

#[test]
fn an_owner_that_returns_does_not_wait_for_a_gateway_that_has_restarted_since_it_was_the_holder() {
    let mut lab = with_a_silent_holder(2);
    lab.pass(20);
    ["a", "b"].into_iter().for_each(|id| lab.start(id));
    lab.pass(10);
    assert!(lab.is_balanced());
    lab.running.clear();
    lab.pass(20);
    lab.awaited.clear();
    lab.start("a");
    lab.pass(10);
    assert_eq!((lab.served("a"), lab.awaited), (vec![1, 2], [AnaGroup(1)].into()));
}

#[test]
fn a_failback_waits_until_the_holder_has_the_map() {
    let mut lab = Lab::new(2);
    lab.running.remove("a");
    lab.pass(20);
    lab.start("a");
    lab.pass(1);
    let holder = lab.running.remove("b").unwrap();
    lab.pass(6);
    assert_eq!((lab.served("a"), holder.1.optimized()), (vec![], vec![1, 2]));
    lab.running.insert("b", holder);
    lab.pass(1);
    assert!(lab.is_balanced());
}

#[test]
fn a_failback_ends_although_the_leaders_clock_is_an_hour_behind_its_timer() {
    let mut lab = Lab::new(2);
    lab.running.remove("a");
    lab.pass(20);
    lab.start("a");
    lab.pass(1);
    assert_eq!(lab.served("a"), [0; 0]);
    // As at a new leader, which has never had the later time.
    lab.world.services.state.clock = Default::default();
    lab.world.now.wall.sec -= 3600;
    lab.pass(8);
    assert!(lab.is_balanced());
}

#[test]
fn a_successor_that_does_not_get_the_osd_map_fails_too() {
    let mut lab = Lab::new(2);
    lab.running.remove("b");
    let (session, mut deaf) = lab.running.remove("a").unwrap();
    let mut states = Vec::new();
    for _ in 0..40 {
        lab.world.advance_secs(1);
        lab.world.client_send(session, 0, deaf.beacon());
        let gateways = lab.group().gateways;
        states.push(gateways["a"].state(gateways["b"].own));
    }
    assert_eq!(states.iter().filter(|state| **state == PathState::AwaitingBlocklist).count(), 30);
    assert_eq!(lab.group().gateways["a"].availability, Availability::Unavailable);
}

#[test]
fn a_reply_that_a_commit_overtakes_has_the_new_epoch() {
    let mut lab = Lab::new(2);
    lab.start("b");
    lab.world.commits = false;
    lab.world.send(&json!({"prefix": "config-key set", "key": "k", "val": "v"}), &[]);
    lab.world.settle();
    let (session, gateway) = lab.running.get_mut("b").unwrap();
    lab.world.client_send(*session, 0, gateway.beacon());
    let disable =
        json!({"prefix": "nvme-gw disable", "id": "a", "pool": group().pool, "group": group().name});
    lab.world.send(&disable, &[]);
    lab.world.commits = true;
    lab.world.settle();
    lab.deliver();
    assert_eq!(lab.running["b"].1.entry().map(|entry| entry.epoch), lab.group().epoch);
}

#[test]
fn lost_and_repeated_beacons_and_elections_cost_no_gateway() {
    let mut lab = Lab::new(3);
    let faults: [fn(&mut Lab); 3] = [
        |lab| drop(lab.running.get_mut("b").unwrap().1.beacon()),
        |lab| {
            let (session, gateway) = lab.running.get_mut("b").unwrap();
            let beacon = gateway.beacon();
            (0..2).for_each(|_| lab.world.client_send(*session, 0, beacon.clone()));
            // The reply that reports the gap is lost.
            lab.world.take_replies(*session);
        },
        |lab| {
            lab.world.lose_quorum();
            lab.world.advance_secs(60);
            lab.world.form_quorum();
        },
    ];
    for fault in faults {
        fault(&mut lab);
        lab.pass(2);
        assert!(lab.running.len() == 3 && lab.is_balanced() && lab.blocklist().is_empty());
    }
}

#[test]
fn a_deleted_gateway_stays_while_namespaces_use_its_ana_group() {
    let mut lab = Lab::new(2);
    assert_eq!(lab.run("delete", json!({"id": "a"})), 0);
    lab.pass(15);
    assert_eq!((lab.running.len(), lab.served("b"), lab.checks()), (1, vec![1, 2], vec![]));
    lab.pass(900);
    assert_eq!(lab.checks(), ["NVMEOF_GATEWAY_DELETING"]);
    lab.running.get_mut("b").unwrap().1.subsystems = vec![subsystem("nqn.y", [2], "192.0.2.1:0/2")];
    lab.pass(6);
    assert_eq!((lab.served("b"), lab.checks()), (vec![2], vec!["NVMEOF_SINGLE_GATEWAY".to_owned()]));
    assert_eq!(lab.run("delete", json!({"id": "b"})), 0);
    assert!(lab.world.services.state.maps.nvmeof.map.groups.is_empty() && lab.checks().is_empty());
}

#[test]
fn a_gateway_that_returns_during_a_disaster_is_not_blocklisted() {
    let mut lab = Lab::new(2);
    assert_eq!(lab.run("set-location", json!({"id": "b", "location": "west"})), 0);
    lab.running.clear();
    lab.pass(30);
    assert_eq!(lab.run("disaster-set", json!({"location": "west"})), 0);
    lab.start("b");
    lab.pass(10);
    let blocklist = lab.blocklist();
    lab.start("a");
    lab.pass(20);
    assert_eq!((lab.served("a"), lab.served("b"), lab.blocklist()), (vec![1, 2], vec![], blocklist));
    assert_eq!(lab.run("disaster-clear", json!({"location": "west"})), 0);
    lab.pass(15);
    assert!(lab.is_balanced());
}

#[test]
fn limits_and_caps_hold() {
    let mut lab = Lab::new(2);
    let before = lab.group();
    let subsystems = (0..2049).map(|number| subsystem(&number.to_string(), [], "")).collect();
    let beacon = MNVMeofGwBeacon { id: "a".into(), group: group(), ..Default::default() };
    let huge = MNVMeofGwBeacon { subsystems, availability: Availability::Available, ..beacon.clone() };
    (0..2).for_each(|_| lab.world.client_send(lab.running["a"].0, 0, huge.clone()));
    let stranger = lab.world.open_session(99, "client.x", "allow service osd r");
    lab.world.client_send(stranger, 0, beacon);
    assert_eq!((lab.group(), lab.world.take_replies(stranger)), (before, vec![]));
    lab.pass(5);
    let log = lab.world.text(&json!({"prefix": "log last", "num": 100}));
    assert_eq!(log.matches("dropping the beacons of NVMe-oF gateway a").count(), 1, "{log}");
    let codes: Vec<i32> = (2..17).map(|id| lab.run("create", json!({"id": id.to_string()}))).collect();
    assert_eq!(codes, [[0; 14].as_slice(), &[-22]].concat());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// [`Lab::deliver`] checks each map.
    #[test]
    fn no_ana_group_has_two_gateways_and_all_return_to_their_owners(
        steps in prop::collection::vec((0..12, 0..IDS.len(), 0..2usize, 0..9u32), 1..40),
    ) {
        let mut lab = Lab::new(IDS.len());
        for (action, gateway, site, secs) in steps {
            let id = IDS[gateway];
            let arguments = json!({"id": id, "location": (["east", "west"][site])});
            let verbs = ["create", "delete", "enable", "disable", "set-location", "disaster-set", "disaster-clear"];
            match action {
                0..7 => drop(lab.run(verbs[action as usize], arguments)),
                7 | 8 => drop(lab.running.remove(id)),
                9 => lab.world.form_quorum(),
                _ => lab.start(id),
            }
            lab.pass(secs);
        }
        for (verb, id) in ["create", "enable"].into_iter().flat_map(|verb| IDS.map(|id| (verb, id))) {
            prop_assert_eq!(lab.run(verb, json!({"id": id})), 0);
        }
        IDS.into_iter().for_each(|id| lab.start(id));
        lab.pass(3);
        for location in ["east", "west"] {
            lab.run("disaster-clear", json!({"location": location}));
        }
        lab.pass(30);
        prop_assert!(lab.running.len() == IDS.len() && lab.is_balanced(), "{:#?}", lab.group());
        prop_assert!(lab.group().disasters.is_empty());
    }
}
