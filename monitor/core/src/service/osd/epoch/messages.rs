//! Builds `MOSDMap` messages, on the event loop or in a job.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use mon_osdmap::Incremental;
use mon_types::caps::Access;
use mon_types::encode::{Decode, DecodeError};
use mon_types::features::Features;
use mon_types::id::{Fsid, Version};
use mon_types::kv::{KvRead, StoreError};
use mon_types::message::{MMonGetOSDMap, MOSDMap, Message};

use super::encodings::Key;
use crate::effect::Halt;
use crate::job::{Computed, Job, MapAnswer};
use crate::service::osd::{Committed, Osd, epoch::load};
use crate::service::request::Requester;
use crate::service::{Service, View};

/// The limits per message: maps (`osd_map_message_max`) and, approximately, bytes (`osd_map_message_max_bytes`).
pub(super) const MAPS_MAX: usize = 40;
const BYTES_MAX: usize = 10 << 20;
/// The limits per job. The last query may exceed them.
const JOB_MAPS_MAX: usize = 160;
const JOB_BYTES_MAX: usize = 4 << 20;

/// The maps that a peer needs, with its features.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MapQuery {
    /// One message of incrementals from this epoch on, after the oldest full map if the epoch is trimmed. From 0, the
    /// newest full map.
    From(Features, Version),
    Ranges(Features, MMonGetOSDMap),
    /// The peer has left, or no longer needs maps.
    Nothing,
}

impl MapQuery {
    /// Returns the query for a request. A client without `osd r` gets no maps.
    pub(crate) fn ranges(requester: &Requester, request: &MMonGetOSDMap) -> Self {
        let allowed = requester.may("osd", Access::READ).then(|| request.clone());
        Self::Ranges(Features(requester.features), allowed.unwrap_or_default())
    }

    /// Answers the query on the event loop.
    pub(crate) fn answer(&self, view: &View<'_>) -> Result<MapAnswer, Halt> {
        MapSource::new(view).answer(self)
    }

    /// Returns a job that answers the first queries, at least one.
    pub(crate) fn job(view: &View<'_>, queries: Vec<Self>) -> Job {
        let (fsid, osd) = (view.identity.fsid, view.maps.osd.clone());
        Job::store_read(move |store| {
            let source = MapSource { fsid, osd: &osd, store };
            let (mut answers, mut maps, mut bytes) = (Vec::new(), 0, 0);
            for query in &queries {
                let answer = source.answer(query).ok();
                for message in answer.iter().flat_map(|answer| &answer.messages) {
                    let Message::OsdMap(message) = message else { continue };
                    for map in message.maps.values().chain(message.incremental_maps.values()) {
                        (maps, bytes) = (maps + 1, bytes + map.len());
                    }
                }
                // The event loop repeats a failed query, so one of them per job is enough.
                let is_last = answer.is_none() || maps >= JOB_MAPS_MAX || bytes >= JOB_BYTES_MAX;
                answers.push(answer);
                if is_last {
                    break;
                }
            }
            Computed::OldMaps(answers)
        })
    }
}

/// The committed map and the store with its earlier epochs.
pub(in crate::service::osd) struct MapSource<'a> {
    fsid: Fsid,
    osd: &'a Committed,
    store: &'a dyn KvRead,
}

impl<'a> MapSource<'a> {
    pub(in crate::service::osd) fn new(view: &View<'a>) -> Self {
        Self { fsid: view.identity.fsid, osd: &view.maps.osd, store: view.store }
    }

    fn answer(&self, query: &MapQuery) -> Result<MapAnswer, Halt> {
        let (messages, undecodable) = match query {
            MapQuery::Nothing => (Vec::new(), None),
            MapQuery::From(reader, Version(0)) => (vec![self.build_newest_message(*reader)?], None),
            MapQuery::From(reader, next) => (self.build_incremental_messages(*reader, *next, 1)?, None),
            MapQuery::Ranges(reader, request) => {
                let (message, undecodable) = self.build_range_message(*reader, request)?;
                (vec![message], undecodable)
            }
        };
        Ok(MapAnswer { messages, undecodable })
    }

    pub(super) fn build_newest_message(&self, reader: Features) -> Result<Message, Halt> {
        let (mut message, last) = (self.empty_message(), self.osd.versions.last);
        message.maps.insert(last.0 as u32, self.full_map(reader, last)?);
        Ok(message.into())
    }

    /// Builds up to `count` messages of incrementals, after one with the oldest full map if `next` is trimmed.
    pub(super) fn build_incremental_messages(
        &self,
        reader: Features,
        mut next: Version,
        count: usize,
    ) -> Result<Vec<Message>, Halt> {
        let count = count + usize::from(next < self.osd.versions.first);
        let mut messages = Vec::new();
        while next <= self.osd.versions.last && messages.len() < count {
            let (message, reached) = self.build_incremental_message(reader, next)?;
            next = reached.next();
            messages.push(message.into());
        }
        Ok(messages)
    }

    /// Builds one message of incrementals from `next` on, and returns it with its last epoch. If `next` is trimmed, the
    /// message contains the oldest full map instead.
    pub(super) fn build_incremental_message(
        &self,
        reader: Features,
        next: Version,
    ) -> Result<(MOSDMap, Version), Halt> {
        let versions = self.osd.versions;
        let mut message = self.empty_message();
        if next < versions.first {
            message.maps.insert(versions.first.0 as u32, self.full_map(reader, versions.first)?);
            return Ok((message, versions.first));
        }
        let mut bytes = 0;
        let mut reached = next;
        for version in next.0..=versions.last.0 {
            let (step, maps) = self.step(reader, Version(version), &mut message)?;
            bytes += step.len();
            if version > next.0 && bytes > BYTES_MAX {
                break;
            }
            maps.insert(version as u32, step);
            reached = Version(version);
            if version - next.0 + 1 == MAPS_MAX as u64 {
                break;
            }
        }
        Ok((message, reached))
    }

    /// Builds the reply to `MMonGetOSDMap`, a request for ranges of epochs. Also returns the epoch and the error if
    /// the reply ends before a map that cannot be rebuilt.
    fn build_range_message(
        &self,
        reader: Features,
        request: &MMonGetOSDMap,
    ) -> Result<(Message, Option<(Version, DecodeError)>), Halt> {
        let versions = self.osd.versions;
        let mut message = self.empty_message();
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
            let map = match self.try_full_map(reader, Version(version))? {
                Ok(map) => map,
                // The reply ends here, because an OSD aborts on a gap between its epochs (`OSD::handle_osd_map`).
                Err(error) => return Ok((message.into(), Some((Version(version), error)))),
            };
            let goes_on = has_room(map.len());
            message.maps.insert(version as u32, map);
            if !goes_on {
                return Ok((message.into(), None));
            }
        }
        for version in within(request.inc_first, request.inc_last) {
            let (step, maps) = self.step(reader, Version(version), &mut message)?;
            let goes_on = has_room(step.len());
            maps.insert(version as u32, step);
            if !goes_on {
                break;
            }
        }
        Ok((message.into(), None))
    }

    fn empty_message(&self) -> MOSDMap {
        let versions = self.osd.versions;
        MOSDMap {
            fsid: self.fsid,
            cluster_osdmap_trim_lower_bound: versions.first.0 as u32,
            newest_map: versions.last.0 as u32,
            ..MOSDMap::default()
        }
    }

    /// Returns a full map, encoded for a peer with the features `reader`.
    pub(in crate::service::osd) fn full_map(&self, reader: Features, epoch: Version) -> Result<Bytes, Halt> {
        self.try_full_map(reader, epoch)?
            .map_err(|error| StoreError::undecodable(Osd::NAME, &format!("full_{epoch}"), &error).into())
    }

    /// The inner error means that the map is pruned, and that what it is rebuilt from does not decode.
    fn try_full_map(&self, reader: Features, epoch: Version) -> Result<Result<Bytes, DecodeError>, Halt> {
        if epoch == self.osd.versions.last && self.can_send_as_stored(reader) {
            return self.load_full_map(reader, epoch);
        }
        let key = self.cache_key(reader, epoch, true);
        if let Some(cached) = self.osd.encodings.find(key) {
            return Ok(Ok(cached));
        }
        Ok(self.load_full_map(reader, epoch)?.inspect(|map| self.osd.encodings.insert(key, map.clone())))
    }

    fn cache_key(&self, reader: Features, epoch: Version, is_full: bool) -> Key {
        Key { epoch, is_full, features: (reader & self.osd.map.encode_features()).0 }
    }

    fn load_full_map(&self, reader: Features, epoch: Version) -> Result<Result<Bytes, DecodeError>, Halt> {
        if self.can_send_as_stored(reader)
            && let Some(stored) = self.read_stored_full_map(epoch)?
        {
            return Ok(Ok(stored));
        }
        if epoch == self.osd.versions.last {
            return Ok(Ok(self.osd.map.to_bytes_for(reader).into()));
        }
        match load::read_old_full_map(self.store, epoch)? {
            Ok(map) => Ok(Ok(map.to_bytes_for(reader).into())),
            Err(error) => {
                reject_wrong_crc(&format!("full_{epoch}"), &error)?;
                Ok(self.read_stored_full_map(epoch)?.ok_or(error))
            }
        }
    }

    /// Returns a full map as it is stored, unless it is pruned. All readers of the newest share one copy.
    fn read_stored_full_map(&self, epoch: Version) -> Result<Option<Bytes>, StoreError> {
        let (newest, read) = (self.osd, || self.store.read(Osd::NAME, &format!("full_{epoch}")));
        if epoch != newest.versions.last {
            return read();
        }
        match newest.encoded.get() {
            Some(cached) => Ok(Some(cached.clone())),
            None => Ok(read()?.map(|stored| newest.encoded.get_or_init(|| stored).clone())),
        }
    }

    /// Returns the incremental of an epoch, or else its full map, with the list of `message` that it belongs in.
    /// `ceph-monstore-tool rebuild` leaves out the incrementals of epochs that the OSDs have received in full.
    fn step<'m>(
        &self,
        reader: Features,
        epoch: Version,
        message: &'m mut MOSDMap,
    ) -> Result<(Bytes, &'m mut BTreeMap<u32, Bytes>), Halt> {
        Ok(match self.incremental(reader, epoch)? {
            Some(inc) => (inc, &mut message.incremental_maps),
            None => (self.full_map(reader, epoch)?, &mut message.maps),
        })
    }

    fn incremental(&self, reader: Features, epoch: Version) -> Result<Option<Bytes>, Halt> {
        if let Some(step) = self.osd.recent.find(epoch).filter(|_| self.can_send_as_stored(reader)) {
            return Ok(Some(step));
        }
        let (key, cache_key) = (epoch.to_string(), self.cache_key(reader, epoch, false));
        if let Some(cached) = self.osd.encodings.find(cache_key) {
            return Ok(Some(cached));
        }
        let Some(stored) = self.store.read(Osd::NAME, &key)? else { return Ok(None) };
        if self.can_send_as_stored(reader) {
            return Ok(Some(stored));
        }
        match Incremental::from_bytes(&stored).and_then(|inc| inc.to_bytes_for(reader)).map(Bytes::from) {
            Ok(encoded) => {
                self.osd.encodings.insert(cache_key, encoded.clone());
                Ok(Some(encoded))
            }
            Err(error) => reject_wrong_crc(&key, &error).map(|()| Some(stored)),
        }
    }

    /// Whether maps can be sent as stored, without re-encoding. No map is encoded with more features than the newest.
    pub(super) fn can_send_as_stored(&self, reader: Features) -> bool {
        reader.contains(self.osd.map.encode_features())
    }
}

/// Fails on a wrong CRC, which means that the store is damaged. After any other error a map can be sent as stored,
/// because Ceph's decoders accept more: encodings from before Luminous.
fn reject_wrong_crc(key: &str, error: &DecodeError) -> Result<(), Halt> {
    if matches!(error, DecodeError::Checksum { .. }) {
        return Err(StoreError::undecodable(Osd::NAME, key, error).into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use mon_osdmap::OsdMap;
    use mon_types::release::Release;

    use super::*;

    #[test]
    fn a_map_with_a_wrong_crc_is_not_sent() {
        let mut stored = OsdMap::default().to_bytes_for(Features::all(Release::Reef));
        *stored.last_mut().unwrap() ^= 1;
        let error = OsdMap::from_bytes(&stored).unwrap_err();
        assert_eq!(error, DecodeError::Checksum { what: "OSDMap" });
        assert!(reject_wrong_crc("full_1", &error).is_err());
        assert!(reject_wrong_crc("full_1", &OsdMap::from_bytes(&[8]).unwrap_err()).is_ok());
    }
}
