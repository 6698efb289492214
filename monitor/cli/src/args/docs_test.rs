//! Checks the `mon` and `ceph` commands in the docs, and the command-line reference.

use anyhow::{Context, Result, bail, ensure};
use clap::CommandFactory;
use mon_core::command::signature::{Kind, Signature};
use mon_core::command::socket;
use mon_core::command::table::Table;
use mon_options::CommandLine;
use mon_types::release::Release;
use moncluster_docs::{check_commands, check_reference, parse};

use super::{Cli, ceph_mon};

/// Options that the `ceph` CLI handles itself, with a value and without one.
const CLI_OPTIONS: [&str; 4] = ["-c", "-i", "-o", "--format"];
const CLI_SWITCHES: [&str; 3] = ["-s", "-w", "--version"];

#[test]
fn the_reference_is_current() -> Result<()> {
    let introduction = format!(
        "See also [exit codes](exit-codes.md), the [kubectl plugin](cli-kubectl.md) and the [operator](cli-operator.md).\n\
         `man mon` and `--help` also have the flags of `mon bench` and `mon dev`.\n\n\
         Under the name `ceph-mon`, or as `mon ceph-mon`, the program takes ceph-mon's command line:\n```text\n{}\n```",
        ceph_mon::HELP.split("\n\nExamples:").next().unwrap_or_default()
    );
    check_reference("cli.md", "mon", &introduction, &Cli::command())
}

#[test]
fn mon_commands_parse() -> Result<()> {
    let parser = Cli::command();
    check_commands("mon", |example, arguments| {
        if let [first, rest @ ..] = arguments
            && first == "ceph-mon"
        {
            let given = CommandLine::parse("", rest.to_vec()).map_err(|error| anyhow::anyhow!("{error}"))?;
            ensure!(
                given.options.iter().all(|(name, ..)| mon_options::row(name).is_some()),
                "unknown option"
            );
        }
        // In running text, `mon ...` can also be a command of Ceph, an option or caps.
        let is_other = || {
            let name = example.words.split(|word| word == "=").next().unwrap_or_default().join("_");
            let is_caps = arguments.first().is_some_and(|word| word.starts_with("allow") || word == "r");
            is_caps || mon_options::row(&name).is_some() || check_ceph(&example.words, true).is_ok()
        };
        parse(&parser, example, arguments)
            .or_else(|error| if example.is_inline && is_other() { Ok(()) } else { Err(error) })
    })
}

#[test]
fn ceph_commands_match_the_command_table() -> Result<()> {
    check_commands("ceph", |example, arguments| check_ceph(arguments, example.is_inline))
}

#[test]
fn invalid_ceph_commands_are_found() {
    let is_valid =
        |line: &str| check_ceph(&line.split(' ').map(Into::into).collect::<Vec<_>>(), false).is_ok();
    assert!(
        is_valid("-c x osd set noout") && is_valid("mgr gone x --gid 1") && is_valid("tell mon.a sessions")
    );
    for line in [
        "osd sett noout",
        "osd set nought",
        "osd set",
        "osd stat 1",
        "mgr gone x --id 1",
        "tell mon.a nothing",
    ] {
        assert!(!is_valid(line), "{line}");
    }
}

/// Checks the arguments of `ceph`. An inline command may be incomplete.
fn check_ceph(arguments: &[String], is_inline: bool) -> Result<()> {
    let mut words = Vec::new();
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(word) = arguments.next() {
        if CLI_OPTIONS.contains(&word) {
            arguments.next();
        } else if !CLI_SWITCHES.contains(&word) && !word.starts_with("[-") {
            words.push(word);
        }
    }
    match words.as_slice() {
        // The commands of the manager's modules are in no table of the monitor.
        [] | ["orch" | "crash", ..] => return Ok(()),
        ["tell" | "daemon"] if is_inline => return Ok(()),
        ["tell" | "daemon", _, rest @ ..] => {
            let known =
                socket::all().iter().any(|it| rest.starts_with(&it.words.split(' ').collect::<Vec<_>>()));
            ensure!(known, "no such admin socket command");
            return Ok(());
        }
        _ => {}
    }
    let signatures =
        || Table::for_release(Release::Tentacle).commands().iter().map(|command| &command.signature);
    let common =
        |signature: &Signature| signature.words.iter().zip(&words).take_while(|(a, b)| a == *b).count();
    if is_inline && signatures().any(|signature| common(signature) == words.len()) {
        return Ok(());
    }
    let signature = signatures().filter(|it| common(it) == it.words.len()).max_by_key(|it| it.words.len());
    let signature = signature.context("no such command")?;
    check_parameters(signature, &words[signature.words.len()..], is_inline)
}

fn check_parameters(signature: &Signature, words: &[&str], is_inline: bool) -> Result<()> {
    let mut open: Vec<_> = signature.params.iter().collect();
    let (mut words, mut is_list_started) = (words.iter(), false);
    while let Some(word) = words.next() {
        if let Some(flag) = word.strip_prefix("--") {
            let position = open.iter().position(|param| param.name == flag.replace('-', "_"));
            if open.remove(position.with_context(|| format!("no parameter {word}"))?).kind != Kind::Bool {
                words.next();
            }
            continue;
        }
        let Some(param) = open.first().filter(|param| param.kind != Kind::Bool) else {
            bail!("unexpected argument {word}")
        };
        let is_placeholder = word.starts_with('$') || is_inline && word.starts_with(char::is_uppercase);
        let is_valid = match param.kind {
            Kind::Choices => param.choices.iter().any(|choice| choice == word),
            Kind::Int | Kind::Float => word.parse::<f64>().is_ok(),
            Kind::Bool | Kind::Osd | Kind::Text => true,
        };
        ensure!(is_valid || is_placeholder, "invalid value {word} of {}", param.name);
        is_list_started = param.repeated;
        if !param.repeated {
            open.remove(0);
        }
    }
    let missing = open.iter().skip(is_list_started.into()).find(|param| param.required && !is_inline);
    missing.map_or(Ok(()), |param| bail!("{} is missing", param.name))
}
