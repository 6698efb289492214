//! The project's tooling. `gate.rs`, `system.rs` and `soak.rs` have the three tiers of tests.

mod ceph_test;
mod chart;
mod conda;
mod crds;
mod demo;
mod disk_space;
mod dist;
mod fix;
mod gate;
mod hosts;
mod image;
mod interop;
mod k8s;
mod kernel;
mod licenses;
mod machine;
mod native;
mod nemesis;
mod output;
mod paths;
mod previous;
mod qualify;
mod release_gate;
mod report;
mod sim;
mod site;
mod soak;
mod stock;
mod system;
mod tidy;

use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

use crate::machine::Access;
use crate::report::Report;

#[derive(Parser)]
#[command(
    name = "cargo xtask",
    about = "Development tasks: setup, Ceph roots, tests, the demo, tidy",
    after_help = "Examples:\n  \
        cargo xtask check          before a commit\n  \
        cargo xtask test           before a review\n  \
        cargo xtask k8s up         a Kubernetes cluster on this machine"
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Install the packages that the build needs (RocksDB, libclang, g++) and debootstrap.
    #[command(after_help = "Examples:\n  \
        cargo xtask setup")]
    Setup,
    /// Build a chroot with unmodified Ceph for each release, outside the clone.
    #[command(after_help = "Examples:\n  \
        cargo xtask stock\n  \
        cargo xtask stock 18 20")]
    Stock {
        /// Ceph releases. Default: 16, 18 and 20. Only the soak needs 14.
        #[arg(value_parser = clap::value_parser!(u8).range(14..=20))]
        releases: Vec<u8>,
    },
    /// Run the tests that need no root: unit, store and daemon tests, and samples of the simulator and crash points.
    #[command(after_help = "Examples:\n  \
        cargo xtask test")]
    Test {
        /// Has no effect, because these tests need no Ceph.
        #[arg(long = "no-interop", hide = true)]
        _no_interop: bool,
    },
    /// Run the fixed list of tests with real Ceph, real faults and real Kubernetes. Needs root.
    #[command(after_help = "Examples:\n  \
        cargo xtask test-system\n  \
        cargo xtask test-system nemesis kubernetes")]
    TestSystem {
        /// Suites to run. Default: all.
        suites: Vec<system::Suite>,
    },
    /// Run suites in full, with fresh seeds. All parts together take many hours.
    #[command(after_help = "Examples:\n  \
        cargo xtask soak --list\n  \
        cargo xtask soak store interop-18\n  \
        cargo xtask soak --seed 7 sim    all parts named sim-*, repeatably")]
    Soak {
        /// Parts to run. A name also selects the parts that continue it after a hyphen. Default: all.
        parts: Vec<String>,
        /// Print the names of the parts instead of running them.
        #[arg(long)]
        list: bool,
        /// The first seed. Default: a fresh one.
        #[arg(long)]
        seed: Option<u32>,
        /// Cargo profile of the package in the parts `packages` and `hosts`: dist, release or dev.
        #[arg(long, default_value = "dist")]
        profile: String,
    },
    /// Run the soak parts that a release must pass. A pass counts while the part's inputs are unchanged.
    #[command(after_help = "Examples:\n  \
        cargo xtask release-gate\n  \
        cargo xtask release-gate --again sim model    although their passes count")]
    ReleaseGate {
        /// Run only these parts of the gate now. Runs of different parts may overlap, except for timed parts.
        #[arg(value_name = "PART")]
        only: Vec<String>,
        /// Parts to repeat although they have passed.
        #[arg(long, value_name = "PART", num_args = 1..)]
        again: Vec<String>,
    },
    /// Run the static checks: format, tidy, clippy, dependency policy.
    #[command(after_help = "Examples:\n  \
        cargo xtask check")]
    Check,
    /// Check the dependencies against the RustSec database, which is downloaded.
    #[command(after_help = "Examples:\n  \
        cargo xtask advisories")]
    Advisories,
    /// Print the licenses of the third-party code in the programs. Packages and images have them.
    #[command(after_help = "Examples:\n  \
        cargo xtask licenses")]
    Licenses,
    /// Build the docs as a site with a search, in target/site/book.
    #[command(after_help = "Examples:\n  \
        cargo xtask site")]
    Site,
    /// Format the code and apply automatic lint fixes.
    #[command(after_help = "Examples:\n  \
        cargo xtask fix")]
    Fix,
    /// Run only the interop tests against Ceph.
    #[command(after_help = "Examples:\n  \
        cargo xtask interop\n  \
        cargo xtask interop sync ::18    tests whose name contains 'sync' or '::18'")]
    Interop {
        /// Run only tests whose name contains one of these.
        filters: Vec<String>,
    },
    /// Run the differential tester: the same seeded steps on ceph-mon and on moncluster.
    #[command(
        disable_help_flag = true,
        after_help = "Examples:\n  \
            cargo xtask differ --help             its options\n  \
            cargo xtask differ --release 18 --seed 7\n  \
            cargo xtask differ --live --steps 50"
    )]
    Differ {
        /// The tester's options.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Record a ceph-mon's commands, options and messages into the data files; `git diff` shows what changed.
    #[command(after_help = "Examples:\n  \
        cargo xtask capture 20")]
    Capture {
        /// The Ceph release. Debian has 16, 18 and 20; for another one, put a root with Ceph beside theirs.
        release: u8,
    },
    /// Compare a Ceph build with moncluster: its commands and options, random steps, and a takeover with rollback.
    #[command(after_help = "Examples:\n  \
        cargo xtask qualify ceph.tar      from `skopeo copy docker://quay.io/ceph/ceph:v19 oci-archive:ceph.tar`")]
    Qualify {
        /// An OCI or Docker archive, or a root directory, with Ceph's daemons, `ceph` and python3-rados.
        build: std::path::PathBuf,
        /// The number of steps of the differential tester.
        #[arg(long, default_value_t = 5000)]
        steps: usize,
    },
    /// Check the Helm chart: generated files, lint, golden files, alert rules.
    #[command(after_help = "Examples:\n  \
        cargo xtask chart\n  \
        cargo xtask chart --bless    writes the generated files")]
    Chart {
        /// Write the generated files.
        #[arg(long)]
        bless: bool,
    },
    /// Generate the CustomResourceDefinitions from the types of operator/api.
    #[command(after_help = "Examples:\n  \
        cargo xtask crds\n  \
        cargo xtask crds --check")]
    Crds {
        /// Only check that the files are up to date.
        #[arg(long)]
        check: bool,
    },
    /// Build the container image of the monitor, operator and kubectl plugin; with --from, a Ceph image for Rook
    /// and cephadm.
    #[command(after_help = "Examples:\n  \
        cargo xtask image -o moncluster.tar\n  \
        cargo xtask image --from ceph.tar -o ceph-moncluster.tar\n  \
        cargo xtask image --profile image    quicker to build")]
    Image {
        /// Replace ceph-mon in this unmodified image of Ceph 18, 19 or 20: an OCI or docker archive, or a root
        /// directory.
        #[arg(long, value_name = "IMAGE")]
        from: Option<std::path::PathBuf>,
        /// With --from: use this `mon` binary instead of building one.
        #[arg(long, value_name = "FILE", requires = "from")]
        mon: Option<std::path::PathBuf>,
        /// Cargo profile: dist, release, image (quicker) or dev.
        #[arg(long, default_value = "dist")]
        profile: String,
        /// Path of the archive. Default: beside the programs.
        #[arg(long, short)]
        out: Option<std::path::PathBuf>,
    },
    /// Build the release files: a tarball, a .deb and an .rpm of mon, the chart archive, and checksums.
    #[command(after_help = "Examples:\n  \
        cargo xtask dist\n  \
        cargo xtask dist --profile dev --test    quicker to build; also installs the .deb")]
    Dist {
        /// Cargo profile: dist, release or dev.
        #[arg(long, default_value = "dist")]
        profile: String,
        /// Install the .deb in Debian 12 and 13, and run the commands of the host guides there.
        #[arg(long)]
        test: bool,
    },
    /// Run a real Kubernetes cluster on this machine: `k8s up`, `k8s test`, `k8s node-kill n2`, ...; see `k8s
    /// --help`.
    #[command(
        disable_help_flag = true,
        after_help = "Examples:\n  \
            cargo xtask k8s --help                its commands\n  \
            cargo xtask k8s up\n  \
            cargo xtask k8s test drain            the scenarios whose name contains 'drain'"
    )]
    K8s {
        /// Arguments for the test harness.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Run a demo: three monitors, the `ceph` CLI, a leader failure and membership changes.
    #[command(after_help = "Examples:\n  \
        cargo xtask demo")]
    Demo,
    /// Simulate whole clusters in one thread: `sim --seeds N`, `sim --seed N --minimize`, `sim bugs`, `sim hashes`.
    #[command(after_help = "Examples:\n  \
        cargo xtask sim -- --help               its options\n  \
        cargo xtask sim --seeds 2000 --events 50000\n  \
        cargo xtask sim --seed 17 --minimize")]
    Sim {
        /// Arguments for the simulator.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Inject faults into real monitors in network namespaces: `nemesis [--rounds N] [--seed S] [--keep] [--class
    /// C]`.
    #[command(
        disable_help_flag = true,
        after_help = "Examples:\n  \
            cargo xtask nemesis --help            its options\n  \
            cargo xtask nemesis --rounds 1000\n  \
            cargo xtask nemesis --class clock --seed 17"
    )]
    Nemesis {
        /// Arguments for the nemesis.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Inject faults into a whole Ceph cluster under checked I/O, with moncluster and ceph-mon. Needs root.
    #[command(
        disable_help_flag = true,
        after_help = "Examples:\n  \
            cargo xtask thrash --help             its options\n  \
            cargo xtask thrash --release 18\n  \
            cargo xtask thrash --part mixed --stretch --seed 17"
    )]
    Thrash {
        /// Arguments for the thrash.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Model-check the core exhaustively at small size: `model --states N`, `model --bug NAME`.
    #[command(after_help = "Examples:\n  \
        cargo xtask model --states 5000000\n  \
        cargo xtask model --scenario round --bug AcceptBeforeSync")]
    Model {
        /// Arguments for the model checker.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Check the architecture and style rules that the compiler does not.
    #[command(after_help = "Examples:\n  \
        cargo xtask tidy\n  \
        cargo xtask tidy --bless    records the current sizes")]
    Tidy {
        /// Write the current sizes of large files to the allow list.
        #[arg(long)]
        bless: bool,
    },
}

fn main() -> ExitCode {
    let mut report = Report::default();
    if std::env::var_os("CI").is_some() {
        report.forbid_skips();
    }
    match run(Arguments::parse().command, &mut report) {
        Ok(()) => report.close(),
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command, report: &mut Report) -> Result<()> {
    std::env::set_current_dir(paths::workspace())?;
    // The soak locks the machine for each part.
    let is_tier = matches!(command, Command::Test { .. } | Command::TestSystem { .. } | Command::Check);
    let _machine = is_tier.then(|| machine::lock(Access::Shared, report)).transpose()?;
    match command {
        Command::Setup => {
            native::setup(report);
        }
        Command::Stock { releases } => {
            let releases = if releases.is_empty() { stock::RELEASES.to_vec() } else { releases };
            stock::provide(&releases, report)?;
        }
        Command::Test { .. } => gate::test(report)?,
        Command::TestSystem { suites } => system::test(&suites, report)?,
        Command::Soak { parts, list: true, .. } => println!("{}", soak::names(&parts)?.join("\n")),
        Command::ReleaseGate { only, again } => release_gate::run(&only, &again, report)?,
        Command::Soak { parts, list: false, seed, profile } => soak::soak(&parts, seed, &profile, report)?,
        Command::Check => gate::check(report)?,
        Command::Advisories => gate::advisories(report)?,
        Command::Licenses => print!("{}", licenses::third_party()?),
        Command::Site => site::site(report)?,
        Command::Fix => fix::fix(report),
        Command::Interop { filters } => interop::run(&filters, &gate::build_now, report)?,
        Command::Differ { arguments } => interop::differ(&arguments, report)?,
        Command::Capture { release } => interop::capture(release, report)?,
        Command::Qualify { build, steps } => qualify::qualify(&build, steps, report)?,
        Command::Chart { bless } => chart::chart(bless, report)?,
        Command::Crds { check } => crds::crds(check, report)?,
        Command::Image { from: Some(from), mon, profile, out } => {
            image::drop_in::image(&from, mon, &profile, out, report)?;
        }
        Command::Image { from: None, profile, out, .. } => {
            native::build(report);
            image::image(&profile, out, &gate::build_now, report)?;
        }
        Command::Dist { profile, test: true } => hosts::run(&hosts::SCENARIOS[..2], &profile, report)?,
        Command::Dist { profile, test: false } => drop(dist::dist(&profile, &gate::build_now, report)?),
        Command::K8s { arguments } => k8s::k8s(&arguments, report)?,
        Command::Demo => demo::demo(report)?,
        Command::Sim { arguments } => sim::sim(&arguments)?,
        Command::Model { arguments } => sim::model(&arguments)?,
        Command::Nemesis { arguments } => nemesis::run(&arguments, &gate::build_now, report)?,
        Command::Thrash { arguments } => nemesis::thrash(&arguments, &gate::build_now, report)?,
        Command::Tidy { bless } => tidy::tidy(bless, report)?,
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_commands_in_the_docs_parse() -> Result<()> {
        let parser = Arguments::command();
        moncluster_docs::check_commands("cargo xtask", |example, arguments| {
            moncluster_docs::parse(&parser, example, arguments)
        })
    }

    /// Every command's help ends with examples, and each example parses.
    #[test]
    fn every_command_has_examples_that_parse() {
        let root = Arguments::command();
        root.clone().debug_assert();
        let mut commands = vec![root.clone()];
        commands.extend(root.get_subcommands().cloned());
        assert!(commands.len() > 14, "{}", commands.len());
        for command in commands {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            let name = command.get_name();
            let Some((_, examples)) = help.split_once("Examples:\n") else {
                panic!("`{name}` has no examples:\n{help}")
            };
            for line in examples.lines() {
                let line = line.trim_start().split("  ").next().unwrap_or_default();
                assert!(line.starts_with("cargo xtask "), "{name}: {line}");
                let parsed = Arguments::try_parse_from(line.split(' ').skip(1));
                assert!(parsed.is_ok(), "`{name}` has an invalid example: {line}");
            }
        }
    }
}
