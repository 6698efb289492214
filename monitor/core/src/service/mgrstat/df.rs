//! `ceph df`, and librados requests for cluster and pool usage.

use std::collections::BTreeMap;

use mon_types::columns::{Align, TextTable};
use mon_types::encode::DecodeError;
use mon_types::message::opaque::Versioned;
use mon_types::message::{MGetPoolStats, MGetPoolStatsReply, MStatfs, MStatfsReply, PaxosServiceMessage};
use mon_types::pgmap::{PgMapDigest, StoreStatfs};
use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::pools::{Pool, pools};
use super::usage::Usage;
use crate::command::arguments::Format;
use crate::command::{format, units};
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Failure};
use crate::service::{Read, View};

pub(super) const COMMANDS: &[Command] =
    &[read("df", "print the capacity and usage of the cluster and its pools", df).xml(Xml::Root("stats"))];

fn df(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let detail = call.arguments.text("detail") == Some("detail");
    let (digest, pools) = (&read.maps.mgrstat.stat.digest, pools(read));
    let release = read.identity.release;
    Ok(CommandReply::output(match call.arguments.format() {
        Format::Plain => text(digest, &pools, detail, release).into(),
        form => format::json(form, &value(digest, &pools, detail, release)),
    }))
}

/// Returns the pools that the manager has reported, with their usage.
fn pool_usages<'a>(
    digest: &'a PgMapDigest,
    pools: &'a [Pool],
    release: Release,
) -> impl Iterator<Item = (&'a Pool, Usage<'a>)> {
    pools.iter().filter_map(move |pool| Some((pool, Usage::of(digest, pool, release)?)))
}

fn value(digest: &PgMapDigest, pools: &[Pool], detail: bool, release: Release) -> Value {
    let sum = &digest.osd_sum;
    let mut stats = capacity_json(&sum.statfs);
    for (key, count) in [
        ("num_osds", sum.num_osds),
        ("num_per_pool_osds", sum.num_per_pool_osds),
        ("num_per_pool_omap_osds", sum.num_per_pool_omap_osds),
    ] {
        stats.insert(key.into(), count.into());
    }
    let classes = digest.osd_sum_by_class.iter();
    let classes: Map<_, _> =
        classes.map(|(name, sum)| (name.clone(), capacity_json(&sum.statfs).into())).collect();
    let pools = pool_usages(digest, pools, release)
        .map(|(pool, usage)| json!({ "name": pool.name, "id": pool.id, "stats": usage.json(pool, detail) }));
    json!({ "stats": stats, "stats_by_class": classes, "pools": pools.collect::<Vec<_>>() })
}

fn capacity_json(statfs: &StoreStatfs) -> Map<String, Value> {
    let all: [(&str, Value); 5] = [
        ("total_bytes", statfs.total.into()),
        ("total_avail_bytes", statfs.available.into()),
        ("total_used_bytes", statfs.used().into()),
        ("total_used_raw_bytes", statfs.used_raw().into()),
        ("total_used_raw_ratio", format::number(statfs.used_raw_ratio().into())),
    ];
    all.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

fn text(digest: &PgMapDigest, pools: &[Pool], detail: bool, release: Release) -> String {
    let mut raw = TextTable::new(&[
        ("CLASS", Align::Left),
        ("SIZE", Align::AllRight),
        ("AVAIL", Align::AllRight),
        ("USED", Align::AllRight),
        ("RAW USED", Align::AllRight),
        ("%RAW USED", Align::AllRight),
    ]);
    let classes = digest.osd_sum_by_class.iter().map(|(name, sum)| (name.as_str(), &sum.statfs));
    for (name, statfs) in classes.chain([("TOTAL", &digest.osd_sum.statfs)]) {
        let sizes = [statfs.total, statfs.available, statfs.used(), statfs.used_raw()].map(units::bytes);
        let percent = units::percent(statfs.used_raw_ratio() * 100.0);
        raw.row([name.to_owned()].into_iter().chain(sizes).chain([percent]));
    }
    let mut by_pool = TextTable::new(&Usage::columns(detail));
    pool_usages(digest, pools, release).for_each(|(pool, usage)| by_pool.row(usage.row(pool, detail)));
    format!("--- RAW STORAGE ---\n{} \n--- POOLS ---\n{}", raw.to_text(), by_pool.to_text())
}

/// Handles a librados statfs request for the cluster or a pool. Returns `None` if the pool does not exist.
pub(crate) fn statfs(view: &View<'_>, asked: &MStatfs) -> Option<MStatfsReply> {
    let digest = &view.maps.mgrstat.stat.digest;
    let (fsid, version) = (asked.fsid, view.maps.mgrstat.versions.last);
    if let Some(id) = asked.data_pool {
        let pool = pools(view).into_iter().find(|pool| pool.id == id)?;
        if let Some(usage) = Usage::of(digest, &pool, view.identity.release) {
            let (used, avail) = usage.statfs_kib(&pool);
            let num_objects = usage.objects();
            return Some(MStatfsReply {
                fsid,
                version,
                kb: used + avail,
                kb_used: used,
                kb_avail: avail,
                num_objects,
            });
        }
    }
    let full = &digest.osd_sum.statfs;
    Some(MStatfsReply {
        fsid,
        version,
        kb: full.total >> 10,
        kb_used: full.used_raw() >> 10,
        kb_avail: full.available >> 10,
        num_objects: u64::try_from(digest.pg_sum.stats.sum.objects).unwrap_or(0),
    })
}

/// Handles a librados request for pool statistics. Pools that do not exist are omitted.
pub(crate) fn pool_stats(view: &View<'_>, asked: &MGetPoolStats) -> Result<MGetPoolStatsReply, Halt> {
    let digest = &view.maps.mgrstat.stat.digest;
    let all = pools(view).into_iter().filter(|pool| asked.pools.contains(&pool.name));
    let known = all.filter_map(|pool| Some((digest.pool(pool.id)?, pool.name)));
    let pool_stats = known.map(|(stats, name)| Ok((name, Versioned::of(stats)?)));
    let pool_stats: BTreeMap<String, Versioned> = pool_stats
        .collect::<Result<_, DecodeError>>()
        .map_err(|error| Halt::Invariant(format!("statistics of a pool: {error}")))?;
    let per_pool = digest.osd_sum.num_osds == digest.osd_sum.num_per_pool_osds;
    let paxos = PaxosServiceMessage::at(view.maps.mgrstat.versions.last);
    Ok(MGetPoolStatsReply { paxos, fsid: asked.fsid, pool_stats, per_pool })
}

#[cfg(test)]
mod tests;
