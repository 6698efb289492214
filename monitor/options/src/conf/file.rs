//! Reads the ceph.conf of a monitor or client: the grammar of [`super::parse`], with errors that say what to fix.
//!
//! Every file that Ceph accepts means the same here. Files that Ceph rejects only for their layout are accepted too: a
//! missing final newline, an indented section header, `#` or `;` inside quotes.

use super::{Input, LINE_END, Sections, normal_name};
use crate::target::GLOBAL;

/// A syntax error in a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// `[` without `]`.
    #[error("a section name must end with ']'; is the file cut off?")]
    OpenSection,
    /// Text after `]`.
    #[error("text after the section name")]
    AfterSection,
    /// Neither a section nor an option.
    #[error("expected 'option = value'; is the file cut off?")]
    NoEquals,
    /// Nothing before `=`.
    #[error("no option name before '='")]
    NoKey,
    /// An unterminated quote.
    #[error("a quote is not closed; is the file cut off?")]
    OpenQuote,
    /// An option before the first section.
    #[error("an option outside of a section: put [global] above it")]
    NoSection,
    /// A continuation without a next line.
    #[error("the file ends where '\\' announces another line; is it cut off?")]
    OpenLine,
    /// Invalid UTF-8, or a NUL byte.
    #[error("not UTF-8 text")]
    NotText,
}

/// Parses a file. Option names are normalized.
///
/// # Errors
/// The number of the first invalid line, and what is wrong with it.
pub fn parse_file(bytes: &[u8]) -> Result<Sections, (usize, Problem)> {
    let text = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let text = text.split('\0').next().unwrap_or_default();
    if text.len() < bytes.len() {
        return Err((text.split('\n').count(), Problem::NotText));
    }
    let text = format!("{}\n", text.strip_suffix('\n').unwrap_or(text));
    let mut input = Input::new(&text, true);
    let mut sections = Sections::new();
    let mut section = None;
    loop {
        let _no_empty_line = input.skip_line_ends();
        input.blanks();
        if input.rest().is_empty() {
            return Ok(sections);
        }
        let line = input.line();
        match input.heading() {
            Ok(Some(name)) => {
                section = Some(name.trim().to_owned());
                continue;
            }
            Ok(None) => {}
            Err(LINE_END) => return Err((line, Problem::AfterSection)),
            Err(_) => return Err((line, Problem::OpenSection)),
        }
        let mut entry = match input.setting() {
            Ok(Some(entry)) => entry,
            Ok(None) if input.rest().starts_with('=') => return Err((line, Problem::NoKey)),
            Ok(None) => return Err((line, Problem::NoEquals)),
            Err(LINE_END) => return Err((text.lines().count(), Problem::OpenLine)),
            Err(_) => return Err((line, Problem::OpenQuote)),
        };
        entry.key = normal_name(&entry.key);
        // Ceph accepts a file that consists of one option.
        let lone = input.rest().is_empty().then_some(GLOBAL);
        let name = section.as_deref().or(lone).ok_or((line, Problem::NoSection))?;
        sections.entry(name.into()).or_default().push(entry);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pairs(text: &str, section: &str) -> Vec<String> {
        let entries = parse_file(text.as_bytes()).unwrap().remove(section).unwrap_or_default();
        entries.iter().map(|entry| format!("{}:{}={}", entry.line, entry.key, entry.value)).collect()
    }

    #[test]
    fn the_dialect() {
        let text = "; top\n[global]\nmon  host = a, \\\n  b ; end\nfsid=x\n\n  [ mon ]\n\tmon-data = \"/srv/a; b\" # c\n\
                    [global]\nfsid = y\nnote = it's \\# 1\nboth = \"a\" b\nempty =";
        let expected = [
            "3:mon_host=a,   b",
            "5:fsid=x",
            "10:fsid=y",
            "11:note=it's # 1",
            "12:both=\"a\" b",
            "13:empty=",
        ];
        assert_eq!(pairs(text, "global"), expected);
        assert_eq!(pairs(text, "mon"), ["8:mon_data=/srv/a; b"]);
        assert_eq!(pairs("", "global"), [""; 0]);
        assert_eq!(pairs("fsid = x\r\n", "global"), ["1:fsid=x"]);
    }

    #[test]
    fn errors_have_a_line() {
        for (text, line, problem) in [
            (&b"[global]\nfsid = x\n[mo"[..], 3, Problem::OpenSection),
            (b"[global]\nmon hos", 2, Problem::NoEquals),
            (b"[global]\n= x", 2, Problem::NoKey),
            (b"fsid = x\n[global]\n", 1, Problem::NoSection),
            (b"[global]\nmon host = a \\\n b \\", 3, Problem::OpenLine),
            (b"[global]\na = \"x", 2, Problem::OpenQuote),
            (b"[global] x", 1, Problem::AfterSection),
            (b"[global]\na = \0", 2, Problem::NotText),
            (b"[global]\na = \xff", 2, Problem::NotText),
        ] {
            assert_eq!(parse_file(text), Err((line, problem)), "{}", text.escape_ascii());
        }
    }

    proptest! {
        #[test]
        fn files_that_ceph_accepts_parse_the_same(text in "\\[a\\]\n([ a-b]{1,3}=[ a-b#;\"'\\\\=\t]{0,6}\r?\n){0,3}") {
            let file = parse_file(text.as_bytes());
            if let Ok(strict) = super::super::parse(text.as_bytes()) {
                let entries = file.unwrap().remove("a").unwrap_or_default();
                let values: std::collections::BTreeMap<_, _> = entries.into_iter().map(|it| (it.key, it.value)).collect();
                prop_assert_eq!(&values, &strict["a"]);
            }
        }

        #[test]
        fn any_text_gives_sections_or_an_error(text in "([a-c \\[\\]=#;\\\\\"'\t\r\n]|\\PC){0,60}") {
            let _ = parse_file(text.as_bytes());
        }
    }
}
