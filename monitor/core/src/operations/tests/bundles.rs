//! Bundling of the leader's replies to a peon.

use mon_types::message::{Bundle, Bundled, MForward, MMonCommandAck, Message};
use serde_json::{Value, json};

use super::failover::{become_peon, forwards, set};
use super::harness::{World, addrs, command_message};

fn peon() -> World {
    let mut peon = World::new();
    become_peon(&mut peon);
    peon
}

/// Returns a leader's replies when all `forwards` are batched into one value.
fn leader_replies(forwards: Vec<MForward>) -> Vec<Message> {
    let mut leader = World::new();
    leader.commits = false;
    leader.send(&set("first"), b"");
    leader.settle();
    forwards.into_iter().for_each(|forward| leader.peer_send(&addrs(3301), forward));
    assert_eq!(leader.sent_to(&addrs(3301)), [], "nothing is answered before its commit");
    leader.commits = true;
    leader.settle();
    leader.sent_to(&addrs(3301))
}

fn commands() -> [Value; 5] {
    let with_output = json!({"prefix": "config-key cas", "key": "new", "expected_version": 0, "val": "x"});
    let rejected = json!({"prefix": "config-key set", "key": "", "val": "x"});
    [
        set("1"),
        rejected,
        with_output,
        set("2"),
        json!({"prefix": "config-key rm", "key": "x", "format": "xml"}),
    ]
}

#[test]
fn bundles_preserve_replies_and_their_order() {
    let [bundled, routed] = [true, false].map(|takes_bundles| {
        let mut peon = peon();
        let session = peon.open_session(1, "client.admin", "allow *");
        (1..)
            .zip(commands())
            .for_each(|(tid, command)| peon.client_send(session, tid, command_message(&command)));
        let mut forwards = forwards(&mut peon);
        if !takes_bundles {
            // As sent by ceph-mon, or by an earlier moncluster version.
            forwards.iter_mut().for_each(|forward| forward.message.seq = 0);
        }
        let answers = leader_replies(forwards);
        let names: Vec<_> = answers.iter().map(Message::name).collect();
        answers.into_iter().for_each(|answer| peon.peer_send(&addrs(3301), answer));
        assert!(!peon.services.has_pending_forwards());
        (names, peon.take_replies(session))
    });
    assert_eq!((bundled.0, routed.0), (vec!["Bundle", "Route", "Bundle"], vec!["Route"; 5]));
    assert_eq!(bundled.1, routed.1);
    assert_eq!(bundled.1.iter().map(|answer| answer.tid).collect::<Vec<_>>(), [1, 2, 3, 4, 5]);
    assert!(matches!(bundled.1[1].message, Message::MonCommandAck(MMonCommandAck { code: -22, .. })));
}

#[test]
fn long_reply_is_not_bundled() {
    let mut peon = peon();
    peon.send(&json!({"prefix": "config-key set", "key": "k".repeat(1024), "val": "x"}), b"");
    assert!(matches!(leader_replies(forwards(&mut peon))[..], [Message::Route(_)]));
}

#[test]
fn bundles_are_not_requested_from_a_ceph_mon_leader() {
    let mut peon = peon();
    peon.lose_quorum();
    peon.view.all_moncluster = false;
    peon.form_quorum();
    peon.send(&set("1"), b"");
    let [forward] = forwards(&mut peon).try_into().unwrap();
    assert_eq!(forward.message.seq, 0);
}

#[test]
fn unmatched_replies_in_a_bundle_are_skipped() {
    let mut peon = peon();
    let request = peon.send(&set("1"), b"");
    let [forward] = forwards(&mut peon).try_into().unwrap();
    let answer =
        |session_mon_tid, message: &str| Bundled { session_mon_tid, code: 0, message: message.into() };
    let answers = vec![answer(0, "nobody's"), answer(forward.tid, "first"), answer(forward.tid, "again")];
    peon.peer_send(&addrs(3301), Bundle { answers });
    assert_eq!(peon.reply_to(request).unwrap().message, "first");
    assert_eq!(peon.reply_to(request), None);
}
