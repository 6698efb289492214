//! Keeps the docs in step with the programs. Each program's tests call [`check_commands`] and [`check_reference`] with
//! its argument parser; `tests/coverage.rs` checks that no shell block is left out.

mod page;
mod reference;
mod shell;

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::error::ErrorKind;

pub use page::{Block, Page, pages};
pub use reference::check_reference;

/// A command in the docs.
#[derive(Debug, Clone)]
pub struct Example {
    /// File and line.
    pub place: String,
    /// The program, without its directory, and its arguments.
    pub words: Vec<String>,
    /// Whether the command is in running text, where arguments may be missing or be placeholders.
    pub is_inline: bool,
}

impl Example {
    /// Returns the arguments if the command starts with `program`, which may have several words.
    #[must_use]
    pub fn arguments_of(&self, program: &str) -> Option<&[String]> {
        let (head, arguments) = self.words.split_at_checked(program.split(' ').count())?;
        (head.join(" ") == program).then_some(arguments)
    }
}

/// Returns the root of the repository.
#[must_use]
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Passes every command of `program` in the docs to `check`, together with its arguments.
///
/// # Errors
/// Lists the commands that `check` rejects.
pub fn check_commands(program: &str, check: impl Fn(&Example, &[String]) -> Result<()>) -> Result<()> {
    let pages = pages()?;
    let examples = pages.iter().flat_map(Page::examples);
    let results: Vec<_> =
        examples.filter_map(|it| Some((it, check(it, it.arguments_of(program)?)))).collect();
    ensure!(!results.is_empty(), "the docs have no command of {program}");
    let errors: Vec<String> = results
        .into_iter()
        .filter_map(|(it, result)| {
            Some(format!("{}: {}\n    {}", it.place, it.words.join(" "), result.err()?))
        })
        .collect();
    ensure!(errors.is_empty(), "invalid commands in the docs:\n{}", errors.join("\n"));
    Ok(())
}

/// Parses the arguments of an example with a program's parser.
///
/// # Errors
/// If the parser rejects them.
pub fn parse(parser: &clap::Command, example: &Example, arguments: &[String]) -> Result<()> {
    let Err(error) = parser.clone().no_binary_name(true).try_get_matches_from(arguments) else {
        return Ok(());
    };
    let is_accepted = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => true,
        ErrorKind::MissingRequiredArgument
        | ErrorKind::MissingSubcommand
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
        | ErrorKind::InvalidValue
        | ErrorKind::ValueValidation => example.is_inline,
        _ => false,
    };
    ensure!(is_accepted, "{}", error.to_string().lines().next().unwrap_or_default());
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::{Arg, Command};

    use super::*;

    #[test]
    fn only_inline_commands_may_omit_arguments() {
        let parser = Command::new("x").subcommand(Command::new("get").arg(Arg::new("key").required(true)));
        let parses = |line: &str, is_inline| {
            let example =
                Example { place: String::new(), words: line.split(' ').map(Into::into).collect(), is_inline };
            parse(&parser, &example, example.arguments_of("x").unwrap()).is_ok()
        };
        assert!(parses("x get k", false) && parses("x get", true));
        assert!(!parses("x get", false) && !parses("x fetch", true) && !parses("x get k --all", true));
    }
}
