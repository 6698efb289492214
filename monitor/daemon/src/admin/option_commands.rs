//! Commands about options: showing them, and changing those that can change while the monitor runs.
//!
//! `ceph daemon mon.X config set`, `ceph tell mon.X config set` and `injectargs`. Such a change lasts until the process
//! ends, and wins over all other sources, as in Ceph.

use std::collections::BTreeMap;

use mon_core::config::{default_value, is_read, normal_value};
use mon_core::effect::CommandReply;
use serde_json::{Map, Value, json};

use crate::admin::process::refused;
use crate::config::Settings;
use crate::config::ceph_conf::normal_name;
use crate::config::options::{Options, Shown, Source};
use crate::config::spec::{Kind, Spec};
use crate::config::table::is_without_effect;
use crate::startup::logging::Logs;

/// The options, and the parts of the process that apply changes.
pub struct OptionCommands {
    /// From the start of the process.
    started: Options,
    /// Changes since then.
    given: BTreeMap<String, String>,
    /// The values of the configuration database for options that can change at run time.
    database: BTreeMap<String, String>,
    /// The database's values for options that services read. The core applies these itself.
    database_of_services: BTreeMap<String, String>,
    /// `started`, `database` and `given` together.
    options: Options,
    foreground: bool,
    logs: Logs,
    apply: Apply,
}

/// Applies changed settings, except those of the logs.
pub(crate) type Apply = Box<dyn Fn(&Settings) + Send>;

const EPERM: i32 = -1;
const ENOENT: i32 = -2;
const EINVAL: i32 = -22;

impl OptionCommands {
    /// With the options that the monitor was started with.
    pub fn new(options: Options, foreground: bool, logs: Logs, apply: Apply) -> Self {
        let [given, database, database_of_services] = Default::default();
        Self {
            started: options.clone(),
            given,
            database,
            database_of_services,
            options,
            foreground,
            logs,
            apply,
        }
    }

    /// Applies what `ceph config set` has stored. Files, the command line and `ceph tell` take precedence, as in Ceph.
    pub fn apply_database(&mut self, mut database: BTreeMap<String, String>) {
        self.database_of_services = database.clone();
        self.database_of_services.retain(|name, _| is_read(name));
        database.retain(|name, _| Spec::named(name).is_some_and(|spec| spec.is_live && spec.from_ceph));
        if database == self.database {
            return;
        }
        self.database = database;
        let settings = match Settings::from_options(&self.layered(&self.given), self.foreground) {
            Ok(settings) => settings,
            Err(error) => return tracing::warn!("cannot apply the configuration database: {error}"),
        };
        let origin = format!("({})", Source::Database);
        let ignored = settings.warnings.iter().filter(|warning| warning.contains(&origin)).cloned();
        for warning in ignored.chain(self.logs.force(&settings.log)) {
            tracing::warn!("{warning}");
        }
        (self.apply)(&settings);
        self.options = settings.options;
    }

    fn layered(&self, given: &BTreeMap<String, String>) -> Options {
        let mut options = self.started.clone();
        for (name, value) in &self.database {
            options.set(name, value.as_str(), Source::Database);
        }
        for (name, value) in given {
            options.set(name, value.as_str(), Source::Override);
        }
        options
    }

    /// Answers the commands that change nothing.
    pub fn show(&self, command: &str, arguments: &BTreeMap<String, Value>) -> Result<Value, CommandReply> {
        let each = |wanted: fn(&Shown) -> bool, show: &dyn Fn(&Shown) -> Value| -> Value {
            let shown = self.options.in_effect().filter(wanted);
            Value::Object(shown.map(|option| (option.spec.name.to_owned(), show(&option))).collect())
        };
        let named = text(arguments, "var");
        match command {
            "config show" => Ok(each(|_| true, &|option| json!(option.value))),
            "config diff" => Ok(json!({ "diff": each(Shown::is_changed, &difference) })),
            "config help" if named.is_none() => Ok(
                json!({ "options": self.options.in_effect().map(|option| explanation(&option)).collect::<Value>() }),
            ),
            _ => {
                let name =
                    named.ok_or_else(|| refused(EINVAL, format!("name an option: {command} OPTION")))?;
                let name = normal_name(&name);
                if command == "config get" && Spec::named(&name).is_none() && is_read(&name) {
                    return Ok(json!({ &name: self.service_option(&name)? }));
                }
                let option = self.find(&name)?;
                Ok(match command {
                    "config get" => json!({ option.spec.name: option.value }),
                    "config diff get" => json!({ "diff": { option.spec.name: difference(&option) } }),
                    _ => json!({ "option": explanation(&option) }),
                })
            }
        }
    }

    /// Runs the commands that change something. Returns the output, and a text for stderr.
    pub fn change(
        &mut self,
        command: &str,
        arguments: &BTreeMap<String, Value>,
    ) -> Result<(Value, String), CommandReply> {
        if command == "injectargs" {
            let mut told = String::new();
            for (name, value) in injected(&text(arguments, "injected_args").unwrap_or_default())? {
                let set = self.set(&name, Some(value));
                // As in Ceph, an unknown option is an invalid argument.
                let set = set.map_err(|reply| match reply.code {
                    ENOENT => CommandReply { code: EINVAL, ..reply },
                    _ => reply,
                });
                told.push_str(&set?);
            }
            return Ok((json!({}), told));
        }
        let name = text(arguments, "var")
            .ok_or_else(|| refused(EINVAL, format!("name an option: {command} OPTION ...")))?;
        match command {
            "config unset" => Ok((json!({}), self.set(&name, None)?)),
            _ => {
                let value = text(arguments, "val")
                    .ok_or_else(|| refused(EINVAL, "give a value: config set OPTION VALUE".into()))?;
                Ok((json!({ "success": self.set(&name, Some(value))? }), String::new()))
            }
        }
    }

    /// Sets an option, or restores its earlier value.
    fn set(&mut self, name: &str, value: Option<String>) -> Result<String, CommandReply> {
        let name = normal_name(name);
        let spec = Spec::named(&name);
        if spec.is_none() && !is_read(&name) {
            // Accepted without effect, as runbooks raise the debug levels of all daemons alike.
            return match is_without_effect(&name) {
                true => Ok(format!("{name} has no effect on this monitor ")),
                false => Err(refused(ENOENT, format!("there is no option '{name}'"))),
            };
        }
        if spec.is_some_and(|spec| !spec.is_live) {
            let message = format!(
                "{name} is read at the start: change the configuration, then start mon.{} again",
                self.options.who().id
            );
            return Err(refused(EPERM, message));
        }
        let mut given = self.given.clone();
        match &value {
            Some(value) => given.insert(name.clone(), value.clone()),
            None => given.remove(&name),
        };
        let settings = self.settings(&self.layered(&given))?;
        if let (None, Some(value)) = (spec, &value) {
            normal_value(settings.release, &name, value)
                .map_err(|why| refused(EINVAL, format!("{name}: {why}")))?;
        }
        self.logs.change(&settings.log).map_err(|error| refused(EINVAL, error))?;
        (self.apply)(&settings);
        (self.given, self.options) = (given, settings.options);
        let shown = match spec {
            Some(spec) => self.options.text(spec.name).unwrap_or_default(),
            None => self.service_option(&name)?,
        };
        tracing::info!("{name} = '{shown}', as asked");
        Ok(format!("{name} = '{shown}' "))
    }

    fn settings(&self, options: &Options) -> Result<Settings, CommandReply> {
        Settings::from_options(options, self.foreground).map_err(|error| refused(EINVAL, error.to_string()))
    }

    /// The value in effect of an option that services read, such as `mon_allow_pool_delete`.
    fn service_option(&self, name: &str) -> Result<String, CommandReply> {
        let settings = self.settings(&self.options)?;
        let set = settings.of_services.get(name).or_else(|| self.database_of_services.get(name)).cloned();
        Ok(set.or_else(|| default_value(settings.release, name)).unwrap_or_default())
    }

    fn find(&self, name: &str) -> Result<Shown, CommandReply> {
        let name = normal_name(name);
        let found =
            Spec::named(&name).and_then(|spec| self.options.in_effect().find(|it| it.spec.name == spec.name));
        found.ok_or_else(|| refused(ENOENT, format!("there is no option '{name}'")))
    }
}

/// An argument that may come as one text or as its words.
fn text(arguments: &BTreeMap<String, Value>, name: &str) -> Option<String> {
    match arguments.get(name)? {
        Value::Array(words) => {
            let words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
            (!words.is_empty()).then(|| words.join(" "))
        }
        Value::String(text) => Some(text.clone()),
        Value::Null => None,
        other => Some(other.to_string()),
    }
}

/// `--name=value`, `--name value`, and for yes and no `--name` and `--no-name`.
fn injected(arguments: &str) -> Result<Vec<(String, String)>, CommandReply> {
    let mut found = Vec::new();
    let mut words = arguments.split_whitespace().peekable();
    while let Some(word) = words.next() {
        let bad = || refused(EINVAL, format!("'{word}' is no argument: use --OPTION=VALUE"));
        let long = word.strip_prefix("--").ok_or_else(bad)?;
        let pair = match long.split_once('=') {
            Some((name, value)) => (name.to_owned(), value.to_owned()),
            None => match words.next_if(|next| !next.starts_with("--")) {
                Some(value) => (long.to_owned(), value.to_owned()),
                None => match long.strip_prefix("no-").or_else(|| long.strip_prefix("no_")) {
                    Some(positive) => (positive.to_owned(), "false".into()),
                    None => (long.to_owned(), "true".into()),
                },
            },
        };
        found.push(pair);
    }
    Ok(found)
}

/// An option beside its default, by where its value comes from.
fn difference(option: &Shown) -> Value {
    let mut out = Map::new();
    out.insert("default".into(), json!(option.default));
    if let Some(source) = option.source {
        out.insert(source.into(), json!(option.value));
    }
    out.insert("final".into(), json!(option.value));
    out.into()
}

/// In the shape of Ceph's option schema.
fn explanation(option: &Shown) -> Value {
    let spec = option.spec;
    let kind = match spec.kind {
        Kind::Text | Kind::Path | Kind::Secret => "str",
        Kind::Bool => "bool",
        Kind::Integer => "uint",
        Kind::Number => "float",
        Kind::Size => "size",
        Kind::Duration => "secs",
    };
    json!({
        "name": spec.name,
        "type": kind,
        "level": "advanced",
        "desc": spec.help,
        "long_desc": "",
        "default": option.default,
        "daemon_default": "",
        "tags": [],
        "services": ["mon"],
        "see_also": [],
        "min": spec.least.unwrap_or_default(),
        "max": "",
        "can_update_at_runtime": spec.is_live,
        "flags": [if spec.is_live { "runtime" } else { "startup" }],
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::options::Who;

    fn commands() -> OptionCommands {
        let mut options = Options::new(Who { id: "a".into(), cluster: "ceph".into() });
        options.set("mon_lease", "7", Source::CommandLine);
        options.set("mon_cluster_log_to_file", "false", Source::CommandLine);
        OptionCommands::new(options, true, Logs::default(), Box::new(|_| {}))
    }

    fn arguments(given: &[(&str, &str)]) -> BTreeMap<String, Value> {
        given.iter().map(|(name, value)| ((*name).to_owned(), json!(value))).collect()
    }

    fn show(commands: &OptionCommands, command: &str, given: &[(&str, &str)]) -> Result<Value, i32> {
        commands.show(command, &arguments(given)).map_err(|reply| reply.code)
    }

    #[test]
    fn options_are_shown_and_explained() {
        let commands = commands();
        let ask = |command, given: &[(&str, &str)]| show(&commands, command, given);
        let all = ask("config show", &[]).unwrap();
        assert_eq!((&all["mon_lease"], &all["mon_release"]), (&json!("7"), &json!("")));
        assert_eq!(ask("config get", &[("var", "mon lease")]), Ok(json!({"mon_lease": "7"})));
        assert_eq!(ask("config get", &[("var", "nonsense")]), Err(ENOENT));
        assert_eq!(ask("config get", &[]), Err(EINVAL));
        let lease = json!({"default": "5", "cmdline": "7", "final": "7"});
        let to_file = json!({"default": "true", "cmdline": "false", "final": "false"});
        let diff = json!({"diff": {"mon_lease": lease, "mon_cluster_log_to_file": to_file}});
        assert_eq!(ask("config diff", &[]), Ok(diff));
        let diff = json!({"diff": {"mon_lease": lease}});
        assert_eq!(ask("config diff get", &[("var", "mon_lease")]), Ok(diff));
        let help = ask("config help", &[("var", "mon_lease")]).unwrap();
        assert_eq!((&help["option"]["default"], &help["option"]["type"]), (&json!("5"), &json!("secs")));
    }

    #[test]
    fn injectargs_reaches_the_options_of_services() {
        let (applied, seen) = std::sync::mpsc::channel();
        let mut commands = commands();
        commands.apply = Box::new(move |settings| applied.send(settings.of_services.clone()).unwrap());
        commands.apply_database([("mon_allow_pool_delete".into(), "true".into())].into());
        let get = |commands: &OptionCommands| {
            show(commands, "config get", &[("var", "mon_allow_pool_delete")]).unwrap()["mon_allow_pool_delete"].clone()
        };
        assert_eq!(get(&commands), "true");
        let mut inject = |words| commands.change("injectargs", &arguments(&[("injected_args", words)]));
        assert_eq!(inject("--mon-osd-down-out-interval=soon").map_err(|reply| reply.code), Err(EINVAL));
        inject("--no-mon-allow-pool-delete").unwrap();
        assert_eq!(seen.try_iter().last(), Some([("mon_allow_pool_delete".into(), "false".into())].into()));
        assert_eq!(get(&commands), "false");
        commands.change("config unset", &arguments(&[("var", "mon_allow_pool_delete")])).unwrap();
        assert_eq!((seen.try_iter().last(), get(&commands)), (Some(BTreeMap::new()), json!("true")));
    }

    #[test]
    fn the_database_is_between_defaults_and_all_other_sources() {
        let mut commands = commands();
        let mut apply = |stored: &[(&str, &str)]| {
            commands.apply_database(
                stored.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect(),
            );
            let all = show(&commands, "config show", &[]).unwrap();
            ["mon_lease", "paxos_min", "paxos_trim_min", "mon_session_timeout"].map(|name| all[name].clone())
        };
        let stored =
            [("mon_lease", "9"), ("paxos_min", "20"), ("paxos_trim_min", "0"), ("mon_session_timeout", "1")];
        assert_eq!(apply(&stored), ["7", "20", "250", "300"], "given, stored, invalid, read at the start");
        assert_eq!(apply(&[]), ["7", "500", "250", "300"]);
    }

    /// The codes are those of stock 16, 18 and 20.
    #[test]
    fn what_can_change_at_run_time_does() {
        let mut commands = commands();
        let mut change = |command: &str, given: &[(&str, &str)]| {
            let changed = commands.change(command, &arguments(given)).map_err(|reply| reply.code);
            let level = show(&commands, "config get", &[("var", "debug_mon")]).unwrap()["debug_mon"].clone();
            changed.map(|(value, _)| (value, level.as_str().unwrap().to_owned()))
        };
        let set = |name, value| [("var", name), ("val", value)];
        let success = json!({"success": "debug_mon = '10' "});
        assert_eq!(change("config set", &set("debug_mon", "10")), Ok((success, "10".into())));
        assert_eq!(change("config set", &set("debug_mon", "loud")), Err(EINVAL));
        assert_eq!(change("config set", &set("nonsense", "1")), Err(ENOENT));
        assert_eq!(change("config set", &set("mon_data", "/x")), Err(EPERM));
        assert_eq!(change("config set", &[("var", "debug_mon")]), Err(EINVAL));
        assert!(change("config set", &set("debug_ms", "1")).is_ok(), "runbooks set it everywhere");
        assert_eq!(change("config unset", &[("var", "debug_mon")]), Ok((json!({}), "1/5".into())));
        let inject = |text| [("injected_args", text)];
        assert_eq!(change("injectargs", &inject("--debug-mon=20")), Ok((json!({}), "20".into())));
        let several = "--debug_mon 5/5 --debug-paxos 20 --no-mon-cluster-log-to-stderr";
        assert_eq!(change("injectargs", &inject(several)), Ok((json!({}), "5/5".into())));
        assert_eq!(change("injectargs", &inject("--nonsense=5")), Err(EINVAL));
        assert_eq!(change("injectargs", &inject("debug_mon=5")), Err(EINVAL));
        assert_eq!(change("injectargs", &inject("")), Ok((json!({}), "5/5".into())));
    }
}
