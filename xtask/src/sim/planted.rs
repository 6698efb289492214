//! Which planted bugs a run looks for. They test the tests: as long as the simulator stays as it is, a quarter by turns
//! is enough.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use sha2::{Digest, Sha256};

use super::Effort;
use crate::rotation::Rotation;
use crate::{place, tidy};

/// The list of planted bugs, and what looks for them.
const LIST: &str = "monitor/core/src/bug.rs";
const SIMULATOR: &str = "monitor/sim";

/// The planted bugs of a run.
#[derive(Debug)]
pub(super) struct Planted {
    /// Their names.
    pub(super) bugs: Vec<String>,
    /// The quarter whose turn it is; none for all of them.
    rotation: Option<Rotation>,
    /// Of the simulator's source, as it is now.
    digest: String,
}

impl Planted {
    pub(super) fn choose(effort: Effort) -> Result<Self> {
        let digest = digest()?;
        let known = fs::read_to_string(record()).is_ok_and(|record| record == digest);
        let rotation = match effort {
            Effort::Gate(rotation) if known => Some(rotation),
            Effort::Gate(_) | Effort::Soak => None,
        };
        let names = names(&fs::read_to_string(LIST)?);
        ensure!(!names.is_empty(), "{LIST} has no list of planted bugs that can be read");
        let mut planted = Self { bugs: Vec::new(), rotation, digest };
        planted.bugs =
            names.into_iter().enumerate().filter(|(i, _)| planted.has(*i)).map(|(_, name)| name).collect();
        Ok(planted)
    }

    /// Whether it is the turn of one with this number.
    pub(super) fn has(&self, number: usize) -> bool {
        self.rotation.is_none_or(|rotation| rotation.has(number))
    }

    /// Notes that all were found by the simulator as it is.
    pub(super) fn remember(&self) -> Result<()> {
        if self.rotation.is_none() {
            let record = record();
            fs::create_dir_all(place::cache())?;
            fs::write(&record, &self.digest).with_context(|| format!("cannot write {}", record.display()))?;
        }
        Ok(())
    }
}

impl std::fmt::Display for Planted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.rotation {
            Some(Rotation(turn)) => write!(f, "planted bugs: the quarter of rotation {turn}"),
            None => {
                write!(f, "planted bugs: all, as {SIMULATOR} was not seen to find them before as it is now")
            }
        }
    }
}

/// One bug per line, between those that say what it breaks.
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

fn record() -> PathBuf {
    place::cache().join("planted-bugs-found")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_those_of_the_list() {
        let source = fs::read_to_string(place::workspace().join(LIST)).unwrap();
        let names = names(&source);
        assert!(names.len() > 50, "{names:?}");
        assert!(
            names.contains(&"CommitWithMinority".to_owned()) && names.contains(&"WipedRejoins".to_owned())
        );
        assert!(names.iter().all(|name| source.contains(&format!("    {name},\n"))));
    }
}
