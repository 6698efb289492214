//! A model of `mon backup` and `mon restore`, which run in pods of their own.

use serde_json::{Value, json};

use crate::kind::{PODS, PVCS, SECRETS};
use crate::object::{Key, array, set, text, uid};
use crate::quorum::{Disk, Quorum, socket};
use crate::store::Store;
use crate::world::{State, World};

/// A backup file.
#[derive(Debug, Clone)]
pub(crate) struct Backup {
    version: u64,
    monmap_epoch: u64,
    is_intact: bool,
}

impl World {
    /// Truncates a backup.
    pub fn damage_backup(&self, name: &str) {
        self.change(|state| state.quorum.backups.get_mut(name).unwrap().is_intact = false);
    }

    /// Allows a new MonCluster to use the member names of a deleted one.
    pub fn forget_member_names(&self) {
        self.change(|state| state.quorum.ever_voted.clear());
    }

    /// Sets the key that the monitors report for `mon.`, as `ceph auth rotate mon.` does.
    pub fn rotate_mon_key(&self, key: &str) {
        self.change(|state| state.quorum.mon_key = Some(key.into()));
    }
}

impl Quorum {
    /// Starts a restored monitor for the first time: it is the only voter, and later values are lost.
    pub(crate) fn start_restored(&mut self, claim: &str) -> Option<String> {
        let disk = self.disks.get_mut(claim)?;
        let (address, epoch) = disk.restored.take()?;
        let (name, version) = (disk.name.clone(), disk.version);
        let old = self.processes.values().find(|process| self.is_voter(&process.name));
        let violation = old.map(|old| format!("mon.{name} was restored beside mon.{}", old.name));
        self.record_msgr1(&name, &address);
        self.ever_voted.insert(name.clone());
        self.learners.clear();
        (self.voters, self.epoch, self.committed, self.view) =
            (vec![(name, socket(&address))], epoch, version, None);
        violation
    }
}

/// Runs a pod's command once, as soon as its PVCs are bound.
pub(crate) fn run(state: &mut State, key: &Key, pod: &Value) {
    let claims = array(pod, "/spec/volumes").iter().map(|it| text(it, "/persistentVolumeClaim/claimName"));
    let is_bound = |name: &str| {
        let claim = state.store.get(&Store::key(PVCS, &key.namespace, name));
        claim.is_some_and(|claim| text(claim, "/status/phase") == "Bound")
    };
    let is_mounted = claims.filter(|name| !name.is_empty()).all(is_bound);
    if !is_mounted || matches!(text(pod, "/status/phase"), "Succeeded" | "Failed") {
        return;
    }
    let (phase, code, message) = match execute(state, &key.namespace, pod) {
        Ok(output) => ("Succeeded", 0, output),
        Err(error) => ("Failed", 1, format!("mon: {error}")),
    };
    state.store.update(PODS, key, |pod| {
        set(pod, &["status", "phase"], phase);
        let ended = json!({"terminated": {"exitCode": code, "message": message}});
        let container =
            json!({"name": "mon", "ready": false, "restartCount": 0, "image": "", "imageID": "", "state": ended});
        set(pod, &["status", "containerStatuses"], json!([container]));
    });
}

fn execute(state: &mut State, namespace: &str, pod: &Value) -> Result<String, String> {
    let volumes = array(pod, "/spec/volumes");
    let mut secrets = volumes.iter().map(|it| text(it, "/secret/secretName")).filter(|name| !name.is_empty());
    if let Some(name) = secrets.find(|name| state.store.get(&Store::key(SECRETS, namespace, name)).is_none())
    {
        return Err(format!("cannot read /secrets/{name}"));
    }
    let arguments: Vec<&str> =
        array(pod, "/spec/containers/0/args").iter().filter_map(Value::as_str).collect();
    let flag = |name: &str| arguments.iter().find_map(|it| it.strip_prefix(name)).unwrap();
    let quorum = &mut state.quorum;
    let read = |quorum: &Quorum, path: &str| {
        let backup = quorum.backups.get(path.rsplit('/').next().unwrap()).filter(|it| it.is_intact);
        backup.cloned().ok_or_else(|| "invalid backup".to_owned())
    };
    match arguments[..] {
        ["backup", "verify", path, ..] => read(quorum, path).map(|_| String::new()),
        ["restore", path, ..] => {
            let backup = read(quorum, path)?;
            let data = volumes.iter().find(|it| text(it, "/name") == "data").unwrap();
            let claim = Store::key(PVCS, namespace, text(data, "/persistentVolumeClaim/claimName"));
            let claim = uid(state.store.get(&claim).unwrap()).to_owned();
            if quorum.disks.contains_key(&claim) {
                return Err("the directory already has a store".into());
            }
            let (name, address) = flag("--member=").split_once('=').unwrap();
            let disk = Disk {
                name: name.into(),
                fsid: flag("--fsid=").into(),
                version: backup.version,
                restored: Some((address.into(), backup.monmap_epoch + 1)),
                ..Disk::default()
            };
            quorum.disks.insert(claim, disk);
            Ok(String::new())
        }
        _ => {
            let ip = text(pod, "/spec/hostAliases/0/ip");
            let source =
                quorum.processes.values().find(|it| it.address == ip).ok_or("cannot reach the monitor")?;
            let name = format!(
                "20260101T{:06}.000Z_{}_mon.{}.backup",
                state.store.now_ms / 1000 % 1_000_000,
                quorum.fsid,
                source.name
            );
            let backup = Backup { version: quorum.committed, monmap_epoch: quorum.epoch, is_intact: true };
            quorum.backups.insert(name, backup);
            while quorum.backups.len() > flag("--keep-last=").parse::<usize>().unwrap() {
                quorum.backups.pop_first();
            }
            Ok(quorum.backups.keys().map(|name| format!("{name} 1000\n")).collect())
        }
    }
}
