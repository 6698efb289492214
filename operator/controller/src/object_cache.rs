//! A cache of all objects of one kind, filled by the watches and by this operator's own writes.
//!
//! A watch may lag, repeat events, or relist from a stale server. So an older version never replaces a newer one.
//! The operator's own writes are visible immediately: a decision must not be based on the state before the previous
//! action.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use kube::Resource;
use kube::runtime::watcher::Event;
use tokio::time::Instant;

/// Objects by namespace and name. Clones share the content.
pub struct ObjectCache<K>(Arc<Mutex<Inner<K>>>);

struct Inner<K> {
    objects: BTreeMap<Key, CacheEntry<K>>,
    /// Objects of a list in progress, by watch ID.
    lists: BTreeMap<usize, Vec<K>>,
    /// Tombstones: UIDs of objects that are known to be deleted.
    tombstones: BTreeMap<String, Instant>,
}

struct CacheEntry<K> {
    object: Arc<K>,
    /// ID of the watch that reported the object; `None` for the operator's own write.
    from: Option<usize>,
    written: Option<Instant>,
    /// Time at which a list first lacked the object. The list may predate the operator's own write.
    unlisted: Option<Instant>,
}

impl<K> CacheEntry<K> {
    /// An unlisted object counts as deleted if no event reports it within `LISTS_LAG_MAX`.
    fn exists(&self) -> bool {
        self.unlisted.is_none_or(|since| since.elapsed() < LISTS_LAG_MAX)
    }
}

/// Namespace (empty for cluster-scoped objects) and name.
pub type Key = (String, String);

/// Maximum time for which a list may lack the operator's own write.
const LISTS_LAG_MAX: Duration = Duration::from_secs(10);
/// Lifetime of a tombstone: the time for which a watch may still report a deleted object.
const TOMBSTONE_TTL: Duration = Duration::from_secs(300);

impl<K> Clone for ObjectCache<K> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K> Default for ObjectCache<K> {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Inner {
            objects: BTreeMap::new(),
            lists: BTreeMap::new(),
            tombstones: BTreeMap::new(),
        })))
    }
}

impl<K: Resource<DynamicType = ()> + Clone> ObjectCache<K> {
    /// Returns the object with this name.
    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        let inner = self.lock();
        let held = inner.objects.get(&(namespace.to_owned(), name.to_owned())).filter(|held| held.exists());
        held.map(|held| held.object.clone())
    }

    /// Returns the cached object with the same namespace and name as `object`.
    pub fn get_like(&self, object: &K) -> Option<Arc<K>> {
        let (namespace, name) = key_of(object);
        self.get(&namespace, &name)
    }

    /// Returns the matching objects, sorted by key.
    pub fn filter(&self, fits: impl Fn(&K) -> bool) -> Vec<Arc<K>> {
        let inner = self.lock();
        let there = inner.objects.values().filter(|held| held.exists() && fits(&held.object));
        there.map(|held| held.object.clone()).collect()
    }

    /// Stores the API server's response to one of the operator's writes.
    pub fn record_write(&self, object: K) {
        let mut inner = self.lock();
        inner.put(object, None, Some(Instant::now()));
    }

    /// Records that an object was deleted.
    pub fn record_deletion(&self, uid: &str) {
        self.lock().record_deletion(uid);
    }

    /// Handles a watch event.
    pub fn handle_event(&self, watch: usize, event: Event<K>) {
        let mut inner = self.lock();
        match event {
            Event::Apply(object) => inner.put(object, Some(watch), None),
            Event::Delete(object) => {
                if let Some(uid) = &object.meta().uid {
                    inner.record_deletion(uid);
                }
            }
            Event::Init => {
                inner.lists.insert(watch, Vec::new());
            }
            Event::InitApply(object) => inner.lists.entry(watch).or_default().push(object),
            Event::InitDone => {
                let list = inner.lists.remove(&watch).unwrap_or_default();
                inner.replace(watch, list);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner<K>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Resource<DynamicType = ()> + Clone> Inner<K> {
    fn put(&mut self, object: K, from: Option<usize>, written: Option<Instant>) {
        let uid = object.meta().uid.clone().unwrap_or_default();
        if self.tombstones.get(&uid).is_some_and(|since| since.elapsed() < TOMBSTONE_TTL) {
            return;
        }
        let key = key_of(&object);
        let newest = self.objects.get(&key).is_none_or(|held| version(&object) >= version(&*held.object));
        if newest {
            let written = written.or_else(|| self.objects.get(&key).and_then(|held| held.written));
            let from = from.or_else(|| self.objects.get(&key).and_then(|held| held.from));
            self.objects.insert(key, CacheEntry { object: Arc::new(object), from, written, unlisted: None });
        }
    }

    fn record_deletion(&mut self, uid: &str) {
        self.tombstones.retain(|_, since| since.elapsed() < TOMBSTONE_TTL);
        self.tombstones.insert(uid.to_owned(), Instant::now());
        self.objects.retain(|_, held| held.object.meta().uid.as_deref() != Some(uid));
    }

    fn replace(&mut self, watch: usize, list: Vec<K>) {
        let listed: Vec<Key> = list.iter().map(key_of).collect();
        self.objects.retain(|key, held| {
            if listed.contains(key) || held.from.is_some_and(|from| from != watch) {
                return true;
            }
            held.unlisted = held.unlisted.or_else(|| Some(Instant::now()));
            held.written.is_some_and(|at| !is_visible_in_lists(at))
        });
        for object in list {
            // Resource versions go backwards when etcd is restored from a backup. The list is then authoritative,
            // except for the operator's writes made while it was in flight.
            let key = key_of(&object);
            if self.objects.get(&key).is_some_and(|held| held.written.is_none_or(is_visible_in_lists)) {
                self.objects.remove(&key);
            }
            self.put(object, Some(watch), None);
        }
    }
}

/// Returns whether a write is old enough that any list reflects it.
fn is_visible_in_lists(written: Instant) -> bool {
    written.elapsed() >= LISTS_LAG_MAX
}

fn key_of<K: Resource>(object: &K) -> Key {
    let meta = object.meta();
    (meta.namespace.clone().unwrap_or_default(), meta.name.clone().unwrap_or_default())
}

/// Returns the resourceVersion as a number. It is etcd's revision, which increases monotonically.
fn version<K: Resource>(object: &K) -> u64 {
    object.meta().resource_version.as_ref().and_then(|version| version.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::api::ObjectMeta;

    use super::*;

    fn object(uid: &str, version: u64) -> ConfigMap {
        let metadata = ObjectMeta {
            name: Some("a".into()),
            namespace: Some("n".into()),
            uid: Some(uid.into()),
            resource_version: Some(version.to_string()),
            ..ObjectMeta::default()
        };
        ConfigMap { metadata, ..ConfigMap::default() }
    }

    fn cached(cache: &ObjectCache<ConfigMap>) -> Option<(String, String)> {
        let found = cache.get("n", "a")?;
        Some((found.metadata.uid.clone()?, found.metadata.resource_version.clone()?))
    }

    #[tokio::test(start_paused = true)]
    async fn older_version_never_replaces_newer() {
        let cache = ObjectCache::default();
        cache.handle_event(0, Event::Apply(object("x", 5)));
        cache.record_write(object("x", 7));
        cache.handle_event(0, Event::Apply(object("x", 6)));
        assert_eq!(cached(&cache), Some(("x".into(), "7".into())));
        // A stale list.
        for event in [Event::Init, Event::InitDone] {
            cache.handle_event(0, event);
        }
        assert_eq!(cached(&cache), Some(("x".into(), "7".into())));
        tokio::time::advance(LISTS_LAG_MAX).await;
        for event in [Event::Init, Event::InitDone] {
            cache.handle_event(0, event);
        }
        assert_eq!(cached(&cache), None);
    }

    /// The object was deleted without a watch event, and only a list shows that. It must not stay cached forever.
    #[tokio::test(start_paused = true)]
    async fn written_object_missing_from_list_expires() {
        let cache = ObjectCache::default();
        cache.record_write(object("x", 7));
        for event in [Event::Init, Event::InitDone] {
            cache.handle_event(0, event);
        }
        assert!(cached(&cache).is_some());
        tokio::time::advance(LISTS_LAG_MAX).await;
        assert!(cached(&cache).is_none() && cache.filter(|_| true).is_empty());
        cache.handle_event(0, Event::Apply(object("x", 8)));
        assert!(cached(&cache).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn tombstone_blocks_deleted_object_but_not_its_successor() {
        let cache = ObjectCache::default();
        cache.handle_event(0, Event::Apply(object("x", 5)));
        cache.record_deletion("x");
        cache.handle_event(0, Event::Apply(object("x", 6)));
        assert_eq!(cached(&cache), None);
        cache.handle_event(0, Event::Apply(object("y", 8)));
        assert_eq!(cached(&cache), Some(("y".into(), "8".into())));
    }

    #[tokio::test(start_paused = true)]
    async fn list_wins_after_etcd_restore() {
        let cache = ObjectCache::default();
        cache.handle_event(0, Event::Apply(object("x", 50)));
        cache.record_write(object("x", 51));
        let list = || [Event::Init, Event::InitApply(object("x", 7)), Event::InitDone];
        list().into_iter().for_each(|event| cache.handle_event(0, event));
        assert_eq!(cached(&cache), Some(("x".into(), "51".into())), "the list may be older than the write");
        tokio::time::advance(LISTS_LAG_MAX).await;
        list().into_iter().for_each(|event| cache.handle_event(0, event));
        assert_eq!(cached(&cache), Some(("x".into(), "7".into())));
        // An object that was deleted after the backup reappears.
        cache.record_deletion("x");
        tokio::time::advance(TOMBSTONE_TTL).await;
        list().into_iter().for_each(|event| cache.handle_event(0, event));
        assert!(cached(&cache).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_list_of_one_namespace_does_not_empty_another() {
        let cache = ObjectCache::default();
        cache.handle_event(1, Event::Apply(object("x", 5)));
        for event in [Event::Init, Event::InitDone] {
            cache.handle_event(2, event);
        }
        assert!(cached(&cache).is_some());
    }
}
