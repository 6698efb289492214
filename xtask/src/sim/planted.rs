//! Selects the planted bugs that a run looks for. They test the tests, so a rotating quarter is enough while the
//! simulator is unchanged.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use sha2::{Digest, Sha256};

use super::Effort;
use crate::rotation::Rotation;
use crate::{paths, tidy};

/// The list of planted bugs, and the simulator that must find them.
const LIST: &str = "monitor/core/src/bug.rs";
const SIMULATOR: &str = "monitor/sim";
/// The digest of the last simulator that found all bugs. It is committed, so that a fresh machine knows it too.
const RECORD: &str = "xtask/planted-bugs-found.txt";
/// Bugs that no quarter has, because each takes over a thousand seeds, and so several minutes.
const SLOW: [&str; 1] = ["OlderResultsIgnored"];

/// The planted bugs of a run.
#[derive(Debug)]
pub(super) struct Planted {
    /// Names of the selected bugs.
    pub(super) bugs: Vec<String>,
    /// The rotation that selects a quarter of the bugs, or `None` for all.
    rotation: Option<Rotation>,
    /// Digest of the simulator's current source.
    digest: String,
}

impl Planted {
    pub(super) fn choose(effort: Effort) -> Result<Self> {
        let digest = digest()?;
        let known =
            records().iter().any(|path| fs::read_to_string(path).is_ok_and(|record| record.trim() == digest));
        let rotation = match effort {
            Effort::Gate(rotation) if known => Some(rotation),
            Effort::Gate(_) | Effort::Soak => None,
        };
        let names = names(&fs::read_to_string(LIST)?);
        ensure!(!names.is_empty(), "{LIST} has no list of planted bugs that can be read");
        let mut planted = Self { bugs: Vec::new(), rotation, digest };
        planted.bugs = planted.select(names);
        Ok(planted)
    }

    fn select(&self, names: Vec<String>) -> Vec<String> {
        let chosen = names.into_iter().enumerate().filter(|(i, _)| self.has(*i)).map(|(_, name)| name);
        chosen.filter(|name| self.rotation.is_none() || !SLOW.contains(&name.as_str())).collect()
    }

    /// Returns whether the bug with this index is selected.
    pub(super) fn has(&self, number: usize) -> bool {
        self.rotation.is_none_or(|rotation| rotation.has(number))
    }

    /// Records that the current simulator found all bugs.
    pub(super) fn remember(&self) -> Result<()> {
        if self.rotation.is_none() {
            fs::create_dir_all(paths::cache())?;
            for record in records() {
                fs::write(&record, format!("{}\n", self.digest))
                    .with_context(|| format!("cannot write {}", record.display()))?;
            }
        }
        Ok(())
    }
}

impl std::fmt::Display for Planted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.rotation {
            Some(Rotation(turn)) => write!(f, "planted bugs: the quarter of rotation {turn}"),
            None => {
                write!(f, "planted bugs: all, because this version of {SIMULATOR} has not found them yet")
            }
        }
    }
}

/// Parses the bug names. Each is on its own line, between the comments that describe what it breaks.
fn names(source: &str) -> Vec<String> {
    let list =
        source.split("\nbugs! {\n").nth(1).and_then(|rest| rest.split("\n}").next()).unwrap_or_default();
    let lines = list.lines().filter_map(|line| line.trim().strip_suffix(','));
    lines.filter(|name| name.chars().all(char::is_alphanumeric)).map(str::to_owned).collect()
}

fn digest() -> Result<String> {
    let mut digest = Sha256::new();
    for file in tidy::tracked()? {
        if file.starts_with(SIMULATOR) || file == Path::new(LIST) {
            digest.update(file.as_os_str().as_encoded_bytes());
            digest.update(fs::read(&file)?);
        }
    }
    Ok(digest.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
}

/// Returns the committed record, and a copy in the cache for CI, which cannot commit.
fn records() -> [PathBuf; 2] {
    [RECORD.into(), paths::cache().join("planted-bugs-found")]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quarters_have_all_bugs_but_the_slow_ones() {
        let names = names(&fs::read_to_string(paths::workspace().join(LIST)).unwrap());
        let select =
            |rotation| Planted { bugs: Vec::new(), rotation, digest: String::new() }.select(names.clone());
        let quarters: Vec<String> = (0..4).flat_map(|turn| select(Some(Rotation(turn)))).collect();
        assert_eq!(names.iter().filter(|name| !quarters.contains(name)).collect::<Vec<_>>(), SLOW);
        assert_eq!(select(None), names);
    }

    #[test]
    fn names_are_those_of_the_list() {
        let source = fs::read_to_string(paths::workspace().join(LIST)).unwrap();
        let names = names(&source);
        assert!(names.len() > 50, "{names:?}");
        assert!(
            names.contains(&"CommitWithMinority".to_owned()) && names.contains(&"WipedRejoins".to_owned())
        );
        assert!(names.iter().all(|name| source.contains(&format!("    {name},\n"))));
    }
}
