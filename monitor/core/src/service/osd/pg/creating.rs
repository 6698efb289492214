//! PGs that OSDs have yet to create.
//!
//! A new pool's PGs stay in this list from the epoch that created the pool until their OSDs report them as created.
//! A PG's primary is notified through its `osd_pg_creates` subscription, also after the acting set has changed. The
//! past intervals in the list show a new primary which OSDs to query for writes that may already have been
//! accepted.

mod history;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mon_osdmap::placement::{PgMapping, Placement};
use mon_osdmap::pool::{Pool, PoolFlags};
use mon_osdmap::{Incremental, OsdId, OsdMap, Pending, PgId, PoolId};
use mon_types::caps::Access;
use mon_types::encode::{Decode, DecodeError, Encode, Reader};
use mon_types::entity::EntityType;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::opaque::Versioned;
use mon_types::message::osd::ShardPgId;
use mon_types::message::{MOSDPGCreate2, MOSDPGCreated, Message};
use mon_types::time::UTime;

use self::history::{History, Interval, PastIntervals};
use crate::effect::Halt;
use crate::service::osd::daemons::beacon::sender_osd;
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::session::Session;
use crate::service::topic::Topic;
use crate::service::{Round, View};

/// The value of `osd_pg_creating/creating`.
#[derive(Debug, Clone, Default, PartialEq, Encode)]
#[denc(version = 3, compat = 1)]
pub(crate) struct Creating {
    /// Pools that changed up to this epoch have been scanned.
    last_scan_epoch: MapEpoch,
    pgs: BTreeMap<PgId, Arc<CreatingPg>>,
    /// Pools whose PGs have been listed.
    created_pools: BTreeSet<PoolId>,
    /// Pools whose PGs are only partly listed.
    queue: BTreeMap<PoolId, Queued>,
}

/// The range of a pool's PGs that are not listed yet. It has no version header.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
struct Queued {
    created: MapEpoch,
    modified: UTime,
    start: u64,
    end: u64,
}

/// A PG that is being created.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
struct CreatingPg {
    create_epoch: MapEpoch,
    create_stamp: UTime,
    up: Vec<OsdId>,
    up_primary: OsdId,
    acting: Vec<OsdId>,
    acting_primary: OsdId,
    history: History,
    past_intervals: PastIntervals,
}

/// The limit on listed PGs, because each is stored again with every epoch. The others wait in the queue.
const LISTED_MAX: usize = 4_096;
/// The limit in large clusters, where each epoch stores more for an OSD than for two PGs.
const LISTED_PER_OSD_MAX: usize = 2;
const LISTED_PER_POOL_MIN: u64 = 32;

pub(in crate::service::osd) const TOPIC: Topic = Topic {
    name: "osd_pg_creates",
    allows: |requester, _, _| requester.may("osd", Access::WRITE),
    // Nothing is due while no PG is being created, so most epochs skip these subscribers.
    versions: |maps| (!maps.osd.creating.pgs.is_empty()).then_some(maps.osd.versions),
    is_always_sent: false,
    only_if_changed: false,
    update,
};

impl Creating {
    /// Returns the list after a map change, and clears the `creating` flag of pools whose PGs all exist. In a new
    /// term all PGs are mapped again, because another leader's list may be an epoch behind.
    pub(in crate::service::osd) fn advance(
        &self,
        before: &OsdMap,
        next: &OsdMap,
        (created, recreated): (&BTreeSet<PgId>, &[PgId]),
        is_new_term: bool,
        inc: &mut Incremental,
    ) -> Self {
        let mut list = self.clone();
        for pool in &inc.old_pools {
            list.created_pools.remove(pool);
            list.queue.remove(pool);
        }
        list.pgs.retain(|pg, _| next.has_pg(*pg) && !created.contains(pg));
        let is_idle = list.pgs.is_empty() && recreated.is_empty() && !self.has_new_pools(next);
        let placement = (!is_idle).then(|| next.placement());
        if let Some(placement) = &placement {
            for (pg, entry) in &mut list.pgs {
                if (is_new_term || inc.may_remap(*pg))
                    && let Some(placed) = placement.place(*pg)
                {
                    update_mapping(entry, before, next, *pg, &placed);
                }
            }
            for pg in recreated {
                if let Some(placed) = placement.place(*pg).filter(|_| next.has_pg(*pg)) {
                    list.pgs.insert(*pg, Arc::new(CreatingPg::new(next.epoch, inc.modified, placed)));
                }
            }
            for (id, pool) in next.pools.iter().filter(|(id, pool)| self.is_new(**id, pool.last_change)) {
                list.created_pools.insert(*id);
                let queued =
                    Queued { created: next.epoch, modified: inc.modified, start: 0, end: pool.pg_num.into() };
                list.queue.entry(*id).or_insert(queued);
            }
            let listed_max = LISTED_MAX.max(next.osds.len() * LISTED_PER_OSD_MAX);
            list.take_from_queue(placement, listed_max, next, inc);
        }
        list.last_scan_epoch = before.epoch;
        list.finish_pools(next, inc);
        list
    }

    /// Returns the list after a map import. The PGs of a pool without the `creating` flag exist, and may hold data.
    pub(in crate::service::osd) fn after_import(&self, before: &OsdMap, next: &OsdMap) -> Self {
        let is_creating =
            |id: &PoolId| next.pool(*id).is_some_and(|pool| pool.flags.contains(PoolFlags::CREATING));
        let mut list = self.clone();
        list.pgs.retain(|pg, _| is_creating(&pg.pool));
        list.queue.retain(|id, _| is_creating(id));
        let pools = next.pools.iter().map(|(id, _)| *id);
        list.created_pools = pools.filter(|id| self.created_pools.contains(id) || !is_creating(id)).collect();
        let mut scratch = Incremental { modified: next.modified, ..Incremental::after(before) };
        list.advance(before, next, (&BTreeSet::new(), &[]), true, &mut scratch)
    }

    /// Moves queued PGs to the list while there is room. Each pool has a share, so that one with stuck PGs blocks
    /// no other.
    fn take_from_queue(
        &mut self,
        placement: &Placement<'_>,
        listed_max: usize,
        next: &OsdMap,
        inc: &mut Incremental,
    ) {
        let (epoch, stamp) = (next.epoch, inc.modified);
        let mut pending = Pending::new(next, inc);
        let (pools, pgs) = (self.queue.len().max(1), &mut self.pgs);
        let room = (listed_max.saturating_sub(pgs.len()) / pools) as u64;
        self.queue.retain(|id, queued| {
            let Some(mut pool) = placement.pool(*id) else { return false };
            let listed = pgs.range(PgId::new(*id, 0)..=PgId::new(*id, u32::MAX)).count() as u64;
            let end = queued.end.min(queued.start + room.max(LISTED_PER_POOL_MIN.saturating_sub(listed)));
            for seed in queued.start as u32..end as u32 {
                pgs.insert(PgId::new(*id, seed), Arc::new(CreatingPg::new(epoch, stamp, pool.place(seed))));
            }
            // OSDs drop operations from before a PG's first interval, and clients see no change that makes them resend.
            if queued.start < end
                && queued.created < epoch
                && let Some(pool) = pending.pool_mut(*id)
            {
                pool.last_force_op_resend = epoch;
                pool.last_force_op_resend_prenautilus = epoch;
                pool.last_force_op_resend_preluminous = epoch;
            }
            queued.start = end;
            end < queued.end
        });
    }

    fn by_primary(&self) -> BTreeMap<OsdId, Vec<PgId>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        self.pgs.iter().for_each(|(pg, entry)| all.entry(entry.acting_primary).or_default().push(*pg));
        all
    }

    fn has_new_pools(&self, map: &OsdMap) -> bool {
        !self.queue.is_empty() || map.pools.iter().any(|(id, pool)| self.is_new(*id, pool.last_change))
    }

    fn is_new(&self, id: PoolId, last_change: MapEpoch) -> bool {
        !self.created_pools.contains(&id) && last_change > self.last_scan_epoch
    }

    /// Clears the `creating` flag of pools whose PGs have all been created.
    fn finish_pools(&self, next: &OsdMap, inc: &mut Incremental) {
        let creating: BTreeSet<PoolId> =
            self.pgs.keys().map(|pg| pg.pool).chain(self.queue.keys().copied()).collect();
        for (id, pool) in next.pools.iter() {
            if pool.flags.contains(PoolFlags::CREATING) && !creating.contains(id) {
                let pool = inc.new_pools.entry(*id).or_insert_with(|| (**pool).clone());
                pool.flags = pool.flags.without(PoolFlags::CREATING);
            }
        }
    }

    /// Whether a PG has yet to be created.
    pub(in crate::service::osd) fn contains(&self, pg: PgId) -> bool {
        self.pgs.contains_key(&pg)
            || self.queue.get(&pg.pool).is_some_and(|queued| u64::from(pg.seed) >= queued.start)
    }

    /// Returns the oldest epoch that OSDs need for the mapping history of the creating PGs.
    pub(in crate::service::osd) fn oldest_create_epoch(&self) -> Option<MapEpoch> {
        self.pgs.values().map(|entry| entry.create_epoch).min()
    }
}

impl Decode for Creating {
    /// Also accepts version 2, which stays in the store of a cluster upgraded from Nautilus until its next epoch.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("creating_pgs_t", 3, |version, input| {
            let last_scan_epoch = Decode::decode(input)?;
            let pgs = if version >= 3 {
                Decode::decode(input)?
            } else {
                let old = BTreeMap::<PgId, (MapEpoch, UTime)>::decode(input)?.into_iter();
                old.map(|(pg, (epoch, stamp))| (pg, Arc::new(CreatingPg::unmapped(epoch, stamp)))).collect()
            };
            Ok(Self {
                last_scan_epoch,
                pgs,
                created_pools: Decode::decode(input)?,
                queue: Decode::decode(input)?,
            })
        })
    }
}

impl CreatingPg {
    /// Builds an entry without mapping and history. The next epoch adds both.
    fn unmapped(epoch: MapEpoch, stamp: UTime) -> Self {
        Self { history: History::default(), ..Self::new(epoch, stamp, PgMapping::default()) }
    }

    fn new(epoch: MapEpoch, stamp: UTime, placed: PgMapping) -> Self {
        let mut entry = Self {
            create_epoch: epoch,
            create_stamp: stamp,
            history: History::new(epoch, stamp),
            ..Self::default()
        };
        entry.set_mapping(&placed);
        entry
    }

    fn set_mapping(&mut self, placed: &PgMapping) {
        let ids = |osds: &[i32]| osds.iter().copied().map(OsdId).collect();
        let id = |osd: Option<i32>| OsdId(osd.unwrap_or(-1));
        (self.up, self.up_primary) = (ids(&placed.up), id(placed.up_primary));
        (self.acting, self.acting_primary) = (ids(&placed.acting), id(placed.acting_primary));
    }
}

/// Updates a PG's mapping. A change ends the current interval, which is recorded because it may have accepted
/// writes.
fn update_mapping(entry: &mut Arc<CreatingPg>, before: &OsdMap, next: &OsdMap, pg: PgId, placed: &PgMapping) {
    if entry.history == History::default() {
        *entry = Arc::new(CreatingPg::new(entry.create_epoch, entry.create_stamp, placed.clone()));
        return;
    }
    let mut now = CreatingPg::clone(entry);
    now.set_mapping(placed);
    let pools = (before.pool(pg.pool), next.pool(pg.pool));
    let (Some(old_pool), Some(new_pool)) = pools else { return };
    let is_same = (&now.up, now.up_primary, &now.acting, now.acting_primary)
        == (&entry.up, entry.up_primary, &entry.acting, entry.acting_primary);
    // OSDs also start an interval when one of these changes (`PastIntervals::is_new_interval`).
    let peering = |pool: &Pool| {
        let is_optimized = pool.flags.contains(PoolFlags::EC_OPTIMIZATIONS);
        (pool.size, pool.min_size, pool.peering_crush.filter(|_| pool.is_stretched()), is_optimized)
    };
    if is_same && peering(old_pool) == peering(new_pool) {
        return;
    }
    let interval = Interval::ended(before, old_pool, &entry.acting, entry.acting_primary, &entry.history);
    now.past_intervals.add(interval);
    now.history.same_interval_since = next.epoch;
    if now.up != entry.up {
        now.history.same_up_since = next.epoch;
    }
    if now.acting_primary != entry.acting_primary {
        now.history.same_primary_since = next.epoch;
    }
    *entry = Arc::new(now);
}

/// Builds the create message for all PGs that an OSD has yet to create. It is repeated with every epoch, as in Ceph:
/// an OSD at its PG limit drops the message, and later subscribes from an epoch after the PG's creation.
fn update(view: &View<'_>, session: &Session, _: &str, _: Version) -> Result<Vec<Message>, Halt> {
    let osdmap = &view.maps.osd;
    let entity = &session.requester.entity;
    let Some(osd) = entity.id.parse().ok().map(OsdId).filter(|_| entity.kind == EntityType::Osd) else {
        return Ok(Vec::new());
    };
    if osdmap.creating.pgs.is_empty() || !osdmap.map.is_up(osd) {
        return Ok(Vec::new());
    }
    let mut message = MOSDPGCreate2 { epoch: osdmap.map.epoch, ..MOSDPGCreate2::default() };
    let own = osdmap.creating_by_primary.get_or_init(|| osdmap.creating.by_primary()).get(&osd);
    for (pg, entry) in own.into_iter().flatten().filter_map(|pg| osdmap.creating.pgs.get_key_value(pg)) {
        let is_erasure =
            osdmap.map.pool(pg.pool).is_some_and(|pool| pool.kind == mon_osdmap::pool::PoolType::Erasure);
        let place = entry.acting.iter().position(|member| *member == osd).unwrap_or_default();
        let shard = if is_erasure { i8::try_from(place).unwrap_or_default() } else { -1 };
        let pg = ShardPgId { pg: *pg, shard };
        message.pgs.insert(pg, (entry.create_epoch, entry.create_stamp));
        message.pg_extra.insert(pg, (to_versioned(&entry.history)?, to_versioned(&entry.past_intervals)?));
    }
    Ok(if message.pgs.is_empty() { Vec::new() } else { vec![message.into()] })
}

fn to_versioned(value: &impl Encode) -> Result<Versioned, Halt> {
    Versioned::of(value).map_err(|error| Halt::Invariant(format!("cannot encode a creating PG: {error}")))
}

/// Handles an OSD's report that it has created a PG.
pub(in crate::service::osd) fn handle_pg_created(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDPGCreated,
) -> Prepared {
    let is_known =
        round.maps.osd.creating.contains(message.pg) && !round.next.osd.created.contains(&message.pg);
    if !is_known || sender_osd(requester).is_none() {
        return Prepared::Unchanged(Answer::Nothing);
    }
    Arc::make_mut(&mut round.next.osd.created).insert(message.pg);
    request_epoch(round);
    Prepared::Changed(Answer::Nothing)
}

#[cfg(test)]
mod tests {
    use mon_osdmap::pool::Pool;

    use super::*;

    #[test]
    fn large_pool_is_listed_in_batches_and_blocks_no_other() {
        let (mut map, mut list) = (OsdMap::default(), Creating::default());
        // Advances one epoch. Returns the listed PGs and the number of pools still being created.
        let mut step = |new: Option<(i64, u32)>, created: &[PgId]| {
            let mut inc = Incremental::after(&map);
            let pool =
                |pg_num| Pool { pg_num, pgp_num: pg_num, flags: PoolFlags::CREATING, ..Pool::default() };
            inc.new_pools.extend(new.map(|(id, pg_num)| (PoolId(id), pool(pg_num))));
            list = list.advance(
                &map,
                &map.apply(&inc).unwrap(),
                (&created.iter().copied().collect(), &[]),
                false,
                &mut inc,
            );
            map = map.apply(&inc).unwrap();
            let unfinished =
                map.pools.iter().filter(|(_, pool)| pool.flags.contains(PoolFlags::CREATING)).count();
            (list.pgs.keys().copied().collect::<Vec<_>>(), unfinished)
        };
        assert_eq!(step(Some((1, 5_000)), &[]).0.len(), LISTED_MAX);
        let (first, unfinished) = step(Some((2, 8)), &[]);
        assert_eq!((first.len(), unfinished), (LISTED_MAX + 8, 2));
        let (rest, unfinished) = step(None, &first);
        assert_eq!((rest[0], rest.len(), unfinished), (PgId::new(PoolId(1), 4_096), 904, 1));
        assert_eq!(step(None, &rest), (Vec::new(), 0));
    }

    #[test]
    fn clients_resend_when_queued_pgs_are_listed() {
        let (mut map, mut list) = (OsdMap::default(), Creating::default());
        let pool = Pool { pg_num: 5_000, pgp_num: 5_000, flags: PoolFlags::CREATING, ..Pool::default() };
        let mut resend_epochs = Vec::new();
        // The list is full in epochs 1 and 2. Epoch 3 lists the rest.
        for epoch in 1..=4 {
            let mut inc = Incremental::after(&map);
            inc.new_pools.extend((epoch == 1).then(|| (PoolId(1), pool.clone())));
            let created: BTreeSet<PgId> = list.pgs.keys().copied().filter(|_| epoch > 2).collect();
            list = list.advance(&map, &map.apply(&inc).unwrap(), (&created, &[]), false, &mut inc);
            map = map.apply(&inc).unwrap();
            resend_epochs.push(map.pool(PoolId(1)).unwrap().last_force_op_resend.0);
        }
        assert_eq!(resend_epochs, [0, 0, 3, 3]);
    }

    #[test]
    fn pgs_that_nautilus_listed_get_a_history() {
        let (pg, epoch, stamp) = (PgId::new(PoolId(1), 0), MapEpoch(1), UTime::default());
        let mut stored = Vec::new();
        mon_types::encode::envelope(&mut stored, 2, 1, |out| {
            epoch.encode(out);
            BTreeMap::from([(pg, (epoch, stamp))]).encode(out);
            BTreeSet::from([pg.pool]).encode(out);
            0u32.encode(out);
        });
        let list = Creating::from_bytes(&stored).unwrap();
        // No OSD is told to create a PG without its history.
        assert_eq!(list.by_primary(), BTreeMap::from([(OsdId(-1), vec![pg])]));

        let mut inc = Incremental::after(&OsdMap::default());
        inc.new_pools
            .insert(pg.pool, Pool { pg_num: 1, pgp_num: 1, flags: PoolFlags::CREATING, ..Pool::default() });
        let map = OsdMap::default().apply(&inc).unwrap();
        let mut inc = Incremental::after(&map);
        let next = map.apply(&inc).unwrap();
        let list = list.advance(&map, &next, (&BTreeSet::new(), &[]), true, &mut inc);
        assert_eq!(list.pgs[&pg].history, History::new(epoch, stamp));
    }

    #[test]
    fn encoding_matches_ceph_mon() {
        for stored in [
            &include_bytes!("../../../../testdata/osd/creating-16")[..],
            include_bytes!("../../../../testdata/osd/creating-18"),
            include_bytes!("../../../../testdata/osd/creating-20"),
        ] {
            let list = Creating::from_bytes(stored).unwrap();
            assert!(!list.pgs.is_empty());
            assert_eq!(list.to_bytes(), stored);
        }
    }
}
