//! The command line.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use moncluster_api::PullPolicy;

/// Operator of Ceph monitor clusters.
#[derive(Debug, Parser)]
#[command(
    name = "moncluster-operator",
    version,
    about,
    max_term_width = 110,
    after_help = "Examples:\n  \
        moncluster-operator --watch-namespaces ceph --log debug\n  \
        moncluster-operator crd"
)]
pub struct Cli {
    /// Subcommand; defaults to `run`.
    #[command(subcommand)]
    pub command: Option<Command>,
    /// Options of `run`.
    #[command(flatten)]
    pub run: RunArgs,
}

/// Subcommands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run the operator (the default)
    #[command(after_help = "Examples:\n  \
        moncluster-operator run --watch-namespaces ceph,test\n  \
        moncluster-operator run --log-format json")]
    Run,
    /// Wait until an operator's probe endpoint returns 200; used by `helm test`
    #[command(
        after_help = "Examples:\n  moncluster-operator check --url http://moncluster-operator:8080/readyz"
    )]
    Check {
        /// URL of the probe endpoint, as http://HOST:PORT/PATH
        #[arg(long)]
        url: String,
    },
    /// Keep an empty directory of this node on offer as a PersistentVolume, and delete those of removed monitors; used by the chart
    #[command(after_help = "Examples:\n  \
        moncluster-operator provision --node n1 --class moncluster-monitors --size 50Gi --directory /var/lib/moncluster --mounted-at /stores --label app.kubernetes.io/component=local-storage")]
    Provision(ProvisionArgs),
    /// Exit with 3 if a reboot would delete a directory; the operator runs this in the monitors' pods
    #[command(after_help = "Examples:\n  moncluster-operator check-store /var/lib/ceph")]
    CheckStore {
        /// Directory that holds a store
        directory: PathBuf,
    },
    /// Print the CustomResourceDefinition
    #[command(after_help = "Examples:\n  moncluster-operator crd | kubectl apply --server-side -f -")]
    Crd,
    /// Print the version
    #[command(after_help = "Examples:\n  moncluster-operator version")]
    Version,
}

/// Options of `provision`.
#[derive(Debug, Clone, Args)]
pub struct ProvisionArgs {
    /// Name of this node
    #[arg(long)]
    pub node: String,
    /// StorageClass of the volumes
    #[arg(long)]
    pub class: String,
    /// Capacity that each volume declares, such as 50Gi
    #[arg(long, value_parser = quantity)]
    pub size: String,
    /// Path on the node under which the volumes' directories are created; the exit code is 3 if a reboot would delete it
    #[arg(long)]
    pub directory: PathBuf,
    /// Path of that directory in this container
    #[arg(long)]
    pub mounted_at: PathBuf,
    /// Label of the volumes, as KEY=VALUE; volumes without all these labels are left alone
    #[arg(long = "label", value_name = "LABEL", required = true, value_parser = key_value)]
    pub labels: Vec<(String, String)>,
}

/// Options of `run`.
#[derive(Debug, Clone, Args)]
pub struct RunArgs {
    /// Comma-separated namespaces to watch; all namespaces if unset
    #[arg(long, env = "MONCLUSTER_WATCH_NAMESPACES", value_delimiter = ',', global = true)]
    pub watch_namespaces: Vec<String>,
    /// Listen address for /metrics, /healthz and /readyz
    #[arg(long, env = "MONCLUSTER_LISTEN", default_value = "[::]:8080", global = true)]
    pub listen: SocketAddr,
    /// Default monitor image, used if a MonCluster does not set spec.image
    #[arg(long, env = "MONCLUSTER_MONITOR_IMAGE", default_value = DEFAULT_IMAGE, global = true)]
    pub monitor_image: String,
    /// Pull policy of the default monitor image: IfNotPresent, Always or Never
    #[arg(long, env = "MONCLUSTER_MONITOR_PULL_POLICY", default_value = "IfNotPresent", value_parser = pull_policy, global = true)]
    pub monitor_pull_policy: PullPolicy,
    /// Comma-separated pull Secrets for the default monitor image; they must exist in each MonCluster's namespace
    #[arg(long, env = "MONCLUSTER_MONITOR_PULL_SECRETS", value_delimiter = ',', global = true)]
    pub monitor_pull_secrets: Vec<String>,
    /// Node architecture that the default monitor image requires, if it is not multi-arch: amd64, arm64
    #[arg(long, env = "MONCLUSTER_MONITOR_ARCHITECTURE", default_value = "", global = true)]
    pub monitor_architecture: String,
    /// Do not set the user and groups of monitor pods, so that the namespace assigns them, as OpenShift requires
    #[arg(long, env = "MONCLUSTER_MONITOR_ANY_USER", global = true)]
    pub monitor_any_user: bool,
    /// PriorityClass of Ceph's pods if their spec names none; it is used only while it exists
    #[arg(long, env = "MONCLUSTER_PRIORITY_CLASS", global = true)]
    pub priority_class: Option<String>,
    /// Comma-separated CSI drivers, beside ceph-csi's, that the classes of a CephStorage may name
    #[arg(long, env = "MONCLUSTER_EXTRA_CSI_DRIVERS", value_delimiter = ',', global = true)]
    pub extra_csi_drivers: Vec<String>,
    /// Comma-separated namespaces, beside its own, whose Secrets the classes of a CephStorage may name
    #[arg(long, env = "MONCLUSTER_EXTRA_SECRET_NAMESPACES", value_delimiter = ',', global = true)]
    pub extra_secret_namespaces: Vec<String>,
    /// Comma-separated ConfigMaps of ceph-csi, as NAMESPACE/NAME, in which to keep the monitors' addresses current
    #[arg(long, env = "MONCLUSTER_CSI_CONFIG_MAPS", value_delimiter = ',', value_parser = namespaced_name, global = true)]
    pub csi_config_maps: Vec<(String, String)>,
    /// Name of the leader election Lease
    #[arg(long, env = "MONCLUSTER_LEASE", default_value = "moncluster-operator", global = true)]
    pub lease: String,
    /// Namespace of the leader election Lease
    #[arg(long, env = "POD_NAMESPACE", default_value = "default", global = true)]
    pub lease_namespace: String,
    /// Identity of this operator in leader election: the name of its pod
    #[arg(long, env = "POD_NAME", default_value = "moncluster-operator", global = true)]
    pub identity: String,
    /// Log level (error, warn, info, debug, trace) or a tracing-subscriber filter
    #[arg(long, env = "MONCLUSTER_LOG", default_value = "info", global = true)]
    pub log: String,
    /// Log format
    #[arg(long, env = "MONCLUSTER_LOG_FORMAT", default_value = "text", global = true)]
    pub log_format: LogFormat,
}

/// Log format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Human-readable lines.
    Text,
    /// One JSON object per line.
    Json,
}

fn pull_policy(text: &str) -> Result<PullPolicy, String> {
    serde_json::from_value(text.into()).map_err(|_| "choose IfNotPresent, Always or Never".into())
}

fn quantity(text: &str) -> Result<String, String> {
    moncluster_api::parse_quantity(text)
        .map(|_| text.into())
        .ok_or_else(|| "write a size such as 50Gi".into())
}

fn key_value(text: &str) -> Result<(String, String), String> {
    text.split_once('=')
        .map(|(key, value)| (key.into(), value.into()))
        .ok_or_else(|| "write KEY=VALUE".into())
}

fn namespaced_name(text: &str) -> Result<(String, String), String> {
    match text.split('/').collect::<Vec<_>>()[..] {
        [namespace, name] if !namespace.is_empty() && !name.is_empty() => Ok((namespace.into(), name.into())),
        _ => Err("write NAMESPACE/NAME".into()),
    }
}

const DEFAULT_IMAGE: &str = concat!("moncluster:", env!("CARGO_PKG_VERSION"));

#[cfg(test)]
mod docs_test;

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    /// Every command's help ends with examples, and the examples parse.
    #[test]
    fn help_examples_exist_and_parse() {
        let root = Cli::command();
        let mut commands = vec![root.clone()];
        commands.extend(root.get_subcommands().cloned());
        assert_eq!(commands.len(), 7);
        for command in commands {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            let name = command.get_name();
            let Some((_, examples)) = help.split_once("Examples:\n") else {
                panic!("{name} has no examples:\n{help}")
            };
            for line in examples.lines() {
                let line = line.trim_start().split(" | ").next().unwrap_or_default();
                assert!(
                    Cli::try_parse_from(line.split(' ')).is_ok(),
                    "{name} has an example that does not parse: {line}"
                );
            }
        }
    }

    #[test]
    fn cli_is_valid_and_run_is_the_default() {
        Cli::command().debug_assert();
        let cli = Cli::try_parse_from(["moncluster-operator", "--watch-namespaces", "a,b"]).unwrap();
        assert!(cli.command.is_none());
        assert_eq!(cli.run.watch_namespaces, ["a", "b"]);
        let cli = Cli::try_parse_from(["moncluster-operator", "run", "--log-format=json"]).unwrap();
        assert_eq!(cli.run.log_format, LogFormat::Json);
    }
}
