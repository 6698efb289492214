//! What Ceph's own daemons report about the PGs and OSDs, and the harm that shows between two such reports.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::items;
use super::live::OSDS;

#[derive(Debug, PartialEq)]
pub(super) struct Snapshot {
    pub(super) epoch: u64,
    pub(super) has_upmap_primaries: bool,
    pgs: BTreeMap<String, Pg>,
    /// The number of PGs that the pools are to have.
    pgs_wanted: usize,
    is_splitting: bool,
    osds_down: usize,
    osds_too_full: BTreeSet<u64>,
}

#[derive(Debug, PartialEq)]
struct Pg {
    state: String,
    size: usize,
    up: Vec<u64>,
    acting: Vec<u64>,
    /// The number of racks or sites that its up set spans.
    domains: usize,
}

impl Snapshot {
    /// Takes the outputs of `ceph osd dump`, `ceph osd tree` and `ceph pg dump pgs_brief`.
    pub(super) fn new(map: &Value, tree: &Value, dump: &Value) -> Self {
        let number = |value: &Value| value.as_u64().unwrap_or_default();
        let parent = |id: i64| {
            items(&tree["nodes"]).find(|it| items(&it["children"]).any(|child| child == id))?["id"].as_i64()
        };
        let pg = |pg: &Value| {
            let id = pg["pgid"].as_str()?;
            let pool = items(&map["pools"]).find(|pool| id.starts_with(&format!("{}.", pool["pool"])))?;
            let [up, acting] = ["up", "acting"]
                .map(|set| items(&pg[set]).map(number).filter(|osd| *osd < OSDS as u64).collect::<Vec<_>>());
            let domains =
                up.iter().filter_map(|osd| parent(parent(*osd as i64)?)).collect::<BTreeSet<_>>().len();
            // The OSDs retry a backfill to a full OSD, so this part of the state comes and goes.
            let state = pg["state"].as_str()?.replace("backfill_wait+backfill_toofull", "backfill_toofull");
            Some((id.into(), Pg { state, size: number(&pool["size"]) as usize, up, acting, domains }))
        };
        let is_too_full = |osd: &&Value| items(&osd["state"]).any(|it| it == "full" || it == "backfillfull");
        Self {
            epoch: number(&map["epoch"]),
            has_upmap_primaries: map["pg_upmap_primaries"].is_array(),
            pgs: items(&dump["pg_stats"]).filter_map(pg).collect(),
            pgs_wanted: items(&map["pools"]).map(|pool| number(&pool["pg_num_target"]) as usize).sum(),
            is_splitting: items(&map["pools"])
                .any(|it| it["pg_placement_num"] != it["pg_placement_num_target"]),
            osds_down: items(&map["osds"]).filter(|osd| osd["up"] == 0).count(),
            osds_too_full: items(&map["osds"]).filter(is_too_full).map(|osd| number(&osd["osd"])).collect(),
        }
    }

    pub(super) fn up_set(&self, pg: &str) -> impl Iterator<Item = u64> {
        self.pgs.get(pg).into_iter().flat_map(|pg| pg.up.iter().copied())
    }

    /// Returns the number of PGs in the replicated pool.
    pub(super) fn pg_num(&self) -> usize {
        self.pgs.keys().filter(|id| id.starts_with("1.")).count()
    }

    /// Returns the highest number of the replicated pool's PGs on one OSD.
    pub(super) fn replicas_max(&self) -> usize {
        let on =
            |osd| self.pgs.iter().filter(|(id, pg)| id.starts_with("1.") && pg.up.contains(&osd)).count();
        (0..OSDS as u64).map(on).max().unwrap_or_default()
    }

    /// Whether every PG exists, and is in a state that `accepts` is true of.
    pub(super) fn all(&self, accepts: impl Fn(&str) -> bool) -> bool {
        self.pgs.len() == self.pgs_wanted
            && !self.is_splitting
            && self.pgs.values().all(|pg| accepts(&pg.state))
    }

    /// Returns a PG that waits for its backfill targets to create it.
    pub(super) fn activating(&self) -> Option<&str> {
        self.pgs.iter().find(|(_, pg)| pg.state.starts_with("activating")).map(|(id, _)| id.as_str())
    }

    pub(super) fn is_clean(&self) -> bool {
        self.osds_down == 0 && self.osds_too_full.is_empty() && self.all(|state| state == "active+clean")
    }

    /// Describes lost redundancy, or a PG that can no longer become clean.
    pub(super) fn harm_since(&self, before: &Self) -> Option<String> {
        let of_pg = |(id, pg): (&String, &Pg)| {
            let was = before.pgs.get(id);
            let what = if was.is_some_and(|was| pg.acting.len() < was.acting.len() || pg.size < was.size) {
                "has fewer replicas"
            } else if pg.up.len() + self.osds_down < pg.size {
                "has too few OSDs"
            } else if id.starts_with("1.") && was.is_some_and(|was| pg.domains < was.domains.min(pg.up.len()))
            {
                "spans fewer failure domains"
            } else if pg.state.contains("toofull") {
                "cannot be backfilled"
            } else {
                return None;
            };
            Some(format!("PG {id} {what}: {pg:?}"))
        };
        let too_full = self.osds_too_full.difference(&before.osds_too_full).next();
        self.pgs.iter().find_map(of_pg).or_else(|| too_full.map(|osd| format!("osd.{osd} is too full")))
    }
}
