//! The guides on three hosts with systemd, the built `.deb` and Ceph's own packages. The scripts are in `tests/hosts`.

use std::process::Command;

use anyhow::Result;

use crate::report::Report;
use crate::{dist, native, paths, stock};

/// A script of `tests/hosts`, and the Ceph releases that it needs. The hosts start with the first.
#[derive(Clone, Copy)]
pub(crate) struct Scenario {
    pub(crate) part: &'static str,
    script: &'static str,
    releases: &'static [u8],
}

pub(crate) const SCENARIOS: [Scenario; 10] = [
    Scenario { part: "hosts-16", script: "guides", releases: &[16] },
    Scenario { part: "hosts-18", script: "guides", releases: &[18] },
    Scenario { part: "hosts-20", script: "guides", releases: &[20] },
    Scenario { part: "hosts-switch-16", script: "switch", releases: &[16] },
    Scenario { part: "hosts-switch-18", script: "switch", releases: &[18] },
    Scenario { part: "hosts-switch-20", script: "switch", releases: &[20] },
    Scenario { part: "hosts-switch-single", script: "way_back", releases: &[18] },
    Scenario { part: "hosts-upgrade", script: "upgrade", releases: &[18, 20] },
    Scenario { part: "hosts-reboot", script: "reboot", releases: &[18] },
    Scenario { part: "hosts-cephadm", script: "cephadm", releases: &[20] },
];

/// Builds the package in a profile, and runs the scenarios with it.
pub(crate) fn run(scenarios: &[Scenario], profile: &str, report: &mut Report) -> Result<()> {
    native::hosts(report);
    let Some(deb) = dist::dist(profile, &crate::gate::build_now, report)? else { return Ok(()) };
    for Scenario { part, script, releases } in scenarios {
        stock::provide(releases, report)?;
        if !releases.iter().all(|release| stock::root(*release).exists()) {
            report.skip(format!("{part}: a Ceph root is missing"));
        } else if releases[0] == 16 && !deb.installs_on_debian_12() {
            report.skip(format!("{part}: a package from this system needs a newer glibc than Debian 12 has"));
        } else {
            let mut test = Command::new("bash");
            test.args(["tests/hosts/run.sh", script, &releases[0].to_string()]).arg(&deb.path);
            report.step(part, test.env("CACHE", paths::cache()).env("XTASK", std::env::current_exe()?));
        }
    }
    Ok(())
}
