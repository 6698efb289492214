//! Replays hundreds of file system commands recorded from ceph-mon 16, 18 and 20, and compares the replies and
//! every stored map.
//!
//! `REPLAY='fs set' cargo test -p mon-core fs_replay -- --nocapture` prints the differences for commands with that
//! prefix.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::encode::Decode;
use mon_types::fsmap::FsMap;
use mon_types::kv::KvRead;
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::Value;

use super::harness::World;
use super::osd_replay::{Normalizer, differences, prefix, world};
use crate::service::find;

/// Commands with their replies, and the maps: epoch, length, bytes.
const RELEASES: [(Release, &[u8], &[u8]); 3] = [
    (
        Release::Pacific,
        include_bytes!("../../../testdata/fs/commands-16.jsonl.z"),
        include_bytes!("../../../testdata/fs/maps-16.bin.z"),
    ),
    (
        Release::Reef,
        include_bytes!("../../../testdata/fs/commands-18.jsonl.z"),
        include_bytes!("../../../testdata/fs/maps-18.bin.z"),
    ),
    (
        Release::Tentacle,
        include_bytes!("../../../testdata/fs/commands-20.jsonl.z"),
        include_bytes!("../../../testdata/fs/maps-20.bin.z"),
    ),
];

/// Known differences, by step number.
const KNOWN_DIFFERENCES: &[(&[u64], &str)] = &[
    (
        &[78, 79, 111, 145, 223, 287, 301, 328, 340],
        "the test setup: three monitors, and keys of the old type",
    ),
    (&[153], "a command that names no file system lacks an argument"),
    (&[272, 273], "a client that is granted read caps elsewhere keeps its write caps"),
];

/// Decodes the recorded maps, by epoch. Their timestamps are those of the recording.
fn maps(packed: &[u8]) -> BTreeMap<u32, FsMap> {
    let bytes = miniz_oxide::inflate::decompress_to_vec_zlib(packed).unwrap();
    let (mut rest, mut maps) = (&bytes[..], BTreeMap::new());
    while let Some((head, tail)) = rest.split_first_chunk::<8>() {
        let [epoch, length] = [&head[..4], &head[4..]].map(|part| u32::from_bytes(part).unwrap());
        let (map, next) = tail.split_at(length as usize);
        maps.insert(epoch, FsMap::from_bytes(map).unwrap());
        rest = next;
    }
    maps
}

fn without_timestamps(mut map: FsMap) -> FsMap {
    map.btime = map.btime.map(|_| UTime::default());
    for fs in map.filesystems.values_mut().map(|fs| &mut fs.mds_map) {
        (fs.created, fs.modified) = Default::default();
    }
    map
}

fn stored(world: &World, epoch: u32) -> Option<FsMap> {
    let bytes = world.store.read("mdsmap", &epoch.to_string()).unwrap()?;
    Some(without_timestamps(FsMap::from_bytes(&bytes).unwrap()))
}

#[test]
fn file_system_commands_match_ceph_mon() {
    let normalizer = Normalizer::new();
    let shown = std::env::var("REPLAY").ok();
    let mut differs = BTreeSet::new();
    for (release, packed, recorded) in RELEASES {
        let steps = miniz_oxide::inflate::decompress_to_vec_zlib(packed).unwrap();
        let (mut world, mut saved) = (world(release), BTreeMap::new());
        let (mut same, mut count) = (0, 0);
        for step in String::from_utf8(steps).unwrap().lines() {
            let step: Value = serde_json::from_str(step).unwrap();
            assert!(find(prefix(&step)).is_some(), "{step} is not served");
            let found = differences(&mut world, &normalizer, &step, &mut saved);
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
        println!("{release:?}: {same} of {count} steps match");
        let recorded = maps(recorded);
        assert!(recorded.len() > 100);
        for (epoch, expected) in recorded {
            let (actual, expected) = (stored(&world, epoch), Some(without_timestamps(expected)));
            assert!(
                actual == expected,
                "{release:?}: the map of epoch {epoch} is {actual:#?}, not {expected:#?}"
            );
        }
    }
    let known: BTreeSet<u64> =
        KNOWN_DIFFERENCES.iter().flat_map(|(steps, _)| steps.iter().copied()).collect();
    assert_eq!(differs, known);
}
