//! The commands that recover a stopped monitor: restore, salvage, changes of its monmap, and the way back to ceph-mon.

use std::net::SocketAddr;
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use mon_daemon::config::Settings;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::salvage::LostMaps;
use mon_daemon::offline::{live_quorum, monmap_store};
use mon_daemon::startup::{check, keyring_file, release};
use mon_rocksdb::LostRange;
use mon_store::KvStore;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::features::MonFeatures;
use mon_types::kv::KvRead;
use mon_types::monmap::MonMap;
use mon_types::release::Release;

pub(crate) fn restore(
    settings: &Settings,
    backup: &str,
    members: &[(String, AddrVec)],
) -> Result<(), Failed> {
    let (summary, monmap) = mon_daemon::offline::restore::restore(settings, backup, members)?;
    let (name, data, all) = (&settings.name, settings.data.display(), monmap.ranks.join(", "));
    println!("restored mon.{name} of cluster {} in {data}, with monitors {all}", monmap.fsid);
    println!("backup checksum {:.16}: it must be the same on every monitor", summary.checksum);
    match summary.manifest.in_quorum {
        true => print_age("the backup", summary.manifest.created_ms / 1000),
        false => print_store_age(settings)?,
    }
    let epoch = summary.manifest.osdmap_epoch;
    println!("the OSD map is paused at epoch {epoch}: start the monitors, then see `ceph health detail`");
    warn_of_ceph_mon(settings)
}

/// Prints what to run if this host's unit would start ceph-mon on a store that it refuses.
fn warn_of_ceph_mon(settings: &Settings) -> Result<(), Failed> {
    if mon_core::restore::is_marked(&mon_rocksdb::peek(&settings.data)?)? {
        eprintln!(
            "mon: only moncluster can run this store until the recovery has ended; ceph-mon refuses it"
        );
        if let Some(advice) = crate::takeover::advice_for_ceph_mon_unit(&settings.name) {
            eprintln!("mon: warning: {advice}");
        }
    }
    Ok(())
}

pub(crate) fn abandon(settings: &Settings, is_confirmed: bool) -> Result<(), Failed> {
    let peeked = mon_rocksdb::peek(&settings.data)?;
    check::check(&peeked, settings.fsid, settings.release)?;
    let cluster = release::of_cluster(&peeked, &settings.data)?;
    let Some(write) = mon_core::restore::abandon(&peeked)? else {
        println!("no recovery is in progress, and ceph-mon can run the store: left unchanged");
        return Ok(());
    };
    drop(peeked);
    println!(
        "ceph-mon does not pause the OSD map. If an OSD has a newer map than this store, epochs and pool IDs are issued a \
         second time: newer pools are lost, and their objects appear in other pools. An old monitor that returns may \
         overwrite this store, unless moncluster has had a quorum on it"
    );
    if !is_confirmed {
        let message =
            "nothing was changed: finish the recovery with moncluster, or pass --yes-i-really-mean-it";
        return Err(Failed::new(Exit::Failure, message));
    }
    mon_rocksdb::open(&settings.data, release::table_format(settings, cluster))?.apply(&[write], true)?;
    println!(
        "ceph-mon can run the store: repeat this on every recovered monitor. A file system that is not joinable needs \
         `ceph fs set NAME joinable true`"
    );
    Ok(())
}

fn print_store_age(settings: &Settings) -> Result<(), Failed> {
    match mon_core::restore::last_activity(&mon_rocksdb::peek(&settings.data)?) {
        Some(time) => print_age("the store's last log entry", time.sec.into()),
        None => println!("the age of the store is unknown: it has no cluster log"),
    }
    Ok(())
}

fn print_age(what: &str, unix_secs: i64) {
    let time = Timestamp::from_second(unix_secs).unwrap_or_default();
    let age = SignedDuration::from_secs(Timestamp::now().as_second() - unix_secs);
    if age.as_mins() < 0 {
        eprintln!(
            "mon: warning: {what} is newer than this host's clock: correct the clock before you start the monitor"
        );
    }
    let age = age.max(SignedDuration::ZERO);
    println!(
        "{what} is from {time}, {age:#} ago: cephx keys, options and config-keys that it lacks are lost"
    );
}

pub(crate) fn salvage(settings: &Settings, maps: &LostMaps) -> Result<(), Failed> {
    let Some(salvaged) = mon_daemon::offline::salvage::salvage(settings, maps)? else {
        println!("the store is intact: left unchanged");
        return Ok(());
    };
    println!("the damaged store is kept as {}: {}", salvaged.original.display(), salvaged.damage);
    let (version, epoch) = (salvaged.paxos_version, salvaged.osdmap_epoch);
    println!("salvaged up to Paxos version {version} and OSD map epoch {epoch}: any later change is lost");
    print_store_age(settings)?;
    if salvaged.method == mon_rocksdb::SalvageMethod::Repair {
        println!(
            "files were missing or unusable: keys outside the Paxos log may be lost, or have older values"
        );
    }
    print_lost(&salvaged.lost);
    for (service, first) in &salvaged.trimmed {
        println!("dropped: the versions of {service} before {first}, because one of them is lost");
    }
    if salvaged.monmap.size() > 1 {
        println!(
            "the monmap has {}: remove the lost ones with `mon shrink-monmap`",
            salvaged.monmap.ranks.join(", ")
        );
    }
    println!("the OSD map is paused as after a restore: start the monitor, then see `ceph health detail`");
    warn_of_ceph_mon(settings)
}

/// Prints the unreadable ranges of a store.
pub(crate) fn print_lost(ranges: &[LostRange]) {
    for (start, end) in ranges {
        println!(
            "unreadable: the keys between {start:?} and {end:?}; they are lost unless the Paxos log had them"
        );
    }
    let (first, after) = ("mon_config_key/dm-crypt/", "mon_config_key/dm-crypt0");
    if ranges.iter().any(|(start, end)| start.as_str() < after && (end.is_empty() || end.as_str() > first)) {
        println!(
            "dm-crypt keys may be lost: keep the hosts of encrypted OSDs running, and export the keys of a backup with \
             `mon export-keys`"
        );
    }
}

fn stored_monmap(settings: &Settings) -> Result<MonMap, Failed> {
    let store = mon_rocksdb::peek(&settings.data)?;
    check::check(&store, settings.fsid, settings.release)?;
    monmap_store::newest(&store)?.ok_or_else(|| {
        Failed::new(
            Exit::StoreDamaged,
            format!("the store holds no monmap; {}", mon_types::kv::DAMAGE_ADVICE),
        )
    })
}

pub(crate) fn extract_monmap(settings: &Settings, path: &Path) -> Result<(), Failed> {
    let monmap = stored_monmap(settings)?;
    std::fs::write(path, monmap.to_bytes()).map_err(|error| {
        Failed::new(Exit::Failure, format!("cannot write {}: {error}; choose another file", path.display()))
    })?;
    println!("wrote monmap epoch {} to {}", monmap.epoch, path.display());
    Ok(())
}

pub(crate) fn inject_monmap(settings: &Settings, path: &Path) -> Result<(), Failed> {
    let bad = |why: String| Failed::new(Exit::Configuration, format!("monmap {}: {why}", path.display()));
    let bytes =
        std::fs::File::open(path).and_then(mon_types::input::read).map_err(|error| bad(error.to_string()))?;
    let mut monmap = MonMap::from_bytes(&bytes)
        .map_err(|error| bad(format!("{error}; expected a file from `ceph mon getmap` or monmaptool")))?;
    monmap.enable_msgr2();
    let peeked = mon_rocksdb::peek(&settings.data)?;
    let fsid = check::check(&peeked, settings.fsid, settings.release)?;
    drop(peeked);
    if monmap.fsid != fsid {
        return Err(Failed::new(
            Exit::WrongFsid,
            format!(
                "the monmap belongs to cluster {}, but the store to {fsid}; extract it from a monitor of the same cluster",
                monmap.fsid
            ),
        ));
    }
    // Tools also inject into a new store, so this cannot be refused.
    if let Some(why) = lack_of_sync(settings)?
        && monmap.size() < stored_monmap(settings)?.size()
    {
        eprintln!("mon: warning: {why}: unless another member has them, it will serve an empty cluster");
    }
    inject(settings, monmap)
}

pub(crate) fn shrink_monmap(
    settings: &Settings,
    survivors: &[String],
    moved: &[(String, SocketAddr)],
    is_confirmed: bool,
) -> Result<(), Failed> {
    let monmap = stored_monmap(settings)?;
    let smaller = monmap_store::shrink(&monmap, &settings.name, survivors, moved);
    match smaller.map_err(|why| Failed::new(Exit::Failure, why))? {
        Some(smaller) if smaller.size() == monmap.size() => inject(settings, smaller),
        Some(smaller) => {
            if let Some(why) = lack_of_sync(settings)?.filter(|_| !is_confirmed) {
                let way_on = "keep another survivor or restore a backup, or pass --yes-i-really-mean-it";
                return Err(Failed::new(Exit::Failure, format!("{why}: nothing was changed; {way_on}")));
            }
            let key = keyring_file::mon_key(&settings.keyring, &settings.data).unwrap_or_default();
            let advice = "start this monitor again, and remove lost ones with `ceph mon rm`";
            live_quorum::ensure_lost(settings, &key, (&monmap, &smaller), advice)?;
            print_store_age(settings)?;
            inject(settings, smaller)
        }
        // For example a retry after an attempt whose result was not seen.
        None => {
            println!("the monmap is already shrunk: left unchanged at epoch {}", monmap.epoch);
            warn_of_ceph_mon(settings)
        }
    }
}

/// Returns why a quorum of this store alone would lack the cluster's data.
fn lack_of_sync(settings: &Settings) -> Result<Option<String>, Failed> {
    let store = mon_rocksdb::peek(&settings.data)?;
    let is_empty = store.read_version("paxos", "last_committed")?.0 == 0;
    let is_lacking = is_empty || store.read("mon_sync", "in_sync")?.is_some();
    let name = &settings.name;
    Ok(is_lacking
        .then(|| format!("mon.{name} has never completed a sync, and lacks the cluster's maps and keys")))
}

fn inject(settings: &Settings, mut monmap: MonMap) -> Result<(), Failed> {
    let cluster = release::of_cluster(&mon_rocksdb::peek(&settings.data)?, &settings.data)?;
    mon_daemon::http::generated_token::require_at_takeover(&settings.data)?;
    let store = mon_rocksdb::open(&settings.data, release::table_format(settings, cluster))?;
    // `monmaptool --create` enters a release and features of its own choice.
    if let Some(release) = cluster.and_then(Release::from_number)
        && monmap.min_mon_release != release.number()
    {
        println!("the monmap gets the cluster's release {release} instead of {}", monmap.min_mon_release);
        monmap.min_mon_release = release.number();
        let current = monmap_store::newest(&store)?.unwrap_or_default().persistent_features;
        monmap.persistent_features = current | (monmap.persistent_features & MonFeatures::all(release));
    }
    let (injected, transaction) = monmap_store::inject_transaction(&store, monmap)?;
    mon_daemon::offline::apply_change(&store, transaction)?;
    drop(store);
    println!("injected as monmap epoch {}, with {}", injected.epoch, injected.ranks.join(", "));
    warn_of_ceph_mon(settings)
}
