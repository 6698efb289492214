//! Builds a new store from the readable part of a damaged one, for a cluster that has no other store.
//!
//! The result is like a backup that was taken a moment before the damage, so it is completed like one.

use std::path::{Path, PathBuf};
use std::time::Duration;

use mon_core::effect::{Effect, Halt};
use mon_core::event::Event;
use mon_core::monitor::Monitor;
use mon_core::now::Now;
use mon_rocksdb::{LostRange, OpenError, RocksStore, SalvageMethod, TableFormat};
use mon_store::KvStore;
use mon_types::id::Fsid;
use mon_types::kv::{KvRead, Transaction};
use mon_types::monmap::MonMap;
use mon_types::release::Release;
use mon_types::time::UTime;

use super::monmap_store;
use crate::config::Settings;
use crate::exit::{Exit, Failed};
use crate::startup::{check, run};

const STAGING: &str = "salvage.tmp";

/// What was damaged, and what the new store has.
#[derive(Debug)]
pub struct Salvaged {
    pub damage: String,
    pub method: SalvageMethod,
    pub lost: Vec<LostRange>,
    /// The services whose older versions were dropped, each with its first remaining version.
    pub trimmed: Vec<(&'static str, u64)>,
    pub paxos_version: u64,
    pub osdmap_epoch: u64,
    pub monmap: MonMap,
    /// Where the damaged store is kept.
    pub original: PathBuf,
}

/// What to do about OSD maps that cannot be rebuilt from the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostMaps {
    /// A directory with the maps that `ceph-objectstore-tool` has collected from the OSDs.
    pub source: Option<PathBuf>,
    /// Whether to continue without those that are still missing, and all before them.
    pub may_drop: bool,
}

/// Replaces a damaged store. Returns `None` for one that is intact.
///
/// # Errors
/// If too much is lost. The damaged store then stays in place.
pub fn salvage(settings: &Settings, maps: &LostMaps) -> Result<Option<Salvaged>, Failed> {
    let Some(damage) = find_damage(settings)? else { return Ok(None) };
    let (data, staging) = (&settings.data, settings.data.join(STAGING));
    let io = |error| Failed::new(Exit::ReadOnly, format!("cannot write to {}: {error}", data.display()));
    // A repair drops damaged files whole, so its reason may name more than is lost.
    let mut reasons = Vec::new();
    for method in [SalvageMethod::TruncateWal, SalvageMethod::Repair] {
        if staging.exists() {
            std::fs::remove_dir_all(&staging).map_err(io)?;
        }
        std::fs::create_dir(&staging).map_err(io)?;
        let built = build(settings, &staging, method, maps).and_then(|salvaged| {
            let free = (1..).map(|n| data.join(format!("store.db.damaged-{n}"))).find(|path| !path.exists());
            let original = free.unwrap_or_default();
            std::fs::rename(data.join("store.db"), &original).map_err(io)?;
            std::fs::rename(staging.join("store.db"), data.join("store.db")).map_err(io)?;
            std::fs::File::open(data).and_then(|directory| directory.sync_all()).map_err(io)?;
            Ok(Salvaged { damage: damage.clone(), original, ..salvaged })
        });
        std::fs::remove_dir_all(&staging).map_err(io)?;
        match built {
            Ok(salvaged) => return Ok(Some(salvaged)),
            Err(failed) if is_damage(&failed) => reasons.push(cause(&failed)),
            Err(failed) => return Err(failed),
        }
    }
    reasons.dedup();
    let reason = reasons.join(", and after a RocksDB repair: ");
    let message = format!(
        "too much of the store is lost ({reason}): it is unchanged; save its keys with `mon export-keys`, and restore a backup"
    );
    Err(Failed::new(Exit::StoreDamaged, message))
}

fn is_damage(failed: &Failed) -> bool {
    matches!(failed.exit, Exit::StoreDamaged | Exit::StoreMissing | Exit::Invariant | Exit::Failure)
}

/// Returns a message without its advice.
fn cause(failed: &Failed) -> String {
    failed.message.split("; ").next().unwrap_or_default().to_owned()
}

/// Reads every key, and loads every service.
fn find_damage(settings: &Settings) -> Result<Option<String>, Failed> {
    let store = match mon_rocksdb::peek(&settings.data) {
        Ok(store) => store,
        Err(OpenError::Damaged { why, .. } | OpenError::Failed { why, .. }) => return Ok(Some(why)),
        Err(error) => return Err(error.into()),
    };
    match store.verify().map_err(Failed::from).and_then(|()| load_services(settings, &store)) {
        Ok(_) => Ok(None),
        Err(failed) if failed.exit != Exit::StoreMissing && is_damage(&failed) => Ok(Some(cause(&failed))),
        Err(failed) => Err(failed),
    }
}

fn build(
    settings: &Settings,
    staging: &Path,
    method: SalvageMethod,
    maps: &LostMaps,
) -> Result<Salvaged, Failed> {
    // Every release reads this format. The monitor picks its own for later files.
    let store: RocksStore = mon_rocksdb::create(staging, TableFormat::Pacific)?;
    let lost = mon_rocksdb::salvage(&settings.data, &staging.join("damaged.db"), method, &store)?;
    if store.read("mon_sync", "in_sync")?.is_some() {
        return Err(Failed::new(Exit::StoreDamaged, "a sync had not filled it yet"));
    }
    store.apply(&[mon_core::restore::replay_log(&store)?], false)?;
    let (write, mut trimmed) = mon_core::restore::trim_to_gaps(&store)?;
    store.apply(&[write], false)?;
    // The identity of the store is in no Paxos value.
    let (monmap, mut identity) = (stored_monmap(&store)?, Transaction::new());
    identity.put("monitor", "magic", mon_core::mkfs::MAGIC);
    identity.put("monitor", "cluster_uuid", format!("{}\n", monmap.fsid));
    store.apply(&[identity], false)?;
    trimmed.extend(rebuild_osdmaps(&store, monmap.fsid, maps)?.map(|first| ("osdmap", first)));
    let last = |service| store.read_version(service, "last_committed").map(|version| version.0);
    let (paxos_version, osdmap_epoch) = (last("paxos")?, last("osdmap")?);
    super::apply_change(&store, mon_core::restore::complete(&store, Default::default()).map_err(damaged)?)?;
    let monmap = load_services(settings, &store)?;
    let (damage, original) = Default::default();
    Ok(Salvaged { damage, method, lost, trimmed, paxos_version, osdmap_epoch, monmap, original })
}

/// Returns the first remaining epoch if older ones were dropped.
fn rebuild_osdmaps(store: &RocksStore, fsid: Fsid, maps: &LostMaps) -> Result<Option<u64>, Failed> {
    const COLLECT: &str = "`ceph-objectstore-tool --op update-mon-db --mon-store-path DIR`";
    let collected = maps.source.as_deref().map(mon_rocksdb::peek).transpose().map_err(|error| {
        Failed::new(Exit::Usage, format!("--maps: {}; create it with {COLLECT}", cause(&error.into())))
    })?;
    let collected = collected.as_ref().map(|maps| maps as &dyn KvRead);
    let apply = |write| store.apply(&[write], false);
    match mon_core::restore::rebuild_osdmaps(store, (fsid, collected), apply).map_err(damaged)? {
        Some(dropped) if dropped.may_be_needed && !maps.may_drop => {
            let (first, last) = dropped.epochs.into_inner();
            let message = format!(
                "OSD map epoch {last} is lost, and an OSD that has missed it could delete newer objects: the store is \
                 unchanged; collect the OSDs' maps with {COLLECT} and pass --maps DIR, or drop epochs {first} to {last} \
                 with --yes-i-really-mean-it"
            );
            Err(Failed::new(Exit::Usage, message))
        }
        dropped => Ok(dropped.map(|it| it.epochs.end() + 1)),
    }
}

/// Starts a core on the store, and drops its effects. Returns the monmap.
fn load_services(settings: &Settings, store: &dyn KvRead) -> Result<MonMap, Failed> {
    let fsid = check::check(store, settings.fsid, Release::Tentacle)?;
    let monmap = stored_monmap(store)?;
    let name = &settings.name;
    let Some(info) = monmap.mons.get(name) else {
        return Err(Failed::new(
            Exit::Usage,
            format!("mon.{name} is not in the store's monmap: correct --name"),
        ));
    };
    let release = Release::from_number(monmap.min_mon_release).unwrap_or(settings.release);
    let identity = run::identity(&Settings { release, ..settings.clone() }, fsid, &info.addrs);
    let mut monitor = Monitor::new(identity, settings.core.clone(), [0; 32], store).map_err(damaged)?;
    monitor.handle(Now { mono: Duration::ZERO, wall: UTime::default() }, store, Event::Started);
    let halt =
        monitor.effects().find_map(|effect| if let Effect::Halt(halt) = effect { Some(halt) } else { None });
    halt.map_or(Ok(monmap), |halt| Err(damaged(halt)))
}

fn stored_monmap(store: &dyn KvRead) -> Result<MonMap, Failed> {
    monmap_store::newest(store)?.ok_or_else(|| Failed::new(Exit::StoreDamaged, "it has no monmap"))
}

fn damaged(halt: Halt) -> Failed {
    let is_damage = matches!(halt, Halt::StoreDamaged(_) | Halt::Invariant(_));
    Failed::new(if is_damage { Exit::StoreDamaged } else { Exit::FeaturesMissing }, halt)
}
