//! Compares 700,000 mappings with those of Ceph's `crushtool` (release 20 for the map `msr`, 16 for the others).
//!
//! `mappings/expected.tsv` has a line for each run of this command on one of the maps:
//!
//! ```text
//! crushtool -i MAP --test --show-mappings --min-x 0 --max-x 1023 --num-rep N [--weight OSD WEIGHT]...
//!     --set-choose-local-tries A --set-choose-local-fallback-tries B --set-choose-total-tries C
//!     --set-chooseleaf-descend-once D --set-chooseleaf-vary-r E --set-chooseleaf-stable F
//! ```
//! Columns: map, `A B C D E F`, `OSD:WEIGHT...`, `N`, and for each rule the checksum (crc32c) of its lines.

use std::fmt::Write;
use std::path::PathBuf;

use mon_osdmap::crush::{CrushMap, Mapper, Tunables};
use mon_types::encode::Decode;

const INPUTS: u32 = 1024;

fn file(name: &str) -> Vec<u8> {
    std::fs::read(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/crush/mappings").join(name)).unwrap()
}

fn tunables(values: &str) -> Tunables {
    let values: Vec<u32> = values.split(' ').map(|value| value.parse().unwrap()).collect();
    Tunables {
        choose_local_tries: values[0],
        choose_local_fallback_tries: values[1],
        choose_total_tries: values[2],
        chooseleaf_descend_once: values[3],
        chooseleaf_vary_r: values[4] as u8,
        chooseleaf_stable: values[5] as u8,
        ..Tunables::default()
    }
}

fn device_weights(map: &CrushMap, changed: &str) -> Vec<u32> {
    let mut weights = vec![0x1_0000; map.max_devices as usize];
    for (osd, weight) in changed.split(' ').filter_map(|pair| pair.split_once(':')) {
        weights[osd.parse::<usize>().unwrap()] = (weight.parse::<f32>().unwrap() * 65536.0) as u32;
    }
    weights
}

/// Formats the mappings of one rule as `crushtool` prints them.
fn mappings(mapper: &Mapper, rule: i32, size: usize, weights: &[u32]) -> String {
    let mut run = mapper.rule(rule, size, 0, weights).unwrap();
    (0..INPUTS).fold(String::new(), |mut lines, x| {
        let osds: Vec<_> = run.map(x).iter().map(ToString::to_string).collect();
        writeln!(lines, "CRUSH rule {rule} x {x} [{}]", osds.join(",")).unwrap();
        lines
    })
}

#[test]
fn mappings_match_crushtool() {
    let expected = String::from_utf8(file("expected.tsv")).unwrap();
    let mut wrong = Vec::new();
    for line in expected.lines() {
        let [name, values, changed, size, checksums] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        let mut map = CrushMap::from_bytes(&file(&format!("{name}.bin"))).unwrap();
        map.tunables = tunables(values);
        let mapper = Mapper::new(&map);
        let weights = device_weights(&map, changed);
        assert_eq!(checksums.split(' ').count(), map.rules.len());
        for (rule, checksum) in (0..).zip(checksums.split(' ')) {
            let text = mappings(&mapper, rule, size.parse().unwrap(), &weights);
            if format!("{:08x}", crc32c::crc32c(text.as_bytes())) != checksum {
                let rule = &map.rule_names[&rule];
                wrong.push(format!("{name}, {rule}, {size} of [{changed}], tunables {values}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{} differ:\n{}", wrong.len(), wrong.join("\n"));
}
