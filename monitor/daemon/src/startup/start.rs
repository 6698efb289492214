//! Startup preparation: opens the store and determines the addresses. All their problems are detected here, before
//! anything is written or a port is opened.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use mon_options::{Key, opt};
use mon_rocksdb::RocksStore;
use mon_store::KvStore;
use mon_types::addr::{AddrType, AddrVec, PORT_LEGACY, PORT_MSGR2};
use mon_types::crypto_key::CryptoKey;
use mon_types::id::Fsid;
use mon_types::kv::KvRead;
use mon_types::monmap::MonMap;
use mon_types::release::{Release, ReleaseNumber};

use crate::config::address;
use crate::config::{self, AddressSettings, Settings};
use crate::exit::{Exit, Failed};
use crate::http::generated_token;
use crate::offline::mkfs;
use crate::offline::monmap_store;
use crate::startup::check;
use crate::startup::keyring_file;
use crate::startup::own_address;
use crate::startup::release;

/// Everything needed to run the monitor.
#[derive(Debug)]
pub(crate) struct Prepared {
    /// The settings, with the release that matches the store.
    pub settings: Settings,
    pub fsid: Fsid,
    pub store: Arc<RocksStore>,
    /// This monitor's addresses, from the monmap if it is a member.
    pub addrs: AddrVec,
    /// The bind addresses for msgr2; at least one.
    pub bind: Vec<SocketAddr>,
    /// The bind addresses for msgr1.
    pub legacy: Vec<SocketAddr>,
    /// The key that all monitors share; may be empty without cephx.
    pub mon_key: CryptoKey,
    /// Other monitors to probe besides those in the monmap.
    pub seeds: Vec<AddrVec>,
    /// Warnings to log once logging has started.
    pub warnings: Vec<String>,
}

/// How long a monitor that is in the monmap waits for DNS. It uses `mon_host` only until it has the cluster's monmap.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The PID file, which is removed on drop.
#[derive(Debug)]
pub(crate) struct PidFile(PathBuf);

impl PidFile {
    /// Writes the file. Call this once the store is locked.
    pub(crate) fn write(path: &Path) -> Result<Self, Failed> {
        std::fs::write(path, Self::content()).map_err(|error| {
            let hint = "create its directory for this user, or correct pid_file";
            Failed::new(
                Exit::Configuration,
                format!("cannot write pid_file {}: {error}; {hint}", path.display()),
            )
        })?;
        Ok(Self(path.into()))
    }

    fn content() -> String {
        format!("{}\n", std::process::id())
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        // Another process may have written its own by now.
        if std::fs::read_to_string(&self.0).is_ok_and(|text| text == Self::content())
            && let Err(error) = std::fs::remove_file(&self.0)
        {
            tracing::warn!("cannot remove pid_file {}: {error}", self.0.display());
        }
    }
}

/// Runs mkfs if configured, then checks and opens the store.
pub(crate) fn prepare(settings: &Settings) -> Result<Prepared, Failed> {
    if settings.mkfs_if_empty {
        mkfs::mkfs(settings, None)?;
    }
    open(settings, address::resolve)
}

/// Checks and opens the store. `resolve` looks up host names.
pub(crate) fn open(settings: &Settings, resolve: fn(&str) -> Vec<IpAddr>) -> Result<Prepared, Failed> {
    let peeked = mon_rocksdb::peek(&settings.data)?;
    let fsid = check::check(&peeked, None, Release::Tentacle)?;
    let mut monmap = monmap_store::newest(&peeked)?.ok_or_else(|| {
        Failed::new(
            Exit::StoreDamaged,
            format!("the store holds no monmap; {}", mon_types::kv::DAMAGE_ADVICE),
        )
    })?;
    let cluster = release::of_cluster(&peeked, &settings.data)?;
    let mut notes = Vec::new();
    let settings = &without_contradictions(settings, &monmap, cluster, &mut notes)?;
    check::check(&peeked, settings.fsid, settings.release)?;
    let table_format = release::table_format(settings, cluster);
    let settings = &with_stored_options(&release::resolve(settings, cluster)?, &peeked)?;
    let mon_key = match keyring_file::mon_key(&settings.keyring, &settings.data) {
        Err(_) if !settings.auth.needs_keyring() => CryptoKey::default(),
        // As in `Monitor::preinit`. Ceph's recovery from the OSDs puts the key there.
        Err(failed) => mon_core::stored_mon_key(&peeked).ok_or(failed)?,
        Ok(key) => key,
    };
    // RocksDB locks the store again when it opens it.
    drop(peeked);
    let enabled = monmap.enable_msgr2();
    let (addrs, addresses) = own_addrs(settings, &monmap, resolve)?;
    let (bind, legacy) = bind_addresses(&addrs, &addresses)?;
    generated_token::require_at_takeover(&settings.data)?;
    let store = mon_rocksdb::open_with(&settings.data, table_format, settings.wal)?;
    notes.extend(settings.database_warnings().cloned().chain(addresses.warnings()));
    if settings.release.number().0 <= 17 && store.rewrite_xxh3_tables()? {
        notes.push("rewrote the store's SST files with checksums that Ceph 17 can read".into());
    }
    if legacy.is_empty() && addrs.legacy().is_some() {
        notes.push(
            "ms_bind_msgr1 is false: clients cannot use this monitor's v1 address in the monmap".into(),
        );
    }
    let leftovers = mon_core::restore::drop_leftovers(&store);
    if let Some(write) = leftovers.map_err(|halt| Failed::new(Exit::StoreDamaged, halt))? {
        store.apply(&[write], true)?;
        notes.push(
            "a quorum has served since this store was recovered: removed its pending fence and pause".into(),
        );
    }
    if !enabled.is_empty() {
        store.apply(&[monmap_store::replace_transaction(&store, monmap)?], true)?;
        notes.push(format!(
            "the monmap had mon.{} with msgr1 only: added msgr2 at port 3300, as `ceph mon enable-msgr2` does. A \
             ceph-mon among them is only reachable after that command was run on it",
            enabled.join(", mon.")
        ));
    }
    let AddressSettings { mon_host, named, .. } = &addresses;
    let seeds = mon_host.iter().chain(named.iter().map(|(_, addrs)| addrs));
    let seeds = seeds.filter(|seed| !shares_addr(seed, &addrs)).cloned().collect();
    Ok(Prepared {
        settings: settings.clone(),
        legacy,
        fsid,
        store: Arc::new(store),
        addrs,
        bind,
        mon_key,
        seeds,
        warnings: notes,
    })
}

/// Drops an `fsid` or a `mon_release` that contradicts the store, if ceph-mon would start with that value too.
fn without_contradictions(
    settings: &Settings,
    monmap: &MonMap,
    cluster: Option<ReleaseNumber>,
    notes: &mut Vec<String>,
) -> Result<Settings, Failed> {
    let mut options = settings.options.clone();
    let mut ignore = |key: Key<String>, why: String| {
        let bad = options.invalid(key, why);
        let is_ignored = options.ignore(key.name());
        notes.extend(is_ignored.then(|| format!("{bad}; it is ignored, as Ceph does")));
        is_ignored
    };
    if settings.fsid.is_some_and(|fsid| fsid != monmap.fsid) {
        ignore(opt::FSID, format!("the store belongs to cluster {}", monmap.fsid));
    }
    let wanted = settings.release.number();
    if let Some(cluster) = cluster.filter(|_| !settings.core.follows_release)
        && (wanted < monmap.min_mon_release || !cluster.can_upgrade_to(wanted))
        && ignore(opt::MON_RELEASE, format!("the cluster is at {cluster}"))
    {
        config::unset_release(&mut options);
    } else if let Some(cluster) =
        cluster.filter(|cluster| !settings.core.follows_release && wanted > *cluster)
    {
        notes.push(format!("this monitor presents {wanted}: once all do, they upgrade the cluster from {cluster} irreversibly"));
    }
    Ok(settings.reload(&options)?)
}

/// Adds the config database, so that it also applies to options that are only read at startup.
fn with_stored_options(settings: &Settings, store: &dyn KvRead) -> Result<Settings, Failed> {
    let mut options = settings.options.clone();
    options.load_stored(mon_core::stored_options(store, &settings.name, settings.release)?);
    Ok(settings.reload(&options)?)
}

/// Returns this monitor's addresses from the monmap, or else from the configuration or the host.
fn own_addrs(
    settings: &Settings,
    monmap: &MonMap,
    resolve: fn(&str) -> Vec<IpAddr>,
) -> Result<(AddrVec, AddressSettings), Failed> {
    if let Some(info) = monmap.mons.get(&settings.name).filter(|info| !info.addrs.is_blank()) {
        let resolve = address::resolve_within(RESOLVE_TIMEOUT, resolve);
        return Ok((info.addrs.clone(), AddressSettings::read(&settings.options, &resolve)));
    }
    let addresses = AddressSettings::read(&settings.options, &resolve);
    Ok((own_address::find(&settings.name, &addresses, monmap)?, addresses))
}

/// Returns the bind addresses for msgr2 and msgr1: all of `addrs`, or their first ports at `public_bind_addr`.
pub(crate) fn bind_addresses(
    addrs: &AddrVec,
    config: &AddressSettings,
) -> Result<(Vec<SocketAddr>, Vec<SocketAddr>), Failed> {
    let sockets = |kind| -> Vec<SocketAddr> {
        addrs.0.iter().filter(|addr| addr.kind == kind).filter_map(|addr| addr.socket).collect()
    };
    let (mut msgr2, mut legacy) = (sockets(AddrType::Msgr2), sockets(AddrType::Legacy));
    // A client with a bare IP in `mon_host` tries this port too, and learns there why it is refused.
    if legacy.is_empty() {
        let usual = msgr2.first().filter(|first| first.port() == PORT_MSGR2);
        legacy.extend(usual.map(|first| SocketAddr::new(first.ip(), PORT_LEGACY)));
    }
    legacy.retain(|_| config.bind_msgr1);
    if let Some(bind) = config.bind_addr {
        msgr2 = vec![bind];
        legacy = Vec::from_iter(legacy.first().map(|first| SocketAddr::new(bind.ip(), first.port())));
    }
    if msgr2.is_empty() {
        let message = format!(
            "{addrs} has no msgr2 address, which every monitor needs: inject a monmap that has one (`mon \
             extract-monmap`, `monmaptool --rm` and `--addv NAME [v2:IP:3300,v1:IP:6789]`, `mon inject-monmap`)"
        );
        return Err(Failed::new(Exit::Address, message));
    }
    Ok((msgr2, legacy))
}

fn shares_addr(left: &AddrVec, right: &AddrVec) -> bool {
    left.0.iter().any(|addr| right.0.contains(addr))
}

#[cfg(test)]
mod tests {
    use mon_types::monmap::MonInfo;

    use super::*;
    use mon_options::{MonName, Options, Source};

    fn addrs(given: &[(&str, &str)], monmap: &MonMap) -> Result<String, Exit> {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        for (option, value) in given {
            options.set(option, *value, Source::CommandLine);
        }
        let settings = Settings::from_options(&options, true).unwrap();
        own_addrs(&settings, monmap, |_| Vec::new())
            .map(|(addrs, _)| addrs.to_string())
            .map_err(|failed| failed.exit)
    }

    #[test]
    fn msgr1_bind_address() {
        let legacy = |addrs: &str, bind: &str| {
            let config =
                AddressSettings { bind_addr: bind.parse().ok(), bind_msgr1: true, ..Default::default() };
            bind_addresses(&addrs.parse().unwrap(), &config).unwrap().1.first().map(ToString::to_string)
        };
        assert_eq!(legacy("v2:10.0.0.1:3300", "10.0.0.1:3300").as_deref(), Some("10.0.0.1:6789"));
        assert_eq!(legacy("v2:10.0.0.1:3300", "0.0.0.0:3300").as_deref(), Some("0.0.0.0:6789"));
        assert_eq!(legacy("v2:10.0.0.1:40300", "10.0.0.1:40300"), None);
        let both = "[v2:10.0.0.1:40300,v1:10.0.0.1:40301]";
        assert_eq!(legacy(both, "10.0.0.1:40300").as_deref(), Some("10.0.0.1:40301"));
    }

    #[test]
    fn monmap_address_takes_precedence_over_the_settings() {
        let mut monmap = MonMap::default();
        let public = ("public_addr", "10.0.0.9");
        assert_eq!(addrs(&[], &monmap), Err(Exit::Address));
        assert_eq!(addrs(&[public], &monmap), Ok("[v2:10.0.0.9:3300/0,v1:10.0.0.9:6789/0]".into()));
        monmap.add(MonInfo::new("a", AddrVec::msgr2("10.0.0.1:3300".parse().unwrap()))).unwrap();
        assert_eq!(addrs(&[public], &monmap), Ok("v2:10.0.0.1:3300/0".into()));
        let invalid = [("mon_host", "mon-a.lab.test"), ("public_addr", "x:y"), ("public_network", "eth0")];
        assert_eq!(addrs(&invalid, &monmap), Ok("v2:10.0.0.1:3300/0".into()));
    }

    #[test]
    fn every_address_is_bound() {
        let addrs =
            "[v2:10.0.0.1:3300,v1:10.0.0.1:6789,v2:[fd00::1]:3300,v1:[fd00::1]:6789]".parse().unwrap();
        let bound =
            bind_addresses(&addrs, &AddressSettings { bind_msgr1: true, ..Default::default() }).unwrap();
        assert_eq!(
            format!("{bound:?}"),
            "([10.0.0.1:3300, [fd00::1]:3300], [10.0.0.1:6789, [fd00::1]:6789])"
        );
    }
}
