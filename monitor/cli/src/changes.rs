//! `mon preview`, `mon history` and `mon undo`: changes to the OSD map, before and after they are made. `mon clients`: whom a
//! change would lock out.
//!
//! They run in the client, on what they read over Ceph's protocol. So all but `mon undo` also work with ceph-mon.

mod audit;
mod clients;
mod cluster;
mod coverage;
mod history;
mod impact;
mod peering;
mod sandbox;
mod show;
mod stopped;
mod words;

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use mon_daemon::exit::{Exit, Failed};
use mon_osdmap::OsdMap;
use mon_types::entity::EntityName;
use serde::Serialize;
use serde_json::json;

use self::cluster::Cluster;
use self::impact::Impact;
use self::sandbox::{Outcome, Sandbox};
use self::show::ChangeView;
use self::words::Request;
use crate::ctl::Output;

pub(crate) use self::clients::{ClientsArgs, clients};
pub(crate) use self::history::{HistoryArgs, history};

/// The cluster, the user and the output format.
#[derive(Debug, Args)]
struct Access {
    /// ceph.conf of the cluster
    #[arg(long, short = 'c', env = "CEPH_CONF", value_name = "FILE", default_value = "/etc/ceph/ceph.conf")]
    conf: PathBuf,
    /// cephx user to authenticate as
    #[arg(long, short = 'n', value_name = "TYPE.ID", default_value = "client.admin")]
    name: EntityName,
    /// Keyring with the user's key; overrides the keyring in ceph.conf
    #[arg(long, short = 'k', value_name = "FILE")]
    keyring: Option<PathBuf>,
    /// Output format; the table shortens long lists
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Debug, Args)]
pub(crate) struct PreviewArgs {
    #[command(flatten)]
    access: Access,
    /// File with one Ceph command per line, or - for standard input; the preview shows their combined effect
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "command")]
    file: Option<PathBuf>,
    /// Write the resulting OSD map to this file, for osdmaptool
    #[arg(long, value_name = "FILE")]
    save_map: Option<PathBuf>,
    /// Exit with 1 if the change would do harm, or if a part of its effect was not checked
    #[arg(long)]
    strict: bool,
    /// Ceph command as for the `ceph` CLI, with -i FILE for its input
    #[arg(last = true, required_unless_present = "file")]
    command: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct UndoArgs {
    #[command(flatten)]
    access: Access,
    /// OSD map epoch to revert, as listed by `mon history`
    #[arg(value_parser = clap::value_parser!(u32).range(2..), required_unless_present = "to")]
    epoch: Option<u32>,
    /// Revert all epochs after this one, with the balancer's upmaps; new OSDs and pools stay
    #[arg(long, value_name = "EPOCH", conflicts_with = "epoch")]
    to: Option<u32>,
    /// Proceed although the preview shows harm, such as inactive or less redundant PGs, or an OSD that becomes full
    #[arg(long)]
    yes_i_really_mean_it: bool,
    /// Do not ask for confirmation
    #[arg(long, short = 'y')]
    yes: bool,
}

/// What commands would do to a cluster.
#[derive(Debug, Serialize)]
struct Preview {
    /// The epoch of the map that the commands ran on.
    epoch: u32,
    /// The monitor's message for each command.
    replies: Vec<String>,
    changes: Vec<ChangeView>,
    #[serde(flatten)]
    impact: Impact,
    /// The connected clients that would stop, each with the reason.
    clients_stopped: Vec<String>,
    /// The harm between two commands that the last one has ended.
    between_commands: Vec<String>,
    /// The health checks that the new map raises.
    health_checks: BTreeSet<String>,
    /// What may stop I/O although the impact does not show it.
    not_checked: BTreeSet<String>,
    /// What could not be read from the cluster.
    notes: Vec<String>,
}

impl Preview {
    fn is_complete(&self) -> bool {
        self.not_checked.is_empty() && self.notes.is_empty()
    }

    fn harm(&self) -> Option<String> {
        self.impact
            .harm()
            .or_else(|| self.between_commands.first().or_else(|| self.clients_stopped.first()).cloned())
    }
}

pub(crate) fn preview(args: &PreviewArgs) -> Result<Exit, Failed> {
    let lines = match &args.file {
        Some(path) => words::split_lines(&read_input(path)?).map_err(usage)?,
        None => vec![(String::new(), args.command.clone())],
    };
    let cluster = Cluster::connect(&args.access)?;
    let parse = |(place, words): &(String, Vec<String>)| {
        Request::parse(cluster.release, place, words).map_err(|why| usage(format!("{place}{why}")))
    };
    let requests = lines.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
    let (mut preview, after) = run_in_sandbox(&cluster, &requests)?;
    preview.not_checked.extend(requests.iter().filter_map(|it| coverage::unchecked_effect(&it.command)));
    if let Some(path) = &args.save_map {
        std::fs::write(path, after.to_bytes_for(after.encode_features()))
            .map_err(|error| failure(format!("cannot write {}: {error}", path.display())))?;
    }
    match args.access.output {
        Output::Json => show::json(&preview)?,
        Output::Table => show::text(&(show::preview(&preview) + "Nothing was changed.\n"))?,
    }
    let doubt = preview
        .not_checked
        .first()
        .or_else(|| preview.notes.first())
        .map(|what| format!("not checked: {what}"));
    match preview.harm().or(doubt).filter(|_| args.strict) {
        Some(reason) => Err(failure(show::join(&[reason]).trim_end())),
        None => Ok(Exit::Success),
    }
}

pub(crate) fn undo(args: &UndoArgs) -> Result<Exit, Failed> {
    let cluster = Cluster::connect(&args.access)?;
    let (prefix, what) =
        if args.to.is_some() { ("osd undo-to", "all epochs after") } else { ("osd undo", "epoch") };
    let epoch = args.to.or(args.epoch).unwrap_or_default();
    let request = Request::new(json!({"prefix": prefix, "epoch": epoch}));
    let (preview, _) = run_in_sandbox(&cluster, std::slice::from_ref(&request))?;
    let (text, is_needed) = (show::preview(&preview), !preview.changes.is_empty());
    match args.access.output {
        Output::Table => show::text(&text)?,
        Output::Json if is_needed && !args.yes => eprint!("{text}"),
        Output::Json => {}
    }
    if let Some(harm) = preview.harm().filter(|_| is_needed && !args.yes_i_really_mean_it) {
        let harm = show::join(&[harm]);
        return Err(failure(format!(
            "nothing was changed: {}, so the undo needs --yes-i-really-mean-it",
            harm.trim_end()
        )));
    }
    if is_needed && !args.yes {
        confirm(&format!("{what} {epoch}"))?;
    }
    // The monitor checks again, because the map may have changed meanwhile.
    let result = cluster.undo(&request.command)?;
    match args.access.output {
        Output::Json => show::json(&json!({"preview": preview, "result": result}))?,
        Output::Table => show::text(&format!("{result}\n"))?,
    }
    Ok(Exit::Success)
}

fn confirm(what: &str) -> Result<(), Failed> {
    if !std::io::stdin().is_terminal() {
        return Err(failure("nothing was changed: standard input is no terminal, so confirm with --yes"));
    }
    eprint!("Undo {what}? [y/N] ");
    let mut answer = String::new();
    std::io::stderr().flush().and_then(|()| std::io::stdin().read_line(&mut answer)).map_err(failure)?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(failure("nothing was changed")),
    }
}

/// Runs the commands on a copy of the cluster's maps. Returns their effect, and the resulting map.
fn run_in_sandbox(cluster: &Cluster, requests: &[Request]) -> Result<(Preview, OsdMap), Failed> {
    let mut notes = Vec::new();
    let sandbox = Sandbox::copy(cluster, requests, &mut notes)?;
    let Outcome { replies, steps, steps_omitted, after, health_checks } = sandbox.run(requests)?;
    let present = sandbox::health_lines(&cluster.query(json!({"prefix": "health"}))?).collect();
    let before = &sandbox.before;
    let mut facts = cluster.facts([before, &after], &mut notes)?;
    let mut impact = Impact::between(before, &after, &facts);
    // The statistics of all PGs of a large cluster are hundreds of megabytes.
    if impact.bytes_moved > Some(0) {
        match cluster.pg_sizes(impact.pools_remapped) {
            Ok(sizes) => facts.pg_sizes = sizes,
            Err(error) => notes.push(format!("the sizes of the PGs are unknown: {error}")),
        }
        impact = Impact::between(before, &after, &facts);
    }
    let clients_stopped = stopped::find(cluster, [before, &after], &impact).unwrap_or_else(|why| {
        notes.push(format!("the clients that would stop are not named, which needs mon 'allow *': {why}"));
        Vec::new()
    });
    let harm = |(index, map): &(usize, OsdMap)| {
        let (harm, Request { command, place, .. }) =
            (Impact::between(before, map, &facts).harm_beyond(&impact)?, requests.get(*index)?);
        Some(format!("{place}{harm} after `ceph {}`", command["prefix"].as_str()?))
    };
    let between_commands = steps.iter().filter_map(harm).collect();
    let without_size = impact.osds_without_size.iter().map(|id| format!("osd.{id}")).collect::<Vec<_>>();
    let doubts = [
        cluster.unclean_pgs(&impact)?,
        (!without_size.is_empty() && facts.pool_bytes.is_some()).then(|| {
            format!(
                "whether the data fits on {}, whose size the manager does not report",
                without_size.join(", ")
            )
        }),
        impact.unchecked_space(),
        (steps_omitted > 0).then(|| format!("the last {steps_omitted} states between the commands")),
    ];
    let preview = Preview {
        epoch: before.epoch.0,
        replies,
        changes: before.changes_to(&after).into_iter().map(ChangeView::from).collect(),
        impact,
        clients_stopped,
        between_commands,
        health_checks: &health_checks - &present,
        not_checked: doubts.into_iter().flatten().collect(),
        notes,
    };
    Ok((preview, after))
}

/// Reads a file, or standard input for `-`.
fn read_input(path: &Path) -> Result<Vec<u8>, Failed> {
    match path.as_os_str() == "-" {
        true => mon_types::input::read(std::io::stdin()),
        false => std::fs::File::open(path).and_then(mon_types::input::read),
    }
    .map(|bytes| bytes.to_vec())
    .map_err(|error| usage(format!("cannot read {}: {error}", path.display())))
}

fn failure(why: impl std::fmt::Display) -> Failed {
    Failed::new(Exit::Failure, why)
}

fn usage(why: impl std::fmt::Display) -> Failed {
    Failed::new(Exit::Usage, why)
}
