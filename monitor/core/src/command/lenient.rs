//! JSON as Ceph's parser accepts it: with comments, and with a comma after the last member of an object or array.

use std::fmt::Write;

use serde::de::DeserializeOwned;

/// Parses JSON that may have comments and trailing commas.
pub(crate) fn parse<T: DeserializeOwned>(text: &[u8]) -> serde_json::Result<T> {
    serde_json::from_slice(&to_strict_json(text))
}

/// Repairs a command that a program has pasted together: escapes control characters in strings, and removes trailing
/// commas. Comments stay errors, as in ceph-mon's commands.
pub(super) fn repair_command(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let (mut is_in_string, mut is_escaped) = (false, false);
    for (at, letter) in text.char_indices() {
        match letter {
            '\0'..='\x1f' if is_in_string && !is_escaped => _ = write!(out, "\\u{:04x}", u32::from(letter)),
            ',' if !is_in_string && is_trailing_comma(text, at) => {}
            _ => out.push(letter),
        }
        is_in_string ^= letter == '"' && !is_escaped;
        is_escaped = is_in_string && letter == '\\' && !is_escaped;
    }
    out
}

/// Whether the comma at this position follows the last member of an object or array.
fn is_trailing_comma(text: &str, at: usize) -> bool {
    text[at + 1..].trim_ascii_start().starts_with(['}', ']'])
        && !text[..at].trim_ascii_end().ends_with(['{', '['])
}

/// Replaces comments and trailing commas by spaces, so that positions in errors stay right.
fn to_strict_json(text: &[u8]) -> Vec<u8> {
    let mut out = text.to_vec();
    let (mut at, mut comma) = (0, None);
    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        let (length, is_comment) = match rest {
            [b'"', ..] => (string_length(rest), false),
            [b'/', b'/', ..] => (rest.iter().position(|byte| *byte == b'\n').unwrap_or(rest.len()), true),
            [b'/', b'*', inside @ ..] => {
                inside.windows(2).position(|pair| pair == b"*/").map_or((1, false), |end| (end + 4, true))
            }
            _ => (1, false),
        };
        if is_comment {
            out[at..at + length].fill(b' ');
        } else if !rest[0].is_ascii_whitespace() {
            if let (Some(comma), b'}' | b']') = (comma, rest[0]) {
                out[comma] = b' ';
            }
            comma = (rest[0] == b',').then_some(at);
        }
        if rest.starts_with(b"/*") && !is_comment {
            // Unterminated: the parser reports it, and searching again from every later one would take quadratic time.
            break;
        }
        at += length;
    }
    out
}

/// Returns the length of the JSON string at the start of `text`, including its quotes.
fn string_length(text: &[u8]) -> usize {
    let mut at = 1;
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => return at + 1,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn trailing_commas_and_comments_are_accepted() {
        let text = br#"{"a": [1, 2, ], /* b */ "c": "x,}//\"", // last
        }"#;
        assert_eq!(parse::<Value>(text).unwrap(), json!({"a": [1, 2], "c": "x,}//\""}));
    }

    #[test]
    fn anything_else_is_an_error() {
        for text in [r#"{"a": 1,,}"#, r#"{"a": "1"#, "{} /* open", r#"{"a" 1}"#, "\"\\", ""] {
            assert!(parse::<Value>(text.as_bytes()).is_err(), "{text}");
        }
    }
}
