//! Duplicate writes: a write that its client or a monitor resends is not executed again.

use mon_types::kv::KvRead;
use mon_types::message::MForward;
use serde_json::{Value, json};

use super::failover::{become_peon, forwards, routes, set, version};
use super::harness::{World, addrs, command_message};
use crate::event::SessionId;

const TID: u64 = 7;

/// Returns the message that a peon forwards for a client that sent `command` with [`TID`] and then timed out.
fn late_duplicate(command: &Value) -> MForward {
    let mut peon = World::new();
    become_peon(&mut peon);
    let session = peon.open_session(1, "client.app", "allow *");
    peon.client_send(session, TID, command_message(command));
    let [forward] = forwards(&mut peon).try_into().unwrap();
    forward
}

/// Opens a session of the same client on the leader.
fn client(leader: &mut World) -> SessionId {
    leader.open_session(1, "client.app", "allow *")
}

fn value(leader: &mut World) -> String {
    leader.text(&json!({"prefix": "config-key get", "key": "k"}))
}

/// A client sent a write to a stalled peon, and again to another monitor. The peon resumed and had the first copy
/// executed, which overwrote another client's acknowledged write.
#[test]
fn write_sent_through_two_monitors_is_executed_once() {
    let late = late_duplicate(&set("1"));
    let mut leader = World::new();
    let session = client(&mut leader);
    leader.client_send(session, TID, command_message(&set("1")));
    let [answer] = leader.take_replies(session).try_into().unwrap();
    assert_eq!(leader.run(&set("2")).code, 0);
    let before = version(&leader);

    leader.peer_send(&addrs(3301), late);
    assert_eq!((value(&mut leader).as_str(), version(&leader)), ("2", before));
    let [again] = routes(&mut leader, 3301).try_into().unwrap();
    assert_eq!(mon_types::message::Message::MonCommandAck(again), answer.message);
}

#[test]
fn a_removal_that_found_nothing_removes_nothing_later() {
    let remove = json!({"prefix": "config-key rm", "key": "k"});
    let late = late_duplicate(&remove);
    let mut leader = World::new();
    let session = client(&mut leader);
    leader.client_send(session, TID, command_message(&remove));
    assert_eq!(leader.run(&set("2")).code, 0);
    leader.peer_send(&addrs(3301), late);
    assert_eq!(value(&mut leader), "2");
}

#[test]
fn two_copies_in_one_round_are_one_write() {
    let add = json!({"prefix": "config-key cas", "key": "k", "expected_version": 0, "val": "1"});
    let late = late_duplicate(&add);
    let mut leader = World::new();
    let session = client(&mut leader);
    leader.commits = false;
    leader.send(&json!({"prefix": "config-key set", "key": "other", "val": ""}), b"");
    leader.settle();
    leader.client_send(session, TID, command_message(&add));
    leader.peer_send(&addrs(3301), late);
    leader.commit();
    leader.settle();
    assert_eq!(routes(&mut leader, 3301).len(), 0, "the reply is sent after the commit, not before");
    leader.commits = true;
    leader.commit();
    leader.settle();
    let [answer] = routes(&mut leader, 3301).try_into().unwrap();
    assert_eq!(answer.code, 0, "a second execution would find that the key exists");
    assert_eq!(leader.take_replies(session).len(), 1);
}

/// A client should never reuse a tid. If it does, it must not get a success for a command that was not executed.
#[test]
fn different_command_with_a_reused_tid_is_executed() {
    let mut leader = World::new();
    let session = client(&mut leader);
    for text in ["1", "2"] {
        leader.client_send(session, TID, command_message(&set(text)));
        assert_eq!(value(&mut leader), text);
    }
}

/// Every process has its own global ID, although all count their tids from one.
#[test]
fn same_tid_from_another_client_is_a_new_write() {
    let mut leader = World::new();
    for id in [1, 2] {
        let session = leader.open_session(id, "client.app", "allow *");
        leader.client_send(session, TID, command_message(&set("1")));
        assert_eq!(leader.take_replies(session).len(), 1);
    }
    assert_eq!(version(&leader), 3);
}

#[test]
fn latest_results_are_kept_and_the_oldest_evicted() {
    const KEPT: usize = 500;
    const ONE: usize = 60;
    let mut leader = World::new();
    leader.services.state.settings.results_kept_bytes = KEPT as u64;
    let session = client(&mut leader);
    let kept = |leader: &World| -> usize {
        let all = leader.store.scan("moncluster", "done/", usize::MAX).unwrap();
        let results = all.iter().filter(|(key, _)| key.starts_with("done/"));
        results.map(|(key, result)| key.len() + result.len()).sum()
    };
    for number in 1..=95 {
        leader.client_send(session, number, command_message(&set(&number.to_string())));
        let kept = kept(&leader);
        assert!(kept <= 2 * (KEPT + ONE) && (number < 10 || kept >= KEPT - ONE), "{kept} after {number}");
        // A new leader continues from the state in the store.
        if number % 7 == 0 {
            leader.lose_quorum();
            leader.form_quorum();
        }
    }
    for (number, expected) in [(88, "95"), (1, "1")] {
        leader.client_send(session, number, command_message(&set(&number.to_string())));
        assert_eq!(value(&mut leader), expected);
    }
}

#[test]
fn new_leader_finds_results_above_the_first_tid_that_it_sees() {
    let mut leader = World::new();
    let session = client(&mut leader);
    leader.client_send(session, 9, command_message(&set("9")));
    leader.lose_quorum();
    leader.form_quorum();
    for number in [8, 9] {
        leader.client_send(session, number, command_message(&set(&number.to_string())));
        assert_eq!(value(&mut leader), "8");
    }
}

/// A next leader of an earlier version would not find packed results, and would execute the commands again.
#[test]
fn results_are_packed_only_if_every_monitor_reads_them() {
    for all_read_packed in [false, true] {
        let mut leader = World::new();
        leader.services.state.settings.results_packed_min = 1;
        leader.lose_quorum();
        leader.view.all_read_packed = all_read_packed;
        leader.form_quorum();
        let session = client(&mut leader);
        for (number, text) in [(1, "1"), (2, "2"), (1, "1")] {
            leader.client_send(session, number, command_message(&set(text)));
        }
        assert_eq!(value(&mut leader), "2");
        let kept = leader.store.scan("moncluster", "done/", usize::MAX).unwrap();
        assert_eq!(kept.iter().any(|(key, _)| key.contains('#')), all_read_packed);
    }
}

#[test]
fn stored_replies_have_no_keys() {
    let mut leader = World::new();
    let session = client(&mut leader);
    let send = |leader: &mut World, tid: usize, command: &Value| {
        leader.client_send(session, tid as u64 + 1, command_message(command));
        match leader.take_replies(session).pop().unwrap().message {
            mon_types::message::Message::MonCommandAck(ack) => ack,
            other => panic!("{other:?}"),
        }
    };
    let names = ["get-or-create", "get-or-create-key", "rotate", "get-or-create-pending"];
    let commands = names.into_iter().flat_map(|name| {
        ["plain", "json", "xml"]
            .map(|format| json!({"prefix": format!("auth {name}"), "entity": "client.x", "format": format}))
    });
    let commands: Vec<Value> = commands.collect();
    for (tid, command) in commands.iter().enumerate() {
        let first = send(&mut leader, tid, command);
        assert_eq!((first.code, &send(&mut leader, tid, command)), (0, &first), "{command}");
        let auth = leader.keys().secrets.get(&"client.x".parse().unwrap()).unwrap();
        for (_, stored) in leader.store.scan("moncluster", "", usize::MAX).unwrap() {
            let has = |key: &mon_types::crypto_key::CryptoKey| {
                String::from_utf8_lossy(&stored).contains(key.to_base64().as_str())
            };
            assert!(!has(&auth.key) && !auth.pending().is_some_and(has), "{command}");
        }
    }
    leader.run(&json!({"prefix": "auth rm", "entity": "client.x"}));
    assert_eq!(send(&mut leader, 0, &commands[0]).code, -2);
    assert_eq!(leader.run(&json!({"prefix": "auth get", "entity": "client.x"})).code, -2);
}
