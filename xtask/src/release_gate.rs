//! The soak parts that a release must pass, with one recorded seed. The record lets an interrupted run resume.

use std::fs;
use std::io::ErrorKind;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::image::git;
use crate::report::Report;
use crate::{paths, soak};

const PARTS: &str = "store operator sim model nemesis interop drill thrash-20 thrash-stretch thrash-domains thrash-isolation \
    thrash-host verdicts upgrade packages hosts-switch hosts-upgrade hosts-cephadm k8s-recovery k8s-storage-faults";

/// Runs the parts that have not passed for this version, and those that `again` selects.
pub(crate) fn run(again: &[String], report: &mut Report) -> Result<()> {
    let changes = git(&["status", "--porcelain", "--untracked-files=no"])?;
    ensure!(changes.is_empty(), "the gate records commits: commit your changes first");
    let commit = git(&["rev-parse", "--short", "HEAD"])?;
    let path = paths::target_of(concat!("release-gate-", env!("CARGO_PKG_VERSION"), ".json"));
    let mut record = match fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            json!({"seed": soak::fresh_seed(), "passed": {}})
        }
        read => serde_json::from_slice(&read?).with_context(|| format!("invalid {}", path.display()))?,
    };
    let seed = record["seed"]
        .as_u64()
        .and_then(|seed| u32::try_from(seed).ok())
        .context("the record has no seed")?;
    let parts = pending(&mut record, again)?;
    fs::write(&path, format!("{record:#}\n"))?;
    for part in parts {
        let before = report.not_passed();
        soak::soak(std::slice::from_ref(&part), Some(seed), "dist", report)?;
        if report.not_passed() == before {
            record["passed"][part] = commit.as_str().into();
            fs::write(&path, format!("{record:#}\n"))?;
        }
    }
    report.note(format!("{} has the seed, and the commit at which each part has passed", path.display()));
    Ok(())
}

/// Removes the parts that `again` selects from the record, and returns all that it then lacks.
fn pending(record: &mut Value, again: &[String]) -> Result<Vec<String>> {
    let passed = record["passed"].as_object_mut().context("the record has no parts")?;
    let repeated = if again.is_empty() { Vec::new() } else { soak::names(again)? };
    passed.retain(|part, _| !repeated.contains(part));
    let all: Vec<_> = PARTS.split(' ').map(String::from).chain(repeated).collect();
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
