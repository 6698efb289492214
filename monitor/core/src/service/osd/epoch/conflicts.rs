//! Finds commands that cannot share an epoch with the pending changes, and must wait for the next round.
//!
//! An incremental has one entry per OSD or PG, and daemons apply its parts in a fixed order: weights before states, and
//! additions before removals. So it cannot express every sequence of two changes to the same item. Commands for different
//! OSDs or PGs still share an epoch.

use mon_osdmap::crush::{Alg, CrushMap};
use mon_osdmap::{Incremental, OsdId, PgId};

use crate::service::Round;
use crate::service::osd::commands::{is_wildcard, parse_osd};
use crate::service::request::Call;

/// Whether a command must wait until the pending OSD map is committed.
pub(crate) fn conflicts_with_pending(round: &Round<'_>, call: &Call) -> bool {
    let Some(inc) = round.next.osd.inc.as_deref().filter(|_| round.next.osd.needs_epoch) else {
        return false;
    };
    let changes_osds = changed_osds(inc).next().is_some();
    match call.name() {
        "osd reweightn" | "osd setmaxosd" => changes_osds,
        // These read the PG's acting set in the committed map.
        "pg repeer" | "osd pg-upmap-primary" => {
            changes_osds
                || round.next.osd.crush.is_some()
                || !inc.new_primary_affinity.is_empty()
                || names_changed_pg(inc, call)
        }
        // An address that stays in the map keeps its old expiry time.
        "osd blocklist" | "osd blacklist" => {
            let adds =
                ["blocklistop", "blacklistop"].iter().any(|name| call.arguments.text(name) == Some("add"));
            adds && !(inc.old_blocklist.is_empty() && inc.old_range_blocklist.is_empty())
        }
        // A tier gets the snapshots of its base pool when the epoch is built.
        name if name.starts_with("osd tier ") => !inc.new_pools.is_empty(),
        name if (name.starts_with("osd crush ") || name.starts_with("osd purge"))
            && round.next.osd.crush.as_deref().is_some_and(has_transient_weight_sets) =>
        {
            true
        }
        // These read only whether the OSD exists, and every starting OSD sends one.
        "osd crush create-or-move" | "osd crush add" | "osd crush set" => false,
        name if name.starts_with("osd ") => {
            names_changed_osd(round, inc, call) || names_changed_pg(inc, call)
        }
        _ => false,
    }
}

/// Whether a weight-set has entries that loading the map drops. Only straw2 buckets keep theirs.
fn has_transient_weight_sets(crush: &CrushMap) -> bool {
    let mut slots = crush.choose_args.values().flat_map(|args| args.keys());
    slots.any(|slot| crush.bucket(-1 - *slot as i32).is_none_or(|bucket| bucket.alg() != Alg::Straw2))
}

/// Returns the OSDs whose state or weight changes. An OSD may occur more than once.
fn changed_osds(inc: &Incremental) -> impl Iterator<Item = OsdId> {
    inc.new_state.keys().chain(inc.new_weight.keys()).chain(inc.new_up_client.keys()).copied()
}

fn names_changed_osd(round: &Round<'_>, inc: &Incremental, call: &Call) -> bool {
    let is_changed = |id: OsdId| {
        inc.new_state.contains_key(&id)
            || inc.new_weight.contains_key(&id)
            || inc.new_up_client.contains_key(&id)
    };
    let is_named = |word: &str| {
        parse_osd(round.osdmap(), word).is_ok_and(is_changed)
            || (is_wildcard(&[word]) && changed_osds(inc).next().is_some())
    };
    let number = call.arguments.int("id").and_then(|id| i32::try_from(id).ok());
    ["ids", "who"].iter().flat_map(|list| call.arguments.texts(list)).any(is_named)
        || number.map(OsdId).is_some_and(is_changed)
}

/// Whether the command names a PG whose pool or explicit mapping changes.
fn names_changed_pg(inc: &Incremental, call: &Call) -> bool {
    call.arguments.text("pgid").and_then(|text| text.parse::<PgId>().ok()).is_some_and(|pg| {
        inc.new_pools.contains_key(&pg.pool)
            || inc.old_pools.contains(&pg.pool)
            || inc.new_pg_temp.contains_key(&pg)
            || inc.new_primary_temp.contains_key(&pg)
            || inc.new_pg_upmap.contains_key(&pg)
            || inc.old_pg_upmap.contains(&pg)
            || inc.new_pg_upmap_items.contains_key(&pg)
            || inc.old_pg_upmap_items.contains(&pg)
            || inc.new_pg_upmap_primary.contains_key(&pg)
            || inc.old_pg_upmap_primary.contains(&pg)
    })
}
