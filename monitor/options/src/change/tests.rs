use mon_types::kv_delta::KvDelta;

use super::*;
use crate::module::Schema;
use mon_types::release::Release;

fn time(bytes: [u8; 8]) -> UTime {
    UTime::from_bytes(&bytes).unwrap()
}

fn load(stored: &[(&str, &str)]) -> Database {
    let stored = stored.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    Database::load(stored.collect(), &Schema::new(Release::Pacific))
}

const GOLDEN_SET: &[u8] = include_bytes!("../../testdata/store_kv_config_set.bin");
const GOLDEN_RM: &[u8] = include_bytes!("../../testdata/store_kv_config_rm.bin");
const GOLDEN_RESET: &[u8] = include_bytes!("../../testdata/store_kv_reset.bin");

/// Returns the timestamp that ceph-mon wrote into a change set.
fn stamp(golden: &[u8], version: u64) -> UTime {
    let delta = KvDelta::from_bytes(golden).unwrap();
    let meta = delta.0[&history_prefix(Version(version))].clone().unwrap();
    time(meta[..8].try_into().unwrap())
}

fn written(pending: &Pending, database: &Database, version: u64, golden: &[u8]) -> Bytes {
    KvDelta(pending.operations(database, Version(version), stamp(golden, version))).to_bytes()
}

#[test]
fn changes_are_encoded_as_by_ceph_mon() {
    let mut pending = Pending::default();
    let empty = Database::default();
    assert!(pending.put(&empty, "global/debug_ms", Some("1/1".into())));
    assert_eq!(written(&pending, &empty, 2, GOLDEN_SET), GOLDEN_SET);

    let mut pending = Pending::default();
    let database = load(&[("osd/class:ssd/osd_max_backfills", "5")]);
    assert!(pending.put(&database, "osd/class:ssd/osd_max_backfills", None));
    assert_eq!(written(&pending, &database, 5, GOLDEN_RM), GOLDEN_RM);
}

#[test]
fn a_reset_undoes_the_newest_first() {
    let change = |version, key: &str, before: Option<&str>, since: Option<&str>| ChangeSet {
        version: Version(version),
        changes: [(key.into(), (before.map(Into::into), since.map(Into::into)))].into(),
        ..ChangeSet::default()
    };
    let database = load(&[("global/debug_ms", "2/2")]);
    let undone = [
        change(5, "osd/class:ssd/osd_max_backfills", Some("5"), None),
        change(4, "global/debug_ms", Some("1/1"), Some("2/2")),
    ];
    let mut pending = Pending::default();
    assert!(pending.reset(&database, &undone, Version(3)));
    assert_eq!(written(&pending, &database, 6, GOLDEN_RESET), GOLDEN_RESET);

    let written = pending.operations(&database, Version(6), UTime::default());
    let keys = written.iter().filter_map(|(key, value)| Some((key.as_str(), value.as_deref()?)));
    let set = ChangeSet::read(Version(6), keys);
    let text = "--- 6 --- 0.000000 --- reset to 3 ---\n- global/debug_ms = 2/2\n+ global/debug_ms = 1/1\n\
                + osd/class:ssd/osd_max_backfills = 5\n";
    assert_eq!(set.text("0.000000"), text);
}

#[test]
fn no_op_changes_are_not_written() {
    let database = load(&[("osd/debug_ms", "1/1")]);
    let mut pending = Pending::default();
    assert!(!pending.put(&database, "osd/debug_ms", Some("1/1".into())));
    assert!(!pending.put(&database, "osd/debug_osd", None));
    assert!(pending.put(&database, "osd/debug_ms", None));
    assert!(pending.put(&database, "osd/debug_ms", Some("1/1".into())));
    assert!(pending.is_empty());
}
