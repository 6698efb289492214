//! The soak test: all rotations of the gate, with more seeds and rounds. It runs before a release and each night. A
//! failure here becomes a case of the gate.

use anyhow::{Result, ensure};

use crate::gate::{self, build_now};
use crate::report::Report;
use crate::sim::{self, Effort};
use crate::{ceph_test, disk_space, dist, interop, k8s, native, nemesis, paths, stock};

/// Number of nemesis rounds.
const ROUNDS: &str = "200";
/// Settings for more crash points and corruptions of the store (docs/internals/testing.md).
const MORE: [(&str, &str); 2] = [("MON_CRASH_WRITES", "4000"), ("MON_DAMAGE_EFFORT", "20")];

/// Runs all suites sequentially, because some of them measure times.
pub(crate) fn soak(report: &mut Report) -> Result<()> {
    disk_space::ensure()?;
    ensure!(native::all(report), "the monitor cannot be built without the packages above");
    gate::unit_tests(true, &MORE, report);
    interop::run("", None, &build_now, report)?;
    for release in stock::RELEASES.map(|release| release.to_string()) {
        let saved = paths::target().join("differ").join(&release).display().to_string();
        let common = ["--release", release.as_str(), "--save", saved.as_str()];
        let mut differ = |mode: &[&str]| interop::differ(&[common.as_slice(), mode].concat(), report);
        differ(&["--total", "100000"])?;
        differ(&["--live", "--all-episodes", "--seeds", "2", "--frozen", "1000"])?;
        differ(&["--live", "--all-episodes", "--quorum"])?;
        differ(&["--live", "--all-episodes", "--quorum", "--mixed", "c"])?;
        differ(&["--quorum", "--total", "3000"])?;
        differ(&["--batched", "--total", "10000"])?;
        for name in ["a", "c"] {
            differ(&["--quorum", "--mixed", name])?;
        }
    }
    ceph_test::run(report)?;
    dist::test("dist", &build_now, report)?;
    nemesis::run(&["--rounds", ROUNDS].map(str::to_owned), &build_now, report)?;
    nemesis::run(&["--class", "all-slow", "--rounds", "4"].map(str::to_owned), &build_now, report)?;
    k8s::soak(report)?;
    sim::check(Effort::Soak, report)
}
