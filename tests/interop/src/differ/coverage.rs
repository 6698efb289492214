//! Tracks which commands succeeded and which failed on both monitors during a run.

use std::collections::BTreeMap;
use std::fmt;

use super::explained;
use super::pair::Outcome;
use super::step::Step;

/// The result code of a command that the caps do not allow.
const ACCESS_DENIED: i32 = -13;

#[derive(Debug, Default)]
struct Seen {
    succeeded: bool,
    /// Whether it failed for another reason than the user's caps.
    failed: bool,
    has_parameters: bool,
}

#[derive(Debug, Default)]
pub(super) struct Coverage {
    commands: BTreeMap<String, Seen>,
    steps: usize,
    explained: usize,
}

impl Coverage {
    /// Registers the commands that the generator can produce.
    pub(super) fn expect<'a>(&mut self, commands: impl Iterator<Item = (&'a str, bool)>) {
        for (prefix, has_parameters) in commands {
            self.commands.entry(prefix.to_owned()).or_default().has_parameters |= has_parameters;
        }
    }

    pub(super) fn count(&mut self, step: &Step, outcome: &Outcome) {
        self.steps += 1;
        self.explained += usize::from(matches!(outcome, Outcome::Explained));
        if let (Some(seen), Outcome::Same { code }) = (self.commands.get_mut(&step.name()), outcome) {
            seen.succeeded |= *code >= 0;
            seen.failed |= *code < 0 && *code != ACCESS_DENIED;
        }
    }

    pub(super) fn steps(&self) -> usize {
        self.steps
    }

    /// Whether every command has both succeeded and failed, or has a reason not to.
    pub(super) fn is_explained(&self) -> bool {
        self.commands.iter().all(|(name, seen)| {
            (seen.succeeded || explained::why_no_success(name).is_some())
                && (seen.failed || explained::why_no_failure(name, seen.has_parameters).is_some())
        })
    }

    /// Lists the commands that lack a result, with a line for each reason.
    fn list_missing(&self, has: fn(&Seen) -> bool, why: fn(&str, &Seen) -> Option<&'static str>) -> String {
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (name, seen) in self.commands.iter().filter(|(_, seen)| !has(seen)) {
            by_reason.entry(why(name, seen).unwrap_or("UNEXPLAINED")).or_default().push(name);
        }
        by_reason
            .iter()
            .map(|(why, names)| format!("  {why} ({}): {}\n", names.len(), names.join(", ")))
            .collect()
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { steps, explained, commands } = self;
        writeln!(f, "{steps} steps, {} commands; {explained} steps differ on purpose", commands.len())?;
        let no_success = self.list_missing(|seen| seen.succeeded, |name, _| explained::why_no_success(name));
        let no_failure = self.list_missing(
            |seen| seen.failed,
            |name, seen| explained::why_no_failure(name, seen.has_parameters),
        );
        write!(f, "never seen to succeed:\n{no_success}never seen to fail, except for caps:\n{no_failure}")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_command_needs_a_success_and_a_failure_or_a_reason() {
        let is_explained = |prefix: &str, codes: &[i32]| {
            let mut coverage = Coverage::default();
            coverage.expect([(prefix, true)].into_iter());
            for &code in codes {
                coverage.count(&Step::command(json!({"prefix": prefix})), &Outcome::Same { code });
            }
            coverage.is_explained()
        };
        assert!(is_explained("osd out", &[0, -22]));
        assert!(!is_explained("osd out", &[-22]));
        assert!(!is_explained("osd out", &[0, ACCESS_DENIED]));
        assert!(is_explained("df", &[0]));
        assert!(is_explained("pg repeer", &[-22]));
    }
}
