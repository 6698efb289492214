//! Over a thousand commands about OSDs, pools and placement, answered as stock monitors of 16, 18 and 20 answered them: result,
//! message, output and whether a new map came of it.
//!
//! `REPLAY='osd pool' cargo test -p mon-core replay -- --nocapture` prints what differs for commands that begin so.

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
use crate::service::command::Run;
use crate::service::find;
use crate::service::request::{Call, Prepared, Requester};

/// Packed.
struct Recorded {
    /// What was answered.
    answers: &'static [u8],
    /// Which fields the incrementals had that came of it, by step: `712|new_pools new_removed_snaps`, with the checksum of a CRUSH
    /// map.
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

/// Steps that change something else.
const CHANGES_OTHERWISE: &[(Release, u64, &str)] = &[
    (Release::Pacific, 712, "16 does not let OSDs forget a pool's removed snapshots"),
    (Release::Reef, 720, "what a refused command had touched comes with the next, here with a new name"),
    (Release::Tentacle, 720, "the same"),
];

/// `osd new` with input that is not JSON, which ceph-mon ignores and we reject. Later steps need the OSD.
const IGNORED_INPUT: u64 = 76;

/// What is answered otherwise, by the steps' numbers.
const DIFFERS: &[(&[u64], &str)] = &[
    (
        &[1, 2, 4, 6, 40, 102, 934, 935, 971, 1010, 1191, 1213, 1214, 1219, 1223, 1224],
        "the test's monitors: hosts, keys, quorum",
    ),
    (&[46], "`node ls mds` gives an empty object, not no text at all, which is no JSON"),
    (&[105], "`osd ls EPOCH` lists the OSDs of that epoch; stock those of the newest"),
    (&[133, 869], "a command for OSDs that names none is a mistake"),
    (&[206, 208], "16 makes a map for a name that stays as it is"),
    (&[273], "the word for it from before 16"),
    (&[359], "18 says of one plugin that it was loaded"),
    (&[471], "16 lists two options in another order"),
    (
        &[850, 933, 958, 969, 970, 1071, 1100, 1217],
        "16 does not let OSDs forget a pool's removed snapshots; 18 touches the pool once more when another is renamed",
    ),
    (&[715, 716, 717], "`force-remove-snap` would delete the data of snapshots that still exist"),
    (&[1021, 1073, 1076], "16 has three wordings for a missing group"),
    (&[1176, 1194, 1195, 1197], "says in its own words what is wrong, or dangerous"),
];

/// What differs from run to run, as it was written down when the answers were recorded.
const VARIES: &[(&str, &str)] = &[
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d[.:]\d+(?:[+-]\d{4}|Z)?", "<time>"),
    (r"127\.\d+\.\d+\.\d+:\d+/\d+", "<addr>"),
    (r#""addr":\s*"127\.[\d.]+:\d+",\s*"nonce":\s*\d+"#, r#""addr":"<addr>","nonce":0"#),
    (r#"(key = |"key": ?")[A-Za-z0-9+/]{30,}=*"#, "$1<key>"),
    (r#"ceph version [^"\n]*?\)( \w+ \([^")\n]*\))?"#, "<version>"),
    (r"\((since|age) [^)]*\)", "($1 <age>)"),
    (r", since [^),]*([),])", ", since <age>$1"),
    // Stock prints more digits of the same number.
    (r"(\d\.\d*?[1-9])0{8,}\d+", "$1"),
    (r"(\d\.\d{14})\d+", "$1"),
    (
        r#""(osd_up_since|osd_in_since|quorum_age|active_gid|gid|election_epoch|timestamp|stamp|score|age)":\s*[-\d.]+"#,
        r#""$1":0"#,
    ),
];

pub(super) struct Varies(Vec<(Regex, &'static str)>, Regex);

impl Varies {
    pub(super) fn new() -> Self {
        let rules = VARIES.iter().map(|(rule, with)| (Regex::new(rule).unwrap(), *with)).collect();
        Self(rules, Regex::new(r"\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b").unwrap())
    }

    fn take_out(&self, text: &str) -> String {
        let text =
            self.0.iter().fold(text.to_owned(), |text, (rule, with)| rule.replace_all(&text, *with).into());
        let is_ours =
            |uuid: &str| uuid[8..].starts_with("-0000-4000-8000-0000") || uuid.starts_with("00000000-");
        let named = |found: &regex_lite::Captures<'_>| match is_ours(&found[0]) {
            true => found[0].to_owned(),
            false => "<uuid>".to_owned(),
        };
        self.1.replace_all(&text, named).into_owned()
    }
}

/// One quorum of one monitor, set up as the recorded ones were.
pub(super) fn world(release: Release) -> World {
    let options = [
        ("osd_pool_default_pg_num", "8"),
        ("osd_pool_default_pg_autoscale_mode", "off"),
        // They had no manager. The test's cluster was made long ago.
        ("mon_mgr_mkfs_grace", "4000000000"),
    ];
    let mut world = World::with_options(release, &options);
    for name in ["b", "c"] {
        assert_eq!(world.run(&json!({"prefix": "mon rm", "name": name})).code, 0);
    }
    world
}

/// What stock answered, and we do, where that differs.
pub(super) fn differences(
    world: &mut World,
    varies: &Varies,
    step: &Value,
    saved: &mut BTreeMap<String, Vec<u8>>,
) -> Vec<String> {
    let mut found = Vec::new();
    let input = match step["inp"].as_str().unwrap_or_default() {
        name if name.starts_with('@') => saved.get(&name[1..]).cloned().unwrap_or_default(),
        text => text.as_bytes().to_vec(),
    };
    for format in ["plain", "json"] {
        let Some(stock) = step.get(format) else { continue };
        // Types are strict there; ours takes a number for a text and the like.
        if stock["st"].as_str().is_some_and(|text| text.starts_with("bad or missing field")) {
            continue;
        }
        let mut command = step["cmd"].clone();
        if format == "json" {
            command["format"] = json!("json");
        }
        rehearse(world, &command, &input);
        let (before, fs_before) = (epoch(world), fs_epoch(world));
        // Every epoch has its time. Stock's monitors answered in milliseconds.
        let wall = world.now.wall.to_duration() + Duration::from_millis(5);
        world.now.wall = UTime { sec: wall.as_secs() as u32, nsec: wall.subsec_nanos() };
        let reply = world.run_with_input(&command, &input);
        if let Some(name) = step["save"].as_str() {
            saved.insert(name.into(), reply.output.to_vec());
        }
        if stock["rc"] == -110 {
            // No answer, or a stock monitor that died of it: any refusal is right.
            if reply.code >= 0 {
                found.push(format!("{format} rc: no answer | {}", reply.code));
            }
            break;
        }
        let output = match String::from_utf8(reply.output.to_vec()) {
            Ok(text)
                if !text.contains('\0') && !["osd getmap", "osd getcrushmap"].contains(&prefix(step)) =>
            {
                json!(varies.take_out(&text))
            }
            _ if reply.output.is_empty() => json!(""),
            _ if prefix(step).contains("crush") => {
                let hex: String = reply.output.iter().map(|byte| format!("{byte:02x}")).collect();
                json!({ "bin": reply.output.len(), "hex": hex })
            }
            _ => json!({ "bin": reply.output.len() }),
        };
        let ours = [
            ("rc", json!(reply.code)),
            ("st", json!(varies.take_out(&reply.message))),
            ("out", output),
            ("osdmap", json!(epoch(world) - before)),
            ("fsmap", json!(fs_epoch(world) - fs_before)),
        ];
        // All of ours refuse missing arguments in the same words.
        let is_refused = reply.code < 0
            && stock["rc"] == reply.code
            && reply.message.contains(&format!("'{}'", prefix(step)));
        for (field, ours) in ours {
            let plain = |value: &Value| match value {
                Value::String(text) => json!(same_order(prefix(step), varies.take_out(text).trim_end())),
                // The records leave it out where there is no new one.
                Value::Null if field == "fsmap" => json!(0),
                other => other.clone(),
            };
            let (ours, theirs) = (plain(&ours), plain(&stock[field]));
            let is_loose =
                field == "out" && ["osd getmap", "osd last-stat-seq", "report"].contains(&prefix(step));
            if theirs != ours && !is_loose && !is_refused {
                found.push(format!("{format} {field}: {theirs}\n         we: {ours}"));
            }
        }
    }
    found
}

/// Prepares a command behind another one in a round that comes to nothing. If it is refused, the round is as without it.
fn rehearse(world: &mut World, command: &Value, input: &[u8]) {
    let (before, prepared, after) = world.with(|services, cx| {
        let mut prepare = |command: &Value, input: &[u8]| {
            let (desc, arguments) = services.table.validate(&command.to_string()).ok()?;
            let command = find(&desc.signature.prefix())?;
            let Run::Write(run) = command.run else { return None };
            let input = Bytes::copy_from_slice(input);
            let call = Call { command, arguments, input, requester: Requester::own().into() };
            let prepared = services.state.call(cx, run, &call).unwrap();
            Some((prepared, format!("{:?}", services.state.changes())))
        };
        let (_, before) = prepare(&json!({"prefix": "osd set", "key": "noscrub"}), &[]).unwrap();
        let (prepared, after) = prepare(command, input).unzip();
        services.state.drop_changes();
        (before, prepared, after)
    });
    if let (Some(Prepared::Unchanged(_)), Some(after)) = (prepared, after) {
        assert!(before == after, "{command} is refused and changes something");
    }
}

/// Stock prints these in the order of a hash table.
fn same_order(prefix: &str, text: &str) -> String {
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

/// Makes maps as often as stock did and we did not, so that epochs can be compared.
fn catch_up(world: &mut World, behind: &mut i64) {
    while *behind > 0 {
        let before = epoch(world);
        assert_eq!(world.run(&json!({"prefix": "osd unset", "key": "notieragent"})).code, 0);
        *behind -= i64::try_from(epoch(world) - before).unwrap();
    }
}

fn fs_epoch(world: &World) -> u32 {
    world.services.state.maps.fs.map.epoch.0
}

fn epoch(world: &World) -> u64 {
    world.services.state.maps.osd.versions.last.0
}

/// The fields of an incremental that say something.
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
fn replay_is_answered_as_by_stock_monitors() {
    let varies = Varies::new();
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
            let theirs = ["plain", "json"].iter().filter_map(|format| step[format]["osdmap"].as_i64());
            behind += theirs.sum::<i64>();
            if find(prefix(&step)).is_some() {
                let before = epoch(&world);
                let found = differences(&mut world, &varies, &step, &mut saved);
                behind -= i64::try_from(epoch(&world) - before).unwrap();
                let ours = (before + 1..=epoch(&world)).map(|epoch| {
                    let bytes = world.store.read("osdmap", &epoch.to_string()).unwrap().unwrap();
                    fields(&Incremental::from_bytes(&bytes).unwrap())
                });
                let (ours, number) = (ours.collect::<Vec<_>>(), step["n"].as_u64().unwrap());
                let stock =
                    changes.get(number.to_string().as_str()).map(|all| all.split('|').collect::<Vec<_>>());
                // Whether there are as many is compared with the answers.
                if let Some(stock) = stock.filter(|stock| stock.len() == ours.len()) {
                    let is_known =
                        CHANGES_OTHERWISE.iter().any(|known| (known.0, known.1) == (release, number));
                    assert_eq!(ours == stock, !is_known, "{release:?} #{number}: {ours:?}, stock {stock:?}");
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
        println!("{release:?}: {same} of {count} served steps are answered alike");
    }
    let known: BTreeSet<u64> = DIFFERS.iter().flat_map(|(steps, _)| steps.iter().copied()).collect();
    assert_eq!(differs, known);
    assert!(written > 1200, "{written}");
}
