//! The parser of `ceph.conf`: [`parse`] for `config assimilate-conf`, [`parse_file`] for the files of monitors and clients.
//!
//! ```text
//! [section]          at the start of its line
//!     key = value    # comment; a value may be quoted, `\` continues a line or escapes a character
//! ```
//! Ceph's parser is stricter than most, and reports where it stopped. Scripts that generate files depend on both:
//! every line must end with a newline, only a single lone setting may come without a section, and `#` and `;` start
//! comments even inside quotes.

mod file;

use std::collections::BTreeMap;

pub use self::file::{Problem, parse_file};
use crate::target::option_name;

/// Values by section and option.
pub type Conf = BTreeMap<String, BTreeMap<String, String>>;

/// Sections, each with its entries in the order of the file.
pub type Sections = BTreeMap<String, Vec<Entry>>;

/// One `key = value`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The option's name, with underscores.
    pub key: String,
    /// The value, without quotes.
    pub value: String,
    /// The line number, from 1.
    pub line: usize,
}

/// Replaces each dash and each run of blanks in an option's name with an underscore.
#[must_use]
pub fn normal_name(raw: &str) -> String {
    option_name(raw).replace('-', "_")
}

/// Why a `ceph.conf` is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadConf {
    /// A syntax error.
    #[error("parse error: expected '{expected}' in line {line} at position {column}\n")]
    Syntax {
        /// The expected token, as Ceph's parser names it.
        expected: &'static str,
        /// The line number, from 1.
        line: usize,
        /// The column, from 1; tab stops are four columns apart.
        column: usize,
    },
    /// Invalid UTF-8.
    #[error("parse error: invalid UTF-8 found at line {line}")]
    NotUtf8 {
        /// The line number, from 1.
        line: usize,
    },
}

/// Parses a whole file.
///
/// # Errors
/// At the first syntax error or invalid UTF-8.
pub fn parse(bytes: &[u8]) -> Result<Conf, BadConf> {
    let text = std::str::from_utf8(bytes).map_err(|error| BadConf::NotUtf8 {
        line: 1 + bytes[..error.valid_up_to()].iter().filter(|byte| **byte == b'\n').count(),
    })?;
    let mut input = Input::new(text, false);
    input.file().map_err(|expected| {
        let (line, column) = line_and_column(&text[..input.at]);
        BadConf::Syntax { expected, line, column }
    })
}

/// The token that was expected at the current position.
type Expected = &'static str;

const LINE_END: Expected = "<empty_line>";

struct Input<'a> {
    text: &'a str,
    at: usize,
    /// Whether quotes protect `#` and `;`, and text may follow them.
    is_tolerant: bool,
    /// An offset up to which lines were counted, and the number of its line.
    counted: (usize, usize),
}

impl<'a> Input<'a> {
    fn new(text: &'a str, is_tolerant: bool) -> Self {
        Self { text, at: 0, is_tolerant, counted: (0, 1) }
    }

    fn line(&mut self) -> usize {
        let (from, line) = self.counted;
        let passed = self.text.get(from..self.at).unwrap_or_default();
        self.counted = (from + passed.len(), line + passed.matches('\n').count());
        self.counted.1
    }

    fn file(&mut self) -> Result<Conf, Expected> {
        let mut conf = Conf::new();
        if let Some(Entry { key, value, .. }) = self.setting()? {
            conf.entry("global".into()).or_default().insert(key, value);
        } else {
            while self.line_end() {}
            while let Some(name) = self.heading()? {
                let section = conf.entry(name).or_default();
                while !self.starts_heading()
                    && let Some(Entry { key, value, .. }) = self.setting()?
                {
                    section.insert(key, value);
                }
                while self.line_end() {}
            }
        }
        self.skip();
        if self.rest().is_empty() { Ok(conf) } else { Err("<eoi>") }
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// Skips comments, the blanks before them, and line continuations.
    fn skip(&mut self) {
        loop {
            let rest = self.rest();
            let continued = rest.strip_prefix('\\').map_or(0, eol);
            if continued > 0 {
                self.at += 1 + continued;
                continue;
            }
            let after = rest.trim_start_matches([' ', '\t']);
            if !after.starts_with(['#', ';']) {
                return;
            }
            let end = after.find(['\r', '\n']).unwrap_or(after.len());
            self.at = self.text.len() - after.len() + end;
        }
    }

    fn blanks(&mut self) {
        self.skip();
        self.at = self.text.len() - self.rest().trim_start_matches([' ', '\t']).len();
    }

    /// Consumes a newline if one comes next.
    fn line_end(&mut self) -> bool {
        let before = self.at;
        self.skip();
        let length = eol(self.rest());
        self.at = if length > 0 { self.at + length } else { before };
        length > 0
    }

    /// Consumes the end of the current line and all empty lines after it.
    fn skip_line_ends(&mut self) -> Result<(), Expected> {
        let mut any = false;
        loop {
            let before = self.at;
            self.blanks();
            let length = eol(self.rest());
            if length == 0 {
                self.at = before;
                return if any { Ok(()) } else { Err(LINE_END) };
            }
            self.at += length;
            any = true;
        }
    }

    /// Consumes one character of a name or value, which `\` may escape.
    fn character(&mut self) -> Option<char> {
        let mut rest = self.rest().chars();
        let first = rest.next().filter(|c| !matches!(c, '#' | ';' | '\r' | '\n'))?;
        let escaped = rest.next().filter(|next| first == '\\' && !matches!(next, '\r' | '\n'));
        self.at += first.len_utf8() + escaped.map_or(0, char::len_utf8);
        Some(escaped.unwrap_or(first))
    }

    fn starts_heading(&self) -> bool {
        let mut ahead = Self { ..*self };
        ahead.skip();
        ahead.rest().starts_with('[')
    }

    fn heading(&mut self) -> Result<Option<String>, Expected> {
        if !self.starts_heading() {
            return Ok(None);
        }
        self.skip();
        self.at += 1;
        let start = self.at;
        let mut name = String::new();
        loop {
            self.skip();
            if self.rest().starts_with(']') {
                break;
            }
            let Some(c) = self.character() else { break };
            name.push(c);
        }
        if name.is_empty() {
            self.at = start;
            return Err("<difference><unnamed-rule>\"]\"");
        }
        if !self.rest().starts_with(']') {
            return Err("\"]\"");
        }
        self.at += 1;
        self.skip_line_ends()?;
        Ok(Some(name))
    }

    /// Parses a `key = value` line. Returns `None`, and consumes nothing, if the next line is something else.
    fn setting(&mut self) -> Result<Option<Entry>, Expected> {
        let before = self.at;
        self.blanks();
        let (start, mut end) = (self.at, self.at);
        loop {
            self.skip();
            let is_blank = self.rest().starts_with(' ');
            if self.rest().starts_with(['=', '[']) || self.character().is_none() {
                break;
            }
            end = if is_blank { end } else { self.at };
        }
        let key = &self.text[start..end];
        if key.trim().is_empty() || !self.rest().starts_with('=') {
            self.at = before;
            return Ok(None);
        }
        let line = self.line();
        self.at += 1;
        self.blanks();
        let value = self.value()?;
        self.skip_line_ends()?;
        let value = value.trim_matches(|c| matches!(c, ' ' | '\t'..='\r')).into();
        Ok(Some(Entry { key: option_name(key), value, line }))
    }

    /// Parses a quoted value. Returns `None` if the closing quote is missing.
    fn quoted(&mut self, quote: char) -> Option<String> {
        let mut value = String::new();
        self.at += 1;
        while !self.rest().starts_with(quote) {
            let rest = self.rest();
            let continued = rest.strip_prefix('\\').map_or(0, eol);
            if self.is_tolerant && continued > 0 {
                self.at += 1 + continued;
            } else if self.is_tolerant && rest.starts_with(['#', ';']) {
                value.push_str(&rest[..1]);
                self.at += 1;
            } else {
                value.push(self.character()?);
            }
        }
        self.at += 1;
        Some(value)
    }

    fn value(&mut self) -> Result<String, Expected> {
        let mut value = String::new();
        self.skip();
        let quotes = [('"', "\"\"\""), ('\'', "\"'\"")];
        if let Some((quote, expected)) = quotes.into_iter().find(|(quote, _)| self.rest().starts_with(*quote))
        {
            let start = self.at;
            let quoted = self.quoted(quote).ok_or(expected)?;
            if !self.is_tolerant || (Self { ..*self }).skip_line_ends().is_ok() {
                return Ok(quoted);
            }
            self.at = start;
        }
        loop {
            self.skip();
            match self.character() {
                Some(c) => value.push(c),
                None => return Ok(value),
            }
        }
    }
}

/// Returns the length of the newline at the start of `text`; 0 if there is none.
fn eol(text: &str) -> usize {
    if text.starts_with("\r\n") { 2 } else { usize::from(text.starts_with(['\r', '\n'])) }
}

/// Returns the line and column at the end of `before`.
fn line_and_column(before: &str) -> (usize, usize) {
    let (mut line, mut column, mut last) = (1, 1, ' ');
    for c in before.chars() {
        match c {
            // Both orders count as one line end.
            '\n' if last == '\r' => column = 1,
            '\r' if last == '\n' => column = 1,
            '\r' | '\n' => (line, column) = (line + 1, 1),
            '\t' => column += 4 - (column - 1) % 4,
            _ => column += c.len_utf8(),
        }
        last = c;
    }
    (line, column)
}

#[cfg(test)]
mod tests;
