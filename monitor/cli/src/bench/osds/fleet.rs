//! What the fake OSDs would learn from each other: the newest map, and the requests that their peering PGs need.
//!
//! A PG peers whenever its up or acting set changes. Its primary then requests `up_thru`, or the removal of a `pg_temp`.
//! One in ten PGs of a returning primary needs backfill, and requests a `pg_temp` first.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mon_client::Client;
use mon_osdmap::{Incremental, OsdId, OsdMap, PgId};
use mon_types::encode::Decode;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::{MOSDMap, Message};
use tokio::sync::Notify;

use super::{BenchError, bad_reply};

/// Shared by all fake OSDs and clients.
pub(super) struct Fleet {
    state: Mutex<State>,
    /// For each OSD, signals that the map has something new for it.
    news: Vec<Notify>,
    /// The bytes of the maps that the monitors have sent to the fake OSDs and clients.
    map_bytes: AtomicU64,
}

struct State {
    map: OsdMap,
    /// The OSDs of each PG while all are up.
    pgs: Vec<(PgId, Vec<OsdId>)>,
    requests: Vec<Requests>,
}

/// What an OSD has to request as a primary.
#[derive(Debug, Clone, Default)]
pub(super) struct Requests {
    pub(super) up_thru: MapEpoch,
    pub(super) pg_temp: BTreeMap<PgId, Vec<OsdId>>,
}

const BACKFILL_EVERY: u32 = 10;

impl Fleet {
    pub(super) fn new(map: OsdMap) -> Arc<Self> {
        let osds = map.osds.len();
        let state = State { map, pgs: Vec::new(), requests: vec![Requests::default(); osds] };
        let news = (0..osds).map(|_| Notify::new()).collect();
        Arc::new(Self { state: state.into(), news, map_bytes: AtomicU64::new(0) })
    }

    /// Applies each new epoch, until the session ends.
    pub(super) async fn follow(self: Arc<Self>, client: Client) -> Result<(), BenchError> {
        let mut messages = client.subscribe(&[("osdmap", Version(self.map().epoch.next().0.into()))]);
        while let Some(message) = messages.recv().await {
            let Message::OsdMap(update) = message else { continue };
            for (epoch, bytes) in update.incremental_maps {
                let before = self.map();
                if epoch == before.epoch.next().0 {
                    let inc = Incremental::from_bytes(&bytes).map_err(|error| bad_reply("osdmap", &error))?;
                    self.advance(&inc, before.apply(&inc).map_err(|error| bad_reply("osdmap", &error))?);
                }
            }
        }
        Ok(())
    }

    fn advance(&self, inc: &Incremental, map: OsdMap) {
        let state = &mut *self.lock();
        let before = std::mem::replace(&mut state.map, map);
        let mut affected: Vec<OsdId> = inc.new_up_client.keys().copied().collect();
        if !(inc.new_state.is_empty() && inc.new_up_client.is_empty() && inc.new_pg_temp.is_empty()) {
            affected.extend(state.peer(&before));
        }
        affected.into_iter().for_each(|id| self.news[index(id)].notify_one());
    }

    /// Maps all PGs. The OSDs must be up, and CRUSH must not change afterwards.
    pub(super) fn map_pgs(&self, map: &OsdMap) {
        let placement = map.placement();
        let pgs = map.pools.iter().flat_map(|(id, pool)| (0..pool.pg_num).map(|seed| PgId::new(*id, seed)));
        let placed =
            pgs.filter_map(|pg| Some((pg, placement.place(pg)?.up.into_iter().map(OsdId).collect())));
        self.lock().pgs = placed.collect();
    }

    pub(super) fn map(&self) -> OsdMap {
        self.lock().map.clone()
    }

    pub(super) async fn wait_for_news(&self, id: OsdId) {
        self.news[index(id)].notified().await;
    }

    /// Returns what an OSD has to request. Each `pg_temp` is returned once.
    pub(super) fn take_requests(&self, id: OsdId) -> Requests {
        let requests = &mut self.lock().requests[index(id)];
        Requests { up_thru: requests.up_thru, pg_temp: std::mem::take(&mut requests.pg_temp) }
    }

    /// Returns whether all PGs have finished peering.
    pub(super) fn is_settled(&self) -> bool {
        let State { map, requests, .. } = &*self.lock();
        let is_served = |id: OsdId, up_thru| {
            let Requests { up_thru: wanted, pg_temp } = &requests[index(id)];
            up_thru >= *wanted && pg_temp.is_empty()
        };
        map.pg_temp.is_empty()
            && map.existing().all(|(id, osd)| !osd.is_up() || is_served(id, osd.info.up_thru))
    }

    /// Counts a message of maps, and returns the epoch that its receiver has afterwards.
    pub(super) fn receive(&self, update: &MOSDMap, before: MapEpoch) -> MapEpoch {
        let bytes = update.maps.values().chain(update.incremental_maps.values()).map(|map| map.len() as u64);
        self.map_bytes.fetch_add(bytes.sum(), Ordering::Relaxed);
        let mut epoch = update.maps.keys().copied().map(MapEpoch).fold(before, Ord::max);
        while update.incremental_maps.contains_key(&epoch.next().0) {
            epoch = epoch.next();
        }
        epoch
    }

    pub(super) fn map_bytes(&self) -> u64 {
        self.map_bytes.load(Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Records the requests of the PGs that the newest epoch has remapped. Returns their primaries.
    fn peer(&mut self, before: &OsdMap) -> Vec<OsdId> {
        let mut primaries = Vec::new();
        for (pg, osds) in &self.pgs {
            let ((up, acting), was) = (sets(&self.map, *pg, osds), sets(before, *pg, osds));
            let Some(primary) = acting.first().filter(|_| (&up, &acting) != (&was.0, &was.1)) else {
                continue;
            };
            let requests = &mut self.requests[index(*primary)];
            if self.map.pg_temp.contains_key(pg) {
                requests.pg_temp.insert(*pg, Vec::new());
            } else if pg.seed % BACKFILL_EVERY == 0
                && !before.is_up(*primary)
                && was.1 == acting[1..]
                && was.1.len() > 1
            {
                requests.pg_temp.insert(*pg, was.1);
            }
            requests.up_thru = self.map.epoch;
            primaries.push(*primary);
        }
        primaries
    }
}

/// Returns the up and acting sets of a PG that CRUSH maps to `osds`.
fn sets(map: &OsdMap, pg: PgId, osds: &[OsdId]) -> (Vec<OsdId>, Vec<OsdId>) {
    let running = |osds: &[OsdId]| osds.iter().copied().filter(|id| map.is_up(*id)).collect::<Vec<_>>();
    let temporary = map.pg_temp.get(&pg).map(|osds| running(osds)).filter(|osds| !osds.is_empty());
    (running(osds), temporary.unwrap_or_else(|| running(osds)))
}

fn index(id: OsdId) -> usize {
    id.0.unsigned_abs() as usize
}
