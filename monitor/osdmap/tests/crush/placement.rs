//! Compares the PG mappings of Ceph clusters with `osdmaptool --test-map-pgs-dump-all`.
//!
//! `placement/expected.tsv`, lines of three kinds with these columns:
//!
//! ```text
//! map   name  crush-in-hex  states  weights  primary-affinities
//! pool  id  size  rule  pg_num  pgp_num  hashpspool  erasure  nonprimary-shards
//! pg    seed  temp  primary-temp  upmap  upmap-items  upmap-primary  up  up-primary  acting  acting-primary
//! ```

use std::path::PathBuf;
use std::str::FromStr;

use mon_osdmap::crush::{CrushMap, Mapper};
use mon_osdmap::placement::{Osds, PgOverrides, PoolPlacement, PoolShape};
use mon_types::encode::Decode;

fn list<T: FromStr>(text: &str) -> Vec<T> {
    text.split(',').filter_map(|part| part.parse().ok()).collect()
}

fn map(columns: &[&str]) -> (Mapper, Osds) {
    let crush = CrushMap::from_bytes(&hex::decode(columns[2]).unwrap()).unwrap();
    let osds =
        Osds { states: list(columns[3]), weights: list(columns[4]), primary_affinities: list(columns[5]) };
    (Mapper::new(&crush), osds)
}

fn pool(columns: &[&str]) -> PoolShape {
    let number = |column: usize| columns[column].parse::<u32>().unwrap();
    PoolShape {
        id: number(1).into(),
        size: number(2) as usize,
        crush_rule: number(3) as i32,
        pgp_num: number(5),
        hashpspool: number(6) == 1,
        is_erasure: number(7) == 1,
        nonprimary_shards: columns[8].parse().unwrap(),
    }
}

#[test]
fn pg_mappings_match_osdmaptool() {
    let file = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/crush/placement/expected.tsv");
    let script = std::fs::read_to_string(file).unwrap();
    let (mut cluster, mut shape, mut pgs) = (None, None, 0);
    for line in script.lines() {
        let columns: Vec<_> = line.split('\t').collect();
        match columns[0] {
            "map" => cluster = Some(map(&columns)),
            "pool" => shape = Some(pool(&columns)),
            _ => {
                let (mapper, osds) = cluster.as_ref().unwrap();
                let upmap = list(columns[4]);
                let items: Vec<_> = columns[5].split(',').filter_map(|item| item.split_once('>')).collect();
                let items: Vec<_> =
                    items.iter().map(|(from, to)| (from.parse().unwrap(), to.parse().unwrap())).collect();
                let exceptions = PgOverrides {
                    temp: &list(columns[2]),
                    primary_temp: columns[3].parse().ok(),
                    upmap: (!upmap.is_empty()).then_some(&upmap),
                    upmap_items: &items,
                    upmap_primary: columns[6].parse().ok(),
                };
                let mut pool = PoolPlacement::new(mapper, osds, shape.unwrap());
                let placed = pool.place(columns[1].parse().unwrap(), &exceptions);
                assert_eq!(placed.up, list::<i32>(columns[7]), "{line}");
                assert_eq!(placed.up_primary.unwrap_or(-1).to_string(), columns[8], "{line}");
                assert_eq!(placed.acting, list::<i32>(columns[9]), "{line}");
                assert_eq!(placed.acting_primary.unwrap_or(-1).to_string(), columns[10], "{line}");
                pgs += 1;
            }
        }
    }
    assert!(pgs > 200, "{pgs} PGs");
}
