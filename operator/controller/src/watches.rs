//! Watches: keep every relevant object in a cache, and wake the worker of a cluster when one changes.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Node, PersistentVolume, PersistentVolumeClaim, Pod, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::ObjectMeta;
use kube::runtime::utils::Backoff;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, Resource};
use moncluster_api::storage::CephStorage;
use moncluster_api::{MonCluster, MonRecovery, label};
use serde::de::DeserializeOwned;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::api_client::WATCH_TIMEOUT_S;
use crate::decoded::{Decoded, Undecodable};
use crate::object_cache::{Key, ObjectCache};
use crate::observe::node;

/// The caches of all watched kinds.
#[derive(Clone, Default)]
pub struct Watches {
    /// MonClusters.
    pub clusters: ObjectCache<MonCluster>,
    /// Members' StatefulSets.
    pub stateful_sets: ObjectCache<StatefulSet>,
    /// Members' pods.
    pub pods: ObjectCache<Pod>,
    /// Members' PVCs.
    pub claims: ObjectCache<PersistentVolumeClaim>,
    pub services: ObjectCache<Service>,
    /// ConfigMaps.
    pub config_maps: ObjectCache<ConfigMap>,
    pub budgets: ObjectCache<PodDisruptionBudget>,
    pub policies: ObjectCache<NetworkPolicy>,
    pub nodes: ObjectCache<Node>,
    pub volumes: ObjectCache<PersistentVolume>,
    /// MonRecoveries.
    pub recoveries: ObjectCache<MonRecovery>,
    /// CephStorages.
    pub storages: ObjectCache<CephStorage>,
    wakers: Wakers,
    health: Health,
    undecodable: Skipped,
}

/// The objects that cannot be decoded and their kinds, by watch and UID.
#[derive(Clone, Default)]
struct Skipped(Arc<Mutex<SkippedObjects>>);
type SkippedObjects = BTreeMap<(usize, String), (String, Undecodable)>;

/// The workers to wake when something changes.
#[derive(Clone, Default)]
pub struct Wakers(Arc<Mutex<BTreeMap<Key, Arc<Notify>>>>, Arc<Notify>);

/// State of each watch.
#[derive(Clone, Default)]
struct Health(Arc<Mutex<BTreeMap<usize, State>>>);

#[derive(Debug, Clone)]
struct State {
    /// Whether the workers wait for this watch.
    is_required: bool,
    listed: bool,
    failing: Option<(Instant, Instant, String)>,
}

/// Maximum backoff before a failed watch is retried.
const BACKOFF_MAX: Duration = Duration::from_secs(4);
/// A watch counts as healthy after this long without an error.
const HEALTHY_AFTER: Duration = Duration::from_secs(10);

/// A ConfigMap can have 1 MiB, and any user can give it the label.
const CONFIG_MAPS_PER_PAGE: u32 = 10;
/// Twice the size of the largest `spec.config`.
const CONFIG_MAP_BYTES_MAX: usize = 140 << 10;

impl Watches {
    /// Runs all watches. An empty `namespaces` means all namespaces.
    pub fn run(&self, client: &Client, namespaces: &[String]) -> impl Future<Output = ()> + Send + use<> {
        let mut all: FuturesUnordered<BoxFuture<'static, ()>> = FuturesUnordered::new();
        let mut number = 0;
        let mut register = |is_required| {
            number += 1;
            self.health.register(number, is_required);
            number
        };
        let mut next = || register(true);
        let labelled = watcher::Config::default().labels(label::CLUSTER);
        let scopes: Vec<Option<&String>> =
            if namespaces.is_empty() { vec![None] } else { namespaces.iter().map(Some).collect() };
        for scope in scopes.iter().copied() {
            let anything = watcher::Config::default();
            all.push(self.watch(next(), api(client, scope), anything, &self.clusters));
            all.push(self.watch(next(), api(client, scope), labelled.clone(), &self.stateful_sets));
            all.push(self.watch(next(), api(client, scope), labelled.clone(), &self.pods));
            all.push(self.watch(next(), api(client, scope), labelled.clone(), &self.claims));
            all.push(self.watch(next(), api(client, scope), labelled.clone(), &self.services));
            let (paged, cache) = (labelled.clone().page_size(CONFIG_MAPS_PER_PAGE), &self.config_maps);
            all.push(self.watch_filtered(
                next(),
                api(client, scope),
                paged,
                cache,
                |_, _| true,
                strip_config_map,
            ));
            all.push(self.watch(next(), api(client, scope), labelled.clone(), &self.budgets));
            all.push(self.watch(next(), api(client, scope), labelled.clone(), &self.policies));
        }
        let nodes = Api::all(client.clone());
        let anything = watcher::Config::default;
        all.push(self.watch_filtered(
            next(),
            nodes,
            anything(),
            &self.nodes,
            node::has_relevant_change,
            node::strip_node,
        ));
        let volumes = Api::all(client.clone());
        all.push(self.watch_filtered(
            next(),
            volumes,
            anything(),
            &self.volumes,
            |_, _| true,
            node::strip_volume,
        ));
        // An older chart does not install these CRDs. Everything else works without them, so startup does not wait
        // for these watches. So only the API server can confirm that such an object does not exist.
        for scope in scopes {
            all.push(self.watch(register(false), api(client, scope), anything(), &self.recoveries));
            let is_relevant = |old: &CephStorage, new: &CephStorage| {
                old.spec != new.spec
                    || old.metadata.annotations != new.metadata.annotations
                    || old.metadata.deletion_timestamp != new.metadata.deletion_timestamp
            };
            let (api, cache) = (api(client, scope), &self.storages);
            all.push(self.watch_filtered(register(false), api, anything(), cache, is_relevant, |_| {}));
        }
        async move { while all.next().await.is_some() {} }
    }

    pub const fn wakers(&self) -> &Wakers {
        &self.wakers
    }

    /// Returns how long the longest-failing watch has been failing, or `None` until all initial lists are complete.
    pub fn lag(&self) -> Option<Duration> {
        self.health.lag()
    }

    /// Returns the errors of the failing watches.
    pub fn errors(&self) -> Vec<String> {
        self.health.errors()
    }

    /// Returns the objects that cannot be decoded, each with its kind.
    pub(crate) fn undecodable(&self) -> Vec<(String, Undecodable)> {
        self.undecodable.lock().values().cloned().collect()
    }

    fn watch<K>(
        &self,
        number: usize,
        api: Api<Decoded<K>>,
        config: watcher::Config,
        cache: &ObjectCache<K>,
    ) -> BoxFuture<'static, ()>
    where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
    {
        self.watch_filtered(number, api, config, cache, |_, _| true, |_| {})
    }

    /// Runs one watch. Only a change for which `is_relevant` holds wakes a worker; `strip` removes unused fields.
    fn watch_filtered<K>(
        &self,
        number: usize,
        api: Api<Decoded<K>>,
        config: watcher::Config,
        cache: &ObjectCache<K>,
        is_relevant: fn(&K, &K) -> bool,
        strip: fn(&mut K),
    ) -> BoxFuture<'static, ()>
    where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
    {
        let (cache, wakers, health) = (cache.clone(), self.wakers.clone(), self.health.clone());
        let skipped = self.undecodable.clone();
        Box::pin(async move {
            let mut events =
                watcher(api, config.timeout(WATCH_TIMEOUT_S)).backoff(WatchBackoff::default()).boxed();
            while let Some(event) = events.next().await {
                match event {
                    Ok(event) => {
                        // `Init` precedes each attempt to list, also one that fails.
                        if !matches!(event, watcher::Event::Init) {
                            health.record_success(number, matches!(event, watcher::Event::InitDone));
                        }
                        let Some(mut event) = skipped.filter(number, event, &cache) else { continue };
                        let gone = matches!(event, watcher::Event::Delete(_));
                        if let Some(object) = object_of(&mut event) {
                            strip(object);
                            let known = cache.get_like(object);
                            if gone || known.is_none_or(|known| is_relevant(&known, object)) {
                                wakers.wake_for(object.meta());
                            }
                        }
                        cache.handle_event(number, event);
                    }
                    Err(error) => {
                        tracing::debug!(kind = %K::kind(&()), %error, "watch interrupted");
                        health.record_failure(number, format!("cannot watch {}: {error}", K::plural(&())));
                    }
                }
            }
        })
    }
}

/// Returns the key of a CephStorage's worker, which no MonCluster can have.
pub(crate) fn storage_key((namespace, name): &Key) -> Key {
    (namespace.clone(), format!("cephstorage/{name}"))
}

fn api<K>(client: &Client, namespace: Option<&String>) -> Api<K>
where
    K: Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>,
{
    match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    }
}

fn object_of<K>(event: &mut watcher::Event<K>) -> Option<&mut K> {
    match event {
        watcher::Event::Apply(object)
        | watcher::Event::Delete(object)
        | watcher::Event::InitApply(object) => Some(object),
        watcher::Event::Init | watcher::Event::InitDone => None,
    }
}

/// Drops content that the operator cannot have written.
fn strip_config_map(map: &mut ConfigMap) {
    map.binary_data = None;
    map.data.take_if(|all| {
        all.iter().map(|(key, text)| key.len() + text.len()).sum::<usize>() > CONFIG_MAP_BYTES_MAX
    });
}

impl Skipped {
    /// Returns the event if its object is valid, and otherwise records the object.
    fn filter<K>(
        &self,
        watch: usize,
        event: watcher::Event<Decoded<K>>,
        cache: &ObjectCache<K>,
    ) -> Option<watcher::Event<K>>
    where
        K: Resource<DynamicType = ()> + Clone,
    {
        use watcher::Event::{Apply, Delete, Init, InitApply, InitDone};
        let is_deleted = matches!(event, Delete(_));
        let (object, rebuild): (_, fn(K) -> _) = match event {
            Init => {
                self.lock().retain(|(of, _), _| *of != watch);
                return Some(Init);
            }
            InitDone => return Some(InitDone),
            Apply(object) => (object, Apply),
            InitApply(object) => (object, InitApply),
            Delete(object) => (object, Delete),
        };
        let key = (watch, object.meta().uid.clone().unwrap_or_default());
        self.lock().remove(&key);
        match object.0 {
            Ok(object) => return Some(rebuild(object)),
            Err(_) if is_deleted => cache.record_deletion(&key.1),
            Err(object) => {
                let (kind, ObjectMeta { namespace, name, .. }) =
                    (K::kind(&()).into_owned(), &object.metadata);
                tracing::warn!(kind, namespace, name, error = object.error, "skipping an invalid object");
                self.lock().insert(key, (kind, *object));
            }
        }
        None
    }

    fn lock(&self) -> MutexGuard<'_, SkippedObjects> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Wakers {
    /// Returns the signal that wakes a cluster's worker.
    pub fn for_cluster(&self, key: &Key) -> Arc<Notify> {
        self.lock().entry(key.clone()).or_default().clone()
    }

    /// Returns the signal that there may be a new MonCluster.
    pub fn clusters(&self) -> Arc<Notify> {
        self.1.clone()
    }

    /// Removes the signal of a cluster whose worker has exited.
    pub fn remove(&self, key: &Key) {
        self.lock().remove(key);
    }

    fn wake_for(&self, meta: &ObjectMeta) {
        let namespace = meta.namespace.clone().unwrap_or_default();
        let cluster = meta.labels.as_ref().and_then(|labels| labels.get(label::CLUSTER));
        let known = self.lock();
        let storage =
            meta.labels.as_ref().and_then(|labels| labels.get(label::STORAGE)).or(meta.name.as_ref());
        if let Some(waker) =
            storage.and_then(|name| known.get(&storage_key(&(namespace.clone(), name.clone()))))
        {
            waker.notify_one();
        }
        match cluster {
            Some(cluster) => {
                if let Some(waker) = known.get(&(namespace, cluster.clone())) {
                    waker.notify_one();
                }
            }
            // A node or a volume concerns all clusters.
            None if namespace.is_empty() => known.values().for_each(|waker| waker.notify_one()),
            // A MonCluster, or a MonRecovery or CephStorage of one.
            None => {
                self.1.notify_one();
                let is_near = |(at, _): &Key| *at == namespace;
                match known.get(&(namespace.clone(), meta.name.clone().unwrap_or_default())) {
                    Some(waker) => waker.notify_one(),
                    None => known.iter().filter(|(key, _)| is_near(key)).for_each(|(_, it)| it.notify_one()),
                }
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Arc<Notify>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Health {
    fn register(&self, number: usize, is_required: bool) {
        self.lock().insert(number, State { is_required, listed: false, failing: None });
    }

    fn record_success(&self, number: usize, listed: bool) {
        if let Some(state) = self.lock().get_mut(&number) {
            state.listed |= listed;
            state.failing = None;
        }
    }

    fn record_failure(&self, number: usize, why: String) {
        let now = Instant::now();
        if let Some(state) = self.lock().get_mut(&number) {
            let since = state.failing.as_ref().map_or(now, |(since, ..)| *since);
            state.failing = Some((since, now, why));
        }
    }

    fn lag(&self) -> Option<Duration> {
        let states = self.lock();
        let required = || states.values().filter(|state| state.is_required);
        if required().any(|state| !state.listed) {
            return None;
        }
        let failing = required().filter_map(State::failing_since);
        Some(failing.map(|since| since.elapsed()).max().unwrap_or_default())
    }

    fn errors(&self) -> Vec<String> {
        let states = self.lock();
        let failing = states.values().filter(|state| state.failing_since().is_some() || !state.listed);
        failing.filter_map(|state| state.failing.as_ref().map(|(.., why)| why.clone())).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<usize, State>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn failing_since(&self) -> Option<Instant> {
        let (since, last, _) = self.failing.as_ref()?;
        (last.elapsed() < HEALTHY_AFTER).then_some(*since)
    }
}

/// Exponential backoff, starting at 500 ms.
#[derive(Debug, Default)]
struct WatchBackoff {
    failures: u32,
}

impl Iterator for WatchBackoff {
    type Item = Duration;

    fn next(&mut self) -> Option<Duration> {
        let delay = Duration::from_millis(500) * 2u32.pow(self.failures.min(3));
        self.failures += 1;
        Some(delay.min(BACKOFF_MAX))
    }
}

impl Backoff for WatchBackoff {
    fn reset(&mut self) {
        self.failures = 0;
    }
}
