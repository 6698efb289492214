//! The sources of a monitor's options: `ceph.conf`, the YAML file, and the command line of `ceph-mon`.

use std::path::Path;

use mon_options::conf::{normal_name, parse_file};
use mon_options::{CommandLine, MonName, Options, YamlConf, hosts, opt};

pub(crate) fn ceph_conf(input: &[u8]) {
    let _assimilated = mon_options::parse_conf(input);
    let Ok(conf) = parse_file(input) else { return };
    for entry in conf.values().flatten() {
        assert_eq!(normal_name(&entry.key), entry.key, "names are normalized");
    }
    let mut options = defaults();
    options.set_from_ceph_conf(&conf, Path::new("ceph.conf"));
    read_all(&options);
}

pub(crate) fn yaml(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let Ok(conf) = YamlConf::parse(Path::new("mon.yaml"), text) else { return };
    let _names = (conf.name_key("name"), conf.name_key("cluster"));
    let mut options = defaults();
    if conf.set(&mut options).is_ok() {
        assert_eq!(options.unknown().next(), None, "an unknown option is an error");
    }
    read_all(&options);
}

/// Fuzzes the command line. The input has one argument per line.
pub(crate) fn command_line(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let Ok(line) = CommandLine::parse("", text.lines().map(String::from)) else { return };
    let mut options = defaults();
    for (name, value, source) in line.options {
        options.set(&name, value, source);
    }
    read_all(&options);
}

fn read_all(options: &Options) {
    let _checked = options.check();
    for name in options.names_set() {
        assert!(options.diff(name).is_some(), "{name} has a value in effect");
    }
    let _monitors = hosts::parse_list(&options.get(opt::MON_HOST), true, &|_| Vec::new());
}

fn defaults() -> Options {
    Options::new(MonName { id: "a".into(), cluster: "ceph".into() })
}
