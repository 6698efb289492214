//! `kubectl moncluster ceph`: runs the Ceph CLI, `rbd` or `rados` in a temporary pod.
//!
//! The pod only sleeps, and the CLI runs through `kubectl exec`. As the pod's command, its stdout and stderr would be
//! mixed in the pod's log, and keys would reach log collectors.

pub(crate) mod pod;

use std::os::unix::process::ExitStatusExt;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ConfigMap, Pod, Secret};
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::{Api, ResourceExt};
use moncluster_api::{Moment, MonCluster, ObjectNames, QuorumState, label};
use tokio::signal::unix::{SignalKind, signal};

use crate::Next;
use crate::args::CephOptions;
use crate::change::is_status_stale;
use crate::cluster::ClusterClient;
use crate::kubectl::Kubectl;
use crate::timeout::with_api_timeout;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time after which the plugin prints what it waits for.
const NOTICE_DELAY: Duration = Duration::from_secs(5);
/// Shells report a death by signal N as this plus N.
const SIGNAL_EXIT_BASE: i32 = 128;

/// One of Ceph's command-line programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    Ceph,
    Rbd,
    Rados,
}

impl Program {
    /// Returns its name, and a timeout for the connection. Ceph's default is 300 s. The same flag among the user's
    /// arguments overrides this one.
    const fn command(self) -> [&'static str; 2] {
        match self {
            Self::Ceph => ["ceph", "--connect-timeout=10"],
            Self::Rbd => ["rbd", "--client-mount-timeout=10"],
            Self::Rados => ["rados", "--client-mount-timeout=10"],
        }
    }
}

/// A command, and the pod to create for it.
pub(crate) struct Invocation {
    pod: Pod,
    program: Program,
    arguments: Vec<String>,
}

/// Checks that the command can run, and builds its pod.
pub(crate) async fn prepare(access: &ClusterClient, program: Program, options: CephOptions) -> Result<Next> {
    let cluster = access.cluster().await?;
    check_quorum(&cluster, Timestamp::now().into())?;
    let storage = match access.storage().await {
        Err(_) if options.image.is_some() => None,
        storage => storage.context("cannot list CephStorages: name a Ceph image with --image")?,
    };
    let monitors = ListParams::default()
        .labels(&format!("{}={},{}", label::CLUSTER, access.name, label::MEMBER))
        .limit(1);
    let monitor = access.pods().list(&monitors).await.ok().and_then(|list| list.items.into_iter().next());
    let pod = pod::build(&cluster, storage.as_ref(), options.image, monitor.as_ref())?;
    // A pod would wait forever for a missing volume. The user does not need the right to read either object.
    let names = ObjectNames { cluster: &access.name };
    let (config, keyring) = (names.client_config(), names.client_keyring());
    let advice = "does not exist: see kubectl moncluster doctor";
    ensure!(!matches!(access.object::<ConfigMap>(&config).await, Ok(None)), "ConfigMap {config} {advice}");
    ensure!(!matches!(access.object::<Secret>(&keyring).await, Ok(None)), "Secret {keyring} {advice}");
    // Pods remain only after the plugin was killed, and failing to delete them does not affect this command.
    let expired = ListParams::default()
        .labels(&format!("{}={}", pod::LABEL, access.name))
        .fields("status.phase!=Pending,status.phase!=Running");
    let _ = access.pods().delete_collection(&DeleteParams::default(), &expired).await;
    Ok(Next::RunCeph(Box::new(Invocation { pod, program, arguments: options.arguments })))
}

/// Fails if the status shows that no monitor would answer. In doubt, the CLI's own timeout applies.
fn check_quorum(cluster: &MonCluster, now: Moment) -> Result<()> {
    let Some(status) = cluster.status.as_ref().filter(|status| status.bootstrapped) else {
        bail!("the monitors have not formed a quorum yet: see kubectl moncluster status");
    };
    ensure!(status.hibernated_since.is_none(), "the MonCluster is hibernated: run kubectl moncluster wake");
    match status.quorum.state {
        QuorumState::Lost if !is_status_stale(cluster, now) => {
            bail!("the monitors have no quorum: see kubectl moncluster doctor")
        }
        QuorumState::Lost | QuorumState::Unknown => {
            eprintln!("warning: the monitors may have no quorum: see kubectl moncluster doctor");
        }
        QuorumState::Full | QuorumState::Degraded | QuorumState::AtRisk => {}
    }
    Ok(())
}

/// Creates the pod, runs the command, and deletes the pod. Returns the command's exit code.
pub(crate) async fn run(
    access: &ClusterClient,
    context: Option<&str>,
    invocation: Invocation,
) -> Result<ExitCode> {
    // Registered first, so that a signal during the creation is handled once the pod's name is known.
    let interrupted = catch_signals()?;
    let pods = access.pods();
    let create = async { Ok(pods.create(&PostParams::default(), &invocation.pod).await?) };
    let name = with_api_timeout(create).await.context("cannot create a pod for the Ceph CLI")?.name_any();
    let execute = async {
        let created = Instant::now();
        wait_until_running(&pods, &name).await?;
        let mut command = Kubectl::command("exec", &access.namespace, context);
        let has_dash = invocation.program != Program::Ceph && invocation.arguments.iter().any(|it| it == "-");
        command.args((has_dash || reads_stdin(&invocation.arguments)).then_some("--stdin"));
        command.args(["--container", pod::CONTAINER, &name, "--"]).args(invocation.program.command());
        let status = Kubectl::spawn(command.args(&invocation.arguments))?.wait().await?;
        ensure!(
            status.success() || created.elapsed() < pod::LIFETIME,
            "pod {name} has reached its limit of {} s: run the command again",
            pod::LIFETIME.as_secs()
        );
        Ok(status.code().unwrap_or_else(|| SIGNAL_EXIT_BASE + status.signal().unwrap_or(0)))
    };
    let code = tokio::select! {
        biased;
        number = interrupted => Ok(SIGNAL_EXIT_BASE + number),
        code = execute => code,
    };
    if let Err(error) = with_api_timeout(delete_pod(&pods, &name)).await {
        eprintln!("warning: {error:#}: run kubectl delete pod -n {} {name}", access.namespace);
    }
    Ok(u8::try_from(code?).map_or(ExitCode::FAILURE, ExitCode::from))
}

/// Catches the signals that would end the plugin. The future returns the number of the first.
fn catch_signals() -> Result<impl Future<Output = i32>> {
    let mut signals = Vec::new();
    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
        let mut stream = signal(kind)?;
        signals.push(Box::pin(async move {
            stream.recv().await;
            kind.as_raw_value()
        }));
    }
    Ok(async { futures::future::select_all(signals).await.0 })
}

async fn wait_until_running(pods: &Api<Pod>, name: &str) -> Result<()> {
    let created = Instant::now();
    let mut is_announced = false;
    loop {
        let pod = with_api_timeout(async { Ok(pods.get(name).await?) }).await?;
        if pod::is_running(&pod, created.elapsed()).with_context(|| format!("pod {name} cannot start"))? {
            return Ok(());
        }
        if !is_announced && created.elapsed() > NOTICE_DELAY {
            eprintln!("waiting for pod {name}: its node may have to pull the image");
            is_announced = true;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

pub(crate) async fn delete_pod(pods: &Api<Pod>, name: &str) -> Result<()> {
    match pods.delete(name, &DeleteParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == http::StatusCode::NOT_FOUND => Ok(()),
        result => result.map(drop).context("cannot delete the pod"),
    }
}

/// Returns whether the arguments name stdin as the input file. kubectl consumes all of stdin, which would otherwise end
/// a `while read` loop around the plugin.
fn reads_stdin(arguments: &[String]) -> bool {
    let previous = std::iter::once("").chain(arguments.iter().map(String::as_str));
    previous.zip(arguments).any(|(previous, argument)| {
        let file = match previous {
            "-i" | "--in-file" => Some(argument.as_str()),
            _ => ["--in-file=", "-i=", "-i"].into_iter().find_map(|flag| argument.strip_prefix(flag)),
        };
        matches!(file, Some("-" | "/dev/stdin"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stdin_is_forwarded_only_as_the_input_file() {
        let reads = |line: &str| reads_stdin(&line.split(' ').map(String::from).collect::<Vec<_>>());
        assert!(
            ["auth import -i -", "-i- x", "--in-file=- x", "x --in-file /dev/stdin"].into_iter().all(reads)
        );
        assert!(!["-s", "osd getmap -o -", "x -i file"].into_iter().any(reads));
    }
}
