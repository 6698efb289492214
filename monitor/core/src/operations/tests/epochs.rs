//! How many OSD map epochs a load costs, and who waits for them.

use std::sync::Arc;
use std::time::Duration;

use mon_osdmap::OsdId;
use mon_types::features::Features;
use mon_types::id::Version;
use mon_types::message::osd::Superblock;
use mon_types::message::{
    MMgrBeacon, MMonSubscribe, MOSDAlive, MOSDBeacon, MOSDBoot, MOSDMarkMeDown, Message, PaxosServiceMessage,
    SubscribeItem,
};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, addrs, command_message, fsid};
use super::manager::{available, two_managers};
use super::stretch::{run_all, two_sites};
use crate::config::Settings;
use crate::effect::Effect;
use crate::event::SessionId;

const OSDS: u16 = 300;

fn epoch(world: &World) -> u32 {
    world.services.osdmap().epoch.0
}

fn pass_ms(world: &mut World, ms: u64) {
    world.now.mono += Duration::from_millis(ms);
    world.advance_secs(0);
}

/// Delivers a message, and runs no further turn.
fn receive(world: &mut World, session: SessionId, tid: u64, message: impl Into<Message>) {
    let envelope = message.into().with_tid(tid);
    world.with(|services, cx| services.client_message(cx, session, envelope, None).unwrap());
}

fn set_class(id: u16) -> Value {
    json!({"prefix": "osd crush set-device-class", "class": "hdd", "ids": [id.to_string()]})
}

fn locate(id: u16) -> Value {
    let args = [format!("host=h{}", id / 20), "root=default".into()];
    json!({"prefix": "osd crush create-or-move", "id": id, "weight": 1.0, "args": args})
}

/// Starts the `run`th process of an OSD, which sends its commands and its boot message.
fn start(world: &mut World, id: u16, run: u16) -> SessionId {
    let port = run * 1000 + id;
    let session = world.open_session(port.into(), &format!("osd.{id}"), "allow profile osd");
    Arc::make_mut(&mut world.services.state.sessions.find_mut(session).unwrap().requester).addrs =
        addrs(port);
    for (tid, command) in (1..).zip([set_class(id), locate(id)]) {
        world.client_send(session, tid, command_message(&command));
        assert_eq!(world.take_replies(session).len(), 1, "{command}");
    }
    let boot = MOSDBoot {
        paxos: PaxosServiceMessage::at(Version(epoch(world).into())),
        superblock: Superblock { cluster: fsid(), whoami: OsdId(id.into()), ..Superblock::default() },
        osd_features: Features::all(Release::Tentacle).0,
        ..MOSDBoot::default()
    };
    world.client_send(session, 0, boot);
    session
}

/// Returns a quiet cluster with the default pacing, whose OSDs are all up.
fn running() -> World {
    let mut world = World::new();
    for id in 0..OSDS {
        world.send(&json!({"prefix": "osd create"}), &[]);
        world.send(&locate(id), &[]);
    }
    let ids: Vec<_> = (0..OSDS).map(|id| id.to_string()).collect();
    run_all(&mut world, &[json!({"prefix": "osd crush set-device-class", "class": "hdd", "ids": ids})]);
    (0..OSDS).for_each(|id| _ = start(&mut world, id, 1));
    let (settings, defaults) = (&mut world.services.state.settings, Settings::default());
    (settings.restart_wait, settings.peering_wait) = (defaults.restart_wait, defaults.peering_wait);
    settings.osdmap_burst = defaults.osdmap_burst;
    pass_ms(&mut world, 3000);
    world
}

/// Starts all OSDs again, one every `gap_ms`. Each requests `up_thru` once it is up. Returns the number of epochs, and the
/// milliseconds from the last start until all have it.
fn restart_all(world: &mut World, gap_ms: u64) -> (u32, u64) {
    let (before, mut booting) = (epoch(world), Vec::new());
    let info = |world: &World, id: u16| world.services.osdmap().osd(OsdId(id.into())).unwrap().info;
    let mut ids = 0..OSDS;
    for step in 0..2000 {
        booting.extend(ids.next().map(|id| (id, start(world, id, 2))));
        pass_ms(world, gap_ms);
        booting.retain(|(id, session)| {
            let (want, paxos) =
                (info(world, *id).up_from, PaxosServiceMessage::at(Version(epoch(world).into())));
            if want.0 > before {
                world.client_send(*session, 0, MOSDAlive { paxos, want });
            }
            want.0 <= before
        });
        if (0..OSDS).all(|id| info(world, id).up_thru.0 > before) {
            return (epoch(world) - before, (step + 2 - u64::from(OSDS)) * gap_ms);
        }
    }
    panic!("the OSDs do not come up");
}

/// ceph-mon needs one epoch per second, and about three more.
#[test]
fn three_hundred_osds_return_from_a_power_cut_in_few_epochs() {
    for (gap_ms, epochs_max) in [(2, 7), (33, 16)] {
        let (epochs, tail_ms) = restart_all(&mut running(), gap_ms);
        assert!(
            epochs <= epochs_max && tail_ms <= 1500,
            "{epochs} epochs, {tail_ms} ms after the last start"
        );
    }
}

/// Real OSDs on a busy host boot like this.
#[test]
fn boots_with_pauses_between_them_share_one_epoch_per_second() {
    let mut world = running();
    let before = epoch(&world);
    for id in 0..12 {
        start(&mut world, id, 2);
        (0..6).for_each(|_| pass_ms(&mut world, 100));
    }
    (0..20).for_each(|_| pass_ms(&mut world, 100));
    let up_from = |world: &World, id: i32| world.services.osdmap().osd(OsdId(id)).unwrap().info.up_from.0;
    assert!((0..12).all(|id| up_from(&world, id) > before));
    assert!(epoch(&world) - before <= 11, "{} epochs in 9 s", epoch(&world) - before);

    pass_ms(&mut world, 1000);
    let before = epoch(&world);
    start(&mut world, 20, 2);
    assert_eq!(up_from(&world, 20), before + 2, "the next lone boot does not wait");
}

#[test]
fn beacons_that_change_the_map_share_epochs() {
    let mut world = running();
    let sessions: Vec<_> = (0..40).map(|id| start(&mut world, id, 2)).collect();
    (0..40).for_each(|_| pass_ms(&mut world, 100));
    let (before, stamp) = (epoch(&world), world.now.wall);
    for session in sessions {
        let paxos = PaxosServiceMessage::at(Version(epoch(&world).into()));
        world.client_send(
            session,
            0,
            MOSDBeacon { paxos, last_purged_snaps_scrub: stamp, ..Default::default() },
        );
        pass_ms(&mut world, 20);
    }
    pass_ms(&mut world, 1000);
    assert!(epoch(&world) - before <= 5, "{} epochs", epoch(&world) - before);
    assert_eq!(world.services.osdmap().osd(OsdId(39)).unwrap().xinfo.last_purged_snaps_scrub, stamp);
}

#[test]
fn a_lone_osd_restarts_at_once_and_stops_that_follow_each_other_share_an_epoch() {
    let mut world = running();
    let before = epoch(&world);
    let session = start(&mut world, 7, 2);
    assert_eq!(world.services.osdmap().osd(OsdId(7)).unwrap().info.up_from.0, before + 2);
    pass_ms(&mut world, 500);
    for id in 0..5 {
        let (target, target_addrs) = (OsdId(id.into()), addrs(1000 + id));
        world.client_send(
            session,
            0,
            MOSDMarkMeDown { fsid: fsid(), target, target_addrs, ..Default::default() },
        );
        assert_eq!(epoch(&world), before + 3);
    }
    world.lose_quorum();
    world.form_quorum();
    pass_ms(&mut world, 500);
    assert_eq!((epoch(&world), world.services.state.maps.osd.counts().1), (before + 4, 295));
}

#[test]
fn a_write_that_must_wait_holds_back_only_its_session() {
    let mut world = two_sites();
    let [first, waiting, other] = [1, 2, 3].map(|id| world.open_session(id, "client.admin", "allow *"));
    let on_osd = |prefix: &str, id: &str| command_message(&json!({"prefix": prefix, "ids": [id]}));
    receive(&mut world, first, 1, on_osd("osd out", "0"));
    receive(&mut world, waiting, 1, on_osd("osd in", "0"));
    receive(&mut world, waiting, 2, on_osd("osd out", "1"));
    receive(&mut world, other, 1, on_osd("osd out", "2"));
    world.commits = false;
    let mut next_epoch = || {
        world.settle();
        world.commit();
        let is_in = [0, 1, 2].map(|id| world.services.osdmap().weight(OsdId(id)).0 > 0);
        (is_in, [first, waiting, other].map(|session| world.take_replies(session).len()))
    };
    assert_eq!(next_epoch(), ([false, true, false], [1, 0, 1]));
    assert_eq!(next_epoch(), ([true, false, false], [0, 2, 0]));
}

#[test]
fn a_command_that_changes_nothing_makes_no_epoch() {
    let mut world = two_sites();
    for command in [
        set_class(0),
        json!({"prefix": "osd set", "key": "noout"}),
        json!({"prefix": "osd crush reweight", "name": "osd.0", "weight": 2.0}),
        json!({"prefix": "osd pool set", "pool": "data", "var": "nodelete", "val": "true"}),
        json!({"prefix": "osd set-full-ratio", "ratio": 0.96}),
        json!({"prefix": "osd reweight", "id": 1, "weight": 0.5}),
    ] {
        let before = epoch(&world);
        for _ in 0..2 {
            run_all(&mut world, std::slice::from_ref(&command));
            assert_eq!(epoch(&world), before + 1, "{command}");
        }
    }
    let (before, crush) = (epoch(&world), world.run(&json!({"prefix": "osd getcrushmap"})).output);
    let version = world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &crush).message;
    assert_eq!((epoch(&world), version), (before + 1, world.services.osdmap().crush_version.to_string()));
}

#[test]
fn a_command_that_changes_nothing_still_resets_a_full_ratio_of_zero() {
    let mut world = two_sites();
    run_all(&mut world, &[set_class(0)]);
    for command in [json!({"prefix": "osd unpause"}), set_class(0)] {
        run_all(&mut world, &[json!({"prefix": "osd set-nearfull-ratio", "ratio": 0.0}), command]);
        assert!(world.services.osdmap().nearfull_ratio > 0.8);
    }
}

/// Returns a large cluster with two managers, whose round has had one turn of eight slow commands, and their session.
fn open_round() -> (World, SessionId) {
    let (mut world, _, _) = two_managers();
    run_all(&mut world, &[json!({"prefix": "osd setmaxosd", "newmax": 10_000})]);
    let admin = world.open_session(9, "client.admin", "allow *");
    for rack in 1..=8 {
        let command = json!({"prefix": "osd crush add-bucket", "name": format!("r{rack}"), "type": "rack"});
        receive(&mut world, admin, rack, command_message(&command));
    }
    assert!(!has_proposal(&mut world));
    (world, admin)
}

/// Runs one turn, and returns whether it has completed the round.
fn has_proposal(world: &mut World) -> bool {
    assert!(
        world.with(|services, cx| services.take_proposal(cx).unwrap()).is_none(),
        "a job builds the epoch"
    );
    world.services.open_round.is_none()
}

#[test]
fn an_epoch_collects_commands_over_several_turns_for_at_most_a_second() {
    let (mut world, admin) = open_round();
    let before = epoch(&world);
    assert_eq!(world.services.ops_in_flight().count(), 8);
    world.settle();
    assert_eq!((epoch(&world), world.take_replies(admin).len()), (before + 1, 8));

    let (mut world, _) = open_round();
    world.now.mono += Duration::from_secs(1);
    assert!(has_proposal(&mut world));
}

#[test]
fn a_failover_ends_the_open_round_and_commits_with_its_epoch() {
    for is_interrupted in [false, true] {
        let (mut world, admin) = open_round();
        let before = epoch(&world);
        // The active manager has restarted.
        let manager = world.open_session(3, "mgr.x", "allow profile mgr");
        receive(&mut world, manager, 0, MMgrBeacon { available: false, ..available("x", 13) });
        assert!(has_proposal(&mut world));
        if is_interrupted {
            world.lose_quorum();
            assert_eq!(world.services.state.maps.mgr.map.active_gid, 11);
        }
        assert_eq!(world.take_replies(admin).len(), 0);
        world.commits = false;
        if is_interrupted {
            world.form_quorum()
        } else {
            world.settle()
        }
        world.commit();
        let managers = &world.services.state.maps.mgr.map;
        assert_ne!(managers.active_gid, 11);
        assert_eq!([managers.last_failure_osd_epoch, epoch(&world)], [before + 1; 2]);
        assert!(!world.services.osdmap().blocklist.is_empty());
        world.commits = true;
        world.settle();
        assert_eq!(world.take_replies(admin).len(), 8);
    }
}

#[test]
fn an_election_during_an_open_round_loses_no_command_and_answers_none_early() {
    let (mut world, admin) = open_round();
    let before = epoch(&world);
    world.lose_quorum();
    world.settle();
    assert_eq!((epoch(&world), world.take_replies(admin).len()), (before, 0));
    world.form_quorum();
    let tids: Vec<u64> = world.take_replies(admin).iter().map(|reply| reply.tid).collect();
    assert_eq!((epoch(&world), tids), (before + 1, (1..=8).collect()));
    assert!(["r1", "r8"].iter().all(|rack| world.services.osdmap().crush.item_named(rack).is_some()));
}

#[test]
fn a_job_encodes_the_map_for_older_clients_once() {
    let mut world = two_sites();
    world.computes = false;
    let maps = [1, 2].map(|id| {
        let session = world.open_session(id, "client.admin", "allow *");
        let requester = &mut world.services.state.sessions.find_mut(session).unwrap().requester;
        Arc::make_mut(requester).features = Features::all(Release::Pacific).0;
        let what =
            [("osdmap".into(), SubscribeItem { start: Version(0), flags: SubscribeItem::ONETIME })].into();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        assert_eq!(world.take_replies(session).len(), 0);
        world.run_job(None);
        assert!(!world.effects.iter().any(|effect| matches!(effect, Effect::Compute(_))));
        match world.take_replies(session).pop().unwrap().message {
            Message::OsdMap(mut message) => message.maps.remove(&epoch(&world)).unwrap(),
            other => panic!("{other:?}"),
        }
    });
    assert_eq!(maps[0], world.services.osdmap().to_bytes_for(Features::all(Release::Pacific)));
    assert_eq!(maps[0].as_ptr(), maps[1].as_ptr());
}
