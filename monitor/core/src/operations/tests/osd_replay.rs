//! Replays over a thousand commands on OSDs, pools and placement, recorded from ceph-mon 16, 18 and 20. Compares
//! result, message, output and whether a new map was created.
//!
//! `REPLAY='osd pool' cargo test -p mon-core replay -- --nocapture` prints the differences for commands with that
//! prefix.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use mon_osdmap::Incremental;
use mon_types::encode::Decode;
use mon_types::kv::KvRead;
use mon_types::release::Release;
use mon_types::time::UTime;
use regex_lite::Regex;
use serde_json::{Value, json};

use super::harness::World;
use crate::config::Settings;
use crate::service::command::Run;
use crate::service::find;
use crate::service::request::{Call, Prepared, Requester};

/// The zlib-compressed recordings of one release.
struct Recorded {
    /// The commands with their replies.
    answers: &'static [u8],
    /// The fields of the resulting incrementals, by step: `712|new_pools new_removed_snaps`, with the checksum of a
    /// CRUSH map.
    changes: &'static [u8],
}

macro_rules! recorded {
    ($release:literal) => {
        Recorded {
            answers: include_bytes!(concat!("../../../testdata/osd/commands-", $release, ".jsonl.z")),
            changes: include_bytes!(concat!("../../../testdata/osd/incrementals-", $release, ".z")),
        }
    };
}

const RELEASES: [(Release, Recorded); 3] = [
    (Release::Pacific, recorded!("16")),
    (Release::Reef, recorded!("18")),
    (Release::Tentacle, recorded!("20")),
];

/// Steps whose incrementals are known to differ.
const KNOWN_INCREMENTAL_DIFFERENCES: &[(Release, u64, &str)] = &[
    (Release::Pacific, 712, "16 does not let OSDs forget a pool's removed snapshots"),
    (Release::Reef, 720, "changes of a rejected command leak into the next one, here a rename"),
    (Release::Tentacle, 720, "the same"),
];

/// `osd new` with input that is not JSON, which ceph-mon ignores and moncluster rejects. Later steps need the OSD.
const IGNORED_INPUT: u64 = 76;

/// Known differences in replies, by step number.
const KNOWN_DIFFERENCES: &[(&[u64], &str)] = &[
    (
        &[1, 2, 4, 6, 40, 102, 934, 935, 971, 1010, 1191, 1213, 1214, 1219, 1223, 1224],
        "the test's monitors: hosts, keys, quorum",
    ),
    (&[46], "`node ls mds` returns an empty object; ceph-mon's empty output is invalid JSON"),
    (&[105], "`osd ls EPOCH` lists the OSDs of that epoch; ceph-mon those of the newest"),
    (&[206, 208], "16 creates an epoch for an unchanged name"),
    (&[359], "18 reports that one plugin was loaded"),
    (&[471], "16 lists two options in another order"),
    (
        &[850, 933, 958, 969, 970, 1071, 1100, 1217],
        "16 does not let OSDs forget a pool's removed snapshots; 18 touches the pool once more when another is renamed",
    ),
    (&[715, 716, 717], "`force-remove-snap` would delete the data of snapshots that still exist"),
    (&[1021, 1073, 1076], "16 has three wordings for a missing PG"),
    (&[1141, 1145, 1146, 1147, 1148, 1149], "`require-osd-release` adds how to raise the monitors' release"),
    (&[1202], "a repeated `nvme-gw create` makes no new epoch"),
    (&[1206], "`nvme-gw set` with an invalid value fails; ceph-mon returns 0"),
    (&[1176, 1194, 1195, 1197, 1205, 1208, 1209], "moncluster words the error or warning differently"),
];

/// Patterns that vary between runs, with the placeholders that the recordings use.
const VOLATILE_PATTERNS: &[(&str, &str)] = &[
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d[.:]\d+(?:[+-]\d{4}|Z)?", "<time>"),
    (r"127\.\d+\.\d+\.\d+:\d+/\d+", "<addr>"),
    (r#""addr":\s*"127\.[\d.]+:\d+",\s*"nonce":\s*\d+"#, r#""addr":"<addr>","nonce":0"#),
    (r#"(key = |"key": ?")[A-Za-z0-9+/]{30,}=*"#, "$1<key>"),
    (r#"ceph version [^"\n]*?\)( \w+ \([^")\n]*\))?"#, "<version>"),
    (r"\((since|age) [^)]*\)", "($1 <age>)"),
    (r", since [^),]*([),])", ", since <age>$1"),
    // ceph-mon prints more digits of the same number.
    (r"(\d\.\d*?[1-9])0{8,}\d+", "$1"),
    (r"(\d\.\d{14})\d+", "$1"),
    (
        r#""(osd_up_since|osd_in_since|quorum_age|active_gid|gid|election_epoch|timestamp|stamp|score|age)":\s*[-\d.]+"#,
        r#""$1":0"#,
    ),
];

pub(super) struct Normalizer(Vec<(Regex, &'static str)>, Regex);

impl Normalizer {
    pub(super) fn new() -> Self {
        let rules = VOLATILE_PATTERNS.iter().map(|(rule, with)| (Regex::new(rule).unwrap(), *with)).collect();
        Self(rules, Regex::new(r"\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b").unwrap())
    }

    fn normalize(&self, text: &str) -> String {
        let text =
            self.0.iter().fold(text.to_owned(), |text, (rule, with)| rule.replace_all(&text, *with).into());
        let is_fixed =
            |uuid: &str| uuid[8..].starts_with("-0000-4000-8000-0000") || uuid.starts_with("00000000-");
        let named = |found: &regex_lite::Captures<'_>| match is_fixed(&found[0]) {
            true => found[0].to_owned(),
            false => "<uuid>".to_owned(),
        };
        self.1.replace_all(&text, named).into_owned()
    }
}

/// Creates a quorum of one monitor, set up like the recorded clusters.
pub(super) fn world(release: Release) -> World {
    let options = [
        ("osd_pool_default_pg_num", "8"),
        ("osd_pool_default_pg_autoscale_mode", "off"),
        // The recorded clusters had no manager. The test's cluster was created long ago.
        ("mon_mgr_mkfs_grace", "4000000000"),
    ];
    let mut world = World::with_options(release, &options);
    // The recorded replies have ceph-mon's epochs.
    let settings = Settings { osdmap_keeps_empty_epochs: true, ..world.services.state.settings.clone() };
    world.services.state.set_settings(settings);
    for name in ["b", "c"] {
        assert_eq!(world.run(&json!({"prefix": "mon rm", "name": name})).code, 0);
    }
    world
}

/// Returns whether a message is advice in moncluster's own words, in place of ceph-mon's that names the same flags.
pub(super) fn is_reworded(message: &str, ceph_mon: &Value) -> bool {
    const PHRASES: [&str; 16] = [
        "Two file systems in one pool",
        "caps that name",
        "Run `ceph fs authorize` again",
        "may not read such files",
        "forgets all ranks but 0",
        "no client will be able to mount",
        "snap_schedule module",
        "To clear a pool's status",
        "dm-crypt keys are deleted",
        "crimson-osd is experimental",
        "creates the PG again",
        "give its name twice",
        "Every PG of the pool gets other OSDs",
        "one failed OSD destroys",
        "OSDs of both sites to peer",
        "starts by itself when the lost site",
    ];
    fn flags(text: &str) -> BTreeSet<&str> {
        text.split([' ', ',', '.']).filter(|word| word.starts_with("--")).collect()
    }
    let theirs = ceph_mon.as_str().unwrap_or_default();
    PHRASES.iter().any(|it| message.contains(it)) && !theirs.is_empty() && flags(message) == flags(theirs)
}

/// Runs a step, and returns the differences between the replies of ceph-mon and moncluster.
pub(super) fn differences(
    world: &mut World,
    normalizer: &Normalizer,
    step: &Value,
    saved: &mut BTreeMap<String, Vec<u8>>,
) -> Vec<String> {
    let mut found = Vec::new();
    let input = match step["inp"].as_str().unwrap_or_default() {
        name if name.starts_with('@') => saved.get(&name[1..]).cloned().unwrap_or_default(),
        text => text.as_bytes().to_vec(),
    };
    for format in ["plain", "json"] {
        let Some(ceph_mon) = step.get(format) else { continue };
        // ceph-mon is strict about types; moncluster accepts a number for a string and the like.
        if ceph_mon["st"].as_str().is_some_and(|text| text.starts_with("bad or missing field")) {
            continue;
        }
        let mut command = step["cmd"].clone();
        if format == "json" {
            command["format"] = json!("json");
        }
        dry_run(world, &command, &input);
        let (before, fs_before) = (epoch(world), fs_epoch(world));
        // Give every epoch its own time. ceph-mon replied within milliseconds.
        let wall = world.now.wall.to_duration() + Duration::from_millis(5);
        world.now.wall = UTime { sec: wall.as_secs() as u32, nsec: wall.subsec_nanos() };
        let reply = world.run_with_input(&command, &input);
        if let Some(name) = step["save"].as_str() {
            saved.insert(name.into(), reply.output.to_vec());
        }
        if ceph_mon["rc"] == -110 {
            // ceph-mon did not reply, or crashed: any error is correct.
            if reply.code >= 0 {
                found.push(format!("{format} rc: no reply | {}", reply.code));
            }
            break;
        }
        let output = match String::from_utf8(reply.output.to_vec()) {
            Ok(text)
                if !text.contains('\0') && !["osd getmap", "osd getcrushmap"].contains(&prefix(step)) =>
            {
                json!(normalizer.normalize(&text))
            }
            _ if reply.output.is_empty() => json!(""),
            _ if prefix(step).contains("crush") => {
                let hex: String = reply.output.iter().map(|byte| format!("{byte:02x}")).collect();
                json!({ "bin": reply.output.len(), "hex": hex })
            }
            _ => json!({ "bin": reply.output.len() }),
        };
        let actual = [
            ("rc", json!(reply.code)),
            ("st", json!(normalizer.normalize(&reply.message))),
            ("out", output),
            ("osdmap", json!(epoch(world) - before)),
            ("fsmap", json!(fs_epoch(world) - fs_before)),
        ];
        // moncluster has one wording for missing arguments in all commands.
        let is_rejected = reply.code < 0
            && ceph_mon["rc"] == reply.code
            && reply.message.contains(&format!("'{}'", prefix(step)));
        for (field, actual) in actual {
            let plain = |value: &Value| match value {
                Value::String(text) => {
                    json!(sort_entries(prefix(step), normalizer.normalize(text).trim_end()))
                }
                // The recordings omit the field if there is no new FSMap.
                Value::Null if field == "fsmap" => json!(0),
                other => other.clone(),
            };
            let (actual, expected) = (plain(&actual), plain(&ceph_mon[field]));
            let is_loose =
                field == "out" && ["osd getmap", "osd last-stat-seq", "report"].contains(&prefix(step));
            let is_advice = field == "st" && is_reworded(&reply.message, &expected);
            if expected != actual && !is_loose && !is_rejected && !is_advice {
                found.push(format!("{format} {field}: {expected}\n moncluster: {actual}"));
            }
        }
    }
    found
}

/// Prepares a command behind another one in a round that is then discarded. A rejected command must leave the round
/// unchanged.
fn dry_run(world: &mut World, command: &Value, input: &[u8]) {
    let (before, prepared, after) = world.with(|services, cx| {
        let mut prepare = |command: &Value, input: &[u8]| {
            let (desc, arguments) = services.table.validate(&command.to_string()).ok()?;
            let command = find(&desc.signature.prefix())?;
            let Run::Write(run) = command.run else { return None };
            let input = Bytes::copy_from_slice(input);
            let call = Call { command, arguments, input, requester: Requester::own().into() };
            let prepared = services.state.prepare_command(cx, run, &call).unwrap();
            Some((prepared, format!("{:?}", services.state.changes())))
        };
        let (_, before) = prepare(&json!({"prefix": "osd set", "key": "noscrub"}), &[]).unwrap();
        let (prepared, after) = prepare(command, input).unzip();
        services.state.drop_changes();
        (before, prepared, after)
    });
    if let (Some(Prepared::Unchanged(_)), Some(after)) = (prepared, after) {
        assert!(before == after, "{command} is rejected and changes something");
    }
}

/// Sorts the entries of a list that ceph-mon prints in hash table order.
fn sort_entries(prefix: &str, text: &str) -> String {
    if !prefix.ends_with("list ls") {
        return text.to_owned();
    }
    // An address may begin with a bracket, too.
    let text = if text.starts_with("[{") { text.trim_matches(['[', ']']) } else { text };
    let mut parts: Vec<&str> = text.split_inclusive(['\n', '}']).collect();
    parts.iter_mut().for_each(|part| *part = part.trim_matches([',', '\n']));
    parts.sort_unstable();
    parts.join("\n")
}

pub(super) fn prefix(step: &Value) -> &str {
    step["cmd"]["prefix"].as_str().unwrap_or_default()
}

/// Creates the epochs that ceph-mon created and moncluster did not, so that epochs can be compared.
fn catch_up(world: &mut World, behind: &mut i64) {
    while *behind > 0 {
        let before = epoch(world);
        world.create_epoch();
        *behind -= i64::try_from(epoch(world) - before).unwrap();
    }
}

fn fs_epoch(world: &World) -> u32 {
    world.services.state.maps.fs.map.epoch.0
}

fn epoch(world: &World) -> u64 {
    world.services.state.maps.osd.versions.last.0
}

/// Returns the fields of an incremental that are set.
fn fields(inc: &Incremental) -> String {
    let default = Incremental::default();
    macro_rules! set {
        ($($field:ident)*) => { [$((stringify!($field), inc.$field != default.$field)),*] };
    }
    let known = set! {
        new_backfillfull_ratio new_blocklist new_crush_node_flags new_device_class_flags new_erasure_code_profiles new_flags
        new_full_ratio new_last_in_change new_last_up_change new_lost new_max_osd new_nearfull_ratio new_pg_temp new_pg_upmap
        new_pg_upmap_items new_pg_upmap_primary new_pool_max new_pool_names new_pools new_primary_affinity new_primary_temp
        new_purged_snaps new_range_blocklist new_removed_snaps new_require_min_compat_client new_require_osd_release new_state
        new_up_client new_up_thru new_uuid new_weight new_xinfo old_blocklist old_erasure_code_profiles old_pg_upmap
        old_pg_upmap_items old_pg_upmap_primary old_pools old_range_blocklist
    };
    let crush = (!inc.crush.is_empty()).then(|| format!("crush:{:08x}", crc32c::crc32c(&inc.crush)));
    let set = known.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name.to_owned());
    crush.into_iter().chain(set).collect::<Vec<_>>().join(" ")
}

fn unpacked(packed: &[u8]) -> String {
    String::from_utf8(miniz_oxide::inflate::decompress_to_vec_zlib(packed).unwrap()).unwrap()
}

#[test]
fn replies_match_ceph_mon() {
    let normalizer = Normalizer::new();
    let shown = std::env::var("REPLAY").ok();
    let (mut differs, mut written) = (BTreeSet::new(), 0);
    for (release, Recorded { answers, changes }) in RELEASES {
        let changes = unpacked(changes);
        let changes: BTreeMap<&str, &str> = changes.lines().filter_map(|line| line.split_once('|')).collect();
        let (mut world, mut saved) = (world(release), BTreeMap::new());
        let (mut same, mut count, mut behind) = (0, 0, 0);
        for step in unpacked(answers).lines() {
            let mut step: Value = serde_json::from_str(step).unwrap();
            if step["n"] == IGNORED_INPUT {
                assert_eq!(
                    world.run_with_input(&step["cmd"], step["inp"].as_str().unwrap().as_bytes()).code,
                    -22
                );
                step["inp"] = json!("");
            }
            let recorded_epochs =
                ["plain", "json"].iter().filter_map(|format| step[format]["osdmap"].as_i64());
            behind += recorded_epochs.sum::<i64>();
            if find(prefix(&step)).is_some() {
                let before = epoch(&world);
                let found = differences(&mut world, &normalizer, &step, &mut saved);
                behind -= i64::try_from(epoch(&world) - before).unwrap();
                let actual = (before + 1..=epoch(&world)).map(|epoch| {
                    let bytes = world.store.read("osdmap", &epoch.to_string()).unwrap().unwrap();
                    fields(&Incremental::from_bytes(&bytes).unwrap())
                });
                let (actual, number) = (actual.collect::<Vec<_>>(), step["n"].as_u64().unwrap());
                let expected =
                    changes.get(number.to_string().as_str()).map(|all| all.split('|').collect::<Vec<_>>());
                // The number of incrementals is compared together with the replies.
                if let Some(expected) = expected.filter(|expected| expected.len() == actual.len()) {
                    let is_known = KNOWN_INCREMENTAL_DIFFERENCES
                        .iter()
                        .any(|known| (known.0, known.1) == (release, number));
                    assert_eq!(
                        actual == expected,
                        !is_known,
                        "{release:?} #{number}: {actual:?}, ceph-mon {expected:?}"
                    );
                    written += 1;
                }
                count += 1;
                same += usize::from(found.is_empty());
                if !found.is_empty() {
                    differs.insert(step["n"].as_u64().unwrap());
                    if shown.as_ref().is_some_and(|shown| prefix(&step).starts_with(shown.as_str())) {
                        println!("{release:?} #{} {}", step["n"], step["cmd"]);
                        found.iter().for_each(|line| println!("   {line}"));
                    }
                }
            }
            catch_up(&mut world, &mut behind);
        }
        println!("{release:?}: {same} of {count} served steps match");
    }
    let known: BTreeSet<u64> =
        KNOWN_DIFFERENCES.iter().flat_map(|(steps, _)| steps.iter().copied()).collect();
    assert_eq!(differs, known);
    assert!(written > 1200, "{written}");
}
