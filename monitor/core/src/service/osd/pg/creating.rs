//! Placement groups that OSDs have still to make.
//!
//! A new pool's groups stand in this list from the epoch that made the pool until their OSDs say that they are there. Whoever
//! is to lead one is told so by its subscription `osd_pg_creates`, also after the OSDs of the group have changed: what the list
//! keeps of earlier ones tells the newcomer whom it has to ask for writes that may have been taken already.

mod history;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mon_osdmap::placement::{Placed, Placement};
use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{Incremental, OsdId, OsdMap, PgId, PoolId};
use mon_types::caps::Access;
use mon_types::encode::{Decode, Encode};
use mon_types::entity::EntityType;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::opaque::Versioned;
use mon_types::message::osd::ShardPgId;
use mon_types::message::{MOSDPGCreate2, MOSDPGCreated, Message};
use mon_types::time::UTime;

use self::history::{History, Interval, PastIntervals};
use crate::effect::Halt;
use crate::service::osd::daemons::beacon::osd_of;
use crate::service::osd::epoch::pending::announce;
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::session::Session;
use crate::service::topic::Topic;
use crate::service::{Round, View};

/// The value of `osd_pg_creating/creating`.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 3, compat = 1)]
pub(crate) struct Creating {
    /// Pools that changed until this epoch have been looked at.
    last_scan_epoch: MapEpoch,
    groups: BTreeMap<PgId, Arc<Group>>,
    /// Pools whose groups have been listed.
    created_pools: BTreeSet<PoolId>,
    /// Pools whose groups are listed in part.
    queue: BTreeMap<PoolId, Queued>,
}

/// Groups of a pool that are not listed yet. It has no version header.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
struct Queued {
    created: MapEpoch,
    modified: UTime,
    start: u64,
    end: u64,
}

/// A group that is to be made.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
struct Group {
    create_epoch: MapEpoch,
    create_stamp: UTime,
    up: Vec<OsdId>,
    up_primary: OsdId,
    acting: Vec<OsdId>,
    acting_primary: OsdId,
    history: History,
    past_intervals: PastIntervals,
}

/// Every listed group is stored again with each epoch: the others wait in the queue.
const LISTED_MAX: usize = 4_096;
const LISTED_PER_POOL_MIN: u64 = 32;

pub(in crate::service::osd) const TOPIC: Topic = Topic {
    name: "osd_pg_creates",
    allows: |requester, _| requester.may("osd", Access::WRITE),
    versions: |maps| Some(maps.osd.versions),
    is_always_sent: false,
    only_news: false,
    update,
};

impl Creating {
    /// The list after a change of the map. Pools that have all of their groups lose their mark in it. In a new term all
    /// groups are placed again: another leader's list may be an epoch behind.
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
            list.groups.retain(|pg, _| pg.pool != *pool);
            list.created_pools.remove(pool);
            list.queue.remove(pool);
        }
        for pg in created {
            list.groups.remove(pg);
        }
        let is_idle = list.groups.is_empty() && recreated.is_empty() && !self.has_new_pools(next);
        let placement = (!is_idle).then(|| next.placement());
        if let Some(placement) = &placement {
            for (pg, group) in &mut list.groups {
                if (is_new_term || inc.may_move(*pg))
                    && let Some(placed) = placement.place(*pg)
                {
                    group_moved(group, before, next, *pg, &placed);
                }
            }
            for pg in recreated {
                if let Some(placed) = placement.place(*pg) {
                    list.groups.insert(*pg, Arc::new(Group::new(next.epoch, inc.modified, placed)));
                }
            }
            for (id, pool) in next.pools.iter().filter(|(id, pool)| self.is_new(**id, pool.last_change)) {
                list.created_pools.insert(*id);
                let queued =
                    Queued { created: next.epoch, modified: inc.modified, start: 0, end: pool.pg_num.into() };
                list.queue.entry(*id).or_insert(queued);
            }
            list.take_from_queue(placement, next.epoch, inc.modified);
        }
        list.last_scan_epoch = before.epoch;
        list.finish_pools(next, inc);
        list
    }

    /// The list after a map was imported. The PGs of a pool without the `creating` flag exist, and may hold data.
    pub(in crate::service::osd) fn after_import(&self, before: &OsdMap, next: &OsdMap) -> Self {
        let is_creating =
            |id: &PoolId| next.pool(*id).is_some_and(|pool| pool.flags.contains(PoolFlags::CREATING));
        let mut list = self.clone();
        list.groups.retain(|pg, _| is_creating(&pg.pool));
        list.queue.retain(|id, _| is_creating(id));
        let pools = next.pools.iter().map(|(id, _)| *id);
        list.created_pools = pools.filter(|id| self.created_pools.contains(id) || !is_creating(id)).collect();
        let mut scratch = Incremental { modified: next.modified, ..Incremental::after(before) };
        list.advance(before, next, (&BTreeSet::new(), &[]), true, &mut scratch)
    }

    /// Lists more groups where there is room. Each pool has a share, so that one whose groups are stuck holds up no other.
    fn take_from_queue(&mut self, placement: &Placement<'_>, epoch: MapEpoch, stamp: UTime) {
        let (pools, groups) = (self.queue.len().max(1), &mut self.groups);
        let room = (LISTED_MAX.saturating_sub(groups.len()) / pools) as u64;
        self.queue.retain(|id, queued| {
            let Some(mut pool) = placement.pool(*id) else { return false };
            let listed = groups.range(PgId::new(*id, 0)..=PgId::new(*id, u32::MAX)).count() as u64;
            let end = queued.end.min(queued.start + room.max(LISTED_PER_POOL_MIN.saturating_sub(listed)));
            for seed in queued.start as u32..end as u32 {
                groups.insert(PgId::new(*id, seed), Arc::new(Group::new(epoch, stamp, pool.place(seed))));
            }
            queued.start = end;
            end < queued.end
        });
    }

    fn by_primary(&self) -> BTreeMap<OsdId, Vec<PgId>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        self.groups.iter().for_each(|(pg, group)| all.entry(group.acting_primary).or_default().push(*pg));
        all
    }

    fn has_new_pools(&self, map: &OsdMap) -> bool {
        !self.queue.is_empty() || map.pools.iter().any(|(id, pool)| self.is_new(*id, pool.last_change))
    }

    fn is_new(&self, id: PoolId, last_change: MapEpoch) -> bool {
        !self.created_pools.contains(&id) && last_change > self.last_scan_epoch
    }

    /// Takes the mark of pools that are being made off those that are.
    fn finish_pools(&self, next: &OsdMap, inc: &mut Incremental) {
        let being_made: BTreeSet<PoolId> =
            self.groups.keys().map(|pg| pg.pool).chain(self.queue.keys().copied()).collect();
        for (id, pool) in next.pools.iter() {
            if pool.flags.contains(PoolFlags::CREATING) && !being_made.contains(id) {
                let pool = inc.new_pools.entry(*id).or_insert_with(|| (**pool).clone());
                pool.flags = pool.flags.without(PoolFlags::CREATING);
            }
        }
    }

    /// Whether a group is still to be made.
    pub(in crate::service::osd) fn has(&self, pg: PgId) -> bool {
        self.groups.contains_key(&pg)
            || self.queue.get(&pg.pool).is_some_and(|queued| u64::from(pg.seed) >= queued.start)
    }

    /// From which map on OSDs need to know how the groups moved that are still to be made.
    pub(in crate::service::osd) fn oldest(&self) -> Option<MapEpoch> {
        self.groups.values().map(|group| group.create_epoch).min()
    }
}

impl Group {
    fn new(epoch: MapEpoch, stamp: UTime, placed: Placed) -> Self {
        let mut group = Self {
            create_epoch: epoch,
            create_stamp: stamp,
            history: History::new(epoch, stamp),
            ..Self::default()
        };
        group.set_members(&placed);
        group
    }

    fn set_members(&mut self, placed: &Placed) {
        let ids = |osds: &[i32]| osds.iter().copied().map(OsdId).collect();
        let id = |osd: Option<i32>| OsdId(osd.unwrap_or(-1));
        (self.up, self.up_primary) = (ids(&placed.up), id(placed.up_primary));
        (self.acting, self.acting_primary) = (ids(&placed.acting), id(placed.acting_primary));
    }
}

/// Where other OSDs serve a group from now on, an interval has ended: what may have been written in it counts.
fn group_moved(group: &mut Arc<Group>, before: &OsdMap, next: &OsdMap, pg: PgId, placed: &Placed) {
    let mut now = Group::clone(group);
    now.set_members(placed);
    let pools = (before.pool(pg.pool), next.pool(pg.pool));
    let (Some(old_pool), Some(new_pool)) = pools else { return };
    let is_same = (&now.up, now.up_primary, &now.acting, now.acting_primary)
        == (&group.up, group.up_primary, &group.acting, group.acting_primary);
    if is_same && (old_pool.size, old_pool.min_size) == (new_pool.size, new_pool.min_size) {
        return;
    }
    let interval = Interval::ended(before, old_pool, &group.acting, group.acting_primary, &group.history);
    now.past_intervals.add(interval);
    now.history.same_interval_since = next.epoch;
    if now.up != group.up {
        now.history.same_up_since = next.epoch;
    }
    if now.acting_primary != group.acting_primary {
        now.history.same_primary_since = next.epoch;
    }
    *group = Arc::new(now);
}

/// What an OSD has to make since an epoch.
fn update(view: &View<'_>, session: &Session, _: &str, next: Version) -> Result<Vec<Message>, Halt> {
    let osdmap = &view.maps.osd;
    let entity = &session.requester.entity;
    let Some(osd) = entity.id.parse().ok().map(OsdId).filter(|_| entity.kind == EntityType::Osd) else {
        return Ok(Vec::new());
    };
    if osdmap.creating.groups.is_empty() || !osdmap.map.is_up(osd) {
        return Ok(Vec::new());
    }
    let mut message = MOSDPGCreate2 { epoch: osdmap.map.epoch, ..MOSDPGCreate2::default() };
    let own = osdmap.creating_by_primary.get_or_init(|| osdmap.creating.by_primary()).get(&osd);
    for (pg, group) in own.into_iter().flatten().filter_map(|pg| osdmap.creating.groups.get_key_value(pg)) {
        if Version(group.history.same_interval_since.0.into()) < next {
            continue;
        }
        let is_erasure =
            osdmap.map.pool(pg.pool).is_some_and(|pool| pool.kind == mon_osdmap::pool::PoolType::Erasure);
        let place = group.acting.iter().position(|member| *member == osd).unwrap_or_default();
        let shard = if is_erasure { i8::try_from(place).unwrap_or_default() } else { -1 };
        let pg = ShardPgId { pg: *pg, shard };
        message.pgs.insert(pg, (group.create_epoch, group.create_stamp));
        message.pg_extra.insert(pg, (as_is(&group.history)?, as_is(&group.past_intervals)?));
    }
    Ok(if message.pgs.is_empty() { Vec::new() } else { vec![message.into()] })
}

fn as_is(value: &impl Encode) -> Result<Versioned, Halt> {
    Versioned::of(value).map_err(|error| Halt::Invariant(format!("a group that is to be made: {error}")))
}

/// An OSD has made a group.
pub(in crate::service::osd) fn created(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDPGCreated,
) -> Prepared {
    let is_known = round.maps.osd.creating.has(message.pg) && !round.next.osd.created.contains(&message.pg);
    if !is_known || osd_of(requester).is_none() {
        return Prepared::Unchanged(Answer::Nothing);
    }
    Arc::make_mut(&mut round.next.osd.created).insert(message.pg);
    announce(round);
    Prepared::Changed(Answer::Nothing)
}

#[cfg(test)]
mod tests {
    use mon_osdmap::pool::Pool;

    use super::*;

    #[test]
    fn a_large_pool_is_listed_in_parts_and_holds_up_no_other() {
        let (mut map, mut list) = (OsdMap::default(), Creating::default());
        // One epoch: the groups that are listed after it, and the pools that are being made.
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
            (list.groups.keys().copied().collect::<Vec<_>>(), unfinished)
        };
        assert_eq!(step(Some((1, 5_000)), &[]).0.len(), LISTED_MAX);
        let (first, unfinished) = step(Some((2, 8)), &[]);
        assert_eq!((first.len(), unfinished), (LISTED_MAX + 8, 2));
        let (rest, unfinished) = step(None, &first);
        assert_eq!((rest[0], rest.len(), unfinished), (PgId::new(PoolId(1), 4_096), 904, 1));
        assert_eq!(step(None, &rest), (Vec::new(), 0));
    }

    #[test]
    fn the_list_is_written_as_stock_monitors_write_it() {
        for stored in [
            &include_bytes!("../../../../testdata/osd/creating-16")[..],
            include_bytes!("../../../../testdata/osd/creating-18"),
            include_bytes!("../../../../testdata/osd/creating-20"),
        ] {
            let list = Creating::from_bytes(stored).unwrap();
            assert!(!list.groups.is_empty());
            assert_eq!(list.to_bytes(), stored);
        }
    }
}
