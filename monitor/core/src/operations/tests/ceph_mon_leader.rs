//! A peon whose leader is a ceph-mon, which expects its peons to answer or drop some messages themselves.

use mon_types::id::Fsid;
use mon_types::message::{MMonCommand, MOSDAlive, MRemoveSnaps, MRoute, Message};

use super::failover::{become_peon, forwards, set};
use super::harness::{World, addrs, command_message};

fn peon_of_a_ceph_mon() -> World {
    let mut peon = World::new();
    peon.view.all_moncluster = false;
    become_peon(&mut peon);
    peon
}

#[test]
fn a_message_that_a_ceph_mon_leader_ignores_is_no_slow_op() {
    let mut peon = peon_of_a_ceph_mon();
    let session = peon.open_session(1, "osd.0", "allow *");
    peon.client_send(session, 0, MOSDAlive::default());
    peon.client_send(session, 1, command_message(&set("1")));
    for _ in 0..2 {
        peon.advance_secs(15);
        assert_eq!(forwards(&mut peon).len(), 2);
        peon.lose_quorum();
        peon.form_quorum();
    }
    peon.advance_secs(25);
    assert!(peon.services.ops_in_flight().map(|operation| operation.tid).eq([1]));
}

#[test]
fn an_mds_gets_the_ack_for_removed_snapshots_that_follows_an_empty_route() {
    let mut peon = peon_of_a_ceph_mon();
    let (session, snaps) = (peon.open_mds(7, "a"), Message::from(MRemoveSnaps::default()));
    peon.client_send(session, 0, snaps.clone());
    let [forward] = forwards(&mut peon).try_into().unwrap();
    for message in [None, Some(forward.message)] {
        peon.peer_send(&addrs(3301), MRoute { session_mon_tid: forward.tid, message, ..MRoute::default() });
    }
    assert_eq!(peon.take_replies(session), [snaps.with_tid(0)]);
}

#[test]
fn a_command_without_an_fsid_is_forwarded_with_that_of_the_cluster() {
    let mut peon = peon_of_a_ceph_mon();
    let (session, command) = (peon.open_session(1, "osd.0", "allow *"), command_message(&set("1")));
    assert_ne!(command.fsid, Fsid::default());
    peon.client_send(session, 1, MMonCommand { fsid: Fsid::default(), ..command.clone() });
    let [forward] = forwards(&mut peon).try_into().unwrap();
    assert_eq!(forward.message.envelope().unwrap().message, command.into());
}
