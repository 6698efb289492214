//! Arguments that violate the signature, as programs send them with `rados_mon_command`.

use mon_types::release::Release;
use serde_json::json;

use super::harness::World;
use super::stretch::two_sites;
use crate::command::table::Table;

const ENOENT: i32 = -2;
const EINVAL: i32 = -22;

#[test]
fn queries_accept_words_outside_their_choices() {
    let mut world = two_sites();
    for prefix in ["health", "df"] {
        let brief = world.text(&json!({"prefix": prefix}));
        assert_eq!(world.text(&json!({"prefix": prefix, "detail": ""})), brief);
    }
    world.text(&json!({"prefix": "mon ok-to-stop", "ids": []}));
    let all = world.json(json!({"prefix": "osd metadata"}));
    assert_eq!(world.json(json!({"prefix": "osd metadata", "id": ""})), all);
}

#[test]
fn log_last_accepts_any_number_and_channel_and_all_spellings_of_levels() {
    let mut world = World::new();
    world.text(&json!({"prefix": "log"}));
    world.text(&json!({"prefix": "log", "logtext": []}));
    world.text(&json!({"prefix": "log", "logtext": ["careful"], "level": "warn"}));
    assert!(world.text(&json!({"prefix": "log last", "level": "WARNING", "num": -1})).contains("careful"));
    assert_eq!(world.json(json!({"prefix": "log last", "num": 0})), json!([]));
    assert_eq!(world.json(json!({"prefix": "log last", "channel": "other"})), json!([]));
    assert_eq!(world.run(&json!({"prefix": "log last", "level": "loud"})).code, EINVAL);
}

#[test]
fn required_arguments_may_be_absent_only_where_that_is_harmless() {
    let mut world = two_sites();
    let before = world.text(&json!({"prefix": "osd dump"}));
    for prefix in ["osd down", "osd out", "osd in", "osd rm"] {
        world.text(&json!({"prefix": prefix}));
    }
    assert_eq!(world.text(&json!({"prefix": "osd dump"})), before);
    world.text(&json!({"prefix": "osd crush rule create-replicated", "name": "flat", "root": "default"}));
    for command in [
        json!({"prefix": "auth caps", "entity": "client.admin"}),
        json!({"prefix": "osd pool mksnap", "pool": "data"}),
        json!({"prefix": "mds ok-to-stop"}),
        json!({"prefix": "osd info", "id": ""}),
        json!({"prefix": "node ls", "type": ""}),
    ] {
        assert_eq!(world.run(&command).code, EINVAL, "{command}");
    }
}

#[test]
fn only_true_or_its_own_flag_confirms_a_command() {
    for (value, expected) in [
        (json!(0), Some(false)),
        (json!([]), Some(false)),
        (json!(1), Some(false)),
        (json!(true), Some(true)),
        (json!("yes"), None),
        (json!("--yes-i-really-really-mean-it"), Some(true)),
        (json!("--yes-i-really-mean-it"), Some(false)),
    ] {
        let command = json!({"prefix": "osd pool rm", "pool": "p", "yes_i_really_really_mean_it": value});
        let checked = Table::for_release(Release::Reef).validate(&command.to_string());
        let is_on = checked.ok().map(|(_, arguments)| arguments.switch("yes_i_really_really_mean_it"));
        assert_eq!(is_on, expected, "{command}");
    }
}

#[test]
fn placeholders_select_the_default() {
    let mut world = two_sites();
    let all = world.json(json!({"prefix": "osd metadata"}));
    assert_eq!(world.json(json!({"prefix": "osd metadata", "id": -1})), all);
    world.text(&json!({
        "prefix": "osd crush rule create-simple", "name": "simple", "root": "default", "type": "host", "mode": "",
    }));
    world.text(&json!({"prefix": "osd pool create", "pool": "meta", "pg_num": 4}));
    world.text(&json!({
        "prefix": "fs new", "fs_name": "f", "metadata": "meta", "data": "data", "force": true, "fscid": -1,
    }));
    assert_eq!(world.json(json!({"prefix": "fs get", "fs_name": "f"}))["id"], 1);
}

#[test]
fn an_empty_ancestor_does_not_mean_everywhere() {
    let mut world = two_sites();
    for prefix in ["osd crush rm", "osd crush unlink"] {
        assert_eq!(world.run(&json!({"prefix": prefix, "name": "osd.0", "ancestor": ""})).code, ENOENT);
    }
}

#[test]
fn a_location_may_have_any_characters_but_is_not_empty() {
    let mut world = World::new();
    let set = |args: &[&str]| json!({"prefix": "mon set_location", "name": "a", "args": args});
    assert_eq!(world.run(&set(&[])).code, EINVAL);
    assert_eq!(world.run(&set(&["datacenter=\u{10ffe9}"])).code, EINVAL);
    assert_eq!(world.run(&set(&["datacenter=eu:1"])).code, 0);
    assert_eq!(world.services.monmap().mons["a"].crush_location["datacenter"], "eu:1");
}
