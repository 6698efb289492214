//! Creation of a data directory: the initial monmap, the keys and the store.
//!
//! mkfs is idempotent: existing data is kept, and a directory that an earlier attempt left incomplete is completed.

use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::SystemTime;

use mon_client::dns;
use mon_options::{Source, opt};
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

use crate::config::{AddressSettings, Settings, address};
use crate::exit::{Exit, Failed};
use crate::http::generated_token;
use crate::offline::monmap_store;
use crate::startup::check;
use crate::startup::host;
use crate::startup::keyring_file;
use crate::startup::own_address;
use crate::startup::release;
use crate::startup::replaced;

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
    if let Some(bad) = &settings.invalid_identity {
        return Err(bad.clone().into());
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
    if replaced::is_detected() {
        generated_token::require(data).map_err(io)?;
    }
    host::write_creation_info(data, settings.release).map_err(io)?;
    let store = mon_rocksdb::create(data, release::table_format(settings, release::of_monmap(&monmap)))?;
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
    let fsid = check::check(&store, settings.fsid, Release::Tentacle).map_err(Failed::from);
    fsid.map(Some).map_err(|Failed { exit, message }| {
        Failed::new(exit, format!("'{}' already exists: {message}", settings.data.display()))
    })
}

fn read_monmap(path: &Path) -> Result<MonMap, Failed> {
    let failed = |why: String| Failed::new(Exit::Configuration, format!("monmap {}: {why}", path.display()));
    let bytes = std::fs::File::open(path)
        .and_then(mon_types::input::read)
        .map_err(|error| failed(error.to_string()))?;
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
    let addresses = find_monitors(settings, dns::srv_monitors, dns::resolve)?;
    for (name, addrs) in initial_members(settings, &addresses) {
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

/// Returns the configured addresses, with the monitors of DNS SRV if there are no others. It fails rather than miss a
/// monitor, because this one would then form a second cluster with the same fsid.
fn find_monitors(
    settings: &Settings,
    srv_monitors: impl Fn(&str) -> Result<Vec<String>, String>,
    resolve_all: impl Fn(&str) -> Vec<IpAddr>,
) -> Result<AddressSettings, Failed> {
    let mut found = AddressSettings::read(&settings.options, &|host| address::distinct(resolve_all(host)));
    if let Some(bad) = found.invalid_own.iter().chain(&found.invalid_peers).next() {
        return Err(bad.clone().into());
    }
    // The operator creates a cluster with an empty list in YAML.
    let is_listed = matches!(settings.options.source(opt::MON_HOST), Some(Source::Yaml(_)));
    if !is_listed && found.mon_host.is_empty() && found.named.is_empty() && found.msgr1_only.is_empty() {
        let own = own_address::configured(&settings.name, &found).unwrap_or_default();
        let own = own.and_then(|addrs| addrs.msgr2_socket()).map(|socket| socket.ip());
        let resolve = |host: &str| {
            let mut ips = resolve_all(host);
            ips.sort_by_key(|ip| ip.is_ipv6() != own.is_some_and(|own| own.is_ipv6()));
            address::distinct(ips)
        };
        let failure = match srv_monitors(&settings.options.get(opt::MON_DNS_SRV_NAME)) {
            Ok(listed) => {
                found.add_hosts(&listed.join(","), &resolve).first().map(|bad| format!("DNS SRV: {bad}"))
            }
            // No monitor of another host could reach this one.
            Err(_) if own.is_some_and(|ip| ip.is_loopback()) => None,
            Err(why) => Some(why),
        };
        if let Some(why) = failure {
            let remedy = "give mon_host or a monmap; for the first monitor of a new cluster, mon_host is its own address";
            return Err(Failed::new(Exit::Address, format!("{why}; {remedy}")));
        }
    }
    // A v1 address may belong to a monitor whose v2 address is listed too.
    let is_listed = |v1: &AddrVec| {
        found.mon_host.iter().chain(found.named.iter().map(|(_, addrs)| addrs)).any(|v2| has_same_ip(v1, v2))
    };
    if let Some(addrs) = found.msgr1_only.iter().find(|addrs| !is_listed(addrs)) {
        let message =
            format!("the monitor at {addrs} has no msgr2 address: give that in mon_host, or pass a monmap");
        return Err(Failed::new(Exit::Configuration, message));
    }
    Ok(found)
}

fn has_same_ip(left: &AddrVec, right: &AddrVec) -> bool {
    let ip = |addrs: &AddrVec| Some(addrs.0.first()?.socket?.ip());
    ip(left) == ip(right)
}

fn initial_members(settings: &Settings, addresses: &AddressSettings) -> Vec<(String, AddrVec)> {
    let Settings { name: own_name, mon_initial_members: names, .. } = settings;
    let AddressSettings { mon_host, named, .. } = addresses;
    // If the own address cannot be determined, startup reports it. The other members may still be known.
    let own = own_address::configured(own_name, addresses).unwrap_or_default();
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
    use mon_options::{MonName, Options};

    fn members(name: &str, given: &[(&str, &str)]) -> Vec<String> {
        with_srv(name, given, &Ok(Vec::new())).unwrap()
    }

    fn with_srv(
        name: &str,
        given: &[(&str, &str)],
        srv: &Result<Vec<String>, String>,
    ) -> Result<Vec<String>, Exit> {
        let mut options = Options::new(MonName { id: name.into(), cluster: "ceph".into() });
        for (option, value) in given {
            options.set(option, *value, Source::CommandLine);
        }
        let settings = Settings::from_options(&options, true).unwrap();
        let ips = ["fd00::1", "10.0.0.1"].map(|ip| ip.parse().unwrap());
        let resolve = |host: &str| if host == "a.lab.test" { ips.to_vec() } else { Vec::new() };
        let addresses = find_monitors(&settings, |_| srv.clone(), resolve).map_err(|failed| failed.exit)?;
        Ok(initial_members(&settings, &addresses)
            .into_iter()
            .map(|(name, addrs)| format!("{name} {addrs}"))
            .collect())
    }

    #[test]
    fn a_new_monitor_is_alone_only_if_no_other_can_have_been_missed() {
        let own = ("public_addr", "10.0.0.2");
        let records = |list: &str| Ok(list.split(' ').map(str::to_owned).collect());
        let found = with_srv("b", &[own], &records("a.lab.test:3300 a.lab.test:6789"));
        assert_eq!(found.unwrap(), ["noname-a [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]"]);
        let found = with_srv("b", &[("public_addr", "fd00::2")], &records("a.lab.test:3300"));
        assert_eq!(found.unwrap(), ["noname-a v2:[fd00::1]:3300/0"]);
        assert_eq!(with_srv("b", &[own], &records("gone.lab.test:3300")), Err(Exit::Address));
        let outage = Err("timeout".to_owned());
        assert_eq!(with_srv("b", &[own], &outage), Err(Exit::Address));
        assert_eq!(with_srv("b", &[own, ("mon_host", "10.0.0.2")], &outage).unwrap().len(), 1);
        assert_eq!(with_srv("b", &[("public_addr", "127.0.0.1")], &outage).unwrap().len(), 1);
        for hosts in ["10.0.0.2,gone.lab.test", "10.0.0.2,v1:10.0.0.1:6790", "v1:10.0.0.1:6790"] {
            assert_eq!(
                with_srv("b", &[own, ("mon_host", hosts)], &outage),
                Err(Exit::Configuration),
                "{hosts}"
            );
        }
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
