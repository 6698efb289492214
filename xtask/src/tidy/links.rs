//! Checks the links in the docs: the file must exist and, if the link names a function, contain it.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// Returns every broken link in the markdown files.
pub(super) fn check(files: &[PathBuf]) -> Result<Vec<String>> {
    let mut complaints = Vec::new();
    for path in files.iter().filter(|path| path.extension().is_some_and(|extension| extension == "md")) {
        let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let folder = path.parent().unwrap_or_else(|| Path::new(""));
        let broken = links(&text).filter_map(|(name, target)| broken(folder, name, target));
        complaints.extend(broken.map(|why| format!("{}: {why}", path.display())));
    }
    Ok(complaints)
}

/// Returns the name and target of each link to a file.
fn links(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.match_indices("](").filter_map(|(at, _)| {
        let name = text[..at].rsplit_once('[')?.1;
        let target = text[at + 2..].split_once(')')?.0.split('#').next()?;
        (!target.is_empty() && !target.contains("://")).then_some((name, target))
    })
}

fn broken(folder: &Path, name: &str, target: &str) -> Option<String> {
    let path = folder.join(target);
    if !path.exists() {
        return Some(format!("the link to {target} is broken"));
    }
    let function = name.strip_prefix('`')?.strip_suffix('`')?;
    let is_source = path.extension().is_some_and(|extension| extension == "rs");
    let has_it = || {
        let source = fs::read_to_string(&path).unwrap_or_default();
        ["(", "<"].iter().any(|next| source.contains(&format!("fn {function}{next}")))
    };
    (is_source && !has_it()).then(|| format!("{target} has no function {function}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_leads_to_a_file_and_its_function() {
        let text = "See [this](tidy.rs#x), [`check`](tidy/links.rs), [`gone`](tidy/links.rs), [that](gone.md), \
                    [web](https://example.org/x), [above](#here).";
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let found: Vec<String> =
            links(text).filter_map(|(name, target)| broken(&folder, name, target)).collect();
        assert_eq!(
            found,
            ["tidy/links.rs has no function gone", "the link to gone.md is broken"].map(str::to_owned)
        );
    }
}
