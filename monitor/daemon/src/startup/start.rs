//! Startup preparation: opens the store and determines the addresses. All their problems are detected here, before
//! anything is written or a port is opened.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use mon_rocksdb::RocksStore;
use mon_store::KvStore;
use mon_types::addr::{AddrType, AddrVec, PORT_LEGACY, PORT_MSGR2};
use mon_types::crypto_key::CryptoKey;
use mon_types::id::Fsid;
use mon_types::kv::KvRead;
use mon_types::monmap::MonMap;

use crate::config::{AddressSettings, Settings};
use crate::offline::mkfs;
use crate::offline::monmap_store;
use crate::startup::check;
use crate::startup::exit::{Exit, Failed};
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
    /// The bind address for msgr2.
    pub bind: SocketAddr,
    /// The bind address for msgr1.
    pub legacy: Option<SocketAddr>,
    /// The key that all monitors share; may be empty without cephx.
    pub mon_key: CryptoKey,
    /// Other monitors to probe besides those in the monmap.
    pub seeds: Vec<AddrVec>,
    /// Warnings to log once logging has started.
    pub warnings: Vec<String>,
}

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
    let peeked = mon_rocksdb::peek(&settings.data)?;
    let fsid = check::check(&peeked, settings.fsid, settings.release)?;
    let mut monmap = monmap_store::newest(&peeked)?.ok_or_else(|| {
        Failed::new(Exit::StoreDamaged, "the store holds no monmap; run mkfs on an empty directory")
    })?;
    let table_format = release::table_format(settings, &monmap);
    let settings = &with_stored_options(&release::resolve(settings, &monmap)?, &peeked)?;
    // RocksDB locks the store again when it opens it.
    drop(peeked);
    let enabled = monmap.enable_msgr2();
    let addrs = own_addrs(settings, &monmap)?;
    let bind = match settings.addresses.bind_addr {
        // Without a bind address, listen on the public one.
        Some(bind) => bind,
        None => listening_socket(&addrs)?,
    };
    let mon_key = match keyring_file::mon_key(&settings.keyring, &settings.data) {
        Err(_) if !settings.auth.needs_keyring() => CryptoKey::default(),
        key => key?,
    };
    let store = mon_rocksdb::open_with(&settings.data, table_format, settings.wal)?;
    let mut notes: Vec<String> = settings.database_warnings().cloned().collect();
    if !enabled.is_empty() {
        store.apply(&[monmap_store::replace_transaction(&store, monmap)?], true)?;
        notes.push(format!(
            "the monmap had mon.{} with msgr1 only: added msgr2 at port 3300, as `ceph mon enable-msgr2` does. A \
             ceph-mon among them is only reachable after that command was run on it",
            enabled.join(", mon.")
        ));
    }
    let AddressSettings { mon_host, named, .. } = &settings.addresses;
    let seeds = mon_host.iter().chain(named.iter().map(|(_, addrs)| addrs));
    let seeds = seeds.filter(|seed| !shares_addr(seed, &addrs)).cloned().collect();
    let legacy = legacy_socket(&addrs, bind).filter(|_| settings.addresses.bind_msgr1);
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

/// Adds the config database, so that it also applies to options that are only read at startup.
fn with_stored_options(settings: &Settings, store: &dyn KvRead) -> Result<Settings, Failed> {
    let mut options = settings.options.clone();
    options.load_stored(mon_core::stored_options(store, &settings.name, settings.release)?);
    Ok(settings.reload(&options)?)
}

/// Returns this monitor's addresses from the monmap, or else from the configuration or the host.
fn own_addrs(settings: &Settings, monmap: &MonMap) -> Result<AddrVec, Failed> {
    match monmap.mons.get(&settings.name).filter(|info| !info.addrs.is_blank()) {
        Some(info) => Ok(info.addrs.clone()),
        None => own_address::find(settings),
    }
}

fn listening_socket(addrs: &AddrVec) -> Result<SocketAddr, Failed> {
    addrs.msgr2_socket().ok_or_else(|| {
        let message = format!(
            "{addrs} has no msgr2 address, which every monitor needs: inject a monmap that has one (`mon \
             extract-monmap`, `monmaptool --rm` and `--addv NAME [v2:IP:3300,v1:IP:6789]`, `mon inject-monmap`)"
        );
        Failed::new(Exit::Address, message)
    })
}

/// Returns the msgr1 bind address: the port in the monmap, or else the default port if msgr2 uses its default too.
fn legacy_socket(addrs: &AddrVec, bind: SocketAddr) -> Option<SocketAddr> {
    let port =
        |kind| addrs.0.iter().find(|addr| addr.kind == kind).and_then(|addr| addr.socket).map(|it| it.port());
    let usual = port(AddrType::Msgr2).filter(|port| *port == PORT_MSGR2).map(|_| PORT_LEGACY);
    port(AddrType::Legacy).or(usual).map(|port| (bind.ip(), port).into())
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
        own_addrs(&settings, monmap).map(|addrs| addrs.to_string()).map_err(|failed| failed.exit)
    }

    #[test]
    fn msgr1_bind_address() {
        let legacy = |addrs: &str, bind: &str| {
            legacy_socket(&addrs.parse().unwrap(), bind.parse().unwrap()).map(|socket| socket.to_string())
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
    }
}
