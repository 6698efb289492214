//! Builds the docs as a site with mdBook. The book's source is a copy of the repository, so that links to code work.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::report::Report;
use crate::{conda, paths, tidy};

/// The book's parts, and the start of their pages' paths. A page belongs to the first part that fits.
const PARTS: [(&str, &str); 4] = [
    ("Guides", "docs/guides/"),
    ("Reference", "docs/reference/"),
    ("Internals", "docs/internals/"),
    ("Project", ""),
];
/// Without mdBook's preprocessors, links to a README.md keep working.
const CONFIG: &str = "[book]\ntitle = \"moncluster\"\n[build]\nuse-default-preprocessors = false\n";

pub(crate) fn site(report: &mut Report) -> Result<()> {
    let (folder, files) = (paths::target_of("site"), tidy::tracked()?);
    let source = folder.join("src");
    if source.exists() {
        fs::remove_dir_all(&source)?;
    }
    for file in files.iter().filter(|file| !is_test_data(file) || is_page(file)) {
        fs::create_dir_all(source.join(file).parent().context("a file without a folder")?)?;
        fs::copy(file, source.join(file))?;
    }
    fs::write(source.join("SUMMARY.md"), summary(&files)?)?;
    fs::write(folder.join("book.toml"), CONFIG)?;
    let mdbook = conda::provide(&["mdbook=0.5.2"], report)?.join("mdbook");
    if report.step("mdbook", Command::new(mdbook).arg("build").arg(&folder)) {
        report.line(&format!("    {}", folder.join("book/index.html").display()));
    }
    Ok(())
}

/// Lists the pages of each part in the order of the README's table.
fn summary(files: &[PathBuf]) -> Result<String> {
    let readme = fs::read_to_string("README.md")?;
    let table = readme.split_once("## Documentation").context("the README has no table of the docs")?.1;
    let mut pages: Vec<_> =
        files.iter().filter(|file| is_page(file)).filter_map(|file| file.to_str()).collect();
    pages.retain(|page| *page != "README.md");
    pages.sort_by_key(|page| (table.find(page).unwrap_or(usize::MAX), page.matches('/').count()));
    let mut text = String::from("[moncluster](README.md)\n");
    for (part, start) in PARTS {
        text += &format!("\n# {part}\n");
        for page in pages.extract_if(.., |page| page.starts_with(start)) {
            let content = fs::read_to_string(page)?;
            let title = content.lines().find_map(|line| line.strip_prefix("# ")).unwrap_or(page);
            text += &format!("- [{title}]({page})\n");
        }
    }
    Ok(text)
}

fn is_page(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "md")
}

fn is_test_data(file: &Path) -> bool {
    file.iter().any(|part| part == "testdata" || part == "corpus")
}
