//! Checks the plugin's commands in the docs, and its command-line reference.

use anyhow::Result;
use clap::CommandFactory;
use moncluster_docs::{check_commands, check_reference, parse};

use crate::args::Arguments;

const PROGRAM: &str = "kubectl moncluster";

#[test]
fn the_reference_is_current() -> Result<()> {
    let introduction = "Install the plugin with `cargo install --locked --path operator/kubectl`.\n\
                        The [runbook](../guides/runbook.md) says when to use which.";
    check_reference("cli-kubectl.md", PROGRAM, introduction, &Arguments::command())
}

#[test]
fn commands_parse() -> Result<()> {
    let parser = Arguments::command();
    check_commands(PROGRAM, |example, arguments| parse(&parser, example, arguments))
}
