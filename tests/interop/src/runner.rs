//! Runs cases and prints a line for each, in the format of the standard test harness.
//!
//! ceph-mon mostly waits for its own timeouts, so several cases run in parallel. Those that measure something run
//! alone afterwards.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::{Result, ensure};

use crate::ceph_root::CephRoot;

/// The environment of a case.
#[derive(Debug)]
pub(crate) struct World {
    /// The program under test.
    pub(crate) binary: PathBuf,
    /// The Ceph release for this run of the case.
    pub(crate) ceph_root: CephRoot,
    /// The test program for the independent Rust client, if it was built.
    pub(crate) rados_client: Option<PathBuf>,
    /// Whether to keep the cluster directories for inspection.
    pub(crate) keep: bool,
    /// The first seed of the differential tester's sample.
    pub(crate) seed: u32,
}

/// A test that runs once per Ceph release.
#[derive(Clone, Copy)]
pub(crate) struct Case {
    /// The name, to which the release is appended.
    pub(crate) name: &'static str,
    /// Whether no other case may run at the same time.
    pub(crate) alone: bool,
    /// The releases that it runs against.
    pub(crate) releases: &'static [u8],
    /// The test function.
    pub(crate) run: fn(&World) -> Result<()>,
}

/// The reason why a case could not run. `cargo xtask` lists such a case as skipped, which fails CI.
#[derive(Debug)]
pub(crate) struct Skip(pub(crate) String);

impl std::fmt::Display for Skip {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Skip {}

/// Number of cases that run in parallel.
const WORKERS: usize = 4;

thread_local! {
    static NOTES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Adds a line to show with the case's result.
pub(crate) fn note(text: String) {
    NOTES.with_borrow_mut(|notes| notes.push(text));
}

#[derive(Debug)]
pub(crate) struct Run<'a> {
    /// The program under test.
    pub(crate) binary: &'a Path,
    /// The directory of the Ceph roots.
    pub(crate) ceph_roots: &'a Path,
    /// The test program for the independent Rust client, if it was built.
    pub(crate) rados_client: Option<&'a Path>,
    /// The first seed of the differential tester's sample.
    pub(crate) seed: u32,
}

/// The cases to run, by parts of their names. A name ends with the release: `sync::to_ceph_mon::18`.
#[derive(Debug, clap::Args)]
pub(crate) struct Selection {
    /// Run only the cases whose name contains one of these. Each must match a case.
    filters: Vec<String>,
    /// Leave out the cases whose name contains this. Can be repeated.
    #[arg(long)]
    exclude: Vec<String>,
    /// Run each case once against this release, instead of its own releases.
    #[arg(long)]
    release: Option<u8>,
}

impl Selection {
    /// Returns the selected cases, each with its release.
    pub(crate) fn select<'a>(&self, cases: &'a [Case]) -> Result<Vec<(&'a Case, u8)>> {
        let releases = |case: &Case| self.release.map_or_else(|| case.releases.to_vec(), |only| vec![only]);
        let mut chosen: Vec<_> = cases
            .iter()
            .flat_map(|case| releases(case).into_iter().map(move |release| (case, release)))
            .collect();
        let matches = |(case, release): &(&Case, u8), filter: &str| name(case, *release).contains(filter);
        chosen.retain(|run| !self.exclude.iter().any(|filter| matches(run, filter)));
        for filter in &self.filters {
            ensure!(chosen.iter().any(|run| matches(run, filter)), "no case has '{filter}' in its name");
        }
        chosen
            .retain(|run| self.filters.is_empty() || self.filters.iter().any(|filter| matches(run, filter)));
        Ok(chosen)
    }
}

/// Runs cases, each against its release. Returns `true` if none failed.
pub(crate) fn run(chosen: &[(&Case, u8)], run: &Run<'_>) -> bool {
    let failures = Mutex::new(Vec::new());
    for (workers, alone) in [(WORKERS, false), (1, true)] {
        let queue = Mutex::new(chosen.iter().filter(|(case, _)| case.alone == alone));
        std::thread::scope(|scope| {
            for _ in 0..workers {
                scope.spawn(|| {
                    loop {
                        // The lock is held only to take the next case. A panic comes from a case, and fails the
                        // run.
                        let next = queue.lock().ok().and_then(|mut queue| queue.next());
                        let Some((case, release)) = next else { break };
                        if let Some(failure) = run_case(case, *release, run)
                            && let Ok(mut failures) = failures.lock()
                        {
                            failures.push(failure);
                        }
                    }
                });
            }
        });
    }
    let failures = failures.into_inner().unwrap_or_else(PoisonError::into_inner);
    failures.iter().for_each(|failure| println!("{failure}"));
    failures.is_empty()
}

/// Returns the name of a case with its release.
pub(crate) fn name(case: &Case, release: u8) -> String {
    format!("{}::{release}", case.name)
}

/// Runs one case against one release. Returns the report if it fails.
fn run_case(case: &Case, release: u8, run: &Run<'_>) -> Option<String> {
    let name = name(case, release);
    let world = match CephRoot::find(run.ceph_roots, release) {
        Ok(ceph_root) => World {
            binary: run.binary.to_owned(),
            ceph_root,
            rados_client: run.rados_client.map(Into::into),
            keep: std::env::var_os("KEEP").is_some(),
            seed: run.seed,
        },
        Err(reason) => {
            println!("test {name} ... skipped: {reason}");
            return None;
        }
    };
    let start = Instant::now();
    let result = (case.run)(&world);
    let seconds = start.elapsed().as_secs_f64();
    let notes: String =
        NOTES.with_borrow_mut(std::mem::take).iter().map(|note| format!("\n    {note}")).collect();
    match result {
        Ok(()) => println!("test {name} ... ok ({seconds:.1} s){notes}"),
        Err(error) if error.is::<Skip>() => println!("test {name} ... skipped: {error}"),
        Err(error) => {
            println!("test {name} ... FAILED ({seconds:.1} s){notes}\n    {error:#}");
            return Some(format!("---- {name}\n{error:#}\n"));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn select(filters: &[&str], exclude: &[&str]) -> Result<Vec<String>> {
        let cases =
            ["a::x", "b::y"].map(|name| Case { name, alone: false, releases: &[16, 18], run: |_| Ok(()) });
        let owned = |words: &[&str]| words.iter().map(ToString::to_string).collect();
        let chosen =
            Selection { release: None, filters: owned(filters), exclude: owned(exclude) }.select(&cases)?;
        Ok(chosen.iter().map(|(case, release)| name(case, *release)).collect())
    }

    #[test]
    fn filters_select_cases_and_each_must_match_one() {
        assert_eq!(select(&[], &[]).unwrap().len(), 4);
        assert_eq!(select(&["b::y::18", "a::x"], &[]).unwrap(), ["a::x::16", "a::x::18", "b::y::18"]);
        assert_eq!(select(&["::16"], &["a::"]).unwrap(), ["b::y::16"]);
        assert!(select(&["a::x", "b::y::20"], &[]).unwrap_err().to_string().contains("b::y::20"));
    }
}
