//! `fs rename` and `fs swap`. File system names also appear in client caps and in pool metadata.

use mon_types::fsmap::{FsFlags, FsId, MdsMap};
use mon_types::release::Release;

use super::{refused, require_confirmation, text};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::filter::{may_change, may_name};
use crate::service::fs::pending::{current, done, edit, edit_fs, touch};
use crate::service::fs::upkeep::drop_standby_replays;
use crate::service::osd::cephfs;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("fs rename", "rename a file system", rename),
    write("fs swap", "swap the names of two file systems, and optionally their FSCIDs", swap),
];

/// Whether `refuse_client_session` is set. A rename requires it, so that no client mounts by the old name
/// meanwhile.
fn refuses_clients(fs: &MdsMap) -> bool {
    fs.flags.contains(FsFlags::REFUSE_CLIENT_SESSION)
}

fn rename(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (from, to) = (text(call, "fs_name"), text(call, "new_fs_name"));
    may_change(&call.requester, from)?;
    let is_new = round.identity.release >= Release::Squid;
    let map = current(round);
    let taken = map.find_by_name(to).is_some();
    let Some((id, fs)) = map.find_by_name(from) else {
        return match taken {
            true => {
                let text =
                    format!("File system may already have been renamed. Desired file system '{to}' exists.");
                Ok(done(round, text))
            }
            false => Err(refused(Errno::ENOENT, format!("File system '{from}' does not exist"))),
        };
    };
    may_name(&call.requester, to)?;
    if taken {
        return Err(refused(Errno::EINVAL, format!("Desired file system name '{to}' already in use")));
    }
    if fs.mirror.is_enabled {
        let text = format!(
            "Mirroring is enabled on file system '{from}'. Disable mirroring on the file system after ensuring it's OK to do \
             so, and then retry to rename."
        );
        return Err(refused(Errno::EPERM, text));
    }
    require_confirmation(
        call,
        "this is a potentially disruptive operation: caps that name the file system stop working \
         until you authorize their clients again. Pass --yes-i-really-mean-it to rename it",
    )?;
    if is_new && !fs.mds_map.up.is_empty() {
        return Err(refused(
            Errno::EPERM,
            format!(
                "CephFS '{from}' is not offline. Before renaming a CephFS, it must be marked as down. See `ceph fs fail`."
            ),
        ));
    }
    if is_new && !refuses_clients(&fs.mds_map) {
        let text = format!(
            "CephFS '{from}' doesn't refuse clients. Before renaming a CephFS, flag 'refuse_client_session' must be set. See \
             `ceph fs set`."
        );
        return Err(refused(Errno::EPERM, text));
    }
    set_name(round, id, to);
    let text = "File system is renamed. Run `ceph fs authorize` again for each client whose caps have \
        the old name.";
    Ok(done(round, text))
}

/// Sets a file system's name in the map and on its pools.
fn set_name(round: &mut Round<'_>, id: FsId, name: &str) {
    let Some(fs) = edit_fs(round, id) else { return };
    fs.fs_name = name.into();
    let (metadata, data) = (fs.metadata_pool, fs.data_pools.clone());
    cephfs::tag_pools(round, name, metadata, &data);
}

fn swap(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    // As in ceph-mon, caps for the two file systems are not enough.
    may_change(&call.requester, "")?;
    require_confirmation(
        call,
        "This is a potentially disruptive operation: caps that name either file system will apply \
         to the other, so check your clients' keys. Pass --yes-i-really-mean-it to swap them",
    )?;
    let names = [text(call, "fs1_name"), text(call, "fs2_name")];
    let ids = ["fs1_id", "fs2_id"].map(|name| call.arguments.int(name).unwrap_or(-1));
    let map = current(round);
    let known = names.map(|name| map.find_by_name(name));
    let [Some((first, one)), Some((second, other))] = known else {
        let missing = |name: &str| format!("File system '{name}' doesn't exist on this Ceph cluster.");
        let text = match known {
            [None, None] => format!(
                "Neither file system '{}' nor file system '{}' exists on this Ceph cluster.",
                names[0], names[1]
            ),
            [None, _] => missing(names[0]),
            _ => missing(names[1]),
        };
        return Err(refused(Errno::ENOENT, text));
    };
    let real = [first, second].map(|id| i64::from(id.0));
    let wrong = match [ids[0] == real[0], ids[1] == real[1]] {
        [true, true] => None,
        _ if ids == [real[1], real[0]] => {
            let text = "FSCIDs provided in command arguments are swapped; perhaps `ceph fs swap` has been run before.";
            return Ok(done(round, text));
        }
        [false, false] => Some("FSCIDs provided for both the CephFSs is incorrect.".to_owned()),
        [false, true] => Some(format!("FSCID provided for '{}' is incorrect.", names[0])),
        [true, false] => Some(format!("FSCID provided for '{}' is incorrect.", names[1])),
    };
    if let Some(text) = wrong {
        return Err(refused(Errno::EINVAL, text));
    }
    check_not_mirrored(names, [one.mirror.is_enabled, other.mirror.is_enabled])?;
    check_swappable(names, [&one.mds_map, &other.mds_map])?;
    let swaps_ids = text(call, "swap_fscids") == "yes";
    set_name(round, first, names[1]);
    set_name(round, second, names[0]);
    if swaps_ids && first != second {
        swap_fscids(round, first, second);
    }
    let what = if swaps_ids { "File system names and FSCIDs " } else { "File system names " };
    Ok(done(round, format!("{what} have been swapped; cephx credentials may need an upgrade.")))
}

/// Rejects a swap of mirrored file systems. Ceph's tests match the texts (`test_fs_swap.py`).
fn check_not_mirrored([first, second]: [&str; 2], are_mirrored: [bool; 2]) -> Result<(), Failure> {
    let (which, target) = match are_mirrored {
        [false, false] => return Ok(()),
        [true, false] => (format!("file system '{first}'"), "the file system"),
        [false, true] => (format!("file system '{second}'"), "the file system"),
        [true, true] => (format!("file systems '{first}' and '{second}'"), "both the file systems"),
    };
    let text = format!(
        "Mirroring is enabled on {which}. Disable mirroring on {target} after ensuring it's OK to do so, and then re-try \
         swapping."
    );
    Err(refused(Errno::EPERM, text))
}

/// Checks that both file systems are offline and refuse client sessions. Ceph's tests match the texts
/// (`test_fs_swap.py`).
fn check_swappable([first, second]: [&str; 2], maps: [&MdsMap; 2]) -> Result<(), Failure> {
    let require = |are_ready: [bool; 2], [singular, plural]: [&str; 2], remedy: &str| {
        let fault = match are_ready {
            [true, true] => return Ok(()),
            [false, true] => format!("CephFS '{first}' {singular}"),
            [true, false] => format!("CephFS '{second}' {singular}"),
            [false, false] => format!("CephFSs '{first}' and '{second}' {plural}"),
        };
        Err(refused(Errno::EPERM, format!("{fault}. Before swapping CephFS names, {remedy}.")))
    };
    require(
        maps.map(|fs| fs.up.is_empty()),
        ["is not offline", "are not offline"],
        "both CephFSs should be marked as failed. See `ceph fs fail`",
    )?;
    require(
        maps.map(refuses_clients),
        ["doesn't refuse clients", "do not refuse clients"],
        "flag 'refuse_client_session' must be set. See `ceph fs set`",
    )
}

/// Swaps the FSCIDs of two different file systems. A client that mounted one by FSCID gets the other.
fn swap_fscids(round: &mut Round<'_>, first: FsId, second: FsId) {
    // Their roles name the old FSCIDs.
    drop_standby_replays(round, first);
    drop_standby_replays(round, second);
    let now = round.now.wall;
    let map = edit(round);
    if let (Some(one), Some(other)) = (map.filesystems.remove(&first), map.filesystems.remove(&second)) {
        map.filesystems.extend([(first, other), (second, one)]);
    }
    touch(map, first, now);
    touch(map, second, now);
}
