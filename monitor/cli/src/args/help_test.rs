//! Every command's help ends with examples, and they are commands that are understood.

use clap::{Command, CommandFactory, Parser};

use super::Cli;

/// What a terminal shows in one line, as far as one can tell.
const WIDTH_MAX: usize = 100;

/// A command and all below it, each with the words that lead to it.
fn all(command: &Command, path: &str, found: &mut Vec<(String, Command)>) {
    found.push((path.to_owned(), command.clone()));
    for below in command.get_subcommands().filter(|below| below.get_name() != "help") {
        all(below, &format!("{path} {}", below.get_name()), found);
    }
}

/// The words of an example: without variables in front, a redirected input, or what is said about it.
fn words(line: &str) -> Vec<&str> {
    let line = line.trim_start().split("  ").next().unwrap_or_default();
    let line = line.split(" < ").next().unwrap_or_default();
    line.split(' ').skip_while(|word| word.contains('=')).collect()
}

#[test]
fn every_command_shows_examples_that_are_understood() {
    let mut commands = Vec::new();
    all(&Cli::command(), "mon", &mut commands);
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
            let said = words.join(" ");
            assert!(said.starts_with(&path), "`{path} --help` shows another command: {line}");
            if let Err(error) = Cli::try_parse_from(&words) {
                panic!("`{path} --help` shows what is not understood: {said}\n{error}");
            }
        }
    }
}
