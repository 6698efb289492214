//! Tests of what monitor caps allow.

use super::*;

#[test]
fn allow_all_fast_path_matches_parser() {
    assert_eq!(cap(ALLOW_ALL).grants(), cap("allow  *").grants());
}

fn cap(text: &str) -> MonCap {
    text.parse().expect("a valid capability")
}

fn allows(text: &str, service: &str, command: &str, args: &[(&str, &str)], need: &str) -> bool {
    allows_from(text, service, command, args, need, None)
}

fn allows_from(
    text: &str,
    service: &str,
    command: &str,
    args: &[(&str, &str)],
    need: &str,
    addr: Option<&str>,
) -> bool {
    let args = args.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect();
    cap(text).allows(&Request {
        entity: &"osd.3".parse().unwrap(),
        service,
        command,
        args: &args,
        need: Access::from_letters(need).unwrap(),
        addr: addr.map(|a| a.parse().unwrap()),
        release: Release::Tentacle,
    })
}

#[test]
fn blanket_grants_accumulate_and_exclude_config_key() {
    assert!(allows("allow r", "mon", "", &[], "r"));
    assert!(!allows("allow r", "mon", "", &[], "rw"));
    assert!(allows("allow r, allow w", "mon", "", &[], "rw"));
    assert!(!allows("allow rwx", "config-key", "config-key get", &[], "r"));
    assert!(allows("allow *", "config-key", "config-key get", &[], "r"));
    assert!(allows("allow service config-key rw", "config-key", "config-key set", &[], "rw"));
    assert!(allows("allow command \"config-key get\"", "config-key", "config-key get", &[], "r"));
}

#[test]
fn command_arguments_must_be_present_and_match() {
    let text = "allow command foo with a=1 b prefix x/ c regex \"[0-9]+\"";
    let good = [("a", "1"), ("b", "x/y"), ("c", "42"), ("d", "free")];
    assert!(allows(text, "mon", "foo", &good, "rwx"));
    assert!(!allows(text, "mon", "bar", &good, "r"));
    assert!(!allows(text, "mon", "foo", &good[..2], "r"), "c is missing");
    assert!(!allows(text, "mon", "foo", &[("a", "1"), ("b", "x/y"), ("c", "42 ")], "r"), "whole match");
    assert!(!allows("allow command foo with a regex \"(\"", "mon", "foo", &[("a", "(")], "r"));
}

#[test]
fn network_clause_restricts_peer_address() {
    let text = "allow * network 10.1.0.0/16";
    assert!(allows_from(text, "mon", "", &[], "rwx", Some("10.1.255.1")));
    assert!(!allows_from(text, "mon", "", &[], "r", Some("10.2.0.1")));
    assert!(!allows_from(text, "mon", "", &[], "r", None));
    assert!(allows_from("allow r network fd00::/8", "mon", "", &[], "r", Some("fd12::1")));
    assert!(!allows_from("allow r network fd00::/8", "mon", "", &[], "r", Some("fe80::1")));
    assert!(allows_from("allow r network 0.0.0.0/0", "mon", "", &[], "r", Some("192.0.2.1")));
    assert!(!allows_from("allow r network 10.1.0.0", "mon", "", &[], "r", Some("10.1.0.0")));
}

#[test]
fn profile_osd_reaches_its_own_keys_only() {
    let own = [("key", "daemon-private/osd.3/x")];
    assert!(allows("allow profile osd", "config-key", "config-key get", &own, "r"));
    let other = [("key", "daemon-private/osd.31/x")];
    assert!(!allows("profile osd", "config-key", "config-key get", &other, "r"));
    assert!(allows("profile osd", "osd", "osd boot", &[], "rwx"));
    assert!(!allows("profile osd", "auth", "auth ls", &[], "r"));
}

#[test]
fn profile_bootstrap_mds_creates_mds_keys_only() {
    let mut args = vec![
        ("entity", "mds.x"),
        ("caps_mon", "allow profile mds"),
        ("caps_osd", "allow rwx"),
        ("caps_mds", "allow"),
    ];
    assert!(allows("profile bootstrap-mds", "auth", "auth get-or-create", &args, "rwx"));
    args[0].1 = "client.x";
    assert!(!allows("profile bootstrap-mds", "auth", "auth get-or-create", &args, "r"));
}

#[test]
fn profile_rbd_may_blocklist_an_instance_but_not_a_host() {
    let add = |addr| [("blocklistop", "add"), ("addr", addr)];
    assert!(allows("profile rbd", "osd", "osd blocklist", &add("10.0.0.1:0/123"), "rw"));
    assert!(!allows("profile rbd", "osd", "osd blocklist", &add("10.0.0.1"), "rw"));
    assert!(allows("profile rbd-read-only", "osd", "", &[], "r"));
    assert!(!allows("profile unheard-of", "mon", "", &[], "r"));
}

#[test]
fn wire_form_keeps_text_that_does_not_parse() {
    let mut bytes = Vec::new();
    envelope(&mut bytes, 4, 4, |out| "allow nonsense".encode(out));
    let cap = MonCap::from_bytes(&bytes).unwrap();
    assert_eq!((cap.text(), cap.grants().len()), ("allow nonsense", 0));
    assert_eq!(cap.to_bytes(), bytes);
}

#[test]
fn a_star_for_one_file_system_does_not_reach_config_keys() {
    assert!(allows("allow * fsname=a", "auth", "auth ls", &[], "rx"));
    assert!(!allows("allow * fsname=a", "config-key", "config-key get", &[], "r"));
}

#[test]
fn patterns_that_ceph_cannot_compile_match_nothing() {
    assert!(!allows("allow command c with a regex \"a)|(b\"", "mon", "c", &[("a", "a")], "r"));
    assert!(!allows("allow command c with a regex \"\\d\"", "mon", "c", &[("a", "1")], "r"));
    assert!(allows("allow command c with a regex \"a\\.b\"", "mon", "c", &[("a", "a.b")], "r"));
}
