//! Runs the nemesis (tests/nemesis) in its own network and mount namespaces.

use std::process::Command;

use anyhow::Result;

use crate::gate::Build;
use crate::report::Report;
use crate::{native, paths, soak};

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
    let mut arguments = arguments.to_vec();
    // Choose the seed here, so that the summary can print it.
    if !arguments.iter().any(|argument| argument.starts_with("--seed") || argument == "--help") {
        arguments.extend(["--seed".to_owned(), soak::fresh_seed().to_string()]);
    }
    let mut runner = Command::new("unshare");
    runner.args(*way).arg(paths::target().join("mon-nemesis"));
    runner.arg("--mon").arg(paths::target().join("mon"));
    runner.arg("--out").arg(paths::target().join("nemesis")).args(&arguments);
    let again = |_: &str| Some(format!("cargo xtask nemesis {}", arguments.join(" ")));
    report.tests("nemesis", &again, &mut runner);
    Ok(())
}

/// Returns whether these options of `unshare` work, and network namespaces can be added inside.
fn can_unshare(way: &[&str]) -> bool {
    let mut probe = Command::new("unshare");
    probe.args(way).args(["sh", "-c", "mount -t tmpfs tmpfs /run && mkdir /run/netns && ip netns add probe"]);
    probe.output().is_ok_and(|output| output.status.success())
}
