//! Precedence of sources, metavariables and invalid values.

use super::*;

fn options() -> Options {
    Options::new(Who { id: "a".into(), cluster: "ceph".into() })
}

fn conf(text: &str) -> CephConf {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    CephConf::read(file.path()).unwrap()
}

#[test]
fn sources_go_over_each_other() {
    let mut options = options();
    options.set("mon-lease", "9", Source::CommandLine);
    options.set("mon lease", "1", Source::DefaultFlag);
    options.set("mon_election_timeout", "7", Source::DefaultFlag);
    options.set("keyring", "/default", Source::DefaultFlag);
    let text = "[mon.a]\nmon lease = 3\nkeyring=/of-a\n[mon]\nkeyring = /of-mons\npaxos min = 7\n\
                [mon.b]\npaxos_min = 9\n[global]\npaxos_min = 8\n";
    options.set_from_ceph_conf(&conf(text), Path::new("c"));
    options.set_from_environment(|name| (name == "MON_PAXOS_TRIM_MIN").then(|| "11".to_owned()));
    assert_eq!(options.duration("mon_lease"), Ok(Duration::from_secs(9)));
    assert_eq!(options.duration("mon_election_timeout"), Ok(Duration::from_secs(7)));
    assert_eq!(options.path("keyring"), Some("/of-a".into()));
    assert_eq!(options.integer::<u64>("paxos_min"), Ok(7));
    assert_eq!(options.integer::<u64>("paxos_trim_min"), Ok(11));
}

#[test]
fn metavariables() {
    let mut options = options();
    let host = short_host_name();
    assert_eq!(options.path("keyring"), Some("/var/lib/ceph/mon/ceph-a/keyring".into()));
    assert_eq!(options.path("admin_socket"), Some("/var/run/ceph/ceph-mon.a.asok".into()));
    options.set("mon_data", "/${type}/$host/$nothing/$", Source::CommandLine);
    assert_eq!(options.path("mon_data"), Some(format!("/mon/{host}/$nothing/$").into()));
    options.set("log_file", "$log_file", Source::CommandLine);
    assert!(options.path("log_file").is_some(), "a circle ends");
}

#[test]
fn unknown_options_are_remembered_and_unimportant_ones_are_not() {
    let mut options = options();
    assert!(!options.set("mon max pg", "1", Source::CommandLine));
    assert!(options.set("osd pool default size", "3", Source::CommandLine));
    assert_eq!(options.unknown().collect::<Vec<_>>(), ["mon_max_pg"]);
}

#[test]
fn secrets_are_not_shown() {
    let mut options = options();
    options.set("key", "AQsecret", Source::CommandLine);
    let shown = options.in_effect().map(|shown| shown.value).collect::<String>();
    let all = format!("{options:?} {} {shown}", options.bad("key", "wrong"));
    assert!(all.contains(HIDDEN) && !all.contains("AQsecret"), "{all}");
}

#[test]
fn bad_values_say_where_they_are() {
    let mut options = options();
    options.set_from_ceph_conf(&conf("[global]\n\nmon lease = soon\n"), Path::new("/etc/ceph/ceph.conf"));
    let error = options.duration("mon_lease").unwrap_err().to_string();
    assert!(error.starts_with("mon_lease = 'soon' (/etc/ceph/ceph.conf, line 3): not a duration"), "{error}");
}

#[test]
fn the_least_values_are_values_and_zero_is_none_of_them() {
    for spec in TABLE {
        let Some(least) = spec.least else { continue };
        let read = |value: &str| {
            let mut options = options();
            options.set(spec.name, value, Source::CommandLine);
            match spec.kind {
                Kind::Integer => options.integer::<u64>(spec.name).map(drop),
                Kind::Number => options.number(spec.name).map(drop),
                Kind::Size => options.size(spec.name).map(drop),
                Kind::Duration => options.duration(spec.name).map(drop),
                Kind::Text | Kind::Path | Kind::Secret | Kind::Bool => {
                    panic!("{} has no least value", spec.name)
                }
            }
        };
        assert_eq!((read(least), read(spec.default)), (Ok(()), Ok(())), "{}", spec.name);
        let error = read("0").unwrap_err().to_string();
        let wanted = format!("{} = '0' (command line): must be at least {least}", spec.name);
        assert_eq!(error, wanted);
    }
}
