//! Error codes, output shapes and the start of each error message match ceph-mon 20.

use mon_options::MonName;

use super::*;

fn commands() -> OptionCommands {
    let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
    options.set("mon_lease", "7", Source::CommandLine);
    options.set("mon_cluster_log_to_file", "false", Source::CommandLine);
    options.set("log_to_file", "false", Source::DefaultFlag);
    OptionCommands::new(Settings::from_options(&options, true).unwrap(), Logs::default(), Box::new(|_| {}))
}

/// Runs `COMMAND|VAR|VAL`, or `injectargs|WORDS`.
fn run(commands: &mut OptionCommands, line: &str) -> Result<Value, (i32, String)> {
    let mut parts = line.split('|');
    let command = parts.next().unwrap();
    let names: &[&str] = if command == "injectargs" { &["injected_args"] } else { &["var", "val"] };
    let arguments = names.iter().zip(parts).map(|(name, value)| ((*name).to_owned(), json!(value))).collect();
    let result = match command {
        "config set" => commands.change(command, &arguments).map(|(output, _)| output),
        "config unset" | "injectargs" => {
            commands.change(command, &arguments).map(|(_, message)| json!(message))
        }
        _ => commands.show(command, &arguments),
    };
    result.map_err(|reply| (reply.code, reply.message))
}

fn get(commands: &mut OptionCommands, name: &str) -> Value {
    run(commands, &format!("config get|{name}")).unwrap()[name].clone()
}

fn store(commands: &mut OptionCommands, values: &[(&str, &str)]) {
    let values = values.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    commands.apply_database(Stored { values, is_taken_over: false });
}

#[test]
fn options_are_shown_with_their_sources() {
    let commands = &mut commands();
    store(commands, &[("mon_lease", "8.000000")]);
    let all = run(commands, "config show").unwrap();
    let shown = ["name", "mon_lease", "mon_allow_pool_delete", "osd_max_backfills", "mon_release"]
        .map(|name| &all[name]);
    assert_eq!(shown, ["mon.a", "7.000000", "false", "1", ""]);
    assert_eq!(run(commands, "config get|mon lease"), Ok(json!({"mon lease": "7.000000"})));
    let lease = json!({"default": 5.0, "mon": 8.0, "cmdline": 7.0, "final": 7.0});
    assert_eq!(run(commands, "config diff").unwrap()["diff"]["mon_lease"], lease);
    assert_eq!(run(commands, "config diff get|mon_lease"), Ok(json!({"diff": {"mon_lease": lease}})));
    let help = run(commands, "config help|mon_lease").unwrap();
    assert_eq!((&help["option"]["default"], &help["option"]["type"]), (&json!(5.0), &json!("float")));
}

#[test]
fn errors_match_ceph_mon() {
    let commands = &mut commands();
    for (line, code, start) in [
        ("config get|nonsense", ENOENT, "error getting 'nonsense': (2) No such file or directory"),
        ("config get", EINVAL, ""),
        ("config help|nonsense", ENOENT, "Setting not found: 'nonsense'"),
        ("config set|mon_lease|x", EINVAL, "error setting 'mon_lease' to 'x': (22) Invalid argument"),
        (
            "config set|debug_mon|200",
            ERANGE,
            "error setting 'debug_mon' to '200': (34) Numerical result out of range",
        ),
        ("config set|mon_data|/x", EPERM, "error setting 'mon_data' to '/x': (1) Operation not permitted"),
        ("config set|mon_osd_full_ratio|0.5", EPERM, "error setting"),
        (
            "config set|osd_nonsense|1",
            ENOENT,
            "error setting 'osd_nonsense' to '1': (2) No such file or directory",
        ),
        ("config set|mon_cluster_log_level|loud", EINVAL, "error setting"),
        ("config set|mon_log_level|a=b=c", EINVAL, "error setting"),
        ("config set|debug_mon", EINVAL, ""),
        ("config unset|nonsense", EINVAL, "error unsetting 'nonsense': (22) Invalid argument"),
        ("injectargs|--nonsense=1", EINVAL, " failed to parse arguments: --nonsense=1\n"),
        ("injectargs|foo", EINVAL, " failed to parse arguments: foo\n"),
        ("injectargs|--mon-lease", EINVAL, ""),
        (
            "injectargs|--mon-lease=x",
            EINVAL,
            "Parse error setting mon_lease to 'x' using injectargs (strict_strtod: expected double, got: 'x').\n",
        ),
        (
            "injectargs|--mon-data=/x",
            EPERM,
            "Parse error setting mon_data to '/x' using injectargs (Configuration option 'mon_data' may",
        ),
    ] {
        let (found, message) = run(commands, line).unwrap_err();
        assert!(found == code && message.starts_with(start), "{line}: {found} {message}");
    }
    assert_eq!(get(commands, "mon_lease"), "7.000000");
    assert_eq!(run(commands, "config set|run_dir|/var/run/ceph"), Ok(json!({"success": ""})));
}

#[test]
fn an_override_reaches_the_core_and_lasts_until_it_is_unset() {
    let (applied, seen) = std::sync::mpsc::channel();
    let commands = &mut commands();
    commands.apply = Box::new(move |settings| applied.send(settings.options.above_database()).unwrap());
    let applied = || seen.try_iter().last().unwrap().remove("mon_allow_pool_delete");
    store(commands, &[("mon_allow_pool_delete", "true")]);
    assert_eq!((get(commands, "mon_allow_pool_delete"), applied()), (json!("true"), None));
    run(commands, "injectargs|--debug_mon 5 --no-mon-allow-pool-delete").unwrap();
    assert_eq!((get(commands, "mon_allow_pool_delete"), applied()), (json!("false"), Some("false".into())));
    assert_eq!((get(commands, "debug_mon"), commands.settings.log.filter.as_str()), (json!("5/5"), "debug"));
    run(commands, "config unset|mon_allow_pool_delete").unwrap();
    assert_eq!((get(commands, "mon_allow_pool_delete"), applied()), (json!("true"), None));
}

#[test]
fn the_database_sets_what_no_local_source_sets() {
    let commands = &mut commands();
    let names = ["mon_lease", "paxos_min", "paxos_trim_min", "mon_threads"];
    store(commands, &[(names[0], "9"), (names[1], "20"), (names[2], "0"), (names[3], "4")]);
    assert_eq!(
        names.map(|name| get(commands, name)),
        ["7.000000", "20", "250", "0"],
        "given, stored, invalid, at startup"
    );
    assert_eq!(commands.settings.core.paxos_min, 20);
    store(commands, &[]);
    assert_eq!(names.map(|name| get(commands, name)), ["7.000000", "500", "250", "0"]);
}

#[test]
fn the_reply_says_when_an_option_has_no_effect() {
    let commands = &mut commands();
    for line in [
        "config set|mon_clock_drift_warn_backoff|0.5",
        "injectargs|--debug-rocksdb=5",
        "config set|osd_max_backfills|4",
    ] {
        let reply = run(commands, line).unwrap().to_string();
        assert!(reply.contains("has no effect"), "{reply}");
    }
    assert_eq!(get(commands, "mon_clock_drift_warn_backoff"), "0.500000");
}
