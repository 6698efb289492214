//! `MPoolOp`: client requests to create and delete pools and snapshots, including the self-managed snapshots of
//! RBD.

use bytes::Bytes;
use mon_osdmap::PoolId;
use mon_osdmap::pool::{Pool, PoolFlags, PoolType};
use mon_types::caps::Access;
use mon_types::encode::Encode;
use mon_types::message::{MPoolOp, MPoolOpReply};
use mon_types::release::Release;

use super::create::{PoolSpec, add_pool, build_pool};
use super::permission::may_snapshot;
use super::remove::{check_removable, delete_or_fake_delete as remove_pool};
use super::snapshots::{find_snap, queue_snap_trim, remove_snap};
use super::{snapshots, store};
use crate::command::limits::{NAME_BYTES_MAX, is_utf8};
use crate::effect::Halt;
use crate::service::Round;
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::osd::snaps::{is_removed, pools_list_removed_snaps};
use crate::service::request::{Answer, Errno, Failure, Prepared, Requester};

const CREATE: u32 = 0x01;
const DELETE: u32 = 0x02;
const AUID_CHANGE: u32 = 0x03;
const CREATE_SNAP: u32 = 0x11;
const DELETE_SNAP: u32 = 0x12;
const CREATE_UNMANAGED_SNAP: u32 = 0x21;
const DELETE_UNMANAGED_SNAP: u32 = 0x22;

/// The result of an operation.
enum Outcome {
    Changed(Option<Bytes>),
    AlreadyDone,
    NextRound,
}

pub(in crate::service::osd) fn handle_pool_op(
    round: &mut Round<'_>,
    requester: &Requester,
    request: &MPoolOp,
) -> Result<Prepared, Halt> {
    let epoch = |round: &mut Round<'_>| round.next_osdmap().next.epoch.0;
    let answer = |code: i32, epoch: u32, response| {
        let reply = MPoolOpReply { fsid: request.fsid, code, epoch, response, ..Default::default() };
        Answer::Message(Box::new(reply.into()))
    };
    // The client waits for this epoch. An earlier operation in the same round may have made this one redundant.
    let now = if round.next.osd.needs_epoch { epoch(round) } else { round.osdmap().epoch.0 };
    Ok(match execute(round, requester, request) {
        Ok(Outcome::Changed(response)) => {
            request_epoch(round);
            let epoch = epoch(round);
            Prepared::Changed(answer(0, epoch, response))
        }
        Ok(Outcome::AlreadyDone) => Prepared::Unchanged(answer(0, now, None)),
        Ok(Outcome::NextRound) => Prepared::NextRound,
        Err(Failure::Refused(errno, _)) => Prepared::Unchanged(answer(errno.code(), now, None)),
        Err(Failure::Halt(halt)) => return Err(halt),
    })
}

fn refused(errno: Errno) -> Failure {
    Failure::refused(errno, "")
}

fn execute(round: &mut Round<'_>, requester: &Requester, request: &MPoolOp) -> Result<Outcome, Failure> {
    let id = PoolId(request.pool.into());
    let is_snap = [CREATE_UNMANAGED_SNAP, DELETE_UNMANAGED_SNAP].contains(&request.op);
    // Write access to a pool allows self-managed snapshots in it: RBD clients have no other caps.
    let is_allowed = requester.may("osd", Access::WRITE) || is_snap && may_snapshot(round, requester, id);
    if !is_allowed {
        return Err(refused(Errno::EPERM));
    }
    if request.fsid != round.identity.fsid {
        return Err(refused(Errno::EINVAL));
    }
    // librados checks names against its own map, and resends after a lost connection, so a repeated operation
    // succeeds.
    if request.op == CREATE {
        if round.next_osdmap().pool_named(&request.name).is_some() {
            return Ok(Outcome::AlreadyDone);
        }
        let rule = round.next_crush().rule_names.get(&request.crush_rule.into()).cloned();
        if rule.is_none() && request.crush_rule >= 0 {
            return Err(refused(Errno::ENOENT));
        }
        let wanted = PoolSpec {
            name: &request.name,
            kind: PoolType::Replicated,
            profile: None,
            rule: rule.as_deref(),
            size: None,
            pg_num: None,
            pgp_num: None,
            is_bulk: false,
            is_crimson: false,
        };
        let Some((id, pool)) = build_pool(round, &wanted)? else { return Ok(Outcome::NextRound) };
        add_pool(round, id, &request.name, pool);
        return Ok(Outcome::Changed(None));
    }
    let known = round.next_osdmap().pool(id).cloned();
    let Some(mut pool) = known else {
        return if request.op == DELETE { Ok(Outcome::AlreadyDone) } else { Err(refused(Errno::ENOENT)) };
    };
    let epoch = round.next_osdmap().next.epoch;
    let mut response = None;
    match request.op {
        DELETE => {
            let name = round.next_osdmap().pool_name_or_empty(id);
            check_removable(round, id, &name)?;
            remove_pool(round, id);
            return Ok(Outcome::Changed(None));
        }
        CREATE_SNAP | DELETE_SNAP if pool.flags.contains(PoolFlags::SELFMANAGED_SNAPS) => {
            return Err(refused(Errno::EINVAL));
        }
        CREATE_UNMANAGED_SNAP | DELETE_UNMANAGED_SNAP if pool.flags.contains(PoolFlags::POOL_SNAPS) => {
            return Err(refused(Errno::EINVAL));
        }
        CREATE_SNAP if pool.tier_of.0 >= 0 => return Err(refused(Errno::EINVAL)),
        CREATE_SNAP if find_snap(&pool, &request.name).is_some() => return Ok(Outcome::AlreadyDone),
        CREATE_SNAP if request.name.len() > NAME_BYTES_MAX || !is_utf8(&request.name) => {
            return Err(refused(Errno::EINVAL));
        }
        // The MDS assigns snapshot ids in these pools. Deleting one snapshot would trim another with the same id.
        CREATE_SNAP | CREATE_UNMANAGED_SNAP if round.is_cephfs_pool(id) => {
            return Err(refused(Errno::EOPNOTSUPP));
        }
        CREATE_SNAP => snapshots::add(&mut pool, &request.name, round.now.wall, epoch),
        DELETE_SNAP => {
            let Some(snap) = find_snap(&pool, &request.name) else { return Ok(Outcome::AlreadyDone) };
            remove_snap(round, id, &mut pool, snap);
        }
        CREATE_UNMANAGED_SNAP => {
            if pool.snap_seq == 0 && pools_list_removed_snaps(&round.next_osdmap()) {
                pool.removed_snaps.insert(1, 1);
            }
            response = Some(allocate_unmanaged_snap(&mut pool, epoch));
        }
        DELETE_UNMANAGED_SNAP => {
            if is_removed(round, id, request.snapid)? {
                return Ok(Outcome::AlreadyDone);
            }
            if !pool.flags.contains(PoolFlags::SELFMANAGED_SNAPS) {
                return Err(refused(Errno::EOPNOTSUPP));
            }
            if request.snapid > pool.snap_seq {
                return Err(refused(Errno::ENOENT));
            }
            let is_listed = pools_list_removed_snaps(&round.next_osdmap());
            // Up to Reef (18), a removal also consumes a snapshot ID.
            if round.identity.release <= Release::Reef {
                pool.snap_seq += 1;
                round.next.osd.unused_snap_ids.push((id, pool.snap_seq));
                if is_listed {
                    pool.removed_snaps.insert(pool.snap_seq, 1);
                }
            }
            if is_listed {
                pool.removed_snaps.insert(request.snapid, 1);
            }
            pool.snap_epoch = epoch;
            queue_snap_trim(round, id, request.snapid, 1);
        }
        AUID_CHANGE => return Err(refused(Errno::EOPNOTSUPP)),
        _ => return Err(refused(Errno::EINVAL)),
    }
    store(round, id, pool);
    Ok(Outcome::Changed(response))
}

/// Allocates a self-managed snapshot ID. A pool's first is 2, because 1 is taken by a placeholder snapshot.
fn allocate_unmanaged_snap(pool: &mut Pool, epoch: mon_types::id::MapEpoch) -> Bytes {
    pool.flags = pool.flags.with(PoolFlags::SELFMANAGED_SNAPS);
    pool.snap_seq = pool.snap_seq.max(1) + 1;
    pool.snap_epoch = epoch;
    pool.snap_seq.to_bytes()
}
