//! `kubectl moncluster adopt`: rebuilds the PVCs and the keyring Secret of a deleted namespace from retained volumes.
//!
//! A monitor's PVC gets its labels last, once all monmaps are known. So the operator never sees half of a cluster.

mod monmap;

use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::ByteString;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Secret};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use kube::{Api, ResourceExt};
use moncluster_api::{MemberName, ObjectNames, label};
use serde_json::{Value, json};

use self::monmap::{Images, Monmap};
use crate::Next;
use crate::args::AdoptOptions;
use crate::cluster::ClusterClient;
use crate::timeout::with_api_timeout;

/// What a volume was used for.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Role {
    Monitor(MemberName),
    Osd(u32),
    Other,
}

pub(crate) struct Adoption {
    /// By the name of their PVC.
    volumes: BTreeMap<String, (Role, PersistentVolume)>,
    storage: String,
    /// Whether the MonCluster exists, and has lost only PVCs of OSDs.
    has_cluster: bool,
    /// `None` without monitors.
    images: Option<Images>,
}

/// Finds and lists the volumes.
pub(crate) async fn prepare(access: &ClusterClient, options: AdoptOptions) -> Result<Next> {
    let (name, from) = (&access.name, options.from.as_ref().unwrap_or(&access.namespace));
    let storage = options.storage.clone().unwrap_or_else(|| name.clone());
    let all = Api::<PersistentVolume>::all(access.client.clone()).list(&ListParams::default()).await;
    let mut volumes = BTreeMap::new();
    for volume in all.context("cannot list PersistentVolumes")? {
        let (pv, spec) = (volume.name_any(), volume.spec.clone().unwrap_or_default());
        let reference = spec.claim_ref.unwrap_or_default();
        let (namespace, claim) =
            (reference.namespace.unwrap_or_default(), reference.name.unwrap_or_default());
        let role = role_of(&claim, name, &storage, &options).filter(|_| !options.skip.contains(&pv));
        // An earlier run has moved some volumes to the new namespace.
        let Some(role) = role.filter(|_| namespace == *from || namespace == access.namespace) else {
            continue;
        };
        let is_bound = volume.status.as_ref().is_some_and(|it| it.phase.as_deref() == Some("Bound"));
        ensure!(
            !is_bound || namespace == access.namespace,
            "PV {pv} is in use by PVC {namespace}/{claim}: delete that namespace first"
        );
        ensure!(
            spec.persistent_volume_reclaim_policy.as_deref() == Some("Retain"),
            "PV {pv} would be deleted with its PVC: set its persistentVolumeReclaimPolicy to Retain, or --skip it"
        );
        if let Some((_, other)) = volumes.insert(claim.clone(), (role, volume)) {
            bail!(
                "PV {} and PV {pv} both belonged to PVC {claim}: --skip the older one, which has the earlier status.lastPhaseTransitionTime",
                other.name_any()
            );
        }
    }
    ensure!(
        !volumes.is_empty(),
        "no PersistentVolume belonged to {from}/{name}: check -c, --from and kubectl get pv"
    );
    if let Some(missing) = options.pvc.iter().find(|claim| !volumes.contains_key(*claim)) {
        bail!("no PersistentVolume belonged to PVC {from}/{missing}");
    }
    let has_monitors = volumes.values().any(|(role, _)| matches!(role, Role::Monitor(_)));
    let has_cluster = access.clusters().get_opt(name).await?.is_some();
    ensure!(
        !has_monitors || !has_cluster,
        "MonCluster {name} exists: add --no-monitors to adopt only OSDs; if it is a new, empty cluster, delete it with its PVCs and the Secret {name}-mon-keyring; if it has lost its PVCs, see docs/guides/runbook.md, \"Monitor PVCs are deleted\""
    );
    let will = if options.dry_run { "would become" } else { "becomes" };
    for (claim, (_, volume)) in &volumes {
        println!("PV {} {will} PVC {}/{claim}", volume.name_any(), access.namespace);
    }
    if options.dry_run {
        return Ok(Next::Exit(ExitCode::SUCCESS));
    }
    let images = if has_monitors { Some(find_images(access, options).await?) } else { None };
    Ok(Next::Adopt(Box::new(Adoption { volumes, storage, has_cluster, images })))
}

fn role_of(claim: &str, cluster: &str, storage: &str, options: &AdoptOptions) -> Option<Role> {
    let monitor = || {
        claim.strip_prefix(cluster)?.strip_prefix("-mon-")?.strip_suffix("-data")?.parse::<MemberName>().ok()
    };
    let osd = || claim.strip_prefix(storage)?.strip_prefix("-osd-")?.parse().ok().map(Role::Osd);
    let monitor = monitor().filter(|name| name.index().is_some() && !options.no_monitors).map(Role::Monitor);
    monitor.or_else(osd).or_else(|| options.pvc.iter().any(|it| it == claim).then_some(Role::Other))
}

async fn find_images(access: &ClusterClient, options: AdoptOptions) -> Result<Images> {
    let ceph = options
        .image
        .context("name a Ceph image with --image: its monmaptool reads the monitors' volumes")?;
    if let Some(mon) = options.mon_image {
        return Ok(Images { ceph, mon });
    }
    let operators = ListParams::default()
        .labels("app.kubernetes.io/name=moncluster,app.kubernetes.io/component=operator");
    let found = Api::<Deployment>::all(access.client.clone()).list(&operators).await.ok();
    let mon = found
        .and_then(|list| list.into_iter().next()?.spec?.template.spec?.containers.into_iter().next()?.image);
    Ok(Images { ceph, mon: mon.context("cannot find the operator's image: name it with --mon-image")? })
}

pub(crate) async fn run(access: &ClusterClient, adoption: Adoption) -> Result<ExitCode> {
    let mut terminating = 0;
    for (claim, (role, volume)) in &adoption.volumes {
        let metadata = match role {
            Role::Osd(id) => json!({
                "labels": {label::CLUSTER: access.name, label::STORAGE: adoption.storage, label::INSTANCE: format!("osd-{id}")},
                "annotations": {label::ADOPT: "true", label::OSD_STATE: "booted", NO_PRUNE.0: NO_PRUNE.1},
            }),
            Role::Monitor(_) | Role::Other => json!({}),
        };
        let is_bound = with_api_timeout(bind(access, claim, volume, metadata))
            .await
            .with_context(|| format!("cannot create PVC {claim}"))?;
        if !is_bound {
            let text =
                format!("PVC {claim} is still Terminating: delete its pod, and run this command again");
            // A running cluster gets its OSDs back one at a time, so that the others keep serving.
            ensure!(adoption.has_cluster && matches!(role, Role::Osd(_)), text);
            println!("{text}");
            terminating += 1;
        }
    }
    let Some(images) = &adoption.images else {
        match adoption.has_cluster {
            true if terminating > 0 => {
                println!(
                    "PVCs left to adopt: {terminating}; stop the next OSD only when the previous one is Up"
                );
            }
            true => println!("done: the CephStorage {} starts the OSDs of the new PVCs", adoption.storage),
            false => println!(
                "done: apply the MonCluster with spec.backup.restoreFrom, and the CephStorage {}",
                adoption.storage
            ),
        }
        return Ok(ExitCode::SUCCESS);
    };
    let mut monitors = Vec::new();
    for (claim, (role, volume)) in &adoption.volumes {
        if let Role::Monitor(name) = role {
            let map = monmap::read(access, claim, name, images).await;
            let map = map.with_context(|| {
                format!("cannot read the monmap of mon.{name}; --skip {} leaves it out", volume.name_any())
            })?;
            monitors.push((claim, name, map));
        }
    }
    let newest = &monitors.iter().max_by_key(|(.., map)| map.epoch).context("no monitor was found")?.2;
    if let Some((claim, ..)) = monitors.iter().find(|(.., map)| map.fsid != newest.fsid) {
        bail!(
            "the volume of PVC {claim} does not belong to cluster {}: --skip the volumes of one cluster",
            newest.fsid
        );
    }
    with_api_timeout(create_keyring(access)).await?;
    for (claim, name, _) in &monitors {
        with_api_timeout(label_monitor(access, claim, name, newest)).await?;
    }
    println!(
        "done: apply the MonCluster {} and the CephStorage {} of cluster {}",
        access.name, adoption.storage, newest.fsid
    );
    Ok(ExitCode::SUCCESS)
}

/// The annotation that keeps Argo CD from pruning an object.
const NO_PRUNE: (&str, &str) = ("argocd.argoproj.io/sync-options", "Prune=false,Delete=false");

/// Reserves a volume for a PVC in this namespace, and creates that. Returns false if the old PVC is still Terminating.
async fn bind(
    access: &ClusterClient,
    name: &str,
    volume: &PersistentVolume,
    mut metadata: Value,
) -> Result<bool> {
    let (pv, spec) = (volume.name_any(), volume.spec.clone().unwrap_or_default());
    if let Some(present) = access.object::<PersistentVolumeClaim>(name).await? {
        if present.metadata.deletion_timestamp.is_some() {
            return Ok(false);
        }
        let is_same = present.spec.and_then(|it| it.volume_name).is_some_and(|it| it == pv);
        ensure!(is_same, "it exists, and does not have PV {pv}: delete it, or --skip that volume");
        return Ok(true);
    }
    let reference =
        json!({"namespace": access.namespace, "name": name, "uid": null, "resourceVersion": null});
    let patch =
        json!({"metadata": {"resourceVersion": volume.resource_version()}, "spec": {"claimRef": reference}});
    Api::<PersistentVolume>::all(access.client.clone())
        .patch(&pv, &PatchParams::default(), &Patch::Merge(patch))
        .await?;
    metadata["name"] = name.into();
    let claim = serde_json::from_value(json!({"metadata": metadata, "spec": {
        "volumeName": pv,
        "accessModes": spec.access_modes,
        "volumeMode": spec.volume_mode,
        "storageClassName": spec.storage_class_name.unwrap_or_default(),
        "resources": {"requests": spec.capacity},
    }}))?;
    match claims(access).create(&PostParams::default(), &claim).await {
        // A running operator creates the PVC of an OSD as soon as a volume is reserved for it.
        Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => Ok(true),
        created => Ok(created.map(|_| true)?),
    }
}

/// Hands a member's PVC to the operator. The PVC of a former member is deleted again, which keeps its volume.
async fn label_monitor(access: &ClusterClient, claim: &str, name: &MemberName, map: &Monmap) -> Result<()> {
    let Some(address) = map.addresses.get(name.as_str()) else {
        println!("mon.{name} is not in monmap epoch {}, and is left out", map.epoch);
        return Ok(claims(access).delete(claim, &DeleteParams::default()).await.map(drop)?);
    };
    let patch = json!({"metadata": {
        "labels": {label::CLUSTER: access.name, label::MEMBER: name},
        "annotations": {label::FSID: map.fsid, label::ADDRESS: address, NO_PRUNE.0: NO_PRUNE.1},
    }});
    claims(access).patch(claim, &PatchParams::default(), &Patch::Merge(patch)).await?;
    println!("mon.{name} has the address {address}");
    Ok(())
}

/// Creates the Secret with a new key of `mon.`, which only the monitors share. The operator reads the key of
/// client.admin from the quorum.
async fn create_keyring(access: &ClusterClient) -> Result<()> {
    let name = ObjectNames { cluster: &access.name }.mon_keyring();
    if access.object::<Secret>(&name).await?.is_some() {
        return Ok(());
    }
    let text = format!("[mon.]\n\tkey = {}\n\tcaps mon = \"allow *\"\n", new_key()?);
    let metadata = json!({"name": name, "labels": {label::CLUSTER: access.name}, "annotations": {NO_PRUNE.0: NO_PRUNE.1}});
    let secret = serde_json::from_value(json!({"metadata": metadata, "stringData": {"keyring": text}}))?;
    let secrets = Api::<Secret>::namespaced(access.client.clone(), &access.namespace);
    secrets
        .create(&PostParams::default(), &secret)
        .await
        .map(drop)
        .with_context(|| format!("cannot create Secret {name}"))
}

/// Generates a cephx key: the type AES (u16), no creation time (two u32), the length (u16) and the secret.
fn new_key() -> Result<String> {
    let mut key = [[1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 16, 0].as_slice(), &[0; 16]].concat();
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but is the project's only provider")]
    let random = rustls::crypto::ring::default_provider().secure_random;
    random.fill(&mut key[12..]).ok().context("the system has no random numbers")?;
    Ok(serde_json::from_value(json!(ByteString(key)))?)
}

fn claims(access: &ClusterClient) -> Api<PersistentVolumeClaim> {
    Api::namespaced(access.client.clone(), &access.namespace)
}
