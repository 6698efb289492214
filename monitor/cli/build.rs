//! Passes the commit to `mon --version`.

use std::path::Path;
use std::process::Command;

/// Names the commit of sources that are not in a Git checkout.
const VARIABLE: &str = "MONCLUSTER_COMMIT";

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    // The reflog grows with every commit and checkout.
    if let Some(reflog) = git(&["--git-path", "logs/HEAD"]).filter(|path| Path::new(path).exists()) {
        println!("cargo::rerun-if-changed={reflog}");
    }
    let given = std::env::var(VARIABLE).ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(|| git(&["--short=12", "HEAD"]));
    println!("cargo::rustc-env=COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
