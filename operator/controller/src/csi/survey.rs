//! Finds the CSI drivers that run, and the Pending PVCs of the operator's StorageClasses.
//!
//! These objects are listed in pages and not watched, so that the operator's memory does not grow with them.

use std::collections::BTreeSet;
use std::fmt::Debug;

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::api::storage::v1::CSINode;
use kube::api::{Api, ListParams};
use kube::{Client, Resource, ResourceExt};
use moncluster_api::Moment;
use moncluster_storage::{CsiFacts, PendingClaim};
use serde::de::DeserializeOwned;
use tokio::time::{Duration, sleep};

use crate::error::{Error, api_error};
use crate::worker::WorkerContext;

const OBJECTS_PER_PAGE: u32 = 100;
/// The pause after a survey, for each request that it has sent. A large cluster is thus surveyed less often.
const PAUSE_PER_REQUEST: Duration = Duration::from_secs(5);
/// Maximum length of an event's message in the status, in characters.
const MESSAGE_MAX: usize = 400;

pub(super) async fn run(tools: &WorkerContext, namespaces: &[String]) {
    loop {
        let storages = tools.watches.storages.filter(|_| true);
        let statuses = storages.iter().filter_map(|it| it.status.as_ref());
        let classes: BTreeSet<_> = statuses.flat_map(|it| it.storage_classes.clone()).collect();
        let unlisted = storages.iter().filter(|_| tools.defaults.csi_config_maps.is_empty());
        let pod_namespaces = unlisted.filter_map(|it| it.namespace()).collect();
        let mut survey = Survey { client: tools.client.clone(), requests: 0 };
        let facts = if classes.is_empty() {
            None
        } else {
            Some(survey.collect(&classes, namespaces, pod_namespaces).await)
        };
        tools.csi.lock().facts = facts.map(|it| it.map_err(|error| error.message()));
        sleep(PAUSE_PER_REQUEST * survey.requests.max(1)).await;
    }
}

struct Survey {
    client: Client,
    requests: u32,
}

impl Survey {
    async fn collect(
        &mut self,
        classes: &BTreeSet<String>,
        namespaces: &[String],
        pod_namespaces: BTreeSet<String>,
    ) -> Result<CsiFacts, Error> {
        let (mut facts, client) = (CsiFacts::default(), self.client.clone());
        let add_drivers =
            |node: CSINode| facts.drivers.extend(node.spec.drivers.into_iter().map(|it| it.name));
        self.visit(Api::all(client.clone()), ListParams::default(), add_drivers).await?;

        for namespace in pod_namespaces.into_iter().filter(|_| !facts.drivers.is_empty()) {
            let pods = Api::namespaced(client.clone(), &namespace);
            let mounted = facts.mounted_config_maps.entry(namespace).or_default();
            let add = |pod: Pod| mounted.extend(super::config_maps_of(&pod).cloned());
            self.visit(pods, ListParams::default(), add).await?;
        }

        let mut scopes: Vec<_> = namespaces.iter().map(|it| Api::namespaced(client.clone(), it)).collect();
        scopes.extend(namespaces.is_empty().then(|| Api::all(client.clone())));
        for api in scopes {
            let keep_oldest = |claim| {
                if let Some((class, claim)) =
                    pending_claim(&claim).filter(|(class, _)| classes.contains(class))
                    && facts.pending.get(&class).is_none_or(|known| claim.created < known.created)
                {
                    facts.pending.insert(class, claim);
                }
            };
            self.visit(api, ListParams::default(), keep_oldest).await?;
        }

        for claim in facts.pending.values_mut() {
            let warnings = ListParams::default().fields(&format!("regarding.uid={},type=Warning", claim.uid));
            let mut last = None;
            let keep_last = |event: Event| {
                let version = event.resource_version().and_then(|it| it.parse::<u64>().ok());
                last = last.take().max(version.zip(event.note));
            };
            self.visit(Api::namespaced(client.clone(), &claim.namespace), warnings, keep_last).await?;
            claim.warning = last.map(|(_, note)| note.chars().take(MESSAGE_MAX).collect());
        }
        Ok(facts)
    }

    async fn visit<K>(&mut self, api: Api<K>, params: ListParams, mut see: impl FnMut(K)) -> Result<(), Error>
    where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug,
    {
        let mut params = params.limit(OBJECTS_PER_PAGE);
        loop {
            self.requests += 1;
            let page =
                api.list(&params).await.map_err(api_error(format!("cannot list {}", K::plural(&()))))?;
            page.items.into_iter().for_each(&mut see);
            params.continue_token = page.metadata.continue_.filter(|it| !it.is_empty());
            if params.continue_token.is_none() {
                return Ok(());
            }
        }
    }
}

/// Returns a PVC with its class, if it is Pending.
fn pending_claim(claim: &PersistentVolumeClaim) -> Option<(String, PendingClaim)> {
    claim.status.as_ref()?.phase.as_ref().filter(|it| *it == "Pending")?;
    let fact = PendingClaim {
        namespace: claim.namespace()?,
        name: claim.name_any(),
        uid: claim.uid()?,
        created: Moment::from(claim.creation_timestamp()?.0),
        warning: None,
    };
    Some((claim.spec.as_ref()?.storage_class_name.clone()?, fact))
}
