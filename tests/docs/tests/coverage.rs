//! Checks that every shell block in the docs is run, parsed, or marked as an exception. The rules are in
//! docs/internals/testing.md.

use std::fs;

use anyhow::{Result, ensure};
use moncluster_docs::{Block, check_commands, pages, root};

const SCRIPTS: &str = "tests/hosts";
/// The programs whose commands a test parses.
const PARSED: [&str; 6] = ["mon", "ceph", "kubectl moncluster", "moncluster-operator", "cargo", "make"];
/// The guides that need Kubernetes, Rook or a public registry. Every other guide is a host guide.
const ORCHESTRATED: [&str; 3] = ["runbook.md", "rook.md", "ceph-image.md"];

fn check_block(page: &str, block: &Block, script: &str) -> Result<()> {
    ensure!(!block.language.is_empty(), "name the block's language");
    if let Some(name) = block.marker.strip_prefix("run=") {
        let code = script.lines().filter(|line| !line.starts_with('#'));
        let words: Vec<&str> = code.flat_map(|line| line.split([' ', ';', '('])).collect();
        let is_used = words.windows(2).any(|pair| pair == ["run", name] || pair == ["block", name]);
        ensure!(is_used, "no script in {SCRIPTS} runs the block {name}");
    } else if block.is_shell() && block.marker != "norun" {
        let uses =
            |program: &str| block.commands.iter().any(|command| command.arguments_of(program).is_some());
        let is_host_guide =
            page.strip_prefix("docs/guides/").is_some_and(|name| !ORCHESTRATED.contains(&name));
        ensure!(!is_host_guide || uses("kubectl"), "mark the block `run=NAME` and run it in {SCRIPTS}");
        ensure!(PARSED.into_iter().any(uses), "no test can parse these commands: mark the block `norun`");
    }
    Ok(())
}

#[test]
fn every_shell_block_is_covered() -> Result<()> {
    let files = fs::read_dir(root().join(SCRIPTS))?;
    let script = files.map(|file| fs::read_to_string(file?.path())).collect::<Result<String, _>>()?;
    let (mut errors, mut markers) = (Vec::new(), Vec::new());
    for page in pages()? {
        for block in &page.blocks {
            if let Err(error) = check_block(&page.path, block, &script) {
                errors.push(format!("{}: {error}", block.place));
            }
            if block.marker.starts_with("run=") && markers.contains(&block.marker) {
                errors.push(format!("{}: another block is also marked {}", block.place, block.marker));
            }
            markers.push(block.marker.clone());
        }
    }
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

#[test]
fn make_targets_exist() -> Result<()> {
    let makefile = fs::read_to_string(root().join("Makefile"))?;
    check_commands("make", |_, arguments| {
        let mut targets = arguments.iter().filter(|argument| !argument.contains('='));
        ensure!(targets.all(|target| makefile.contains(&format!("\n{target}:"))), "no such target");
        Ok(())
    })
}

#[test]
fn cargo_packages_exist() -> Result<()> {
    let lock = fs::read_to_string(root().join("Cargo.lock"))?;
    check_commands("cargo", |_, arguments| {
        for pair in arguments.windows(2) {
            let value = &pair[1];
            match pair[0].as_str() {
                "-p" => ensure!(lock.contains(&format!("name = \"{value}\"\n")), "no package {value}"),
                "--path" => ensure!(root().join(value).join("Cargo.toml").exists(), "no package in {value}"),
                _ => {}
            }
        }
        Ok(())
    })
}
