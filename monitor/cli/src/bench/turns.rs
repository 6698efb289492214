//! `mon bench turns`: the longest turn of the event loop, in CPU time, for bursts of each message type.
//!
//! The cases run in order on one cluster, so each also has the state and the subscribers of the earlier ones.

mod clients;
mod cluster;
mod daemons;

use std::ops::Range;

use anyhow::{Context, Result};
use mon_types::message::Message;
use serde_json::{Value, json};

use self::cluster::Cluster;
use super::args::TurnsArgs;
use super::osds::print_columns;
use super::report::ms;

/// The number of OSDs at which all sizes are reached.
const FULL_OSDS: u32 = 10_000;

struct Bench {
    cluster: Cluster,
    /// The sessions below this number are OSDs, and as many above it are clients.
    osds: u32,
    figures: Vec<(String, f64)>,
}

pub(super) fn run(args: &TurnsArgs) -> Result<()> {
    let mut bench = Bench { cluster: Cluster::start()?, osds: args.osds, figures: Vec::new() };
    for id in 0..args.osds {
        bench.cluster.open(id, &format!("osd.{id}"))?;
        bench.cluster.open(args.osds + id, &format!("client.{id}"))?;
    }
    let parts = [
        daemons::osds,
        daemons::managers,
        daemons::file_systems,
        daemons::gateways,
        clients::log,
        clients::stores,
    ];
    let result = parts
        .into_iter()
        .chain([clients::queries, daemons::failures, replication])
        .try_for_each(|part| part(&mut bench));
    let document = json!({"operation": "turns", "osds": args.osds});
    print_columns(
        args.output,
        &format!("{} OSDs", args.osds),
        document,
        vec![("longest turn, ms", bench.figures)],
    );
    result
}

fn replication(bench: &mut Bench) -> Result<()> {
    bench.commands("scrub", 1, |_| json!({"prefix": "mon scrub"}))?;
    bench.cluster.connect(2, false);
    bench.finish("peon fails")?;
    bench.commands(
        "writes without it",
        20_000,
        |n| json!({"prefix": "config-key set", "key": format!("w{n}")}),
    )?;
    bench.cluster.connect(2, true);
    bench.finish("peon catches up")?;
    for n in 0..bench.scaled(1000) {
        bench.cluster.command(bench.osds, &json!({"prefix": "log", "logtext": [n.to_string()]}), "")?;
        bench.cluster.run(0)?;
    }
    let set = |name| json!({"prefix": "config set", "who": "mon", "name": name, "value": "1"});
    for name in [
        "mon_max_log_epochs",
        "mon_log_max",
        "mon_min_osdmap_epochs",
        "paxos_service_trim_min",
        "mon_osd_force_trim_to",
    ] {
        let mut set = set(name);
        if name == "mon_osd_force_trim_to" {
            set["value"] = (bench.cluster.osdmap().epoch.0 / 2).to_string().into();
        }
        bench.cluster.command(bench.osds, &set, "")?;
    }
    bench.finish("trim")?;
    bench.cluster.replace(2)?;
    bench.finish("full sync")
}

impl Bench {
    /// Returns a size in proportion to the number of OSDs.
    fn scaled(&self, full: u32) -> u32 {
        (u64::from(full) * u64::from(self.osds) / u64::from(FULL_OSDS)).max(1) as u32
    }

    fn clients(&self) -> Range<u32> {
        self.osds..2 * self.osds
    }

    /// Measures a burst of messages, which the sessions send in turn.
    fn messages<M: Into<Message>>(
        &mut self,
        name: &str,
        sessions: Range<u32>,
        count: u32,
        message: impl Fn(u32) -> M,
    ) -> Result<()> {
        for (number, session) in (0..self.scaled(count)).zip(sessions.cycle()) {
            self.cluster.send(session, message(number))?;
        }
        self.finish(name)
    }

    /// Measures a burst of commands from the clients.
    fn commands(&mut self, name: &str, count: u32, command: impl Fn(u32) -> Value) -> Result<()> {
        for (number, session) in (0..self.scaled(count)).zip(self.clients().cycle()) {
            self.cluster.command(session, &command(number), "")?;
        }
        self.finish(name)
    }

    /// Measures one command with input, which a peon forwards.
    fn import(&mut self, prefix: &str, input: impl Into<bytes::Bytes>) -> Result<()> {
        self.cluster.command(self.osds | 1, &json!({"prefix": prefix}), input)?;
        self.finish(prefix)
    }

    /// Runs the cluster beyond its next tick, and records the longest turn since the last case.
    fn finish(&mut self, name: &str) -> Result<()> {
        self.cluster.run(6).context(name.to_owned())?;
        self.figures.push((name.into(), ms(self.cluster.take_longest_turn())));
        Ok(())
    }
}
