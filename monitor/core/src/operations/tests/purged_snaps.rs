//! Purged snapshots, which an OSD that was down for a long time must receive before it starts.

use mon_types::encode::Encode;
use mon_types::id::MapEpoch;
use mon_types::kv::Transaction;
use mon_types::message::{MMonGetPurgedSnaps, Message};
use std::collections::BTreeMap;

use super::harness::World;

#[test]
fn osds_receive_purged_snaps_up_to_the_newest_map() {
    let mut world = World::new();
    let gone: BTreeMap<i64, BTreeMap<u64, u64>> = [(1, [(4, 2)].into())].into();
    let mut write = Transaction::new();
    write.put("osd_snap", "purged_epoch_00000001", gone.to_bytes());
    write.put("osd_snap", "purged_snap_1_0000000000000005", vec![0; 20]);
    mon_store::KvStore::apply(&world.store, &[write], true).unwrap();
    let osd = world.open_session(1, "osd.1", "allow profile osd");
    for (start, known) in [(1, 1), (2, 0)] {
        world.client_send(
            osd,
            1,
            MMonGetPurgedSnaps { start: MapEpoch(start), last: MapEpoch(9), ..Default::default() },
        );
        let replies = world.take_replies(osd);
        let Some(Message::GetPurgedSnapsReply(reply)) = replies.first().map(|envelope| &envelope.message)
        else {
            panic!("no reply: {replies:?}")
        };
        assert_eq!(
            (reply.start, reply.last, reply.purged_snaps.len()),
            (MapEpoch(start), MapEpoch(1), known)
        );
    }
}
