//! Runs the programs of Debian's `ceph-test` package on moncluster (tests/ceph-test).

use std::process::Command;

use anyhow::Result;

use crate::gate::build_now;
use crate::report::Report;
use crate::{paths, stock};

/// The release whose programs are run. Debian's package of Ceph 16 is empty.
const RELEASE: u8 = 18;

pub(crate) fn run(report: &mut Report) -> Result<()> {
    stock::provide(&[RELEASE], report)?;
    if !stock::root(RELEASE).exists() {
        report.skip(format!("Ceph's test programs: there is no root with Ceph {RELEASE}"));
    } else if build_now(&["mon"], report) {
        let mut script = Command::new("tests/ceph-test/run.sh");
        script.env("MON", paths::target().join("mon")).env("ROOT", stock::root(RELEASE));
        report.step("Ceph's test programs", &mut script);
    }
    Ok(())
}
