//! `moncluster-operator provision`: the monitors' volumes on one node of the chart value `localStorage.nodes`.
//!
//! It runs on that node under a service account of its own, so the operator needs no right to write PersistentVolumes.
//! Each round is derived from the API server and the disk, so it may be interrupted anywhere.

mod plan;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use anyhow::{Context, Result};
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use kube::api::{Api, DeleteParams, ListParams, PostParams, Preconditions};
use kube::{Client, ResourceExt};
use moncluster_api::MonCluster;
use serde_json::json;
use tokio::time::{Duration, sleep};

use self::plan::{Content, Step, Volume};
use crate::args::ProvisionArgs;
use crate::error::is_status;
use crate::observe::node::{HOSTNAME, nodes_of_volume};

const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Never returns. An error is logged once for as long as it lasts.
pub async fn run(client: &Client, args: &ProvisionArgs) {
    let mut logged = BTreeSet::new();
    loop {
        let errors = reconcile(client, args).await.unwrap_or_else(|error| vec![error]);
        let errors: BTreeSet<_> = errors.iter().map(|error| format!("{error:#}")).collect();
        errors.difference(&logged).for_each(|error| tracing::warn!("{error}"));
        logged = errors;
        sleep(POLL_INTERVAL).await;
    }
}

/// Runs one round. Returns the errors of single volumes, which hold up no other.
async fn reconcile(client: &Client, args: &ProvisionArgs) -> Result<Vec<anyhow::Error>> {
    let node = Api::<Node>::all(client.clone()).get(&args.node).await.context("cannot read this node")?;
    let host = node.labels().get(HOSTNAME).with_context(|| format!("this node has no label {HOSTNAME}"))?;
    let api = Api::<PersistentVolume>::all(client.clone());
    let selector: Vec<_> = args.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let listed = api.list(&ListParams::default().labels(&selector.join(","))).await;
    let is_own = |volume: &PersistentVolume| {
        volume.spec.as_ref().is_some_and(|it| it.storage_class_name.as_ref() == Some(&args.class))
            && volume.metadata.deletion_timestamp.is_none()
            && nodes_of_volume(volume, &[]).is_some_and(|hosts| hosts == [host.as_str()])
    };
    let (mut errors, mut has_offer) = (Vec::new(), false);
    for object in listed.context("cannot list PersistentVolumes")?.into_iter().filter(is_own) {
        match maintain(client, args, &object, has_offer).await {
            Ok(is_offered) => has_offer |= is_offered,
            Err(error) => errors.push(error.context(format!("PersistentVolume {}", object.name_any()))),
        }
    }
    if !has_offer {
        errors.extend(offer(&api, args, host).await.context("cannot offer a new volume").err());
    }
    Ok(errors)
}

/// Executes the step for one volume. Returns whether it is on offer.
async fn maintain(
    client: &Client,
    args: &ProvisionArgs,
    object: &PersistentVolume,
    has_offer: bool,
) -> Result<bool> {
    let path = object.spec.as_ref().and_then(|it| it.local.as_ref()).map(|it| Path::new(&it.path));
    let name = path.filter(|it| it.parent() == Some(&args.directory)).and_then(Path::file_name);
    let directory = name.map(|name| args.mounted_at.join(name));
    let content = directory.as_deref().map_or(Ok(Content::Elsewhere), read_content)?;
    let volume = Volume { object, content };
    let cluster = match volume.cluster_to_read() {
        Some((namespace, name)) => Api::<MonCluster>::namespaced(client.clone(), namespace)
            .get_opt(name)
            .await
            .with_context(|| format!("cannot read MonCluster {namespace}/{name}"))?,
        None => None,
    };
    let step = volume.next_step(cluster.as_ref(), &args.size, has_offer);
    let (api, path) = (Api::all(client.clone()), path.unwrap_or_else(|| Path::new("")).display());
    match (step, directory) {
        (Step::Offer | Step::CreateDirectory, Some(directory)) if content == Content::Missing => {
            create_directory(&directory)?;
            tracing::info!(%path, "created the missing directory of an unused volume");
        }
        (Step::Withdraw, directory) => {
            // A PVC may bind the volume until it is deleted, so the directory goes last.
            delete(&api, object).await?;
            if let Some(directory) = directory.filter(|_| content == Content::Empty) {
                fs::remove_dir(directory).context("cannot delete its directory")?;
            }
            match content {
                Content::Files => {
                    tracing::warn!(%path, "deleted a free volume that has files, which are kept")
                }
                Content::Missing | Content::Empty | Content::Elsewhere => {
                    tracing::info!(%path, "deleted a free volume")
                }
            }
        }
        (Step::Delete, Some(directory)) => {
            // The volume is the only record of the directory, so it goes last.
            if content != Content::Missing {
                fs::remove_dir_all(directory).context("cannot delete its directory")?;
            }
            delete(&api, object).await?;
            tracing::info!(%path, "deleted the store of a removed monitor");
        }
        (Step::Delete, None) => {
            anyhow::bail!(
                "its monitor was removed, but {path} is outside of --directory: delete both by hand"
            )
        }
        (Step::Keep | Step::Offer | Step::CreateDirectory, _) => {}
    }
    Ok(step == Step::Offer)
}

/// Creates a directory with a name that was never used, and its volume.
async fn offer(api: &Api<PersistentVolume>, args: &ProvisionArgs, host: &str) -> Result<()> {
    let name = format!("{host}-{:012x}", rand::random::<u64>() >> 16);
    let path = args.directory.join(&name);
    let term = json!({"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [host]}]});
    let volume = serde_json::from_value(json!({
        "metadata": {
            "name": format!("{}-{name}", args.class),
            "labels": args.labels.iter().cloned().collect::<BTreeMap<_, _>>(),
            "annotations": {"argocd.argoproj.io/sync-options": "Prune=false,Delete=false"},
        },
        "spec": {
            "storageClassName": args.class,
            "local": {"path": path},
            "capacity": {"storage": args.size},
            "accessModes": ["ReadWriteOnce"],
            "persistentVolumeReclaimPolicy": "Retain",
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        },
    }))?;
    let directory = args.mounted_at.join(&name);
    create_directory(&directory)?;
    if let Err(error) = api.create(&PostParams::default(), &volume).await {
        // If the volume exists nevertheless, the next round creates its directory again.
        fs::remove_dir(directory).context("cannot delete a new directory")?;
        return Err(error.into());
    }
    tracing::info!(path = %path.display(), "created a volume");
    Ok(())
}

/// Deletes a volume, unless it has changed since it was listed.
async fn delete(api: &Api<PersistentVolume>, volume: &PersistentVolume) -> Result<()> {
    let unchanged = Preconditions { uid: volume.uid(), resource_version: volume.resource_version() };
    match api.delete(&volume.name_any(), &DeleteParams::default().preconditions(unchanged)).await {
        Err(error) if !is_status(&error, 404) => Err(error).context("cannot delete it"),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// The kubelet gives the directory to the group of the pod that mounts it.
fn create_directory(path: &Path) -> Result<()> {
    DirBuilder::new().mode(0o700).create(path).context("cannot create a directory")
}

fn read_content(directory: &Path) -> io::Result<Content> {
    match fs::read_dir(directory) {
        Ok(mut entries) => Ok(if entries.next().is_none() { Content::Empty } else { Content::Files }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Content::Missing),
        Err(error) => Err(error),
    }
}
