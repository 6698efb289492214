//! Runs a program and captures its output and exit code.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

/// The exit code of a program that was killed by a signal.
pub const KILLED: i32 = -1;

/// The result of a finished program.
#[derive(Debug)]
pub struct RunOutcome {
    /// The command line, for messages.
    pub what: String,
    /// Exit code, or [`KILLED`].
    pub code: i32,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
}

impl RunOutcome {
    /// Runs a program to completion, with `input` on its standard input.
    pub fn run(command: &mut Command, input: &str) -> Result<Self> {
        let what = describe(command);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot run {what}"))?;
        if let Some(mut stdin) = child.stdin.take() {
            use std::io::Write;
            // A program that does not read its input closes it. Its exit code shows what happened.
            let _ = stdin.write_all(input.as_bytes());
        }
        let output = child.wait_with_output()?;
        Ok(Self {
            what,
            code: output.status.code().unwrap_or(KILLED),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }

    /// Returns the output of a program that must have succeeded.
    pub fn ok(self) -> Result<String> {
        ensure!(self.code == 0, "{self}");
        Ok(self.out)
    }

    /// Parses the output as JSON.
    pub fn json(self) -> Result<Value> {
        let what = self.what.clone();
        let out = self.ok()?;
        serde_json::from_str(&out).with_context(|| format!("{what}: not JSON: {out}"))
    }

    /// Checks that the command failed with this errno (the CLI exits with it).
    pub fn fails_with(self, errno: i32) -> Result<Self> {
        if self.code != errno {
            bail!("must fail with {errno}: {self}");
        }
        Ok(self)
    }

    /// Checks that standard output or standard error contains `text`.
    pub fn prints(self, text: &str) -> Result<Self> {
        ensure!(self.out.contains(text) || self.err.contains(text), "must print '{text}': {self}");
        Ok(self)
    }
}

impl std::fmt::Display for RunOutcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} -> {}\n  out: {}\n  err: {}", self.what, self.code, tail(&self.out), tail(&self.err))
    }
}

fn describe(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

/// Returns the last lines of a long text, which hold the reason.
fn tail(text: &str) -> String {
    let lines: Vec<_> = text.trim_end().lines().collect();
    let start = lines.len().saturating_sub(12);
    format!("{}{}", if start > 0 { "... " } else { "" }, lines[start..].join("\n    "))
}
