//! Store sync of a member that is far behind, with failures during the copy.

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::quorum::ConsensusCommand;
use mon_types::kv::{KvRead, Transaction};
use mon_types::text;

use crate::cluster::{Cluster, count_keys, ms, seeds};

/// Trims early and copies in small chunks, so that syncs are long and needed.
fn config() -> Config {
    Config {
        paxos_min: 10,
        paxos_trim_min: 5,
        paxos_trim_max: 20,
        sync_payload_keys_max: 7,
        sync_payload_bytes_max: 300,
        ..Config::default()
    }
}

/// Creates three members, of which c has been down for a long time.
fn behind(seed: u64) -> Cluster {
    let mut c = Cluster::new(seed, 3, 3, &config());
    for node in 0..3 {
        c.start(node);
    }
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    c.write();
    c.kill(2);
    for _ in 0..60 {
        c.write_with_retry(ms(1000));
    }
    let first = c.nodes[0].consensus().first_committed().0;
    assert!(first > 10, "the log was trimmed: {first}");
    c
}

#[test]
fn a_full_sync_brings_everything() {
    for seed in seeds(4) {
        let mut c = behind(seed);
        c.start(2);
        c.run_until("the sync", ms(2000), |c| c.nodes[2].consensus().role() == Role::Synchronizing);
        // The provider keeps committing meanwhile.
        for _ in 0..20 {
            c.try_write();
            c.run(ms(1));
        }
        c.run_until("a quorum of three", ms(10_000), |c| c.quorum_size() == 3);
        c.heal_and_check();
        assert_eq!(count_keys(&c.nodes[2].store, "kv"), count_keys(&c.nodes[0].store, "kv"));
    }
}

#[test]
fn keys_that_are_not_utf8_are_accepted_by_peons_copied_and_wiped() {
    let mut c = Cluster::new(1, 3, 3, &config());
    (0..3).for_each(|node| c.start(node));
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    let (mut put, stale) = (Transaction::new(), text::from_bytes(b"\xff\xff"));
    put.put("mon_config_key", &*stale, "x");
    for byte in 0x80..0xa0 {
        put.put("mon_config_key", text::from_bytes(&[byte]), "x");
        put.put("mon_config_key", text::from_bytes(&[0xc3, byte]), "x");
    }
    c.commit(put);
    c.write_with_retry(ms(1000));
    c.run(ms(100));
    assert!(c.nodes.iter().all(|node| count_keys(&node.store, "mon_config_key") == 65));

    c.kill(2);
    for _ in 0..60 {
        c.write_with_retry(ms(1000));
    }
    c.run(ms(100));
    let mut erase = Transaction::new();
    erase.erase("mon_config_key", stale);
    c.commit(erase);
    for _ in 0..60 {
        c.write_with_retry(ms(1000));
    }
    c.heal_and_check();
    assert!(c.nodes.iter().all(|node| count_keys(&node.store, "mon_config_key") == 64));
}

#[test]
fn a_full_sync_reports_its_progress() {
    let mut c = behind(1);
    c.start(2);
    c.run_until("the first chunk", ms(2000), |c| {
        c.nodes[2].consensus().sync_status().is_some_and(|sync| sync.full && sync.keys > 0 && sync.bytes > 0)
    });
    c.run_until("a quorum of three", ms(10_000), |c| c.quorum_size() == 3);
    assert_eq!(c.nodes[2].consensus().sync_status(), None);
    assert!(c.nodes[0].consensus().accepted_pn().0 > 0);
}

/// ceph-mon aborts at the end of a full sync without that value, and it may be trimmed during the copy.
#[test]
fn a_full_sync_sends_the_value_of_its_start_version_first() {
    let mut c = behind(1);
    c.run(ms(100));
    let start = c.nodes[0].consensus().last_committed();
    c.start(2);
    c.run_until("the first chunk on disk", ms(2000), |c| {
        let store = &c.nodes[2].store;
        store.read("mon_sync", "in_sync").unwrap().is_some() && count_keys(store, "kv") > 0
    });
    assert!(c.nodes[2].store.read("paxos", &start.to_string()).unwrap().is_some());
}

#[test]
fn a_recent_sync_brings_what_is_missing() {
    let mut c = Cluster::up(4, 3);
    c.kill(2);
    for _ in 0..60 {
        c.write_with_retry(ms(1000));
    }
    c.start(2);
    c.run_until("a quorum of three", ms(5000), |c| c.quorum_size() == 3);
    c.heal_and_check();
}

#[test]
fn a_requester_may_die_at_any_chunk() {
    for chunk in 0..20 {
        let mut c = behind(100 + chunk);
        c.start(2);
        c.run_until("the sync", ms(2000), |c| c.nodes[2].consensus().role() == Role::Synchronizing);
        c.run(ms(0) + std::time::Duration::from_micros(800 * chunk));
        c.crash(2);
        let marked = c.nodes[2].store.read("mon_sync", "in_sync").unwrap().is_some();
        c.start(2);
        if marked {
            assert_eq!(
                c.nodes[2].consensus().last_committed().0,
                0,
                "a half-filled store counts for nothing"
            );
        }
        c.run_until("a quorum of three", ms(20_000), |c| c.quorum_size() == 3);
        assert!(c.nodes[2].store.read("mon_sync", "in_sync").unwrap().is_none());
        c.heal_and_check();
    }
}

/// Creates three members, of which c has received about `chunks` chunks of a sync.
fn syncing(seed: u64, chunks: u64) -> Cluster {
    let mut c = behind(seed);
    c.start(2);
    c.run_until("the sync", ms(2000), |c| c.nodes[2].consensus().role() == Role::Synchronizing);
    c.run(std::time::Duration::from_micros(1500 * chunks));
    c
}

#[test]
fn a_provider_may_die_at_any_chunk() {
    for chunk in 0..8 {
        let mut c = syncing(200 + chunk, chunk);
        // Either may be the provider, so kill them in turn.
        let provider = chunk as usize % 2;
        c.kill(provider);
        c.run(ms(300));
        c.start(provider);
        c.run_until("a quorum of three", ms(30_000), |c| c.quorum_size() == 3);
        c.heal_and_check();
    }
}

/// The requester must not wait for `mon_sync_timeout`.
#[test]
fn a_providers_disk_may_hang_at_any_chunk() {
    for chunk in 0..8 {
        let mut c = syncing(300 + chunk, chunk);
        // Either may be the provider.
        for are_hung in [true, false] {
            (0..2).for_each(|node| c.call(node, |consensus, cx| consensus.set_reads_hung(cx, are_hung)));
            c.run(ms(300));
        }
        c.run_until("a quorum of three", ms(10_000), |c| c.quorum_size() == 3);
        c.heal_and_check();
    }
}

#[test]
fn a_forced_sync_happens_at_the_next_start() {
    let mut c = Cluster::up(6, 3);
    for _ in 0..20 {
        c.write();
    }
    let effects = {
        let time = c.time;
        c.nodes[2]
            .call(time, &mut c.oracle, |consensus, cx| consensus.execute(cx, ConsensusCommand::SyncForce))
    };
    c.apply_effects(2, effects);
    c.run(ms(50));
    c.kill(2);
    c.start(2);
    c.run_until("the sync", ms(3000), |c| c.nodes[2].consensus().role() == Role::Synchronizing);
    c.run_until("a quorum of three", ms(10_000), |c| c.quorum_size() == 3);
    c.heal_and_check();
}
