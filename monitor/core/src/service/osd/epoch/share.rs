//! Chooses the OSD maps for subscribers, and for daemons whose message caused a new epoch.

use mon_osdmap::OsdMap;
use mon_types::caps::Access;
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::Message;

use super::messages::{MAPS_MAX, MapSource};
use super::{load, prune};
use crate::effect::Halt;
use crate::service::osd::Osd;
use crate::service::request::{Failure, Requester};
use crate::service::session::Session;
use crate::service::topic::Topic;
use crate::service::versions::undecodable_map;
use crate::service::{Service, View};

pub(crate) const OSDMAP_TOPIC: &str = "osdmap";

pub(in crate::service::osd) const OSDMAP: Topic = Topic {
    name: OSDMAP_TOPIC,
    allows: |requester, _, _| requester.may("osd", Access::READ),
    versions: |maps| Some(maps.osd.versions),
    is_always_sent: false,
    only_if_changed: false,
    update,
};

/// The maximum number of messages per subscriber in one turn of the event loop.
const MESSAGES_MAX: usize = 4;

/// Returns the newest map for a subscription from 0, or else the incrementals from `next` on. A one-time
/// subscription gets only one message of incrementals: an OSD resubscribes after each, and would otherwise receive
/// its whole backlog repeatedly.
fn update(view: &View<'_>, session: &Session, name: &str, next: Version) -> Result<Vec<Message>, Halt> {
    let reader = Features(session.requester.features);
    let source = MapSource::new(view);
    if next.0 == 0 {
        return Ok(vec![source.build_newest_message(reader)?]);
    }
    let is_onetime = session.subscriptions.get(name).is_some_and(|wanted| wanted.onetime);
    source.build_incremental_messages(reader, next, if is_onetime { 1 } else { MESSAGES_MAX })
}

/// Builds one message with the maps from epoch `from` on. Returns `None` if that epoch does not exist yet.
pub(crate) fn maps_from(
    view: &View<'_>,
    requester: &Requester,
    from: MapEpoch,
) -> Result<Option<Message>, Halt> {
    let from = Version(from.0.max(1).into());
    if from > view.maps.osd.versions.last {
        return Ok(None);
    }
    Ok(Some(MapSource::new(view).build_incremental_message(Features(requester.features), from)?.0.into()))
}

/// Whether the maps from this epoch on are expensive to send, because they must be read from the store or
/// re-encoded. Epoch 0 stands for the newest full map. The newest incremental never counts, because later replies must
/// not overtake it.
pub(crate) fn needs_job(view: &View<'_>, requester: &Requester, epoch: Version) -> bool {
    let is_cached = MapSource::new(view).can_send_as_stored(Features(requester.features))
        && (epoch.0 == 0 || view.maps.osd.recent.find(epoch).is_some());
    epoch < view.maps.osd.versions.last && !is_cached
}

/// Returns the newest epoch in an `MOSDMap` message.
pub(crate) fn last_epoch_in(message: &Message) -> Option<MapEpoch> {
    let Message::OsdMap(maps) = message else { return None };
    maps.maps.keys().chain(maps.incremental_maps.keys()).max().copied().map(MapEpoch)
}

/// Returns the first epoch to send to an OSD that needs the maps starting at `from`, if any. One that is far behind does
/// not get those again that were already `sent`. While many more follow, it subscribes to them itself.
pub(crate) fn first_to_send(map: &OsdMap, from: MapEpoch, sent: MapEpoch) -> Option<MapEpoch> {
    let behind = |epoch: MapEpoch| map.epoch.0.saturating_sub(epoch.0) as usize;
    if from.0.max(1) > sent.0 || behind(from) < MAPS_MAX {
        return Some(from);
    }
    (1..MAPS_MAX).contains(&behind(sent)).then(|| sent.next())
}

/// Returns the map of an epoch, unless it is trimmed, for commands that take an epoch.
pub(in crate::service::osd) fn map_at(view: &View<'_>, epoch: Version) -> Result<Option<OsdMap>, Failure> {
    let versions = view.maps.osd.versions;
    if epoch == versions.last {
        return Ok(Some(view.maps.osd.map.clone()));
    }
    // After `ceph-monstore-tool rebuild` from one OSD, the versions start at 1, but the maps at that OSD's oldest.
    let is_stored = || -> Result<bool, Halt> {
        Ok(view.store.read(Osd::NAME, &format!("full_{epoch}"))?.is_some()
            || prune::pinned_epochs(view)?.first().is_some_and(|pin| *pin < epoch.0))
    };
    match versions.first <= epoch && epoch < versions.last && is_stored()? {
        true => load::read_old_full_map(view.store, epoch)?
            .map(Some)
            .map_err(|error| undecodable_map(epoch, &error)),
        false => Ok(None),
    }
}
