//! The `kv:PREFIX` subscription: all keys with a prefix, then every change to them. Managers keep their modules'
//! state there.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use mon_types::caps::Access;
use mon_types::id::Version;
use mon_types::message::{MKVData, Message};
use mon_types::release::Release;

use super::{for_each_key, stored_version};
use crate::bug::{self, Bug};
use crate::effect::Halt;
use crate::service::View;
use crate::service::request::Requester;
use crate::service::session::Session;
use crate::service::topic::Topic;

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

fn update(view: &View<'_>, session: &Session, name: &str, next: Version) -> Result<Vec<Message>, Halt> {
    let prefix = name.strip_prefix("kv:").unwrap_or_default();
    let mut updates = updates(view, prefix, next)?;
    updates.retain_mut(|update| retain_permitted(&session.requester, view.identity.release, update));
    Ok(updates.into_iter().map(Message::from).collect())
}

fn updates(view: &View<'_>, prefix: &str, next: Version) -> Result<Vec<MKVData>, Halt> {
    let versions = view.maps.kv.versions;
    let last = versions.last;
    if next.0 == 0 || next < versions.first {
        let mut data = BTreeMap::new();
        for_each_key(view.store, prefix, "", &mut |key, value| {
            data.insert(key.to_owned(), Some(value.clone()));
            ControlFlow::Continue(())
        })?;
        return Ok(vec![MKVData { version: last, prefix: prefix.into(), incremental: false, data }]);
    }
    let mut updates = Vec::new();
    for version in next.0..=last.0 {
        let stored = stored_version(view.store, Version(version))?;
        let data: BTreeMap<_, _> = stored.changes(prefix).map(|change| (change.key, change.value)).collect();
        if !data.is_empty() {
            let version = Version(version);
            updates.push(MKVData { version, prefix: prefix.into(), incremental: true, data });
        }
    }
    Ok(updates)
}

/// Removes keys that the requester may not read. Returns whether there is anything left to send. Caps for one key do
/// not include longer keys that begin with it.
fn retain_permitted(requester: &Requester, release: Release, update: &mut MKVData) -> bool {
    update.data.retain(|key, _| may_get(requester, release, key) || bug::is_on(Bug::SubscriptionIgnoresCaps));
    !update.incremental || !update.data.is_empty()
}

fn may_get(requester: &Requester, release: Release, key: &str) -> bool {
    let args = BTreeMap::from([("key".to_owned(), key.to_owned())]);
    requester.may_run(release, "config-key", "config-key get", &args, Access::READ)
}
