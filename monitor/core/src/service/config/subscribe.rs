//! The `config` subscription: clients and daemons get their options at once, and again on every change.

use mon_options::Entity;
use mon_types::entity::EntityName;
use mon_types::message::{MConfig, MGetConfig};

use super::{EntityLocation, database};
use crate::service::topic::Topic;
use crate::service::{Maps, Read, View};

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
    MConfig { config: with_entity(view.maps, name, place, |entity| database(view).values(entity)) }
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
