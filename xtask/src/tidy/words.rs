//! Rejects words that paraphrase a technical term or hide the actor. See "Wording" in CONTRIBUTING.md.

use std::fs;
use std::path::PathBuf;

/// Phrases that are rejected in docs and comments, with their replacements.
const PROSE: [(&str, &str); 12] = [
    ("stock", "ceph-mon, Ceph or unmodified"),
    ("ours", "moncluster"),
    ("our", "moncluster's, or name the owner"),
    ("somebody", "the actor's name"),
    ("anybody", "the actor's name"),
    ("whoever", "the actor's name"),
    ("people", "administrators or users"),
    ("wish", "request"),
    ("wishes", "requests"),
    ("judge", "check or decide"),
    ("judges", "checks or decides"),
    ("is none", "is invalid"),
];
/// Phrases that are also rejected in identifiers.
const EVERYWHERE: [(&str, &str); 5] = [
    ("patience", "timeout"),
    ("turn away", "reject"),
    ("turns away", "rejects"),
    ("turned away", "rejected"),
    ("turning away", "rejecting"),
];

/// Returns every rejected phrase in the Markdown and Rust files.
pub(super) fn check(files: &[PathBuf]) -> Vec<String> {
    let texts = files.iter().filter(|path| !path.ends_with(file!())).filter_map(|path| {
        let is_markdown = path.extension()? == "md";
        (is_markdown || path.extension()? == "rs").then_some(())?;
        Some((path, is_markdown, fs::read_to_string(path).ok()?))
    });
    let mut complaints = Vec::new();
    for (path, is_markdown, text) in texts {
        for (number, line) in (1..).zip(text.lines()) {
            let complaint =
                |(phrase, better)| format!("{}:{number}: '{phrase}': write {better}", path.display());
            complaints.extend(search(line, is_markdown).into_iter().map(complaint));
        }
    }
    complaints
}

/// Code spans and string literals are exempt: they hold public names, and texts of Ceph.
fn search(line: &str, is_markdown: bool) -> Vec<(&'static str, &'static str)> {
    let (code, prose) = match is_markdown {
        true => ("", line),
        false => line.split_once("// ").or_else(|| line.split_once("//! ")).unwrap_or((line, "")),
    };
    let code = words(&outside(code, '"'));
    // "There is none" is plain English, and these are names.
    let prose =
        outside(prose, '`').replace("xtask stock", "").replace("ceph-mon.stock", "").replace("/stock", "");
    let prose = words(&prose).replace(" there is none ", " ");
    let has = |text: &str, phrase: &str| text.contains(&format!(" {phrase} "));
    let in_prose = PROSE.into_iter().filter(|(phrase, _)| has(&prose, phrase));
    in_prose
        .chain(EVERYWHERE.into_iter().filter(|(phrase, _)| has(&prose, phrase) || has(&code, phrase)))
        .collect()
}

/// Returns the text with a placeholder for each quoted part.
fn outside(text: &str, quote: char) -> String {
    text.split(quote).step_by(2).collect::<Vec<_>>().join(" x ")
}

/// Returns the lowercase words of prose or identifiers, with a space on both sides of each.
fn words(text: &str) -> String {
    let mut words = String::from(" ");
    let mut is_after_lowercase = false;
    for character in text.chars().chain([' ']) {
        let is_boundary = !character.is_alphabetic() || (character.is_uppercase() && is_after_lowercase);
        if is_boundary && !words.ends_with(' ') {
            words.push(' ');
        }
        if character.is_alphabetic() {
            words.push(character.to_ascii_lowercase());
        }
        is_after_lowercase = character.is_lowercase();
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phrases_are_found_in_prose_and_identifiers() {
        for line in [
            "const JOIN_PATIENCE: u8;",
            "fn turn_away() {}",
            "TurnedAway,",
            "x(); // Stock does",
            "//! It is none.",
        ] {
            assert_eq!(search(line, false).len(), 1, "{line}");
        }
        for line in
            ["alias(\"mon_http_patience\")", "/// `stock`, if there is none, for hours", "stock.is_none()"]
        {
            assert_eq!(search(line, false), [], "{line}");
        }
        assert_eq!(search("Ours, not `ours`; cargo xtask stock", true), [("ours", "moncluster")]);
    }
}
