//! The monitor as a client of the manager: the connection, reports, and proxied commands.

use bytes::Bytes;
use mon_types::command_desc::CommandDesc;
use mon_types::message::{
    Envelope, MCommandReply, MMgrBeacon, MMgrCommandReply, MMgrConfigure, MMonCommand, Message,
};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, addrs, command_message};
use super::manager::available;
use crate::effect::Effect;
use crate::event::SessionId;
use crate::mgr_client::{ConnectionId, MgrEffect, MgrEvent};

/// Starts an available manager with the module commands `balancer status` (r) and `balancer on` (rw).
fn start_manager(world: &mut World, gid: u64) {
    let mut beacon = available("x", gid);
    let read = beacon.command_descs.0[0].clone();
    beacon.command_descs.0.push(CommandDesc {
        signature: "balancer on".into(),
        permissions: "rw".into(),
        ..read
    });
    let session = world.open_session(gid, "mgr.x", "allow profile mgr");
    world.client_send(session, 0, MMgrBeacon { available: false, ..beacon.clone() });
    world.client_send(session, 0, beacon);
}

fn effects(world: &mut World) -> Vec<MgrEffect> {
    let taken = world.effects.extract_if(.., |effect| matches!(effect, Effect::Mgr(_)));
    taken.filter_map(|effect| if let Effect::Mgr(effect) = effect { Some(*effect) } else { None }).collect()
}

fn event(world: &mut World, connection: ConnectionId, event: MgrEvent) {
    world.with(|services, cx| services.mgr_event(cx, connection, event));
}

/// Completes the connection that the monitor requested last.
fn accept(world: &mut World) -> ConnectionId {
    let Some(MgrEffect::Connect { connection, addrs: to }) = effects(world).pop() else {
        panic!("no connect")
    };
    assert_eq!(to, addrs(6800));
    event(world, connection, MgrEvent::Connected);
    connection
}

/// Returns the commands that were sent to the manager: transaction ID, JSON and input.
fn commands(world: &mut World) -> Vec<(u64, Value, Bytes)> {
    let command = |effect| {
        let MgrEffect::Send(envelope) = effect else { return None };
        let Envelope { tid, message: Message::MgrCommand(command) } = *envelope else { return None };
        Some((tid, serde_json::from_str(&command.0.cmd.concat()).unwrap(), command.0.input))
    };
    effects(world).into_iter().filter_map(command).collect()
}

fn reply(world: &mut World, connection: ConnectionId, tid: u64) {
    let reply = MMgrCommandReply(MCommandReply { code: -2, message: "why".into(), output: "out".into() });
    event(world, connection, MgrEvent::Message(Message::from(reply).with_tid(tid).into()));
}

fn connected(options: &[(&str, &str)]) -> (World, ConnectionId, SessionId) {
    let mut world = World::with_options(Release::Tentacle, options);
    start_manager(&mut world, 11);
    let connection = accept(&mut world);
    let admin = world.open_session(1, "client.admin", "allow *");
    (world, connection, admin)
}

#[test]
fn a_command_goes_to_the_manager_and_its_reply_to_the_client() {
    let (mut world, connection, admin) = connected(&[]);
    // A built-in command with an argument that the manager will reject, and a module's command.
    for command in [json!({"prefix": "osd df", "output_method": 7}), json!({"prefix": "balancer status"})] {
        let request = MMonCommand { input: "in".into(), ..command_message(&command) };
        world.client_send(admin, 5, request.clone());
        let [(tid, sent, input)] = &commands(&mut world)[..] else { panic!("{command}") };
        assert_eq!((sent, &input[..]), (&command, &b"in"[..]));
        reply(&mut world, connection, *tid);
        reply(&mut world, connection, *tid);
        let [Envelope { tid: 5, message: Message::MonCommandAck(ack) }] = &world.take_replies(admin)[..]
        else {
            panic!()
        };
        assert_eq!(
            (ack.code, &*ack.message, &ack.output[..], &ack.cmd),
            (-2, "why", &b"out"[..], &request.cmd)
        );
    }
    assert_eq!(world.run_as(admin, &json!({"prefix": "balancer"})).code, -22);
}

#[test]
fn mon_caps_decide_and_writes_are_audited() {
    let (mut world, _, admin) = connected(&[]);
    let (status, on) =
        (json!({"prefix": "balancer status"}), json!({"prefix": "balancer on", "token": "secret"}));
    let reader = world.open_session(2, "client.reader", "allow r");
    let osd_only = world.open_session(3, "client.osd", "allow service osd rwx");
    assert_eq!(world.run_as(reader, &on).code, -13);
    assert_eq!(world.run_as(reader, &json!({"prefix": "osd purge", "id": 0})).code, -13);
    assert_eq!(world.run_as(osd_only, &status).code, -13);
    assert_eq!(commands(&mut world), []);

    let twice = r#"{"prefix": "balancer on", "prefix": "balancer status"}"#;
    world.client_send(reader, 1, MMonCommand { cmd: vec![twice.into()], ..MMonCommand::default() });
    assert!(!format!("{:?}", effects(&mut world)).contains("balancer on"));
    world.client_send(osd_only, 1, command_message(&json!({"prefix": "osd purge", "id": 0})));
    world.client_send(admin, 1, command_message(&on));
    assert_eq!(commands(&mut world).len(), 2);
    world.advance_secs(5);
    let log = world.text(&json!({"prefix": "log last", "channel": "audit", "num": 100}));
    assert!(log.contains(r#"entity='client.osd' cmd={"prefix": "osd purge", "id": 0} : dispatch"#), "{log}");
    assert!(log.contains(r#"entity='client.admin' cmd={"prefix": "balancer on"} : dispatch"#), "{log}");
    assert!(!log.contains("secret") && !log.contains("balancer status"), "{log}");
}

#[test]
fn commands_wait_for_a_manager_and_are_resent_while_their_client_is_there() {
    let mut world = World::new();
    let [waiting, gone] = [1, 2].map(|id| world.open_session(id, "client.admin", "allow *"));
    let stat = json!({"prefix": "pg stat"});
    world.client_send(waiting, 1, command_message(&stat));
    world.client_send(gone, 1, command_message(&json!({"prefix": "osd purge", "id": 0})));
    assert_eq!(world.take_replies(waiting), []);
    assert_eq!(world.run(&stat).code, -95, "HTTP and the admin socket do not wait");
    world.with(|services, cx| services.client_closed(cx, gone));

    start_manager(&mut world, 11);
    let first = accept(&mut world);
    let sent = commands(&mut world);
    assert_eq!(sent, [(1, stat, Bytes::new())]);
    event(&mut world, first, MgrEvent::Closed);
    assert_eq!(effects(&mut world), []);
    world.advance_secs(1);
    let second = accept(&mut world);
    assert_eq!(commands(&mut world), sent);

    assert_eq!(world.run(&json!({"prefix": "mgr fail"})).code, 0);
    assert_eq!(effects(&mut world), [MgrEffect::Disconnect]);
    start_manager(&mut world, 12);
    let third = accept(&mut world);
    assert_eq!(commands(&mut world), sent);
    reply(&mut world, second, 1);
    assert_eq!(world.take_replies(waiting), []);
    reply(&mut world, third, 1);
    assert_eq!(world.take_replies(waiting).len(), 1);
}

#[test]
fn waiting_commands_are_limited() {
    let (mut world, connection, admin) = connected(&[("mon_mgr_proxy_client_bytes_ratio", "0.001")]);
    let large =
        MMonCommand { input: vec![0; 200_000].into(), ..command_message(&json!({"prefix": "pg stat"})) };
    world.client_send(admin, 1, large.clone());
    world.client_send(admin, 2, large.clone());
    let [Envelope { tid: 2, message: Message::MonCommandAck(ack) }] = &world.take_replies(admin)[..] else {
        panic!()
    };
    assert_eq!((ack.code, &*ack.message), (-11, "hit limit on proxied mgr commands"));
    reply(&mut world, connection, 1);
    world.client_send(admin, 3, large);
    assert_eq!(commands(&mut world).len(), 2);
}

#[test]
fn reports_follow_the_managers_period_and_count_slow_ops() {
    let (mut world, connection, admin) = connected(&[("mon_op_complaint_time", "7")]);
    assert_eq!(effects(&mut world)[0], MgrEffect::Open { name: "a".into() });
    let reported = |world: &mut World| -> Vec<_> {
        let report = |effect| match effect {
            MgrEffect::Report { priority_min: 8, slow_ops, .. } => Some((slow_ops.count, slow_ops.seconds)),
            _ => None,
        };
        effects(world).into_iter().filter_map(report).collect()
    };
    let configure = MMgrConfigure { stats_period: 4, stats_threshold: 8, ..MMgrConfigure::default() };
    event(&mut world, connection, MgrEvent::Message(configure.into()));
    assert_eq!(reported(&mut world), [(0, 0)]);
    world.client_send(admin, 1, command_message(&json!({"prefix": "pg stat"})));
    for (seconds, expected) in [(3, None), (1, Some((0, 0))), (4, Some((1, 8)))] {
        world.advance_secs(seconds);
        assert_eq!(reported(&mut world).pop(), expected);
    }
    reply(&mut world, connection, 1);
    world.advance_secs(4);
    assert_eq!(reported(&mut world), [(0, 0)]);
}
