//! Architecture and style rules that the compiler does not check.

mod arrows;
mod links;
mod size;
mod text;
mod words;

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::output::output;
use crate::report::Report;

/// Checks all rules. Each violation's message includes the fix.
pub(crate) fn tidy(bless: bool, report: &mut Report) -> Result<()> {
    let files = tracked()?;
    if bless {
        return size::bless(&files);
    }
    let complaints = [
        arrows::check()?,
        links::check(&files)?,
        size::check(&files)?,
        text::check(&files)?,
        words::check(&files),
    ]
    .concat();
    if complaints.is_empty() {
        report.pass();
    } else {
        complaints.iter().for_each(|complaint| println!("    {complaint}"));
        report.fail(format!("tidy: {} complaints", complaints.len()));
    }
    Ok(())
}

/// Returns the files of the repository, including new ones.
pub(crate) fn tracked() -> Result<Vec<PathBuf>> {
    let names =
        output(Command::new("git").args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]))?;
    Ok(names
        .split('\0')
        .filter(|name| !name.is_empty())
        .map(PathBuf::from)
        .filter(|path| path.is_file())
        .collect())
}
