//! Generates a command-line reference from an argument parser.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;

use anyhow::{Result, ensure};
use clap::{Arg, Command};

/// Compares `docs/reference/FILE` with the parser of `program`; rewrites the file when `MON_UPDATE_DOCS` is set.
///
/// # Errors
/// If the file is stale.
pub fn check_reference(file: &str, program: &str, introduction: &str, parser: &Command) -> Result<()> {
    let mut page = format!(
        "# Command line of {program}\n\
         <!-- Generated from the argument parser: MON_UPDATE_DOCS=1 cargo test --workspace docs_test -->\n\n\
         {introduction}\n"
    );
    let shared = shared_flags(parser);
    write_command(&mut page, program, parser, &shared)?;
    if !shared.is_empty() {
        writeln!(page, "\n## Shared flags\n| argument | description |\n|---|---|")?;
    }
    shared.values().try_for_each(|row| writeln!(page, "{row}"))?;
    let path = crate::root().join("docs/reference").join(file);
    if std::env::var_os("MON_UPDATE_DOCS").is_some() {
        return Ok(fs::write(path, page)?);
    }
    let is_current = fs::read_to_string(path).is_ok_and(|text| text == page);
    ensure!(is_current, "docs/reference/{file} is out of date: run this test with MON_UPDATE_DOCS=1");
    Ok(())
}

/// Returns the table rows that several commands have, by the flag's long name. Of two rows for a name, the commoner one.
fn shared_flags(parser: &Command) -> BTreeMap<String, String> {
    let (mut counts, mut commands) = (BTreeMap::<_, usize>::new(), vec![parser]);
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|below| !below.is_hide_set()));
        for argument in
            command.get_arguments().filter(|it| !it.is_hide_set() && it.get_help_heading().is_none())
        {
            if let Some(long) = argument.get_long() {
                *counts.entry((long.to_owned(), row(argument))).or_default() += 1;
            }
        }
    }
    let mut repeated: Vec<_> = counts.into_iter().filter(|(_, count)| *count > 1).collect();
    repeated.sort_by_key(|(_, count)| *count);
    repeated.into_iter().map(|(flag, _)| flag).collect()
}

fn row(argument: &Arg) -> String {
    format!("| `{}` | {} |", syntax(argument), describe(argument).replace('|', "\\|"))
}

fn write_command(
    page: &mut String,
    path: &str,
    command: &Command,
    shared: &BTreeMap<String, String>,
) -> Result<()> {
    let about = command.get_long_about().or_else(|| command.get_about()).map(ToString::to_string);
    let usage = command.clone().bin_name(path).render_usage();
    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    writeln!(page, "\n## {path}\n{}\n\n```text\n{usage}\n\n{examples}\n```", about.unwrap_or_default())?;

    // Flags under a heading of their own are the monitor's options, which have their own page.
    let (options, arguments): (Vec<&Arg>, Vec<&Arg>) = command
        .get_arguments()
        .filter(|arg| !arg.is_hide_set())
        .partition(|arg| arg.get_help_heading().is_some());
    let is_shared =
        |argument: &&Arg| argument.get_long().and_then(|long| shared.get(long)) == Some(&row(argument));
    let (common, own): (Vec<&Arg>, Vec<&Arg>) = arguments.into_iter().partition(is_shared);
    if !own.is_empty() {
        writeln!(page, "\n| argument | description |\n|---|---|")?;
    }
    own.iter().try_for_each(|argument| writeln!(page, "{}", row(argument)))?;
    let mut flags: Vec<_> =
        common.iter().filter_map(|it| it.get_long()).map(|long| format!("`--{long}`")).collect();
    flags.extend((!options.is_empty()).then(|| "any [option](options.md)".to_owned()));
    if !flags.is_empty() {
        writeln!(page, "\n[Shared flags](#shared-flags): {}.", flags.join(", "))?;
    }

    let subcommands: Vec<&Command> = command.get_subcommands().filter(|below| !below.is_hide_set()).collect();
    let link = |below: &&Command| format!("[`{0}`](#{1}-{0})", below.get_name(), path.replace(' ', "-"));
    if !subcommands.is_empty() {
        writeln!(page, "\nSubcommands: {}.", subcommands.iter().map(link).collect::<Vec<_>>().join(", "))?;
    }
    subcommands
        .iter()
        .try_for_each(|below| write_command(page, &format!("{path} {}", below.get_name()), below, shared))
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
