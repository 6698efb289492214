//! Measures the cost of changes to a map of 10,000 OSDs: `cargo run --release -p mon-osdmap --example changes`.
#![expect(clippy::unwrap_used, reason = "an example may fail")]

use std::hint::black_box;
use std::time::Instant;

use mon_osdmap::osd::{FixedWeight, OsdState};
use mon_osdmap::{Incremental, OsdId, OsdMap, PgId, PoolId};
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};

const OSDS: u32 = 10_000;
const PGS_WITH_TEMP: u32 = 100_000;

fn main() {
    let map = cluster();
    let bytes = map.to_bytes();
    println!("{OSDS} OSDs, {PGS_WITH_TEMP} pg_temp entries: {} KB as bytes", bytes.len() / 1024);

    let change = |edit: fn(&mut Incremental)| {
        let mut inc = Incremental::after(&map);
        edit(&mut inc);
        inc
    };
    let changes = [
        ("apply: nothing", change(|_| {})),
        (
            "apply: one OSD down",
            change(|inc| {
                inc.new_state.insert(OsdId(5000), OsdState::UP);
            }),
        ),
        (
            "apply: 100 OSDs down",
            change(|inc| {
                inc.new_state.extend((0..100).map(|i| (OsdId(i * 97), OsdState::UP)));
            }),
        ),
        (
            "apply: one pg_temp",
            change(|inc| {
                inc.new_pg_temp.insert(pg(7777), vec![OsdId(1), OsdId(2)]);
            }),
        ),
    ];
    for (what, inc) in &changes {
        time(what, 10_000, || map.apply(inc).unwrap());
    }
    time("clone", 10_000, || map.clone());
    time("encode and checksum", 20, || map.to_bytes());
    time("decode", 20, || OsdMap::from_bytes(&bytes).unwrap());
    let next = map.apply(&changes[1].1).unwrap();
    let (same, all) = next.osds.shared_with(&map.osds);
    println!("after one OSD went down, both maps have {same} of {all} chunks of OSDs in common");
}

fn pg(seed: u32) -> PgId {
    PgId::new(PoolId(1), seed)
}

fn cluster() -> OsdMap {
    let mut inc = Incremental::after(&OsdMap::default());
    inc.new_max_osd = Some(OSDS);
    for id in 0..OSDS {
        let addrs = |port: u16| AddrVec::msgr2(([10, 0, (id >> 8) as u8, id as u8], port).into());
        let osd = OsdId(id as i32);
        inc.new_weight.insert(osd, FixedWeight::ONE);
        inc.new_up_client.insert(osd, addrs(6800));
        inc.new_up_cluster.insert(osd, addrs(6801));
        inc.new_hb_back_up.insert(osd, addrs(6802));
        inc.new_hb_front_up.insert(osd, addrs(6803));
    }
    inc.new_pg_temp = (0..PGS_WITH_TEMP).map(|seed| (pg(seed), vec![OsdId(1), OsdId(2), OsdId(3)])).collect();
    OsdMap::default().apply(&inc).unwrap()
}

fn time<T>(what: &str, times: u32, mut run: impl FnMut() -> T) {
    let start = Instant::now();
    for _ in 0..times {
        black_box(run());
    }
    println!("{what:24} {:>10.2} us", start.elapsed().as_secs_f64() * 1e6 / f64::from(times));
}
