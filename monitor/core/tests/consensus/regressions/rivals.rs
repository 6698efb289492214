//! A recovery whose premise is false: the old quorum still serves.

use mon_core::config::Config;
use mon_core::effect::Effect;
use mon_core::event::Event;
use mon_store::KvStore;
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::Message;

use super::divergence::{has, mark};
use crate::cluster::{Cluster, monmap, ms, put_map, seeds};
use crate::node::addrs;

/// Starts `members` of `count` nodes. Then the `recovered` nodes get a copy of a store with the monmap `kept`, and form
/// a quorum while they are cut off from the others.
fn recover_beside(
    seed: u64,
    (members, count): (usize, usize),
    recovered: &[usize],
    kept: &[usize],
) -> Cluster {
    let mut c = Cluster::new(seed, count, members, &Config::default());
    (0..members).for_each(|node| c.start(node));
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == members);
    mark(&mut c, "old");
    let copy = c.nodes[0].store.clone();
    recovered.iter().filter(|node| **node < members).for_each(|node| c.kill(*node));
    mark(&mut c, "new");
    let mut write = Transaction::new();
    put_map(&mut write, &monmap(2, kept));
    mon_core::request_fence(&mut write);
    copy.apply(&[write], true).unwrap();
    for node in recovered {
        (0..count).filter(|other| !recovered.contains(other)).for_each(|other| c.cut(*node, other));
        let spare = &mut c.nodes[*node];
        (spare.store, spare.committed, spare.is_unchecked) = (copy.clone(), 0, true);
        spare.seeds = (0..members).map(addrs).collect();
        c.start(*node);
    }
    c.run(ms(15_000));
    assert!(recovered.iter().all(|node| mon_core::is_fenced(c.nodes[*node].consensus().monmap().epoch)));
    // The cluster log of a real quorum is never idle for long.
    let leader = (0..members).find(|it| !recovered.contains(it) && c.nodes[*it].consensus().can_propose());
    c.call(leader.unwrap(), |consensus, cx| consensus.propose(cx, Transaction::new()));
    c.run(ms(600));
    c.heal();
    for node in recovered {
        (0..members).filter(|other| !recovered.contains(other)).for_each(|other| c.connect(*node, other));
    }
    c
}

fn assert_both_serve(c: &mut Cluster, recovered: &[usize]) {
    c.run(ms(20_000));
    for node in &c.nodes {
        let is_old = !recovered.contains(&node.index);
        assert!(node.is_running() && node.consensus().view().is_some(), "{}", c.describe());
        assert_eq!((has(&node.store, "new"), node.consensus().monmap().epoch.0 == 1), (is_old, is_old));
        assert!(node.kept_copy.is_none() && node.store.read("mon_sync", "latest_monmap") == Ok(None));
    }
}

#[test]
fn a_serving_quorum_keeps_its_monmap_and_its_stores_across_restarts() {
    let cases: [(_, &[usize], &[usize]); 5] = [
        ((3, 6), &[3, 4, 5], &[3, 4, 5]),
        ((1, 2), &[1], &[1]),
        ((3, 3), &[0], &[0]),
        ((5, 5), &[3, 4], &[3, 4]),
        ((5, 5), &[0, 1], &[0, 1, 2]),
    ];
    for (seed, (sizes, recovered, kept)) in seeds(2).flat_map(|seed| cases.map(|case| (seed, case))) {
        let mut c = recover_beside(seed, sizes, recovered, kept);
        assert_both_serve(&mut c, recovered);
        assert!(c.nodes.iter().all(|node| node.consensus().second_quorum().count() > 0), "{kept:?}");
        for node in 0..sizes.1 {
            c.kill(node);
            c.run(ms(seed % 2 * 12_000));
            c.start(node);
            assert_both_serve(&mut c, recovered);
        }
        recovered.iter().for_each(|node| c.kill(*node));
        c.run(ms(12_000));
        let mut running = c.nodes.iter().filter(|node| node.is_running());
        assert!(running.all(|node| node.consensus().second_quorum().count() == 0));
    }
}

#[test]
fn a_member_does_not_contact_mon_host() {
    let c = recover_beside(0, (3, 5), &[3, 4], &[3, 4]);
    assert_eq!(c.nodes[3].peers, [addrs(4)]);
}

#[test]
fn a_monitor_that_was_shrunk_by_mistake_rejoins_with_an_empty_store() {
    let mut c = recover_beside(0, (3, 3), &[2], &[2]);
    assert_both_serve(&mut c, &[2]);
    c.kill(2);
    c.nodes[2].store = Cluster::new(0, 3, 3, &Config::default()).nodes[2].store.clone();
    c.nodes[2].committed = 0;
    c.start(2);
    c.run_until("a quorum of three", ms(5000), |c| c.quorum_size() == 3 && has(&c.nodes[2].store, "new"));
}

/// It would otherwise join whichever side answers first, and the old quorum could lose its majority.
#[test]
fn a_recreated_member_joins_the_serving_quorum() {
    for seed in seeds(4) {
        let mut c = recover_beside(seed, (3, 3), &[2], &[2]);
        assert_both_serve(&mut c, &[2]);
        c.kill(1);
        c.nodes[1].store = Cluster::new(0, 3, 3, &Config::default()).nodes[1].store.clone();
        c.nodes[1].committed = 0;
        c.cut(0, 1);
        c.start(1);
        c.run(ms(5000));
        c.heal();
        assert_both_serve(&mut c, &[2]);
    }
}

/// A ceph-mon adopts the monmap of any proposal, also while it is in a quorum.
#[test]
fn a_member_that_serves_the_old_history_gets_no_proposal() {
    let mut c = recover_beside(0, (5, 5), &[0, 1], &[0, 1, 2]);
    assert_both_serve(&mut c, &[0, 1]);
    let leader = usize::from(c.nodes[1].consensus().view().unwrap().is_leader);
    let (time, event) = (c.time, Event::PeerDown { peer: addrs(leader), refused: true });
    let effects = c.nodes[1 - leader].handle(time, event, &mut c.oracle);
    let proposes_to = |peer| {
        effects.iter().any(|effect| {
            matches!(effect, Effect::Send { to, message, .. }
                if *to == addrs(peer) && matches!(message.message, Message::Election(_)))
        })
    };
    assert!(c.nodes[1 - leader].consensus().epoch().is_electing() && !proposes_to(2));
}
