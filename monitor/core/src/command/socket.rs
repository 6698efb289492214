//! Commands for one monitor: those of the admin socket, which `ceph tell mon.X` runs as well (in Ceph from 15 on).

use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::table::Form;

#[derive(Debug)]
pub struct SocketCommand {
    pub words: &'static str,
    params: &'static [Param],
    pub help: &'static str,
    pub about: About,
    /// Whether it changes what the monitor does. Then the audit log has a line.
    pub changes: bool,
}

/// What a command is about, which decides who answers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum About {
    /// The monitor: the core answers it.
    Monitor,
    /// The process with its options, logs and counters: the daemon answers it.
    Process,
    /// Something that only ceph-mon has. The help text says why, and is the error.
    Unsupported,
}

/// An argument: name, Ceph's type, and how often it may occur.
#[derive(Debug, Clone, Copy)]
struct Param(&'static str, &'static str, Times);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Times {
    Once,
    Optional,
    Many,
}

use Times::{Many, Once, Optional};

const fn monitor(words: &'static str, help: &'static str) -> SocketCommand {
    SocketCommand { words, params: &[], help, about: About::Monitor, changes: false }
}

const fn process(words: &'static str, help: &'static str) -> SocketCommand {
    SocketCommand { words, params: &[], help, about: About::Process, changes: false }
}

const fn unsupported(words: &'static str, why: &'static str) -> SocketCommand {
    SocketCommand { words, params: &[], help: why, about: About::Unsupported, changes: false }
}

impl SocketCommand {
    const fn with(mut self, params: &'static [Param]) -> Self {
        self.params = params;
        self
    }

    const fn changing(mut self) -> Self {
        self.changes = true;
        self
    }

    fn signature(&self, form: Form) -> Value {
        let optional = match form {
            Form::Choices | Form::Text => json!("false"),
            Form::Bool => json!(false),
        };
        let words = self.words.split(' ').map(Value::from);
        let params = self.params.iter().map(|Param(name, kind, times)| match times {
            Once => json!({"name": name, "type": kind}),
            Optional => json!({"name": name, "type": kind, "req": optional}),
            Many => json!({"name": name, "type": kind, "n": "N"}),
        });
        words.chain(params).collect()
    }
}

const LOGGER: [Param; 2] =
    [Param("logger", "CephString", Optional), Param("counter", "CephString", Optional)];

/// Sorted by name.
const COMMANDS: &[SocketCommand] = &[
    monitor("add_bootstrap_peer_hint", "probe this address too")
        .with(&[Param("addr", "CephIPAddr", Once)])
        .changing(),
    monitor("add_bootstrap_peer_hintv", "probe these addresses too")
        .with(&[Param("addrv", "CephString", Once)])
        .changing(),
    process("compact", "compact the store; answers when that is done"),
    process("config diff", "show the options that differ from their defaults"),
    process("config diff get", "show how an option differs from its default").with(&[Param(
        "var",
        "CephString",
        Once,
    )]),
    process("config get", "show an option").with(&[Param("var", "CephString", Once)]),
    process("config help", "explain an option, or all").with(&[Param("var", "CephString", Optional)]),
    process("config set", "give an option another value until the process ends")
        .with(&[Param("var", "CephString", Once), Param("val", "CephString", Many)])
        .changing(),
    process("config show", "show all options"),
    process("config unset", "give an option its earlier value back")
        .with(&[Param("var", "CephString", Once)])
        .changing(),
    monitor("connection scores dump", "show how well the others were reached"),
    monitor("connection scores reset", "forget how well the others were reached").changing(),
    process("counter dump", "show counters with their labels"),
    process("counter schema", "explain the counters with labels"),
    monitor("dump_historic_ops", "show requests that ended lately"),
    monitor("dump_historic_ops_by_duration", "show requests that took longest"),
    monitor("dump_historic_slow_ops", "show slow requests that ended lately"),
    process("dump_mempools", "show memory pools; this monitor has none"),
    monitor("dump_ops_in_flight", "show requests that wait"),
    monitor("get_command_descriptions", "show signatures, for programs"),
    monitor("git_version", "show the commit that this is built from"),
    // The reply of a ceph-mon that is built without tcmalloc.
    unsupported("heap", "could not issue heap profiler command -- not using tcmalloc!")
        .with(&[Param("heapcmd", "CephString", Once), Param("value", "CephString", Optional)]),
    monitor("help", "show all commands"),
    process("injectargs", "give options other values until the process ends")
        .with(&[Param("injected_args", "CephString", Many)])
        .changing(),
    process("log dump", "write out what is logged; no further entries are kept in memory"),
    process("log flush", "write out what is logged"),
    process("log reopen", "open the log file anew"),
    unsupported("messenger dump", "not supported: see 'sessions' and 'perf dump messenger'").with(&[Param(
        "msgr",
        "CephString",
        Optional,
    )]),
    monitor("mon_status", "show what this monitor is doing"),
    monitor("ops", "show requests that wait"),
    process("perf dump", "show counters").with(&LOGGER),
    process("perf histogram dump", "show histogram counters; a monitor has none").with(&LOGGER),
    process("perf histogram schema", "explain the histogram counters"),
    process("perf reset", "zero the counters of a logger, or all").with(&[Param("var", "CephString", Once)]),
    process("perf schema", "explain the counters").with(&LOGGER),
    monitor("quorum enter", "take part in the quorum again").changing(),
    monitor("quorum exit", "stay out of the quorum")
        .with(&[Param("yes_i_really_mean_it", "CephBool", Optional)])
        .changing(),
    monitor("quorum_status", "show the quorum"),
    unsupported("raise", "not supported: send the signal with kill(1)").with(&[Param(
        "signal",
        "CephString",
        Optional,
    )]),
    monitor("sessions", "show client sessions"),
    unsupported("smart", "not supported: this monitor reports no devices; run smartctl on its host")
        .with(&[Param("devid", "CephString", Optional)]),
    monitor("sync_force", "take over the whole store from another monitor at the next start")
        .with(&[Param("yes_i_really_mean_it", "CephBool", Optional)])
        .changing(),
    monitor("version", "show the version"),
];

#[must_use]
pub fn all() -> &'static [SocketCommand] {
    COMMANDS
}

#[must_use]
pub fn find(words: &str) -> Option<&'static SocketCommand> {
    COMMANDS.iter().find(|command| command.words == words)
}

/// Names of the commands that the daemon answers.
pub fn about_process() -> impl Iterator<Item = &'static str> {
    COMMANDS.iter().filter(|command| command.about == About::Process).map(|command| command.words)
}

/// Descriptions of the commands.
#[must_use]
pub fn help() -> Value {
    let lines = COMMANDS.iter().map(|command| (command.words.to_owned(), command.help.into()));
    Value::Object(lines.collect::<Map<_, _>>())
}

/// The signatures, numbered as in stock daemons. Yes and no are text in 16, and booleans from 17 on.
#[must_use]
pub fn descriptions(release: Release) -> Value {
    let form = if release < Release::Quincy { Form::Text } else { Form::Bool };
    let all = COMMANDS.iter().enumerate().map(|(number, command)| {
        let description = json!({ "sig": command.signature(form), "help": command.help });
        (format!("cmd{number:03}"), description)
    });
    Value::Object(all.collect::<Map<_, _>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_in_order_and_described() {
        assert!(COMMANDS.is_sorted_by_key(|command| command.words));
        let all = descriptions(Release::Tentacle);
        assert_eq!(all["cmd000"]["sig"][0], "add_bootstrap_peer_hint");
        assert_eq!(all["cmd003"]["sig"], json!(["config", "diff"]));
        let sync = all.as_object().unwrap().values().find(|one| one["sig"][0] == "sync_force").unwrap();
        assert_eq!(sync["sig"][1], json!({"name": "yes_i_really_mean_it", "type": "CephBool", "req": false}));
        let all = descriptions(Release::Pacific);
        let sync = all.as_object().unwrap().values().find(|one| one["sig"][0] == "sync_force").unwrap();
        assert_eq!(sync["sig"][1]["req"], "false");
        assert_eq!(help()["mon_status"], "show what this monitor is doing");
    }
}
