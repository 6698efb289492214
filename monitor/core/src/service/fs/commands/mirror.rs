//! `fs mirror`: snapshot mirroring and its peers. `cephfs-mirror` reads them from the FSMap.

use mon_types::fsmap::{FsId, RemoteFs};

use super::{refused, text, writable_fs};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::pending::{current, done, edit, touch};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("fs mirror enable", "enable snapshot mirroring of a file system", |round, call| {
        set_mirroring(round, call, true)
    }),
    write("fs mirror disable", "disable snapshot mirroring of a file system", |round, call| {
        set_mirroring(round, call, false)
    }),
    write("fs mirror peer_add", "add a mirror peer to a file system", add),
    write("fs mirror peer_remove", "remove a mirror peer from a file system", remove),
];

fn set_mirroring(round: &mut Round<'_>, call: &Call, on: bool) -> Result<Prepared, Failure> {
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    if fs.mirror.is_enabled != on {
        let now = round.now.wall;
        if let Some(fs) = touch(edit(round), id, now) {
            fs.mirror.is_enabled = on;
            fs.mirror.peers.clear();
        }
    }
    Ok(done(round, ""))
}

fn require_mirrored(round: &Round<'_>, call: &Call) -> Result<FsId, Failure> {
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    match fs.mirror.is_enabled {
        true => Ok(id),
        false => {
            let text = format!("Mirroring not enabled for filesystem '{}'", fs.mds_map.fs_name);
            Err(refused(Errno::EINVAL, text))
        }
    }
}

fn add(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let id = require_mirrored(round, call)?;
    let whom = text(call, "remote_cluster_spec").split_once('@');
    let Some((client, cluster)) = whom.filter(|(client, cluster)| !client.is_empty() && !cluster.is_empty())
    else {
        let text = "invalid remote cluster spec -- should be <client>@<cluster>";
        return Err(refused(Errno::EINVAL, text));
    };
    let uuid = text(call, "uuid");
    let remote = RemoteFs {
        client_name: client.into(),
        cluster_name: cluster.into(),
        fs_name: text(call, "remote_fs_name").into(),
    };
    let peers = current(round).filesystems.get(&id).map(|fs| &fs.mirror.peers);
    if peers.is_some_and(|peers| peers.contains_key(uuid) || peers.values().any(|known| *known == remote)) {
        return Ok(done(round, "peer already exists"));
    }
    let now = round.now.wall;
    if let Some(fs) = touch(edit(round), id, now) {
        fs.mirror.peers.insert(uuid.into(), remote);
    }
    Ok(done(round, ""))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let id = require_mirrored(round, call)?;
    let uuid = text(call, "uuid");
    let is_known = current(round).filesystems.get(&id).is_some_and(|fs| fs.mirror.peers.contains_key(uuid));
    if !is_known {
        return Ok(done(round, format!("cannot find peer with uuid: {uuid}")));
    }
    let now = round.now.wall;
    if let Some(fs) = touch(edit(round), id, now) {
        fs.mirror.peers.remove(uuid);
    }
    Ok(done(round, ""))
}
