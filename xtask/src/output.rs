//! Captures the output of a command.

use std::process::Command;

use anyhow::{Context, Result, ensure};

/// Runs a command that must succeed, and returns its standard output. The error has its standard error.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let result = command.output().with_context(|| format!("cannot start {program}; is it installed?"))?;
    ensure!(result.status.success(), "{program}: {}", String::from_utf8_lossy(&result.stderr).trim());
    String::from_utf8(result.stdout).with_context(|| format!("the output of {program} is not UTF-8"))
}
