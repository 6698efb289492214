//! As much of a client's request to an OSD as it takes to learn whether a PG has a read lease.
//!
//! `PrimaryLogPG::do_op` rejects the flag `PARALLELEXEC` before it checks the lease, and an empty object name after that.
//! Without a lease, a primary queues the request, and a replica replies `EAGAIN`. Neither request touches an object.

use bytes::Bytes;

use super::RawMessage;
use crate::encode::{Decode, Encode};
use crate::entity::{EntityInstanceName, EntityType};
use crate::id::MapEpoch;
use crate::osd::PgId;
use crate::time::UTime;

const OSD_OP: u16 = 42;
const OSD_OP_REPLY: u16 = 43;
const READ: u32 = 0x10;
const BALANCE_READS: u32 = 0x100;
const PARALLELEXEC: u32 = 0x200;
const STAT: u16 = 0x1202;
const NO_SNAP: u64 = u64::MAX - 1;

/// Unused fields of this many bytes.
struct Zeros<const BYTES: usize>;

impl<const BYTES: usize> Encode for Zeros<BYTES> {
    fn encode(&self, out: &mut Vec<u8>) {
        (0..BYTES).for_each(|_| 0_u8.encode(out));
    }
}

/// `spg_t`
#[derive(Encode)]
#[denc(version = 1, compat = 1)]
struct PgShard {
    pg: PgId,
    shard: u8,
}

/// `osd_reqid_t`
#[derive(Encode)]
#[denc(version = 2, compat = 2)]
struct RequestId {
    name: EntityInstanceName,
    tid: u64,
    incarnation: i32,
}

/// `object_locator_t`
#[derive(Encode)]
#[denc(version = 6, compat = 3)]
struct Locator {
    pool: i64,
    preferred: i32,
    key: String,
    namespace: String,
    hash: i64,
}

/// `MOSDOp`, version 8, with one operation.
#[derive(Encode)]
struct Request {
    target: PgShard,
    hash: u32,
    epoch: MapEpoch,
    flags: u32,
    id: RequestId,
    trace: Zeros<24>,
    incarnation: u32,
    mtime: UTime,
    locator: Locator,
    object: String,
    op_count: u16,
    op: u16,
    op_arguments: Zeros<36>,
    snap: u64,
    snap_seq: u64,
    snaps: Vec<u64>,
    attempt: i32,
    features: u64,
}

/// The start of `MOSDOpReply`.
#[derive(Decode)]
struct Reply {
    _object: String,
    _pg: PgId,
    _flags: i64,
    result: i32,
}

/// Returns a request that needs the PG's lease, and one that does not. Their IDs are `tid` and the next.
#[must_use]
pub fn lease_requests(pg: PgId, shard: Option<u8>, epoch: MapEpoch, tid: u64) -> [RawMessage; 2] {
    let flags = if shard.is_some() { READ } else { READ | BALANCE_READS };
    [(tid, flags), (tid + 1, flags | PARALLELEXEC)].map(|(tid, flags)| {
        let name = EntityInstanceName { kind: EntityType::Client as u8, number: 0 };
        let request = Request {
            target: PgShard { pg, shard: shard.unwrap_or(u8::MAX) },
            hash: pg.seed,
            epoch,
            flags,
            id: RequestId { name, tid, incarnation: 0 },
            trace: Zeros,
            incarnation: 0,
            mtime: UTime::default(),
            locator: Locator {
                pool: pg.pool.0,
                preferred: -1,
                key: String::new(),
                namespace: String::new(),
                hash: -1,
            },
            object: String::new(),
            op_count: 1,
            op: STAT,
            op_arguments: Zeros,
            snap: NO_SNAP,
            snap_seq: 0,
            snaps: Vec::new(),
            attempt: 0,
            features: 0,
        };
        let (front, middle, data) = (request.to_bytes(), Bytes::new(), Bytes::new());
        RawMessage { tid, kind: OSD_OP, priority: 127, version: 8, compat: 3, front, middle, data }
    })
}

/// Returns the result in an OSD's reply, or `None` for any other message.
#[must_use]
pub fn result_of(message: &RawMessage) -> Option<i32> {
    // The object name is empty.
    const START_BYTES: usize = 33;
    let start = message.front.get(..START_BYTES).filter(|_| message.kind == OSD_OP_REPLY)?;
    Some(Reply::from_bytes(&Bytes::copy_from_slice(start)).ok()?.result)
}
