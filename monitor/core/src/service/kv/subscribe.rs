//! The `kv:PREFIX` subscription: all keys with a prefix, then every change to them. Managers keep their modules'
//! state there.

use std::collections::BTreeMap;

use mon_types::caps::Access;
use mon_types::id::Version;
use mon_types::message::{MKVData, Message};
use mon_types::release::Release;

use super::{read_keys, stored_version};
use crate::budget::TURN_WORK;
use crate::bug::{self, Bug};
use crate::effect::Halt;
use crate::service::request::Requester;
use crate::service::session::Session;
use crate::service::topic::Topic;
use crate::service::{Maps, View};

pub(super) const TOPIC: Topic = Topic {
    name: "kv:",
    // ceph-mon 16 and 18 lack this check, and send all secrets to any client with `mon r`.
    allows: |requester, name, release| {
        name.strip_prefix("kv:").is_some_and(|prefix| may_get(requester, release, prefix))
    },
    versions: |maps| Some(maps.kv.versions).filter(|versions| versions.last.0 > 0),
    is_always_sent: false,
    only_if_changed: false,
    update,
};

/// Returns whether a subscription is for config keys, and cannot be served from the stored changes.
pub(crate) fn needs_all_keys(maps: &Maps, name: &str, next: Version) -> bool {
    TOPIC.is_named(name) && (next.0 == 0 || next < maps.kv.versions.first)
}

fn update(view: &View<'_>, session: &Session, name: &str, next: Version) -> Result<Vec<Message>, Halt> {
    let prefix = name.strip_prefix("kv:").unwrap_or_default();
    let mut updates = Vec::new();
    if needs_all_keys(view.maps, name, next) {
        let (version, keys) = read_keys(view.store, prefix, |value| Some(value.clone()))?;
        updates.push(MKVData { version, prefix: prefix.into(), incremental: false, data: keys.collect() });
    } else {
        let mut bytes = 0;
        for version in (next.0..=view.maps.kv.versions.last.0).map(Version) {
            let stored = stored_version(view.store, version)?;
            let data = stored.changes(prefix).map(|change| (change.key, change.value)).collect();
            updates.push(MKVData { version, prefix: prefix.into(), incremental: true, data });
            bytes += stored.delta.size_bytes();
            if bytes >= 2 * TURN_WORK {
                break;
            }
        }
    }
    // Caps for one key do not include longer keys that begin with it.
    let is_permitted = |key: &str| {
        session.requester.caps.is_unlimited()
            || may_get(&session.requester, view.identity.release, key)
            || bug::is_on(Bug::SubscriptionIgnoresCaps)
    };
    updates.iter_mut().for_each(|update| update.data.retain(|key, _| is_permitted(key)));
    Ok(updates.into_iter().map(Message::from).collect())
}

fn may_get(requester: &Requester, release: Release, key: &str) -> bool {
    let args = BTreeMap::from([("key".to_owned(), key.to_owned())]);
    requester.may_run(release, "config-key", "config-key get", &args, Access::READ)
}
