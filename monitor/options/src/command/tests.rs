use mon_types::release::Release;

use super::*;
use crate::conf;

fn refused(who: &str, name: &str, value: &str) -> Refused {
    set(&Schema::new(Release::Tentacle), who, name, value, false).unwrap_err()
}

#[test]
fn errors_are_checked_in_ceph_mons_order() {
    let cases = [
        ("nobody", "no-option", "junk", "unrecognized config option 'no-option'"),
        (
            "nobody",
            "mon_allow_pool_delete",
            "yes",
            "error parsing value: Expected option value to be integer, got 'yes'",
        ),
        ("nobody", "host", "h", "host is special and cannot be stored by the mon"),
        ("nobody", "mon_allow_pool_delete", "1", "unrecognized config target 'nobody'"),
    ];
    for (who, name, value, message) in cases {
        assert_eq!(refused(who, name, value), Refused::invalid(message));
    }
    assert_eq!(refused("osd", "debug_ms", "100").code, Code::OutOfRange);
}

#[test]
fn typos_that_would_lock_out_clients_are_rejected() {
    for value in ["zz1", "crc secured", "", " "] {
        assert!(refused("mon", "ms_mon_service_mode", value).message.contains("force"), "{value:?}");
    }
    for (name, value) in [
        ("auth_client_required", "none"),
        ("auth_client_required", "cephx, junk"),
        ("auth_client_required", ""),
        ("auth_service_required", "cehpx"),
        ("auth_cluster_required", "cehpx"),
    ] {
        assert!(refused("global", name, value).message.contains("use cephx"), "{name} {value:?}");
    }
    let options = Schema::new(Release::Reef);
    assert!(set(&options, "global", "auth_supported", "none", false).is_err());
    for (name, value) in
        [("auth_client_required", "cephx, none"), ("auth_supported", ""), ("auth_service_required", "none")]
    {
        assert!(set(&options, "global", name, value, false).is_ok(), "{name} {value:?}");
    }
    for (value, force) in [("secure", false), ("crc, secure", false), ("zz1", true)] {
        let stored = set(&options, "mon", "ms_mon_service_mode", value, force);
        assert_eq!(stored, Ok(("mon/ms_mon_service_mode".into(), value.into())));
    }
}

fn assimilated(stored: &[(&str, &str)], text: &str) -> (Assimilated, Pending, Database) {
    let options = Schema::new(Release::Reef);
    let stored = stored.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let database = Database::load(stored.collect(), &options);
    let mut pending = Pending::default();
    let done = assimilate(&mut pending, &database, &options, &conf::parse(text.as_bytes()).unwrap());
    (done, pending, database)
}

#[test]
fn assimilate_skips_conflicting_settings() {
    let text = "[osd]\ndebug ms = 1\nosd max backfills = 7\nmon-lease = 4\n[mon]\nmon initial members = a\n\
                ms_mon_service_mode = zz\n[global]\nmon lease = 5\n";
    let (done, pending, database) = assimilated(&[("osd/class:ssd/osd_max_backfills", "5")], text);
    let leftover = "\n[mon]\n\tmon_initial_members = a\n\tms_mon_service_mode = zz\n\n[osd]\n\tmon-lease = 4\n\
                    \tosd_max_backfills = 7\n";
    assert_eq!(done, Assimilated { changed: true, leftover: leftover.into(), refused: None });
    assert_eq!(pending.value(&database, "osd/debug_ms"), Some("1/1"));
    assert_eq!(pending.value(&database, "global/mon_lease"), Some("5.000000"));
}

#[test]
fn assimilate_fails_if_only_invalid_values_remain() {
    let (done, ..) = assimilated(&[], "[mon]\nmon lease = x\n");
    assert_eq!((done.changed, done.refused), (false, Some(Code::Invalid)));
    let (done, ..) = assimilated(&[("mon/mon_lease", "5.000000")], "[mon]\nmon lease = 5\n");
    assert_eq!(done, Assimilated { changed: false, leftover: String::new(), refused: None });
}
