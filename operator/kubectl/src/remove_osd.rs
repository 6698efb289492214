//! `kubectl moncluster remove-osd`: requests the removal of an OSD with an annotation of the CephStorage.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use moncluster_api::storage::{CephStorage, OsdState, OsdStatus, StorageNames};
use moncluster_api::{ConditionStatus, label};
use serde_json::json;

use crate::args::RequestOptions;
use crate::cluster::ClusterClient;
use crate::timeout::with_api_timeout;
use crate::{Next, change};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A removal that was requested or cancelled.
pub(crate) struct Removal {
    osd: OsdStatus,
    cancel: bool,
}

/// Writes or deletes the request.
pub(crate) async fn request(
    access: &ClusterClient,
    id: u32,
    cancel: bool,
    options: RequestOptions,
) -> Result<Next> {
    let (storage, obstacle) = read(access).await?;
    let Some(osd) = osds(&storage).find(|osd| osd.id == id) else {
        bail!("CephStorage {} has no osd.{id}: see kubectl moncluster status", storage.name_any());
    };
    if cancel {
        check_cancellable(osd)?;
    } else if osd.state == OsdState::Removed {
        println!("{}", describe_removed(&storage, id));
        return Ok(Next::Exit(ExitCode::SUCCESS));
    }
    let mut annotations: BTreeMap<_, _> = stale_requests(&storage).map(|key| (key.clone(), None)).collect();
    annotations.insert(annotation(osd), (!cancel).then_some(&osd.uuid));
    let mut patch = json!({"metadata": {"annotations": annotations}});
    if cancel {
        // The purge may have started since the status was read.
        patch["metadata"]["resourceVersion"] = json!(storage.metadata.resource_version);
    }
    let params = PatchParams { dry_run: options.dry_run, ..PatchParams::default() };
    let patched = access.storages().patch(&storage.name_any(), &params, &Patch::Merge(patch)).await;
    patched.context("cannot write the request: retry, or check that you may patch CephStorages")?;

    let is = if options.dry_run { "would be" } else { "is" };
    match (cancel, is_requested(&storage, osd)) {
        (true, true) => println!("the removal of osd.{id} {is} cancelled"),
        (true, false) => println!("the removal of osd.{id} was not requested"),
        (false, _) => {
            println!("the removal of osd.{id} {is} requested\n{}", describe_replacement(&storage, id))
        }
    }
    if options.wait {
        return Ok(Next::FollowRemoval(Removal { osd: osd.clone(), cancel }));
    }
    if let Some(obstacle) = obstacle {
        ensure!(!options.dry_run, "the request would not be handled: {obstacle}");
        eprintln!("warning: {obstacle}");
    }
    Ok(Next::Exit(ExitCode::SUCCESS))
}

/// Waits until the OSD is purged or, after a cancellation, is no longer drained.
pub(crate) async fn follow(access: &ClusterClient, removal: &Removal) -> Result<ExitCode> {
    let id = removal.osd.id;
    let mut last = String::new();
    loop {
        let (storage, obstacle) = with_api_timeout(read(access)).await?;
        ensure!(
            storage.status.as_ref().is_some_and(|it| *it != Default::default()),
            "the CephStorage was recreated: run the command again"
        );
        // By UUID, because a new OSD may have the ID by now.
        let Some(osd) = osds(&storage).find(|osd| osd.uuid == removal.osd.uuid) else {
            ensure!(!removal.cancel, "too late to cancel: osd.{id} is removed");
            println!("done: osd.{id} is removed");
            return Ok(ExitCode::SUCCESS);
        };
        if removal.cancel {
            check_cancellable(osd)?;
            if osd.state != OsdState::Draining {
                println!("done: osd.{id} is {:?}", osd.state);
                return Ok(ExitCode::SUCCESS);
            }
        } else if osd.state == OsdState::Removed {
            println!("done: {}", describe_removed(&storage, id));
            return Ok(ExitCode::SUCCESS);
        }
        ensure!(is_requested(&storage, osd) != removal.cancel, "another command has reverted the request");
        if let Some(obstacle) = obstacle {
            bail!("the request stays pending: {obstacle}");
        }
        let text = describe_progress(&storage, osd);
        if text != last {
            println!("{text}");
            last = text;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Reads the CephStorage, and the reason why the operator does not act on it, if any.
async fn read(access: &ClusterClient) -> Result<(CephStorage, Option<&'static str>)> {
    let cluster = access.cluster().await?;
    let storage = access.storage().await.context("cannot list CephStorages")?;
    let storage = storage.with_context(|| format!("MonCluster {} has no CephStorage", access.name))?;
    let obstacles = [
        (storage.metadata.deletion_timestamp.is_some(), "the CephStorage is being deleted"),
        (storage.spec.paused, "the CephStorage is paused: set its spec.paused to false"),
        (cluster.spec.hibernate, "the MonCluster is hibernated: run kubectl moncluster wake"),
        (change::is_status_stale(&cluster, Timestamp::now().into()), change::STALE_STATUS),
    ];
    Ok((storage, obstacles.into_iter().find_map(|(holds, text)| holds.then_some(text))))
}

fn osds(storage: &CephStorage) -> impl Iterator<Item = &OsdStatus> {
    storage.status.iter().flat_map(|status| &status.osds)
}

fn annotation(osd: &OsdStatus) -> String {
    format!("{}{}", label::REMOVE_OSD, osd.id)
}

fn is_requested(storage: &CephStorage, osd: &OsdStatus) -> bool {
    storage.annotations().get(&annotation(osd)) == Some(&osd.uuid)
}

/// Returns the keys of the requests whose OSDs no longer exist.
fn stale_requests(storage: &CephStorage) -> impl Iterator<Item = &String> {
    let requests = storage.annotations().keys().filter(|key| key.starts_with(label::REMOVE_OSD));
    requests.filter(|key| !osds(storage).any(|osd| annotation(osd) == **key && is_requested(storage, osd)))
}

fn check_cancellable(osd: &OsdStatus) -> Result<()> {
    let is_too_late = matches!(osd.state, OsdState::Purging | OsdState::Removed);
    ensure!(!is_too_late, "too late to cancel: osd.{} is {:?}", osd.id, osd.state);
    Ok(())
}

/// Until the drain starts, only the condition Ready says what the operator waits for.
fn describe_progress(storage: &CephStorage, osd: &OsdStatus) -> String {
    let state = format!("osd.{} is {:?}", osd.id, osd.state);
    match storage.status.as_ref().and_then(|status| status.condition("Ready")) {
        _ if !osd.message.is_empty() => format!("{state}: {}", osd.message),
        Some(ready) if ready.status != ConditionStatus::True => format!("{state}; {}", ready.message),
        _ => state,
    }
}

fn describe_replacement(storage: &CephStorage, id: u32) -> String {
    let stays =
        |osd: &&OsdStatus| osd.id != id && osd.state != OsdState::Removed && !is_requested(storage, osd);
    let count = storage.spec.osds.count;
    let subject = if osds(storage).filter(stays).count() < count as usize { "a" } else { "no" };
    format!("{subject} new OSD replaces it, because spec.osds.count is {count}")
}

fn describe_removed(storage: &CephStorage, id: u32) -> String {
    let namespace = storage.namespace().unwrap_or_default();
    let claim =
        StorageNames { namespace: &namespace, storage: &storage.name_any() }.daemon("osd", &id.to_string());
    format!("osd.{id} is removed; to free its volume: kubectl delete pvc -n {namespace} {claim}")
}
