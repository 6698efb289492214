//! The soak parts that a release must pass, with one recorded seed. The record lets an interrupted run resume.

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
    "thrash-host",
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

/// Runs the parts that have not passed for this version, and those that `again` selects. If `only` names parts, the
/// others are left for another run.
pub(crate) fn run(only: &[String], again: &[String], report: &mut Report) -> Result<()> {
    let changes = git(&["status", "--porcelain", "--untracked-files=no"])?;
    ensure!(changes.is_empty(), "the gate records commits: commit your changes first");
    let commit = git(&["rev-parse", "--short", "HEAD"])?;
    let path = paths::target_of(concat!("release-gate-", env!("CARGO_PKG_VERSION"), ".json"));
    let selected = soak::names(only)?;
    let (seed, parts) = update(&path, |record| {
        let seed = record["seed"].as_u64().and_then(|seed| u32::try_from(seed).ok());
        Ok((seed.context("the record has no seed")?, pending(record, again)?))
    })?;
    for part in selected {
        if !parts.contains(&part) {
            if !only.is_empty() {
                report.note(format!("{part} has passed or is not in the gate: add --again {part} to run it"));
            }
            continue;
        }
        let before = report.not_passed();
        soak::soak(std::slice::from_ref(&part), Some(seed), "dist", report)?;
        if report.not_passed() == before {
            update(&path, |record| {
                record["passed"][part] = commit.as_str().into();
                Ok(())
            })?;
        }
    }
    report.note(match update(&path, |record| pending(record, &[]))?.as_slice() {
        [] => "the gate has passed".to_owned(),
        left => format!("the gate still needs: {}", left.join(" ")),
    });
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

/// Removes the parts that `again` selects from the record, and returns all that it then lacks.
fn pending(record: &mut Value, again: &[String]) -> Result<Vec<String>> {
    let passed = record["passed"].as_object_mut().context("the record has no parts")?;
    let repeated = if again.is_empty() { Vec::new() } else { soak::names(again)? };
    passed.retain(|part, _| !repeated.contains(part));
    let all: Vec<_> = PARTS.iter().map(ToString::to_string).chain(repeated).collect();
    Ok(soak::names(&all)?.into_iter().filter(|part| !passed.contains_key(part)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_runs_until_it_has_passed_and_again_on_request() {
        let mut record = json!({"passed": {}});
        for part in pending(&mut record, &[]).unwrap().into_iter().filter(|part| part != "nemesis") {
            record["passed"][part] = "commit".into();
        }
        assert_eq!(pending(&mut record, &[]).unwrap(), ["nemesis"]);
        assert_eq!(pending(&mut record, &["store".into()]).unwrap(), ["store", "nemesis"]);
        assert_eq!(pending(&mut record, &[]).unwrap(), ["store", "nemesis"]);
    }
}
