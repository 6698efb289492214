//! Validation and normalization of option values.
//!
//! The error messages are part of the interface: scripts and administrators know them from ceph-mon.

mod addr;
mod duration;
pub mod float;
pub mod number;
pub(crate) mod relaxed;
mod special;

use mon_types::release::Release;

pub use self::duration::timespan;
use crate::row::Kind;
use crate::spec::{OptionSpec, OptionType};

/// Why a value is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("error parsing value: {message}")]
pub struct BadValue {
    /// ceph-mon's message; empty for some types.
    pub message: String,
    /// Whether the error code is ERANGE instead of EINVAL.
    pub out_of_range: bool,
}

impl From<String> for BadValue {
    fn from(message: String) -> Self {
        Self { message, out_of_range: false }
    }
}

pub(crate) const BELOW_MINIMUM: &str = "is below minimum";

/// The whitespace that C's functions skip.
const C_SPACE: [char; 6] = [' ', '\t', '\n', '\u{b}', '\u{c}', '\r'];

/// Validates a value as a release's ceph-mon does, and returns the text to store.
///
/// # Errors
/// If the text is invalid for the option's type, or outside its limits.
pub fn normalize(option: &OptionSpec<'_>, text: &str, release: Release) -> Result<String, BadValue> {
    if let Some(result) = special::normalize(option, text) {
        return result;
    }
    let number: i128 = match option.kind {
        OptionType::Str if option.allowed.is_empty() || option.allowed.contains(&text) => {
            return Ok(text.into());
        }
        OptionType::Str => {
            let words: Vec<_> = option.allowed.iter().copied().filter(|word| !word.is_empty()).collect();
            return Err(format!("'{text}' is not one of the permitted values: {}", words.join(", ")).into());
        }
        OptionType::Bool => return Ok(strict_boolean(text)?.to_string()),
        OptionType::Addr => return addr::normalize_addr(text, release).ok_or_else(|| String::new().into()),
        OptionType::AddrVec => return addr::normalize_addrvec(text).ok_or_else(|| String::new().into()),
        OptionType::Uuid => return special::uuid(text).ok_or_else(|| String::new().into()),
        OptionType::Float => {
            let value = float::parse(text)?;
            check_limits(option, value, |limit| limit.parse().ok(), |value| float::fixed(*value), false)?;
            return Ok(float::fixed(value));
        }
        OptionType::Int => number::count::<i64>(text)?.into(),
        OptionType::Uint => number::count::<u64>(text)?.into(),
        OptionType::Size => number::size::<u64>(release, text)?.into(),
        OptionType::Secs => duration::seconds(text)?,
        OptionType::Millisecs => duration::milliseconds(text, release)?,
    };
    special::check(option, number, release)?;
    // Ceph 16 compares milliseconds with the wrong type, and rejects every value if the option has a minimum.
    let never = option.kind == OptionType::Millisecs && release < Release::Reef;
    check_limits(option, number, |limit| limit.parse().ok(), i128::to_string, never)?;
    Ok(number.to_string())
}

/// Normalizes a stored value when the database is loaded: a value stored with `--force` may not be normalized yet.
#[must_use]
pub fn as_loaded(option: &OptionSpec<'_>, text: &str) -> String {
    match special::normalize(option, text) {
        Some(Ok(normal)) => normal,
        Some(Err(_)) | None => text.into(),
    }
}

/// Parses a boolean inside of a monitor's text option: Ceph's forms, and `yes`, `no`, `on`, `off`.
#[must_use]
pub fn boolean(text: &str) -> Option<bool> {
    strict_boolean(relaxed::rewrite(Kind::Bool, text).as_deref().unwrap_or(text)).ok()
}

fn strict_boolean(text: &str) -> Result<bool, String> {
    text.to_ascii_lowercase().parse().or_else(|_| Ok(number::integer::<i64>(text)? != 0))
}

/// Checks the option's limits.
fn check_limits<T: PartialOrd>(
    option: &OptionSpec<'_>,
    value: T,
    read: impl Fn(&str) -> Option<T>,
    show: impl Fn(&T) -> String,
    never: bool,
) -> Result<(), String> {
    if let Some(min) = option.min.and_then(&read)
        && (value < min || never)
    {
        return Err(format!("Value '{}' {BELOW_MINIMUM} {}", show(&value), show(&min)));
    }
    if let Some(max) = option.max.and_then(&read)
        && value > max
    {
        return Err(format!("Value '{}' exceeds maximum {}", show(&value), show(&max)));
    }
    Ok(())
}

/// Splits off the leading characters that satisfy `matches`.
fn leading(text: &str, matches: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !matches(c)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests;
