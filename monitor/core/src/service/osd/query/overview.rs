//! OSD summaries: counts by state, and PG distribution.

use std::cmp::Reverse;

use mon_osdmap::OsdMap;
use mon_osdmap::map::MapFlags;
use mon_types::time::UTime;
use serde_json::{Value, json};

use crate::command::arguments::Format;
use crate::command::format::{number, six_digits, text_or_json};
use crate::command::timestamp::age;
use crate::effect::CommandReply;
use crate::job::Job;
use crate::service::Read;
use crate::service::command::{Command, Xml, long_read, read};
use crate::service::osd::commands::osd_arg as osd_argument;
use crate::service::request::{Call, Failure};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    read("osd stat", "print how many OSDs exist, are up and are in", stat).xml(Xml::Root("osdmap")),
    long_read("osd utilization", "print how evenly PGs are distributed over OSDs", utilization),
    read("osd last-stat-seq", "print the sequence number of an OSD's latest stats report", last_stat_seq),
];

struct Counts {
    all: usize,
    up: usize,
    num_in: usize,
}

fn count(map: &OsdMap) -> Counts {
    let mut counts = Counts { all: 0, up: 0, num_in: 0 };
    for (_, osd) in map.existing() {
        counts.all += 1;
        counts.up += usize::from(osd.is_up());
        counts.num_in += usize::from(osd.is_in());
    }
    counts
}

/// Flags that the summary omits, because every cluster has them.
const DEFAULT_FLAGS: MapFlags = MapFlags::SORTBITWISE
    .with(MapFlags::RECOVERY_DELETES)
    .with(MapFlags::PURGED_SNAPDIRS)
    .with(MapFlags::PGLOG_HARDLIMIT);

/// Formats `3 osds: 2 up (since 5m), 3 in (since 1h)`, optionally with the epoch, followed by the cluster-wide
/// flags.
pub(crate) fn summary(map: &OsdMap, now: UTime, epoch: bool, indent: &str) -> String {
    let counts = count(map);
    let since = |time: UTime| match time.is_zero() {
        true => String::new(),
        false => format!(" (since {})", age(now.sec.saturating_sub(time.sec).into())),
    };
    let (up, inside) = (since(map.last_up_change), since(map.last_in_change));
    let mut text = format!("{} osds: {} up{up}, {} in{inside}", counts.all, counts.up, counts.num_in);
    if epoch {
        text += &format!("; epoch: e{}", map.epoch);
    }
    if !map.pg_temp.is_empty() {
        text += &format!("; {} remapped pgs", map.pg_temp.len());
    }
    let flags = map.flags.without(DEFAULT_FLAGS);
    if !flags.is_empty() {
        text += &format!("\n{indent}flags {flags}");
    }
    text
}

/// Returns the summary as JSON.
pub(crate) fn summary_json(map: &OsdMap) -> Value {
    let counts = count(map);
    json!({
        "epoch": map.epoch,
        "num_osds": counts.all,
        "num_up_osds": counts.up,
        "osd_up_since": map.last_up_change.sec,
        "num_in_osds": counts.num_in,
        "osd_in_since": map.last_in_change.sec,
        "num_remapped_pgs": map.pg_temp.len(),
    })
}

fn stat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let text = || summary(map, read.now.wall, true, "") + "\n";
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || summary_json(map))))
}

fn utilization(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let (map, format) = (read.maps.osd.map.clone(), call.arguments.format());
    Ok(Job::reply(move || pg_distribution(&map, format)))
}

/// Reports the distribution of PGs over OSDs. The average includes replicas that have no OSD.
fn pg_distribution(map: &OsdMap, format: Format) -> CommandReply {
    let mapped = map.placement().count_up_pgs();
    let running = map.existing().filter(|(_, osd)| osd.is_up() && osd.is_in());
    let loads: Vec<(i32, u32)> =
        running.map(|(id, _)| (id.0, mapped.get(&id.0).copied().unwrap_or_default())).collect();
    let least = loads.iter().min_by_key(|(id, pg_count)| (*pg_count, *id));
    let most = loads.iter().min_by_key(|(id, pg_count)| (Reverse(*pg_count), *id));
    let Some((least, most)) = least.zip(most) else { return CommandReply::output("") };
    let count = loads.len() as f64;
    let average =
        map.pools.iter().map(|(_, pool)| f64::from(pool.pg_num) * f64::from(pool.size)).sum::<f64>() / count;
    let variance =
        loads.iter().map(|(_, pg_count)| (f64::from(*pg_count) - average).powi(2)).sum::<f64>() / count;
    // The standard deviation of a random placement. Ceph's single precision shows in the sixth digit.
    let expected = f64::from((f64::from(average as f32) * (1.0 - 1.0 / count)).sqrt() as f32);
    let text = || {
        let share =
            |pg_count: u32| if average > 0.0 { six_digits(f64::from(pg_count) / average) } else { 0.0 };
        let line = |word: &str, (id, pg_count): &(i32, u32)| {
            format!("{word} osd.{id} with {pg_count} pgs ({} * mean)\n", share(*pg_count))
        };
        let (average, deviation, expected) =
            (six_digits(average), six_digits(variance.sqrt()), six_digits(expected));
        format!("avg {average}\nstddev {deviation} (expected baseline {expected})\n")
            + &line("min", least)
            + &line("max", most)
    };
    let json = || {
        json!({
            "avg_pgs": number(average),
            "std_dev": number(variance.sqrt()),
            "expected_baseline_std_dev": number(expected),
            "min_osd": least.0,
            "min_osd_pgs": least.1,
            "max_osd": most.0,
            "max_osd_pgs": most.1,
        })
    };
    CommandReply::output(text_or_json(format, text, json))
}

/// Prints the sequence number that scripts poll until statistics are newer than their last action. ceph-mon prints
/// it only in plain format.
fn last_stat_seq(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let id = osd_argument(call, "id")?;
    let all = &read.maps.mgrstat.stat.digest.osd_last_seq;
    let number = id.index().and_then(|id| all.get(id)).copied().unwrap_or_default();
    Ok(CommandReply::output(match call.arguments.format() {
        Format::Plain => format!("{number}\n"),
        Format::Json | Format::JsonPretty => String::new(),
    }))
}
