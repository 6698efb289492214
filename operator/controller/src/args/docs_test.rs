//! Checks the operator's commands in the docs, and its command-line reference.

use anyhow::Result;
use clap::CommandFactory;
use moncluster_docs::{check_commands, check_reference, parse};

use super::Cli;

const PROGRAM: &str = "moncluster-operator";

#[test]
fn the_reference_is_current() -> Result<()> {
    let introduction = "The [chart](../../charts/moncluster/README.md) sets these flags from its values.";
    check_reference("cli-operator.md", PROGRAM, introduction, &Cli::command())
}

#[test]
fn commands_parse() -> Result<()> {
    let parser = Cli::command();
    check_commands(PROGRAM, |example, arguments| parse(&parser, example, arguments))
}
