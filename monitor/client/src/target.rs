//! Connection settings: monitor addresses, credentials and timeouts.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::id::Fsid;
use mon_types::keyring::{BadKeyring, Keyring};
use mon_wire::auth::Mode;
use zeroize::Zeroizing;

use crate::ceph_conf::{BadConf, CephConf};
use crate::conf::Conf;

/// The cluster to connect to, with the credentials and timeouts to use.
#[derive(Debug, Clone)]
pub struct Target {
    /// The initial monitor addresses. More are learned from the monmap.
    pub monitors: Vec<SocketAddr>,
    /// The expected fsid. `None` accepts any cluster.
    pub fsid: Option<Fsid>,
    /// The entity name to authenticate as.
    pub entity: EntityName,
    /// The entity's cephx key. With an empty one, the client logs in to a cluster without cephx.
    pub key: CryptoKey,
    /// The connection modes to offer, in order of preference.
    pub modes: Vec<Mode>,
    /// The monitor to try first, as an index into `monitors`. `None` picks one at random.
    pub first: Option<usize>,
    /// The timeout for connecting and authenticating to one monitor, after which the next is tried.
    pub connect_timeout: Duration,
    /// The idle time after which a keepalive is sent, and the idle time after which the connection is closed.
    pub keepalive: (Duration, Duration),
    /// Whether unanswered requests are resent to the next monitor with the same tid, as Ceph's clients do. A quorum
    /// of moncluster monitors recognizes the tid and executes the request once. With a ceph-mon in the quorum, a
    /// write may be executed twice, and one of the two may come late. If false, the caller gets
    /// [`crate::ClientError::Lost`] and decides.
    pub resend: bool,
    /// The timeout for [`crate::Client::open`] to find a first monitor.
    pub open_timeout: Duration,
}

/// An error from building a target from configuration files.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// A file cannot be read.
    #[error("cannot read {path}: {error}; name another file, or let this user read it")]
    Read {
        /// The file.
        path: PathBuf,
        /// The OS error.
        error: std::io::Error,
    },
    /// The configuration file is invalid or unreadable.
    #[error(transparent)]
    Conf(#[from] BadConf),
    /// The keyring is invalid.
    #[error("{path}: {error}")]
    Keyring {
        /// The keyring file.
        path: PathBuf,
        /// The parse error.
        error: BadKeyring,
    },
    /// The configuration names no monitors.
    #[error("{0}: no mon_host, and no DNS SRV record; add mon_host = ADDRESS,...")]
    NoMonitors(PathBuf),
    /// The monitors that the configuration names cannot be found or used.
    #[error("{path}: {why}")]
    Monitors {
        /// The configuration file.
        path: PathBuf,
        /// The cause, with a remedy.
        why: String,
    },
    /// No keyring has a key for the entity.
    #[error("no key for {entity} in {paths}; name a keyring that has one")]
    NoKey {
        /// The key's owner.
        entity: EntityName,
        /// The keyring files that were searched.
        paths: String,
    },
}

impl Target {
    /// Creates a target with the default timeouts. It prefers secure mode, as Ceph's clients do.
    #[must_use]
    pub fn new(monitors: Vec<SocketAddr>, entity: EntityName, key: CryptoKey) -> Self {
        Self {
            monitors,
            fsid: None,
            entity,
            key,
            modes: vec![Mode::Secure, Mode::Crc],
            first: None,
            connect_timeout: Duration::from_secs(2),
            keepalive: (Duration::from_secs(1), Duration::from_secs(3)),
            resend: true,
            open_timeout: Duration::from_secs(30),
        }
    }

    /// Reads a `ceph.conf` and the keyring that it, or the caller, names.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid, or if the monitors or the key are missing.
    pub fn from_conf(path: &Path, entity: EntityName, keyring: Option<&Path>) -> Result<Self, TargetError> {
        let mut conf = Conf::for_entity(&CephConf::read(path)?, &entity);
        let monitors =
            conf.monitors(&entity).map_err(|why| TargetError::Monitors { path: path.into(), why })?;
        if monitors.is_empty() {
            return Err(TargetError::NoMonitors(path.to_owned()));
        }
        let as_ceph = find_key(&conf, path, &entity, keyring);
        if let Some(cluster) = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".conf")) {
            conf.cluster = cluster.into();
        }
        // A renamed copy of ceph.conf still finds the keyrings of the cluster `ceph`.
        let key = find_key(&conf, path, &entity, keyring).or_else(|error| as_ceph.map_err(|_| error))?;
        let invalid = |fsid: &str| BadConf::Unreadable {
            path: path.into(),
            why: format!("fsid '{fsid}' is not a UUID"),
        };
        let fsid = conf
            .value("fsid", &entity)
            .filter(|fsid| !fsid.is_empty())
            .map(|fsid| fsid.parse().map_err(|_| invalid(&fsid)))
            .transpose()?;
        Ok(Self { fsid, ..Self::new(monitors, entity, key) })
    }
}

/// Finds the key in `keyring`, or else as configured. Without cephx it is empty. Relative paths start at the configuration's
/// folder.
fn find_key(
    conf: &Conf,
    conf_path: &Path,
    entity: &EntityName,
    keyring: Option<&Path>,
) -> Result<CryptoKey, TargetError> {
    let set = |name| conf.value(name, entity).filter(|value| !value.is_empty());
    // Without the client's option, Ceph's clients take the method that the monitors require.
    let methods =
        ["auth_supported", "auth_client_required", "auth_service_required"].into_iter().find_map(set);
    if methods.is_some_and(|methods| methods == "none") {
        return Ok(CryptoKey::default());
    }
    let inline = set("key").map(|key| Ok(key.into())).or_else(|| Some(read(set("keyfile")?.as_ref())));
    if let Some(text) = inline.filter(|_| keyring.is_none()) {
        let why = format!("the key or keyfile of {entity} is invalid");
        return Ok(text?.trim().parse().map_err(|_| BadConf::Unreadable { path: conf_path.into(), why })?);
    }
    let paths: Vec<PathBuf> = match (keyring, conf.value("keyring", entity)) {
        (Some(path), _) => vec![path.to_owned()],
        (None, Some(listed)) => {
            let folder = conf_path.parent().unwrap_or_else(|| Path::new(""));
            listed.split([',', ' ']).filter(|path| !path.is_empty()).map(|path| folder.join(path)).collect()
        }
        (None, None) => [
            format!("{}.{entity}.keyring", conf.cluster),
            format!("{}.keyring", conf.cluster),
            "keyring".into(),
        ]
        .iter()
        .map(|name| Path::new("/etc/ceph").join(name))
        .collect(),
    };
    for path in paths.iter().filter(|path| keyring.is_some() || path.exists()) {
        let text = read(path)?;
        let ring: Keyring =
            text.parse().map_err(|error| TargetError::Keyring { path: path.clone(), error })?;
        if let Some(key) = ring.key_of(entity) {
            return Ok(key.clone());
        }
    }
    let paths = paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ");
    Err(TargetError::NoKey { entity: entity.clone(), paths })
}

fn read(path: &Path) -> Result<Zeroizing<String>, TargetError> {
    let text = std::fs::File::open(path).and_then(mon_types::input::read_text);
    text.map_err(|error| TargetError::Read { path: path.to_owned(), error })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_is_found_as_librados_finds_it() {
        const KEY: &str = "AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==";
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            std::fs::write(folder.path().join(name), text).unwrap();
            folder.path().join(name)
        };
        write("backup.keyring", &format!("[client.admin]\nkey = {KEY}\n"));
        let key = |line: &str| {
            let conf = write("backup.conf", &format!("[global]\nmon_host = 127.0.0.1\n{line}\n"));
            Target::from_conf(&conf, "client.admin".parse().unwrap(), None).map(|target| target.key)
        };
        let file = write("secret", &format!("{KEY}\n"));
        for line in
            [&format!("key = {KEY}"), &format!("keyfile = {}", file.display()), "keyring = $cluster.keyring"]
        {
            assert!(!key(line).unwrap().is_empty(), "{line}");
        }
        assert!(key("auth client required = none").unwrap().is_empty());
        assert!(key("auth service required = none").unwrap().is_empty());
        let insisting = format!("auth service required = none\nauth client required = cephx\nkey = {KEY}");
        assert!(!key(&insisting).unwrap().is_empty());
        assert!(!key("key = hunter2").unwrap_err().to_string().contains("hunter2"));
    }

    #[test]
    fn invalid_fsid_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let (conf, keyring) = (folder.path().join("ceph.conf"), folder.path().join("keyring"));
        std::fs::write(&conf, "[global]\nfsid = 1234\nmon_host = 127.0.0.1\n").unwrap();
        std::fs::write(&keyring, "[client.admin]\nkey = AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==\n").unwrap();
        let error = Target::from_conf(&conf, "client.admin".parse().unwrap(), Some(&keyring)).unwrap_err();
        assert!(error.to_string().ends_with("fsid '1234' is not a UUID"), "{error}");
    }
}
