use std::collections::BTreeMap;

use mon_store::{KvStore, MemoryStore};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use super::*;

/// Some names are prefixes of others, also when a tid is appended.
const SENDERS: [&str; 5] = ["client.a/1", "client.a/1/f", "client.a/10", "client.b/1", "v2:10.0.0.1:3300/0"];

/// Senders mostly increment their tid, and sometimes resend an old one or send one that they had skipped. Leaders
/// change, and some may not pack.
#[test]
fn finds_exactly_the_retained_results() {
    const KEPT_BYTES: u64 = 20_000;
    let (mut packed_found, mut segments) = (0, 0);
    for seed in 0..20 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut below = |end: u64| rng.next_u64() % end;
        let (store, mut highest, mut packed_min) = (MemoryStore::new(), HighestTids::default(), 1);
        let (mut last, mut done) = ([0; SENDERS.len()], BTreeMap::new());
        for round in 0..300 {
            if below(20) == 0 {
                highest.clear();
                packed_min = [1, 1, 4, usize::MAX][below(4) as usize];
            }
            let mut cache = ReplyCache::open(&store, KEPT_BYTES).unwrap();
            let segment = cache.segment.index;
            for _ in 0..below(9) {
                // The last sender rarely sends.
                let sender = (below(41) / 10) as usize;
                last[sender] += 1 + below(2);
                let tid = if below(4) == 0 {
                    1 + below(last[sender])
                } else {
                    last[sender] - below(4).min(last[sender] - 1)
                };
                let number = SenderTid { sender: SENDERS[sender].into(), tid, checksum: 7 };
                let id = CommandId { tid: Some(number.clone()), operation_id: None };
                let found = cache.find(&store, &mut highest, &id).unwrap();
                let kept = done.get(&number).filter(|(of_segment, _)| of_segment + 1 >= segment);
                assert_eq!(found.as_ref(), kept.map(|(_, reply)| reply), "seed {seed}: {number:?}");
                if found.is_some() {
                    packed_found += usize::from(cache.segment.read(&store, &number).unwrap().is_none());
                    let other =
                        CommandId { tid: Some(SenderTid { checksum: 8, ..number }), operation_id: None };
                    assert_eq!(cache.find(&store, &mut highest, &other).unwrap(), None);
                    continue;
                }
                let reply = CommandReply {
                    code: -(below(3) as i32),
                    message: format!("{round}"),
                    output: "x".into(),
                };
                cache.record(id, &Prepared::changed(reply.clone()), Clone::clone);
                done.insert(number, (segment, reply));
            }
            let mut value = Transaction::new();
            cache.close(&store, &mut highest, packed_min, &mut value).unwrap();
            store.apply(&[value], true).unwrap();
            segments = segments.max(segment);
        }
    }
    assert!(packed_found > 1000 && segments >= 2, "{packed_found} {segments}");
}
