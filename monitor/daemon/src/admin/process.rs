//! Commands about the process rather than the monitor: options, logs, counters. The core has checked the requester's
//! caps.

use std::collections::BTreeMap;

use mon_core::command::xml;
use mon_core::effect::CommandReply;
use mon_types::message::mgr_client::DaemonConfig;
use mon_types::message::{MMgrOpen, MMgrReport};
use serde_json::{Value, json};

use crate::admin::counters::{self, Counter, Counters, Readings};
use crate::admin::mgr_report::MgrReporter;
use crate::admin::option_commands::OptionCommands;
use crate::logging::Logs;

pub struct Process {
    options: OptionCommands,
    logs: Logs,
    counters: Counters,
    reporter: MgrReporter,
}

/// The event loop handles this command, because it owns the store.
pub(crate) const COMPACT: &str = "compact";

const EINVAL: i32 = -22;

impl Process {
    /// Creates the handler with the options in effect.
    pub fn new(options: OptionCommands, logs: Logs) -> Self {
        Self { options, logs, counters: Counters::default(), reporter: MgrReporter::default() }
    }

    /// Applies the options that the configuration database has for this monitor.
    pub fn apply_database(&mut self, stored: mon_options::Stored) {
        self.options.apply_database(stored);
    }

    pub(crate) fn logs(&self) -> &Logs {
        &self.logs
    }

    /// Builds the first message to a mgr.
    pub fn mgr_open(&mut self, name: String) -> MMgrOpen {
        self.reporter.open(name, self.daemon_config(), &self.options.options().defaults())
    }

    pub fn mgr_report(&mut self, name: String, priority_min: u32, readings: &Readings) -> MMgrReport {
        self.reporter.report(name, self.daemon_config(), &self.counters.read(readings), priority_min)
    }

    fn daemon_config(&self) -> DaemonConfig {
        let options = self.options.options();
        // ceph-mon leaves these two out as well.
        let set = options.levels().into_iter().filter(|(name, _)| !matches!(name.as_str(), "fsid" | "host"));
        DaemonConfig { values: set.collect(), ignored: options.ignored_database() }
    }

    /// Handles a command of the kind `HandledBy::Process`.
    pub fn handle_command(
        &mut self,
        command: &str,
        arguments: &BTreeMap<String, Value>,
        readings: &Readings,
    ) -> CommandReply {
        let all = self.counters.read(readings);
        let mut message = String::new();
        let found = match command {
            "config set" | "config unset" | "injectargs" => {
                self.options.change(command, arguments).map(|(value, notice)| {
                    message = notice;
                    value
                })
            }
            "config show" | "config diff" | "config get" | "config diff get" | "config help" => {
                self.options.show(command, arguments)
            }
            "log flush" | "log dump" => Ok(json!({})),
            "log reopen" => {
                self.logs.reopen();
                Ok(json!({}))
            }
            "perf dump" | "perfcounters_dump" => Ok(counters::select(&all, arguments, Counter::dump)),
            "perf schema" | "perfcounters_schema" => Ok(counters::select(&all, arguments, Counter::schema)),
            "counter dump" => Ok(counters::labelled(&all, Counter::dump)),
            "counter schema" => Ok(counters::labelled(&all, Counter::schema)),
            "perf histogram dump" | "perf histogram schema" => Ok(counters::histograms(&all, arguments)),
            "perf reset" => match arguments.get("var").and_then(Value::as_str) {
                Some(var) if self.counters.reset(readings, var) => {
                    Ok(json!({ "success": format!("perf reset {var}") }))
                }
                // ceph-mon reports this with result 0, too.
                Some(var) => Ok(json!({ "error": format!("Not find: {var}") })),
                None => Err(error_reply(EINVAL, "name a logger, or all: perf reset LOGGER".into())),
            },
            "dump_mempools" => Ok(json!({"mempool": {"by_pool": {}, "total": {"items": 0, "bytes": 0}}})),
            other => Err(error_reply(EINVAL, format!("unknown command '{other}': see 'help'"))),
        };
        found.map_or_else(
            |refusal| refusal,
            |value| {
                // A JSON value always serialises: its keys are text.
                let text = serde_json::to_string_pretty(&value).unwrap_or_default() + "\n";
                let reply = CommandReply { output: text.into(), message, ..CommandReply::default() };
                xml::socket_reply(command, arguments.get("format"), reply)
            },
        )
    }
}

/// Builds an error reply.
pub(crate) fn error_reply(code: i32, message: String) -> CommandReply {
    CommandReply { code, message, ..CommandReply::default() }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use mon_core::command::socket;
    use mon_core::status::Status;

    use super::*;
    use crate::net::Counts;
    use mon_options::{MonName, Options};

    fn process() -> Process {
        let options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        Process::new(
            OptionCommands::new(
                crate::config::Settings::from_options(&options, true).unwrap(),
                Logs::default(),
                Box::new(|_| {}),
            ),
            Logs::default(),
        )
    }

    fn readings() -> Readings {
        let mut status = Status { sessions: 3, ..Status::default() };
        status.counters.insert("election_win", 2);
        let connections = Counts { handshakes: 1, clients: 2, peers: 4 };
        Readings { status: Arc::new(status), connections, ..Readings::default() }
    }

    fn run_command(command: &str, arguments: &[(&str, &str)]) -> Result<Value, i32> {
        let arguments = arguments.iter().map(|(name, value)| ((*name).to_owned(), json!(value))).collect();
        let reply = process().handle_command(command, &arguments, &readings());
        if reply.code < 0 {
            return Err(reply.code);
        }
        Ok(serde_json::from_slice(&reply.output).unwrap())
    }

    #[test]
    fn every_command_that_the_core_passes_on_has_an_answer() {
        for words in socket::process_commands().filter(|words| *words != COMPACT) {
            let reply = process().handle_command(words, &BTreeMap::new(), &readings());
            assert!(!reply.message.starts_with("unknown command"), "{words}: {}", reply.message);
        }
    }

    /// The replies are those of ceph-mon 16, 18 and 20.
    #[test]
    fn perf_reset_zeroes_counters_but_not_gauges() {
        let mut process = process();
        let mut ask = |command, var| {
            let reply = process.handle_command(command, &[("var".into(), json!(var))].into(), &readings());
            serde_json::from_slice::<Value>(&reply.output).unwrap()
        };
        assert_eq!(ask("perf reset", "x"), json!({"error": "Not find: x"}));
        assert_eq!(ask("perf reset", "mon"), json!({"success": "perf reset mon"}));
        let dump = ask("perf dump", "");
        assert_eq!(
            [&dump["mon"]["election_win"], &dump["mon"]["num_sessions"], &dump["paxos"]["start_leader"]],
            [0, 3, 2]
        );
        assert_eq!(ask("perf histogram dump", "")["paxos"], json!({}));
    }

    /// Telegraf reads a monitor's counters with `perfcounters_dump`.
    #[test]
    fn perf_commands_have_their_old_names() {
        for (old, new) in [("perfcounters_dump", "perf dump"), ("perfcounters_schema", "perf schema")] {
            assert!(socket::process_commands().any(|words| words == old), "{old}");
            assert_eq!(run_command(old, &[]), run_command(new, &[]), "{old}");
        }
    }

    #[test]
    fn counters_have_cephs_shape() {
        let dump = run_command("perf dump", &[]).unwrap();
        assert_eq!((&dump["mon"]["num_sessions"], &dump["mon"]["election_win"]), (&json!(3), &json!(2)));
        let schema = run_command("perf schema", &[]).unwrap();
        let names = |value: &Value| -> Vec<(String, Vec<String>)> {
            let names = |object: &Value| object.as_object().unwrap().keys().cloned().collect();
            value.as_object().unwrap().iter().map(|(logger, all)| (logger.clone(), names(all))).collect()
        };
        assert_eq!(names(&dump), names(&schema));
        assert_eq!(schema["mon"]["election_win"]["metric_type"], "counter");
        assert_eq!(
            run_command("perf dump", &[("logger", "store"), ("counter", "bytes")]),
            Ok(json!({"store": {"bytes": 0}}))
        );
        assert_eq!(
            run_command("counter dump", &[]).unwrap()["messenger"][0]["counters"]["connections_peers"],
            4
        );
    }
}
