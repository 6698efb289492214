//! Runs the nemesis and the thrash (tests/nemesis) in their own network and mount namespaces.

use std::process::Command;

use anyhow::{Context, Result};

use crate::gate::{Build, cargo};
use crate::report::Report;
use crate::{kernel, native, paths, soak, stock};

/// Options of `unshare` that create these namespaces: as root, and unprivileged where the system allows that.
const UNSHARE_OPTIONS: [&[&str]; 2] = [
    &["--net", "--mount", "--propagation", "private"],
    &["--user", "--map-root-user", "--net", "--mount", "--propagation", "private"],
];

/// Builds the daemon and the runner, and runs it with these arguments.
pub(crate) fn run(arguments: &[String], build: Build<'_>, report: &mut Report) -> Result<()> {
    native::nemesis(report);
    let Some(way) = UNSHARE_OPTIONS.iter().find(|way| can_unshare(way)) else {
        report.skip("nemesis: cannot create network namespaces here (be root, or allow user namespaces)");
        return Ok(());
    };
    if !build(&["mon", "mon-nemesis"], report) {
        return Ok(());
    }
    let mut runner = runner(way, "nemesis", "dev");
    run_seeded("nemesis", &mut runner, arguments, report);
    Ok(())
}

/// Builds the daemon and the runner, provides Ceph, and runs the thrash with these arguments.
pub(crate) fn thrash(arguments: &[String], build: Build<'_>, report: &mut Report) -> Result<()> {
    let words: Vec<_> = arguments.iter().flat_map(|argument| argument.split('=')).collect();
    let release = words.windows(2).find(|pair| pair[0] == "--release").map_or("20", |pair| pair[1]);
    let release = release.parse().ok().filter(|release| stock::RELEASES.contains(release));
    let release = release.context("invalid --release: choose 16, 18 or 20")?;
    native::nemesis(report);
    if !words.contains(&"--help") {
        stock::provide(&stock::RELEASES, report)?;
        if !words.contains(&"drill") {
            stock::provide_checker(release)?;
        }
        if words.contains(&"host") || words.contains(&"host-domains") {
            kernel::provide(report);
        }
    }
    // An unoptimized monitor would take an hour to age the store.
    let is_optimized = words.contains(&"isolation");
    let optimize = ["build", "--profile", "dist", "--package", "mon-daemon"];
    if build(&["mon", "mon-nemesis"], report)
        && (!is_optimized || report.step("build an optimized mon", cargo().args(optimize)))
    {
        // In a PID namespace, no daemon outlives the runner.
        let way = [UNSHARE_OPTIONS[0], &["--pid", "--fork", "--kill-child"]].concat();
        let mut runner = runner(&way, "thrash", if is_optimized { "dist" } else { "dev" });
        run_seeded("thrash", runner.args(["thrash", "--stock"]).arg(stock::folder()), arguments, report);
    }
    Ok(())
}

fn runner(unshare_options: &[&str], name: &str, profile: &str) -> Command {
    let mut runner = Command::new("unshare");
    runner.args(unshare_options).arg(paths::target().join("mon-nemesis"));
    runner
        .arg("--mon")
        .arg(paths::target_of(profile).join("mon"))
        .arg("--out")
        .arg(paths::target().join(name));
    runner
}

fn run_seeded(name: &str, runner: &mut Command, arguments: &[String], report: &mut Report) {
    let mut arguments = arguments.to_vec();
    // Choose the seed here, so that the summary can print it.
    if !arguments.iter().any(|argument| argument.starts_with("--seed") || argument == "--help") {
        arguments.extend(["--seed".to_owned(), soak::fresh_seed().to_string()]);
    }
    let again = |_: &str| Some(format!("cargo xtask {name} {}", arguments.join(" ")));
    report.tests(name, &again, runner.args(&arguments));
}

/// Returns whether these options of `unshare` work, and network namespaces can be added inside.
fn can_unshare(way: &[&str]) -> bool {
    let mut probe = Command::new("unshare");
    probe.args(way).args(["sh", "-c", "mount -t tmpfs tmpfs /run && mkdir /run/netns && ip netns add probe"]);
    probe.output().is_ok_and(|output| output.status.success())
}
