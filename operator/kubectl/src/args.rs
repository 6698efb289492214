//! The command line.

use clap::{Args, Parser, Subcommand, ValueEnum};

use crate::export::Consumer;

#[derive(Debug, Parser)]
#[command(
    name = "kubectl-moncluster",
    bin_name = "kubectl moncluster",
    version,
    about = "Inspect clusters of Ceph monitors, and request administrative actions from their operator",
    after_help = "Examples:\n  \
        kubectl moncluster status                 the only cluster of this namespace\n  \
        kubectl moncluster status -w -c sample    refresh continuously\n  \
        kubectl moncluster -n ceph doctor         list problems and their fixes; exit code 0, 2 or 3"
)]
pub(crate) struct Arguments {
    /// Namespace; defaults to the namespace of the kubeconfig context.
    #[arg(long, short, global = true)]
    pub(crate) namespace: Option<String>,
    /// Name of the kubeconfig context to use.
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// Name of the MonCluster; optional if the namespace has only one.
    #[arg(long, short, global = true)]
    pub(crate) cluster: Option<String>,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum Command {
    /// Show the quorum, current operation, disruption budget, alerts, members and storage.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster status -w\n  \
        kubectl moncluster status -o json | jq .status.quorum.state")]
    Status {
        /// Refresh the output until interrupted.
        #[arg(long, short)]
        watch: bool,
        /// Output format.
        #[arg(long, short, value_enum, default_value = "text")]
        output: Output,
    },
    /// List the members with their addresses, nodes, pods, volumes and stores.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster members\n  \
        kubectl moncluster members -o json | jq '.[].nodeName'")]
    Members {
        /// Output format.
        #[arg(long, short, value_enum, default_value = "text")]
        output: Output,
    },
    /// Replace a member with a new one, in a single monmap change.
    ///
    /// The operator creates a new member, waits for its store sync, swaps the two, and removes the old member. It
    /// rejects the request while another member is out of quorum or there is no spare node. A member whose store is
    /// in danger needs no spare node: it is stopped first.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster replace b --dry-run    check whether it would be accepted\n  \
        kubectl moncluster replace b --wait       wait for completion; exit code 1 if it was rejected")]
    Replace {
        /// The member's name, without `mon.`.
        member: String,
        #[command(flatten)]
        ask: RequestOptions,
    },
    /// Make the leader step down in favour of another member.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster step-down --wait\n  \
        kubectl moncluster step-down --dry-run    check whether it would be accepted")]
    StepDown {
        #[command(flatten)]
        ask: RequestOptions,
    },
    /// Retry the rollout of a spec that the operator has rolled back.
    ///
    /// Use it when the cause was outside of the spec, such as an image that had not been pushed yet.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster retry\n  \
        kubectl moncluster retry --dry-run    check whether it would be accepted")]
    Retry {
        #[command(flatten)]
        ask: RequestOptions,
    },
    /// Restore quorum after a majority of the members, all stores, or all addresses are permanently lost.
    ///
    /// Without --lost, this lists the surviving members and changes nothing. Members named in --lost must never run
    /// again, and writes that only they acknowledged are lost. The operator then adds new members to restore the
    /// cluster's size.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster recover                     list the survivors and the command to run\n  \
        kubectl moncluster recover --lost b,c --wait   wait until quorum is restored\n  \
        kubectl moncluster recover --lost a,b,c --backup NAME.backup   after every store is lost\n  \
        kubectl moncluster recover --new-addresses     after volumes were moved to another Kubernetes cluster")]
    Recover {
        /// Comma-separated names of the permanently lost members.
        #[arg(long, value_delimiter = ',')]
        lost: Vec<String>,
        /// Assign new addresses to the members, if Kubernetes cannot restore the old ones.
        #[arg(long)]
        new_addresses: bool,
        /// Restore this backup, as named by `backup list`. --lost must name all members.
        #[arg(long, value_name = "NAME", requires = "lost")]
        backup: Option<String>,
        #[command(flatten)]
        ask: RequestOptions,
    },
    /// Rebuild the PVCs and the Secret of a deleted namespace from its retained PersistentVolumes.
    ///
    /// Name the old MonCluster with -c, and apply it and its CephStorage afterwards, under their old names. A pod
    /// reads the monmap from each monitor's volume. No store is changed, and the command can be repeated.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster adopt -c ceph --dry-run    list the volumes\n  \
        kubectl moncluster adopt -c ceph --image quay.io/ceph/ceph:v20.2.4\n  \
        kubectl moncluster adopt -c ceph --no-monitors    recreate the deleted OSD PVCs of a running cluster\n  \
        kubectl moncluster adopt -c ceph -n new --from old --pvc mon-backups --no-monitors    before a restore")]
    Adopt(AdoptOptions),
    /// Take a backup now, into the PVC or S3 bucket of spec.backup, or list the backups.
    #[command(
        args_conflicts_with_subcommands = true,
        after_help = "Examples:\n  \
        kubectl moncluster backup --wait    print the backup's name; exit code 1 if it failed\n  \
        kubectl moncluster backup list"
    )]
    Backup {
        #[command(subcommand)]
        command: Option<BackupCommand>,
        #[command(flatten)]
        ask: RequestOptions,
    },
    /// Open a monitor's read-only status page in a browser. It works without a quorum.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster ui\n  \
        kubectl moncluster ui --member b --port 8480 --no-browser")]
    Ui(UiOptions),
    /// Run the Ceph CLI as client.admin, in a temporary pod.
    ///
    /// Put the plugin's flags first: everything from the first other argument on is passed to `ceph`. The exit code is
    /// that of `ceph`. The pod cannot use local files: write `-i -` for stdin and `-o -` for stdout. A command can run
    /// for one hour. It needs the rights to create, get and delete pods, and to exec in them.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster ceph -s\n  \
        kubectl moncluster -n ceph ceph osd tree -f json\n  \
        kubectl moncluster ceph auth import -i -    read a keyring from stdin\n  \
        kubectl moncluster ceph --image quay.io/ceph/ceph:v20.2.4 mon dump    without a CephStorage")]
    Ceph(CephOptions),
    /// Run `rbd` as client.admin, in a temporary pod, like the subcommand `ceph`.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster rbd ls --pool rbd\n  \
        kubectl moncluster rbd export rbd/IMAGE -    write an image to stdout")]
    Rbd(CephOptions),
    /// Run `rados` as client.admin, in a temporary pod, like the subcommand `ceph`.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster rados df\n  \
        kubectl moncluster rados ls --pool cephfs-metadata")]
    Rados(CephOptions),
    /// Remove an OSD of the CephStorage, after moving its data to other OSDs.
    ///
    /// The operator drains the OSD, waits until it is safe to destroy, and purges it. The PVC is kept. A new OSD
    /// replaces it, unless you lower spec.osds.count first.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster remove-osd 3 --dry-run    show whether it would be replaced\n  \
        kubectl moncluster remove-osd 3 --wait\n  \
        kubectl moncluster remove-osd 3 --cancel")]
    RemoveOsd {
        /// The OSD's ID, such as 3 or osd.3.
        #[arg(value_parser = |id: &str| id.strip_prefix("osd.").unwrap_or(id).parse::<u32>())]
        id: u32,
        /// Withdraw the request, which is possible until the purge starts.
        #[arg(long)]
        cancel: bool,
        #[command(flatten)]
        ask: RequestOptions,
    },
    /// Pause reconciliation: the operator keeps reporting status but changes nothing.
    #[command(
        after_help = "Sets spec.paused. Where a manifest is applied by GitOps, set it there instead.\n\n\
        Examples:\n  \
        kubectl moncluster pause\n  \
        kubectl moncluster pause -c sample --dry-run"
    )]
    Pause {
        /// Validate the change with the API server, without applying it.
        #[arg(long)]
        dry_run: bool,
    },
    /// Resume reconciliation.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster resume\n  \
        kubectl moncluster resume -c sample --dry-run")]
    Resume {
        /// Validate the change with the API server, without applying it.
        #[arg(long)]
        dry_run: bool,
    },
    /// Stop all monitors, and keep their volumes, addresses and keys.
    ///
    /// Sets spec.hibernate. Ceph is unavailable until `wake`: stop its clients and OSDs first.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster hibernate\n  \
        kubectl moncluster hibernate -c sample --dry-run")]
    Hibernate {
        /// Validate the change with the API server, without applying it.
        #[arg(long)]
        dry_run: bool,
    },
    /// Start the monitors of a hibernated cluster.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster wake\n  \
        kubectl moncluster wake -c sample --dry-run")]
    Wake {
        /// Validate the change with the API server, without applying it.
        #[arg(long)]
        dry_run: bool,
    },
    /// Print the manifests that Rook or ceph-csi needs to use this cluster.
    ///
    /// Those for `rook` and `csi` contain the key of client.admin. ceph-csi needs neither that key nor this copy of the
    /// addresses if the chart value `csi.install` or `csi.configMaps` is set.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster export --for rook --to rook-ceph | kubectl apply -f -\n  \
        kubectl moncluster export --for csi")]
    Export {
        /// The consumer to generate manifests for.
        #[arg(long = "for", value_enum)]
        consumer: Consumer,
        /// Namespace of the consumer; defaults to the namespace of the MonCluster.
        #[arg(long)]
        to: Option<String>,
    },
    /// Remove the finalizers, so that a MonCluster and its CephStorage can be deleted without a running operator.
    ///
    /// Volumes, addresses and keys are kept. A running operator removes the finalizer itself on deletion, and
    /// restores it on a MonCluster that is not being deleted.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster release -n ceph              unblock a namespace that is stuck in Terminating\n  \
        kubectl moncluster release -c sample --dry-run")]
    Release {
        /// Validate the change with the API server, without applying it.
        #[arg(long)]
        dry_run: bool,
    },
    /// Diagnose problems and suggest fixes.
    ///
    /// Exit codes: 0 no problems; 2 warnings; 3 the quorum is lost or at risk, no operator manages it, or the
    /// storage is unavailable or in HEALTH_ERR; 1 the diagnosis failed.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster doctor\n  \
        kubectl moncluster doctor -n ceph -c sample")]
    Doctor,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum BackupCommand {
    /// List the newest 32 backups that existed after the last successful one, oldest first.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster backup list\n  \
        kubectl moncluster backup list -o json | jq -r 'last.name'")]
    List {
        /// Output format.
        #[arg(long, short, value_enum, default_value = "text")]
        output: Output,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct UiOptions {
    /// The member's name, without `mon.`; defaults to the leader, or else to any running member.
    #[arg(long)]
    pub(crate) member: Option<String>,
    /// Local port; defaults to any free one.
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    pub(crate) port: u16,
    /// Only print the URL.
    #[arg(long)]
    pub(crate) no_browser: bool,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct CephOptions {
    /// Ceph image of the pod; defaults to the image of the CephStorage.
    #[arg(long)]
    pub(crate) image: Option<String>,
    /// Arguments of the program.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true, value_name = "ARGS")]
    pub(crate) arguments: Vec<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct AdoptOptions {
    /// Namespace in which the volumes were used; defaults to the namespace to adopt them into.
    #[arg(long, value_name = "NAMESPACE")]
    pub(crate) from: Option<String>,
    /// Name of the CephStorage; defaults to the name of the MonCluster.
    #[arg(long, value_name = "NAME")]
    pub(crate) storage: Option<String>,
    /// A further PVC to rebuild, such as that of the backups; repeat for each one.
    #[arg(long, value_name = "NAME")]
    pub(crate) pvc: Vec<String>,
    /// A PersistentVolume to leave out; repeat for each one.
    #[arg(long, value_name = "PV")]
    pub(crate) skip: Vec<String>,
    /// Leave the monitors' volumes out, because they still run or are restored from a backup.
    #[arg(long)]
    pub(crate) no_monitors: bool,
    /// Ceph image whose monmaptool prints the monmaps; required for monitors' volumes.
    #[arg(long)]
    pub(crate) image: Option<String>,
    /// Image of the monitors; defaults to the image of the operator.
    #[arg(long, value_name = "IMAGE")]
    pub(crate) mon_image: Option<String>,
    /// List the volumes that would be adopted, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// Options of commands that send a request to the operator.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct RequestOptions {
    /// Print the request and whether it would be accepted, without sending it.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Wait until the operation has finished.
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) wait: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Output {
    /// Human-readable text.
    Text,
    /// Machine-readable JSON.
    Json,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    /// Every command's help ends with examples, and the examples parse.
    #[test]
    fn help_examples_exist_and_parse() {
        let root = Arguments::command();
        let mut commands = vec![("kubectl moncluster".to_owned(), root.clone())];
        for command in root.get_subcommands() {
            commands.push((format!("kubectl moncluster {}", command.get_name()), command.clone()));
        }
        assert!(commands.len() > 7, "{}", commands.len());
        for (path, command) in commands {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            let Some((_, examples)) = help.split_once("Examples:\n") else {
                panic!("`{path} --help` has no examples:\n{help}")
            };
            for line in examples.lines() {
                let line = line.trim_start().split("  ").next().unwrap_or_default();
                let line = line.split(" | ").next().unwrap_or_default();
                assert!(line.starts_with("kubectl moncluster "), "{path}: {line}");
                // The first word is kubectl's, which runs the plugin.
                let parsed = Arguments::try_parse_from(line.split(' ').skip(1));
                assert!(parsed.is_ok(), "`{path} --help` has an example that does not parse: {line}");
            }
        }
    }

    #[test]
    fn cli_is_valid() {
        Arguments::command().debug_assert();
        let parsed = Arguments::parse_from(["x", "replace", "b", "--wait", "-n", "ceph"]);
        assert_eq!(parsed.namespace.as_deref(), Some("ceph"));
        assert!(matches!(parsed.command, Command::Replace { member, ask } if member == "b" && ask.wait));
    }
}
