//! Sends OSD maps to subscribers, to daemons whose message caused a new epoch, and in reply to `MMonGetOSDMap`.

use std::ops::RangeInclusive;

use bytes::Bytes;
use mon_osdmap::{Incremental, OsdMap};
use mon_types::caps::Access;
use mon_types::encode::Decode;
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::StoreError;
use mon_types::message::{MMonGetOSDMap, MOSDMap, Message};

use crate::effect::Halt;
use crate::service::osd::{Osd, epoch::load};
use crate::service::request::Requester;
use crate::service::session::Session;
use crate::service::topic::Topic;
use crate::service::{Service, View};

pub(crate) const OSDMAP_TOPIC: &str = "osdmap";

pub(in crate::service::osd) const OSDMAP: Topic = Topic {
    name: OSDMAP_TOPIC,
    allows: |requester, _| requester.may("osd", Access::READ),
    versions: |maps| Some(maps.osd.versions),
    is_always_sent: false,
    only_if_changed: false,
    update,
};

/// The limits per message: maps (`osd_map_message_max`) and, approximately, bytes (`osd_map_message_max_bytes`).
const MAPS_MAX: usize = 40;
const BYTES_MAX: usize = 10 << 20;
/// The maximum number of messages per subscriber in one turn of the event loop.
const MESSAGES_MAX: usize = 4;

/// Returns the newest map for a subscription from 0, or else the incrementals from `next` on. A one-time
/// subscription gets only one message of incrementals: an OSD resubscribes after each, and would otherwise receive
/// its whole backlog repeatedly. So does a subscriber that needs old maps.
fn update(view: &View<'_>, session: &Session, name: &str, next: Version) -> Result<Vec<Message>, Halt> {
    let reader = Features(session.requester.features);
    let last = view.maps.osd.versions.last;
    if next.0 == 0 {
        let mut message = empty_message(view);
        message.maps.insert(last.0 as u32, full_map(view, reader, last)?);
        return Ok(vec![message.into()]);
    }
    let mut messages = Vec::new();
    let mut next = next;
    let is_onetime = session.subscriptions.get(name).is_some_and(|wanted| wanted.onetime);
    let is_limited = is_onetime || is_old_epoch(view, &session.requester, next);
    while next <= last && messages.len() < MESSAGES_MAX {
        let (message, reached) = build_incremental_message(view, reader, next)?;
        let is_enough = is_limited && !message.incremental_maps.is_empty();
        next = reached.next();
        messages.push(message.into());
        if is_enough {
            break;
        }
    }
    Ok(messages)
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
    Ok(Some(build_incremental_message(view, Features(requester.features), from)?.0.into()))
}

/// Whether the maps from this epoch on are expensive to send, because they must be read from the store or
/// re-encoded. The newest epoch never counts as old.
pub(crate) fn is_old_epoch(view: &View<'_>, requester: &Requester, epoch: Version) -> bool {
    let is_cached =
        can_send_as_stored(view, Features(requester.features)) && view.maps.osd.recent.find(epoch).is_some();
    epoch < view.maps.osd.versions.last && !is_cached
}

/// Returns the newest epoch in an `MOSDMap` message.
pub(crate) fn last_epoch_in(message: &Message) -> Option<MapEpoch> {
    let Message::OsdMap(maps) = message else { return None };
    maps.maps.keys().chain(maps.incremental_maps.keys()).max().copied().map(MapEpoch)
}

/// Whether an OSD is far behind and was already `sent` the maps starting at `from`. It subscribes to the rest
/// itself.
pub(crate) fn is_catching_up(map: &OsdMap, from: MapEpoch, sent: MapEpoch) -> bool {
    from.0.max(1) <= sent.0 && map.epoch.0.saturating_sub(from.0) as usize >= MAPS_MAX
}

/// Builds one message of incrementals from `next` on, and returns it with its last epoch. If `next` is trimmed, the
/// message contains the oldest full map instead.
fn build_incremental_message(
    view: &View<'_>,
    reader: Features,
    next: Version,
) -> Result<(MOSDMap, Version), Halt> {
    let versions = view.maps.osd.versions;
    let mut message = empty_message(view);
    if next < versions.first {
        message.maps.insert(versions.first.0 as u32, full_map(view, reader, versions.first)?);
        return Ok((message, versions.first));
    }
    let mut bytes = 0;
    let mut reached = next;
    for version in next.0..=versions.last.0 {
        let inc = incremental(view, reader, Version(version))?;
        bytes += inc.len();
        if !message.incremental_maps.is_empty() && bytes > BYTES_MAX {
            break;
        }
        message.incremental_maps.insert(version as u32, inc);
        reached = Version(version);
        if message.incremental_maps.len() == MAPS_MAX {
            break;
        }
    }
    Ok((message, reached))
}

/// Builds the reply to `MMonGetOSDMap`, a request for ranges of epochs.
pub(in crate::service::osd) fn handle_get_osdmap(
    view: &View<'_>,
    requester: &Requester,
    request: &MMonGetOSDMap,
) -> Result<Message, Halt> {
    let reader = Features(requester.features);
    let versions = view.maps.osd.versions;
    let mut message = empty_message(view);
    if !requester.may("osd", Access::READ) {
        return Ok(message.into());
    }
    let within = |first: u32, last: u32| -> RangeInclusive<u64> {
        // A last epoch of 0 requests nothing.
        if last == 0 {
            return RangeInclusive::new(1, 0);
        }
        u64::from(first).max(versions.first.0)..=u64::from(last).min(versions.last.0)
    };
    let (mut count, mut bytes) = (0, 0);
    let mut has_room = |size: usize| {
        count += 1;
        bytes += size;
        count < MAPS_MAX && bytes < BYTES_MAX
    };
    for version in within(request.full_first, request.full_last) {
        let map = full_map(view, reader, Version(version))?;
        let goes_on = has_room(map.len());
        message.maps.insert(version as u32, map);
        if !goes_on {
            return Ok(message.into());
        }
    }
    for version in within(request.inc_first, request.inc_last) {
        let inc = incremental(view, reader, Version(version))?;
        let goes_on = has_room(inc.len());
        message.incremental_maps.insert(version as u32, inc);
        if !goes_on {
            break;
        }
    }
    Ok(message.into())
}

fn empty_message(view: &View<'_>) -> MOSDMap {
    let versions = view.maps.osd.versions;
    MOSDMap {
        fsid: view.identity.fsid,
        cluster_osdmap_trim_lower_bound: versions.first.0 as u32,
        newest_map: versions.last.0 as u32,
        ..MOSDMap::default()
    }
}

/// Returns a full map, encoded for a peer with the features `reader`.
pub(in crate::service::osd) fn full_map(
    view: &View<'_>,
    reader: Features,
    epoch: Version,
) -> Result<Bytes, Halt> {
    if can_send_as_stored(view, reader)
        && let Some(stored) = read_stored_full_map(view, epoch)?
    {
        return Ok(stored);
    }
    if epoch == view.maps.osd.versions.last {
        return Ok(view.maps.osd.map.to_bytes_for(reader).into());
    }
    Ok(load::read_full_map(view.store, epoch)?.to_bytes_for(reader).into())
}

/// Returns a full map as it is stored, unless it is pruned. All readers of the newest share one copy.
fn read_stored_full_map(view: &View<'_>, epoch: Version) -> Result<Option<Bytes>, StoreError> {
    let (newest, read) = (&view.maps.osd, || view.store.read(Osd::NAME, &format!("full_{epoch}")));
    if epoch != newest.versions.last {
        return read();
    }
    match newest.encoded.get() {
        Some(cached) => Ok(Some(cached.clone())),
        None => Ok(read()?.map(|stored| newest.encoded.get_or_init(|| stored).clone())),
    }
}

fn incremental(view: &View<'_>, reader: Features, epoch: Version) -> Result<Bytes, Halt> {
    if let Some(step) = view.maps.osd.recent.find(epoch).filter(|_| can_send_as_stored(view, reader)) {
        return Ok(step);
    }
    let key = epoch.to_string();
    let Some(stored) = view.store.read(Osd::NAME, &key)? else {
        let what = format!("{}/{key}", Osd::NAME);
        return Err(StoreError::Damaged { what, why: "it is missing".into() }.into());
    };
    if can_send_as_stored(view, reader) {
        return Ok(stored);
    }
    let undecodable = |error| StoreError::undecodable(Osd::NAME, &key, &error);
    let inc = Incremental::from_bytes(&stored).map_err(undecodable)?;
    Ok(inc.to_bytes_for(reader).map_err(undecodable)?.into())
}

/// Whether maps can be sent as stored, without re-encoding. No map is encoded with more features than the newest.
fn can_send_as_stored(view: &View<'_>, reader: Features) -> bool {
    reader.contains(view.maps.osd.map.encode_features())
}

/// Returns the map of an epoch, unless it is trimmed, for commands that take an epoch.
pub(in crate::service::osd) fn map_at(view: &View<'_>, epoch: Version) -> Result<Option<OsdMap>, Halt> {
    let versions = view.maps.osd.versions;
    if epoch == versions.last {
        return Ok(Some(view.maps.osd.map.clone()));
    }
    match versions.first <= epoch && epoch < versions.last {
        true => load::read_full_map(view.store, epoch).map(Some),
        false => Ok(None),
    }
}
