//! What the loss of some hosts does to the PGs.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::osd::{OsdId, PgId};

use super::Placement;
use crate::pool::PoolType;

/// Some PGs do not answer, for example while they peer.
const WITNESSES_PER_HOST: usize = 3;

/// The effect of losing some OSDs on the PGs that have `min_size` OSDs now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Loss {
    /// Whether a PG would drop below `min_size`.
    pub stops_pgs: bool,
    /// Surviving members of PGs with a lost OSD: the best one of each host first.
    pub witnesses: Vec<PgMember>,
}

/// An OSD in the acting set of a PG.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct PgMember {
    /// The PG.
    pub pg: PgId,
    /// The position in an erasure-coded PG.
    pub shard: Option<u8>,
    /// The OSD.
    pub osd: OsdId,
}

impl Placement<'_> {
    /// Maps all PGs. `lost` has the host of each lost OSD.
    #[must_use]
    pub fn loss(&self, lost: &BTreeMap<OsdId, i32>) -> Loss {
        let (mut stops_pgs, mut by_host) = (false, BTreeMap::<i32, BTreeSet<_>>::new());
        for (id, pool) in self.map.pools.iter() {
            let (mappings, min_size) = (self.place_pool(*id), usize::from(pool.min_size.max(1)));
            let is_erasure = pool.kind == PoolType::Erasure;
            // There are too many PGs to map.
            stops_pgs |= mappings.is_empty();
            for (seed, mapping) in (0..).zip(mappings) {
                let up = (0..=u8::MAX)
                    .zip(mapping.acting.into_iter().map(OsdId))
                    .filter(|it| self.map.is_up(it.1));
                let (gone, left): (Vec<_>, Vec<_>) = up.partition(|(_, osd)| lost.contains_key(osd));
                if gone.is_empty() || gone.len() + left.len() < min_size {
                    continue;
                }
                stops_pgs |= left.len() < min_size;
                // Only the primary of an erasure-coded PG serves reads.
                let primary = left.iter().find(|(_, osd)| Some(osd.0) == mapping.acting_primary);
                let Some((shard, osd)) = primary.or_else(|| left.first().filter(|_| !is_erasure)) else {
                    continue;
                };
                let member =
                    PgMember { pg: PgId::new(*id, seed), shard: is_erasure.then_some(*shard), osd: *osd };
                for host in gone.iter().filter_map(|(_, osd)| lost.get(osd)) {
                    let best = by_host.entry(*host).or_default();
                    best.insert((gone.len(), primary.is_none(), member));
                    if best.len() > WITNESSES_PER_HOST {
                        best.pop_last();
                    }
                }
            }
        }
        let choice =
            |nth| by_host.values().filter_map(move |best| best.iter().nth(nth)).map(|(.., member)| *member);
        let mut seen = BTreeSet::new();
        let witnesses =
            (0..WITNESSES_PER_HOST).flat_map(choice).filter(|member| seen.insert(*member)).collect();
        Loss { stops_pgs, witnesses }
    }
}
