//! Tells the authors of custom resources that cannot be decoded why. Such an object is older than its CRD's schema.

use kube::api::{Api, ApiResource, DynamicObject, Patch, PatchParams, PostParams};
use moncluster_api::storage::{CephStorage, CephStorageSpec};
use moncluster_api::{Condition, MonCluster, MonClusterSpec, MonRecovery, MonRecoverySpec, RecoveryPhase};
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::decoded::Undecodable;
use crate::worker::WorkerContext;

/// Writes the status of each such object. A write that fails is repeated by the next call.
pub(crate) async fn report(context: &WorkerContext) {
    let all = context.watches.undecodable();
    context.metrics.set_undecodable(all.iter().map(|(kind, it)| (kind.as_str(), &it.metadata)));
    for (kind, object) in all {
        let (resource, why) = match kind.as_str() {
            "MonCluster" => (ApiResource::erase::<MonCluster>(&()), explain::<MonClusterSpec>(&object)),
            "CephStorage" => (ApiResource::erase::<CephStorage>(&()), explain::<CephStorageSpec>(&object)),
            "MonRecovery" => (ApiResource::erase::<MonRecovery>(&()), explain::<MonRecoverySpec>(&object)),
            _ => continue,
        };
        if let Err(error) = write_status(context, &resource, &object, &why).await {
            let meta = &object.metadata;
            tracing::warn!(kind, namespace = meta.namespace, name = meta.name, %error, "cannot write the status");
        }
    }
}

fn explain<Spec: DeserializeOwned>(object: &Undecodable) -> String {
    let of_spec = serde_path_to_error::deserialize::<_, Spec>(&object.json["spec"]).err();
    let why = of_spec.map_or_else(|| object.error.clone(), |error| format!("spec.{error}"));
    format!("nothing is reconciled until this is corrected: {why}").chars().take(512).collect()
}

async fn write_status(
    context: &WorkerContext,
    resource: &ApiResource,
    object: &Undecodable,
    why: &str,
) -> kube::Result<()> {
    let [namespace, name] =
        [&object.metadata.namespace, &object.metadata.name].map(|it| it.as_deref().unwrap_or_default());
    let api = Api::<DynamicObject>::namespaced_with(context.client.clone(), namespace, resource);
    let mut json = object.json.clone();
    if resource.kind == "MonRecovery" {
        if json["status"]["message"] != why {
            let change = json!({"status": {"phase": RecoveryPhase::Failed, "message": why}});
            api.patch_status(name, &PatchParams::default(), &Patch::Merge(change)).await?;
        }
        return Ok(());
    }
    let generation = json["metadata"]["generation"].as_i64().unwrap_or(0);
    let status = &mut json["status"];
    let mut conditions = serde_json::from_value(status["conditions"].take()).unwrap_or_default();
    Condition::set_not_ready(&mut conditions, generation, context.clock.now().into(), "InvalidSpec", why);
    (status["conditions"], status["observedGeneration"]) = (json!(conditions), generation.into());
    if json != object.json {
        let changed = serde_json::from_value(json).map_err(kube::Error::SerdeError)?;
        api.replace_status(name, &PostParams::default(), &changed).await?;
    }
    Ok(())
}
