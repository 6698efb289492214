//! Round trips of FSMaps that ceph-mon 16, 18 and 20 stored. Beside each file is its `ceph fs dump` output, for the
//! command tests.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::PathBuf;

use mon_types::encode::{Decode, Encode};
use mon_types::features::Features;
use mon_types::fsmap::{FsId, FsMap, MdsRank, MdsState};
use mon_types::release::Release;
use mon_types::time::UTime;

fn stored(name: &str) -> Vec<u8> {
    std::fs::read(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/fsmap").join(name)).unwrap()
}

fn all() -> Vec<(PathBuf, Vec<u8>)> {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/fsmap");
    let files =
        ["16", "18", "20"].into_iter().flat_map(|release| std::fs::read_dir(root.join(release)).unwrap());
    let maps = files.map(|file| file.unwrap().path()).filter(|path| path.extension().is_none());
    maps.map(|path| (path.clone(), std::fs::read(path).unwrap())).collect()
}

#[test]
fn ceph_maps_decode_and_encode_to_the_same_bytes() {
    let maps = all();
    assert!(maps.len() >= 20);
    for (path, bytes) in maps {
        let map = FsMap::from_bytes(&bytes).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        assert!(map.to_bytes() == bytes, "{}: {map:#?}", path.display());
        for cut in 0..bytes.len() {
            assert!(FsMap::from_bytes(&bytes[..cut]).is_err(), "{} cut at {cut}", path.display());
        }
    }
}

#[test]
fn initial_map_matches_ceph_mon() {
    for (release, name) in [(Release::Reef, "18/first"), (Release::Tentacle, "20/first")] {
        let bytes = stored(name);
        assert!(FsMap::from_bytes(&bytes).unwrap().is_empty());
        let stamp = UTime::from_bytes(bytes.last_chunk::<8>().unwrap()).unwrap();
        assert_eq!(FsMap::initial(release, stamp).to_bytes(), bytes);
    }
}

#[test]
fn daemons_are_found_by_role() {
    let map = FsMap::from_bytes(&stored("20/30")).unwrap();
    let fs = &map.filesystems[&FsId(1)].mds_map;
    assert_eq!(fs.holder(MdsRank(0)).unwrap().state, MdsState::REJOIN);
    let follower = fs.follower(MdsRank(1)).or_else(|| fs.follower(MdsRank(0))).unwrap();
    assert_eq!(follower.state.name(), "up:standby-replay");
    assert_eq!(map.daemon(follower.gid), Some(follower));
    assert!(fs.is_degraded());
    assert_eq!(map.find_by_name("cephfs").map(|(id, _)| id), Some(FsId(1)));
}

/// Compares with what ceph-mon sends to peers that do not support address vectors.
#[test]
fn old_peers_get_single_address_encoding() {
    let map = FsMap::from_bytes(&stored("20/30")).unwrap();
    let new = Features::all(Release::Tentacle);
    assert_eq!(map.to_bytes_for(new), map.to_bytes());
    assert!(map.to_bytes_for(Features(new.0 & !(1 << 2))) == stored("20/30.one-address"));
}
