//! Creation of a data directory: the initial monmap, the keys and the store.
//!
//! mkfs is idempotent: existing data is kept, and a directory that an earlier attempt left incomplete is completed.

use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::SystemTime;

use mon_options::opt;
use mon_store::KvStore;
use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::encode::Decode;
use mon_types::entity::EntityName;
use mon_types::id::Fsid;
use mon_types::keyring::Keyring;
use mon_types::kv::KvRead;
use mon_types::monmap::{ElectionStrategy, MonInfo, MonMap};
use mon_types::release::Release;
use mon_types::time::UTime;

use crate::config::{AddressSettings, Settings};
use crate::offline::monmap_store;
use crate::startup::check;
use crate::startup::exit::{Exit, Failed};
use crate::startup::host;
use crate::startup::keyring_file;
use crate::startup::own_address;
use crate::startup::release;

/// The result of mkfs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MkfsOutcome {
    Created(Fsid),
    /// A monitor of the same cluster already exists.
    AlreadyExists(Fsid),
}

/// Creates the configured data directory.
pub fn mkfs(settings: &Settings, monmap: Option<&Path>) -> Result<MkfsOutcome, Failed> {
    let data = &settings.data;
    if let Some(found) = existing_fsid(settings)? {
        return Ok(MkfsOutcome::AlreadyExists(found));
    }
    let monmap = match monmap {
        Some(path) => with_own_fsid(read_monmap(path)?, settings)?,
        None => initial_monmap(settings)?,
    };
    let keyring = keyring_file::for_mkfs(settings)?;

    let io = |error: std::io::Error| {
        let exit = match error.kind() {
            ErrorKind::StorageFull => Exit::NoSpace,
            _ => Exit::ReadOnly,
        };
        Failed::new(
            exit,
            format!(
                "cannot create {}: {error}; check owner, mode and mount of its parent (mkfs does not create it, because it may \
                 be a disk that is not mounted), or correct mon_data",
                data.display()
            ),
        )
    };
    match DirBuilder::new().mode(0o755).create(data) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists || !data.is_dir() => return Err(io(error)),
        Ok(()) | Err(_) => {}
    }
    if let Some(mon) = keyring.entities.get(&EntityName::mon()) {
        let own = Keyring::single(EntityName::mon(), mon.clone());
        keyring_file::write(&data.join("keyring"), &own).map_err(io)?;
    }
    host::write_creation_info(data, settings.release).map_err(io)?;
    let store = mon_rocksdb::create(data, release::table_format(settings, &monmap))?;
    store.apply(&[mon_core::mkfs::mkfs(&monmap, &keyring)], true)?;
    Ok(MkfsOutcome::Created(monmap.fsid))
}

/// Returns the fsid of an existing monitor. Fails if it differs from the configured one.
fn existing_fsid(settings: &Settings) -> Result<Option<Fsid>, Failed> {
    if !mon_rocksdb::store_exists(&settings.data) {
        return Ok(None);
    }
    let store = match mon_rocksdb::peek(&settings.data) {
        Err(mon_rocksdb::OpenError::Missing(_)) => return Ok(None),
        opened => opened?,
    };
    // An interrupted attempt leaves an empty store.
    if store.read("monitor", "magic")?.is_none() {
        return Ok(None);
    }
    let fsid = check::check(&store, settings.fsid, settings.release).map_err(Failed::from);
    fsid.map(Some).map_err(|Failed { exit, message }| {
        Failed::new(exit, format!("'{}' already exists: {message}", settings.data.display()))
    })
}

fn read_monmap(path: &Path) -> Result<MonMap, Failed> {
    let failed = |why: String| Failed::new(Exit::Configuration, format!("monmap {}: {why}", path.display()));
    let bytes = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
    let mut monmap =
        MonMap::from_bytes(&bytes).map_err(|error| failed(format!("{error}; is the file truncated?")))?;
    monmap.enable_msgr2();
    match monmap_store::without_msgr2(&monmap) {
        None => Ok(monmap),
        Some(info) => {
            let (name, path) = (&info.name, path.display());
            let ip = info.addrs.0.iter().find_map(|addr| addr.socket).map_or_else(
                || "IP".into(),
                |socket| {
                    if socket.is_ipv6() { format!("[{}]", socket.ip()) } else { socket.ip().to_string() }
                },
            );
            Err(failed(format!(
                "mon.{name} is at {}, but monitors need a msgr2 address to reach each other: \
                 `monmaptool --rm {name} {path}`, then `monmaptool --addv {name} [v2:{ip}:3300,v1:{ip}:6789] {path}`",
                info.addrs
            )))
        }
    }
}

fn with_own_fsid(mut monmap: MonMap, settings: &Settings) -> Result<MonMap, Failed> {
    match settings.fsid {
        Some(fsid) => monmap.fsid = fsid,
        None if monmap.fsid == Fsid::default() => return Err(no_fsid()),
        None => {}
    }
    Ok(monmap)
}

fn no_fsid() -> Failed {
    Failed::new(Exit::Configuration, "missing fsid: set it (`uuidgen` generates a new one), or pass a monmap")
}

/// Builds the initial monmap from the settings. Each address in `mon_host` gets a placeholder name until its
/// monitor reports its own. This monitor gets its real name, and each unknown initial member gets a blank address.
///
/// A monitor that is not an initial member, or that only knows other monitors' addresses, is left out. It will
/// request to join.
fn initial_monmap(settings: &Settings) -> Result<MonMap, Failed> {
    let fsid = settings.fsid.ok_or_else(no_fsid)?;
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let now = UTime::from_duration(now);
    let shows_ciphers = settings.release == Release::Tentacle;
    let mut monmap = MonMap {
        fsid,
        created: now,
        changed: now,
        strategy: ElectionStrategy::from_number(
            settings.options.integer(opt::MON_ELECTION_DEFAULT_STRATEGY)?,
        )
        .unwrap_or_default(),
        ciphers: shows_ciphers.then(|| settings.ciphers.clone()),
        ..MonMap::default()
    };
    for (name, addrs) in initial_members(settings) {
        let mut info = MonInfo::new(name, addrs);
        info.time_added = shows_ciphers.then_some(now);
        monmap.add(info).map_err(|error| Failed::new(Exit::Configuration, format!("mon_host: {error}")))?;
    }
    if monmap.size() == 0 {
        let message =
            "no monitor addresses: give mon_host or a monmap, or at least public_addr or public_network";
        return Err(Failed::new(Exit::Configuration, message));
    }
    monmap.rank_by_address();
    Ok(monmap)
}

fn initial_members(settings: &Settings) -> Vec<(String, AddrVec)> {
    let Settings { name: own_name, mon_initial_members: names, .. } = settings;
    let AddressSettings { mon_host, named, .. } = &settings.addresses;
    // If the own address cannot be determined, startup reports it. The other members may still be known.
    let own = own_address::configured(settings).unwrap_or_default();
    let own = own.as_ref();
    let is_own = |addrs: &AddrVec| own.is_some_and(|own| own.0.iter().any(|addr| addrs.0.contains(addr)));
    let mut members: Vec<(String, AddrVec)> = mon_host
        .iter()
        .enumerate()
        .map(|(index, addrs)| {
            let name =
                if is_own(addrs) { own_name.clone() } else { format!("noname-{}", letter_name(index)) };
            (name, addrs.clone())
        })
        .chain(named.iter().cloned())
        .collect();
    let alone = members.is_empty() && names.is_empty();
    if let Some(own) = own
        && (alone || members.len() < names.len() && names.contains(own_name))
        && !members.iter().any(|(_, addrs)| is_own(addrs))
    {
        members.push((own_name.clone(), own.clone()));
    }
    for (index, name) in names.iter().enumerate() {
        if members.len() < names.len() && members.iter().all(|(member, _)| member != name) {
            members.push((name.clone(), blank_addrs(index)));
        }
    }
    members
}

/// Returns a unique, unusable address for a member whose address is unknown.
fn blank_addrs(index: usize) -> AddrVec {
    let socket = std::net::SocketAddr::from(([0, 0, 0, 0], 0));
    AddrVec([EntityAddr { kind: AddrType::Msgr2, nonce: index as u32 + 1, socket: Some(socket) }].into())
}

/// Returns the name for an index: `a` to `z`, then `aa`.
pub fn letter_name(index: usize) -> String {
    let last = char::from(b'a' + (index % 26) as u8);
    if index < 26 { last.into() } else { letter_name(index / 26 - 1) + &last.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mon_options::{MonName, Options, Source};

    fn members(name: &str, given: &[(&str, &str)]) -> Vec<String> {
        let mut options = Options::new(MonName { id: name.into(), cluster: "ceph".into() });
        for (option, value) in given {
            options.set(option, *value, Source::CommandLine);
        }
        let settings = Settings::from_options(&options, true).unwrap();
        initial_members(&settings).into_iter().map(|(name, addrs)| format!("{name} {addrs}")).collect()
    }

    #[test]
    fn initial_monmap_members() {
        let hosts = ("mon_host", "10.0.0.1,10.0.0.2");
        let (a, b) = ("[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]", "[v2:10.0.0.2:3300/0,v1:10.0.0.2:6789/0]");
        let given = [hosts, ("mon_initial_members", "a,b"), ("public_addr", "10.0.0.1")];
        assert_eq!(members("a", &given), [format!("a {a}"), format!("noname-b {b}")]);
        let given = [("mon_host", "10.0.0.2"), given[1], given[2]];
        assert_eq!(members("a", &given), [format!("noname-a {b}"), format!("a {a}")]);
        let given = [("mon_initial_members", "a,b"), ("public_addr", "10.0.0.1")];
        assert_eq!(members("a", &given), [format!("a {a}"), "b v2:0.0.0.0:0/2".to_owned()]);
        assert_eq!(members("a", &[("public_addr", "10.0.0.1")]), [format!("a {a}")]);
        // This address is the monitor's own once it is bound, but is not recognized as such yet.
        let given =
            [("mon_host", "v2:10.0.0.1:4300"), ("mon_initial_members", "a"), ("public_addr", "10.0.0.1")];
        assert_eq!(members("a", &given), ["noname-a v2:10.0.0.1:4300/0"]);
        // Joining an existing cluster.
        let others = [format!("noname-a {a}"), format!("noname-b {b}")];
        assert_eq!(members("c", &[hosts, ("public_addr", "10.0.0.3")]), others);
        let given = [hosts, ("mon_initial_members", "a,b"), ("public_addr", "10.0.0.3")];
        assert_eq!(members("c", &given), others);
        assert_eq!(members("c", &[]), Vec::<String>::new());
        let given =
            [("public_network", "127.0.0.0/8"), ("mon_host", "127.0.0.1"), ("mon_initial_members", "a")];
        assert_eq!(members("a", &given), ["a [v2:127.0.0.1:3300/0,v1:127.0.0.1:6789/0]"]);
    }

    #[test]
    fn placeholder_names() {
        assert_eq!([0, 25, 26, 27, 702].map(letter_name), ["a", "z", "aa", "ab", "aaa"]);
    }
}
