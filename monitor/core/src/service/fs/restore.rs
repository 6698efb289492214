//! Keeps file systems not joinable after a recovery from a store that lacks changes.
//!
//! The backup's FSMap may lack ranks that exist on disk, or name pools that were deleted since. Every MDS crashes on such
//! a map, and one that creates an existing rank overwrites its journal. Pools are compared with the imported OSD map. No
//! map records the ranks, so the administrator counts them.
//!
//! ```text
//! moncluster/fsmap_held   the file systems that wait for `fs restore resume`; absent in normal operation
//! ```

use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::OsdMap;
use mon_types::encode::{Decode, Encode};
use mon_types::fsmap::{FsFlags, FsMap, MdsMap, MdsRank};
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::kv::{KvRead, Transaction};
use mon_types::osd::PoolId;

use super::blocklist;
use super::commands::{refused, require_confirmation, writable_fs};
use super::pending::{current, done, edit, edit_fs};
use crate::effect::Halt;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::cephfs::tagged_pools;
use crate::service::osd::restore::rejection;
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::versions::{OWN_PREFIX, read_optional};

pub(super) const COMMANDS: &[Command] = &[write(
    "fs restore resume",
    "declare the ranks of a file system after a restore, and let MDS daemons join",
    resume,
)];

const KEY: &str = "fsmap_held";

#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(super) struct Hold {
    /// The metadata pool of each held file system, with its default data pool.
    filesystems: BTreeMap<PoolId, PoolId>,
    /// Pools whose CephFS tag calls for no action: no file system used them in the backup, or theirs was resumed.
    settled: BTreeSet<PoolId>,
}

impl Hold {
    /// Returns a hold of no file system, for the maps as the recovered store has them.
    fn new(map: &FsMap, osdmap: &OsdMap) -> Self {
        let tagged = tagged_pools(osdmap, "metadata").chain(tagged_pools(osdmap, "data"));
        let mut hold = Self { settled: tagged.map(|(pool, _)| pool).collect(), ..Self::default() };
        for fs in map.filesystems.values().map(|fs| &fs.mds_map) {
            hold.settled.retain(|pool| *pool != fs.metadata_pool && !fs.data_pools.contains(pool));
        }
        hold
    }

    fn add_all(&mut self, map: &mut FsMap) {
        for fs in map.filesystems.values_mut().map(|fs| &mut fs.mds_map) {
            fs.flags.set(FsFlags::NOT_JOINABLE, true);
            fs.epoch = map.epoch;
            self.filesystems.extend(fs.data_pools.first().map(|data| (fs.metadata_pool, *data)));
        }
    }
}

/// Marks all file systems of a restored store not joinable.
pub(crate) fn hold(map: &mut FsMap, osdmap: &OsdMap, value: &mut Transaction) {
    let mut hold = Hold::new(map, osdmap);
    hold.add_all(map);
    value.put(OWN_PREFIX, KEY, hold.to_bytes());
}

/// Records the pools of a store that may be current, before an import changes them. The file systems are held only if
/// a daemon turns out to be ahead.
pub(crate) fn prepare_hold(map: &FsMap, osdmap: &OsdMap, value: &mut Transaction) {
    value.put(OWN_PREFIX, KEY, Hold::new(map, osdmap).to_bytes());
}

pub(crate) fn erase_hold(value: &mut Transaction) {
    value.erase(OWN_PREFIX, KEY);
}

pub(crate) fn has_hold(store: &dyn KvRead) -> Result<bool, Halt> {
    Ok(load(store)?.is_some())
}

/// Marks all file systems not joinable, because a daemon has a map that the store lacks.
pub(super) fn hold_all(round: &mut Round<'_>) {
    let mut hold = current_hold(round).cloned().unwrap_or_else(|| Hold::new(current(round), round.osdmap()));
    let map = edit(round);
    hold.add_all(map);
    map.standby_epochs.values_mut().for_each(|epoch| *epoch = map.epoch);
    round.next.fs.hold = Some(hold);
}

pub(super) fn load(store: &dyn KvRead) -> Result<Option<Hold>, Halt> {
    read_optional(store, OWN_PREFIX, KEY)
}

fn current_hold<'a>(round: &'a Round<'_>) -> Option<&'a Hold> {
    round.next.fs.hold.as_ref().or(round.view.maps.fs.hold.as_ref())
}

/// Changes the hold, if there is one. It is loaded with the map, so this creates an epoch.
fn change_hold(round: &mut Round<'_>, change: impl FnOnce(&mut Hold)) {
    let Some(mut hold) = current_hold(round).cloned() else { return };
    change(&mut hold);
    round.next.fs.hold = Some(hold);
    edit(round);
}

/// A ceph-mon leader knows no hold, and may have made the file system joinable.
fn is_held(round: &Round<'_>, fs: &MdsMap) -> bool {
    !fs.is_joinable()
        && current_hold(round).is_some_and(|hold| hold.filesystems.contains_key(&fs.metadata_pool))
}

/// Returns the pools that are tagged for a role in a file system, but that the FSMap lacks.
fn unknown_pools(round: &Round<'_>, role: &'static str) -> Vec<(PoolId, String)> {
    let Some(hold) = current_hold(round) else { return Vec::new() };
    let is_unknown = |pool: &PoolId| !hold.settled.contains(pool) && !round.is_cephfs_pool(*pool);
    tagged_pools(round.osdmap(), role).filter(|(pool, _)| is_unknown(pool)).collect()
}

/// Returns how a file system contradicts the OSD map, with the remedy.
fn contradiction(round: &Round<'_>, fs: &MdsMap) -> Option<String> {
    let (osdmap, name) = (round.osdmap(), &fs.fs_name);
    let held_data = current_hold(round).and_then(|hold| hold.filesystems.get(&fs.metadata_pool));
    let pools = [Some(&fs.metadata_pool), held_data.or_else(|| fs.data_pools.first())];
    let owner = tagged_pools(osdmap, "metadata").find(|(pool, _)| *pool == fs.metadata_pool);
    let why = match owner {
        _ if pools.iter().any(|pool| pool.and_then(|pool| osdmap.pool(*pool)).is_none()) => {
            "has lost its pools, so it was removed after the backup".to_owned()
        }
        Some((_, owner)) if owner != *name => format!("was renamed to {owner} or replaced after the backup"),
        Some(_) | None => return None,
    };
    Some(format!("fs {name} {why}: run `ceph fs fail {name}` and `ceph fs rm {name} --yes-i-really-mean-it`"))
}

fn resume_advice(round: &Round<'_>, fs: &MdsMap) -> String {
    let (name, pool) = (shell_word(&fs.fs_name), round.osdmap().pool_name(fs.metadata_pool));
    let pool = pool.map(shell_word).unwrap_or_default();
    format!(
        "fs {name} may have more ranks than the backup: count them with `rados -p {pool} ls | grep -c '^mds[0-9]*_inotable$'`, \
         then run `ceph fs restore resume {name} COUNT --yes-i-really-mean-it`"
    )
}

/// Quotes a name for a command that the administrator may paste into a shell.
fn shell_word(name: impl ToString) -> String {
    shlex::try_quote(&name.to_string()).map_or_else(|_| "NAME".into(), String::from)
}

/// Returns what the administrator has yet to do.
fn open_steps(round: &Round<'_>) -> Vec<String> {
    let held = current(round).filesystems.values().map(|fs| &fs.mds_map).filter(|fs| is_held(round, fs));
    let held = held.map(|fs| contradiction(round, fs).unwrap_or_else(|| resume_advice(round, fs)));
    let pool_name = |pool| round.osdmap().pool_name(pool).map(shell_word).unwrap_or_default();
    let missing = unknown_pools(round, "metadata").into_iter().map(|(pool, name)| {
        let data = tagged_pools(round.osdmap(), "data").filter(|(_, owner)| *owner == name);
        let data: Vec<String> = data.map(|(pool, _)| pool_name(pool)).collect();
        let name = shell_word(name);
        let (pool, data) = match data.as_slice() {
            [only] => (pool_name(pool), only.as_str()),
            _ => (pool_name(pool), "<first data pool>"),
        };
        format!(
            "fs {name} is not in the FSMap, but pool {pool} has its metadata: run `ceph fs new {name} {pool} {data} --force \
             --recover`; if it was removed on purpose, run `ceph osd pool application rm {pool} cephfs metadata`"
        )
    });
    held.chain(missing).collect()
}

pub(super) fn check(round: &Round<'_>, checks: &mut HealthCheckMap) {
    let steps = open_steps(round);
    if !steps.is_empty() {
        let words = if steps.len() == 1 { "filesystem is" } else { "filesystems are" };
        let summary = format!("{} {words} not joinable after a restore", steps.len());
        let check = checks.add("FS_RESTORE_PAUSED", Severity::Error, summary);
        (check.count, check.detail) = (steps.len() as i64, steps);
    }
}

fn is_complete(round: &Round<'_>) -> bool {
    current_hold(round).is_some() && !round.maps.osd.is_paused() && open_steps(round).is_empty()
}

pub(super) fn upkeep(round: &mut Round<'_>) {
    if is_complete(round) {
        change_hold(round, |_| ());
    }
}

pub(super) fn encode(round: &mut Round<'_>, value: &mut Transaction) {
    // Not in the upkeep, which the pause rolls back whenever it would fail an MDS.
    if round.maps.osd.is_behind()
        && current_hold(round).is_some_and(|hold| hold.filesystems.is_empty())
        && current(round).filesystems.values().any(|fs| !fs.mds_map.data_pools.is_empty())
    {
        hold_all(round);
    }
    match &round.next.fs.hold {
        Some(_) if is_complete(round) => value.erase(OWN_PREFIX, KEY),
        Some(hold) => value.put(OWN_PREFIX, KEY, hold.to_bytes()),
        None => {}
    }
}

/// Fails if a file system must not become joinable.
pub(super) fn check_not_held(round: &Round<'_>, fs: &MdsMap) -> Result<(), Failure> {
    match is_held(round, fs) {
        true => {
            Err(refused(Errno::EBUSY, contradiction(round, fs).unwrap_or_else(|| resume_advice(round, fs))))
        }
        false => Ok(()),
    }
}

/// Holds a new file system whose metadata pool has one from after the backup. It must be created with `--recover`.
pub(super) fn hold_new(
    round: &mut Round<'_>,
    metadata: PoolId,
    data: PoolId,
    recovers: bool,
) -> Result<(), Failure> {
    let Some((_, owner)) = unknown_pools(round, "metadata").into_iter().find(|(pool, _)| *pool == metadata)
    else {
        return Ok(());
    };
    if !recovers {
        let text =
            format!("an MDS would overwrite the metadata of fs {owner} in that pool: pass --force --recover");
        return Err(refused(Errno::EPERM, text));
    }
    change_hold(round, |hold| _ = hold.filesystems.insert(metadata, data));
    Ok(())
}

/// Marks the declared ranks failed, so that each is replayed. One that was stopped has an empty journal, and stops again.
/// After `fs fail` the command can be repeated with another count.
fn resume(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    let (fs, count) = (fs.mds_map.clone(), call.arguments.int("ranks").unwrap_or_default() as i32);
    let name = &fs.fs_name;
    if fs.is_joinable() {
        return Err(refused(
            Errno::EINVAL,
            format!("fs {name} is joinable: to change its ranks, run `ceph fs fail {name}` first"),
        ));
    }
    if round.maps.osd.is_paused() {
        return Err(rejection());
    }
    if let Some(text) = contradiction(round, &fs) {
        return Err(refused(Errno::EINVAL, text));
    }
    // A rank that was declared by mistake has no journal, and is marked damaged.
    if let Some(rank) = fs.in_ranks.iter().rfind(|rank| rank.0 >= count && !fs.damaged.contains(rank)) {
        return Err(refused(Errno::EINVAL, format!("fs {name} has at least {} ranks", rank.0 + 1)));
    }
    require_confirmation(
        call,
        &format!("a wrong count crashes the MDS daemons; {}", resume_advice(round, &fs)),
    )?;
    fs.daemons.keys().for_each(|gid| _ = blocklist::fail(round, *gid));
    let added = unknown_pools(round, "data").into_iter().filter(|(_, owner)| owner == name);
    let added: Vec<PoolId> = added.map(|(pool, _)| pool).collect();
    if let Some(fs) = edit_fs(round, id) {
        fs.data_pools.extend(added);
        fs.damaged.retain(|rank| rank.0 < count);
        fs.stopped.retain(|rank| rank.0 >= count);
        fs.in_ranks = (0..count).map(MdsRank).collect();
        fs.failed = fs.in_ranks.difference(&fs.damaged).copied().collect();
        fs.flags.set(FsFlags::NOT_JOINABLE, false);
    }
    change_hold(round, |hold| {
        hold.filesystems.remove(&fs.metadata_pool);
        hold.settled.insert(fs.metadata_pool);
    });
    let max_mds = fs.max_mds;
    Ok(done(
        round,
        format!("fs {name} is joinable, and needs {count} MDS daemons to recover; its max_mds is {max_mds}"),
    ))
}
