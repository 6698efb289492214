//! `fs fail`, `fs reset` and `fs rm`.

use mon_types::fsmap::{FsFlags, FsId, MdsInfo, MdsMap, MdsRank};
use mon_types::release::Release;

use super::{has_slow_failover_warning, refused, require_confirmation, text, writable_fs};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::blocklist;
use crate::service::fs::filter::may_change;
use crate::service::fs::pending::{current, done, edit, edit_fs};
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
            "an MDS of this file system is behind on journal trimming or has an oversized cache: restarting \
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

/// Fails if the file system still has daemons.
fn require_no_daemons(fs: &MdsMap) -> Result<(), Failure> {
    match fs.daemons.is_empty() {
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
    require_no_daemons(&old)?;
    require_confirmation(
        call,
        "this is a potentially destructive operation, only for use by experts in disaster recovery.  Add \
         --yes-i-really-mean-it if you are sure you wish to continue.",
    )?;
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
    require_no_daemons(&fs.mds_map)?;
    require_confirmation(
        call,
        "this is a DESTRUCTIVE operation and will make data in your filesystem permanently inaccessible.  Add \
         --yes-i-really-mean-it if you are sure you wish to continue.",
    )?;
    let map = edit(round);
    map.filesystems.remove(&id);
    if map.default_fs == id {
        map.default_fs = FsId::NONE;
    }
    let leave = |info: &mut MdsInfo| {
        if info.join_fs == id {
            info.join_fs = FsId::NONE;
        }
    };
    map.standbys.values_mut().for_each(leave);
    map.filesystems.values_mut().flat_map(|fs| fs.mds_map.daemons.values_mut()).for_each(leave);
    Ok(done(
        round,
        match round.identity.release {
            Release::Tentacle => {
                "If there are active snapshot schedules associated with this file-system, you might see EIO errors in the \
                 mgr logs or at the snap-schedule command-line due to the missing file-system. However, these errors are \
                 transient and will get auto-resolved."
            }
            Release::Pacific | Release::Quincy | Release::Reef | Release::Squid => "",
        },
    ))
}
