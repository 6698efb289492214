//! `config get`, `config set`, `injectargs` and the related commands of `ceph tell mon.X` and the admin socket.
//!
//! A value that is set here overrides every other source until the process exits, as in Ceph.

use std::collections::{BTreeMap, VecDeque};

use mon_core::effect::CommandReply;
use mon_options::conf::normal_name;
use mon_options::show::help_json;
use mon_options::{Flag, Options, Source, Stored, Support, Update, no_effect_notice};
use serde_json::{Map, Value, json};

use crate::admin::process::error_reply;
use crate::config::Settings;
use crate::logging::Logs;

/// The settings in effect, and the parts of the process that apply changes.
pub struct OptionCommands {
    settings: Settings,
    logs: Logs,
    apply: Apply,
}

/// Applies changed settings, except those of the logs.
pub(crate) type Apply = Box<dyn Fn(&Settings) + Send>;

const EPERM: i32 = -1;
const ENOENT: i32 = -2;
const EINVAL: i32 = -22;
const ERANGE: i32 = -34;

/// The reason for rejecting an option change.
struct Rejected {
    code: i32,
    why: String,
}

impl OptionCommands {
    pub(crate) fn new(settings: Settings, logs: Logs, apply: Apply) -> Self {
        Self { settings, logs, apply }
    }

    /// Applies what `ceph config set` has stored.
    pub(crate) fn apply_database(&mut self, stored: Stored) {
        if stored == *self.settings.options.stored() {
            return;
        }
        let mut options = self.settings.options.clone();
        let notices = options.update_stored(stored);
        let settings = match self.settings.reload(&options) {
            Ok(settings) => settings,
            Err(error) => return tracing::warn!("cannot apply the config database: {error}"),
        };
        let errors = self.logs.force(&settings.log).err();
        for warning in notices.iter().chain(settings.database_warnings()).chain(&errors) {
            tracing::warn!("{warning}");
        }
        (self.apply)(&settings);
        self.settings = settings;
    }

    pub(crate) fn options(&self) -> &Options {
        &self.settings.options
    }

    /// Runs the read-only commands.
    pub(crate) fn show(
        &self,
        command: &str,
        arguments: &BTreeMap<String, Value>,
    ) -> Result<Value, CommandReply> {
        let options = &self.settings.options;
        let help = |name: &str| options.spec(name).map(|spec| help_json(&spec));
        let given = match (command, text(arguments, "var")) {
            ("config show", _) => return Ok(options.show_all().collect()),
            ("config diff", _) => {
                let diff =
                    options.names_set().filter_map(|name| Some((name.to_owned(), options.diff(name)?)));
                return Ok(json!({ "diff": diff.collect::<Map<_, _>>() }));
            }
            ("config help", None) => {
                return Ok(
                    json!({ "options": options.names().into_iter().filter_map(help).collect::<Value>() }),
                );
            }
            (_, None) => return Err(error_reply(EINVAL, format!("name an option: {command} OPTION"))),
            (_, Some(given)) => given,
        };
        let name = normal_name(&given);
        let found = match command {
            "config get" => options.show(&name).map(|value| json!({ &given: value })),
            "config diff get" => options.diff(&name).map(|diff| json!({ "diff": { &name: diff } })),
            _ => help(&name).map(|help| json!({ "option": help })),
        };
        found.ok_or_else(|| match command {
            "config help" => error_reply(ENOENT, format!("Setting not found: '{name}'")),
            _ => error_reply(ENOENT, format!("error getting '{given}': {}", errno_text(ENOENT))),
        })
    }

    /// Runs the commands that change options. Returns the output, and a text for stderr.
    pub(crate) fn change(
        &mut self,
        command: &str,
        arguments: &BTreeMap<String, Value>,
    ) -> Result<(Value, String), CommandReply> {
        if command == "injectargs" {
            return Ok((json!({}), self.inject(&text(arguments, "injected_args").unwrap_or_default())?));
        }
        let given = text(arguments, "var")
            .ok_or_else(|| error_reply(EINVAL, format!("name an option: {command} OPTION ...")))?;
        let name = normal_name(&given);
        if command == "config unset" {
            let failed = |rejected: Rejected| {
                Rejected { code: EINVAL, ..rejected }.reply(&format!("error unsetting '{given}'"))
            };
            return Ok((json!({}), self.unset(&name).map_err(failed)?));
        }
        let value = text(arguments, "val")
            .ok_or_else(|| error_reply(EINVAL, "give a value: config set OPTION VALUE".into()))?;
        let failed = |rejected: Rejected| rejected.reply(&format!("error setting '{given}' to '{value}'"));
        Ok((json!({ "success": self.set(&name, &value, Source::Override).map_err(failed)? }), String::new()))
    }

    /// Runs `injectargs`. As in Ceph, known options are set even if other arguments cannot be parsed.
    fn inject(&mut self, arguments: &str) -> Result<String, CommandReply> {
        let mut words: VecDeque<_> = arguments.split_whitespace().map(str::to_owned).collect();
        let (mut changed, mut unknown) = (String::new(), Vec::new());
        while let Some(word) = words.pop_front() {
            let flag = word.strip_prefix("--").map(|long| Flag::read(long, &mut words));
            let flag = flag.transpose().map_err(|why| error_reply(EINVAL, why))?;
            let Some(Flag { name, value, is_default }) =
                flag.filter(|flag| mon_options::support(&flag.name) != Support::Unknown)
            else {
                unknown.push(word);
                continue;
            };
            let source = if is_default { Source::DefaultFlag } else { Source::Override };
            changed += &self.set(&name, &value, source).map_err(|Rejected { code, why }| {
                error_reply(
                    code,
                    format!("Parse error setting {name} to '{value}' using injectargs ({why}).\n{changed}"),
                )
            })?;
        }
        match unknown.is_empty() {
            true => Ok(changed),
            false => Err(error_reply(
                EINVAL,
                format!(" failed to parse arguments: {}\n{changed}", unknown.join(",")),
            )),
        }
    }

    /// Sets an option, and returns the text for the reply.
    fn set(&mut self, name: &str, value: &str, source: Source) -> Result<String, Rejected> {
        let (support, before) = (mon_options::support(name), &self.settings.options);
        if support == Support::Unknown {
            return Err(Rejected { code: ENOENT, why: String::new() });
        }
        before.normalize(name, value).map_err(|bad| Rejected {
            code: if bad.out_of_range { ERANGE } else { EINVAL },
            why: bad.message,
        })?;
        let mut options = before.clone();
        options.set(name, value, source);
        if matches!(support, Support::Honored(row) if row.update != Update::Runtime) {
            // As in Ceph, the value in effect is accepted.
            return match options.has_same_value(before, name) {
                true => Ok(String::new()),
                false => Err(Rejected {
                    code: EPERM,
                    why: format!("Configuration option '{name}' may not be modified at runtime"),
                }),
            };
        }
        self.commit(&options)?;
        let shown = self.settings.options.show(name).unwrap_or_default();
        let notice = match support {
            Support::Honored(_) => {
                tracing::info!("option {name} set to '{shown}' at run time");
                return Ok(format!("{name} = '{shown}' "));
            }
            Support::NoEffect(reason) => no_effect_notice(name, reason),
            Support::OtherDaemon | Support::Unknown => {
                no_effect_notice(name, "only other daemons or clients read it")
            }
        };
        // Do not log the value, which may be another daemon's secret.
        tracing::warn!("{notice}");
        Ok(format!("{name} = '{shown}' ({notice}) "))
    }

    fn unset(&mut self, name: &str) -> Result<String, Rejected> {
        let mut options = self.settings.options.clone();
        options.unset(name, &Source::Override);
        let shown = options.show(name).ok_or(Rejected { code: ENOENT, why: String::new() })?;
        let is_same = options.has_same_value(&self.settings.options, name);
        self.commit(&options)?;
        tracing::info!("option {name} unset at run time");
        Ok(if is_same { String::new() } else { format!("{name} = '{shown}' ") })
    }

    /// Applies options, or changes nothing if one is invalid.
    fn commit(&mut self, options: &Options) -> Result<(), Rejected> {
        let settings =
            self.settings.reload(options).map_err(|invalid| Rejected { code: EINVAL, why: invalid.why })?;
        self.logs.change(&settings.log).map_err(|why| Rejected { code: EINVAL, why })?;
        (self.apply)(&settings);
        self.settings = settings;
        Ok(())
    }
}

impl Rejected {
    /// Builds a reply with Ceph's message, followed by the reason.
    fn reply(self, action: &str) -> CommandReply {
        let why = if self.why.is_empty() { String::new() } else { format!(": {}", self.why) };
        error_reply(self.code, format!("{action}: {}{why}", errno_text(self.code)))
    }
}

fn errno_text(code: i32) -> &'static str {
    match code {
        EPERM => "(1) Operation not permitted",
        ENOENT => "(2) No such file or directory",
        ERANGE => "(34) Numerical result out of range",
        _ => "(22) Invalid argument",
    }
}

/// Returns an argument that is given as one string or as a list of words.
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

#[cfg(test)]
mod tests;
