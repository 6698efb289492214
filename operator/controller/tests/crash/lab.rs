//! Test harness: runs an operator in a simulated cluster, crashes it, and starts the next.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use jiff::Timestamp;
use moncluster_controller::api_client;
use moncluster_controller::clock::Clock;
use moncluster_controller::defaults::Defaults;
use moncluster_controller::metrics::Metrics;
use moncluster_controller::monitors::{Endpoint, Monitors, Request, RequestError, Response, ResponseFuture};
use moncluster_controller::operator::{self, Config};
use moncluster_memapi::{Crash, FaultProxy, Faults, Permission, Random, Side, Snapshot, World};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::role;
use crate::scenario::{Scenario, is_settled};

pub(crate) const NAMESPACE: &str = "ceph";
pub(crate) const CLUSTER: &str = "test";

/// The initial state of a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    Empty,
    One,
    Three,
    Five,
    Retained,
}

/// Configuration of one run.
pub(crate) struct Run<'a> {
    scenario: &'a Scenario,
    seed: u64,
    faults: Faults,
    /// Crash points of the first operators, in order.
    crashes: Vec<Crash>,
    /// Whether the run starts from a snapshot in which the scenario's actions are done and an operator has just
    /// crashed.
    resumed: bool,
    /// Whether to snapshot the cluster before each call.
    records: bool,
}

/// The result of a run.
pub(crate) struct Outcome {
    scenario: &'static str,
    pub(crate) calls: u64,
    /// Time from the end of the scenario's actions to convergence.
    pub(crate) took: Duration,
    failure: Option<String>,
    violations: Vec<String>,
    pub(crate) log: Vec<String>,
    /// RBAC permissions that the operator has used since the cluster was created.
    pub(crate) rights: BTreeSet<Permission>,
    /// Snapshots before each call, if recorded; and the time at which the scenario's actions ended.
    snapshots: Vec<Snapshot>,
    acted: Option<Timestamp>,
}

/// Duration of fault injection.
pub(crate) const FAULT_DURATION: Duration = Duration::from_secs(90);
/// Timeout for convergence.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(2400);
/// Time for which the cluster must stay converged.
const STABLE_DURATION: Duration = Duration::from_secs(8);

impl<'a> Run<'a> {
    pub(crate) fn without_faults(scenario: &'a Scenario) -> Self {
        Self {
            scenario,
            seed: 0,
            faults: Faults::default(),
            crashes: Vec::new(),
            resumed: false,
            records: false,
        }
    }

    /// Creates a fault-free run that records the snapshots from which single-crash runs start.
    pub(crate) fn recorded(scenario: &'a Scenario) -> Self {
        Self { records: true, ..Self::without_faults(scenario) }
    }

    /// Runs with a crash before `call`. The part that would repeat the recorded run is skipped where possible.
    pub(crate) fn run_with_crash_at(
        scenario: &'a Scenario,
        call: u64,
        start: &Snapshot,
        plain: &Outcome,
    ) -> Outcome {
        let run = Self::with_crash(scenario, Crash { call, side: Side::Before });
        match plain
            .snapshots
            .get(call as usize)
            .filter(|moment| plain.acted.is_some_and(|at| moment.now() > at))
        {
            Some(moment) => Self { resumed: true, crashes: Vec::new(), ..run }.execute(moment),
            None => run.execute(start),
        }
    }

    pub(crate) fn with_crash(scenario: &'a Scenario, crash: Crash) -> Self {
        Self { seed: crash.call, crashes: vec![crash], ..Self::without_faults(scenario) }
    }

    pub(crate) fn with_faults(scenario: &'a Scenario, seed: u64, calls: u64) -> Self {
        let mut random = Random::new(seed.wrapping_mul(0x1234_5678_9abc_def1));
        let faults = Faults {
            errors: random.below(12),
            lost_answers: random.below(8),
            watch_delay_max: Duration::from_millis(1 + random.below(6000)),
            duplicates: random.below(20),
            gaps: random.below(10),
            monitor_errors: random.below(20),
        };
        let side = |number: u64| {
            if number == 0 { Side::Before } else { Side::After }
        };
        let crashes = (0..random.below(4))
            .map(|_| Crash { call: random.below(calls.max(1)), side: side(random.below(2)) })
            .collect();
        Self { seed, faults, crashes, ..Self::without_faults(scenario) }
    }

    pub(crate) fn execute(&self, start: &Snapshot) -> Outcome {
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        runtime.block_on(self.run(start))
    }

    async fn run(&self, start: &Snapshot) -> Outcome {
        let world = World::restore(start);
        let simulation = tokio::spawn(world.clone().run());
        let mut random = Random::new(self.seed ^ 0x5eed);
        let began = Instant::now();
        let mut calls = 0;
        let mut crashes = self.crashes.iter();
        let ended;
        let scenario = self.scenario;
        let acted = OnceCell::new();
        let mut moments = Vec::new();
        let user = async {
            if !self.resumed {
                sleep(Duration::from_secs(1)).await;
                (scenario.act)(world.clone()).await;
            }
            let _ = acted.set(world.now());
            let struck = Instant::now();
            let mut well_since = None;
            loop {
                sleep(Duration::from_secs(2)).await;
                match (scenario.done)(&world) {
                    Ok(()) => {
                        let since = *well_since.get_or_insert_with(Instant::now);
                        if since.elapsed() >= STABLE_DURATION {
                            return Ok(since.duration_since(struck));
                        }
                    }
                    Err(why) => {
                        well_since = None;
                        if began.elapsed() > CONVERGENCE_TIMEOUT {
                            let object = world.get("monclusters", NAMESPACE, CLUSTER).unwrap_or_default();
                            let (annotations, status) =
                                (&object["metadata"]["annotations"], &object["status"]);
                            return Err(format!("{why}\nannotations {annotations}\nstatus {status}"));
                        }
                    }
                }
            }
        };
        tokio::pin!(user);
        let mut is_dead = self.resumed;
        loop {
            let crash = crashes.next().copied();
            let faults = if began.elapsed() < FAULT_DURATION { self.faults } else { Faults::default() };
            let mut proxy = world.proxy(random.draw(), faults, crash);
            if self.records {
                proxy = proxy.recording();
            }
            let heal = async {
                sleep(FAULT_DURATION.saturating_sub(began.elapsed())).await;
                proxy.heal();
                std::future::pending::<()>().await;
            };
            tokio::select! {
                biased;
                () = std::future::ready(()), if std::mem::take(&mut is_dead) => {}
                result = &mut user => {
                    calls += proxy.calls();
                    moments.extend(proxy.take_snapshots());
                    ended = result;
                    break;
                }
                () = proxy.died() => {}
                () = run_operator(&world, &proxy) => {}
                () = heal => {}
            }
            calls += proxy.calls();
            moments.extend(proxy.take_snapshots());
            let pause = sleep(Duration::from_millis(random.below(8000)));
            tokio::select! {
                biased;
                result = &mut user => {
                    ended = result;
                    break;
                }
                () = pause => {}
            }
        }
        simulation.abort();
        Outcome {
            scenario: scenario.name,
            calls,
            took: *ended.as_ref().unwrap_or(&Duration::ZERO),
            failure: ended.err(),
            violations: world.violations(),
            log: world.calls(),
            rights: world.permissions_used(),
            snapshots: moments,
            acted: acted.get().copied(),
        }
    }
}

impl Outcome {
    #[track_caller]
    pub(crate) fn check(&self, which: &str) {
        let Self { scenario, failure, violations, log, .. } = self;
        if failure.is_none() && violations.is_empty() {
            return;
        }
        let last = log.iter().rev().take(40).rev().cloned().collect::<Vec<_>>().join("\n  ");
        // The test harness names each thread after its test.
        let thread = std::thread::current();
        let test = thread.name().unwrap_or_default();
        panic!(
            "{scenario} {which}: not converged: {failure:?}; violations: {violations:#?}\nlast calls:\n  {last}\n\
             again: CRASH_RUN='{scenario}:{which}' cargo test -p moncluster-operator --test crash_points {test} -- --exact --nocapture"
        );
    }
}

/// Runs one operator until it crashes or loses its lease.
async fn run_operator(world: &World, proxy: &FaultProxy) {
    run_operator_with(world, proxy, defaults(), Arc::new(Metrics::new(Clock::simulated(world.now())))).await;
}

pub(crate) fn defaults() -> Defaults {
    Defaults { image: "moncluster:test".into(), ..Defaults::default() }
}

pub(crate) async fn run_operator_with(
    world: &World,
    proxy: &FaultProxy,
    defaults: Defaults,
    metrics: Arc<Metrics>,
) {
    let clock = Clock::simulated(world.now());
    let monitors = Arc::new(Simulated { world: world.clone(), proxy: proxy.clone() });
    let config = Config {
        namespaces: Vec::new(),
        lease_namespace: "operator".into(),
        lease: "moncluster-operator".into(),
        identity: "operator-0".into(),
        defaults,
    };

    let _check = NoPanic(metrics.clone());
    let (world, proxy) = (world.clone(), proxy.clone());
    let client = api_client::with_deadlines(move || Ok(world.faulty_client(&proxy))).unwrap();
    operator::run(client, monitors, clock, config, metrics, std::future::pending()).await;
}

/// The operator survives the panic of a worker, but a test must not.
struct NoPanic(Arc<Metrics>);

impl Drop for NoPanic {
    fn drop(&mut self) {
        assert!(
            std::thread::panicking() || !self.0.text().contains(r#"error="panic""#),
            "a worker has panicked"
        );
    }
}

struct Simulated {
    world: World,
    proxy: FaultProxy,
}

impl Monitors for Simulated {
    fn send_request<'a>(&'a self, at: &'a Endpoint, request: &'a Request) -> ResponseFuture<'a> {
        Box::pin(async move {
            let body = request.body.clone().unwrap_or(Value::Null);
            let ip = at.ip.to_string();
            let answer = self
                .world
                .call_monitor(&self.proxy, &ip, request.method.as_str(), &request.path, &body)
                .await;
            match answer {
                Ok((status, body)) if self.world.listens(&ip, at.port) => Ok(Response { status, body }),
                Ok(_) | Err(_) => Err(RequestError::Failed("connection refused".into())),
            }
        })
    }
}

/// Returns the initial snapshot of a scenario, built once.
pub(crate) fn start(from: Origin) -> Arc<Snapshot> {
    static MADE: OnceLock<Mutex<BTreeMap<Origin, Arc<Snapshot>>>> = OnceLock::new();
    let mut made = MADE.get_or_init(Mutex::default).lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    made.entry(from).or_insert_with(|| Arc::new(build_snapshot(from))).clone()
}

fn build_snapshot(from: Origin) -> Snapshot {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(async {
        let world = World::new();
        world.grant(role::chart_permissions());
        for number in 1..=6 {
            world.add_node(&format!("node-{number}"));
        }
        let replicas = match from {
            Origin::Empty => return world.snapshot(),
            Origin::One => 1,
            Origin::Three | Origin::Retained => 3,
            Origin::Five => 5,
        };
        world.put("monclusters", NAMESPACE, CLUSTER, cluster(replicas));
        let simulation = tokio::spawn(world.clone().run());
        let proxy = world.proxy(0, Faults::default(), None);
        let settled = async {
            let began = Instant::now();
            loop {
                sleep(Duration::from_secs(1)).await;
                match is_settled(&world, replicas) {
                    Ok(()) => break,
                    Err(why) => assert!(
                        began.elapsed() < CONVERGENCE_TIMEOUT,
                        "no start with {replicas}: {why}\n{:#?}\n{:#}",
                        world.calls(),
                        world.get("monclusters", NAMESPACE, CLUSTER).unwrap_or_default()["status"]
                    ),
                }
            }
            sleep(STABLE_DURATION).await;
            if from == Origin::Retained {
                world.delete("monclusters", NAMESPACE, CLUSTER);
                while world.get("monclusters", NAMESPACE, CLUSTER).is_some()
                    || !world.list("pods", NAMESPACE).is_empty()
                {
                    sleep(Duration::from_secs(1)).await;
                    assert!(began.elapsed() < CONVERGENCE_TIMEOUT, "not deleted");
                }
            }
        };
        tokio::select! {
            biased;
            () = settled => {}
            () = run_operator(&world, &proxy) => panic!("the operator exited"),
        }
        simulation.abort();
        assert_eq!(world.violations(), Vec::<String>::new());
        world.snapshot()
    })
}

/// Returns a spec with timeouts short enough for tests.
pub(crate) fn cluster(replicas: u32) -> Value {
    json!({"metadata": {}, "spec": {
        "replicas": replicas,
        "healing": {"replaceAfter": {"nodeUnreachable": "1m", "podFailing": "2m", "drained": "5m"}},
        "update": {"minInQuorum": "5s"},
    }})
}
