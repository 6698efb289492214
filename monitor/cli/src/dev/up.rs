//! Creating, starting and stopping a development cluster.

use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use mon_rocksdb::TableFormat;
use mon_store::KvStore;
use mon_types::addr::AddrVec;
use mon_types::crypto_key::CryptoKind;
use mon_types::entity::EntityName;
use mon_types::keyring::Keyring;
use mon_types::monmap::{CipherPolicy, MonInfo, MonMap};
use mon_types::release::Release;
use mon_types::time::UTime;

use crate::dev::cluster::{Cluster, Member};
use crate::dev::files::{self, file_error};
use crate::dev::process::{self, Signal};
use crate::dev::status::{all_in_quorum, wait};
use crate::dev::{Ciphers, UpArgs, health, installed};
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::startup::host;
use mon_daemon::startup::keyring_file;

const QUORUM_TIMEOUT: Duration = Duration::from_secs(60);
/// Below the ephemeral range (32768 to 60999), in which any outgoing connection can take the port of a stopped monitor.
const BASE_PORT: u16 = 13300;
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Creates what is missing, starts stopped members, and waits for the quorum.
pub(crate) fn up(arguments: &UpArgs) -> Result<(), Failed> {
    let folder = &arguments.at.dir;
    std::fs::create_dir_all(folder).map_err(|error| file_error("create", folder, &error))?;
    let found = Cluster::find(folder)?;
    let is_new = found.is_none();
    let cluster = match found {
        Some(cluster) => {
            if let Some(other) = arguments.base_port.filter(|port| *port != cluster.base_port) {
                let (folder, existing) = (folder.display(), cluster.base_port);
                let message = format!(
                    "the cluster in {folder} was created with --base-port {existing}, not {other}: delete it first with \
                     `mon dev down --delete --dir {folder}`, or choose another --dir"
                );
                return Err(Failed::new(Exit::Usage, message));
            }
            if cluster.members.len() != usize::from(arguments.mons) {
                eprintln!(
                    "starting the existing cluster of {} monitors unchanged; `mon dev add` and `mon dev remove` \
                     change it",
                    cluster.members.len()
                );
            }
            cluster
        }
        None => {
            require_empty_dir(folder)?;
            new_cluster(folder, arguments)?
        }
    };
    // Write `dev.json` first: it marks the directory as a development cluster.
    files::save(&cluster)?;
    files::create(&cluster)?;
    let monmap = initial_monmap(&cluster)?;
    for member in &cluster.members {
        create_data_dir(&cluster, member, &monmap)?;
    }
    start_stopped(&cluster)?;
    wait(&cluster, "waiting for the quorum", QUORUM_TIMEOUT, all_in_quorum)?;
    if is_new {
        health::mute_key_types(&cluster)?;
    }
    print_next_steps(&cluster);
    Ok(())
}

/// Rejects a non-empty directory. It may contain a ceph.conf and a keyring that are in use, and `mon dev down
/// --delete` would delete everything in it.
fn require_empty_dir(folder: &Path) -> Result<(), Failed> {
    let mut entries = std::fs::read_dir(folder).map_err(|error| file_error("read", folder, &error))?;
    if entries.next().is_none() {
        return Ok(());
    }
    let folder = folder.display();
    let message = format!(
        "{folder} is not empty and has no `mon dev` cluster: choose another --dir, which is created if it does not \
         exist, or empty it"
    );
    Err(Failed::new(Exit::Usage, message))
}

/// Stops all members, with SIGKILL for those that do not exit on SIGTERM.
pub(crate) fn down(cluster: &Cluster, delete: bool) -> Result<(), Failed> {
    for signal in [Signal::Term, Signal::Cont] {
        for member in &cluster.members {
            // The member may have exited already.
            let _ = process::signal(cluster, member, signal);
        }
    }
    for member in process::wait_for_exit(cluster, &cluster.members, STOP_TIMEOUT) {
        eprintln!("mon.{} did not exit in time: killing it", member.name);
        let _ = process::signal(cluster, member, Signal::Kill);
    }
    process::expect_exit(cluster, &cluster.members)?;
    if delete {
        for folder in [cluster.run_folder(), cluster.folder.clone()] {
            if folder.exists() {
                std::fs::remove_dir_all(&folder).map_err(|error| file_error("delete", &folder, &error))?;
            }
        }
        println!("stopped and deleted");
    } else {
        let folder = cluster.folder.display();
        println!("stopped; `mon dev up --dir {folder}` starts it again, `mon dev down --delete` deletes it");
    }
    Ok(())
}

/// Starts the members that are not running.
pub(crate) fn start_stopped(cluster: &Cluster) -> Result<(), Failed> {
    for member in &cluster.members {
        if process::running_pid(cluster, member).is_none() {
            start(cluster, member)?;
        }
    }
    Ok(())
}

/// Starts a member, if its ports are free.
pub(crate) fn start(cluster: &Cluster, member: &Member) -> Result<(), Failed> {
    for socket in [member.socket(), member.http()] {
        if let Err(error) = TcpListener::bind(socket) {
            let message = format!(
                "mon.{} cannot bind {socket}: {error}; free the port, or delete the cluster with `mon dev down --delete \
                 --dir {}` and recreate it with another --base-port",
                member.name,
                cluster.folder.display()
            );
            return Err(Failed::new(Exit::AddressInUse, message));
        }
    }
    process::start(cluster, member)?;
    eprintln!("started mon.{} at v2:{}", member.name, member.socket());
    Ok(())
}

/// Creates a member's data directory, unless it exists.
pub(crate) fn create_data_dir(cluster: &Cluster, member: &Member, monmap: &MonMap) -> Result<(), Failed> {
    let data = cluster.data(member);
    if data.join("made").exists() {
        return Ok(());
    }
    let keyring = keyring_file::read(&cluster.mon_keyring())?;
    let own = keyring.entities.get(&EntityName::mon()).cloned().unwrap_or_default();
    std::fs::create_dir_all(&data).map_err(|error| file_error("create", &data, &error))?;
    let own_keyring = data.join("keyring");
    keyring_file::write(&own_keyring, &Keyring::single(EntityName::mon(), own))
        .map_err(|error| file_error("write", &own_keyring, &error))?;
    host::write_creation_info(&data, cluster.release)
        .map_err(|error| file_error("write in", &data, &error))?;
    let store = mon_rocksdb::create(&data, TableFormat::for_release(cluster.release.number().0))?;
    store.apply(&[mon_core::mkfs::mkfs(monmap, &keyring)], true)?;
    drop(store);
    let made = data.join("made");
    std::fs::write(&made, "").map_err(|error| file_error("write", &made, &error))?;
    eprintln!("created mon.{} in {}", member.name, data.display());
    Ok(())
}

/// Builds the initial monmap, through which the members find each other.
pub(crate) fn initial_monmap(cluster: &Cluster) -> Result<MonMap, Failed> {
    let now = std::time::SystemTime::now().duration_since(std::time::SystemTime::UNIX_EPOCH);
    let now = UTime::from_duration(now.unwrap_or_default());
    let policy = if cluster.strict_ciphers { CipherPolicy::strict() } else { CipherPolicy::compatible() };
    let shows_ciphers = cluster.release == Release::Tentacle;
    let mut monmap = MonMap {
        fsid: cluster.fsid,
        created: now,
        changed: now,
        ciphers: shows_ciphers.then_some(policy),
        ..MonMap::default()
    };
    for member in cluster.members.iter().filter(|member| !member.learner) {
        let mut info = MonInfo::new(&member.name, AddrVec::msgr2(member.socket()));
        info.time_added = shows_ciphers.then_some(now);
        monmap.add(info).map_err(|error| Failed::new(Exit::Invariant, error))?;
    }
    monmap.rank_by_address();
    Ok(monmap)
}

fn new_cluster(folder: &Path, arguments: &UpArgs) -> Result<Cluster, Failed> {
    let folder = folder.canonicalize().map_err(|error| file_error("find", folder, &error))?;
    let strict = arguments.ciphers == Ciphers::Strict;
    // Only Tentacle has the key type that strict mode needs.
    let installed = || if strict { None } else { installed::release() };
    let release = arguments.release.or_else(installed).unwrap_or(Release::Tentacle);
    if strict && release != Release::Tentacle {
        let message =
            format!("{release} has no {} keys: strict needs --release tentacle", CryptoKind::Aes256k);
        return Err(Failed::new(Exit::Usage, message));
    }
    let mut cluster = Cluster::new(folder, release, strict, arguments.base_port.unwrap_or(BASE_PORT));
    for _ in 0..arguments.mons {
        let member = cluster.next_member();
        cluster.members.push(member);
    }
    Ok(cluster)
}

fn print_next_steps(cluster: &Cluster) {
    let folder = cluster.folder.display();
    let first = cluster.members.first();
    println!("\nThe cluster is up. Try:");
    println!("  ceph -c {folder}/ceph.conf -s");
    println!("  ceph -c {folder}/ceph.conf config-key set greeting hello");
    println!("  mon dev status --dir {folder}");
    if let Some(member) = first {
        println!("  mon dev kill --dir {folder} --mon {}", member.name);
        println!("  mon status --run-dir {folder}/run");
        println!("  curl {}", format_args!("http://{}/readyz?verbose", member.http()));
    }
    println!("  mon dev down --dir {folder}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_directory_records_creation_time_and_version() {
        let folder = tempfile::tempdir().unwrap();
        let mut cluster = Cluster::new(folder.path().into(), Release::Reef, false, 5000);
        let member = cluster.next_member();
        cluster.members.push(member.clone());
        files::create(&cluster).unwrap();
        create_data_dir(&cluster, &member, &initial_monmap(&cluster).unwrap()).unwrap();
        let entries: Vec<_> = host::read_creation_info(&cluster.data(&member)).collect();
        let [version, created] = entries.as_slice() else { panic!("{entries:?}") };
        assert_eq!(*version, ("ceph_version_when_created".to_owned(), host::version_text(Release::Reef)));
        assert_eq!(created.0, "created_at");
    }
}
