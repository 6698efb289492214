//! The operator's binary.

use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context;
use clap::Parser;
use moncluster_controller::args::{Cli, Command, LogFormat, ProvisionArgs, RunArgs};
use moncluster_controller::clock::Clock;
use moncluster_controller::defaults::Defaults;
use moncluster_controller::metrics::Metrics;
use moncluster_controller::monitors::Https;
use moncluster_controller::operator::{self, Config, ExitReason};
use moncluster_controller::{NotReady, api_client, check, host_disk, http, preflight, provisioner};
use moncluster_storage::ClassPolicy;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Duration, sleep};

fn main() -> ExitCode {
    let Cli { command, run: args } = Cli::parse();
    let done = match command.unwrap_or(Command::Run) {
        Command::Run => start_logging(&args).and_then(|()| in_runtime(run(args))),
        Command::Check { url } => in_runtime(check::check(&url)),
        Command::Provision(options) => start_logging(&args).and_then(|()| in_runtime(provision(options))),
        Command::CheckStore { directory } => host_disk::check(&directory),
        Command::Crd => moncluster_api::crds().iter().try_for_each(|one| {
            print!("---\n{}", serde_yaml::to_string(one)?);
            Ok(())
        }),
        Command::Version => {
            println!("moncluster-operator {}", env!("CARGO_PKG_VERSION"));
            Ok(())
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("moncluster-operator: {error:#}");
            match error.is::<host_disk::Volatile>() {
                true => host_disk::EXIT_VOLATILE.into(),
                false => ExitCode::FAILURE,
            }
        }
    }
}

fn start_logging(args: &RunArgs) -> anyhow::Result<()> {
    let filter = tracing_subscriber::EnvFilter::try_new(&args.log).context("invalid --log")?;
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(std::io::stderr);
    match args.log_format {
        LogFormat::Text => log.init(),
        LogFormat::Json => log.json().init(),
    }
    Ok(())
}

fn in_runtime(work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    // One thread is enough for one operator, and uses the least memory.
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start")?;
    runtime.block_on(work)
}

async fn connect() -> anyhow::Result<kube::Client> {
    let kubeconfig = kube::Config::infer()
        .await
        .context("cannot find a Kubernetes cluster: set KUBECONFIG, or run in a pod")?;
    api_client::connect(kubeconfig).context("cannot create a client for the API server")
}

/// Returns a future that completes at SIGTERM or SIGINT.
fn stop_signal() -> anyhow::Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate()).context("cannot watch signals")?;
    let mut interrupt = signal(SignalKind::interrupt()).context("cannot watch signals")?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

async fn provision(args: ProvisionArgs) -> anyhow::Result<()> {
    host_disk::check(&args.mounted_at)?;
    let (stop, client) = (stop_signal()?, connect().await?);
    tokio::select! {
        () = provisioner::run(&client, &args) => {}
        () = stop => {}
    }
    Ok(())
}

async fn run(args: RunArgs) -> anyhow::Result<()> {
    let client = connect().await?;
    let metrics = Arc::new(Metrics::new(Clock::System));
    let config = Config {
        namespaces: args.watch_namespaces.into_iter().filter(|name| !name.is_empty()).collect(),
        lease_namespace: args.lease_namespace,
        lease: args.lease,
        identity: args.identity,
        defaults: Defaults {
            image: args.monitor_image,
            pull_policy: args.monitor_pull_policy,
            pull_secrets: args.monitor_pull_secrets.into_iter().filter(|name| !name.is_empty()).collect(),
            any_user: args.monitor_any_user,
            priority_class: args.priority_class.filter(|name| !name.is_empty()),
            class_policy: ClassPolicy {
                drivers: args.extra_csi_drivers,
                secret_namespaces: args.extra_secret_namespaces,
            },
            csi_config_maps: args.csi_config_maps,
            architecture: Some(args.monitor_architecture).filter(|name| !name.is_empty()),
        },
    };
    let stop = stop_signal()?;
    let work = async {
        wait_for_preflight(&client, &config.namespaces).await;
        let monitors = Arc::new(Https::default());
        operator::run(client.clone(), monitors, Clock::System, config, metrics.clone(), stop).await
    };
    tokio::select! {
        ended = work => match ended {
            ExitReason::StopRequested => Ok(()),
            ExitReason::LeaseLost => anyhow::bail!("lost the leader election lease: another operator takes over"),
        },
        served = http::serve(args.listen, metrics.clone()) => {
            served.with_context(|| format!("cannot serve on {}", args.listen))
        }
    }
}

/// Waits until MonClusters can be listed, and logs what is missing meanwhile.
async fn wait_for_preflight(client: &kube::Client, namespaces: &[String]) {
    const RETRY_INTERVAL: Duration = Duration::from_secs(5);
    let mut last_logged = String::new();
    while let Err(missing) = preflight(client, namespaces).await {
        let text = missing.to_string();
        match missing {
            NotReady::NoCrd | NotReady::Forbidden(_) | NotReady::ApiServerUnreachable(_)
                if text != last_logged =>
            {
                tracing::error!("{text}");
                last_logged = text;
            }
            NotReady::NoCrd | NotReady::Forbidden(_) | NotReady::ApiServerUnreachable(_) => {}
        }
        sleep(RETRY_INTERVAL).await;
    }
}
