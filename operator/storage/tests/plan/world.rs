//! A model of Kubernetes and Ceph that executes the planner's tasks, and panics on an unsafe one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use moncluster_api::storage::{CephStorage, CephStorageSpec, CephStorageStatus, PgStatus};
use moncluster_api::{CephRelease, Moment, label};
use moncluster_storage::*;
use serde_json::{Value, json};

use crate::topology::{create_buckets, move_bucket};

#[derive(Clone)]
pub(crate) struct World {
    pub(crate) seen: Observation,
    pub(crate) ceph: Ceph,
    /// The operator crashes once, before the action with this number. Only changes are counted.
    pub(crate) crash_at: Option<usize>,
    /// The changes so far.
    pub(crate) log: Vec<String>,
    /// The last manifest of each object.
    pub(crate) objects: BTreeMap<(ObjectKind, String), Value>,
    /// Ticks until the PGs are clean again.
    pub(crate) recovery: u32,
    /// State of the random choices of the scheduler.
    pub(crate) seed: u64,
    /// The volume of each new PVC. `None`: OSD N has a local volume on node N % 3.
    pub(crate) volume: Option<fn(u32) -> VolumeFact>,
    /// The affinity of each OSD's pod.
    pub(crate) affinities: BTreeMap<Daemon, Value>,
    serial: u32,
}

pub(crate) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn daemon_of(name: &str) -> Daemon {
    Daemon::from_instance(&name.split('-').skip(1).take(2).collect::<Vec<_>>().join("-")).unwrap()
}

impl World {
    /// Creates monitors of Ceph 18 and a spec with four OSDs.
    pub(crate) fn new() -> Self {
        let spec = json!({
            "cluster": "ceph", "image": {"repository": "ceph", "tag": "18.2.7"}, "osds": {"count": 4},
            "pools": [{"name": "rbd"}], "filesystem": {"name": "fs"},
        });
        let node = NodeFact { ready: true, fits_osds: true, ..NodeFact::default() };
        let seen = Observation {
            now: Moment::from_unix_seconds(0),
            storage: CephStorage::new("s", serde_json::from_value(spec).unwrap()),
            storages: Vec::new(),
            any_user: false,
            default_priority_class: None,
            unbound_volumes: Vec::new(),
            cluster: ClusterFacts {
                guard: Some(Guard::default()),
                monitor: Some(MonitorPod::default()),
                ..ClusterFacts::default()
            },
            ceph: Err(String::new()),
            sets: BTreeMap::new(),
            pods: BTreeMap::new(),
            secrets: BTreeMap::new(),
            claims: BTreeMap::new(),
            version_pod: None,
            import_pod: None,
            client_volumes: Vec::new(),
            nodes: (0..3).map(|number| (format!("n{number}"), node.clone())).collect(),
            storage_classes: BTreeMap::new(),
            snapshot_classes: BTreeMap::new(),
            class_policy: ClassPolicy::default(),
            csi: None,
            policies: Vec::new(),
            answers: BTreeMap::new(),
            errors: Vec::new(),
            uuids: Vec::new(),
        };
        let require_osd_release = Some(CephRelease::Reef);
        let ceph = Ceph { fsid: "f".into(), mon_release: 18, require_osd_release, ..Ceph::default() };
        Self {
            seen,
            ceph,
            crash_at: None,
            log: Vec::new(),
            objects: BTreeMap::new(),
            recovery: 0,
            seed: 0,
            volume: None,
            affinities: BTreeMap::new(),
            serial: 0,
        }
    }

    pub(crate) fn ready() -> Self {
        let mut world = Self::new();
        world.run_until("Ready");
        world.log.clear();
        world
    }

    pub(crate) fn edit(&mut self) -> &mut CephStorageSpec {
        *self.seen.storage.metadata.generation.get_or_insert(0) += 1;
        &mut self.seen.storage.spec
    }

    pub(crate) fn status(&self) -> &CephStorageStatus {
        self.seen.storage.status.as_ref().unwrap()
    }

    pub(crate) fn request_removal(&mut self, id: u32) {
        let request = (format!("{}{id}", label::REMOVE_OSD), self.ceph.osds[&id].uuid.clone());
        self.seen.storage.metadata.annotations = Some([request].into());
    }

    /// Runs until the condition Ready has had this reason for 40 s without a change.
    #[track_caller]
    pub(crate) fn run_until(&mut self, reason: &str) {
        let mut stable = 0;
        for _ in 0..300 {
            let before = self.log.len();
            self.step();
            let holds =
                self.status().condition("Ready").unwrap().reason == reason && self.log.len() == before;
            stable = if holds { stable + 1 } else { 0 };
            if stable == 4 {
                return;
            }
        }
        panic!("never {reason}: {:?}\n{:?}", self.status().condition("Ready"), self.log);
    }

    pub(crate) fn step(&mut self) {
        self.tick();
        self.seen.ceph = Ok(self.ceph.clone());
        self.seen.uuids = (0..8).map(|_| self.uid()).collect();
        self.seen.answers.clear();
        let all = |kind| -> BTreeMap<_, _> {
            self.objects
                .iter()
                .filter(|(it, _)| it.0 == kind)
                .map(|(it, object)| (it.1.clone(), object.clone()))
                .collect()
        };
        self.seen.storage_classes = all(ObjectKind::StorageClass);
        self.seen.snapshot_classes = all(ObjectKind::SnapshotClass);
        self.seen.policies = all(ObjectKind::NetworkPolicy).into_keys().collect();
        let mut decision = plan(&self.seen);
        if !decision.queries.is_empty() {
            let answer = |it: Query| (it.clone(), if self.answer(&it) { Ok(()) } else { Err("no".into()) });
            self.seen.answers = decision.queries.into_iter().map(answer).collect();
            decision = plan(&self.seen);
        }
        self.seen.storage.status = Some(decision.status);
        for action in decision.tasks.into_iter().flat_map(|task| task.actions) {
            if self.crash_at.take_if(|at| *at == self.log.len()).is_some() {
                return;
            }
            self.execute(action);
        }
    }

    /// Evicts an OSD if the PodDisruptionBudget allows it.
    pub(crate) fn evict(&mut self, osd: Daemon) -> bool {
        let spec = &self.objects[&(ObjectKind::Budget, "s-osd".into())]["spec"];
        let selected = spec["selector"]["matchExpressions"][0]["values"].as_array().unwrap();
        let is_selected = |it: &Daemon| selected.contains(&it.instance().into());
        let ready = self.seen.pods.iter().filter(|(it, pod)| pod.ready && is_selected(it)).count();
        let is_allowed = !is_selected(&osd) || ready as u64 > spec["minAvailable"].as_u64().unwrap();
        if is_allowed {
            self.stop(osd);
        }
        is_allowed
    }

    /// Stops a daemon without the check that it is safe.
    pub(crate) fn kill(&mut self, daemon: Daemon) {
        self.seen.pods.remove(&daemon);
        self.ceph.daemons.remove(&daemon.entity("s"));
        if let Some(osd) = self.ceph.osds.get_mut(&daemon.index).filter(|_| daemon.kind == DaemonKind::Osd) {
            osd.up = false;
        }
    }

    fn stop(&mut self, daemon: Daemon) {
        let is_planned = self.seen.cluster.hibernated || self.ceph.checks.contains("OSDMAP_RESTORE_PAUSED");
        let was_up = self.seen.pods.get(&daemon).is_some_and(|pod| pod.ready);
        if was_up && daemon.kind == DaemonKind::Osd && !is_planned {
            assert!(
                self.recovery == 0
                    || self.ceph.checks.contains("OSD_FULL")
                    || !self.hosts_down(&[]).is_empty(),
                "{daemon:?} stopped during recovery"
            );
        }
        self.kill(daemon);
        if was_up && !is_planned {
            assert!(self.hosts_down(&[]).len() <= 1, "two failure domains are down: {:?}", self.log);
            assert!(self.seen.pods.iter().any(|(it, pod)| it.kind == daemon.kind && pod.ready), "no standby");
        }
    }

    fn hosts_down(&self, more: &[u32]) -> BTreeSet<&str> {
        let down =
            self.ceph.osds.iter().filter(|(id, it)| it.crush_weight > 0.0 && (!it.up || more.contains(id)));
        down.map(|(_, it)| it.location[0].name.as_str()).collect()
    }

    fn answer(&self, query: &Query) -> bool {
        match query {
            Query::OsdsOkToStop(ids) => self.hosts_down(ids).len() <= 1,
            Query::SafeToDestroy(id) => self.ceph.osds[id].crush_weight == 0.0 && self.recovery == 0,
            Query::MdsOkToStop(_) | Query::HasSubvolumeGroup(_) => true,
        }
    }

    fn uid(&mut self) -> String {
        self.serial += 1;
        format!("{:08}-0000-4000-8000-000000000000", self.serial)
    }

    /// Lets 10 s pass. A pod whose manifest has the word `typo` does not start.
    fn tick(&mut self) {
        self.seen.now = self.seen.now.after(Duration::from_secs(10));
        self.recovery = if self.hosts_down(&[]).is_empty() { self.recovery.saturating_sub(1) } else { 3 };
        let has_node = |id: &u32| self.seen.pods.get(&Daemon::osd(*id)).is_some_and(|pod| pod.node.is_some());
        self.seen.claims.retain(|id, claim| !claim.deleting || has_node(id));
        let mut sets: Vec<_> = self.seen.sets.clone().into_iter().collect();
        let first = self.choose(sets.len().max(1));
        sets.rotate_left(first);
        for (daemon, set) in sets {
            let uid = self.uid();
            let Some(pod) = self.seen.pods.get(&daemon) else {
                let manifest = &self.objects[&(ObjectKind::StatefulSet, daemon.object_name("s"))];
                let Value::Object(template) = &manifest["spec"]["template"] else { panic!("{manifest}") };
                let pod = PodFact {
                    uid,
                    revision: set.revision,
                    spread: set.spread,
                    script: set.script,
                    crush_host: template["metadata"]["labels"][label::CRUSH_HOST]
                        .as_str()
                        .unwrap_or_default()
                        .into(),
                    osd_bytes: text(&template["metadata"]["annotations"][label::OSD_BYTES])
                        .parse()
                        .unwrap_or(0),
                    created: Some(self.seen.now),
                    start_error: manifest.to_string().contains("typo").then(|| "typo".into()),
                    ..PodFact::default()
                };
                self.affinities.insert(daemon, template["spec"]["affinity"].clone());
                self.seen.pods.insert(daemon, pod);
                continue;
            };
            let has_claim = self.seen.claims.get(&daemon.index).is_some_and(|it| !it.deleting);
            if daemon.kind == DaemonKind::Osd && !has_claim {
                continue;
            }
            if pod.ready
                || pod.start_error.is_some()
                || pod.exit.is_some()
                || !self.seen.secrets.contains_key(&daemon)
            {
                continue;
            }
            let Some(node) = self.schedule(daemon) else { continue };
            let pod = self.seen.pods.get_mut(&daemon).unwrap();
            (pod.ready, pod.node, pod.ips) = (true, Some(node), vec![uid.clone()]);
            if daemon.kind == DaemonKind::Osd {
                let osd = self.ceph.osds.get_mut(&daemon.index).unwrap();
                (osd.up, osd.is_in, osd.ip, osd.up_from) = (true, true, uid, self.serial);
            } else {
                self.ceph
                    .daemons
                    .insert(daemon.entity("s"), Registered { ip: uid, active: daemon.index == 0 });
            }
        }
        self.ceph.mgr_available = self.ceph.daemons.keys().any(|name| name.starts_with("mgr"));
        let hosts: BTreeSet<_> =
            self.ceph.osds.values().filter_map(|it| Some(&it.location.first()?.name)).collect();
        let has_room =
            !self.ceph.checks.contains("OSD_FULL") && (self.ceph.pools.is_empty() || hosts.len() >= 3);
        self.ceph.pgs = PgStatus { total: 1, active: 1, clean: (self.recovery == 0 && has_room).into() };
        self.seen.claims.values_mut().for_each(|claim| claim.capacity_bytes = claim.requested_bytes);
    }

    fn execute(&mut self, action: Action) {
        let entry = match action {
            Action::Apply { kind, manifest } => return self.apply(kind, manifest),
            Action::ApplyKey { mut manifest, entity, .. } => {
                manifest["key"] = self.ceph.keys[&entity].fingerprint.clone().into();
                return self.apply(ObjectKind::Secret, manifest);
            }
            Action::Delete { kind, name, .. }
                if kind >= ObjectKind::NetworkPolicy || name.contains("csi") =>
            {
                self.objects.remove(&(kind, name.clone()));
                format!("delete {kind:?} {name}")
            }
            Action::Delete { kind, name, .. } => {
                let daemon = daemon_of(&name);
                self.objects.remove(&(kind, name.clone()));
                if kind == ObjectKind::Claim {
                    let claim = self.seen.claims.remove(&daemon.index).unwrap();
                    if claim.bound {
                        let is_moved =
                            self.seen.unbound_volumes.iter().any(|it| it.reserved_for == Some(daemon.index));
                        assert!(
                            is_moved && claim.volume.as_ref().unwrap().is_retained,
                            "a volume was deleted"
                        );
                        self.seen.claims.insert(daemon.index, ClaimFact { deleting: true, ..claim });
                    }
                } else if kind == ObjectKind::Secret {
                    self.seen.secrets.remove(&daemon);
                } else {
                    self.seen.sets.retain(|it, _| *it != daemon || kind == ObjectKind::Pod);
                    self.stop(daemon);
                }
                format!("delete {kind:?} {name}")
            }
            Action::Evict { name, .. } => {
                assert!(self.evict(daemon_of(&name)), "the budget is closed");
                format!("evict {name}")
            }
            Action::ForceDelete { name, .. } => {
                (self.seen.version_pod, self.seen.import_pod) = (None, None);
                self.objects.remove(&(ObjectKind::Pod, name.clone()));
                format!("delete {name}")
            }
            Action::MarkClaim { name, state, .. } => {
                self.seen.claims.get_mut(&daemon_of(&name).index).unwrap().state = state;
                format!("mark {name}")
            }
            Action::PatchClaim { name, patch } => {
                let claim = self.seen.claims.get_mut(&daemon_of(&name).index).unwrap();
                let annotation = |key: &str| patch["metadata"]["annotations"][key].as_str().map(String::from);
                claim.adjusted_bytes =
                    annotation(label::OSD_BYTES).map(|it| it.parse().unwrap()).or(claim.adjusted_bytes);
                if let Some((uuid, fsid)) = annotation(label::OSD_UUID).zip(annotation(label::FSID)) {
                    (claim.osd_uuid, claim.fsid, claim.adopt) = (uuid, fsid, false);
                }
                if patch["spec"].is_object() {
                    claim.requested_bytes = self.seen.storage.spec.osds.size_bytes();
                }
                format!("patch {name}")
            }
            Action::LabelPod { name, host, .. } => {
                self.seen.pods.entry(daemon_of(&name)).and_modify(|pod| pod.crush_host = host);
                format!("label {name}")
            }
            Action::SetGuard { object, is_set } => {
                let finalizers = is_set.then(|| vec![label::VOLUMES_FINALIZER.into()]);
                match object {
                    Guarded::Storage => self.seen.storage.metadata.finalizers = finalizers,
                    Guarded::Cluster => self.seen.cluster.guard.as_mut().unwrap().is_set = is_set,
                }
                format!("guard {object:?} {is_set}")
            }
            Action::Command(command) => {
                self.command(&command);
                text(&command["prefix"])
            }
        };
        self.log.push(entry);
    }

    fn apply(&mut self, kind: ObjectKind, it: Value) {
        let (name, uid) = (text(&it["metadata"]["name"]), self.uid());
        if self.objects.get(&(kind, name.clone())) == Some(&it) {
            return;
        }
        let annotation = |key: &str| text(&it["metadata"]["annotations"][key]);
        let pod = if kind == ObjectKind::Pod { &it } else { &it["spec"]["template"] };
        let (revision, image) =
            (text(&pod["metadata"]["labels"][label::REVISION]), text(&pod["spec"]["containers"][0]["image"]));
        if kind == ObjectKind::StatefulSet {
            let spread = pod["metadata"]["labels"][label::SPREAD].as_str().unwrap_or_default().into();
            let script = text(&pod["spec"]["containers"][0]["command"][3]);
            let priority_class = text(&pod["spec"]["priorityClassName"]);
            let set = SetFact {
                uid,
                revision,
                spread,
                image,
                replicas: 1,
                script,
                priority_class,
                needs_owner: false,
            };
            self.seen.sets.insert(daemon_of(&name), set);
        } else if name == "s-import-maps" {
            assert!(!self.seen.pods.contains_key(&Daemon::osd(revision.parse().unwrap())), "the OSD runs");
            let code = if revision == "1" { 1 } else { 0 };
            self.seen.import_pod =
                Some(PodFact { uid, revision, exit: Some((code, String::new())), ..PodFact::default() });
        } else if kind == ObjectKind::Pod {
            let exit = Some((0, image.replace("ceph:", "ceph version ")));
            self.seen.version_pod = Some(PodFact { uid, revision, exit, ..PodFact::default() });
        } else if kind == ObjectKind::Claim {
            let id = daemon_of(&name).index;
            let volume = it["spec"]["volumeName"].as_str().map_or_else(|| format!("pv{id}"), String::from);
            self.seen.unbound_volumes.retain(|it| it.name != volume);
            let nodes = Some(vec![format!("n{}", id % 3)]);
            let local = || VolumeFact { name: volume, is_retained: true, is_portable: false, nodes };
            let claim = ClaimFact {
                volume: Some(self.volume.map_or_else(local, |volume| volume(id))),
                is_expandable: true,
                capacity_bytes: 10 << 30,
                fsid: annotation(label::FSID),
                state: ClaimState::parse(&annotation(label::OSD_STATE)),
                osd_uuid: annotation(label::OSD_UUID),
                revision: annotation(label::REVISION),
                bound: !it.to_string().contains("typo"),
                requested_bytes: 10 << 30,
                ..ClaimFact::default()
            };
            assert!(self.seen.claims.insert(daemon_of(&name).index, claim).is_none());
        } else if kind == ObjectKind::Secret && !name.contains("csi") {
            let secret =
                SecretFact { fingerprint: text(&it["key"]), stale_pod: annotation(label::STALE_POD) };
            self.seen.secrets.insert(daemon_of(&name), secret);
        }
        self.log.push(format!("apply {kind:?} {name}"));
        self.objects.insert((kind, name), it);
    }

    fn command(&mut self, it: &Value) {
        let (get, fingerprint) = (|key: &str| text(&it[key]), self.uid());
        let id: u32 = get("id").parse().or_else(|_| get("name").replace("osd.", "").parse()).unwrap_or(0);
        let ceph = &mut self.ceph;
        let caps = it["caps"]
            .as_array()
            .map_or(&[][..], |all| all)
            .chunks(2)
            .map(|it| (text(&it[0]), text(&it[1])))
            .collect();
        match get("prefix").as_str() {
            "osd new" => {
                assert!(ceph.osds.insert(id, MapOsd { uuid: get("uuid"), ..MapOsd::default() }).is_none())
            }
            "auth get-or-create-key" | "auth rotate" => {
                let key =
                    ceph.keys.entry(get("entity")).or_insert_with(|| KeyFact { caps, ..KeyFact::default() });
                (key.fingerprint, key.is_aes256k) = (fingerprint, it["key_type"] == "aes256k");
            }
            "auth rm" => assert!(ceph.keys.remove(&get("entity")).is_some()),
            "mgr module enable" => assert!(ceph.modules.insert(get("module"))),
            "mgr module disable" => assert!(ceph.modules.remove(&get("module"))),
            "auth caps" => ceph.keys.get_mut(&get("entity")).unwrap().caps = caps,
            "osd crush create-or-move" | "osd crush reweight" => {
                let location = create_buckets(ceph, &it["args"]);
                let osd = ceph.osds.get_mut(&id).unwrap();
                osd.location = location.unwrap_or_else(|| osd.location.clone());
                (osd.crush_weight, self.recovery) = (it["weight"].as_f64().unwrap(), 3);
            }
            "osd crush move" => move_bucket(ceph, &get("name"), &it["args"]),
            "osd crush rule create-replicated" => assert!(ceph.rules.insert(get("name"))),
            "osd pool create" => {
                let pool =
                    Pool { is_replicated: true, size: 3, min_size: 2, rule: get("rule"), ..Pool::default() };
                assert!(ceph.pools.insert(get("pool"), pool).is_none());
            }
            "osd pool application enable" => {
                assert!(ceph.pools.get_mut(&get("pool")).unwrap().applications.insert(get("app")))
            }
            "fs new" => {
                ceph.filesystems.insert(get("fs_name"), Filesystem { id: 1, active: true, single_mds: true });
            }
            "osd require-osd-release" => ceph.require_osd_release = CephRelease::from_name(&get("release")),
            verb @ ("osd set-group" | "osd unset-group") => {
                let id = text(&it["who"][0]).replace("osd.", "").parse().unwrap();
                ceph.osds.get_mut(&id).unwrap().noout = verb == "osd set-group";
            }
            "mon set" => ceph.ciphers.service_aes256k = true,
            "osd purge" => {
                let osd = ceph.osds.remove(&id).unwrap();
                assert!(!osd.up && osd.crush_weight == 0.0 && self.recovery == 0, "osd.{id} had PGs");
            }
            "osd purge-actual" => assert!(!ceph.osds.remove(&id).unwrap().up),
            other => panic!("unexpected command {other}"),
        }
    }
}
