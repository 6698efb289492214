//! The `config` subscription: clients and daemons get their options at once, and again on every change.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_options::{Entity, Key, opt};
use mon_types::entity::{EntityName, EntityType};
use mon_types::message::{MConfig, MGetConfig};

use super::{EntityLocation, database};
use crate::service::topic::Topic;
use crate::service::{Maps, Read, View, fs};

pub(super) const TOPIC: Topic = Topic {
    name: "config",
    allows: |_, _, _| true,
    versions: |maps| Some(maps.config.versions),
    // Clients need it to log in, before there is a quorum.
    is_always_sent: true,
    only_if_changed: true,
    update: |view, session, _, _| Ok(vec![config(view, &session.requester.entity, &session.location).into()]),
};

/// Returns the options of the entity named in an `MGetConfig`.
pub(crate) fn handle_get_config(read: &Read<'_>, asked: &MGetConfig) -> MConfig {
    let location = read.live.config.crush.host_location(&asked.host);
    config(read, &asked.name, &EntityLocation { location, device_class: asked.device_class.clone() })
}

fn config(view: &View<'_>, name: &EntityName, place: &EntityLocation) -> MConfig {
    let mut config = with_entity(view.maps, name, place, |entity| database(view).values(entity));
    add_host_failure_defaults(view, name, &mut config);
    MConfig { config }
}

/// Adds the values that go with `mon_host_failure_timeout`. They are not in the database, so none is left behind.
fn add_host_failure_defaults(view: &View<'_>, name: &EntityName, config: &mut BTreeMap<String, String>) {
    let has_own_timeout = config.contains_key(opt::MON_CLIENT_PING_TIMEOUT.name());
    let mut add = |key: Key<Duration>, value: Duration| {
        config.entry(key.name().into()).or_insert_with(|| format!("{:.6}", value.as_secs_f64()));
    };
    if let Some(timeout) = view.host_failure_timeout().filter(|_| !has_own_timeout) {
        // A client notices a dead monitor only when it pings. A live one gets the rest of the timeout, at least 1.5 s, to answer.
        let interval = timeout / if timeout >= Duration::from_secs(3) { 2 } else { 4 };
        let default = opt::MON_CLIENT_PING_INTERVAL.default(view.identity.release);
        add(opt::MON_CLIENT_PING_INTERVAL, interval.min(default));
    }
    if name.kind == EntityType::Mds
        && let Some(timeout) = fs::extended_reconnect_timeouts(view).get(&name.id)
    {
        add(opt::MDS_RECONNECT_TIMEOUT, *timeout);
    }
}

pub(super) fn with_entity<T>(
    maps: &Maps,
    name: &EntityName,
    place: &EntityLocation,
    ask: impl FnOnce(&Entity<'_>) -> T,
) -> T {
    let (location, device_class) = (&place.location, place.device_class.as_str());
    ask(&Entity { name: &name.to_string(), location, device_class, crush_types: &maps.osd.map.crush.types })
}
