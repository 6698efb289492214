//! Replays config commands recorded from ceph-mon, and compares results, messages, output and stored bytes.

use mon_types::id::Version;
use mon_types::kv::KvRead;
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::{Value, json};

use super::harness::{World, fsid};
use crate::command::timestamp;
use crate::effect::CommandReply;

/// Commands with their replies, one per line. The cluster had a single monitor, and osd.0 was an SSD on host h1.
const STEPS: &str = include_str!("../../../../options/testdata/commands-16.jsonl");
/// Options, the values that were set, and the results.
const VALUES: &str = include_str!("../../../../options/testdata/values.jsonl");

fn lines(text: &str) -> impl Iterator<Item = Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap())
}

/// ceph-mon has no notices about values that a moncluster monitor does not apply.
fn without_notice(reply: &CommandReply) -> &str {
    let is_notice =
        ["moncluster monitors", "when a monitor restarts"].iter().any(|text| reply.message.contains(text));
    if reply.code == 0 && is_notice { "" } else { &reply.message }
}

#[test]
fn replies_match_ceph_mon() {
    let mut world = World::of_release(Release::Pacific);
    for name in ["b", "c"] {
        world.run(&json!({"prefix": "mon rm", "name": name}));
    }
    let addrs = world.services.monmap().mons["a"].addrs.to_string();
    let now = timestamp::text(world.now.wall);
    let mut answered = 0;
    for (number, step) in lines(STEPS).enumerate() {
        let command = &step["cmd"];
        // Without an OSD map no OSD has a location or a class. Option descriptions are moncluster's own.
        let has_place =
            command["prefix"] == "config get" && (command["who"] == "osd" || command["who"] == "osd.0");
        if has_place || command["prefix"] == "config help" {
            continue;
        }
        let reply = world.run_with_input(command, step["inp"].as_str().unwrap_or_default().as_bytes());
        let mut output = String::from_utf8(reply.output.to_vec()).unwrap();
        let mut wanted = step["out"].as_str().unwrap().to_owned();
        wanted = wanted.replace("11111111-2222-3333-4444-5555555555aa", &fsid().to_string());
        wanted = wanted.replace("[v2:127.0.77.1:17300/0,v1:127.0.77.1:17301/0]", &addrs);
        wanted = wanted.replace("<time>", &now);
        if command["prefix"] == "config-key dump" || command["format"] == "json" {
            let plain = |text: &str| {
                serde_json::from_str(text).map_or_else(|_| text.into(), |json: Value| json.to_string())
            };
            (output, wanted) = (plain(&output), plain(&wanted));
        }
        let mut status = step["st"].as_str().unwrap_or_default();
        if command["prefix"] == "config reset" && command["num"].as_u64().is_none() {
            // moncluster has one wording for missing or out-of-range arguments in all commands.
            assert!(reply.message.contains("num"), "{}", reply.message);
            status = &reply.message;
        }
        let wanted = (step["rc"].as_i64().unwrap(), status, wanted.as_str());
        let given = (i64::from(reply.code), without_notice(&reply), output.as_str());
        assert_eq!(given, wanted, "step {number}: {command}");
        answered += 1;
    }
    assert!(answered > 250, "{answered}");
}

#[test]
fn values_are_validated_and_stored_like_ceph_mon() {
    let releases = [(Release::Pacific, "16"), (Release::Reef, "18"), (Release::Tentacle, "20")];
    for (release, mark) in releases {
        let mut world = World::of_release(release);
        for case in lines(VALUES) {
            let Some(wanted) = case.get("all").or_else(|| case.get(mark)) else { continue };
            let (name, value) = (case["name"].as_str().unwrap(), &case["value"]);
            let set = json!({"prefix": "config set", "who": "global", "name": name, "value": value});
            let reply = world.run(&set);
            match wanted["set"].as_str() {
                Some(text) => {
                    assert_eq!((reply.code, without_notice(&reply)), (0, ""), "{mark} {set}");
                    let key = format!("config/global/{name}");
                    let stored = world.store.read("mon_config_key", &key).unwrap().unwrap();
                    assert_eq!(stored, text, "{mark} {set}");
                }
                None => {
                    let answer = (json!(reply.code), json!(reply.message));
                    assert_eq!(answer, (wanted["rc"].clone(), wanted["error"].clone()), "{mark} {set}");
                }
            }
        }
    }
}

/// Compares the complete key/value versions of `config set`, `config rm` and `config reset`.
#[test]
fn stored_bytes_match_ceph_mon() {
    let mut world = World::new();
    let backfills = "osd_max_backfills";
    let set = |who: &str, name: &str, value: &str| json!({"prefix": "config set", "who": who, "name": name, "value": value});
    let steps: [(Value, u32, &[u8]); 5] = [
        (
            set("global", "debug_ms", "1/1"),
            0x116d_92c6,
            include_bytes!("../../../../options/testdata/store_kv_config_set.bin"),
        ),
        (set("osd/class:ssd", backfills, "5"), 0, b""),
        (set("global", "debug_ms", "2/2"), 0, b""),
        (
            json!({"prefix": "config rm", "who": "osd/class:ssd", "name": backfills}),
            0x1360_02f7,
            include_bytes!("../../../../options/testdata/store_kv_config_rm.bin"),
        ),
        (
            json!({"prefix": "config reset", "num": 3}),
            0x13ac_69c0,
            include_bytes!("../../../../options/testdata/store_kv_reset.bin"),
        ),
    ];
    for (number, (command, nsec, bytes)) in steps.into_iter().enumerate() {
        world.now.wall = UTime { sec: 0x6b27_9605, nsec };
        assert_eq!(world.run(&command).code, 0, "{command}");
        let version = world.store.read_version("config", "last_committed").unwrap();
        assert_eq!(version, Version(2 + number as u64));
        let last = world.store.read_version("kv", "last_committed").unwrap();
        let written = world.store.read("kv", &last.0.to_string()).unwrap().unwrap();
        assert!(bytes.is_empty() || written == bytes, "{command}: {written:?}");
    }
}
