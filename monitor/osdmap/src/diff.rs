//! The differences between two maps, in the words of Ceph's commands.
//!
//! Each part of a map is flattened to named settings, and those of the two maps are compared. Counters and times that
//! change by themselves, such as `up_thru` and `last_change`, are left out, and so are temporary mappings.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::osd::{OsdId, PgId, PoolId};
use mon_types::release::Release;
use serde_json::Value;

use crate::crush::CrushMap;
use crate::map::OsdMap;
use crate::osd::{FixedWeight, OsdState};

/// A setting that differs between two maps. `None` means that a map does not have it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The part of the map.
    pub part: Part,
    /// The setting, such as `pool data crush_rule`.
    pub name: String,
    /// The value in the first map.
    pub before: Option<String>,
    /// The value in the second map.
    pub after: Option<String>,
}

/// A part of a map.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Flags, ratios, required releases and erasure-code profiles.
    Cluster,
    /// The CRUSH map.
    Crush,
    /// Pools and their settings.
    Pools,
    /// The OSDs' weights and flags.
    Osds,
    /// Whether OSDs are up.
    Liveness,
    /// Explicit mappings of PGs.
    Upmaps,
    /// Blocklisted addresses and networks.
    Blocklist,
}

/// Values by object and setting. The empty setting stands for the object itself.
type Settings = BTreeMap<(String, String), String>;

/// Fields of a pool's dump that are no settings, or that repeat another field.
const POOL_FIELDS_OMITTED: [&str; 9] = [
    "create_time",
    "flags",
    "pg_num_pending",
    "snap_mode",
    "snap_seq",
    "snap_epoch",
    "removed_snaps",
    "grade_table",
    "is_stretch_pool",
];

impl OsdMap {
    /// Returns the settings that differ in `after`, part by part. An object that only one map has is a single change.
    #[must_use]
    pub fn changes_to(&self, after: &Self) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut add = |part, settings: &dyn Fn(&Self) -> Settings| {
            changes.extend(compare(part, &settings(self), &settings(after)));
        };
        add(Part::Cluster, &cluster);
        if self.crush != after.crush {
            add(Part::Crush, &|map| crush(&map.crush));
        }
        let pools = self.pools.keys().chain(after.pools.keys()).copied().collect::<BTreeSet<_>>();
        for id in pools {
            if (self.pool(id), self.pool_name(id)) != (after.pool(id), after.pool_name(id)) {
                let name = after.pool_name(id).or_else(|| self.pool_name(id)).cloned().unwrap_or_default();
                add(Part::Pools, &|map| pool(map, id, &format!("pool {name}")));
            }
        }
        let ids = (0..self.max_osd().max(after.max_osd())).map(OsdId);
        for id in ids.clone().filter(|id| self.osd(*id) != after.osd(*id)) {
            add(Part::Osds, &|map| osd(map, id));
        }
        for id in ids.filter(|id| self.is_up(*id) != after.is_up(*id)) {
            let state = |map: &Self| if map.is_up(id) { "up" } else { "down" };
            add(Part::Liveness, &|map| settings(&format!("osd.{id}"), [("state", state(map).into())]));
        }
        for pg in self.changed_upmaps(after) {
            add(Part::Upmaps, &|map| upmaps(map, pg));
        }
        if (&self.blocklist, &self.range_blocklist) != (&after.blocklist, &after.range_blocklist) {
            add(Part::Blocklist, &blocklist);
        }
        changes
    }

    /// Returns the PGs for which `after` has other upmap entries.
    pub(crate) fn changed_upmaps(&self, after: &Self) -> BTreeSet<PgId> {
        let entries = |map: &Self, pg: &PgId| {
            (
                map.pg_upmap.get(pg).cloned(),
                map.pg_upmap_items.get(pg).cloned(),
                map.pg_upmap_primaries.get(pg).copied(),
            )
        };
        let pgs = [self, after].into_iter().flat_map(|map| {
            map.pg_upmap.keys().chain(map.pg_upmap_items.keys()).chain(map.pg_upmap_primaries.keys())
        });
        pgs.filter(|pg| entries(self, pg) != entries(after, pg)).copied().collect()
    }
}

fn compare(part: Part, before: &Settings, after: &Settings) -> Vec<Change> {
    let keys: BTreeSet<_> = before.keys().chain(after.keys()).collect();
    let is_shown = |(object, setting): &&(String, String)| {
        let itself = (object.clone(), String::new());
        setting.is_empty() || before.contains_key(&itself) == after.contains_key(&itself)
    };
    let change = |key: &(String, String)| Change {
        part,
        name: format!("{} {}", key.0, key.1).trim().to_owned(),
        before: before.get(key).cloned(),
        after: after.get(key).cloned(),
    };
    let differs = |key: &&(String, String)| match key.1.is_empty() {
        true => before.contains_key(*key) != after.contains_key(*key),
        false => before.get(*key) != after.get(*key),
    };
    keys.into_iter().filter(differs).filter(is_shown).map(change).collect()
}

fn settings<'a>(object: &str, values: impl IntoIterator<Item = (&'a str, String)>) -> Settings {
    values.into_iter().map(|(name, value)| ((object.to_owned(), name.to_owned()), value)).collect()
}

/// Adds the fields of a JSON object, and those of the objects in it.
fn flatten(out: &mut Settings, object: &str, name: &str, value: &Value) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (field, value) in fields {
                flatten(out, object, format!("{name} {field}").trim_start(), value);
            }
        }
        Value::Object(_) if !name.contains(' ') => {}
        Value::String(text) => drop(out.insert((object.into(), name.into()), text.clone())),
        other => drop(out.insert((object.into(), name.into()), other.to_string())),
    }
}

fn cluster(map: &OsdMap) -> Settings {
    let mut out = settings(
        "",
        [
            ("full_ratio", map.full_ratio.to_string()),
            ("backfillfull_ratio", map.backfillfull_ratio.to_string()),
            ("nearfull_ratio", map.nearfull_ratio.to_string()),
            ("require_min_compat_client", map.require_min_compat_client.to_string()),
            ("require_osd_release", map.require_osd_release.to_string()),
            ("max_osd", map.max_osd().to_string()),
            ("allow_crimson", map.allow_crimson.to_string()),
            ("stretch_mode", map.stretch.enabled.to_string()),
            ("degraded_stretch_mode", map.stretch.degraded.to_string()),
            ("recovering_stretch_mode", map.stretch.recovering.to_string()),
        ],
    );
    out.extend(settings("flag", map.flags.names().map(|name| (name, "set".into()))));
    let groups =
        [(&map.crush_node_flags, &map.crush.names), (&map.device_class_flags, &map.crush.class_names)];
    for (flags, names) in groups {
        for (id, state) in flags.iter() {
            let name = names.get(id).cloned().unwrap_or_else(|| id.to_string());
            out.extend(settings(&format!("{name} flag"), state.names().map(|flag| (flag, "set".into()))));
        }
    }
    for (name, profile) in map.erasure_code_profiles.iter() {
        let pairs: Vec<_> = profile.iter().map(|(key, value)| format!("{key}={value}")).collect();
        out.insert(("erasure-code-profile".into(), name.to_string()), pairs.join(" "));
    }
    out
}

fn crush(crush: &CrushMap) -> Settings {
    let name = |id: i32| crush.names.get(&id).cloned().unwrap_or_else(|| id.to_string());
    let (mut out, mut parents) = (Settings::new(), BTreeMap::<i32, (Vec<String>, u32)>::new());
    for bucket in crush.all_buckets().filter(|bucket| !crush.is_shadow(bucket.id)) {
        parents.entry(bucket.id).or_insert((Vec::new(), bucket.weight));
        for (item, weight) in bucket.weighted_items() {
            let entry = parents.entry(item).or_default();
            entry.0.push(name(bucket.id));
            entry.1 = weight;
        }
    }
    for (id, (parents, weight)) in parents {
        let object = format!("crush item {}", name(id));
        let location = if parents.is_empty() { "none".into() } else { parents.join(", ") };
        let weight = format_weight(FixedWeight(weight));
        let summary = format!("parent {location}, weight {weight}");
        out.extend(settings(&object, [("", summary), ("parent", location), ("weight", weight)]));
        out.extend(settings(&object, crush.class_of(id).map(|class| ("class", class.into()))));
        if let Some(bucket) = crush.bucket(id) {
            let kind = crush.types.get(&bucket.type_id.into()).cloned().unwrap_or_default();
            // The ID is an input of the hash, so a new one moves data.
            let values = [("type", kind), ("id", id.to_string()), ("alg", bucket.alg().name().into())];
            out.extend(settings(&object, values));
        }
    }
    for (id, rule) in &crush.rule_names {
        let dump = crush.dump_rule(*id, Release::Tentacle).unwrap_or_default();
        let steps: Vec<_> = dump["steps"].as_array().into_iter().flatten().map(format_step).collect();
        out.insert(("crush rule".into(), rule.clone()), format!("id {id}: {}", steps.join("; ")));
    }
    out.extend(settings("crush class", crush.class_names.values().map(|class| (&**class, "exists".into()))));
    flatten(&mut out, "crush tunable", "", &crush.dump_tunables(Release::Tentacle));
    out.retain(|(_, setting), _| !setting.starts_with("has_v") && !setting.starts_with("require_feature"));
    for (pool, args) in &crush.choose_args {
        let object =
            format!("crush weight-set {}", if *pool < 0 { "compat".into() } else { pool.to_string() });
        out.insert((object.clone(), String::new()), "exists".into());
        for (slot, arg) in args.iter().filter(|(slot, _)| !crush.is_shadow(-1 - **slot as i32)) {
            let weights = arg.weight_set.iter().flatten().map(|weight| format_weight(FixedWeight(*weight)));
            out.insert((object.clone(), name(-1 - *slot as i32)), weights.collect::<Vec<_>>().join(" "));
        }
    }
    out
}

fn format_step(step: &Value) -> String {
    let fields = step.as_object().into_iter().flatten().filter(|(field, _)| *field != "item");
    let words = fields.map(|(_, value)| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    words.collect::<Vec<_>>().join(" ")
}

fn format_weight(weight: FixedWeight) -> String {
    format!("{:.5}", weight.to_f64()).trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn pool(map: &OsdMap, id: PoolId, object: &str) -> Settings {
    let Some(pool) = map.pool(id) else { return Settings::new() };
    let rule = map.crush.rule_names.get(&pool.crush_rule.into());
    let rule = rule.cloned().unwrap_or_else(|| pool.crush_rule.to_string());
    let summary = format!("id {id}, size {}, pg_num {}, crush_rule {rule}", pool.size, pool.pg_num);
    let mut out = settings(object, [("", summary), ("name", map.pool_name_or_empty(id))]);
    for (field, value) in pool.dump(Release::Tentacle) {
        match field.as_str() {
            "crush_rule" => out.extend(settings(object, [("crush_rule", rule.clone())])),
            "flags_names" => {
                let flags = pool.flags.names().filter(|flag| *flag != "creating");
                out.extend(flags.map(|flag| ((object.to_owned(), format!("flag {flag}")), "set".to_owned())));
            }
            "pool_snaps" => {
                let names = pool.snaps.values().map(|snap| format!("snapshot {}", snap.name));
                out.extend(names.map(|name| ((object.to_owned(), name), "exists".to_owned())));
            }
            _ if field.starts_with("last_") || POOL_FIELDS_OMITTED.contains(&field.as_str()) => {}
            _ => flatten(&mut out, object, &field.replace("pg_placement_num", "pgp_num"), &value),
        }
    }
    out
}

fn osd(map: &OsdMap, id: OsdId) -> Settings {
    let Some(osd) = map.osd(id).filter(|osd| osd.exists()) else { return Settings::new() };
    let (object, weight) = (format!("osd.{id}"), format_weight(osd.weight));
    let mut out = settings(
        &object,
        [
            ("", format!("reweight {weight}")),
            ("reweight", weight),
            ("primary_affinity", format_weight(osd.primary_affinity)),
            ("lost_at", osd.info.lost_at.to_string()),
        ],
    );
    let flags = osd.state.without(OsdState::EXISTS.with(OsdState::UP).with(OsdState::NEW));
    out.extend(flags.names().map(|flag| ((object.clone(), format!("flag {flag}")), "set".to_owned())));
    out
}

fn upmaps(map: &OsdMap, pg: PgId) -> Settings {
    let join = |words: Vec<String>| format!("[{}]", words.join(","));
    let osds = map.pg_upmap.get(&pg).map(|osds| join(osds.iter().map(ToString::to_string).collect()));
    let items = map.pg_upmap_items.get(&pg);
    let items = items.map(|items| join(items.iter().map(|(from, to)| format!("{from}->{to}")).collect()));
    let primary = map.pg_upmap_primaries.get(&pg).map(ToString::to_string);
    let entries = [("pg_upmap", osds), ("pg_upmap_items", items), ("pg_upmap_primary", primary)];
    settings(&format!("pg {pg}"), entries.into_iter().filter_map(|(name, value)| Some((name, value?))))
}

fn blocklist(map: &OsdMap) -> Settings {
    let lists = [("blocklist", &map.blocklist), ("blocklist range", &map.range_blocklist)];
    let entries =
        lists.into_iter().flat_map(|(list, entries)| entries.iter().map(move |entry| (list, entry)));
    entries
        .map(|(list, (addr, until))| {
            ((list.to_owned(), addr.0.to_string()), format!("until {}", crate::dump::format_stamp(*until)))
        })
        .collect()
}
