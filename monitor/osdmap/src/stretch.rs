//! Stretch mode: data in two sites, and a tiebreaker monitor in a third.
//!
//! ```text
//! healthy     PGs need OSDs of both sites
//!    | a site is lost: `lose_site`
//! degraded    the surviving site is sufficient, and mandatory
//!    | OSDs of the lost site are back: `begin_recovery`
//! recovering  as degraded, until all PGs are clean
//!    | `end_recovery`
//! healthy
//! ```
//! Each transition is added to a pending incremental, together with its pool changes.

use mon_types::osd::{OsdId, PoolId};

use crate::map::StretchMode;
use crate::pending::Pending;
use crate::pool::{PeeringCrush, Pool, PoolType};

/// The settings that all pools share in stretch mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StretchedPools {
    /// The rule that spreads replicas over both sites.
    pub crush_rule: u8,
    /// The number of replicas.
    pub size: u8,
    /// The minimum number of replicas needed to serve I/O while both sites are up.
    pub min_size: u8,
}

impl StretchMode {
    /// Returns the peering requirements of a pool while both sites are up.
    #[must_use]
    pub fn peering(&self) -> PeeringCrush {
        PeeringCrush {
            bucket_count: self.bucket_count,
            bucket_target: self.bucket_count,
            bucket_barrier: self.bucket as u32,
            mandatory_member: OsdId::NONE.0,
        }
    }
}

impl Pending<'_> {
    /// Returns the pending stretch mode state.
    #[must_use]
    pub fn stretch(&self) -> StretchMode {
        self.next.new_stretch.unwrap_or(self.base.stretch)
    }

    /// Enables stretch mode for all pools. The sites are the CRUSH buckets of type `site_type`.
    pub fn enable_stretch_mode(&mut self, site_type: i32, sites: u32, pools: StretchedPools) {
        let mode =
            StretchMode { enabled: true, bucket_count: sites, degraded: 0, recovering: 0, bucket: site_type };
        self.next.new_stretch = Some(mode);
        self.each_pool(|pool, _| {
            pool.peering_crush = Some(mode.peering());
            (pool.crush_rule, pool.size, pool.min_size) = (pools.crush_rule, pools.size, pools.min_size);
        });
    }

    /// Disables stretch mode, and gives all replicated pools these settings.
    pub fn disable_stretch_mode(&mut self, pools: StretchedPools) {
        self.next.new_stretch = Some(StretchMode::default());
        self.each_pool(|pool, _| {
            if pool.kind == PoolType::Replicated {
                pool.peering_crush = None;
                (pool.crush_rule, pool.size, pool.min_size) = (pools.crush_rule, pools.size, pools.min_size);
            }
        });
    }

    /// Enters degraded mode after one of two sites has failed. `remaining` is the bucket of the surviving site.
    pub fn lose_site(&mut self, remaining: i32) {
        let mode = StretchMode { degraded: 1, recovering: 0, ..self.stretch() };
        self.next.new_stretch = Some(mode);
        self.each_stretched_pool(|pool| {
            pool.min_size = (pool.min_size / 2).max(1);
            let healthy = pool.peering_crush.unwrap_or_else(|| mode.peering());
            let peering = PeeringCrush { bucket_count: 1, mandatory_member: remaining, ..healthy };
            pool.peering_crush = Some(peering);
        });
    }

    /// Enters recovery mode after the failed site has returned.
    pub fn begin_recovery(&mut self) {
        self.next.new_stretch = Some(StretchMode { recovering: 1, ..self.stretch() });
        self.each_stretched_pool(|_| {});
    }

    /// Enters healthy mode after recovery: PGs need both sites again.
    pub fn end_recovery(&mut self, min_size: u8) {
        let mode = StretchMode { degraded: 0, recovering: 0, ..self.stretch() };
        self.next.new_stretch = Some(mode);
        self.each_stretched_pool(|pool| {
            pool.min_size = min_size;
            if let Some(peering) = &mut pool.peering_crush {
                (peering.bucket_count, peering.mandatory_member) = (mode.bucket_count, OsdId::NONE.0);
            }
        });
    }

    /// Changes each stretch pool, and forces clients to resend in-flight operations, which other OSDs may now
    /// serve.
    fn each_stretched_pool(&mut self, change: impl Fn(&mut Pool)) {
        self.each_pool(|pool, epoch| {
            if pool.is_stretched() {
                change(pool);
                pool.last_force_op_resend = epoch;
                pool.last_force_op_resend_prenautilus = epoch;
                pool.last_force_op_resend_preluminous = epoch;
            }
        });
    }

    fn each_pool(&mut self, change: impl Fn(&mut Pool, mon_types::id::MapEpoch)) {
        let epoch = self.next.epoch;
        let all: Vec<PoolId> = self.pools().map(|(id, _)| id).collect();
        for id in all {
            if let Some(pool) = self.pool_mut(id) {
                change(pool, epoch);
            }
        }
    }
}
