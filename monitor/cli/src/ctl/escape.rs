//! Keeps control characters in names and values from reaching the terminal.

use std::io::{self, Write};

/// Escapes all control characters. The notation is JSON's, so JSON stays valid.
pub(super) fn escape(text: &str) -> String {
    escape_except(text, &[])
}

fn escape_except(text: &str, kept: &[char]) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c.is_control() && !kept.contains(&c) {
            true => escaped.push_str(&format!("\\u{:04x}", u32::from(c))),
            false => escaped.push(c),
        }
    }
    escaped
}

/// A writer of text that escapes control characters other than line feeds and tabs.
pub(super) struct Escaping<W>(pub(super) W);

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.0.write_all(escape_except(&String::from_utf8_lossy(text), &['\n', '\t']).as_bytes())?;
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
