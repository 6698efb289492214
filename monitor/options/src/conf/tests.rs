use serde_json::Value;

use super::*;

/// Inputs captured with Ceph's parser (16.2.15): each has its error, or its sections and the values of two options.
#[test]
fn parsing_matches_ceph() {
    for line in include_str!("../../testdata/conf.jsonl").lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let text = case["text"].as_str().unwrap();
        let conf = match parse(text.as_bytes()) {
            Ok(conf) => conf,
            Err(error) => {
                assert_eq!(error.to_string(), case["error"].as_str().unwrap_or_default(), "{text:?}");
                continue;
            }
        };
        assert_eq!(Value::from_iter(conf.keys().cloned()), case["sections"], "{text:?}");
        for section in conf.keys() {
            for name in ["aa", "b_b"] {
                // Ceph falls back to the global section.
                let found = conf[section].get(name).or_else(|| conf.get("global")?.get(name));
                let expected = case["values"][format!("{section}/{name}")].as_str();
                assert_eq!(found.map(String::as_str), expected, "{text:?} {section}/{name}");
            }
        }
    }
}

#[test]
fn invalid_utf8_is_rejected_with_its_line() {
    assert_eq!(parse(b"[mon]\na = \xff\n"), Err(BadConf::NotUtf8 { line: 2 }));
}

proptest::proptest! {
    #[test]
    fn any_text_gives_a_conf_or_an_error(text in "([a-c \\[\\]=#;\\\\\"'\t\r\n]|\\PC){0,60}") {
        let _ = parse(text.as_bytes());
    }
}
