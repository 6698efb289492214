//! Operations across a loss of quorum: each is applied at most once, and answered.

use mon_types::id::Rank;
use mon_types::kv::KvRead;
use mon_types::message::{Envelope, MForward, MMonCommandAck, MMonGetVersion, MRoute, Message, RawMessage};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, addrs, command_message};
use crate::effect::{Effect, Level};
use crate::event::SessionId;

pub(super) fn set(value: &str) -> Value {
    json!({"prefix": "config-key set", "key": "k", "val": value})
}

pub(super) fn version(world: &World) -> u64 {
    world.store.read_u64("kv", "last_committed").unwrap().unwrap_or(0)
}

/// Found by the simulator: after a kill during a sync, the services rejected the half-copied store.
#[test]
fn a_half_synced_store_can_be_started_over() {
    let world = World::new();
    let mut half = mon_types::kv::Transaction::new();
    half.put_u64("mon_sync", "in_sync", 1);
    for service in ["auth", "health", "kv", "logm", "monmap"] {
        half.put_u64(service, "last_committed", 77);
        half.put_u64(service, "first_committed", 70);
    }
    mon_store::KvStore::apply(&world.store, &[half], true).unwrap();
    let services = world.restarted().unwrap();
    assert_eq!(services.versions()["kv"].0, 0);
    assert_eq!(services.monmap().size(), 3);
}

#[test]
fn a_value_that_was_lost_is_prepared_again() {
    let mut world = World::new();
    let before = version(&world);
    world.commits = false;
    let request = world.send(&set("1"), b"");
    world.settle();
    world.in_flight = None;
    world.lose_quorum();
    world.commits = true;
    world.form_quorum();
    assert_eq!(world.reply_to(request).unwrap().code, 0);
    assert_eq!(version(&world), before + 1);
}

#[test]
fn a_value_that_was_chosen_after_all_is_not_applied_again() {
    let mut world = World::new();
    let before = version(&world);
    world.commits = false;
    let request = world.send(&set("1"), b"");
    world.settle();
    let value = world.in_flight.take().unwrap();
    world.lose_quorum();
    mon_store::KvStore::apply(&world.store, &[value], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
    assert_eq!(world.reply_to(request), None);
    world.commits = true;
    world.form_quorum();
    assert_eq!(world.reply_to(request).unwrap().code, 0);
    assert_eq!(version(&world), before + 1);
}

#[test]
fn a_lost_write_runs_before_the_writes_that_its_client_sent_after_it() {
    for stays_leader in [true, false] {
        let mut world = World::new();
        let session = world.open_session(1, "client.admin", "allow *");
        world.commits = false;
        world.client_send(session, 1, command_message(&set("1")));
        world.client_send(session, 2, command_message(&set("2")));
        world.in_flight = None;
        world.lose_quorum();
        world.client_send(session, 3, command_message(&set("3")));
        world.commits = true;
        if stays_leader {
            world.form_quorum();
            assert_eq!(world.text(&json!({"prefix": "config-key get", "key": "k"})), "3");
            assert!(world.take_replies(session).iter().map(|reply| reply.tid).eq(1..=3));
        } else {
            (world.view.is_leader, world.view.leader, world.view.leader_addrs) =
                (false, Rank(1), addrs(3301));
            world.form_quorum();
            assert!(forwards(&mut world).iter().map(|forward| forward.message.raw.tid).eq(1..=3));
        }
    }
}

/// Turns the monitor into a peon of mon.b.
pub(super) fn become_peon(world: &mut World) {
    world.lose_quorum();
    world.view.is_leader = false;
    world.view.leader = Rank(1);
    world.view.leader_addrs = addrs(3301);
    world.form_quorum();
    world.effects.clear();
}

fn become_leader(world: &mut World) {
    world.lose_quorum();
    world.view.is_leader = true;
    world.view.leader = Rank(0);
    world.view.leader_addrs = addrs(3300);
    world.form_quorum();
}

pub(super) fn forwards(world: &mut World) -> Vec<MForward> {
    let sent = world.sent_to(&addrs(3301));
    sent.into_iter()
        .filter_map(|message| match message {
            Message::Forward(forward) => Some(forward),
            _ => None,
        })
        .collect()
}

/// A ceph-mon peon forwards types that moncluster does not know, such as those of a newer release.
#[test]
fn unknown_types_from_another_monitor_are_counted_and_logged() {
    let mut peon = World::new();
    become_peon(&mut peon);
    let session = peon.open_session(1, "client.admin", "allow *");
    peon.client_send(session, 9, command_message(&set("1")));
    let [mut forward] = forwards(&mut peon).try_into().unwrap();
    forward.message.raw.kind = 0x7001;
    let route = MRoute { session_mon_tid: forward.tid, ..MRoute::default() };

    let mut leader = World::new();
    leader.effects.clear();
    leader.peer_send(&addrs(3301), forward);
    leader.peer_send(&addrs(3301), Message::Unknown(RawMessage { kind: 0x7002, ..Default::default() }));
    let warnings = leader.effects.iter().filter(|effect| matches!(effect, Effect::Log(Level::Warn, _)));
    assert_eq!((warnings.count(), leader.services.counters["unhandled_messages"]), (2, 2));
    assert!(leader.sent_to(&addrs(3301)).contains(&Message::Route(route)));
}

#[test]
fn a_peon_forwards_writes_and_answers_reads() {
    let mut world = World::new();
    world.run(&set("0"));
    become_peon(&mut world);
    let session = world.open_session(1, "client.admin", "allow *");
    assert_eq!(world.run_as(session, &json!({"prefix": "config-key get", "key": "k"})).output, "0");
    world.client_send(session, 9, command_message(&set("1")));
    assert_eq!(world.take_replies(session), []);
    let [forward] = forwards(&mut world).try_into().unwrap();
    let envelope = forward.message.envelope().unwrap();
    assert_eq!(envelope.tid, 9);
    let ack = MMonCommandAck { message: "set k".into(), ..Default::default() };
    let answer = Message::from(ack).with_tid(9);
    let route = MRoute {
        session_mon_tid: forward.tid,
        dest: Default::default(),
        message: Some(mon_types::message::EmbeddedMessage::new(forward.message.source, &answer)),
        send_osdmap_first: 0,
    };
    world.peer_send(&addrs(3301), route);
    assert_eq!(world.take_replies(session), [answer]);
}

#[test]
fn unanswered_forwards_are_resent_to_a_new_leader() {
    let mut world = World::new();
    become_peon(&mut world);
    let request = world.send(&set("1"), b"");
    let [first] = forwards(&mut world).try_into().unwrap();
    world.lose_quorum();
    world.form_quorum();
    let [second] = forwards(&mut world).try_into().unwrap();
    assert_eq!(first.tid, second.tid);
    become_leader(&mut world);
    assert_eq!(world.reply_to(request).unwrap().code, 0);
    assert_eq!(world.text(&json!({"prefix": "config-key get", "key": "k"})), "1");
}

/// Returns the replies to forwarded commands.
pub(super) fn routes(world: &mut World, to: u16) -> Vec<MMonCommandAck> {
    let mut acks = Vec::new();
    for message in world.sent_to(&addrs(to)) {
        if let Message::Route(MRoute { message: Some(answer), .. }) = message {
            match answer.envelope().unwrap().message {
                Message::MonCommandAck(ack) => acks.push(ack),
                other => panic!("unexpected {other:?}"),
            }
        }
    }
    acks
}

#[test]
fn resent_forward_is_applied_once() {
    let mut peon = World::new();
    become_peon(&mut peon);
    let cas = json!({"prefix": "config-key cas", "key": "once", "expected_version": 0, "val": "x"});
    peon.send(&cas, b"");
    let [forward] = forwards(&mut peon).try_into().unwrap();

    let mut leader = World::new();
    leader.peer_send(&addrs(3301), forward.clone());
    let [first] = routes(&mut leader, 3301).try_into().unwrap();
    assert_eq!(first.code, 0, "{}", first.message);
    // The reply was lost. A new quorum forms with the same store.
    leader.lose_quorum();
    leader.form_quorum();
    let version_before = version(&leader);
    leader.peer_send(&addrs(3301), forward);
    let [second] = routes(&mut leader, 3301).try_into().unwrap();
    assert_eq!((second.code, &second.output), (first.code, &first.output));
    assert_eq!(version(&leader), version_before);
}

/// Found by the simulator: a learner's results were stored under its address, but looked up by its name once it was
/// a voter.
#[test]
fn forward_of_a_promoted_learner_is_applied_once() {
    let mut peon = World::new();
    become_peon(&mut peon);
    peon.send(&set("x"), b"");
    let [forward] = forwards(&mut peon).try_into().unwrap();

    let mut leader = World::new();
    assert_eq!(
        leader.run(&json!({"prefix": "mon learner add", "name": "d", "addr": "v2:127.0.0.1:3303"})).code,
        0
    );
    leader.peer_send(&addrs(3303), forward.clone());
    assert_eq!(routes(&mut leader, 3303).len(), 1);
    assert_eq!(leader.run(&json!({"prefix": "mon add", "name": "d", "addr": "v2:127.0.0.1:3303"})).code, 0);
    leader.lose_quorum();
    leader.form_quorum();
    let before = version(&leader);
    leader.peer_send(&addrs(3303), forward);
    assert_eq!(routes(&mut leader, 3303).len(), 1);
    assert_eq!(version(&leader), before);
}

/// Found by the simulator: results were stored under the monitor's name, and a removed monitor has no name.
#[test]
fn forward_of_a_removed_learner_is_applied_once() {
    let mut peon = World::new();
    become_peon(&mut peon);
    peon.send(&set("x"), b"");
    let [forward] = forwards(&mut peon).try_into().unwrap();

    let mut leader = World::new();
    let learner = json!({"prefix": "mon learner add", "name": "d", "addr": "v2:127.0.0.1:3303"});
    assert_eq!(leader.run(&learner).code, 0);
    leader.peer_send(&addrs(3303), forward.clone());
    assert_eq!(routes(&mut leader, 3303).len(), 1);
    assert_eq!(leader.run(&json!({"prefix": "mon learner rm", "name": "d"})).code, 0);
    let before = version(&leader);
    leader.peer_send(&addrs(3303), forward);
    assert_eq!(routes(&mut leader, 3303).len(), 1);
    assert_eq!(version(&leader), before);
}

/// Found by the simulator: a forwarded operation was lost with the peon's session, and its client waited until the
/// next election.
#[test]
fn forward_is_resent_in_a_new_session_and_applied_once() {
    let mut peon = World::new();
    become_peon(&mut peon);
    peon.send(&json!({"prefix": "config-key cas", "key": "once", "expected_version": 0, "val": "x"}), b"");
    let [first] = forwards(&mut peon).try_into().unwrap();
    peon.with(|services, cx| services.peer_connected(cx, &addrs(3302)));
    assert_eq!(forwards(&mut peon), []);
    peon.with(|services, cx| services.peer_connected(cx, &addrs(3301)));
    let [second] = forwards(&mut peon).try_into().unwrap();
    assert_eq!(first, second);

    // Both reach a leader that is busy with another value.
    let mut leader = World::new();
    leader.commits = false;
    leader.send(&set("0"), b"");
    leader.peer_send(&addrs(3301), first);
    leader.peer_send(&addrs(3301), second);
    leader.commits = true;
    leader.run(&set("1"));
    // A second execution would find that the key exists.
    let codes: Vec<i32> = routes(&mut leader, 3301).iter().map(|answer| answer.code).collect();
    assert!(!codes.is_empty() && codes.iter().all(|code| *code == 0), "{codes:?}");
}

/// A monitor that restarted within a second, or whose clock was set back, reused the forward tids of its previous
/// process. The leader returned the old results, and applied nothing.
#[test]
fn restarted_monitor_never_reuses_a_forward_tid() {
    let mut leader = World::new();
    for (seed, value) in [(1, "first"), (2, "second")] {
        let mut peon = World::seeded(Release::Tentacle, [seed; 32]);
        become_peon(&mut peon);
        peon.send(&set(value), b"");
        let [forward] = forwards(&mut peon).try_into().unwrap();
        leader.peer_send(&addrs(3301), forward);
        let [answer] = routes(&mut leader, 3301).try_into().unwrap();
        assert_eq!(answer.code, 0, "{}", answer.message);
        assert_eq!(leader.text(&json!({"prefix": "config-key get", "key": "k"})), value);
    }
}

#[test]
fn sessions_are_closed_after_the_quorum_timeout() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    world.lose_quorum();
    world.client_send(session, 1, command_message(&set("1")));
    world.advance_secs(4);
    assert!(!world.effects.iter().any(|effect| matches!(effect, Effect::CloseSession { .. })));
    world.advance_secs(2);
    let closed =
        world.effects.iter().any(|e| matches!(e, Effect::CloseSession { session: s } if *s == session));
    assert!(closed);
    world.form_quorum();
    assert_eq!(version(&world), 1, "the write of a closed session is dropped");
}

#[test]
fn idle_sessions_are_closed() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    let active = world.open_session(2, "client.admin", "allow *");
    world.advance_secs(200);
    world.with(|services, cx| services.client_alive(cx, active));
    world.advance_secs(150);
    let closed: Vec<_> = world
        .effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::CloseSession { session } => Some(*session),
            _ => None,
        })
        .collect();
    assert_eq!(closed, [session]);
}

/// The balancer sends one command per OSD without waiting.
#[test]
fn a_burst_of_commands_is_answered() {
    let mut world = World::new();
    let session = world.open_session(1, "mgr.x", "allow profile mgr");
    world.commits = false;
    for tid in 1..=12_003 {
        world.client_send(session, tid, command_message(&set(&tid.to_string())));
    }
    world.commits = true;
    world.settle();
    let code = |reply: Envelope| match reply.message {
        Message::MonCommandAck(ack) => ack.code,
        other => panic!("unexpected {other:?}"),
    };
    let codes: Vec<i32> = world.take_replies(session).into_iter().map(code).collect();
    assert_eq!(codes, [0; 12_003]);
    assert_eq!(world.text(&json!({"prefix": "config-key get", "key": "k"})), "12003");
}

/// Removes all effects, and returns the closed sessions and the warnings among them.
fn take_closed_and_warnings(world: &mut World) -> (Vec<SessionId>, Vec<String>) {
    let (mut closed, mut warnings) = (Vec::new(), Vec::new());
    for effect in std::mem::take(&mut world.effects) {
        match effect {
            Effect::CloseSession { session } => closed.push(session),
            Effect::Log(Level::Warn, text) => warnings.push(text),
            _ => {}
        }
    }
    (closed, warnings)
}

fn request_version(world: &mut World, session: SessionId) {
    world.client_send(session, 0, MMonGetVersion { handle: 1, what: "osdmap".into() });
}

#[test]
fn a_session_with_too_many_pending_operations_is_closed() {
    let mut world = World::new();
    let [busy, other] = [1, 2].map(|id| world.open_session(id, "client.admin", "allow *"));
    world.lose_quorum();
    world.effects.clear();
    for _ in 0..16_000 {
        request_version(&mut world, busy);
    }
    request_version(&mut world, other);
    assert_eq!(take_closed_and_warnings(&mut world), (Vec::new(), Vec::new()));
    request_version(&mut world, busy);
    let (closed, warnings) = take_closed_and_warnings(&mut world);
    assert_eq!(closed, [busy]);
    assert_eq!(warnings, ["closing the session of client.admin: 16000 operations are pending"]);
}

/// Each OSD reports each of its peers when a rack fails.
#[test]
fn many_pending_operations_close_no_daemon_and_no_client_without_a_backlog() {
    let mut world = World::new();
    let osds = [1, 2, 3, 4].map(|id| world.open_session(id, &format!("osd.{id}"), "allow profile osd"));
    let client = world.open_session(5, "client.rbd", "profile rbd");
    world.lose_quorum();
    for session in osds.into_iter().cycle().take(52_000).chain([client]) {
        request_version(&mut world, session);
    }
    assert_eq!(take_closed_and_warnings(&mut world).0, []);
}

#[test]
fn the_total_of_pending_operations_closes_sessions_with_a_throttled_warning() {
    let mut world = World::new();
    world.services.state.settings.operations_bytes_max = 1000;
    let sessions = [1, 2, 3, 4, 5].map(|id| world.open_session(id, "client.admin", "allow *"));
    world.lose_quorum();
    world.effects.clear();
    for session in &sessions[..4] {
        request_version(&mut world, *session);
    }
    let (closed, warnings) = take_closed_and_warnings(&mut world);
    assert_eq!((closed, warnings.len()), (sessions[2..4].to_vec(), 1));
    assert!(warnings[0].contains("client.admin: this monitor has 2 pending operations"), "{warnings:?}");
    world.now.mono += std::time::Duration::from_secs(10);
    request_version(&mut world, sessions[4]);
    assert_eq!(take_closed_and_warnings(&mut world).1.len(), 1);
}

#[test]
fn pending_bytes_are_limited_across_all_sessions() {
    let mut world = World::new();
    world.services.state.settings.operations_bytes_max = 100_000;
    world.lose_quorum();
    let big = "x".repeat(30_000);
    let sessions: Vec<_> = (1..=6).map(|id| world.open_session(id, "client.admin", "allow *")).collect();
    for session in &sessions {
        world.client_send(*session, 1, command_message(&set(&big)));
    }
    let closed = |world: &World| -> usize {
        world.effects.iter().filter(|effect| matches!(effect, Effect::CloseSession { .. })).count()
    };
    assert_eq!(closed(&world), 2, "four of 30 kB exceed it");
    assert!(world.services.pending_bytes.bytes() > 100_000);
    world.form_quorum();
    assert_eq!(world.services.pending_bytes.bytes(), 0, "completed operations hold no bytes");
    let late = world.open_session(9, "client.admin", "allow *");
    assert_eq!(world.run_as(late, &set("small")).code, 0);
}

/// The next value reused the lost one's sequence number. If it was committed before the read that checks that
/// number, the lost write was acknowledged.
#[test]
fn a_lost_value_is_not_mistaken_for_the_next_one() {
    let mut world = World::new();
    world.commits = false;
    let lost = world.send(&json!({"prefix": "config-key set", "key": "lost", "val": "1"}), &[]);
    world.settle();
    world.lose_quorum();
    world.send(&json!({"prefix": "config-key set", "key": "next", "val": "2"}), &[]);
    let view = world.view.clone();
    world.in_flight = world.with(|services, cx| {
        services.quorum_formed(cx, &view).unwrap();
        services.take_proposal(cx).unwrap()
    });
    if world.in_flight.is_some() {
        world.commit();
    }
    world.commits = true;
    world.settle();
    assert_eq!(world.reply_to(lost).unwrap().code, 0);
    assert_eq!(world.text(&json!({"prefix": "config-key get", "key": "lost"})), "1");
}
