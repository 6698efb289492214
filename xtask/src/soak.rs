//! The third tier of tests (`make soak PART=...`): all suites in full, with fresh seeds, in parts that should each
//! take under 45 minutes on two cores. A failure here becomes a regression test in one of the other tiers.

use std::fs::File;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};

use crate::gate::{self, SYSTEM_TIER, build_now, cargo};
use crate::k8s::Lab;
use crate::machine::{self, Access};
use crate::report::Report;
use crate::{ceph_test, disk_space, dist, hosts, interop, k8s, native, nemesis, paths, sim, stock};

/// A part: its name, and the function that runs it with a seed.
struct Part {
    name: String,
    run: Run,
}

type Run = Box<dyn Fn(u32, &mut Report) -> Result<()>>;

/// The interop cases of the part `upgrade`.
const UPGRADE: &str = "upgrade::";
/// The interop cases of the part `verdicts`. The parts `interop-RELEASE` have all others.
const VERDICTS: &str = "verdicts::";

/// Runs of the differential tester, by the name of their part without the release.
const DIFFER: [(&str, &[&[&str]]); 5] = [
    ("differ-steps", &[&["--total", "100000"]]),
    (
        "differ-modes",
        &[
            &["--quorum", "--total", "3000"],
            &["--batched", "--total", "10000"],
            &["--quorum", "--mixed", "a"],
            &["--quorum", "--mixed", "c"],
        ],
    ),
    ("live-single", &[&["--live", "--all-episodes", "--seeds", "2", "--frozen", "1000"]]),
    ("live-quorum", &[&["--live", "--all-episodes", "--quorum"]]),
    ("live-mixed", &[&["--live", "--all-episodes", "--quorum", "--mixed", "c"]]),
];

/// Parts with the thrash, and the arguments of their runs.
const THRASH: [(&str, &[&str]); 15] = [
    ("drill-16", &["--part drill --release 16"; 10]),
    ("drill-18", &["--part drill --release 18"; 10]),
    ("drill-20", &["--part drill --release 20"; 10]),
    ("thrash-16", &["--part mixed --release 16"; 2]),
    ("thrash-18", &["--part mixed --release 18"; 2]),
    ("thrash-20", &["--part mixed --release 20"; 2]),
    ("thrash-fencing-16", &["--part fencing --release 16"]),
    ("thrash-fencing-18", &["--part fencing --release 18"]),
    ("thrash-fencing-20", &["--part fencing --release 20"]),
    ("thrash-stretch", &["--part mixed --stretch"; 2]),
    ("thrash-domains", &["--part host-domains --runs 1"]),
    ("thrash-doctor", &["--part doctor"]),
    ("thrash-isolation", &["--part isolation"]),
    ("thrash-host", &["--part host --runs 1", "--part host-guards", "--part host-load"]),
    (
        "thrash-compare",
        &["--part compare", "--part compare --stretch --fault site-loss,site-split,site-link"],
    ),
];

/// Parts with Kubernetes scenarios, and their filters. `k8s-rest` has all other scenarios.
const KUBERNETES: [(&str, &str, Lab); 10] = [
    ("k8s-year", "bare::year", Lab::Local),
    ("k8s-bare", "bare::", Lab::Local),
    ("k8s-nodes", "node::,drain::,partition::,killed::", Lab::Local),
    ("k8s-recovery", "lost::,outage::,backup::,mistakes::,identity::", Lab::Local),
    (
        "k8s-storage-faults",
        "storage::node_,storage::every_node,storage::files_lost,storage::block_mode",
        Lab::Local,
    ),
    ("k8s-storage-portable", "storage::portable", Lab::Local),
    ("k8s-storage-cloud", "storage::cloud", Lab::Local),
    ("k8s-storage-changes", "storage::", Lab::Local),
    ("k8s-csi", "csi::", Lab::Local),
    ("k8s-ipv6", "outside::both_families", Lab::DualStack),
];

/// The parts that measure times, and the gigabytes that each requires in the target directory.
const TIMED: [(&str, u64); 4] =
    [("thrash-compare", 10), ("thrash-domains", 10), ("thrash-host", 10), ("thrash-isolation", 35)];
/// The gigabytes that the parts `hosts` require in `/var/tmp`.
const HOSTS_GIGABYTES: u64 = 15;

/// Runs the parts that `names` select, or all, one after the other.
pub(crate) fn soak(names: &[String], seed: Option<u32>, profile: &str, report: &mut Report) -> Result<()> {
    let parts = select(names, profile)?;
    report.forbid_skips();
    disk_space::ensure()?;
    native::require_for_tests(report)?;
    let seed = seed.unwrap_or_else(fresh_seed);
    let again = format!("cargo xtask soak --seed {seed} --profile {profile} {}", names.join(" "));
    report.note(format!("seed {seed}; the same again: {again}"));
    for Part { name, run } in parts {
        report.heading(&format!("part {name}"));
        if let Err(error) = reserve(&name, report).and_then(|_machine| run(seed, report)) {
            report.fail(format!("{name}: {error:#}"));
        }
    }
    Ok(())
}

/// Locks the machine for a part, and checks the disk space that the runs before it have left.
fn reserve(name: &str, report: &Report) -> Result<File> {
    let timed = TIMED.iter().find(|(timed, _)| *timed == name);
    let lock = machine::lock(if timed.is_some() { Access::Exclusive } else { Access::Shared }, report)?;
    disk_space::ensure()?;
    if let Some((_, gigabytes)) = timed {
        disk_space::ensure_gigabytes(&paths::target(), *gigabytes)?;
    }
    if name.starts_with("hosts-") {
        disk_space::ensure_gigabytes(Path::new("/var/tmp"), HOSTS_GIGABYTES)?;
    }
    Ok(lock)
}

/// Returns the names of the parts that `selection` selects, or of all.
pub(crate) fn names(selection: &[String]) -> Result<Vec<String>> {
    Ok(select(selection, "dist")?.into_iter().map(|part| part.name).collect())
}

/// Returns a seed that differs from run to run.
pub(crate) fn fresh_seed() -> u32 {
    // Suites use consecutive seeds, so the seconds would repeat most of the last run's.
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().subsec_nanos()
}

/// A name selects the part of that name, and all whose name continues it after a hyphen.
pub(crate) fn selects(name: &str, part: &str) -> bool {
    format!("{part}-").starts_with(&format!("{name}-"))
}

fn select(names: &[String], profile: &str) -> Result<Vec<Part>> {
    let mut parts = parts(profile);
    let all: Vec<String> = parts.iter().map(|part| part.name.clone()).collect();
    for name in names {
        ensure!(all.iter().any(|part| selects(name, part)), "no part {name}: choose from {}", all.join(", "));
    }
    parts.retain(|part| names.is_empty() || names.iter().any(|name| selects(name, &part.name)));
    Ok(parts)
}

fn part(name: impl Into<String>, run: impl Fn(u32, &mut Report) -> Result<()> + 'static) -> Part {
    Part { name: name.into(), run: Box::new(run) }
}

/// `profile` is that of the package.
fn parts(profile: &str) -> Vec<Part> {
    let mut parts = vec![
        cargo_test(
            "unit",
            &["--", "--skip", SYSTEM_TIER],
            &[("MON_FUZZ_INPUTS", "60000"), ("MON_ALL_MODEL_STATES", "1")],
        ),
        cargo_test(
            "store",
            &["--test", "suite", "faults::"],
            &[("MON_ALL_CRASH_POINTS", "1"), ("MON_CRASH_WRITES", "4000"), ("MON_DAMAGE_EFFORT", "20")],
        ),
        cargo_test(
            "operator",
            &["--profile", "soak", "--test", "crash_points"],
            &[("MON_ALL_CRASH_POINTS", "1")],
        ),
        part("rustdoc", |_, report| {
            let mut doc = cargo();
            report.step(
                "rustdoc",
                doc.args(["doc", "--workspace", "--no-deps"]).env("RUSTDOCFLAGS", "-D warnings"),
            );
            Ok(())
        }),
    ];
    parts.extend(
        sim::MODES.map(|mode| {
            part(format!("sim-{}", mode.name), move |seed, report| sim::soak(&mode, seed, report))
        }),
    );
    parts.extend([
        part("model", |_, report| {
            sim::soak_model(report);
            Ok(())
        }),
        part("planted-bugs", |_, report| {
            sim::find_planted_bugs(report);
            Ok(())
        }),
        part("nemesis", |seed, report| {
            let seed = seed.to_string();
            [["--rounds", "200"].as_slice(), &["--class", "all-slow", "--rounds", "4"]].iter().try_for_each(
                |run| {
                    let arguments: Vec<_> =
                        run.iter().chain(&["--seed", &seed]).map(ToString::to_string).collect();
                    nemesis::run(&arguments, &build_now, report)
                },
            )
        }),
    ]);
    parts.extend(stock::RELEASES.map(|release| {
        part(format!("interop-{release}"), move |seed, report| {
            let arguments = [
                &format!("::{release}"),
                "--exclude",
                UPGRADE,
                "--exclude",
                VERDICTS,
                "--seed",
                &seed.to_string(),
            ];
            interop::run(&arguments, &build_now, report)
        })
    }));
    parts.extend(THRASH.map(|(name, runs)| {
        part(name, move |seed, report| {
            runs.iter().zip(u64::from(seed)..).try_for_each(|(run, seed)| {
                let arguments: Vec<_> =
                    format!("{run} --seed {seed}").split(' ').map(str::to_owned).collect();
                nemesis::thrash(&arguments, &build_now, report)
            })
        })
    }));
    parts.push(part("verdicts", |seed, report| {
        interop::run(&[VERDICTS, "--seed", &seed.to_string()], &build_now, report)
    }));
    parts.push(part("upgrade", |_, report| interop::run(&[UPGRADE], &build_now, report)));
    parts.extend(
        DIFFER.iter().flat_map(|(name, runs)| stock::RELEASES.map(|release| differ(name, release, runs))),
    );
    parts.push(part("ceph-test", |_, report| ceph_test::run(report)));
    let of_packages = profile.to_owned();
    parts.push(part("packages", move |_, report| dist::dist(&of_packages, &build_now, report).map(drop)));
    parts.extend(hosts::SCENARIOS.map(|scenario| {
        let profile = profile.to_owned();
        part(scenario.part, move |_, report| hosts::run(&[scenario], &profile, report))
    }));
    parts.extend(kubernetes());
    parts
}

fn cargo_test(name: &'static str, arguments: &'static [&str], settings: &'static [(&str, &str)]) -> Part {
    part(name, move |seed, report| {
        let seed = seed.to_string();
        let seeds = ["PROPTEST_RNG_SEED", "MON_TEST_SEED"].map(|variable| (variable, seed.as_str()));
        gate::cargo_test(name, arguments, &[settings, &seeds].concat(), report);
        Ok(())
    })
}

fn differ(name: &str, release: u8, runs: &'static [&[&str]]) -> Part {
    part(format!("{name}-{release}"), move |seed, report| {
        let (release, seed) = (release.to_string(), seed.to_string());
        let saved = paths::target().join("differ").join(&release).display().to_string();
        let common = ["--release", &release, "--seed", &seed, "--save", &saved];
        runs.iter().try_for_each(|run| interop::differ(&[&common, *run].concat(), report))
    })
}

/// Each part leaves out the scenarios of those before it, so that every scenario is in exactly one.
fn kubernetes() -> Vec<Part> {
    let mut earlier = Vec::new();
    let parts = KUBERNETES.into_iter().chain([("k8s-rest", "", Lab::Local)]).map(|(name, filter, lab)| {
        let selection = [&[filter], earlier.as_slice()].concat();
        earlier.extend(["--exclude", filter]);
        part(name, move |seed, report| {
            k8s::test(
                &[selection.as_slice(), &["--seed", &seed.to_string()]].concat(),
                lab,
                &build_now,
                report,
            )
        })
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(names: &[&str]) -> Result<Vec<String>> {
        let names: Vec<_> = names.iter().map(ToString::to_string).collect();
        super::names(&names)
    }

    #[test]
    fn a_name_selects_a_part_or_a_group() {
        assert_eq!(
            selected(&["interop", "store"]).unwrap(),
            ["store", "interop-16", "interop-18", "interop-20"]
        );
        assert_eq!(selected(&[]).unwrap().len(), parts("dist").len());
        assert!(selected(&["store", "inter"]).unwrap_err().to_string().starts_with("no part inter: choose"));
    }

    /// A renamed part would share the machine unnoticed.
    #[test]
    fn every_timed_part_exists() {
        for (name, _) in TIMED {
            assert_eq!(selected(&[name]).unwrap(), [name]);
        }
    }

    #[test]
    fn the_nightly_workflow_runs_every_part_that_a_runner_can() {
        let workflow = include_str!("../../.github/workflows/soak.yml");
        assert!(workflow.contains("cargo xtask soak --list |"));
        let left_out = workflow.lines().find_map(|line| line.trim().strip_prefix("LEFT_OUT: ")).unwrap();
        let names: Vec<_> = left_out.split(' ').collect();
        assert_eq!(selected(&names).unwrap(), ["thrash-isolation", "k8s-csi"]);
    }
}
