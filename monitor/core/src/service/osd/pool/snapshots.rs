//! Pool snapshots, which the monitors manage, and forced removal of snapshot IDs.

use mon_osdmap::pool::{Pool, PoolFlags, PoolSnap};
use mon_osdmap::{PoolId, SnapSet};
use mon_types::id::MapEpoch;
use mon_types::release::Release;
use mon_types::time::UTime;

use super::{pool_arg, refused, store_and_reply};
use crate::command::limits::check_utf8;
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::snaps::purged_run;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd pool mksnap", "create a pool snapshot", create),
    write("osd pool rmsnap", "remove a pool snapshot", remove),
    write("osd pool force-remove-snap", "make OSDs trim leaked clones of removed snapshots", force_remove),
];

fn text_arg<'a>(call: &'a Call, name: &str) -> &'a str {
    call.arguments.text(name).unwrap_or_default()
}

/// Adds a pool snapshot.
pub(super) fn add(pool: &mut Pool, name: &str, stamp: UTime, epoch: MapEpoch) {
    pool.flags = pool.flags.with(PoolFlags::POOL_SNAPS);
    pool.snap_seq += 1;
    pool.snap_epoch = epoch;
    pool.snaps.insert(pool.snap_seq, PoolSnap { id: pool.snap_seq, stamp, name: name.into() });
}

/// Returns the ID of the snapshot with this name.
pub(super) fn find_snap(pool: &Pool, name: &str) -> Option<u64> {
    pool.snaps.iter().find(|(_, snap)| snap.name == *name).map(|(id, _)| *id)
}

/// Removes a pool snapshot. OSDs then trim its clones.
pub(super) fn remove_snap(round: &mut Round<'_>, id: PoolId, pool: &mut Pool, snap: u64) {
    let epoch = round.next_osdmap().next.epoch;
    pool.snaps.remove(&snap);
    // Up to Reef (18), a removal also consumes a snapshot ID.
    if round.identity.release <= Release::Reef {
        pool.snap_seq += 1;
    }
    pool.snap_epoch = epoch;
    queue_snap_trim(round, id, snap, 1);
}

/// Queues a range of snapshot IDs for trimming by the OSDs.
pub(super) fn queue_snap_trim(round: &mut Round<'_>, id: PoolId, first: u64, count: u64) {
    let snaps: &mut SnapSet = round.next_osdmap().next.new_removed_snaps.entry(id).or_default();
    snaps.insert(first, count);
}

fn create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, snap) = (text_arg(call, "pool"), text_arg(call, "snap"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    if pool.flags.contains(PoolFlags::SELFMANAGED_SNAPS) {
        return Err(refused(Errno::EINVAL, format!("pool {name} is in unmanaged snaps mode")));
    }
    if find_snap(&pool, snap).is_some() {
        return Ok(Prepared::unchanged(CommandReply::done(format!(
            "pool {name} snap {snap} already exists"
        ))));
    }
    if pool.tier_of.0 >= 0 {
        return Err(refused(Errno::EINVAL, format!("pool {name} is a cache tier")));
    }
    check_utf8("snap", snap)?;
    // Snapshots of directories and of whole pools cannot be told apart.
    if round.is_cephfs_pool(id) {
        return Err(refused(Errno::EOPNOTSUPP, "(95) Operation not supported"));
    }
    let epoch = round.next_osdmap().next.epoch;
    add(&mut pool, snap, round.now.wall, epoch);
    store_and_reply(round, id, pool, format!("created pool {name} snap {snap}"))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, snap) = (text_arg(call, "pool"), text_arg(call, "snap"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    if pool.flags.contains(PoolFlags::SELFMANAGED_SNAPS) {
        return Err(refused(Errno::EINVAL, format!("pool {name} is in unmanaged snaps mode")));
    }
    let Some(found) = find_snap(&pool, snap) else {
        return Ok(Prepared::unchanged(CommandReply::done(format!(
            "pool {name} snap {snap} does not exist"
        ))));
    };
    remove_snap(round, id, &mut pool, found);
    store_and_reply(round, id, pool, format!("removed pool {name} snap {snap}"))
}

fn force_remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    if !pool.flags.intersects(PoolFlags::POOL_SNAPS.with(PoolFlags::SELFMANAGED_SNAPS)) {
        return Err(refused(Errno::EINVAL, format!("pool {} invalid snaps mode", text_arg(call, "pool"))));
    }
    let bound = |name: &str, default: u64| {
        call.arguments.int(name).map_or(default, |bound| u64::try_from(bound).unwrap_or_default())
    };
    let (low, high) = (bound("lower_snapid_bound", 1), bound("upper_snapid_bound", pool.snap_seq));
    if low > high {
        return Err(refused(Errno::ENOENT, "error, lower bound can't be higher than higher bound"));
    }
    // ceph-mon accepts this, and OSDs then delete the data of a snapshot that still exists.
    if let Some((live, snap)) = pool.snaps.range(low..high).next() {
        let text = format!("snapshot {live} ('{}') still exists: choose bounds that leave it out", snap.name);
        return Err(refused(Errno::EBUSY, text));
    }
    // The newest ID is never removed.
    let high = high.min(pool.snap_seq).max(low);
    let mut text = format!("force removing snap ids in the range of [{low},{high}) from pool {id}. ");
    let mut leaked = SnapSet::default();
    leaked.insert(low, high - low);
    let mut from = low;
    while let Some(run) = purged_run(&round.view, id, from)?.filter(|run| run.start < high) {
        leaked.remove(run.start, run.end - run.start);
        from = run.end;
    }
    for purged in (low..high).take(SHOWN_MAX).filter(|snap| !leaked.contains(*snap)) {
        text += &format!("snapids: {purged} was already marked as purged. ");
    }
    let ids = leaked.iter().flat_map(|(first, count)| first..first + count);
    text += &match ids.take(SHOWN_MAX).map(|id| id.to_string()).collect::<Vec<_>>() {
        none if none.is_empty() => "no snapshots were removed".to_owned(),
        ids => format!("removed snapids: {}", ids.join(",")),
    };
    if call.arguments.switch("dry_run") {
        return Ok(Prepared::unchanged(CommandReply::done(format!("Dry run: {text}"))));
    }
    let epoch = round.next_osdmap().next.epoch;
    pool.snap_epoch = epoch;
    leaked.iter().for_each(|(first, count)| queue_snap_trim(round, id, first, count));
    store_and_reply(round, id, pool, text)
}

/// The maximum number of snapshot IDs in a reply, in case of a mistyped range.
const SHOWN_MAX: usize = 10_000;
