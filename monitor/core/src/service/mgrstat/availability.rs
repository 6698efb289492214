//! Pool availability tracking, updated on every manager report. New in Ceph 20, and off unless
//! `enable_availability_tracking` is set.

use mon_options::opt;
use mon_types::columns::{Align, TextTable};
use mon_types::encode::{Decode, Encode};
use mon_types::message::opaque::Rest;
use mon_types::mgrstat::{PoolAvailabilities, PoolAvailability};
use mon_types::osd::PoolId;
use mon_types::pgmap::PgMapDigest;
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::{Value, json};

use super::report::{availability, set_availability};
use crate::command::format::{number, six_digits, text_or_json};
use crate::command::timestamp::age;
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round, View};

pub(super) const COMMANDS: &[Command] = &[
    read(
        "osd pool availability-status",
        "print the uptime, downtime and availability score of each pool",
        status,
    ),
    write("osd pool clear-availability-status", "reset the availability statistics of a pool", clear),
];

/// Decodes the stored statistics. Returns `None` for an unknown encoding of a newer release; the data is then kept
/// but not updated.
fn decode_stored(stored: &Rest) -> Option<PoolAvailabilities> {
    if stored.0.is_empty() { Some(PoolAvailabilities::new()) } else { Decode::from_bytes(&stored.0).ok() }
}

fn is_on(view: &View<'_>) -> bool {
    view.identity.release >= Release::Tentacle && view.option(opt::ENABLE_AVAILABILITY_TRACKING)
}

fn new_record(name: String, now: UTime) -> PoolAvailability {
    PoolAvailability {
        pool_name: name,
        started_at: now,
        last_uptime: now,
        last_downtime: now,
        is_available: true,
        ..PoolAvailability::default()
    }
}

/// Adds the time since the last report.
pub(super) fn update_availability(round: &Round<'_>, digest: &PgMapDigest) -> Rest {
    let before = availability(round);
    let Some(mut pools) = decode_stored(before) else { return before.clone() };
    let (now, map) = (round.now.wall, &round.view.maps.osd.map);
    if !is_on(&round.view) {
        // While tracking is off, time counts as neither uptime nor downtime.
        pools.values_mut().for_each(|pool| (pool.last_uptime, pool.last_downtime) = (now, now));
        return if pools.is_empty() { before.clone() } else { Rest(pools.to_bytes()) };
    }
    let reported = digest.unavailable.iter().flatten();
    let there = reported.filter_map(|(id, pgs)| {
        let name = map.pool_name(PoolId(i64::try_from(*id).ok()?))?.to_string();
        Some((*id, name, pgs.is_empty()))
    });
    let next: PoolAvailabilities = there
        .map(|(id, name, is_available)| {
            let pool = pools.remove(&id).unwrap_or_else(|| new_record(name.clone(), now));
            (id, advance(PoolAvailability { pool_name: name, ..pool }, is_available, now))
        })
        .collect();
    Rest(next.to_bytes())
}

/// Adds the time since the last report. As in ceph-mon, it is downtime only if both reports show the pool
/// unavailable.
fn advance(mut pool: PoolAvailability, is_available: bool, now: UTime) -> PoolAvailability {
    let seconds = now.sec.saturating_sub(pool.last_uptime.max(pool.last_downtime).sec);
    if pool.is_available || is_available {
        pool.uptime_secs += u64::from(seconds);
    } else {
        pool.downtime_secs += u64::from(seconds);
    }
    pool.failures += u64::from(pool.is_available && !is_available);
    pool.is_available = is_available;
    *(if is_available { &mut pool.last_uptime } else { &mut pool.last_downtime }) = now;
    pool
}

fn status(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    if !is_on(&read.view) {
        let text = "availability tracking is disabled; you can enable it by setting the config option \
                    enable_availability_tracking";
        return Err(Failure::refused(Errno::EOPNOTSUPP, text));
    }
    let unreadable = "the stored availability data is from a newer release, or damaged";
    let stored = &read.maps.mgrstat.stat.pool_availability;
    let pools = decode_stored(stored).ok_or_else(|| Failure::refused(Errno::EIO, unreadable))?;
    let headings = ["UPTIME", "DOWNTIME", "NUMFAILURES", "MTBF", "MTTR", "SCORE", "AVAILABLE"];
    let columns: Vec<_> =
        [("POOL", Align::Left)].into_iter().chain(headings.map(|heading| (heading, Align::Right))).collect();
    let (mut table, mut all) = (TextTable::new(&columns), Vec::new());
    for pool in pools.values() {
        let each = |seconds: u64| seconds.checked_div(pool.failures).unwrap_or_default();
        let (between, to_repair) = (each(pool.uptime_secs), each(pool.downtime_secs));
        let score = match between {
            0 => 1.0,
            _ => between as f64 / (between as f64 + to_repair as f64),
        };
        table.row([
            pool.pool_name.clone(),
            age(pool.uptime_secs),
            age(pool.downtime_secs),
            pool.failures.to_string(),
            age(between),
            age(to_repair),
            six_digits(score).to_string(),
            u8::from(pool.is_available).to_string(),
        ]);
        all.push(json!({
            "pool": pool.pool_name,
            "uptime": pool.uptime_secs,
            "downtime": pool.downtime_secs,
            "mtbf": between,
            "mttr": to_repair,
            "num_failures": pool.failures,
            "score": number(score),
            "available": pool.is_available,
        }));
    }
    let json = || Value::Array(all);
    Ok(CommandReply::output(text_or_json(call.arguments.format(), || table.to_text(), json)))
}

fn clear(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if !is_on(&round.view) {
        let text = "Availability tracking is disabled. To clear a pool's status, first set \
            enable_availability_tracking to true.";
        return Err(Failure::refused(Errno::EOPNOTSUPP, text));
    }
    let name = call.arguments.text("pool").unwrap_or_default();
    let id = round.view.maps.osd.map.pool_named(name).and_then(|id| u64::try_from(id.0).ok());
    let id = id.ok_or_else(|| Failure::refused(Errno::ENOENT, format!("unrecognized pool '{name}'")))?;
    let pools = decode_stored(availability(round));
    let Some(mut pools) = pools.filter(|pools| pools.contains_key(&id)) else {
        return Err(Failure::refused(
            Errno::ENOENT,
            format!("the manager has not reported pool '{name}' yet"),
        ));
    };
    pools.insert(id, new_record(name.into(), round.now.wall));
    set_availability(round, Rest(pools.to_bytes()));
    Ok(Prepared::changed(CommandReply::done("")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn downtime_needs_two_unavailable_reports() {
        let at = |sec| UTime { sec, nsec: 0 };
        let mut pool = new_record("rbd".into(), at(100));
        for (is_available, now) in [(true, 110), (false, 115), (false, 135), (true, 140), (true, 150)] {
            pool = advance(pool, is_available, at(now));
        }
        assert_eq!((pool.uptime_secs, pool.downtime_secs, pool.failures), (30, 20, 1));
        assert!(pool.is_available);
        let stored = Rest(PoolAvailabilities::from([(3, pool.clone())]).to_bytes());
        assert_eq!(decode_stored(&stored), Some([(3, pool)].into()));
        assert_eq!(decode_stored(&Rest(stored.0.slice(..9))), None);
    }
}
