//! Decodes each object of a list or watch alone, so that an invalid one does not hide the others.

use std::borrow::Cow;

use kube::Resource;
use kube::api::ObjectMeta;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// An object, or its JSON if that does not fit the type. kube's `DeserializeGuard` drops the JSON, and fails on
/// invalid metadata, such as a time in `managedFields` that is out of range.
#[derive(Debug, Clone)]
pub(crate) struct Decoded<K>(pub(crate) Result<K, Box<Undecodable>>);

#[derive(Debug, Clone)]
pub(crate) struct Undecodable {
    /// Only the identity and the version.
    pub(crate) metadata: ObjectMeta,
    pub(crate) json: Value,
    pub(crate) error: String,
}

impl<'de, K: DeserializeOwned> Deserialize<'de> for Decoded<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut json = Value::deserialize(deserializer)?;
        if let Some(fields) = json.pointer_mut("/metadata/managedFields") {
            fields.take();
        }
        Ok(Self(K::deserialize(&json).map_err(|error| {
            let [namespace, name, uid, resource_version] = ["namespace", "name", "uid", "resourceVersion"]
                .map(|it| json["metadata"][it].as_str().map(String::from));
            let metadata = ObjectMeta { namespace, name, uid, resource_version, ..ObjectMeta::default() };
            Box::new(Undecodable { metadata, json, error: error.to_string() })
        })))
    }
}

impl<K: Resource> Resource for Decoded<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(of: &K::DynamicType) -> Cow<'_, str> {
        K::kind(of)
    }

    fn group(of: &K::DynamicType) -> Cow<'_, str> {
        K::group(of)
    }

    fn version(of: &K::DynamicType) -> Cow<'_, str> {
        K::version(of)
    }

    fn plural(of: &K::DynamicType) -> Cow<'_, str> {
        K::plural(of)
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.as_ref().map_or_else(|it| &it.metadata, K::meta)
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.as_mut().map_or_else(|it| &mut it.metadata, K::meta_mut)
    }
}
