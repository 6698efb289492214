use std::time::Duration;

use serde_json::json;

use super::*;
use crate::conf::parse_file;
use crate::row::Update;

fn options() -> Options {
    Options::new(MonName { id: "a".into(), cluster: "ceph".into() }).in_process("h".into(), 7)
}

fn stored(values: &[(&str, &str)]) -> Stored {
    Stored {
        values: values.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect(),
        is_taken_over: false,
    }
}

#[test]
fn every_source_sets_every_numeric_option_with_cephs_precedence() {
    let sources = [
        Source::DefaultFlag,
        Source::Database,
        Source::CephConf { section: 0, path: "c".into(), line: 9 },
        Source::CephConf { section: 1, path: "c".into(), line: 1 },
        Source::Yaml("y".into()),
        Source::Environment("V".into()),
        Source::CephArgs,
        Source::CommandLine,
        Source::Override,
    ];
    for row in opt::rows().filter(|row| row.update == Update::Runtime) {
        let candidates = ["true", "false", "0.6", "0.7", "3", "4", "70000", "80000"];
        let valid: Vec<_> =
            candidates.iter().filter_map(|text| row.normalize(text, Release::Tentacle).ok()).collect();
        let [low, high, ..] = &valid[..] else { continue };
        for pair in sources.windows(2) {
            let mut options = options();
            for (source, value) in [(&pair[1], high), (&pair[0], low)] {
                match source {
                    Source::Database => drop(options.update_stored(stored(&[(row.name, value)]))),
                    _ => assert!(options.set(row.name, value, source.clone())),
                }
            }
            assert_eq!(options.show(row.name).as_ref(), Some(high), "{} {pair:?}", row.name);
            options.unset(row.name, &pair[1]);
            assert_eq!(options.show(row.name).as_ref(), Some(low), "{} {pair:?}", row.name);
        }
    }
}

#[test]
fn sections_and_variables() {
    let mut options = options();
    let text = "[mon.a]\nkeyring=/of-a\n[mon]\nkeyring = /of-mons\npaxos min = 7\n[mon.b]\npaxos_min = 9\n[global]\npaxos_min = 8\n";
    options.set_from_ceph_conf(&parse_file(text.as_bytes()).unwrap(), Path::new("c"));
    let variables = BTreeMap::from([("MON_ALLOW_POOL_DELETE", "true"), ("MON_HTTP_PATIENCE", "3")]);
    options.set_from_environment(|name| variables.get(name).map(|value| (*value).into()));
    assert_eq!(options.path(opt::KEYRING), Some("/of-a".into()));
    assert_eq!(options.get(opt::PAXOS_MIN), 7);
    assert!(options.get(opt::MON_ALLOW_POOL_DELETE));
    assert_eq!(options.get(opt::MON_HTTP_TIMEOUT), Duration::from_secs(3));
}

#[test]
fn metavariables() {
    let mut options = options();
    assert_eq!(options.get(opt::KEYRING), "/var/lib/ceph/mon/ceph-a/keyring");
    assert_eq!(options.get(opt::ADMIN_SOCKET), "/var/run/ceph/ceph-mon.a.asok");
    options.set("mon_data", "/${type}/$host/$pid/$nothing/$", Source::CommandLine);
    assert_eq!(options.get(opt::MON_DATA), "/mon/h/7/$nothing/$");
    options.set("paxos_min", "$paxos_trim_min", Source::CommandLine);
    assert_eq!((options.check(), options.get(opt::PAXOS_MIN)), (Ok(()), 250));
    options.set("log_file", "$log_file".repeat(50), Source::CommandLine);
    assert!(options.get(opt::LOG_FILE).len() < 10_000, "a cycle ends");
}

#[test]
fn options_are_unknown_without_effect_or_of_other_daemons() {
    let mut options = options();
    let known = ["mon max pg", "osd max backfills", "osd mkfs type", "mon memory target"];
    assert_eq!(known.map(|name| options.set(name, "1", Source::CommandLine)), [false, true, true, true]);
    assert_eq!(options.unknown().collect::<Vec<_>>(), ["mon_max_pg"]);
    let notices: Vec<_> = options.without_effect().collect();
    assert!(
        matches!(&notices[..], [one] if one.starts_with("mon_memory_target has no effect")),
        "{notices:?}"
    );
    assert_eq!(options.show("osd_max_backfills").as_deref(), Some("1"));
}

#[test]
fn secrets_are_not_shown() {
    let mut options = options();
    options.set("key", "AQsecret", Source::CommandLine);
    options.set("log_file", "$key", Source::Override);
    let all = format!(
        "{options:?} {} {:?}",
        options.invalid(opt::KEY, "wrong"),
        (
            options.show("key"),
            options.show("log_file"),
            options.diff("key"),
            options.levels(),
            options.above_database()
        )
    );
    assert!(all.contains(HIDDEN) && !all.contains("AQsecret"), "{all}");
}

#[test]
fn an_invalid_value_names_its_place_and_yields_to_the_next_source() {
    let mut options = options();
    options.load_stored(stored(&[("mon_lease", "8")]));
    options.set_from_ceph_conf(
        &parse_file(b"[global]\n\nmon lease = soon\n").unwrap(),
        Path::new("/etc/ceph/ceph.conf"),
    );
    let error = options.check().unwrap_err().to_string();
    assert!(error.starts_with("mon_lease = 'soon' (/etc/ceph/ceph.conf, line 3): "), "{error}");
    assert!(options.ignore("mon_lease"));
    assert_eq!((options.check(), options.get(opt::MON_LEASE)), (Ok(()), Duration::from_secs(8)));
}

#[test]
fn startup_options_in_the_database_wait_for_a_restart() {
    let values =
        stored(&[("mon_session_timeout", "20"), ("auth_service_required", "none"), ("paxos_min", "9")]);
    let mut running = options();
    let notices = running.update_stored(values.clone());
    assert!(
        matches!(&notices[..], [one] if one.contains("mon_session_timeout") && one.contains("restart")),
        "{notices:?}"
    );
    assert_eq!(running.update_stored(values.clone()), [""; 0]);
    assert_eq!(
        running.ignored_database().keys().collect::<Vec<_>>(),
        ["auth_service_required", "mon_session_timeout"]
    );
    let mut restarted = options();
    restarted.load_stored(values);
    restarted.update_stored(stored(&[]));
    assert_eq!(restarted.get(opt::MON_SESSION_TIMEOUT), Duration::from_secs(20));
    assert_eq!(
        (restarted.get(opt::AUTH_SERVICE_REQUIRED).as_str(), restarted.get(opt::PAXOS_MIN)),
        ("cephx", 500)
    );
}

/// Matches the output of ceph-mon 20.
#[test]
fn diff_has_typed_values_for_each_source() {
    let mut options = options();
    options.load_stored(stored(&[("mon_allow_pool_delete", "false")]));
    options.set("mon_allow_pool_delete", "1", Source::Override);
    options.set("log_file", "/l/$name.log", Source::Yaml("y".into()));
    let expected = json!({"default": false, "mon": false, "override": true, "final": true});
    assert_eq!(options.diff("mon_allow_pool_delete"), Some(expected));
    let expected = json!({"default": "/var/log/ceph/$cluster-$name.log", "file": "/l/$name.log", "final": "/l/mon.a.log"});
    assert_eq!(options.diff("log_file"), Some(expected));
    assert_eq!(options.levels()["mon_allow_pool_delete"], [(1, "false".into()), (5, "true".into())].into());
}
