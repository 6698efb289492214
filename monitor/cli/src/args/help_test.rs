//! Checks that every command's help ends with examples, and that the examples parse.

use clap::{Command, CommandFactory, Parser};

use super::Cli;

/// Assumed terminal width, in columns.
const WIDTH_MAX: usize = 100;

/// Collects a command and all its subcommands, each with its full command path.
fn collect_commands(command: &Command, path: &str, found: &mut Vec<(String, Command)>) {
    found.push((path.to_owned(), command.clone()));
    for below in command.get_subcommands().filter(|below| below.get_name() != "help") {
        collect_commands(below, &format!("{path} {}", below.get_name()), found);
    }
}

/// Splits an example into words, without leading environment variables, input redirection or trailing explanation.
fn words(line: &str) -> Vec<&str> {
    let line = line.trim_start().split("  ").next().unwrap_or_default();
    let line = line.split(" < ").next().unwrap_or_default();
    line.split(' ').skip_while(|word| word.contains('=')).collect()
}

#[test]
fn every_command_has_examples_that_parse() {
    let mut commands = Vec::new();
    collect_commands(&Cli::command(), "mon", &mut commands);
    let names: Vec<&str> = commands.iter().map(|(path, _)| path.as_str()).collect();
    assert!(names.contains(&"mon kv put") && names.contains(&"mon dev replace"), "{names:?}");
    for (path, command) in commands {
        let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        let Some((_, examples)) = help.split_once("Examples:\n") else {
            panic!("`{path} --help` has no examples: {help}")
        };
        let lines: Vec<&str> = examples.lines().take_while(|line| line.starts_with("  ")).collect();
        assert!(!lines.is_empty(), "`{path} --help` has no examples:\n{help}");
        for line in lines {
            assert!(line.len() <= WIDTH_MAX, "`{path} --help` has a line that is wrapped: {line}");
            let words = words(line);
            let example = words.join(" ");
            assert!(example.starts_with(&path), "`{path} --help` shows another command: {line}");
            if let Err(error) = Cli::try_parse_from(&words) {
                panic!("`{path} --help` has an example that does not parse: {example}\n{error}");
            }
        }
    }
}
