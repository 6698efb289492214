//! The command line.

use clap::{Args, Parser, Subcommand, ValueEnum};

use crate::export::Consumer;

#[derive(Debug, Parser)]
#[command(
    name = "kubectl-moncluster",
    bin_name = "kubectl moncluster",
    version,
    about = "Look at clusters of Ceph monitors, and ask their operator for the few things that people decide",
    after_help = "Examples:\n  \
        kubectl moncluster status                 the only cluster of this namespace\n  \
        kubectl moncluster status -w -c sample    live\n  \
        kubectl moncluster -n ceph doctor         what is wrong and what to do; exit code 0, 2 or 3"
)]
pub(crate) struct Arguments {
    /// Namespace; the one of the kubeconfig's context if not given.
    #[arg(long, short, global = true)]
    pub(crate) namespace: Option<String>,
    /// Context of the kubeconfig.
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// The MonCluster; not needed where the namespace has only one.
    #[arg(long, short, global = true)]
    pub(crate) cluster: Option<String>,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// One screen: quorum, operation, disruption budget, alerts, members.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster status -w\n  \
        kubectl moncluster status -o json | jq .status.quorum.state")]
    Status {
        /// Keep it up to date until interrupted.
        #[arg(long, short)]
        watch: bool,
        /// Form of the output.
        #[arg(long, short, value_enum, default_value = "text")]
        output: Output,
    },
    /// The members, with their addresses, nodes, pods, volumes and stores.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster members\n  \
        kubectl moncluster members -o json | jq '.[].nodeName'")]
    Members {
        /// Form of the output.
        #[arg(long, short, value_enum, default_value = "text")]
        output: Output,
    },
    /// Give the place of a member to a new one, in one change of the monmap.
    ///
    /// The operator makes a newcomer, lets it copy the store, swaps the two, and removes the old one. It
    /// refuses while another member is out of quorum or no spare node is there.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster replace b --dry-run    says whether it would be accepted\n  \
        kubectl moncluster replace b --wait       returns when it is done; exit code 1 if it was refused")]
    Replace {
        /// The member's name, without `mon.`.
        member: String,
        #[command(flatten)]
        ask: Ask,
    },
    /// Let the leader hand over to another member.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster step-down --wait\n  \
        kubectl moncluster step-down --dry-run    says whether it would be accepted")]
    StepDown {
        #[command(flatten)]
        ask: Ask,
    },
    /// Roll out again a spec that the operator has rolled back.
    ///
    /// Use it when the cause was outside of the spec, such as an image that had not been pushed yet.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster retry\n  \
        kubectl moncluster retry --dry-run    says whether it would be accepted")]
    Retry {
        #[command(flatten)]
        ask: Ask,
    },
    /// Let the members that are left go on, where a majority is lost for good, or the addresses of all.
    ///
    /// Without --lost it says who could go on, and changes nothing. Those who are named must never run again, and what they alone
    /// had acknowledged is lost. The operator brings the cluster back to size with new members.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster recover                     says who is there and what to type\n  \
        kubectl moncluster recover --lost b,c --wait   returns when there is a quorum\n  \
        kubectl moncluster recover --new-addresses     after volumes came to another Kubernetes cluster")]
    Recover {
        /// Members that are lost for good, separated by commas.
        #[arg(long, value_delimiter = ',')]
        lost: Vec<String>,
        /// Give members other addresses, as Kubernetes cannot give them their own again.
        #[arg(long)]
        new_addresses: bool,
        #[command(flatten)]
        ask: Ask,
    },
    /// Stop the operator from changing anything; it goes on to observe.
    #[command(
        after_help = "Sets spec.paused. Where a manifest is applied by GitOps, set it there instead.\n\n\
        Examples:\n  \
        kubectl moncluster pause\n  \
        kubectl moncluster pause -c sample --dry-run"
    )]
    Pause {
        /// Ask the API server whether it would be accepted, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Let the operator change things again.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster resume\n  \
        kubectl moncluster resume -c sample --dry-run")]
    Resume {
        /// Ask the API server whether it would be accepted, and change nothing.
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
        /// Ask the API server whether it would be accepted, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Start the monitors of a hibernated cluster.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster wake\n  \
        kubectl moncluster wake -c sample --dry-run")]
    Wake {
        /// Ask the API server whether it would be accepted, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Print what Rook or ceph-csi needs to use this cluster, as manifests.
    ///
    /// They hold the key of client.admin: for clients that may do less, put in another one.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster export --for rook --to rook-ceph | kubectl apply -f -\n  \
        kubectl moncluster export --for csi")]
    Export {
        /// The program that is to use it.
        #[arg(long = "for", value_enum)]
        consumer: Consumer,
        /// The namespace of whoever uses it; that of the MonCluster if not given.
        #[arg(long)]
        to: Option<String>,
    },
    /// Let a MonCluster be deleted where no operator runs any more.
    ///
    /// Takes the operator's finalizer off. Volumes, addresses and keys stay. An operator that runs does the same by itself, and
    /// puts the finalizer back on a MonCluster that is not being deleted.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster release -n ceph              what keeps the namespace in Terminating\n  \
        kubectl moncluster release -c sample --dry-run")]
    Release {
        /// Ask the API server whether it would be accepted, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Say what is wrong and what to do.
    ///
    /// Exit codes: 0 nothing; 2 something to look at; 3 the quorum is lost, at risk, or nobody looks after it;
    /// 1 it could not be found out.
    #[command(after_help = "Examples:\n  \
        kubectl moncluster doctor\n  \
        kubectl moncluster doctor -n ceph -c sample")]
    Doctor,
}

/// How something is asked of the operator.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Ask {
    /// Say what would be asked and whether it would be accepted, and ask nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Return when it is done.
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) wait: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Output {
    /// For people.
    Text,
    /// For programs.
    Json,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    /// Every command's help ends with examples, and they are commands that are understood.
    #[test]
    fn examples_are_shown_and_understood() {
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
                assert!(parsed.is_ok(), "`{path} --help` shows what is not understood: {line}");
            }
        }
    }

    #[test]
    fn the_command_line_holds_together() {
        Arguments::command().debug_assert();
        let parsed = Arguments::parse_from(["x", "replace", "b", "--wait", "-n", "ceph"]);
        assert_eq!(parsed.namespace.as_deref(), Some("ceph"));
        assert!(matches!(parsed.command, Command::Replace { member, ask } if member == "b" && ask.wait));
    }
}
