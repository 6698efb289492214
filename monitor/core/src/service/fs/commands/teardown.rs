//! `fs fail`, `fs reset` and `fs rm`.

use mon_types::fsmap::{FsFlags, FsId, MdsMap, MdsRank};
use mon_types::release::Release;

use super::{has_slow_failover_warning, refused, require_confirmation, text, writable_fs};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::beacon::edit_daemon;
use crate::service::fs::blocklist;
use crate::service::fs::filter::may_change;
use crate::service::fs::pending::{current, done, edit, edit_fs};
use crate::service::fs::restore::check_not_held;
use crate::service::fs::upkeep::drop_standby_replays;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("fs fail", "fail all MDS ranks of a file system, and mark it not joinable", fail),
    write("fs reset", "reset a file system to a single rank (for disaster recovery)", reset),
    write("fs rm", "remove a file system; its pools are kept", remove),
];

fn fail(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    let (name, daemons) = (fs.mds_map.fs_name.clone(), &fs.mds_map.daemons);
    if has_slow_failover_warning(round, daemons.values()) {
        require_confirmation(
            call,
            "an MDS reports MDS_TRIM or MDS_CACHE_OVERSIZED: restarting \
             will take long; to fail it anyway, add --yes-i-really-mean-it",
        )?;
    }
    let daemons: Vec<_> = daemons.keys().copied().collect();
    if let Some(fs) = edit_fs(round, id) {
        fs.flags.set(FsFlags::NOT_JOINABLE, true);
    }
    for gid in daemons {
        blocklist::fail(round, gid);
    }
    let text =
        format!("{name} marked not joinable; MDS cannot join the cluster. All MDS ranks marked failed.");
    Ok(done(round, text))
}

/// Fails if a daemon still holds a rank. Standby-replay daemons may remain.
fn require_offline(fs: &MdsMap) -> Result<(), Failure> {
    match fs.up.is_empty() {
        true => Ok(()),
        false => Err(refused(
            Errno::EINVAL,
            format!("daemons still serve '{0}': take it offline first with 'ceph fs fail {0}'", fs.fs_name),
        )),
    }
}

fn reset(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    let old = fs.mds_map.clone();
    check_not_held(round, &old)?;
    require_offline(&old)?;
    require_confirmation(
        call,
        "this is a potentially destructive operation: it forgets all ranks but 0, and is a step \
         of disaster recovery only. Pass --yes-i-really-mean-it to proceed",
    )?;
    drop_standby_replays(round, id);
    let compat = current(round).default_compat.clone();
    let rank = MdsRank(0);
    let ranks = old.in_ranks.iter().chain(&old.stopped).chain(&old.damaged);
    let new = MdsMap {
        compat,
        created: round.now.wall,
        modified: round.now.wall,
        stopped: ranks.copied().filter(|known| *known != rank).collect(),
        in_ranks: [rank].into(),
        failed: [rank].into(),
        version: old.version,
        metadata_pool: old.metadata_pool,
        data_pools: old.data_pools,
        inline_data: old.inline_data,
        standby_count_wanted: old.standby_count_wanted,
        fs_name: old.fs_name,
        enabled: true,
        ..MdsMap::default()
    };
    if let Some(fs) = edit_fs(round, id) {
        *fs = new;
    }
    if let Some(fs) = edit(round).filesystems.get_mut(&id) {
        fs.mirror = Default::default();
    }
    Ok(done(round, ""))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = text(call, "fs_name");
    if current(round).find_by_name(name).is_none() {
        may_change(&call.requester, name)?;
        return Ok(done(round, format!("filesystem '{name}' does not exist")));
    }
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    require_offline(&fs.mds_map)?;
    require_confirmation(
        call,
        "this is a DESTRUCTIVE operation: no client will be able to mount the file system or read \
         its files. Pass --yes-i-really-mean-it to remove it",
    )?;
    drop_standby_replays(round, id);
    let now = round.now.wall;
    let map = edit(round);
    map.filesystems.remove(&id);
    if map.default_fs == id {
        map.default_fs = FsId::NONE;
    }
    for gid in map.daemons().filter(|info| info.join_fs == id).map(|info| info.gid).collect::<Vec<_>>() {
        if let Some(info) = edit_daemon(map, gid, now) {
            info.join_fs = FsId::NONE;
        }
    }
    Ok(done(
        round,
        match round.identity.release {
            Release::Tentacle => {
                "If there are active snapshot schedules for this file system, the manager's snap_schedule \
                 module reports EIO for a short while. No action is needed."
            }
            Release::Pacific | Release::Quincy | Release::Reef | Release::Squid => "",
        },
    ))
}
