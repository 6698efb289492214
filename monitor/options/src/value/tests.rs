use serde_json::Value;

use super::*;
use crate::table::Table;

const RELEASES: [(Release, &str); 3] =
    [(Release::Pacific, "16"), (Release::Reef, "18"), (Release::Tentacle, "20")];

/// Compares with captured ceph-mon replies: the option, the input, and each release's stored value or error.
fn compare(vectors: &str) -> usize {
    let mut compared = 0;
    for line in vectors.lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let (name, given) = (case["name"].as_str().unwrap(), case["value"].as_str().unwrap());
        for (release, mark) in RELEASES {
            let Some(expected) = case.get("all").or_else(|| case.get(mark)) else { continue };
            let option = Table::of(release).find(name).unwrap();
            let (stored, code, error) = match normalize(&option, given, release) {
                Ok(stored) => (Value::from(stored), Value::Null, Value::Null),
                Err(bad) => (
                    Value::Null,
                    Value::from(if bad.out_of_range { -34 } else { -22 }),
                    bad.to_string().into(),
                ),
            };
            let wanted = ["set", "rc", "error"].map(|key| expected[key].clone());
            assert_eq!([stored, code, error], wanted, "{mark} {name} {given:?}");
            compared += 1;
        }
    }
    compared
}

#[test]
fn values_match_ceph_mon() {
    assert_eq!(compare(include_str!("../../testdata/values.jsonl")), 711);
}

#[test]
fn odd_addresses_and_numbers_are_read_as_16_reads_them() {
    assert_eq!(compare(include_str!("../../testdata/values-16.jsonl")), 500);
}

#[test]
fn values_of_all_types_match_ceph_mon() {
    assert!(compare(include_str!("../../testdata/judged.jsonl")) == 2463);
}

#[test]
fn floats_are_printed_as_c_prints_them() {
    let cases = [
        (0.05, "0.050000", "0.050000000000000003"),
        (5.0, "5.000000", "5"),
        (259_200.0, "259200.000000", "259200"),
        (0.007_812_5, "0.007812", "0.0078125"),
        (1e-9, "0.000000", "1.0000000000000001e-09"),
        (1.5e300, &format!("{:.6}", 1.5e300), "1.5000000000000001e+300"),
        (1e17, "100000000000000000.000000", "1e+17"),
        (12_345_678_901_234_567.0, "12345678901234568.000000", "12345678901234568"),
        (-0.0, "-0.000000", "-0"),
        (f64::INFINITY, "inf", "inf"),
    ];
    for (value, fixed, general) in cases {
        assert_eq!((float::fixed(value), float::general(value)), (fixed.into(), general.into()), "{value}");
    }
}

#[test]
fn floats_are_read_as_c_reads_them() {
    let cases = [
        ("0x1.8p3", Ok(12.0)),
        ("0x.8", Ok(0.5)),
        ("0x1fffffffffffff8", Ok(144_115_188_075_855_872.0)),
        ("0x1p-1074", Ok(f64::from_bits(1))),
        ("0x1p-9999", Err("overflow or underflow")),
        ("0x", Err("garbage")),
        ("0x1p99999999999", Err("overflow or underflow")),
        ("-Infinity", Ok(f64::NEG_INFINITY)),
        ("1e", Err("garbage")),
        ("1e99999999999999999999", Err("overflow or underflow")),
        ("0e99999999999999999999", Ok(0.0)),
        (".", Err("expected double")),
    ];
    for (text, expected) in cases {
        match (float::parse(text), expected) {
            (Ok(value), Ok(expected)) => assert_eq!(value, expected, "{text}"),
            (Err(error), Err(part)) => assert!(error.contains(part), "{text}: {error}"),
            (got, _) => panic!("{text}: {got:?}"),
        }
    }
}

proptest::proptest! {
    #[test]
    fn no_text_makes_it_panic_and_normal_forms_stay(text in "[0-9a-zA-Z+./:, {}\\[\\]-]{0,40}|\\PC{0,12}") {
        for (release, _) in RELEASES {
            for name in ["public_addr", "public_addrv", "ms_shutdown_timeout"] {
                let _ = Table::of(release).find(name).map(|option| normalize(&option, &text, release));
            }
            let names = ["mon_lease", "mon_data_size_warn", "mon_scrub_interval", "mon_max_pg_per_osd"];
            for name in names.into_iter().chain(["debug_mon", "osd_uuid", "rbd_default_features"]) {
                let option = Table::of(release).find(name).unwrap();
                // As in Ceph, `8E` is valid, although its number of bytes is too large to be written without a unit.
                let needs_unit = |stored: &str| stored.parse::<u64>().is_ok_and(|number| number >= 1 << 63);
                if let Ok(stored) = normalize(&option, &text, release) && !needs_unit(&stored) {
                    proptest::prop_assert_eq!(normalize(&option, &stored, release), Ok(stored.clone()));
                }
            }
        }
    }
}
