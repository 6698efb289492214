//! Creates and updates this cluster's objects, and never modifies foreign ones.
//!
//! An object is created if its name is free. An existing object is read first, and updated only if its label shows
//! that it belongs to this cluster, with the resourceVersion that was read as precondition.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ListParams, ObjectMeta, Patch, PatchParams, PostParams};
use kube::{Resource, ResourceExt};
use moncluster_api::label;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::build;
use crate::decoded::Decoded;
use crate::error::{Error, api_error, is_status};
use crate::execute::Object;
use crate::object_cache::ObjectCache;
use crate::worker::Worker;

/// A resourceVersion that no object has. A server-side apply with it either creates the object or fails. Unlike a
/// plain create, it sets field ownership like any other apply.
const CREATE_ONLY_VERSION: &str = "1";

impl Worker {
    /// Returns whether an object belongs to this cluster, according to its label.
    pub(crate) fn owns(&self, meta: &ObjectMeta) -> bool {
        meta.namespace.as_deref() == Some(self.namespace()) && build::owned_by_cluster(meta, self.name())
    }

    /// Returns whether an object was orphaned by an earlier owner, and is to be adopted.
    pub(crate) fn needs_owner(&self, meta: &ObjectMeta) -> bool {
        !self.state.is_terminating && is_orphan(meta)
    }

    /// Returns the manifest for an existing object. A terminating owner does not take back what
    /// `kubectl delete --cascade=orphan` has released, because that would be deleted with it.
    pub(crate) fn manifest_for(&self, wanted: &impl Serialize, present: &ObjectMeta) -> Value {
        let mut wanted = json!(wanted);
        if self.state.is_terminating
            && is_orphan(present)
            && let Some(metadata) = wanted["metadata"].as_object_mut()
        {
            metadata.retain(|key, _| key != "ownerReferences");
        }
        wanted
    }

    /// Creates or updates an object of a watched kind.
    pub(crate) async fn apply<K: Object>(
        &mut self,
        cache: &ObjectCache<K>,
        wanted: &impl Serialize,
    ) -> Result<(), Error> {
        let wanted = &json!(wanted);
        let name = name_of(wanted);
        let present = match cache.get(self.namespace(), name) {
            Some(known) => {
                let live = self.get_live::<K>(name).await?;
                if live.is_none() {
                    cache.record_deletion(&known.uid().unwrap_or_default());
                }
                live
            }
            None => None,
        };
        let made = self.put(wanted, present).await?;
        self.state.applied.record(wanted, made.meta());
        cache.record_write(made);
        Ok(())
    }

    /// Creates or updates a Secret.
    pub(crate) async fn put_secret(
        &mut self,
        wanted: &impl Serialize,
        present: Option<Secret>,
    ) -> Result<(), Error> {
        let wanted = &json!(wanted);
        let made = self.put(wanted, present).await?;
        self.state.applied.record(wanted, made.meta());
        self.state.secrets.insert(name_of(wanted).to_owned(), (Instant::now(), Some(made)));
        Ok(())
    }

    async fn put<K: Object>(&self, wanted: &Value, present: Option<K>) -> Result<K, Error> {
        let name = name_of(wanted);
        let what = || format!("cannot apply {} {name}", K::kind(&()));
        let present = match present {
            Some(present) => present,
            None => match self.server_side_apply(wanted, CREATE_ONLY_VERSION).await {
                Err(error) if is_status(&error, 409) => {
                    self.get_live(name).await?.ok_or_else(|| Error::Stale(what()))?
                }
                made => return made.map_err(api_error(what())),
            },
        };
        if !self.owns(present.meta()) {
            return Err(Error::NameTaken(format!("{} {name}", K::kind(&()))));
        }
        let version = present.resource_version().unwrap_or_default();
        let wanted = &self.manifest_for(wanted, present.meta());
        let made: K = self.server_side_apply(wanted, &version).await.map_err(api_error(what()))?;
        if !build::can_be_pruned(made.meta(), self.name()) {
            return Ok(made);
        }
        // Omitting the label from the apply does not remove it if another field manager owns it.
        let params = PatchParams::default();
        let change = Patch::Merge(build::no_prune_patch());
        self.api::<K>().patch(name, &params, &change).await.map_err(api_error(what()))
    }

    /// Sends a server-side apply with this operator's field manager.
    async fn server_side_apply<K: Object>(&self, wanted: &Value, version: &str) -> Result<K, kube::Error> {
        let mut wanted = wanted.clone();
        wanted["metadata"]["resourceVersion"] = version.into();
        let params = PatchParams::apply(label::FIELD_OWNER).force();
        self.api::<K>().patch(name_of(&wanted), &params, &Patch::Apply(&wanted)).await
    }

    /// Creates an object that is never updated. Fails if it already exists.
    pub(crate) async fn create<K: Object>(
        &self,
        cache: &ObjectCache<K>,
        wanted: &impl Serialize,
    ) -> Result<(), Error> {
        let wanted = &json!(wanted);
        let name = name_of(wanted);
        let what = format!("cannot create {} {name}", K::kind(&()));
        let object: K = serde_json::from_value(wanted.clone()).map_err(|_| Error::Unknown(what.clone()))?;
        match self.api::<K>().create(&PostParams::default(), &object).await {
            Ok(made) => {
                cache.record_write(made);
                Ok(())
            }
            Err(error) if is_status(&error, 409) => match self.get_live::<K>(name).await? {
                Some(live) if !self.owns(live.meta()) => {
                    Err(Error::NameTaken(format!("{} {name}", K::kind(&()))))
                }
                // An earlier request may have created the object, and its response was lost.
                live => {
                    live.into_iter().for_each(|live| cache.record_write(live));
                    Err(api_error(what)(error))
                }
            },
            Err(error) => Err(api_error(what)(error)),
        }
    }

    /// Creates a write-once Secret. An existing one is accepted: an administrator may have restored it.
    pub(crate) async fn create_secret(&mut self, wanted: &Secret) -> Result<(), Error> {
        let name = wanted.name_any();
        let what = format!("cannot create Secret {name}");
        match self.api::<Secret>().create(&PostParams::default(), wanted).await {
            Ok(made) => {
                self.state.secrets.insert(name, (Instant::now(), Some(made)));
                Ok(())
            }
            Err(error) if is_status(&error, 409) => {
                self.state.secrets.remove(&name);
                Ok(())
            }
            Err(error) => Err(api_error(what)(error)),
        }
    }

    pub(crate) async fn live_secret(&self, name: &str) -> Result<Option<Secret>, Error> {
        self.get_live(name).await
    }

    pub(crate) async fn get_live<K: Object>(&self, name: &str) -> Result<Option<K>, Error> {
        let api: Api<K> = self.api();
        api.get_opt(name).await.map_err(api_error(format!("cannot read {} {name}", K::kind(&()))))
    }

    /// Lists the custom resources of a kind in this namespace from the API server. Without their CRD there are none.
    pub(crate) async fn list_live<K: Object>(&self) -> Result<Vec<Decoded<K>>, Error> {
        match self.api::<Decoded<K>>().list(&ListParams::default()).await {
            Ok(list) => Ok(list.items),
            Err(error) if is_status(&error, 404) => Ok(Vec::new()),
            Err(error) => Err(api_error(format!("cannot list {}", K::plural(&())))(error)),
        }
    }
}

/// Results of the last applies. If the API server or a webhook mutates a field, applying it again would have no
/// effect and would delay all other actions.
#[derive(Debug, Default)]
pub(crate) struct Applied(BTreeMap<String, (u64, Option<String>)>);

impl Applied {
    fn record(&mut self, wanted: &Value, made: &ObjectMeta) {
        self.0.insert(key_of(wanted), (digest(wanted), made.resource_version.clone()));
    }

    /// Returns whether an object is the result of exactly this apply, and unchanged since.
    pub(crate) fn is_result(&self, wanted: &Value, present: &ObjectMeta) -> bool {
        let known = self.0.get(&key_of(wanted));
        known.is_some_and(|(of, version)| *of == digest(wanted) && *version == present.resource_version)
    }
}

fn is_orphan(meta: &ObjectMeta) -> bool {
    meta.owner_references.as_ref().is_none_or(Vec::is_empty)
}

fn key_of(object: &Value) -> String {
    format!("{} {}", object["kind"].as_str().unwrap_or_default(), name_of(object))
}

/// Returns a hash. The object itself is not stored, because it may be a Secret.
fn digest(object: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    object.to_string().hash(&mut hasher);
    hasher.finish()
}

pub(crate) fn name_of(object: &Value) -> &str {
    object.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default()
}
