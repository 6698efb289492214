//! Command-line parsing: `mon COMMAND ...`, and the `ceph-mon` syntax when the binary is invoked under that name.

pub(crate) mod ceph_mon;
pub(crate) mod groups;
pub(crate) mod recovery;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgMatches, Args, FromArgMatches, Parser, Subcommand};
use mon_types::addr::AddrVec;

use crate::bench::BenchArgs;
use crate::ctl::Ctl;
use mon_daemon::config::ceph_conf::CephConf;
use mon_daemon::exit::Failed;
use mon_daemon::offline::salvage::LostMaps;
use mon_daemon::startup::host;
use mon_options::{BadYaml, Group, Kind, MonName, Options, Row, Source, Update, YamlConf, flag_name};
use mon_types::release::Release;

/// A parsed `ceph-mon` command line.
#[derive(Debug)]
pub(crate) enum Invocation {
    Perform {
        action: Action,
        options: Box<Options>,
    },
    /// Print one option or all, as the local sources set them.
    ShowConfig {
        name: Option<String>,
        options: Box<Options>,
    },
    Help,
    Version,
    /// `--report-crash` after an exit that needs no report.
    Nothing,
}

/// An operation on a monitor's data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Action {
    /// Run the monitor. With `force_sync` it first copies the store of another monitor.
    Run { foreground: bool, force_sync: bool },
    /// Create the data directory.
    Mkfs { monmap: Option<PathBuf> },
    /// Write the newest monmap of the store to a file.
    ExtractMonmap(PathBuf),
    /// Store the monmap from a file as the newest one.
    InjectMonmap(PathBuf),
    /// Create the data directory from a backup.
    Restore { backup: String, members: Vec<(String, AddrVec)> },
    /// Replace a damaged store by its readable part.
    Salvage(LostMaps),
    /// Write a crash report for the signal that has ended the monitor.
    ReportCrash(String),
    /// Keep only these members in the store's newest monmap, optionally at new addresses.
    ShrinkMonmap { keep: Vec<String>, moved: Vec<(String, SocketAddr)>, is_confirmed: bool },
    /// End a recovery without its fence and its pause, so that ceph-mon can run the store.
    AbandonRecovery { is_confirmed: bool },
}

/// The command line of `mon`.
#[derive(Debug, Parser)]
#[command(
    name = "mon",
    version = concat!(env!("CARGO_PKG_VERSION"), " (commit ", env!("COMMIT"), ")"),
    about = "A Ceph monitor, with tools to test, inspect and benchmark it",
    propagate_version = true,
    max_term_width = 110,
    after_help = "Examples:\n  \
        mon dev up --dir /tmp/cluster                   start three monitors in one directory\n  \
        mon status                                      show the status of a local monitor\n  \
        mon member list -o json                         list the monitors as JSON\n  \
        mon run --name a --config /etc/moncluster.yaml  run one monitor in the foreground\n\n\
        When invoked as ceph-mon or as `mon ceph-mon ...`, it accepts ceph-mon's command line."
)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The subcommands of `mon`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a monitor
    #[command(after_help = "Examples:\n  \
        mon run --name a --ceph-conf /etc/ceph/ceph.conf\n  \
        MON_NAME=a mon run --config mon.yaml --log-to-stderr true")]
    Run {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// Detach once the monitor is listening
        #[arg(long)]
        background: bool,
    },
    /// Create the data directory of a new monitor
    #[command(after_help = "Examples:\n  \
        mon mkfs --name a --ceph-conf /etc/ceph/ceph.conf --keyring mon.keyring --monmap monmap\n  \
        mon mkfs --name a --config /etc/moncluster.yaml    if fsid and addresses are in the file")]
    Mkfs {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// Monmap file (from `ceph mon getmap`, monmaptool or extract-monmap); by default the monmap is built from
        /// mon_host and mon_initial_members
        #[arg(long, value_name = "FILE")]
        monmap: Option<PathBuf>,
    },
    #[command(flatten)]
    Recovery(recovery::Command),
    ExportKeys(crate::export_keys::ExportKeysArgs),
    /// List what would not work if a running Ceph cluster moved to moncluster
    ///
    /// Changes nothing. Exits with 1 if there is a problem, or if the cluster or the store cannot be read.
    #[command(after_help = "Examples:\n  \
        mon check-takeover\n  \
        mon check-takeover --rehearse /var/lib/ceph/mon/ceph-a    while ceph-mon is stopped\n  \
        mon check-takeover --conf ceph.conf --name client.check --keyring check.keyring")]
    CheckTakeover(crate::takeover::TakeoverArgs),
    /// Switch this host's monitor from ceph-mon to moncluster, and back if it does not join the quorum
    #[command(after_help = "Examples:\n  mon takeover --dry-run\n  mon takeover")]
    Takeover(crate::takeover::SwitchArgs),
    /// Switch this host's monitor from moncluster to ceph-mon, and back if it does not join the quorum
    #[command(after_help = "Examples:\n  mon rollback --dry-run\n  mon rollback")]
    Rollback(crate::takeover::SwitchArgs),
    /// Show what a Ceph command would do to the OSD map, PGs, OSDs and clients
    ///
    /// Runs the command on a copy of the maps, and changes nothing. Needs mon 'allow r', and works with ceph-mon too. Exits
    /// with 1 if the monitors would reject the command.
    #[command(after_help = "Examples:\n  \
        mon preview -- osd crush reweight osd.3 0\n  \
        mon preview -o json -- osd setcrushmap -i crush.bin\n  \
        mon preview --file commands.txt")]
    Preview(crate::changes::PreviewArgs),
    /// List the recent changes to CRUSH, pools, weights, upmaps and flags, with their users and commands
    ///
    /// Needs mon 'allow r', and works with ceph-mon too.
    #[command(after_help = "Examples:\n  mon history\n  mon history --epochs 20 -o json")]
    History(crate::changes::HistoryArgs),
    /// Revert the placement changes of an OSD map epoch, with the upmaps that it dropped
    ///
    /// Shows a preview, and asks before it changes anything. Needs mon 'allow rw'.
    #[command(after_help = "Examples:\n  mon undo 4711\n  mon undo 4711 --yes -o json")]
    Undo(crate::changes::UndoArgs),
    /// List the sessions of all monitors, with each client's release, protocol, key type and the monitor address in use
    ///
    /// Needs mon 'allow rwx', and works with ceph-mon too. Exits with 1 if a monitor in the quorum cannot be asked.
    #[command(after_help = "Examples:\n  \
        mon clients --older-than reef    who breaks at this require-min-compat-client\n  \
        mon clients --protocol v1        who breaks without msgr1\n  \
        mon clients --address 10.0.0.1 -o json")]
    Clients(crate::changes::ClientsArgs),
    #[command(flatten)]
    Ctl(Ctl),
    /// Benchmark a cluster, optionally against ceph-mon or etcd
    #[command(after_help = "Examples:\n  \
        mon bench put --conf /tmp/cluster/ceph.conf --peer ceph\n  \
        mon bench failover --conf /tmp/cluster/ceph.conf")]
    Bench(BenchArgs),
    /// Run a development cluster of monitors in one local directory
    #[command(after_help = "Examples:\n  \
        mon dev up --dir /tmp/cluster\n  \
        mon dev kill --dir /tmp/cluster --mon a\n  \
        mon dev down --dir /tmp/cluster --delete")]
    Dev(crate::dev::DevArgs),
    /// Print the completion script for a shell
    #[command(after_help = "Examples:\n  \
        mon completions bash    save it as /etc/bash_completion.d/mon")]
    Completions {
        /// Shell to generate completions for
        shell: clap_complete::Shell,
    },
    /// Write the man pages to a directory
    #[command(after_help = "Examples:\n  \
        mon man /usr/local/share/man/man1")]
    Man {
        /// Output directory; created if it does not exist
        folder: PathBuf,
    },
    /// Run with ceph-mon's command-line syntax
    #[command(
        name = "ceph-mon",
        disable_help_flag = true,
        disable_version_flag = true,
        after_help = "Examples:\n  \
            mon ceph-mon --help                             the options of ceph-mon\n  \
            mon ceph-mon --id a --conf /etc/ceph/ceph.conf --foreground"
    )]
    CephMon {
        /// Arguments of ceph-mon
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
}

/// The monitor's name and options.
#[derive(Debug, Args)]
pub(crate) struct MonitorArgs {
    /// Name of the monitor, without `mon.`
    #[arg(long, short = 'n', env = "MON_NAME", value_name = "NAME")]
    name: Option<String>,
    /// YAML configuration file
    #[arg(long, short = 'c', env = "MON_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Also read this ceph.conf; the YAML file overrides it. Also named --conf
    #[arg(long, alias = "conf", env = "MON_CEPH_CONF", value_name = "FILE")]
    ceph_conf: Option<PathBuf>,
    /// Cluster name, as used in paths
    #[arg(long, env = "MON_CLUSTER", value_name = "NAME")]
    cluster: Option<String>,
    #[command(flatten)]
    options: OptionFlags,
}

/// One flag for each option in the option table.
#[derive(Debug, Clone, Default)]
struct OptionFlags(Vec<(String, String, Source)>);

/// The sources of option values.
#[derive(Debug, Default)]
pub(crate) struct Sources {
    pub(crate) id: String,
    pub(crate) cluster: String,
    /// Must be readable if given.
    pub(crate) ceph_conf: Option<PathBuf>,
    /// Whether the command line is `ceph-mon`'s, which searches the default locations when no file is given.
    pub(crate) as_ceph_mon: bool,
    pub(crate) yaml: Option<YamlConf>,
    /// Name, value and source of the options on the command line.
    pub(crate) options: Vec<(String, String, Source)>,
}

impl Sources {
    /// Reads the configuration files and merges all sources.
    pub(crate) fn merge(self, variable: impl Fn(&str) -> Option<String>) -> Result<Options, Failed> {
        let mut options = Options::new(MonName { id: self.id, cluster: self.cluster })
            .given_to_ceph_mon(self.as_ceph_mon)
            .in_process(host::short_name(&variable), std::process::id());
        let found = || find_default_ceph_conf(&options.who().cluster, &variable);
        let path = self.ceph_conf.or_else(|| if self.as_ceph_mon { found() } else { None });
        if let Some(path) = path {
            options.set_from_ceph_conf(CephConf::read(&path)?.entries(), &path);
        }
        if let Some(yaml) = self.yaml {
            yaml.set(&mut options)?;
        }
        if let Some(keyring) = variable("CEPH_KEYRING").filter(|_| self.as_ceph_mon) {
            options.set("keyring", keyring, Source::Environment("CEPH_KEYRING".into()));
        }
        options.set_from_environment(variable);
        for (name, value, source) in self.options {
            options.set(&name, value, source);
        }
        Ok(options)
    }
}

fn read_yaml(path: &Path) -> Result<YamlConf, BadYaml> {
    let text = std::fs::File::open(path).and_then(mon_types::input::read_text).map_err(|error| BadYaml {
        path: path.into(),
        why: format!("cannot be read: {error}; check the path and the file's permissions"),
    })?;
    let is_ini = text.lines().any(|line| line.trim() == "[global]");
    let advice = if is_ini { "; it looks like a ceph.conf, which --conf takes" } else { "" };
    YamlConf::parse(path, &text).map_err(|bad| BadYaml { why: bad.why + advice, ..bad })
}

/// Searches Ceph's default locations for the configuration file.
fn find_default_ceph_conf(cluster: &str, variable: impl Fn(&str) -> Option<String>) -> Option<PathBuf> {
    let file = format!("{cluster}.conf");
    let home = variable("HOME").map(|home| Path::new(&home).join(".ceph"));
    let folders = [Some(PathBuf::from("/etc/ceph")), home, Some(PathBuf::from("."))];
    folders.into_iter().flatten().map(|folder| folder.join(&file)).find(|path| path.exists())
}

impl MonitorArgs {
    /// Returns the options, merged with those from the configuration files.
    pub(crate) fn options(self) -> Result<Options, Failed> {
        let yaml = self.config.as_deref().map(read_yaml).transpose()?;
        let from_yaml = |key| yaml.as_ref().and_then(|yaml: &YamlConf| yaml.name_key(key)).map(str::to_owned);
        let Some(id) = self.name.or_else(|| from_yaml("name")) else {
            let message = "missing monitor name: pass --name NAME, or set 'name' in the configuration";
            return Err(Failed::new(mon_daemon::exit::Exit::Usage, message));
        };
        let cluster = self.cluster.or_else(|| from_yaml("cluster")).unwrap_or_else(|| "ceph".into());
        if cluster.is_empty() {
            let message = "the cluster name is empty: pass --cluster NAME, or leave it out for 'ceph'";
            return Err(Failed::new(mon_daemon::exit::Exit::Usage, message));
        }
        let sources = Sources {
            id,
            cluster,
            ceph_conf: self.ceph_conf,
            as_ceph_mon: false,
            yaml,
            options: self.options.0,
        };
        sources.merge(|name| std::env::var(name).ok())
    }
}

impl Args for OptionFlags {
    fn augment_args(command: clap::Command) -> clap::Command {
        command.args(mon_options::rows().map(option_flag))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for OptionFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = mon_options::rows().filter_map(|row| {
            Some((row.name.to_owned(), matches.get_one::<String>(row.name)?.clone(), Source::CommandLine))
        });
        Ok(Self(given.collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn option_flag(row: &'static Row) -> Arg {
    let default = match row.spec(Release::Tentacle) {
        spec if spec.daemon_default.unwrap_or(spec.default).is_empty() => String::new(),
        spec => format!(" [default: {}]", spec.daemon_default.unwrap_or(spec.default)),
    };
    let runtime = if row.update == Update::Runtime { " [runtime]" } else { "" };
    let long = flag_name(row.name);
    let spellings = row.names().flat_map(|name| [flag_name(name), name.replace('_', "-")]);
    let aliases: BTreeSet<String> = spellings.filter(|alias| *alias != long).collect();
    let arg = Arg::new(row.name)
        .long(long)
        .aliases(aliases)
        .help(format!("{}{default}{runtime}", row.help))
        .help_heading(row.group.heading())
        .hide_short_help(!matches!(row.group, Group::Identity | Group::Http));
    match row.kind {
        Kind::Bool => arg
            .value_name("BOOL")
            .num_args(0..=1)
            .default_missing_value("true")
            .hide_possible_values(true)
            .value_parser(PossibleValuesParser::new(["true", "false", "yes", "no", "on", "off", "1", "0"])),
        Kind::Path => arg.value_name("PATH"),
        Kind::Size => arg.value_name("SIZE"),
        Kind::Duration => arg.value_name("DURATION"),
        Kind::Integer | Kind::Percent | Kind::Float => arg.value_name("N").allow_negative_numbers(true),
        Kind::Text => arg.value_name("VALUE"),
        Kind::Secret => arg.value_name("SECRET"),
    }
}

#[cfg(test)]
mod docs_test;
#[cfg(test)]
mod help_test;

#[cfg(test)]
mod tests {
    use clap::CommandFactory;
    use mon_options::opt;

    use super::*;

    fn options(line: &str) -> Options {
        match Cli::try_parse_from(line.split(' ')).unwrap().command {
            Command::Run { monitor, .. } => monitor.options().unwrap(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn clap_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn flags_override_yaml_and_ceph_conf() {
        let folder = tempfile::tempdir().unwrap();
        let (yaml, conf) = (folder.path().join("m.yaml"), folder.path().join("ceph.conf"));
        std::fs::write(&yaml, "name: x\nmon:\n  data: /from/yaml\n  lease: 2\n").unwrap();
        std::fs::write(&conf, "[mon.x]\nmon data = /from/conf\nkeyring = /from/conf\npaxos min = 9\n")
            .unwrap();
        let line =
            format!("mon run -c {} --ceph-conf {} --lease 3 --learner", yaml.display(), conf.display());
        let options = options(&line);
        assert_eq!(options.who().id, "x");
        assert_eq!(options.get(opt::MON_LEASE).as_secs(), 3);
        assert_eq!(options.text(opt::MON_DATA), Some("/from/yaml".into()));
        assert_eq!(options.text(opt::KEYRING), Some("/from/conf".into()));
        assert_eq!(options.get(opt::PAXOS_MIN), 9);
        assert!(options.get(opt::MON_LEARNER));
    }

    #[test]
    fn the_old_name_of_a_flag_works() {
        for flag in ["--http-patience", "--http-timeout", "--mon-http-timeout"] {
            assert_eq!(options(&format!("mon run -n a {flag} 3")).get(opt::MON_HTTP_TIMEOUT).as_secs(), 3);
        }
    }

    #[test]
    fn the_arguments_of_ceph_mon_pass_through() {
        let cli = Cli::try_parse_from(["mon", "ceph-mon", "--id", "a", "--help", "-f"]).unwrap();
        let Command::CephMon { arguments } = cli.command else { panic!() };
        assert_eq!(arguments, ["--id", "a", "--help", "-f"]);
    }
}
