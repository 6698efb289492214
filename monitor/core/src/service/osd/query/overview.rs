//! How many OSDs there are, and how many run.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use mon_osdmap::OsdMap;
use mon_osdmap::map::MapFlags;
use mon_types::pgmap::PgCount;
use mon_types::time::UTime;
use serde_json::{Value, json};

use crate::command::arguments::Format;
use crate::command::format::{number, six_digits, text_or_json};
use crate::effect::CommandReply;
use crate::service::Read;
use crate::service::command::{Command, Xml, read};
use crate::service::health::render::age;
use crate::service::osd::commands::osd as osd_argument;
use crate::service::request::{Call, Failure};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    read("osd stat", "print how many OSDs exist, are up and are in", stat).xml(Xml::Root("osdmap")),
    read("osd utilization", "print how evenly PGs are distributed over OSDs", utilization),
    read("osd last-stat-seq", "print the sequence number of an OSD's latest stats report", last_report),
];

struct Counts {
    all: usize,
    up: usize,
    inside: usize,
}

fn count(map: &OsdMap) -> Counts {
    let mut counts = Counts { all: 0, up: 0, inside: 0 };
    for (_, osd) in map.existing() {
        counts.all += 1;
        counts.up += usize::from(osd.is_up());
        counts.inside += usize::from(osd.is_in());
    }
    counts
}

/// Flags that are not worth a word: every cluster has them.
const USUAL: MapFlags = MapFlags::SORTBITWISE
    .with(MapFlags::RECOVERY_DELETES)
    .with(MapFlags::PURGED_SNAPDIRS)
    .with(MapFlags::PGLOG_HARDLIMIT);

/// `3 osds: 2 up (since 5m), 3 in (since 1h)`, with the epoch where asked for, and what is set for the whole cluster.
pub(crate) fn summary(map: &OsdMap, now: UTime, epoch: bool, indent: &str) -> String {
    let counts = count(map);
    let since = |time: UTime| match time.is_zero() {
        true => String::new(),
        false => format!(" (since {})", age(now.sec.saturating_sub(time.sec).into())),
    };
    let (up, inside) = (since(map.last_up_change), since(map.last_in_change));
    let mut text = format!("{} osds: {} up{up}, {} in{inside}", counts.all, counts.up, counts.inside);
    if epoch {
        text += &format!("; epoch: e{}", map.epoch);
    }
    if !map.pg_temp.is_empty() {
        text += &format!("; {} remapped pgs", map.pg_temp.len());
    }
    let flags = map.flags.without(USUAL);
    if !flags.is_empty() {
        text += &format!("\n{indent}flags {flags}");
    }
    text
}

/// The same as JSON.
pub(crate) fn summary_json(map: &OsdMap) -> Value {
    let counts = count(map);
    json!({
        "epoch": map.epoch,
        "num_osds": counts.all,
        "num_up_osds": counts.up,
        "osd_up_since": map.last_up_change.sec,
        "num_in_osds": counts.inside,
        "osd_in_since": map.last_in_change.sec,
        "num_remapped_pgs": map.pg_temp.len(),
    })
}

fn stat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let text = || summary(map, read.now.wall, true, "") + "\n";
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || summary_json(map))))
}

/// How many groups OSDs serve, by what they told the manager.
fn utilization(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let told: BTreeMap<i32, u32> = read.maps.mgrstat.stat.digest.num_pg_by_osd.iter().map(of_osd).collect();
    let running = read.maps.osd.map.existing().filter(|(_, osd)| osd.is_up() && osd.is_in());
    let loads: Vec<(i32, u32)> =
        running.map(|(id, _)| (id.0, told.get(&id.0).copied().unwrap_or_default())).collect();
    let least = loads.iter().min_by_key(|(id, groups)| (*groups, *id));
    let most = loads.iter().min_by_key(|(id, groups)| (Reverse(*groups), *id));
    let Some((least, most)) = least.zip(most) else { return Ok(CommandReply::output("")) };
    let count = loads.len() as f64;
    let average = loads.iter().map(|(_, groups)| f64::from(*groups)).sum::<f64>() / count;
    let variance =
        loads.iter().map(|(_, groups)| (f64::from(*groups) - average).powi(2)).sum::<f64>() / count;
    // Where groups are thrown at random.
    let expected = (average * (1.0 - 1.0 / count)).sqrt();
    let text = || {
        let share = |groups: u32| if average > 0.0 { six_digits(f64::from(groups) / average) } else { 0.0 };
        let line = |word: &str, (id, groups): &(i32, u32)| {
            format!("{word} osd.{id} with {groups} pgs ({} * mean)\n", share(*groups))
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
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}

fn of_osd((id, count): &(i32, PgCount)) -> (i32, u32) {
    (*id, u32::try_from(count.acting).unwrap_or_default())
}

/// Scripts wait by it until statistics are newer than what they did. Stock gives it as text alone.
fn last_report(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let id = osd_argument(call, "id")?;
    let all = &read.maps.mgrstat.stat.digest.osd_last_seq;
    let number = id.index().and_then(|id| all.get(id)).copied().unwrap_or_default();
    Ok(CommandReply::output(match call.arguments.format() {
        Format::Plain => format!("{number}\n"),
        Format::Json | Format::JsonPretty => String::new(),
    }))
}
