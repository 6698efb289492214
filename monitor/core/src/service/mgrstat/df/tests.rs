//! Compares the output with that of ceph-mon 20.2.4 for the same statistics: 4 OSDs and 3 pools.

use mon_types::pgmap::{ObjectSum, OsdStats, PoolStats, StoreStatfs};
use serde_json::Value;

use super::*;

/// `ceph df detail`, JSON and text.
const JSON: &str = r#"{"stats":{"total_bytes":4294967296,"total_avail_bytes":4293530696,"total_used_bytes":1436600,"total_used_raw_bytes":1436600,"total_used_raw_ratio":0.00033448450267314911,"num_osds":4,"num_per_pool_osds":0,"num_per_pool_omap_osds":0},"stats_by_class":{"hdd":{"total_bytes":4294967296,"total_avail_bytes":4293530696,"total_used_bytes":1436600,"total_used_raw_bytes":1436600,"total_used_raw_ratio":0.00033448450267314911}},"pools":[{"name":".mgr","id":1,"stats":{"stored":0,"stored_data":0,"stored_omap":0,"objects":1,"kb_used":0,"bytes_used":0,"data_bytes_used":0,"omap_bytes_used":0,"percent_used":0,"max_avail":1359577344,"quota_objects":0,"quota_bytes":0,"dirty":0,"rd":10,"rd_bytes":6144,"wr":7,"wr_bytes":0,"compress_bytes_used":0,"compress_under_bytes":0,"stored_raw":0,"avail_raw":4078732032}},{"name":"data","id":2,"stats":{"stored":49152,"stored_data":49152,"stored_omap":0,"objects":12,"kb_used":48,"bytes_used":49152,"data_bytes_used":49152,"omap_bytes_used":0,"percent_used":1.2050658369844314e-05,"max_avail":1359577344,"quota_objects":10,"quota_bytes":1048576,"dirty":0,"rd":0,"rd_bytes":0,"wr":12,"wr_bytes":49152,"compress_bytes_used":0,"compress_under_bytes":0,"stored_raw":147456,"avail_raw":4078732032}},{"name":"ecp","id":3,"stats":{"stored":0,"stored_data":0,"stored_omap":0,"objects":0,"kb_used":0,"bytes_used":0,"data_bytes_used":0,"omap_bytes_used":0,"percent_used":0,"max_avail":2719154688,"quota_objects":0,"quota_bytes":0,"dirty":0,"rd":0,"rd_bytes":0,"wr":0,"wr_bytes":0,"compress_bytes_used":0,"compress_under_bytes":0,"stored_raw":0,"avail_raw":4078732032}}]}"#;
const TEXT: &str = "\
--- RAW STORAGE ---
CLASS   SIZE    AVAIL     USED  RAW USED  %RAW USED
hdd    4 GiB  4.0 GiB  1.4 MiB   1.4 MiB       0.03
TOTAL  4 GiB  4.0 GiB  1.4 MiB   1.4 MiB       0.03
 
--- POOLS ---
POOL  ID  PGS  STORED  (DATA)  (OMAP)  OBJECTS    USED  (DATA)  (OMAP)  %USED  MAX AVAIL  QUOTA OBJECTS  QUOTA BYTES  DIRTY  USED COMPR  UNDER COMPR
.mgr   1    1     0 B     0 B     0 B        1     0 B     0 B     0 B      0    1.3 GiB            N/A          N/A    N/A         0 B          0 B
data   2   16  48 KiB  48 KiB     0 B       12  48 KiB  48 KiB     0 B      0    1.3 GiB             10        1 MiB    N/A         0 B          0 B
ecp    3    4     0 B     0 B     0 B        0     0 B     0 B     0 B      0    2.5 GiB            N/A          N/A    N/A         0 B          0 B
";

fn pool(id: i64, name: &str, pg_num: u32, raw_used_rate: f32) -> Pool {
    Pool { id, name: name.into(), pg_num, raw_used_rate, ..Pool::default() }
}

fn pools() -> [Pool; 3] {
    let data = Pool { quota_objects: 10, quota_bytes: 1 << 20, ..pool(2, "data", 16, 3.0) };
    [pool(1, ".mgr", 1, 3.0), data, pool(3, "ecp", 4, 1.5)]
}

fn digest() -> PgMapDigest {
    let stats = |sum| {
        let mut stats = PoolStats::default();
        stats.stats.sum = sum;
        stats
    };
    let manager = ObjectSum { objects: 1, copies: 3, rd: 10, rd_kb: 6, wr: 7, ..ObjectSum::default() };
    let data = ObjectSum { bytes: 49152, objects: 12, copies: 36, wr: 12, wr_kb: 48, ..ObjectSum::default() };
    let statfs = StoreStatfs { total: 4_294_967_296, available: 4_293_530_696, ..StoreStatfs::default() };
    let osds = OsdStats { statfs, num_osds: 4, ..OsdStats::default() };
    PgMapDigest {
        pools: vec![(3, PoolStats::default()), (1, stats(manager)), (2, stats(data))],
        osd_sum: osds.clone(),
        osd_sum_by_class: [("hdd".to_owned(), osds)].into(),
        avail_space_by_rule: [(0, 4_078_732_032)].into(),
        ..PgMapDigest::default()
    }
}

#[test]
fn usage_matches_ceph_mon() {
    let wanted: Value = serde_json::from_str(JSON).unwrap();
    assert_eq!(value(&digest(), &pools(), true, Release::Tentacle).to_string(), wanted.to_string());
    assert_eq!(text(&digest(), &pools(), true, Release::Tentacle), TEXT);
}

#[test]
fn less_detail_has_fewer_columns() {
    let shown = value(&digest(), &pools(), false, Release::Tentacle);
    let keys: Vec<_> = shown["pools"][1]["stats"].as_object().unwrap().keys().cloned().collect();
    assert_eq!(keys, ["stored", "objects", "kb_used", "bytes_used", "percent_used", "max_avail"]);
    assert!(
        text(&digest(), &pools(), false, Release::Tentacle)
            .contains("\nPOOL  ID  PGS  STORED  OBJECTS    USED  %USED  MAX AVAIL\n")
    );
}

#[test]
fn missing_copies_leave_more_room_only_in_df_before_release_20() {
    let mut digest = digest();
    digest.pools[2].1.stats.sum.degraded = 12;
    digest.pools[2].1.stats.sum.bytes_hit_set_archive = 4096;
    for (release, max_avail) in [(Release::Reef, 2_039_366_016), (Release::Tentacle, 1_359_577_344)] {
        assert_eq!(value(&digest, &pools(), true, release)["pools"][1]["stats"]["max_avail"], max_avail);
        let usage = Usage::of(&digest, &pools()[1], release).unwrap();
        assert_eq!(usage.statfs_kib(&pools()[1]), (48, 1_359_577_344 >> 10));
    }
}

#[test]
fn omap_bytes_count_as_used_without_per_pool_statistics() {
    let mut digest = digest();
    digest.pools[1].1.stats.sum.omap_bytes = 700;
    assert_eq!(value(&digest, &pools(), true, Release::Reef)["pools"][0]["stats"]["bytes_used"], 700);
}
