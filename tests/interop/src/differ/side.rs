//! One of the two clusters, with its client and, in live mode, its daemons.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fmt, fs, slice};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::client::{Client, Reply};
use super::pair::Setup;
use super::state::State;
use super::step::{Event, Step, USERS};
use super::{live, stores};
use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons};

/// Settings with which ceph-mon commits at once instead of once a second.
const PACING: &str = "paxos propose interval = 0.001\npaxos min wait = 0.001\n";

/// Settings for small pools that can be deleted.
const SETTINGS: &str =
    "mon allow pool delete = true\nmon allow pool size one = true\nosd pool default pg num = 4\n";

/// Settings that save CPU time without daemons. By default ceph-mon commits an audit entry for every read.
const ECONOMY: &str = "clog to monitors = false\nmon poll time = 0\ndebug mon = 0/0\n\
    debug paxos = 0/0\ndebug auth = 0/0\ndebug rocksdb = 0/0\ndebug monc = 0/0\nms async op threads = 1\n";

/// Timeout for a wait of the client without daemons, such as the one for a quorum.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// How much longer than a wait the client may take to reply, so that a wait that times out is not reported as a hang.
const REPLY_MARGIN: Duration = Duration::from_secs(60);

/// Interval at which a wait for a reply checks that the daemons still run.
const LIVENESS_INTERVAL: Duration = Duration::from_millis(200);

/// A failure of the cluster, not of the tester.
#[derive(Debug)]
pub(super) struct Failed {
    /// The monitor that the cluster runs on.
    pub(super) kind: Kind,
    pub(super) reason: String,
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Failed {}

/// The parts of the state to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    All,
    /// The OSD map, the CRUSH map and the health codes.
    Osd,
}

pub(super) struct Side {
    // Dropped in this order, because the client and the daemons use the cluster's directory.
    client: Client,
    pub(super) daemons: Daemons,
    pub(super) cluster: Cluster,
    /// The state as of the last [`Self::observe`].
    pub(super) state: State,
    /// The output of `osd stat` at that time, which has the epoch.
    osd_stat: String,
    /// The same for `mgr stat`.
    mgr_stat: String,
    reply_timeout: Duration,
    kind: Kind,
}

impl Side {
    pub(super) fn start(setup: Setup<'_>, kind: Kind) -> Result<Self> {
        let settings = format!(
            "{PACING}{SETTINGS}{}{}",
            stores::SETTINGS,
            if setup.is_live { live::settings(setup.ceph_root.release)? } else { ECONOMY.into() }
        );
        Self::start_with(setup, kind, &settings)
    }

    /// Starts a moncluster monitor that does not delay OSD map changes, so that it runs writes in the order of arrival.
    pub(super) fn start_unpaced(setup: Setup<'_>) -> Result<Self> {
        Self::start_with(setup, Kind::Moncluster, &format!("{SETTINGS}{ECONOMY}"))
    }

    fn start_with(setup: Setup<'_>, kind: Kind, settings: &str) -> Result<Self> {
        let kind_of = |name| if setup.mixed == Some(name) { Kind::CephMon } else { kind };
        let mons: Vec<_> = setup.mons().iter().map(|name| (*name, kind_of(*name))).collect();
        let plan = Plan { settings, ..plan(&mons, setup.ceph_root) };
        let cluster =
            Cluster::launch(setup.binary, setup.ceph_root, std::env::var_os("KEEP").is_some(), plan)?;
        let wait_timeout = if setup.is_live { DAEMON_TIMEOUT } else { WAIT_TIMEOUT };
        let client = Client::start(&cluster, wait_timeout)?;
        let mut side = Self {
            client,
            daemons: Daemons::default(),
            cluster,
            state: State::default(),
            osd_stat: String::new(),
            mgr_stat: String::new(),
            reply_timeout: wait_timeout + REPLY_MARGIN,
            kind,
        };
        side.wait_for_quorum()?;
        for (user, mon, osd) in USERS {
            let entity = format!("client.{user}");
            side.command(
                json!({"prefix": "auth get-or-create", "entity": entity, "caps": ["mon", mon, "osd", osd]}),
            )?;
        }
        Ok(side)
    }

    pub(super) fn run(&mut self, step: &Step) -> Result<Reply> {
        if let Step::Event { event, daemon } = step {
            return self.apply_event(*event, daemon).map(|()| Reply::default());
        }
        let reply = self.exchange(slice::from_ref(step))?.remove(0);
        // A new monmap causes an election.
        if reply.code == 0 && step.name().starts_with("mon ") {
            self.wait_for_quorum()?;
        }
        Ok(reply)
    }

    /// Waits until every monitor reports that it is in a full quorum with the same monmap. ceph-mon may run a command twice
    /// if an election interrupts it.
    fn wait_for_quorum(&mut self) -> Result<()> {
        let sockets =
            self.cluster.mons.iter().map(|mon| self.cluster.chroot_path(&format!("{}.asok", mon.name)));
        let sockets: Vec<Value> = sockets.map(|path| json!(path)).collect();
        if sockets.len() > 1 && self.exchange(&[Step::call("has_quorum", sockets)])?[0].output != "true" {
            return Err(self.failure("the monitors formed no full quorum".into()));
        }
        Ok(())
    }

    /// Runs a command that must succeed, and returns its output.
    pub(super) fn command(&mut self, command: Value) -> Result<String> {
        let step = Step::command(command);
        require_output(&step, self.run(&step)?)
    }

    /// Reads the cluster's maps into [`Self::state`].
    pub(super) fn observe(&mut self, scope: Scope) -> Result<()> {
        self.check_alive()?;
        let [osd_map, crush_map, mgr_map, others @ ..] = State::COMMANDS;
        let small = match scope {
            Scope::All => [&["osd stat", "mgr stat"][..], &others].concat(),
            Scope::Osd => vec!["osd stat", "health"],
        };
        // The three large dumps are read only if their version has changed.
        let crush_version = self.state.crush_version;
        for (prefix, output) in small.iter().zip(self.query(&small)?) {
            let (known, dump) = match *prefix {
                "osd stat" => (&mut self.osd_stat, osd_map),
                "mgr stat" => (&mut self.mgr_stat, mgr_map),
                _ => {
                    self.state.update(prefix, output)?;
                    continue;
                }
            };
            if *known != output {
                *known = output;
                self.read_dump(dump)?;
            }
        }
        if self.state.crush_version != crush_version {
            self.read_dump(crush_map)?;
        }
        Ok(())
    }

    fn read_dump(&mut self, prefix: &'static str) -> Result<()> {
        let output = self.query(&[prefix])?.remove(0);
        self.state.update(prefix, output)
    }

    /// Returns the JSON outputs of commands that must succeed. They go to the client together, which saves CPU time.
    fn query(&mut self, prefixes: &[&str]) -> Result<Vec<String>> {
        let steps: Vec<Step> = prefixes
            .iter()
            .map(|prefix| Step::command(json!({"prefix": prefix, "format": "json"})))
            .collect();
        steps.iter().zip(self.exchange(&steps)?).map(|(step, reply)| require_output(step, reply)).collect()
    }

    /// Copies the logs and the standard output of the monitors, the daemons and the client into a directory.
    pub(super) fn save_logs(&self, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder)?;
        for entry in fs::read_dir(self.cluster.path("."))? {
            let entry = entry?;
            let (path, name) = (entry.path(), entry.file_name());
            if path.extension().is_some_and(|extension| extension == "log" || extension == "out") {
                fs::copy(&path, folder.join(name))?;
            } else if path.join("log").is_file() {
                fs::copy(path.join("log"), folder.join(format!("{}.log", name.to_string_lossy())))?;
            }
        }
        Ok(())
    }

    /// Has the client run steps, and returns one reply for each.
    fn exchange(&mut self, steps: &[Step]) -> Result<Vec<Reply>> {
        self.client.send(steps)?;
        let start = Instant::now();
        while start.elapsed() < self.reply_timeout {
            let received = self.client.receive(LIVENESS_INTERVAL);
            if let Ok(Some(replies)) = received {
                return Ok(replies);
            }
            // A crashed daemon is reported first, because it can make the client exit too.
            self.check_alive()?;
            received
                .with_context(|| fs::read_to_string(self.cluster.path("client.out")).unwrap_or_default())?;
        }
        Err(self.failure(format!("no reply within {:?}", self.reply_timeout)))
    }

    fn failure(&self, reason: String) -> anyhow::Error {
        Failed { kind: self.kind, reason }.into()
    }

    fn check_alive(&mut self) -> Result<()> {
        for name in self.cluster.mons.iter().map(|mon| mon.name.clone()).collect::<Vec<_>>() {
            if self.cluster.is_running(&name)? {
                continue;
            }
            let log = self.cluster.log(&name);
            let cause = log.lines().find(|line| is_crash(line));
            let cause = cause.map_or_else(|| self.cluster.log_tails(), str::to_owned);
            return Err(self.failure(format!("mon.{name} has exited: {cause}")));
        }
        let Some(name) = self.daemons.exited()?.map(str::to_owned) else { return Ok(()) };
        let log = fs::read(self.cluster.path(&name).join("log")).unwrap_or_default();
        Err(self.failure(format!("{name} has exited:\n{}", exit_cause(&String::from_utf8_lossy(&log)))))
    }

    fn apply_event(&mut self, event: Event, daemon: &str) -> Result<()> {
        if event == Event::Freeze {
            return self.daemons.freeze(daemon);
        }
        let (kind, id) = daemon.split_once('.').with_context(|| format!("not a daemon's name: {daemon}"))?;
        if kind == "mon" {
            ensure!(event == Event::Restart, "a monitor can only be restarted");
            self.cluster.stop(id, Signal::KILL)?;
            // The maps that it loads must be compared, although their versions stay.
            (self.osd_stat, self.mgr_stat, self.state.crush_version) = (String::new(), String::new(), None);
            self.cluster.start(id)?;
            return self.wait_for_quorum();
        }
        // Shrinking may have dropped the step that stopped or started it.
        match (event, self.daemons.is_running(daemon)) {
            (Event::Stop, true) => return self.daemons.stop(daemon),
            (Event::Kill, true) => return self.daemons.kill(daemon),
            (Event::Pause, true) => {
                self.daemons.signal(daemon, Signal::STOP)?;
                self.command(json!({"prefix": "osd down", "ids": [id]}))?;
                return self.daemons.signal(daemon, Signal::CONT);
            }
            (Event::Recreate, false) if kind == "mds" => return self.daemons.new_mds(&self.cluster, id),
            (Event::Recreate, false) if kind == "mgr" => return self.daemons.new_manager(&self.cluster, id),
            (Event::Recreate, false) => {
                fs::remove_dir_all(self.cluster.path(daemon))?;
                return self.daemons.new_osd(&self.cluster, id.parse()?);
            }
            (Event::Stop | Event::Kill | Event::Pause, false)
            | (Event::Start | Event::Recreate, true)
            | (Event::Freeze | Event::Flush, _) => return Ok(()),
            (Event::Restart, true) => self.daemons.kill(daemon)?,
            (Event::Start | Event::Restart, false) => {}
        }
        self.daemons.start(&self.cluster, daemon)
    }
}

fn is_crash(line: &str) -> bool {
    line.contains("FAILED ceph_assert") || line.contains("Caught signal")
}

/// Returns the start of the backtrace in a daemon's log, or else the log's last lines.
fn exit_cause(log: &str) -> String {
    const LINES: usize = 12;
    let lines: Vec<&str> = log.lines().collect();
    let start = lines.iter().position(|line| is_crash(line));
    let rest = &lines[start.unwrap_or_else(|| lines.len().saturating_sub(LINES))..];
    rest[..rest.len().min(LINES)].join("\n")
}

fn require_output(step: &Step, reply: Reply) -> Result<String> {
    ensure!(reply.code == 0, "{step}: {} {}", reply.code, reply.message);
    Ok(reply.output)
}
