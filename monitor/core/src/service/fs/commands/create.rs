//! `fs new`.

use mon_types::fsmap::{Filesystem, FsFlags, FsId, MdsMap, MdsRank, MirrorInfo};
use mon_types::release::Release;

use super::set::set_value;
use super::{refused, text};
use crate::command::limits::check_utf8;
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::filter::may_name;
use crate::service::fs::pending::{current, done, edit};
use crate::service::fs::restore::hold_new;
use crate::service::fs::upkeep::assign_first_ranks;
use crate::service::osd::cephfs::{self, PoolRole};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] =
    &[write("fs new", "create a CephFS file system on a metadata pool and a data pool", new)];

fn new(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = text(call, "fs_name");
    let (force, overlay) =
        (call.arguments.switch("force"), call.arguments.switch("allow_dangerous_metadata_overlay"));
    let metadata = cephfs::lookup_pool(round, text(call, "metadata"))?;
    let data = cephfs::lookup_pool(round, text(call, "data"))?;
    if data.0 == 0 {
        // In a file layout, 0 means that no pool is set.
        let text =
            format!("pool '{}' has id 0, which CephFS does not allow; use another pool", text(call, "data"));
        return Err(refused(Errno::EINVAL, text));
    }
    if name.is_empty() {
        return Err(refused(Errno::EINVAL, "Filesystem name may not be empty"));
    }
    may_name(&call.requester, name)?;
    let release = round.identity.release;
    let map = current(round);
    if let Some((_, known)) = map.find_by_name(name) {
        let known = &known.mds_map;
        return match known.metadata_pool == metadata && known.data_pools.first() == Some(&data) {
            true => Ok(done(round, format!("filesystem '{name}' already exists"))),
            false => Err(refused(Errno::EINVAL, format!("filesystem already exists with name '{name}'"))),
        };
    }
    check_utf8("fs_name", name)?;
    // An MDS would write a new root over the file system that the pool holds.
    let usage = round.maps.mgrstat.stat.digest.pool(metadata.0);
    if !force && usage.is_some_and(|usage| usage.stats.sum.objects > 0) {
        let pool = text(call, "metadata");
        let text = format!("pool '{pool}' already contains some objects. Use an empty pool instead.");
        return Err(refused(Errno::EINVAL, text));
    }
    if !map.filesystems.is_empty() && !map.enable_multiple {
        let text =
            "this cluster has a file system: to allow more, use 'ceph fs flag set enable_multiple true'";
        return Err(refused(Errno::EINVAL, text));
    }
    let is_taken =
        |fs: &Filesystem| fs.mds_map.metadata_pool == metadata || fs.mds_map.data_pools.contains(&data);
    if !overlay && map.filesystems.values().any(is_taken) {
        let text = format!(
            "Filesystem '{name}' is already using one of the specified RADOS pools. Two file systems \
             in one pool overwrite each other's objects. For disaster recovery only, pass \
             --allow-dangerous-metadata-overlay"
        );
        let errno = if release >= Release::Reef { Errno::EINVAL } else { Errno::EEXIST };
        return Err(refused(errno, text));
    }
    let id = choose_fscid(round, call, force)?;
    let settings = settings(call)?;
    let advice = cephfs::check_pool(round, data, PoolRole::DefaultData, force, overlay)?;
    let advised = |failure| cephfs::prepend_advice(&advice, failure);
    cephfs::check_pool(round, metadata, PoolRole::Metadata, force, overlay).map_err(advised)?;

    let recover = call.arguments.switch("recover");
    hold_new(round, metadata, data, recover)?;
    let mut fs = MdsMap {
        version: MdsMap::version_of(release),
        epoch: current(round).epoch.next(),
        created: round.now.wall,
        modified: round.now.wall,
        compat: current(round).default_compat.clone(),
        metadata_pool: metadata,
        data_pools: vec![data],
        enabled: true,
        fs_name: name.into(),
        ..MdsMap::default()
    };
    if recover {
        fs.in_ranks.insert(MdsRank(0));
        fs.failed.insert(MdsRank(0));
        fs.flags.set(FsFlags::NOT_JOINABLE, true);
    }
    let mut said = format!("new fs with metadata pool {metadata} and data pool {data}");
    for (variable, value) in settings {
        let set = set_value(release, &mut fs, variable, value, call).map_err(advised)?;
        said += &format!("; {}", set.text);
    }
    cephfs::tag_pools(round, name, metadata, &[data]);
    cephfs::set_metadata_pool_options(round, metadata);
    let map = edit(round);
    fs.epoch = map.epoch;
    map.next_filesystem_id = map.next_filesystem_id.max(u64::try_from(id.0).unwrap_or_default()) + 1;
    if map.filesystems.is_empty() {
        map.default_fs = id;
    }
    map.filesystems.insert(id, Filesystem { mds_map: fs, mirror: MirrorInfo::default() });
    if !recover {
        assign_first_ranks(round, id);
    }
    Ok(Prepared::changed(CommandReply::done(advice + &said)))
}

/// Returns the FSCID for a new file system.
fn choose_fscid(round: &Round<'_>, call: &Call, force: bool) -> Result<FsId, Failure> {
    let map = current(round);
    if call.arguments.has("fscid") && !force {
        return Err(refused(Errno::EINVAL, "Pass --force to create a file system with a specific ID"));
    }
    // -1 is `FS_CLUSTER_ID_NONE`.
    let Some(wanted) = call.arguments.int("fscid").filter(|id| *id != -1) else {
        let next = i32::try_from(map.next_filesystem_id);
        return next.map(FsId).map_err(|_| refused(Errno::EINVAL, "no file system IDs are left"));
    };
    let id = i32::try_from(wanted).ok().filter(|id| *id >= 0).map(FsId);
    let id = id.ok_or_else(|| refused(Errno::EINVAL, format!("invalid file system ID '{wanted}'")))?;
    match map.filesystems.contains_key(&id) {
        true => Err(refused(Errno::EINVAL, format!("filesystem already exists with id '{id}'"))),
        false => Ok(id),
    }
}

/// Parses the initial settings: `set VARIABLE VALUE ...`.
fn settings(call: &Call) -> Result<Vec<(&str, &str)>, Failure> {
    let words = call.arguments.texts("set");
    let words = match words.as_slice() {
        [] => return Ok(Vec::new()),
        ["set", pairs @ ..] => pairs,
        [word, ..] => {
            return Err(refused(Errno::EINVAL, format!("invalid command: expected 'set', not '{word}'")));
        }
    };
    if words.is_empty() || !words.len().is_multiple_of(2) {
        let text = format!("incomplete list of key-val pairs provided {}", words.len());
        return Err(refused(Errno::EINVAL, text));
    }
    Ok(words.chunks_exact(2).map(|pair| (pair[0], pair[1])).collect())
}
