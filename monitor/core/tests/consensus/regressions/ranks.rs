//! ceph-mon identifies a peer by the rank with which their session began.

use std::collections::BTreeSet;

use mon_types::kv::Transaction;

use crate::cluster::{Cluster, monmap, ms, put_map, seeds};

/// Removes mon.a, which changes the ranks of all others.
fn remove_first(c: &mut Cluster) {
    let mut write = Transaction::new();
    put_map(&mut write, &monmap(2, &[1, 2, 3]));
    c.renewed.clear();
    c.commit(write);
    c.run_until("a quorum of three", ms(10_000), |c| c.quorum_size() == 3 && !c.nodes[0].is_running());
    c.write();
}

#[test]
fn a_new_rank_replaces_sessions_whose_process_may_have_changed() {
    for seed in seeds(5) {
        let mut c = Cluster::up(seed, 4);
        c.connect(1, 3);
        c.run(ms(100));
        remove_first(&mut c);
        assert!(c.renewed.is_superset(&BTreeSet::from([(1, 3), (3, 1)])), "seed {seed}: {:?}", c.renewed);
    }
}
