//! Creates a monitor's data directory from a backup.

use std::fs::{DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use mon_backup::{Reader, Summary, Target};
use mon_rocksdb::{RocksStore, TableFormat};
use mon_store::KvStore;
use mon_types::addr::AddrVec;
use mon_types::entity::EntityName;
use mon_types::keyring::Keyring;
use mon_types::kv::{KvRead, Op, Transaction};
use mon_types::monmap::{MonInfo, MonMap};

use super::{live_quorum, monmap_store};
use crate::backup::KEYRING;
use crate::config::Settings;
use crate::exit::{Exit, Failed};
use crate::startup::{check, host, keyring_file};

/// The store is built in this subdirectory, so an interrupted restore leaves nothing that a monitor would start on.
const STAGING: &str = "restore.tmp";

impl From<mon_backup::Error> for Failed {
    fn from(error: mon_backup::Error) -> Self {
        Self::new(Exit::Failure, error)
    }
}

/// Restores the backup at a path or S3 URL. `members` replace those of its monmap, unless the list is empty.
///
/// # Errors
/// A backup that is damaged or belongs to another cluster is rejected before anything is written.
pub fn restore(
    settings: &Settings,
    backup: &str,
    members: &[(String, AddrVec)],
) -> Result<(Summary, MonMap), Failed> {
    let data = &settings.data;
    if mon_rocksdb::store_exists(data) {
        let message = format!(
            "{} already has a store: if it is damaged, try `mon salvage`; to restore anyway, rename its store.db",
            data.display()
        );
        return Err(Failed::new(Exit::Failure, message));
    }
    if let Some(bad) = &settings.invalid_identity {
        return Err(bad.clone().into());
    }
    let (target, file) = Target::of_file(backup, settings.backup.s3_config_file.as_deref())?;
    let secret = settings.backup.secret()?;
    let open = || Reader::new(target.open(file)?, secret.as_ref());

    let (summary, monmap) = verify_backup(open()?, settings, members)?;
    let (staging, io) = (data.join(STAGING), |error| cannot_write(data, &error));
    // As with mkfs, the parent is not created: it may be a disk that is not mounted.
    for directory in [data, &staging] {
        match DirBuilder::new().mode(0o700).create(directory) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(io(error)),
            Ok(()) | Err(_) => {}
        }
    }
    let result = build(open, &staging, &summary, monmap, settings);
    let removed = std::fs::remove_dir_all(&staging);
    let monmap = result?;
    removed.map_err(io)?;
    Ok((summary, monmap))
}

/// Verifies the whole backup, and that its quorum is lost. Returns the monmap to inject, if the members change.
fn verify_backup(
    reader: Reader<impl io::Read>,
    settings: &Settings,
    members: &[(String, AddrVec)],
) -> Result<(Summary, Option<MonMap>), Failed> {
    let identity = mon_store::MemoryStore::new();
    let summary = reader.read_all::<Failed>(|transaction| {
        let kept =
            filtered(&transaction, |prefix| matches!(prefix, "monitor" | "monmap") || prefix == KEYRING.0);
        Ok(identity.apply(&[kept], true)?)
    })?;
    check::check(&identity, settings.fsid, settings.release)?;
    let old = monmap_store::newest(&identity)?.ok_or_else(no_monmap)?;
    let new = with_members(&old, members).map_err(|why| Failed::new(Exit::Usage, why))?;
    if !new.mons.contains_key(&settings.name) {
        let (name, all) = (&settings.name, new.ranks.join(", "));
        let message =
            format!("mon.{name} is not among the monitors to restore ({all}): correct --name or --member");
        return Err(Failed::new(Exit::Usage, message));
    }
    let key =
        keyring(&identity)?.and_then(|ring| ring.key_of(&EntityName::mon()).cloned()).unwrap_or_default();
    let advice =
        "to try a backup, run `mon backup verify --rehearse`; to replace one store, recreate its monitor";
    live_quorum::ensure_lost(settings, &key, (&old, &new), advice)?;
    Ok((summary, Some(new).filter(|new| *new != old)))
}

fn build<R: io::Read>(
    open: impl Fn() -> Result<Reader<R>, mon_backup::Error>,
    staging: &Path,
    verified: &Summary,
    monmap: Option<MonMap>,
    settings: &Settings,
) -> Result<MonMap, Failed> {
    let (data, io) = (&settings.data, |error| cannot_write(&settings.data, &error));
    if mon_rocksdb::store_exists(staging) {
        std::fs::remove_dir_all(staging.join("store.db")).map_err(io)?;
    }
    // Every release reads this format. The monitor picks its own for later files.
    let store = mon_rocksdb::create(staging, TableFormat::Pacific)?;
    let summary = open()?.read_all::<Failed>(|transaction| Ok(store.apply(&[transaction], false)?))?;
    if summary != *verified {
        return Err(Failed::new(Exit::Failure, "the backup changed while it was being read"));
    }
    let keyring = keyring(&store)?;
    let monmap = complete(&store, monmap)?;
    drop(store);
    if let Some(keyring) = keyring {
        keyring_file::write(&data.join("keyring"), &keyring).map_err(io)?;
    }
    host::write_creation_info(data, settings.release).map_err(io)?;
    for name in ["kv_backend", "store.db"] {
        std::fs::rename(staging.join(name), data.join(name)).map_err(io)?;
        File::open(data).and_then(|directory| directory.sync_all()).map_err(io)?;
    }
    Ok(monmap)
}

/// Returns the keyring file that a backup has, with the key of `mon.`.
pub(super) fn keyring(store: &dyn KvRead) -> Result<Option<Keyring>, Failed> {
    let parsed =
        store.read(KEYRING.0, KEYRING.1)?.map(|text| String::from_utf8_lossy(&text).parse::<Keyring>());
    parsed
        .transpose()
        .map_err(|error| Failed::new(Exit::Keyring, format!("the keyring in the backup is invalid: {error}")))
}

fn complete(store: &RocksStore, monmap: Option<MonMap>) -> Result<MonMap, Failed> {
    let changes = monmap.map(|monmap| monmap_store::inject_transaction(store, monmap)).transpose()?;
    let write = mon_core::restore::complete(store, changes.map(|(_, changes)| changes).unwrap_or_default());
    let mut write = write.map_err(|halt| Failed::new(Exit::StoreDamaged, halt))?;
    write.erase(KEYRING.0, KEYRING.1);
    super::apply_change(store, write)?;
    monmap_store::newest(store)?.ok_or_else(no_monmap)
}

/// Returns the monmap with `members`. The result does not depend on their order, because all restored monitors must
/// get the same map.
fn with_members(old: &MonMap, members: &[(String, AddrVec)]) -> Result<MonMap, String> {
    let is_same =
        |(name, addrs): &(String, AddrVec)| old.mons.get(name).is_some_and(|info| info.addrs == *addrs);
    let is_named = |name: &String| members.iter().any(|(member, _)| member == name);
    let keeps_names = members.len() == old.size() && old.ranks.iter().all(is_named);
    if members.is_empty() || keeps_names && members.iter().all(is_same) {
        return Ok(old.clone());
    }
    if old.stretch_mode && !keeps_names {
        return Err(format!("in stretch mode the monitors must keep their names: {}", old.ranks.join(", ")));
    }
    let mut new = MonMap { mons: Default::default(), ranks: Vec::new(), ..old.clone() };
    new.removed_ranks.clear();
    new.disallowed_leaders.retain(is_named);
    let mut members = members.to_vec();
    members.sort_by_key(|(name, _)| (old.rank_of(name).is_none(), old.rank_of(name), name.clone()));
    for (name, addrs) in members {
        let added = MonInfo {
            time_added: old.ciphers.as_ref().map(|_| old.changed),
            ..MonInfo::new(&name, addrs.clone())
        };
        let info = old.mons.get(&name).map_or(added, |info| MonInfo { addrs, ..info.clone() });
        new.add(info).map_err(|error| format!("--member {name}: {error}"))?;
    }
    if new.ranks.iter().all(|name| new.disallowed_leaders.contains(name)) {
        new.disallowed_leaders.clear();
    }
    match monmap_store::without_msgr2(&new) {
        Some(info) => Err(format!("--member {}: the monitor needs a msgr2 address", info.name)),
        None => Ok(new),
    }
}

fn filtered(transaction: &Transaction, keep: impl Fn(&str) -> bool) -> Transaction {
    let mut kept = Transaction::new();
    let puts = transaction.ops().iter().filter(|op| matches!(op, Op::Put { prefix, .. } if keep(prefix)));
    puts.for_each(|op| kept.push(op.clone()));
    kept
}

fn no_monmap() -> Failed {
    Failed::new(Exit::Failure, "invalid backup: it has no monmap")
}

fn cannot_write(data: &Path, error: &io::Error) -> Failed {
    let exit = if error.kind() == ErrorKind::StorageFull { Exit::NoSpace } else { Exit::ReadOnly };
    Failed::new(
        exit,
        format!("cannot write to {}: {error}; check its parent's owner, mode and mount", data.display()),
    )
}
