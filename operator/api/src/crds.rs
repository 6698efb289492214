//! The CustomResourceDefinitions: the derived schemas, narrowed to what the types can hold.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSON, JSONSchemaProps, JSONSchemaPropsOrArray, JSONSchemaPropsOrBool,
};
use kube::CustomResourceExt;

use crate::storage::CephStorage;
use crate::{MonCluster, MonRecovery};

/// Returns the definitions of MonCluster, MonRecovery and CephStorage.
pub fn crds() -> [CustomResourceDefinition; 3] {
    let mut all = [MonCluster::crd(), MonRecovery::crd(), CephStorage::crd()];
    let versions = all.iter_mut().flat_map(|crd| &mut crd.spec.versions);
    for schema in versions.filter_map(|it| it.schema.as_mut()?.open_api_v3_schema.as_mut()) {
        bound_integers(schema);
        // kstatus takes an object without `observedGeneration` for reconciled.
        let status = schema.properties.as_mut().and_then(|all| all.get_mut("status"));
        if let Some(status) = status
            .filter(|it| it.properties.as_ref().is_some_and(|all| all.contains_key("observedGeneration")))
        {
            status.default = Some(JSON(serde_json::json!({"observedGeneration": 0})));
        }
    }
    all
}

/// The API server accepts any 64-bit integer for these formats.
fn bound_integers(schema: &mut JSONSchemaProps) {
    let range = match schema.format.as_deref() {
        Some("uint32") => Some((0, f64::from(u32::MAX))),
        Some("int32") => Some((i32::MIN, f64::from(i32::MAX))),
        _ => None,
    };
    if let Some((least, most)) = range {
        schema.minimum.get_or_insert_with(|| least.into());
        schema.maximum.get_or_insert(most);
    }
    schema.properties.iter_mut().flat_map(|all| all.values_mut()).for_each(bound_integers);
    if let Some(JSONSchemaPropsOrArray::Schema(item)) = &mut schema.items {
        bound_integers(item);
    }
    if let Some(JSONSchemaPropsOrBool::Schema(value)) = &mut schema.additional_properties {
        bound_integers(value);
    }
}
