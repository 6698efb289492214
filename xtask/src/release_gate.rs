//! The soak parts that a release must pass, with one recorded seed. The record has the commit of each pass, which
//! counts while the part's inputs are unchanged.

mod inputs;

use std::fs::{self, File};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::image::git;
use crate::report::Report;
use crate::{paths, soak};

const PARTS: &[&str] = &[
    "store",
    "operator",
    "sim",
    "model",
    "nemesis",
    "interop",
    "differ-steps-20",
    "drill",
    "thrash-20",
    "thrash-stretch",
    "thrash-domains",
    "thrash-isolation",
    "thrash-fencing",
    "thrash-host",
    "thrash-doctor",
    "thrash-compare",
    "verdicts",
    "upgrade",
    "packages",
    "hosts-switch",
    "hosts-upgrade",
    "hosts-cephadm",
    "k8s-recovery",
    "k8s-storage-faults",
];

/// Returns the files that have changed since a commit.
type Changes = fn(&str) -> Result<Vec<String>>;

/// Runs the parts that have no valid pass for this version, and those that `again` selects. If `only` names parts, the
/// others are left for another run.
pub(crate) fn run(only: &[String], again: &[String], report: &mut Report) -> Result<()> {
    let changes = git(&["status", "--porcelain", "--untracked-files=no"])?;
    ensure!(changes.is_empty(), "the gate records commits: commit your changes first");
    let path = paths::target_of(concat!("release-gate-", env!("CARGO_PKG_VERSION"), ".json"));
    let selected = soak::names(only)?;
    let (seed, parts) = update(&path, |record| {
        let seed = record["seed"].as_u64().and_then(|seed| u32::try_from(seed).ok());
        Ok((seed.context("the record has no seed")?, pending(record, again, changed_since)?))
    })?;
    for part in selected {
        if !parts.contains(&part) {
            if !only.is_empty() {
                report.note(format!("{part} has passed or is not in the gate: add --again {part} to run it"));
            }
            continue;
        }
        let (before, commit) = (report.not_passed(), git(&["rev-parse", "HEAD"])?);
        soak::soak(std::slice::from_ref(&part), Some(seed), "dist", report)?;
        if report.not_passed() == before && is_valid(&part, &commit, changed_since) {
            update(&path, |record| {
                record["passed"][part] = commit.as_str().into();
                Ok(())
            })?;
        }
    }
    match update(&path, |record| pending(record, &[], changed_since))?.as_slice() {
        [] => report.note("the gate has passed"),
        left if only.is_empty() => report.fail(format!("the gate still needs: {}", left.join(" "))),
        left => report.note(format!("the gate still needs: {}", left.join(" "))),
    }
    report.note(format!("{} has the seed, and the commit at which each part has passed", path.display()));
    Ok(())
}

/// Changes the record under a lock, because runs of different parts may share it.
fn update<T>(path: &Path, change: impl FnOnce(&mut Value) -> Result<T>) -> Result<T> {
    let lock = File::options().create(true).append(true).open(path)?;
    lock.lock()?;
    let mut record = match fs::read(path)?.as_slice() {
        [] => json!({"seed": soak::fresh_seed(), "passed": {}}),
        bytes => serde_json::from_slice(bytes).with_context(|| format!("invalid {}", path.display()))?,
    };
    let result = change(&mut record)?;
    fs::write(path, format!("{record:#}\n"))?;
    Ok(result)
}

/// Removes the parts that `again` selects from the record, and returns all that then have no valid pass.
fn pending(record: &mut Value, again: &[String], changes: Changes) -> Result<Vec<String>> {
    let passed = record["passed"].as_object_mut().context("the record has no parts")?;
    let repeated = if again.is_empty() { Vec::new() } else { soak::names(again)? };
    passed.retain(|part, _| !repeated.contains(part));
    let all: Vec<_> = PARTS.iter().map(ToString::to_string).chain(repeated).collect();
    let has_passed = |part: &str| {
        passed.get(part).and_then(Value::as_str).is_some_and(|commit| is_valid(part, commit, changes))
    };
    Ok(soak::names(&all)?.into_iter().filter(|part| !has_passed(part)).collect())
}

/// Returns whether a pass at this commit still counts. It does not if git no longer has the commit.
fn is_valid(part: &str, commit: &str, changes: Changes) -> bool {
    changes(commit).is_ok_and(|files| !files.iter().any(|file| inputs::affects(file, part)))
}

/// Compares with the work tree, which may be edited while a part runs. A moved file counts under both names.
fn changed_since(commit: &str) -> Result<Vec<String>> {
    let names = git(&["diff", "--name-only", "--no-renames", "-z", commit, "--"])?;
    Ok(names.split_terminator('\0').map(String::from).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNCHANGED: Changes = |_| Ok(Vec::new());

    #[test]
    fn a_part_runs_until_it_has_passed_and_again_on_request() {
        let mut record = json!({"passed": {}});
        for part in pending(&mut record, &[], UNCHANGED).unwrap().into_iter().filter(|part| part != "nemesis")
        {
            record["passed"][part] = "commit".into();
        }
        assert_eq!(pending(&mut record, &[], UNCHANGED).unwrap(), ["nemesis"]);
        assert_eq!(pending(&mut record, &["store".into()], UNCHANGED).unwrap(), ["store", "nemesis"]);
        assert_eq!(pending(&mut record, &[], UNCHANGED).unwrap(), ["store", "nemesis"]);
    }

    #[test]
    fn a_pass_counts_while_its_inputs_are_unchanged() {
        let mut record = json!({"passed": {}});
        let all = pending(&mut record, &[], UNCHANGED).unwrap();
        all.iter().for_each(|part| record["passed"][part] = "commit".into());
        let mut after = |changes| pending(&mut record, &[], changes).unwrap();
        assert_eq!(after(|_| Ok(vec![".ci/run".into(), "README.md".into()])), ["packages"]);
        assert_eq!(after(|_| Ok(vec!["README.md".into(), "Cargo.lock".into()])), all);
        assert_eq!(after(|_| anyhow::bail!("unknown commit")), all);
    }
}
