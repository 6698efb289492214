//! Commands about the process rather than the monitor: options, logs, counters. The core has checked the requester's
//! caps.

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_core::command::xml;
use mon_core::effect::CommandReply;
use mon_core::status::Status;
use serde_json::{Value, json};

use crate::admin::option_commands::OptionCommands;
use crate::net::Counts;
use crate::startup::logging::Logs;

pub struct Process {
    options: OptionCommands,
    logs: Logs,
}

/// State that counters are read from.
pub struct Readings {
    pub status: Arc<Status>,
    pub connections: Counts,
}

/// The event loop answers this one, as it has the store.
pub(crate) const COMPACT: &str = "compact";

const EINVAL: i32 = -22;

impl Process {
    /// With these options in effect.
    pub fn new(options: OptionCommands, logs: Logs) -> Self {
        Self { options, logs }
    }

    /// Applies the options that the configuration database has for this monitor.
    pub fn apply_database(&mut self, options: BTreeMap<String, String>) {
        self.options.apply_database(options);
    }

    /// Answers a command of the kind `About::Process`.
    pub fn answer(
        &mut self,
        command: &str,
        arguments: &BTreeMap<String, Value>,
        readings: &Readings,
    ) -> CommandReply {
        let mut message = String::new();
        let found = match command {
            "config set" | "config unset" | "injectargs" => {
                self.options.change(command, arguments).map(|(value, told)| {
                    message = told;
                    value
                })
            }
            "config show" | "config diff" | "config get" | "config diff get" | "config help" => {
                self.options.show(command, arguments)
            }
            "log flush" => Ok(json!({})),
            "log reopen" => {
                self.logs.reopen();
                Ok(json!({}))
            }
            "perf dump" => Ok(select(readings, arguments, |counter| json!(counter.value))),
            "perf schema" => Ok(select(readings, arguments, Counter::schema)),
            "counter dump" => Ok(labelled(readings, |counter| json!(counter.value))),
            "counter schema" => Ok(labelled(readings, Counter::schema)),
            other => Err(refused(EINVAL, format!("unknown command '{other}': see 'help'"))),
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

/// A failure with its reason.
pub(crate) fn refused(code: i32, message: String) -> CommandReply {
    CommandReply { code, message, ..CommandReply::default() }
}

/// A counter, with Ceph's name if it has one.
struct Counter {
    logger: &'static str,
    name: &'static str,
    is_gauge: bool,
    help: &'static str,
    value: u64,
}

impl Counter {
    fn schema(&self) -> Value {
        // Ceph's bits: 2 for an integer, 8 for a counter that only grows.
        let (kind, word) = if self.is_gauge { (2, "gauge") } else { (10, "counter") };
        json!({
            "type": kind,
            "metric_type": word,
            "value_type": "integer",
            "description": self.help,
            "nick": "",
            "priority": 5,
            "units": "none",
        })
    }
}

fn counters(readings: &Readings) -> Vec<Counter> {
    let Readings { status, connections } = readings;
    let gauge = |logger, name, help, value| Counter { logger, name, is_gauge: true, help, value };
    let count = |name, ours: &str, help| {
        let value = status.counters.get(ours).copied().unwrap_or(0);
        Counter { logger: "mon", name, is_gauge: false, help, value }
    };
    let size = |size: usize| u64::try_from(size).unwrap_or(u64::MAX);
    let voters = status.members.iter().filter(|member| member.rank.is_some()).count();
    vec![
        gauge("cluster", "num_mon", "monitors in the monmap", size(voters)),
        gauge("cluster", "num_mon_quorum", "monitors in quorum", size(status.quorum.len())),
        gauge("messenger", "connections_clients", "authenticated clients", size(connections.clients)),
        gauge("messenger", "connections_peers", "other monitors", size(connections.peers)),
        gauge(
            "messenger",
            "connections_unauthenticated",
            "not authenticated yet",
            size(connections.handshakes),
        ),
        gauge("mon", "num_sessions", "open client sessions", status.sessions),
        count("num_elections", "election_call", "elections that we took part in"),
        count("election_call", "election_call", "elections that we took part in"),
        count("election_win", "election_win", "elections that we won"),
        count("election_lose", "election_lose", "elections that another won"),
        gauge("paxos", "first_committed", "the oldest value kept", status.paxos.first_committed.0),
        Counter {
            logger: "paxos",
            name: "commit",
            is_gauge: false,
            help: "values committed in the cluster's life",
            value: status.paxos.last_committed.0,
        },
        gauge("store", "bytes", "what the store takes", status.disk.bytes_store),
        gauge("store", "disk_bytes_available", "what is free under the store", status.disk.bytes_available),
        gauge("store", "disk_bytes_total", "the file system under the store", status.disk.bytes_total),
    ]
}

/// Counters by logger and name. Arguments may select one logger or one counter.
fn select(
    readings: &Readings,
    arguments: &BTreeMap<String, Value>,
    show: impl Fn(&Counter) -> Value,
) -> Value {
    let is = |argument: &str, name: &str| {
        arguments.get(argument).and_then(Value::as_str).is_none_or(|wanted| wanted == name)
    };
    let mut out: BTreeMap<&str, BTreeMap<&str, Value>> = BTreeMap::new();
    for counter in counters(readings) {
        if is("logger", counter.logger) && is("counter", counter.name) {
            out.entry(counter.logger).or_default().insert(counter.name, show(&counter));
        }
    }
    json!(out)
}

/// The form for counters with labels. There are none here.
fn labelled(readings: &Readings, show: impl Fn(&Counter) -> Value) -> Value {
    let Value::Object(all) = select(readings, &BTreeMap::new(), show) else { return json!({}) };
    let wrapped =
        all.into_iter().map(|(logger, counters)| (logger, json!([{ "labels": {}, "counters": counters }])));
    Value::Object(wrapped.collect())
}

#[cfg(test)]
mod tests {
    use mon_core::command::socket;

    use super::*;
    use crate::config::options::{Options, Who};

    fn process() -> Process {
        let options = Options::new(Who { id: "a".into(), cluster: "ceph".into() });
        Process::new(OptionCommands::new(options, true, Logs::default(), Box::new(|_| {})), Logs::default())
    }

    fn readings() -> Readings {
        let mut status = Status { sessions: 3, ..Status::default() };
        status.counters.insert("election_win", 2);
        Readings { status: Arc::new(status), connections: Counts { handshakes: 1, clients: 2, peers: 4 } }
    }

    fn ask(command: &str, arguments: &[(&str, &str)]) -> Result<Value, i32> {
        let arguments = arguments.iter().map(|(name, value)| ((*name).to_owned(), json!(value))).collect();
        let reply = process().answer(command, &arguments, &readings());
        if reply.code < 0 {
            return Err(reply.code);
        }
        Ok(serde_json::from_slice(&reply.output).unwrap())
    }

    #[test]
    fn every_command_that_the_core_passes_on_has_an_answer() {
        for words in socket::about_process().filter(|words| *words != COMPACT) {
            let reply = process().answer(words, &BTreeMap::new(), &readings());
            assert!(!reply.message.starts_with("unknown command"), "{words}: {}", reply.message);
        }
    }

    #[test]
    fn counters_have_cephs_shape() {
        let dump = ask("perf dump", &[]).unwrap();
        assert_eq!((&dump["mon"]["num_sessions"], &dump["mon"]["election_win"]), (&json!(3), &json!(2)));
        let schema = ask("perf schema", &[]).unwrap();
        let names = |value: &Value| -> Vec<(String, Vec<String>)> {
            let names = |object: &Value| object.as_object().unwrap().keys().cloned().collect();
            value.as_object().unwrap().iter().map(|(logger, all)| (logger.clone(), names(all))).collect()
        };
        assert_eq!(names(&dump), names(&schema));
        assert_eq!(schema["mon"]["election_win"]["metric_type"], "counter");
        assert_eq!(
            ask("perf dump", &[("logger", "store"), ("counter", "bytes")]),
            Ok(json!({"store": {"bytes": 0}}))
        );
        assert_eq!(ask("counter dump", &[]).unwrap()["messenger"][0]["counters"]["connections_peers"], 4);
    }
}
