//! Runs scenarios one after the other and prints a line for each, in the format of the standard test harness.

use std::process::{Command, ExitCode};
use std::time::Instant;

use anyhow::{Result, ensure};

use crate::scenario::{self, Scenario};
use crate::storage::SAMPLE_RELEASE;
use crate::world::World;

/// The selection of scenarios to run.
#[derive(Debug, Clone)]
pub(crate) struct Selection {
    /// Comma-separated words, one of which must be in the name.
    pub(crate) filter: String,
    /// Words that must not be in the name.
    pub(crate) exclude: Vec<String>,
}

/// After this many consecutive failures the cluster or the image is broken, and each further scenario would wait
/// minutes in vain.
const FAILURES_IN_A_ROW_MAX: usize = 3;

/// The results so far.
#[derive(Debug, Default)]
pub(crate) struct Results {
    failures: Vec<(&'static str, String)>,
    failures_in_a_row: usize,
}

impl Results {
    pub(crate) fn run(&mut self, world: &World, scenario: &Scenario) {
        let is_broken = self.failures_in_a_row == FAILURES_IN_A_ROW_MAX;
        let broken = is_broken.then(|| format!("{FAILURES_IN_A_ROW_MAX} scenarios in a row have failed"));
        if let Some(reason) = skip_reason(world, scenario).or(broken) {
            return println!("test {} ... skipped: {reason}", scenario.name);
        }
        println!("--> {}", scenario.name);
        let start = Instant::now();
        let (result, timings) = ((scenario.run)(world), world.timings.check());
        let result = result.and(timings);
        let seconds = start.elapsed().as_secs_f64();
        self.failures_in_a_row = if result.is_ok() { 0 } else { self.failures_in_a_row + 1 };
        match result {
            Ok(()) => println!("test {} ... ok ({seconds:.0} s)", scenario.name),
            Err(error) => {
                println!("test {} ... FAILED ({seconds:.0} s)\n    {error:#}", scenario.name);
                self.failures.push((scenario.name, format!("{error:#}")));
            }
        }
    }

    /// Prints the summary.
    pub(crate) fn finish(self, world: &World) -> ExitCode {
        world.timings.print();
        for (name, error) in &self.failures {
            println!("---- {name}\n{}\n", error.lines().next().unwrap_or_default());
        }
        if self.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}

impl Selection {
    /// Fails if a word of the filter selects no scenario.
    pub(crate) fn check(&self) -> Result<()> {
        for word in self.filter.split(',') {
            ensure!(
                self.scenarios().any(|it| it.name.contains(word)),
                "no scenario has '{word}' in its name"
            );
        }
        Ok(())
    }

    pub(crate) fn scenarios(&self) -> impl Iterator<Item = &'static Scenario> {
        let is_named = |name: &str| self.filter.split(',').any(|word| name.contains(word));
        scenario::ALL.iter().filter(move |scenario| {
            is_named(scenario.name) && !self.exclude.iter().any(|word| scenario.name.contains(word))
        })
    }
}

/// Returns the reason why a scenario cannot run here, if any.
fn skip_reason(world: &World, scenario: &Scenario) -> Option<String> {
    if world.kube.lab().is_none() && scenario.needs_nodes {
        return Some("it needs the local lab's nodes: unset KUBECONFIG".to_owned());
    }
    if scenario.needs_dual_stack && !crate::lab::is_dual_stack() {
        return Some("it needs IPv6: set DUAL_STACK=1".to_owned());
    }
    if scenario.needs_csi_images && crate::csi::images().is_none() {
        return Some(crate::csi::NO_IMAGES.to_owned());
    }
    if scenario.needs_ceph_image && !has_root(world, SAMPLE_RELEASE) {
        return Some(format!("no root with Ceph {SAMPLE_RELEASE} here (cargo xtask stock {SAMPLE_RELEASE})"));
    }
    let ceph = world.ceph_root.join("usr/bin/ceph");
    (scenario.needs_ceph_cli && !ceph.exists()).then(|| "no Ceph root here (cargo xtask stock 18)".to_owned())
}

/// Returns whether a release's root holds that release. It holds a later one if Debian no longer has it.
fn has_root(world: &World, release: u8) -> bool {
    let version =
        Command::new("chroot").arg(world.kube.ceph_root(release)).args(["ceph-osd", "--version"]).output();
    version.is_ok_and(|version| version.stdout.starts_with(format!("ceph version {release}.").as_bytes()))
}

/// Reports all selected scenarios as skipped, in lines that the caller counts.
pub(crate) fn skip_all(reason: &str, choice: &Selection) {
    for scenario in choice.scenarios() {
        println!("test {} ... skipped: {reason}", scenario.name);
    }
}

/// The function of a scenario.
pub(crate) type Run = fn(&World) -> Result<()>;
