//! Replays a script of `ceph osd crush ...` commands recorded on ceph-mon. The map must have the same bytes after
//! each.
//!
//! `edits/<release>.tsv`: the checksum (crc32c) of the map's bytes after the command, and the command.

use std::collections::BTreeMap;
use std::path::PathBuf;

use mon_osdmap::crush::{
    CrushMap, DEFAULT_CHOOSE_ARGS, EditError, Location, NewRule, RuleType, WeightSets, fixed_weight,
};
use mon_types::encode::Decode;
use mon_types::features::Features;
use mon_types::release::Release;
use serde_json::Value;

/// Returns the pool size range that a release writes into its rules.
fn sizes(release: Release, in_places: bool, shards: u8) -> [u8; 2] {
    match (release, in_places) {
        (Release::Pacific, false) => [1, 10],
        (Release::Pacific, true) => [3, shards],
        _ => [1, 100],
    }
}

struct Command(Value);

impl Command {
    fn text(&self, name: &str) -> &str {
        self.0[name].as_str().unwrap_or_default()
    }

    fn weight(&self) -> u32 {
        fixed_weight(self.0["weight"].as_f64().unwrap()).unwrap()
    }

    fn list(&self, name: &str) -> Vec<&str> {
        self.0[name].as_array().map_or(Vec::new(), |list| list.iter().filter_map(Value::as_str).collect())
    }

    /// Parses the location, ignoring what does not parse.
    fn location(&self) -> Location {
        Location::parse(&self.list("args")).unwrap_or_else(|error| error.before)
    }

    fn pool(&self) -> i64 {
        self.0["pool"].as_i64().unwrap_or(DEFAULT_CHOOSE_ARGS)
    }

    fn apply(&self, map: &mut CrushMap, release: Release) -> Result<(), EditError> {
        let location = self.location();
        let device = || self.0["id"].as_i64().unwrap() as i32;
        let device_name = || format!("osd.{}", device());
        let item = |map: &CrushMap, argument| map.item_named(self.text(argument)).ok_or(EditError::NoItem(0));
        let devices =
            self.list("ids").into_iter().filter_map(|id| id.trim_start_matches("osd.").parse().ok());
        match self.text("prefix") {
            "osd crush add-bucket" => {
                map.add_bucket(self.text("name"), self.text("type"), &location).map(drop)
            }
            "osd crush move" => map.move_bucket(item(map, "name")?, &location),
            "osd crush link" => map.link_bucket(item(map, "name")?, &location),
            "osd crush unlink" => map.unlink_item(item(map, "name")?, item(map, "ancestor").ok()),
            "osd crush rm" | "osd crush remove" => map.remove_item(item(map, "name")?),
            "osd crush add" | "osd crush set" => {
                map.set_item(device(), self.weight(), &device_name(), &location).map(drop)
            }
            "osd crush create-or-move" => map
                .create_or_move_item(device(), self.weight(), &device_name(), &location, WeightSets::Follow)
                .map(drop),
            "osd crush reweight" => map.reweight_item(item(map, "name")?, self.weight(), WeightSets::Follow),
            "osd crush reweight-subtree" => {
                map.reweight_subtree(item(map, "name")?, self.weight(), WeightSets::Follow)
            }
            "osd crush reweight-all" => map.reweight_all(),
            "osd crush rename-bucket" => map.rename_bucket(self.text("srcname"), self.text("dstname")),
            "osd crush swap-bucket" => map.swap_buckets(item(map, "source")?, item(map, "dest")?),
            "osd crush set-device-class" => {
                // The command handler filters out devices that do not exist.
                devices
                    .filter(|id| *id < 90)
                    .try_for_each(|id| map.set_device_class(id, self.text("class")).map(drop))
            }
            "osd crush rm-device-class" => {
                devices.into_iter().try_for_each(|id| map.remove_device_class(id).map(drop))
            }
            "osd crush class create" => {
                map.create_class(self.text("class"));
                Ok(())
            }
            "osd crush class rename" => map.rename_class(self.text("srcname"), self.text("dstname")),
            "osd crush class rm" => map.remove_class(self.text("class")),
            "osd crush rule rename" => map.rename_rule(self.text("srcname"), self.text("dstname")),
            "osd crush rule rm" => map.remove_rule(self.text("name")),
            "osd crush tunables" => {
                assert!(map.set_tunables_profile(self.text("profile")));
                Ok(())
            }
            "osd crush set-tunable" => {
                map.tunables.straw_calc_version = self.0["value"].as_u64().unwrap() as u8;
                Ok(())
            }
            "osd crush set-all-straw-buckets-to-straw2" => {
                map.convert_straw_buckets();
                Ok(())
            }
            "osd crush weight-set create" | "osd crush weight-set create-compat" => {
                let positions = if self.text("mode") == "positional" { 3 } else { 1 };
                assert!(map.create_weight_set(self.pool(), positions));
                Ok(())
            }
            "osd crush weight-set reweight" | "osd crush weight-set reweight-compat" => {
                let weights: Vec<f64> =
                    self.0["weight"].as_array().unwrap().iter().filter_map(Value::as_f64).collect();
                map.reweight_in_weight_set(self.pool(), item(map, "item")?, &weights)
            }
            "osd crush weight-set rm" | "osd crush weight-set rm-compat" => {
                map.choose_args.remove(&self.pool());
                Ok(())
            }
            rule if rule.starts_with("osd crush rule create-") => {
                let erasure = rule.ends_with("erasure");
                let in_places = erasure || self.text("mode") == "indep";
                let shards = self.0["shards"].as_u64().unwrap_or(20) as u8;
                let root = if self.text("root").is_empty() { "default" } else { self.text("root") };
                map.add_rule(&NewRule {
                    name: self.text("name"),
                    root,
                    failure_domain: self.text("type"),
                    class: self.text("class"),
                    rule_type: if erasure { RuleType::ERASURE } else { RuleType::REPLICATED },
                    is_indep: in_places,
                    failure_domains: 0,
                    devices_per_failure_domain: 0,
                    sizes: sizes(release, in_places, shards),
                })
                .map(drop)
            }
            other => panic!("{other} is not replayed"),
        }
    }
}

fn replay(release: Release) {
    let file = format!("tests/crush/edits/{}.tsv", release as u8);
    let script = std::fs::read_to_string(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
    let mut map = CrushMap::of_new_cluster(1, sizes(release, false, 0)).unwrap();
    let mut saved = BTreeMap::new();
    let mut changes = 0;
    for (number, line) in (1..).zip(script.lines()) {
        let (checksum, command) = line.split_once('\t').unwrap();
        let command = Command(serde_json::from_str(command).unwrap());
        match command.text("prefix") {
            "save" => {
                saved.insert(command.text("name").to_owned(), map.clone());
                continue;
            }
            "load" => map = saved[command.text("name")].clone(),
            _ => {
                let mut changed = map.clone();
                // Repeated commands are rejected or change nothing, but ceph-mon writes the map again anyway.
                if command.apply(&mut changed, release).is_ok() {
                    map = changed;
                }
            }
        }
        let bytes = map.to_bytes(Features::all(release));
        assert_eq!(format!("{:08x}", !crc32c::crc32c(&bytes)), checksum, "{release} line {number}: {line}");
        assert_eq!(CrushMap::from_bytes(&bytes).unwrap(), map, "{release} line {number}: {line}");
        changes += 1;
    }
    assert!(changes > 110, "{changes} changes");
}

#[test]
fn edits_match_ceph_16() {
    replay(Release::Pacific);
}

#[test]
fn edits_match_ceph_18() {
    replay(Release::Reef);
}

#[test]
fn edits_match_ceph_20() {
    replay(Release::Tentacle);
}

/// The values are those of ceph-mon 16 and 20.
#[test]
fn new_osd_in_kept_weight_sets_and_straw_host_in_shadows_have_weight_zero() {
    let mut map = CrushMap::of_new_cluster(1, [1, 100]).unwrap();
    let add = |map: &mut CrushMap, osd: i32, sets| {
        let location = [("root", "default".to_owned()), ("host", format!("h{osd}"))];
        let location = Location(location.map(|(kind, name)| (kind.to_owned(), name)).into());
        map.create_or_move_item(osd, 0x10000, &format!("osd.{osd}"), &location, sets).unwrap();
        map.set_device_class(osd, "ssd").unwrap();
    };
    let weights = |map: &CrushMap, bucket: &str| {
        let slot = (-1 - map.item_named(bucket).unwrap()) as u32;
        map.choose_args[&DEFAULT_CHOOSE_ARGS][&slot].weight_set[0].clone()
    };
    add(&mut map, 0, WeightSets::Follow);
    map.create_weight_set(DEFAULT_CHOOSE_ARGS, 1);
    add(&mut map, 1, WeightSets::Keep);
    assert_eq!(weights(&map, "default"), [0x10000, 0]);
    map.set_tunables_profile("firefly");
    add(&mut map, 2, WeightSets::Follow);
    assert_eq!(weights(&map, "default"), [0x10000, 0, 0x10000]);
    assert_eq!(weights(&map, "default~ssd"), [0x10000, 0, 0]);
}

/// An imported map may have no weight-set for some buckets. ceph-mon 20 creates it before it changes the weight.
#[test]
fn a_missing_weight_set_is_created_with_the_weights_before_a_reweight() {
    let mut map = CrushMap::of_new_cluster(1, [1, 100]).unwrap();
    map.set_item(0, 0x10000, "osd.0", &Location::parse(&["host=h0", "root=default"]).unwrap()).unwrap();
    map.create_weight_set(DEFAULT_CHOOSE_ARGS, 1);
    let slot = (-1 - map.item_named("h0").unwrap()) as u32;
    map.choose_args.get_mut(&DEFAULT_CHOOSE_ARGS).unwrap().remove(&slot);
    map.reweight_item(0, 0x20000, WeightSets::Keep).unwrap();
    assert_eq!(map.choose_args[&DEFAULT_CHOOSE_ARGS][&slot].weight_set, [[0x10000]]);
}
