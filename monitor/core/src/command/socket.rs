//! Admin socket commands. `ceph tell mon.X` runs the same commands (since Ceph 15).

use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::table::Form;

#[derive(Debug)]
pub struct SocketCommand {
    pub words: &'static str,
    params: &'static [Param],
    pub help: &'static str,
    pub handled_by: HandledBy,
    /// Whether the command changes the monitor's behavior. Such commands are written to the audit log.
    pub is_mutating: bool,
}

/// The subject of a command, which selects the component that handles it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HandledBy {
    /// Monitor state: handled by the core.
    Monitor,
    /// The process's options, logs and counters: handled by the daemon.
    Process,
    /// A feature that only ceph-mon has. The help text explains why, and is also the error message.
    Unsupported,
}

/// An argument: name, Ceph's type, and how often it may occur.
#[derive(Debug, Clone, Copy)]
struct Param(&'static str, &'static str, Arity);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Arity {
    Once,
    Optional,
    Many,
}

use Arity::{Many, Once, Optional};

const fn monitor(words: &'static str, help: &'static str) -> SocketCommand {
    SocketCommand { words, params: &[], help, handled_by: HandledBy::Monitor, is_mutating: false }
}

const fn process(words: &'static str, help: &'static str) -> SocketCommand {
    SocketCommand { words, params: &[], help, handled_by: HandledBy::Process, is_mutating: false }
}

const fn unsupported(words: &'static str, why: &'static str) -> SocketCommand {
    SocketCommand { words, params: &[], help: why, handled_by: HandledBy::Unsupported, is_mutating: false }
}

impl SocketCommand {
    const fn with(mut self, params: &'static [Param]) -> Self {
        self.params = params;
        self
    }

    const fn mutating(mut self) -> Self {
        self.is_mutating = true;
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
    monitor("add_bootstrap_peer_hint", "add a peer address to probe during bootstrap")
        .with(&[Param("addr", "CephIPAddr", Once)])
        .mutating(),
    monitor("add_bootstrap_peer_hintv", "add a peer address vector to probe during bootstrap")
        .with(&[Param("addrv", "CephString", Once)])
        .mutating(),
    process("compact", "compact the store and wait for completion"),
    process("config diff", "show the options that differ from their defaults"),
    process("config diff get", "show how an option differs from its default").with(&[Param(
        "var",
        "CephString",
        Once,
    )]),
    process("config get", "show an option").with(&[Param("var", "CephString", Once)]),
    process("config help", "describe one option, or all options").with(&[Param(
        "var",
        "CephString",
        Optional,
    )]),
    process("config set", "override an option until the daemon exits")
        .with(&[Param("var", "CephString", Once), Param("val", "CephString", Many)])
        .mutating(),
    process("config show", "show all options"),
    process("config unset", "remove the runtime override of an option")
        .with(&[Param("var", "CephString", Once)])
        .mutating(),
    monitor("connection scores dump", "show the connectivity scores of the monitors"),
    monitor("connection scores reset", "reset the connectivity scores of the monitors").mutating(),
    process("counter dump", "show counters with their labels"),
    process("counter schema", "show the schema of the labeled counters"),
    monitor("dump_historic_ops", "show recently completed operations"),
    monitor("dump_historic_ops_by_duration", "show completed operations, sorted by duration"),
    monitor("dump_historic_slow_ops", "show recently completed slow operations"),
    process("dump_mempools", "show memory pools; this monitor has none"),
    monitor("dump_ops_in_flight", "show operations in flight"),
    monitor("get_command_descriptions", "show command signatures as JSON"),
    monitor("git_version", "show the git commit of this build"),
    // The reply of a ceph-mon that is built without tcmalloc.
    unsupported("heap", "could not issue heap profiler command -- not using tcmalloc!")
        .with(&[Param("heapcmd", "CephString", Once), Param("value", "CephString", Optional)]),
    monitor("help", "show all commands"),
    process("injectargs", "override options until the daemon exits")
        .with(&[Param("injected_args", "CephString", Many)])
        .mutating(),
    process("log dump", "flush the log; there is no in-memory log to dump"),
    process("log flush", "flush the log"),
    process("log reopen", "reopen the log file"),
    unsupported("messenger dump", "not supported: see 'sessions' and 'perf dump messenger'").with(&[Param(
        "msgr",
        "CephString",
        Optional,
    )]),
    monitor("mon_status", "show the status of this monitor"),
    monitor("ops", "show operations in flight"),
    process("perf dump", "show perf counters").with(&LOGGER),
    process("perf histogram dump", "show histogram counters; a monitor has none").with(&LOGGER),
    process("perf histogram schema", "show the histogram counter schema"),
    process("perf reset", "reset one logger's counters, or all").with(&[Param("var", "CephString", Once)]),
    process("perf schema", "show the perf counter schema").with(&LOGGER),
    process("perfcounters_dump", "the old name of 'perf dump'"),
    process("perfcounters_schema", "the old name of 'perf schema'"),
    monitor("quorum enter", "rejoin the quorum").mutating(),
    monitor("quorum exit", "leave the quorum and stay out of it")
        .with(&[Param("yes_i_really_mean_it", "CephBool", Optional)])
        .mutating(),
    monitor("quorum_status", "show the quorum"),
    unsupported("raise", "not supported: send the signal with kill(1)").with(&[Param(
        "signal",
        "CephString",
        Optional,
    )]),
    monitor("sessions", "show client sessions"),
    unsupported("smart", "not supported: this monitor reports no devices; run smartctl on its host")
        .with(&[Param("devid", "CephString", Optional)]),
    monitor("sync_force", "force a full sync from another monitor at the next start")
        .with(&[Param("yes_i_really_mean_it", "CephBool", Optional)])
        .mutating(),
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

/// Returns the names of the commands that the daemon handles.
pub fn process_commands() -> impl Iterator<Item = &'static str> {
    COMMANDS.iter().filter(|command| command.handled_by == HandledBy::Process).map(|command| command.words)
}

/// Returns the help text of each command.
#[must_use]
pub fn help() -> Value {
    let lines = COMMANDS.iter().map(|command| (command.words.to_owned(), command.help.into()));
    Value::Object(lines.collect::<Map<_, _>>())
}

/// Returns the signatures, numbered as in Ceph daemons. Booleans are strings in Ceph 16, and JSON booleans since
/// 17.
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
        assert_eq!(help()["mon_status"], "show the status of this monitor");
    }
}
