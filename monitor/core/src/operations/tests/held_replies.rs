//! A peon relays a reply only after the commits before it.

use mon_types::id::Version;
use mon_types::message::{EmbeddedMessage, MMonCommandAck, MRoute, Message};

use super::failover::{become_peon, forwards, set};
use super::harness::{World, addrs, command_message};
use crate::operations::LogPosition;

fn advance(peon: &mut World, committed: u64, applied: u64) {
    peon.services.set_log_position(LogPosition { committed: Version(committed), applied: Version(applied) });
    peon.with(|services, cx| services.release_replies(cx));
}

#[test]
fn a_reply_waits_for_the_leaders_version_and_for_commits_that_arrived_before_it() {
    // ceph-mon and earlier versions of moncluster send no version. A peon that lags lacks the commit.
    for (sent_at, committed) in [(0, 8), (8, 8), (8, 5)] {
        let mut peon = World::new();
        become_peon(&mut peon);
        let session = peon.open_session(1, "client.admin", "allow *");
        peon.client_send(session, 1, command_message(&set("1")));
        let [forward] = forwards(&mut peon).try_into().unwrap();
        advance(&mut peon, committed, 5);
        let ack =
            EmbeddedMessage { raw: Message::from(MMonCommandAck::default()).to_raw(), ..forward.message };
        let route = MRoute { session_mon_tid: forward.tid, message: Some(ack), ..MRoute::default() };
        let route = Message::from(route).with_tid(sent_at);
        peon.with(|services, cx| services.peer_message(cx, &addrs(3301), route, None).unwrap());
        advance(&mut peon, 9, 7);
        assert_eq!(peon.take_replies(session), []);
        assert!(peon.services.has_pending_forwards());
        // The leader has answered, so a new one must not get the command again.
        peon.lose_quorum();
        peon.form_quorum();
        assert_eq!(forwards(&mut peon), []);
        advance(&mut peon, 9, 8);
        assert_eq!(peon.take_replies(session).len(), 1);
    }
}
