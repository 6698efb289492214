//! A campaign: rounds of faults on one cluster, in a seeded order, and their report.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use mon_interop::outcome::RunOutcome;
use mon_sim::history::Operation;
use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha12Rng;

use crate::cluster::{Cluster, Kind, Plan, Tools};
use crate::disk::FileSystem;
use crate::fault::Class;
use crate::member::Member;
use crate::round::{self, Finals, RoundFailure, RoundSummary};

/// The parameters of a campaign.
#[derive(Debug, Clone)]
pub(crate) struct Campaign {
    /// Number of monitors.
    pub(crate) size: usize,
    /// Number of rounds in which a fault must take effect.
    pub(crate) rounds: u64,
    /// Determines everything but the timing.
    pub(crate) seed: u64,
    /// The fault classes to inject.
    pub(crate) classes: Vec<Class>,
    /// Distinguishes its network from those of concurrent campaigns.
    pub(crate) number: u8,
}

const SETTINGS: &str = "debug mon = 5\nmon data avail warn = 10\nmon data avail crit = 2";

/// Maximum total number of extra rounds, for faults that did not take effect.
const REPEATS: u64 = 10;

/// The result of a campaign.
#[derive(Debug, Default)]
pub(crate) struct Report {
    /// All rounds.
    pub(crate) outlines: Vec<RoundSummary>,
    /// The reason why it ended early.
    pub(crate) failure: Option<String>,
    /// Fault classes that are unavailable here, with the reason.
    pub(crate) skipped: Vec<String>,
}

/// Runs a campaign in a directory, which keeps everything needed to debug a failure.
pub(crate) fn run(campaign: &Campaign, folder: &Path, tools: &Tools) -> Report {
    let mut account = Report::default();
    let mut history = Vec::new();
    // Declared here to outlive a failure: its disks stay mounted until it is dropped.
    let mut cluster = None;
    if let Err(error) = run_rounds(campaign, folder, tools, &mut account, &mut history, &mut cluster) {
        let monitors = cluster.as_mut().map_or(&mut [][..], |cluster| &mut cluster.monitors);
        monitors.iter_mut().for_each(|member| member.process.kill());
        let kept = save_failure(folder, monitors, &history);
        account.failure = Some(format!(
            "cluster of {}, round {}: {error:#}\n{}",
            campaign.size,
            account.outlines.len() + 1,
            kept.unwrap_or_else(|error| format!("(and nothing could be kept: {error:#})"))
        ));
    }
    account
}

fn run_rounds(
    campaign: &Campaign,
    folder: &Path,
    tools: &Tools,
    account: &mut Report,
    history: &mut Vec<Operation>,
    cluster: &mut Option<Cluster>,
) -> Result<()> {
    let size = campaign.size;
    let plan = Plan {
        folder,
        ceph_root: None,
        tools,
        size,
        stretch: false,
        for_kernel: false,
        file_system: FileSystem::Small,
    };
    let cluster = cluster.insert(
        Cluster::create(plan, campaign.number, Kind::Moncluster, SETTINGS)
            .with_context(|| format!("a cluster of {size}"))?,
    );
    cluster.wait_until_settled()?;
    let mut rng = ChaCha12Rng::seed_from_u64(campaign.seed);
    let classes = available_classes(campaign, cluster, account);
    let mut deck: Vec<Class> = Vec::new();
    let mut finals = Finals::new();
    let (mut counted, mut number) = (0, 0);
    while counted < campaign.rounds && number < campaign.rounds + REPEATS && !classes.is_empty() {
        if deck.is_empty() {
            deck.clone_from(&classes);
            deck.shuffle(&mut rng);
        }
        let Some(class) = deck.pop() else { break };
        match round::run(cluster, class, number, &mut finals, &mut rng) {
            Ok(outline) => {
                println!(
                    "    {size} monitors, round {:>3}: {class:<10} {} answers, {} unknown, longest gap {:>4} ms, \
                     recovered after {:>4} ms: {}",
                    number + 1,
                    outline.answered,
                    outline.unknown,
                    outline.gap.as_millis(),
                    outline.healed.as_millis(),
                    outline.fault.as_deref().unwrap_or("did not happen, does not count"),
                );
                counted += u64::from(outline.fault.is_some());
                account.outlines.push(outline);
            }
            Err(RoundFailure { why, history: seen }) => {
                *history = seen;
                return Err(why.context(format!("fault {class}")));
            }
        }
        number += 1;
    }
    cluster.wait_until_settled()?;
    cluster.compare_stores().context("after the last round")
}

/// Returns the fault classes whose tools are available.
fn available_classes(campaign: &Campaign, cluster: &Cluster, account: &mut Report) -> Vec<Class> {
    let mut missing: BTreeMap<Class, &str> = BTreeMap::new();
    if cluster.faketime.is_none() {
        missing.insert(Class::Clock, "libfaketime is not installed (apt-get install faketime)");
    }
    if !cluster.monitors.iter().all(|member| member.disk.can_freeze()) {
        missing.extend(
            [Class::DiskSlow, Class::DiskHung, Class::AllSlow]
                .map(|class| (class, "no loop device with ext4 can be mounted")),
        );
    }
    if !cluster.network.can_delay() {
        missing.insert(Class::Distant, "the kernel has no VXLAN");
    }
    let (impossible, possible): (Vec<Class>, Vec<Class>) =
        campaign.classes.iter().partition(|class| missing.contains_key(class));
    account.skipped = impossible.iter().map(|class| format!("{class}: {}", missing[class])).collect();
    possible
}

/// Saves what is needed to debug a failure, and returns a description of the files.
fn save_failure(folder: &Path, monitors: &[Member], history: &[Operation]) -> Result<String> {
    let mut text = String::from("client key action invoked_us returned_us outcome\n");
    let mut sorted: Vec<&Operation> = history.iter().collect();
    sorted.sort_by_key(|operation| (operation.key, operation.invoked));
    for o in sorted {
        text.push_str(&format!(
            "{} {} {:?} {} {} {:?}\n",
            o.client,
            o.key.0,
            o.action,
            o.invoked.as_micros(),
            o.returned.as_micros(),
            o.outcome
        ));
    }
    fs::write(folder.join("history.txt"), text)?;
    // The disks are mounted only for this process, so copy the stores.
    let stores = folder.join("stores");
    fs::create_dir_all(&stores)?;
    for member in monitors {
        RunOutcome::run(Command::new("cp").arg("-a").arg(member.data()).arg(stores.join(&member.name)), "")?
            .ok()?;
    }
    let place = folder.display();
    Ok(format!(
        "files for debugging:\n  \
         {place}/history.txt   what clients saw in the failed round, by register and time\n  \
         {place}/log/          the monitors' logs\n  \
         {place}/stores/NAME   their stores, for ceph-kvstore-tool"
    ))
}

/// Formats a table with one line per fault class.
pub(crate) fn table(outlines: &[RoundSummary]) -> String {
    let mut text = format!(
        "{:<10} {:>6} {:>6} {:>9} {:>8} {:>9} {:>9}\n",
        "fault", "rounds", "missed", "answers", "unknown", "gap ms", "heal ms"
    );
    for class in Class::NEMESIS {
        let of_class: Vec<&RoundSummary> = outlines.iter().filter(|outline| outline.class == class).collect();
        if of_class.is_empty() {
            continue;
        }
        let counted = of_class.iter().filter(|outline| outline.fault.is_some()).count();
        let longest = |time: fn(&RoundSummary) -> Duration| {
            of_class.iter().map(|outline| time(outline)).max().unwrap_or_default().as_millis()
        };
        text.push_str(&format!(
            "{class:<10} {counted:>6} {:>6} {:>9} {:>8} {:>9} {:>9}\n",
            of_class.len() - counted,
            of_class.iter().map(|outline| outline.answered).sum::<usize>(),
            of_class.iter().map(|outline| outline.unknown).sum::<usize>(),
            longest(|outline| outline.gap),
            longest(|outline| outline.healed),
        ));
    }
    text
}
