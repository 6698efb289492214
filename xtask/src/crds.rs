//! The CustomResourceDefinitions and their reference page, generated from the types of operator/api.

mod reference;

use std::fs;
use std::process::Command;

use anyhow::{Context, Result};

use crate::output::output;
use crate::report::Report;
use crate::{gate, paths};

const REFERENCE: &str = "docs/reference/crds.md";
const FILE: &str = "crds/moncluster.yaml";

/// Writes the files, or only checks that they are up to date.
pub(crate) fn crds(check: bool, report: &mut Report) -> Result<()> {
    report.heading("crds");
    output(gate::build(&[]).arg("--quiet"))?;
    let made = output(&mut Command::new(paths::target().join("examples/crd")))?;
    for (path, text) in [(REFERENCE, reference::page(&made)?), (FILE, made)] {
        if fs::read_to_string(path).is_ok_and(|file| file == text) {
            report.pass();
        } else if check {
            report.fail(format!("{path} is out of date: run cargo xtask crds"));
        } else {
            fs::write(path, text).with_context(|| format!("cannot write {path}"))?;
        }
    }
    Ok(())
}
