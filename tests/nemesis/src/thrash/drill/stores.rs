//! Damages, removes and fingerprints the store of a stopped monitor.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hasher};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::script::Damage;
use crate::member::Member;

/// `place` is the position of the damage in its file, from 0 to 1.
pub(super) fn damage(monitor: &Member, damage: Damage, place: f64) -> Result<()> {
    let store = monitor.data().join("store.db");
    let extension = match damage {
        Damage::LostCurrent => return Ok(fs::remove_file(store.join("CURRENT"))?),
        Damage::TruncatedWal => "log",
        Damage::WrongByte => "sst",
    };
    // A WAL file is preallocated with zeros.
    let used = |bytes: &[u8]| bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
    let files =
        read(&store)?.into_iter().filter(|(path, _)| path.extension().is_some_and(|it| it == extension));
    let (path, mut bytes) =
        files.max_by_key(|(_, bytes)| used(bytes)).with_context(|| format!("no .{extension} file"))?;
    let offset = (used(&bytes) as f64 * place) as usize;
    match damage == Damage::TruncatedWal {
        true => bytes.truncate(offset),
        false => bytes[offset] ^= 0xff,
    }
    Ok(fs::write(path, bytes)?)
}

pub(super) fn remove(monitor: &Member) -> Result<()> {
    let store = monitor.data().join("store.db");
    if store.exists() {
        fs::remove_dir_all(store)?;
    }
    Ok(())
}

/// Returns a hash of each file of the store. Opening a store may create its lock, and mark it as damaged.
pub(super) fn fingerprint(monitor: &Member) -> Result<BTreeMap<PathBuf, u64>> {
    let mut files = read(&monitor.data().join("store.db"))?;
    files.retain(|path, _| !path.ends_with("LOCK") && !path.ends_with("DAMAGED"));
    let hash = |bytes: &[u8]| {
        let mut hasher = DefaultHasher::new();
        hasher.write(bytes);
        hasher.finish()
    };
    Ok(files.into_iter().map(|(path, bytes)| (path, hash(&bytes))).collect())
}

fn read(store: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for entry in store.exists().then(|| fs::read_dir(store)).transpose()?.into_iter().flatten() {
        let path = entry?.path();
        if path.is_file() {
            files.insert(path.clone(), fs::read(path)?);
        }
    }
    Ok(files)
}
