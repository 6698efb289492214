//! Health checks for pools that are full, or whose settings risk data loss.

use mon_osdmap::pool::{CacheMode, HitSet, Pool, PoolFlags, PoolType};
use mon_osdmap::{OsdMap, PoolId};
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::release::Release;

use super::{Options, add_check};
use crate::service::osd::erasure::Code;
use crate::service::request::{Errno, Failure};

pub(super) fn checks(checks: &mut HealthCheckMap, map: &OsdMap, options: &Options) {
    let lines = |about: &dyn Fn(&Pool) -> Option<&'static str>| -> Vec<String> {
        let name = |id: PoolId| map.pool_name_or_empty(id);
        let found = map.pools.iter().filter_map(|(id, pool)| Some((name(*id), about(pool)?)));
        found.map(|(name, about)| format!("pool '{name}' {about}")).collect()
    };
    check_scrub_flags(checks, map);
    if options.hit_sets {
        let found = lines(&missing_hit_set_detail);
        add_check(checks, "CACHE_POOL_NO_HIT_SET", Severity::Warning, found, |count| {
            format!("{count} cache pools are missing hit_sets")
        });
    }
    let described = |about: &dyn Fn(&Pool) -> Option<String>| -> Vec<String> {
        let found = map.pools.iter().filter_map(|(id, pool)| Some((*id, about(pool)?)));
        found.map(|(id, about)| format!("pool '{}' {about}", map.pool_name_or_empty(id))).collect()
    };
    let found = described(&|pool| erasure_mismatch(map, options.release, pool));
    add_check(checks, "POOL_ERASURE_CODE_MISMATCH", Severity::Error, found, |count| {
        format!("{count} pool(s) do not match their erasure-code profile")
    });
    if options.power_of_two {
        let found = described(&|pool| {
            let pg_num = pool.pg_num_target;
            (!pg_num.is_power_of_two()).then(|| format!("pg_num {pg_num} is not a power of two"))
        });
        add_check(checks, "POOL_PG_NUM_NOT_POWER_OF_TWO", Severity::Warning, found, |count| {
            format!("{count} pool(s) have non-power-of-two pg_num")
        });
    }
    if options.redundancy {
        let found = lines(&|pool| (pool.size <= 1).then_some("has no replicas configured"));
        add_check(checks, "POOL_NO_REDUNDANCY", Severity::Warning, found, |count| {
            format!("{count} pool(s) have no replicas configured")
        });
    }
    add_check(checks, "POOL_FULL", Severity::Warning, lines(&full_detail), |count| {
        format!("{count} pool(s) full")
    });
    for (code, flag, word, about) in [
        ("POOL_BACKFILLFULL", PoolFlags::BACKFILLFULL, "backfillfull", "is backfillfull"),
        ("POOL_NEARFULL", PoolFlags::NEARFULL, "nearfull", "is nearfull"),
    ] {
        let has_flag = |pool: &Pool| {
            (pool.flags.contains(flag) && !pool.flags.contains(PoolFlags::FULL)).then_some(about)
        };
        add_check(checks, code, Severity::Warning, lines(&has_flag), |count| {
            format!("{count} pool(s) {word}")
        });
    }
}

/// Describes how an erasure-coded pool contradicts its profile, and how to repair it. A forced change of the
/// profile creates such a pool, and so did earlier versions of this monitor.
fn erasure_mismatch(map: &OsdMap, release: Release, pool: &Pool) -> Option<String> {
    const RESTORE: &str = "Set the profile that the pool was created with ('ceph osd erasure-code-profile set --force'), \
                           or delete the pool";
    if pool.kind != PoolType::Erasure {
        return None;
    }
    let name = &pool.erasure_code_profile;
    let code = match map.erasure_code_profiles.get(name).map(|profile| Code::from_stored(release, profile)) {
        Some(Ok(code)) => code,
        // The OSDs may have a plugin that Ceph does not ship.
        Some(Err(Failure::Refused(Errno::EIO, _) | Failure::Halt(_))) => return None,
        Some(Err(Failure::Refused(_, why))) => {
            return Some(format!("has the invalid profile '{name}' ({why}), on which OSDs abort. {RESTORE}"));
        }
        None => return Some(format!("has the missing profile '{name}', on which OSDs abort. {RESTORE}")),
    };
    if !code.fits(pool.stripe_width) {
        return Some(format!(
            "has stripe_width {}, which does not fit the chunk alignment of profile '{name}', so OSDs abort. If the \
             profile was changed, change it back; otherwise delete the pool and create it again",
            pool.stripe_width
        ));
    }
    (pool.size != code.chunks).then(|| {
        format!(
            "has size {}, but profile '{name}' has {} chunks, so the loss of one OSD can make data unreadable. If the \
             profile was changed, change it back; otherwise copy the data to a new pool and delete this one",
            pool.size, code.chunks
        )
    })
}

fn full_detail(pool: &Pool) -> Option<&'static str> {
    match () {
        () if pool.flags.contains(PoolFlags::FULL_QUOTA) => Some("is full (running out of quota)"),
        () if pool.flags.contains(PoolFlags::FULL) => Some("is full (no space)"),
        () => None,
    }
}

/// Reports pools with scrubbing disabled. This is only a notice, with severity `HEALTH_OK`.
fn check_scrub_flags(checks: &mut HealthCheckMap, map: &OsdMap) {
    let flags = [(PoolFlags::NOSCRUB, "noscrub"), (PoolFlags::NODEEP_SCRUB, "nodeep-scrub")];
    let mut detail = Vec::new();
    for (id, pool) in map.pools.iter() {
        let set = flags.iter().filter(|(flag, _)| pool.flags.contains(*flag));
        detail.extend(set.map(|(_, name)| format!("Pool {} has {name} flag", map.pool_name_or_empty(*id))));
    }
    let summary = |_| {
        let set = flags.iter().filter(|(flag, _)| map.pools.values().any(|pool| pool.flags.contains(*flag)));
        let names: Vec<&str> = set.map(|(_, name)| *name).collect();
        format!("Some pool(s) have the {} flag(s) set", names.join(", "))
    };
    if let Some(check) = add_check(checks, "POOL_SCRUB_FLAGS", Severity::Ok, detail, summary) {
        check.count = 0;
    }
}

fn missing_hit_set_detail(pool: &Pool) -> Option<&'static str> {
    let needs = match pool.cache_mode {
        CacheMode::Writeback => "with cache_mode writeback needs hit_set_type to be set but it is not",
        CacheMode::Readproxy => "with cache_mode readproxy needs hit_set_type to be set but it is not",
        CacheMode::Readforward => "with cache_mode readforward needs hit_set_type to be set but it is not",
        CacheMode::None | CacheMode::Forward | CacheMode::Readonly | CacheMode::Proxy => return None,
    };
    (pool.hit_set == HitSet::None).then_some(needs)
}
