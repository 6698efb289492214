//! Tests of parsing options into settings.

use mon_options::MonName;

use super::*;

fn settings(given: &[(&str, &str)]) -> Result<Settings, InvalidOption> {
    let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
    for (name, value) in given {
        assert!(options.set(name, *value, Source::CommandLine), "{name}");
    }
    Settings::from_options(&options, true)
}

fn addresses(given: &[(&str, &str)]) -> AddressSettings {
    AddressSettings::read(&settings(given).unwrap().options, &|_| Vec::new())
}

#[test]
fn option_defaults_match_component_defaults() {
    let settings = settings(&[]).unwrap();
    assert_eq!(settings.core, CoreConfig { follows_release: true, ..CoreConfig::default() });
    assert_eq!(settings.limits.peer, Limits::peer());
    assert_eq!(settings.release, Release::Tentacle);
    assert_eq!(settings.log.filter, "info");
    assert_eq!(settings.modes.service, [Mode::Secure, Mode::Crc]);
    assert_eq!(settings.warnings, Vec::<String>::new());
}

/// A full queue resets the session, which causes an election.
#[test]
fn the_queue_to_a_monitor_holds_a_message_for_every_pending_operation() {
    let limits = |given: &[(&str, &str)]| {
        let LimitSettings { client, peer, .. } = settings(given).unwrap().limits;
        [client.queue_messages_max, peer.queue_messages_max]
    };
    let [client, peer] = limits(&[]);
    // An operation counts as at least 512 bytes.
    let operations_max = CoreConfig::default().services.operations_bytes_max / 512;
    assert!(client == 16_384 && peer >= 2 * operations_max, "{client} {peer}");
    assert_eq!(limits(&[("mon_queue_messages_max", "99")]), [99, 99]);
}

#[test]
fn mon_host_duplicates_are_merged() {
    let hosts = |text: &str| -> Vec<String> {
        addresses(&[("mon_host", text)]).mon_host.iter().map(ToString::to_string).collect()
    };
    let both = "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]";
    for text in [
        "10.0.0.1:3300,10.0.0.1:6789",
        "10.0.0.1:6789 10.0.0.1:3300",
        "v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0",
        "[v2:10.0.0.1:3300],[v1:10.0.0.1:6789],10.0.0.1",
    ] {
        assert_eq!(hosts(text), [both], "{text}");
    }
    assert_eq!(hosts("10.0.0.1:3300,10.0.0.1:3301").len(), 2);
}

#[test]
fn msgr1_only_monitor_causes_a_warning() {
    let addresses = addresses(&[("mon_host", "10.0.0.1,10.0.0.2:6789,v1:10.0.0.3:6790")]);
    let hosts: Vec<_> = addresses.mon_host.iter().map(ToString::to_string).collect();
    assert_eq!(hosts, ["[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]", "[v2:10.0.0.2:3300/0,v1:10.0.0.2:6789/0]"]);
    let warnings: Vec<_> = addresses.warnings().collect();
    assert_eq!(warnings.len(), 1);
    assert!(warnings[0].contains("v1:10.0.0.3:6790"), "{warnings:?}");
}

#[test]
fn values_are_checked() {
    let error = |given: &[(&str, &str)]| settings(given).unwrap_err().option;
    assert_eq!(error(&[("fsid", "x")]), "fsid");
    assert_eq!(error(&[("mon_release", "octopus")]), "mon_release");
    assert_eq!(error(&[("ms_mon_service_mode", "clear")]), "ms_mon_service_mode");
    assert_eq!(error(&[("mon_data_avail_crit", "101")]), "mon_data_avail_crit");
    for (name, zero) in [("mon_lease", "0"), ("paxos_min", "0"), ("mon_message_bytes_max", "0K")] {
        assert_eq!(error(&[(name, zero)]), name);
    }
    assert_eq!(error(&[("auth_service_required", "kerberos")]), "auth_service_required");
    assert_eq!(error(&[("key", "AQhush")]), "key");
    assert_eq!(settings(&[("keyring", "")]).unwrap().keyring, settings(&[]).unwrap().keyring);
    assert!(!settings(&[("key", "AQhush")]).unwrap_err().to_string().contains("AQhush"));
}

#[test]
fn invalid_http_values_only_close_the_endpoint() {
    let error = |given: &[(&str, &str)]| {
        let settings = settings(given).unwrap();
        settings.reload(&settings.options).unwrap().http.invalid.unwrap().option
    };
    assert_eq!(error(&[("mon_http_listen", "localhost")]), "mon_http_listen");
    assert_eq!(error(&[("mon_http_listen", "0.0.0.0:80")]), "mon_http_listen");
    let half = [("mon_http_listen", "0.0.0.0:80"), ("mon_http_token_file", "t")];
    assert_eq!(error(&half), "mon_http_listen");
    let other_half = [half[0], ("mon_http_tls_cert", "c"), ("mon_http_tls_key", "k")];
    assert_eq!(error(&other_half), "mon_http_listen");
    assert!(settings(&[half[0], half[1], other_half[1], other_half[2]]).unwrap().http.invalid.is_none());
    assert_eq!(error(&[("mon_http_tls_cert", "c")]), "mon_http_tls_key");
    assert_eq!(error(&[("mon_http_connections_max", "3")]), "mon_http_connections_max");
}

#[test]
fn invalid_backup_values_only_stop_backups() {
    for (name, value) in
        [("mon_backup_path", ""), ("mon_backup_interval", "soon"), ("mon_backup_keep_last", "-1")]
    {
        let settings = settings(&[(name, value)]).unwrap();
        let error = settings.reload(&settings.options).unwrap().backup.target().err().unwrap();
        assert!(error.to_string().contains(name), "{error}");
    }
}

#[test]
fn invalid_addresses_are_kept_apart_from_the_valid_ones() {
    let given = [("mon_host", "retired.test,10.0.0.1,1.2.3.4:x"), ("public_addr", "1.2.3.4:port")];
    let read = addresses(&given);
    assert_eq!((read.mon_host.len(), read.invalid_peers.len(), read.invalid_own.len()), (1, 2, 1));
    assert_eq!(read.warnings().count(), 3);
    assert_eq!(addresses(&[given[0], ("mon_host_override", "10.0.0.7,10.0.0.8")]).mon_host.len(), 2);
    assert_eq!(addresses(&[("public_addr", "0.0.0.0")]).public_addrs, None);
}

/// ceph-mon 16, 18 and 20 start with every one of these files.
#[test]
fn invalid_values_that_ceph_ignores_are_not_fatal() {
    let read = |text: &str| {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        options.set_from_ceph_conf(ceph_conf::CephConf::read(file.path()).unwrap().entries(), file.path());
        Settings::from_options(&options, true)
    };
    let settings = read(
        "[global]\nmon lease = soon\nlog to file = maybe\nauth service required = kerberos\n\
         mon data avail warn = 15%\nms mon service mode = clear\npaxos min = 1K\nmon lease renew interval factor = 0\n",
    );
    let settings = settings.unwrap();
    assert_eq!(
        (settings.core.lease, settings.options.get(opt::MON_DATA_AVAIL_WARN)),
        (Duration::from_secs(5), 15)
    );
    assert_eq!((settings.core.paxos_min, settings.auth.service.none), (1000, false));
    assert_eq!(settings.warnings.len(), 5, "{:?}", settings.warnings);
    assert!(settings.warnings[0].contains("line "), "{:?}", settings.warnings);
    for ignored in ["mon heartbeat interval = x", "crush location = x", "ms bind retry count = x"] {
        assert_eq!(read(&format!("[global]\n{ignored}\n")).unwrap().warnings.len(), 1, "{ignored}");
    }
    // Values without a safe default are fatal.
    for wanted in ["mon data =", "mon learner = x"] {
        assert!(read(&format!("[global]\n{wanted}\n")).is_err(), "{wanted}");
    }
    for name in ["fsid", "key", "mon_release", "mon_ciphers"] {
        assert_eq!(read(&format!("[global]\n{name} = x\n")).unwrap().invalid_identity.unwrap().option, name);
    }
    assert_eq!(read(&format!("[global]\nfsid = {}\n", Fsid::default())).unwrap().fsid, None);
}

#[test]
fn monitors_are_found_in_their_sections_too() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text =
        "[mon.a]\nhost = one\nmon addr = 10.0.0.1:6789\n[mon.b]\nmon_addr = 10.0.0.2\n[mon.c]\nhost = c\n";
    std::fs::write(file.path(), text).unwrap();
    let read = |given: &[(&str, &str)]| {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        options.set_from_ceph_conf(ceph_conf::CephConf::read(file.path()).unwrap().entries(), file.path());
        for (name, value) in given {
            options.set(name, *value, Source::CommandLine);
        }
        let settings = Settings::from_options(&options, true).unwrap();
        assert_eq!(settings.warnings, Vec::<String>::new());
        AddressSettings::read(&settings.options, &|_| Vec::new())
            .named
            .into_iter()
            .map(|(name, addrs)| format!("{name} {addrs}"))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        read(&[]),
        ["a [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]", "b [v2:10.0.0.2:3300/0,v1:10.0.0.2:6789/0]"]
    );
    assert_eq!(read(&[("mon_host", "10.0.0.9")]), Vec::<String>::new(), "mon_host takes precedence");
}

#[test]
fn auth_supported_overrides_the_newer_options() {
    let cephx = |given: &[(&str, &str)]| {
        let auth = settings(given).unwrap().auth;
        (!auth.cluster.none, !auth.service.none)
    };
    assert_eq!(cephx(&[]), (true, true));
    assert_eq!(cephx(&[("auth_supported", "none")]), (false, false));
    assert_eq!(cephx(&[("auth_supported", "cephx"), ("auth_cluster_required", "none")]), (true, true));
    assert_eq!(cephx(&[("auth_cluster_required", "none")]), (false, true));
    assert_eq!(cephx(&[("auth_service_required", "cephx, none")]), (true, false));
}

/// The name is used in paths.
#[test]
fn name_must_not_escape_its_directory() {
    let named = |id: &str| {
        let options = Options::new(MonName { id: id.into(), cluster: "ceph".into() });
        Settings::from_options(&options, true).map(drop).map_err(|error| error.option)
    };
    for bad in ["a/b", "../a", "/a", "..", ".", "a\0b"] {
        assert_eq!(named(bad), Err("name".into()), "{bad}");
    }
    for good in ["a", "host-1.example", "a..b"] {
        assert_eq!(named(good), Ok(()), "{good}");
    }
}

#[test]
fn disabling_cephx_causes_a_warning() {
    let settings = settings(&[("auth_service_required", "none")]).unwrap();
    assert!(settings.warnings[0].contains("auth_service_required"), "{:?}", settings.warnings);
    assert!(settings.auth.service.none);
}

#[test]
fn debug_levels_select_what_is_logged() {
    let filter = |given: &[(&str, &str)]| settings(given).unwrap().log.filter;
    assert_eq!(filter(&[("debug_mon", "20/20")]), "trace");
    assert_eq!(
        filter(&[("debug_ms", "1"), ("debug_paxos", "10")]),
        "info,mon_daemon::engine=debug,mon_daemon::net=debug"
    );
    assert_eq!(filter(&[("debug_mon", "10"), ("mon_log_level", "warn")]), "warn");
}
