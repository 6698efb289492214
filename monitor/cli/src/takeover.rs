//! `mon check-takeover`: lists what would not work on moncluster's monitors, for a running cluster or a stopped monitor.
//! `mon takeover` (`switch.rs`) runs the same checks.

mod compare;
mod copies;
mod host;
mod join;
mod local;
mod maps;
mod problems;
mod quorum;
mod rehearse;
mod rollback;
mod running;
mod space;
mod switch;
mod systemd;
mod unit;
mod way_back;

use std::path::{Path, PathBuf};

use clap::Args;
use mon_client::ceph_conf::{CephConf, normal_name};
use mon_daemon::exit::{Exit, Failed};
use mon_types::entity::EntityName;

use self::problems::{Facts, SetOption};

pub(crate) use self::switch::{SwitchArgs, switch};
pub(crate) use self::systemd::{Program, advice_for_ceph_mon_unit};

#[derive(Debug, Args)]
struct ClusterArgs {
    /// ceph.conf of the cluster; its options for monitors are checked too [default: /etc/ceph/ceph.conf]
    #[arg(long, short = 'c', env = "CEPH_CONF", value_name = "FILE")]
    conf: Option<PathBuf>,
    /// cephx user to authenticate as; a check needs mon 'allow r', and a switch mon 'allow *'
    #[arg(long, short = 'n', value_name = "TYPE.ID", default_value = "client.admin")]
    name: EntityName,
    /// Keyring with the user's key; overrides the keyring in ceph.conf
    #[arg(long, short = 'k', value_name = "FILE")]
    keyring: Option<PathBuf>,
    /// Options, commands or cap profiles, separated by commas, that are no problem although moncluster lacks them
    #[arg(long, value_name = "OPTION", value_delimiter = ',')]
    ignore_option: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct TakeoverArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Check a stopped ceph-mon instead, on a copy of its data directory in $TMPDIR or /var/tmp; nothing is contacted
    #[arg(long, value_name = "DATA_DIR")]
    rehearse: Option<PathBuf>,
    /// Name of that monitor, without `mon.`, if the path does not show it
    #[arg(long, short = 'i', value_name = "NAME", requires = "rehearse")]
    id: Option<String>,
}

/// The results, one line each.
#[derive(Debug, Default)]
struct Report {
    checked: Vec<String>,
    problems: Vec<String>,
    skipped: Vec<&'static str>,
}

impl Report {
    fn checked(&mut self, what: String) {
        self.checked.push(what);
    }

    /// Prints why a check cannot run here, and remembers it for the last line.
    fn skip(&mut self, what: &'static str, why: &str) {
        println!("not checked: {what}, because {why}");
        self.skipped.push(what);
    }

    /// Prints the results, and fails if there is a problem.
    fn conclude(&self) -> Result<(), String> {
        self.checked.iter().for_each(|what| println!("checked: {what}"));
        self.problems.iter().for_each(|problem| println!("problem: {problem}"));
        match self.problems.len() {
            0 => Ok(()),
            count => Err(format!("not ready for takeover: {count} problem(s)")),
        }
    }

    fn problem(&mut self, problem: String) {
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }
}

pub(crate) fn run(args: TakeoverArgs) -> Result<Exit, Failed> {
    let mut report = Report::default();
    let unchecked = match &args.rehearse {
        Some(data) => rehearse::run(&args, data, &mut report)
            .map(|()| "the quorum and its clients (run without --rehearse)"),
        None => running::run(&args.cluster, true, &mut report)
            .map(|()| "the store (see --rehearse), clients that are not connected now"),
    }?;
    report.conclude().map_err(|why| Failed::new(Exit::Failure, why))?;
    report.skipped.push(unchecked);
    println!("ready for takeover. Not checked: {}, and other hosts", report.skipped.join(", "));
    Ok(Exit::Success)
}

/// Checks the state of the cluster, together with the options in a ceph.conf.
fn check_facts(
    facts: &mut Facts,
    conf: Option<&Path>,
    args: &ClusterArgs,
    report: &mut Report,
) -> Result<(), Failed> {
    if let Some(path) = conf {
        let conf = CephConf::read(path)?;
        for section in conf.sections() {
            facts.options.extend(conf.section(section).iter().map(|setting| SetOption {
                source: path.display().to_string(),
                section: section.to_owned(),
                name: setting.key.clone(),
                value: setting.value.clone(),
            }));
        }
    }
    facts.options.retain(|option| !args.ignore_option.iter().any(|name| normal_name(name) == option.name));
    let map = &facts.monmap;
    println!("cluster {}: release {}, monitors {}", map.fsid, map.min_mon_release, map.ranks.join(", "));
    problems::find(facts).into_iter().for_each(|problem| report.problem(problem));
    Ok(())
}
