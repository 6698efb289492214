//! Tracks which commands succeeded and which failed on both monitors during a run.

use std::collections::BTreeMap;
use std::fmt;

use super::explained;
use super::pair::Outcome;
use super::step::Step;

#[derive(Debug, Default)]
struct Seen {
    succeeded: bool,
    failed: bool,
}

#[derive(Debug, Default)]
pub(super) struct Coverage {
    commands: BTreeMap<String, Seen>,
    steps: usize,
    explained: usize,
}

impl Coverage {
    /// Registers the commands that the generator can produce.
    pub(super) fn expect<'a>(&mut self, prefixes: impl Iterator<Item = &'a str>) {
        for prefix in prefixes {
            self.commands.entry(prefix.to_owned()).or_default();
        }
    }

    pub(super) fn count(&mut self, step: &Step, outcome: &Outcome) {
        self.steps += 1;
        let seen = self.commands.entry(step.name()).or_default();
        match outcome {
            Outcome::Same { code } if *code >= 0 => seen.succeeded = true,
            Outcome::Same { .. } => seen.failed = true,
            Outcome::Explained => self.explained += 1,
            Outcome::RepliesDiffer(_) | Outcome::Diverged(_) | Outcome::CephMonCrashed => {}
        }
    }

    pub(super) fn steps(&self) -> usize {
        self.steps
    }

    fn lacking(&self, has: impl Fn(&Seen) -> bool, why: fn(&str) -> Option<&'static str>) -> String {
        let shown = |name: &String| why(name).map_or_else(|| name.clone(), |why| format!("{name} ({why})"));
        let names: Vec<String> =
            self.commands.iter().filter(|(_, seen)| !has(seen)).map(|(name, _)| shown(name)).collect();
        format!("({}): {}", names.len(), names.join(", "))
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { steps, explained, commands } = self;
        writeln!(
            f,
            "{steps} steps of {} commands and calls; {explained} rejected on purpose",
            commands.len()
        )?;
        writeln!(
            f,
            "never seen to succeed {}",
            self.lacking(|seen| seen.succeeded, explained::why_no_success)
        )?;
        writeln!(f, "never seen to fail {}", self.lacking(|seen| seen.failed, |_| None))
    }
}
