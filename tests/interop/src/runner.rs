//! Runs cases and prints a line for each, in the format of the standard test harness.
//!
//! ceph-mon mostly waits for its own timeouts, so several cases run in parallel. Those that measure something run
//! alone afterwards.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::Result;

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
    /// Whether this is a rotation of the gate, in which a case may leave out variants.
    pub(crate) is_rotated: bool,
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
    /// Whether it runs against all its releases even in a rotation.
    pub(crate) always: bool,
    /// The test function.
    pub(crate) run: fn(&World) -> Result<()>,
}

/// The reason why a case could not run. An error of this type is not a failure.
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
    /// Selects the one release that each case runs against. `None` runs all releases.
    pub(crate) rotation: Option<usize>,
    /// The first seed of the differential tester's sample.
    pub(crate) seed: u32,
    /// Only cases whose name contains this.
    pub(crate) filter: &'a str,
}

/// Runs the matching cases. Returns `true` if none failed.
pub(crate) fn run(cases: &[Case], run: &Run<'_>) -> bool {
    let chosen: Vec<(&Case, u8)> = cases
        .iter()
        .enumerate()
        .flat_map(|(number, case)| releases(case, number, run).iter().map(move |release| (case, *release)))
        .filter(|(case, release)| name(case, *release).contains(run.filter))
        .collect();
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

/// Returns the releases for a case. In a rotation, cases get different releases, so that each run covers all of
/// them.
fn releases<'a>(case: &'a Case, number: usize, run: &Run<'_>) -> &'a [u8] {
    match run.rotation {
        Some(turn) if !case.always => {
            let one = (turn + number) % case.releases.len();
            &case.releases[one..=one]
        }
        Some(_) | None => case.releases,
    }
}

fn name(case: &Case, release: u8) -> String {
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
            is_rotated: run.rotation.is_some(),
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
