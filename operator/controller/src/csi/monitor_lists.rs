//! Keeps the monitors' addresses current in the ConfigMaps of ceph-csi.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolume, Pod};
use kube::ResourceExt;
use kube::api::{Api, ListParams, Patch, PatchParams};
use moncluster_api::{MonCluster, ObjectNames, label};
use moncluster_storage::{ListInput, ListedCluster, MonitorList};
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::time::{Duration, Instant, sleep};

use crate::observe::node::CLUSTER_ID;
use crate::watches::Watches;
use crate::worker::WorkerContext;

const KEY: &str = "config.json";
/// How often the caches are checked for changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How often the ConfigMaps are read without a change, because other writers may have replaced their content.
const READ_INTERVAL: Duration = Duration::from_secs(10);

pub(super) async fn run(tools: &WorkerContext, namespaces: &[String]) {
    let mut last: Option<(ListInput, Instant)> = None;
    let mut refreshed_versions = BTreeMap::new();
    while !tools.defaults.csi_config_maps.is_empty() {
        sleep(CHECK_INTERVAL).await;
        // An incomplete cache would look like deleted clusters.
        if tools.watches.lag().is_none_or(|lag| !lag.is_zero()) {
            continue;
        }
        let input = observe(&tools.watches, namespaces);
        if last.as_ref().is_some_and(|(known, at)| *known == input && at.elapsed() < READ_INTERVAL) {
            continue;
        }
        let mut errors = BTreeMap::new();
        for (namespace, name) in &tools.defaults.csi_config_maps {
            let api = Api::namespaced(tools.client.clone(), namespace);
            let updated = update(&api, name, &input).await;
            // The right to patch privileged pods would defeat the limit to some namespaces.
            if let Ok((version, _)) = &updated
                && (namespaces.is_empty() || namespaces.contains(namespace))
                && refreshed_versions.get(&(namespace, name)) != Some(version)
            {
                match refresh_pods(&Api::namespaced(tools.client.clone(), namespace), name, version).await {
                    Ok(()) => drop(refreshed_versions.insert((namespace, name), version.clone())),
                    Err(error) => tracing::warn!(namespace, "cannot annotate the pods of ceph-csi: {error}"),
                }
            }
            let found = updated.map(|(_, conflicts)| conflicts).unwrap_or_else(|error| {
                let why = match error.downcast_ref() {
                    Some(kube::Error::Api(status)) if status.code == 404 => {
                        "it does not exist: recreate it with `helm upgrade` of the driver's release".into()
                    }
                    Some(kube::Error::Api(status)) => status.message.clone(),
                    _ => format!("{error:#}"),
                };
                input.clusters.iter().map(|it| (it.name.clone(), why.clone())).collect()
            });
            for (cluster, why) in found {
                errors.insert(cluster, format!("cannot update ConfigMap {namespace}/{name}: {why}"));
            }
        }
        let known = &mut tools.csi.lock().list_errors;
        for (cluster, error) in errors.iter().filter(|&(cluster, error)| known.get(cluster) != Some(error)) {
            tracing::warn!(cluster, "{error}");
        }
        (*known, last) = (errors, Some((input, Instant::now())));
    }
}

fn observe(watches: &Watches, namespaces: &[String]) -> ListInput {
    let mut clusters = watches.clusters.filter(|_| true);
    clusters.sort_by_key(|it| it.creation_timestamp());
    let listed = |cluster: &MonCluster| {
        let (namespace, name) = (cluster.namespace().unwrap_or_default(), cluster.name_any());
        let config = watches.config_maps.get(&namespace, &ObjectNames { cluster: &name }.client_config());
        ListedCluster {
            name: format!("{namespace}/{name}"),
            fsid: cluster.status.as_ref().and_then(|it| it.fsid.clone()),
            msgr1: cluster.status.as_ref().is_some_and(|it| it.endpoints.msgr1),
            config: config.and_then(|it| it.data.as_ref()?.get(KEY).cloned()),
        }
    };
    let id = |it: &PersistentVolume| {
        it.spec.as_ref()?.csi.as_ref()?.volume_attributes.as_ref()?.get(CLUSTER_ID).cloned()
    };
    ListInput {
        clusters: clusters.iter().map(|it| listed(it)).collect(),
        ids_in_use: watches.volumes.filter(|_| true).iter().filter_map(|it| id(it)).collect(),
        namespaces: namespaces.to_vec(),
    }
}

/// Returns the `resourceVersion` of the ConfigMap, and the clusters that get no entry, each with the reason.
async fn update(
    api: &Api<ConfigMap>,
    name: &str,
    input: &ListInput,
) -> Result<(String, BTreeMap<String, String>)> {
    let mut map = api.get(name).await?;
    let before = MonitorList {
        entries: parse(map.data.as_ref(), KEY)?,
        owners: parse(map.metadata.annotations.as_ref(), label::CSI_OWNERS)?,
    };
    let mut list = before.clone();
    let conflicts = list.update(input);
    // The chart's controller pods start only when the key exists.
    if list != before || map.data.as_ref().is_none_or(|it| !it.contains_key(KEY)) {
        let patch = json!({
            "metadata": {
                "resourceVersion": map.resource_version(),
                "annotations": {label::CSI_OWNERS: json!(list.owners).to_string()},
            },
            "data": {KEY: format!("{:#}", json!(list.entries))},
        });
        map = api.patch(name, &PatchParams::default(), &Patch::Merge(patch)).await?;
        tracing::info!(namespace = map.namespace(), name, "updated the monitor list of ceph-csi");
    }
    Ok((map.resource_version().unwrap_or_default(), conflicts))
}

/// Annotates the pods that mount a ConfigMap, so that their kubelets update the files at once instead of within 90 s.
/// The provisioner waits five minutes before it retries a PVC whose cluster was not in the file.
async fn refresh_pods(api: &Api<Pod>, config_map: &str, version: &str) -> kube::Result<()> {
    let patch = Patch::Merge(json!({"metadata": {"annotations": {label::CSI_LIST: version}}}));
    for pod in api.list(&ListParams::default()).await? {
        if super::config_maps_of(&pod).any(|it| it == config_map)
            && pod.annotations().get(label::CSI_LIST).is_none_or(|it| it != version)
        {
            api.patch(&pod.name_any(), &PatchParams::default(), &patch).await?;
        }
    }
    Ok(())
}

/// Helm charts write an unset value as nothing, or as `null`.
fn parse<T: DeserializeOwned + Default>(texts: Option<&BTreeMap<String, String>>, key: &str) -> Result<T> {
    let text = texts.and_then(|it| it.get(key)).filter(|it| !it.trim().is_empty());
    let value = serde_json::from_str::<Option<T>>(text.map_or("null", String::as_str));
    Ok(value.with_context(|| format!("{key} is invalid"))?.unwrap_or_default())
}
