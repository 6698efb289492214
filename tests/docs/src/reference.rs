//! Generates a command-line reference from an argument parser.

use std::fmt::Write;
use std::fs;

use anyhow::{Result, ensure};
use clap::{Arg, Command};

/// Tools for developers. The reference lists their subcommands, and leaves the flags to `--help`.
const DEVELOPER_TOOLS: [&str; 2] = ["mon bench", "mon dev"];

/// Compares `docs/reference/FILE` with the parser of `program`; rewrites the file when `MON_UPDATE_DOCS` is set.
///
/// # Errors
/// If the file is stale.
pub fn check_reference(file: &str, program: &str, introduction: &str, parser: &Command) -> Result<()> {
    let mut page = format!(
        "# Command line of {program}\n\
         <!-- Generated from the argument parser: MON_UPDATE_DOCS=1 cargo test --workspace docs_test -->\n\n\
         {introduction}\n\n\
         A subcommand also takes the flags of its parent, and its `--help` has examples.\n"
    );
    write_command(&mut page, program, parser)?;
    let path = crate::root().join("docs/reference").join(file);
    if std::env::var_os("MON_UPDATE_DOCS").is_some() {
        return Ok(fs::write(path, page)?);
    }
    let is_current = fs::read_to_string(path).is_ok_and(|text| text == page);
    ensure!(is_current, "docs/reference/{file} is out of date: run this test with MON_UPDATE_DOCS=1");
    Ok(())
}

fn write_command(page: &mut String, path: &str, command: &Command) -> Result<()> {
    // Flags under a heading of their own are the monitor's options, which have their own page.
    let (options, arguments): (Vec<&Arg>, Vec<&Arg>) = command
        .get_arguments()
        .filter(|arg| !arg.is_hide_set())
        .partition(|arg| arg.get_help_heading().is_some());
    writeln!(page, "\n## {}\n{}", synopsis(path, &arguments), about(command))?;

    for argument in arguments {
        writeln!(page, "* `{}`: {}", syntax(argument), describe(argument))?;
    }
    if !options.is_empty() {
        writeln!(page, "* any [option](options.md)")?;
    }

    for below in command.get_subcommands().filter(|below| !below.is_hide_set()) {
        match DEVELOPER_TOOLS.contains(&path) {
            true => writeln!(page, "* `{}`: {}", below.get_name(), below.get_about().unwrap_or_default())?,
            false => write_command(page, &format!("{path} {}", below.get_name()), below)?,
        }
    }
    Ok(())
}

/// Returns the command with its positional arguments and required flags.
fn synopsis(path: &str, arguments: &[&Arg]) -> String {
    let words = arguments.iter().filter(|it| it.is_positional() || it.is_required_set()).map(|argument| {
        let word = format!("{}{}", if argument.is_last_set() { "-- " } else { "" }, syntax(argument));
        if argument.is_required_set() { format!(" `{word}`") } else { format!(" `[{word}]`") }
    });
    path.to_owned() + &words.collect::<String>()
}

/// Returns the command's help text, without the examples.
fn about(command: &Command) -> String {
    let about = command.get_long_about().or_else(|| command.get_about()).unwrap_or_default();
    let after = command.get_after_help().unwrap_or_default().to_string();
    format!("{about}\n\n{}", after.split("Examples:").next().unwrap_or_default()).trim_end().to_owned()
}

fn syntax(argument: &Arg) -> String {
    let value = match argument.get_value_names() {
        Some([name, ..]) => name.to_string(),
        _ => argument.get_id().as_str().to_uppercase(),
    };
    let Some(long) = argument.get_long() else { return value };
    let short = argument.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    match argument.get_action().takes_values() {
        true => format!("{short}--{long} {value}"),
        false => format!("{short}--{long}"),
    }
}

fn describe(argument: &Arg) -> String {
    let help = argument.get_long_help().or_else(|| argument.get_help()).map(ToString::to_string);
    let mut parts = vec![help.unwrap_or_default().replace('\n', " ").trim_end_matches('.').to_owned()];
    if argument.get_action().takes_values() {
        let values: Vec<_> =
            argument.get_possible_values().iter().map(|it| format!("`{}`", it.get_name())).collect();
        parts.extend((!values.is_empty()).then(|| format!("Values: {}", values.join(", "))));
        let default =
            argument.get_default_values().iter().map(|it| it.to_string_lossy()).collect::<Vec<_>>().join(",");
        parts.extend((!default.is_empty()).then(|| format!("Default: `{default}`")));
    }
    parts.extend(argument.get_env().map(|name| format!("Environment: `{}`", name.display())));
    parts.join(". ")
}
