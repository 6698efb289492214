//! Finds the code blocks and code spans of the Markdown files.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::{Example, root, shell};

/// The languages of blocks with commands. In a `console` block, commands start with `$ `.
const SHELLS: [&str; 4] = ["sh", "bash", "shell", "console"];

/// A Markdown file.
#[derive(Debug)]
pub struct Page {
    /// The path from the root of the repository.
    pub path: String,
    pub blocks: Vec<Block>,
    inline: Vec<Example>,
}

/// A fenced code block.
#[derive(Debug)]
pub struct Block {
    /// File and line.
    pub place: String,
    pub language: String,
    /// The word after the language, such as `run=NAME`; empty without one.
    pub marker: String,
    /// Empty unless the language is a shell.
    pub commands: Vec<Example>,
}

impl Block {
    #[must_use]
    pub fn is_shell(&self) -> bool {
        SHELLS.contains(&self.language.as_str())
    }
}

impl Page {
    /// Returns the commands of the shell blocks, and the code spans as commands.
    pub fn examples(&self) -> impl Iterator<Item = &Example> {
        self.blocks.iter().flat_map(|block| &block.commands).chain(&self.inline)
    }

    fn parse(path: &str, text: &str) -> Result<Self> {
        let mut page = Self { path: path.into(), blocks: Vec::new(), inline: Vec::new() };
        let mut lines = (1..).zip(text.lines().map(str::trim));
        let mut prose = String::new();
        while let Some((number, line)) = lines.next() {
            let place = format!("{path}:{number}");
            let Some(info) = line.strip_prefix("```") else {
                prose = format!("{prose} {line}");
                // A code span can continue on the next line.
                if prose.matches('`').count().is_multiple_of(2) {
                    let spans = prose.split('`').skip(1).step_by(2);
                    let commands = spans.filter_map(|span| shell::commands(span).ok()).flatten();
                    page.inline.extend(commands.map(|words| Example {
                        place: place.clone(),
                        words,
                        is_inline: true,
                    }));
                    prose.clear();
                }
                continue;
            };
            let (language, marker) = info.split_once(' ').unwrap_or((info, ""));
            let mut body: Vec<&str> =
                lines.by_ref().map(|(_, line)| line).take_while(|line| *line != "```").collect();
            if language == "console" {
                body = body.into_iter().filter_map(|line| line.strip_prefix("$ ")).collect();
            }
            let mut block =
                Block { place, language: language.into(), marker: marker.into(), commands: Vec::new() };
            if block.is_shell() {
                let commands = shell::commands(&body.join("\n")).with_context(|| block.place.clone())?;
                let example = |words| Example { place: block.place.clone(), words, is_inline: false };
                block.commands = commands.into_iter().map(example).collect();
            }
            page.blocks.push(block);
        }
        Ok(page)
    }
}

/// Reads the Markdown files of the root directory, `docs/` and `charts/`.
///
/// # Errors
/// If a file cannot be read, or a shell block has unbalanced quotes.
pub fn pages() -> Result<Vec<Page>> {
    let root = root();
    let mut pages = Vec::new();
    let mut directories = vec![root.clone()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory)? {
            let path = entry?.path();
            let name = path.strip_prefix(&root)?;
            if path.is_dir() && ["docs", "charts"].iter().any(|top| name.starts_with(Path::new(top))) {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "md") {
                pages.push(Page::parse(&name.to_string_lossy(), &fs::read_to_string(&path)?)?);
            }
        }
    }
    Ok(pages)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_indented_blocks_and_spans_across_lines() {
        let text = "Run `mon\nstatus`.\n  ```sh run=x\n  mon quorum\n  ```\n```console\n$ ceph -s\nmon: 3\n```\n```text\nmon no\n```";
        let page = Page::parse("p.md", text).unwrap();
        let found: Vec<_> =
            page.examples().map(|it| format!("{} {}", it.place, it.words.join(" "))).collect();
        assert_eq!(found, ["p.md:3 mon quorum", "p.md:6 ceph -s", "p.md:2 mon status"]);
        assert_eq!(page.blocks[0].marker, "run=x");
    }
}
