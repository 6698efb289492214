//! What a monitor does with a value that somebody gives to an option: the text that it stores, or why it refuses.
//!
//! The messages are part of the interface: scripts and people know them from stock monitors.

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

/// Why an option cannot have a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("error parsing value: {message}")]
pub struct BadValue {
    /// What stock monitors say; empty for some types.
    pub message: String,
    /// Whether the answer is ERANGE; else it is EINVAL.
    pub out_of_range: bool,
}

impl From<String> for BadValue {
    fn from(message: String) -> Self {
        Self { message, out_of_range: false }
    }
}

pub(crate) const BELOW_MINIMUM: &str = "is below minimum";

/// The space that C's functions skip.
const C_SPACE: [char; 6] = [' ', '\t', '\n', '\u{b}', '\u{c}', '\r'];

/// The text that is stored for a value, as monitors of a release judge it.
///
/// # Errors
/// When the text is no such value, or beyond the option's limits.
pub fn normalize(option: &OptionSpec<'_>, text: &str, release: Release) -> Result<String, BadValue> {
    if let Some(judged) = special::normalize(option, text) {
        return judged;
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
        OptionType::Addr => return addr::one(text, release).ok_or_else(|| String::new().into()),
        OptionType::AddrVec => return addr::several(text).ok_or_else(|| String::new().into()),
        OptionType::Uuid => return special::uuid(text).ok_or_else(|| String::new().into()),
        OptionType::Float => {
            let value = float::parse(text)?;
            within(option, value, |limit| limit.parse().ok(), |value| float::fixed(*value), false)?;
            return Ok(float::fixed(value));
        }
        OptionType::Int => number::count::<i64>(text)?.into(),
        OptionType::Uint => number::count::<u64>(text)?.into(),
        OptionType::Size => number::size::<u64>(release, text)?.into(),
        OptionType::Secs => duration::seconds(text)?,
        OptionType::Millisecs => duration::milliseconds(text, release)?,
    };
    special::check(option, number, release)?;
    // 16 compares milliseconds with something else, and refuses all of them where there is a least value.
    let never = option.kind == OptionType::Millisecs && release < Release::Reef;
    within(option, number, |limit| limit.parse().ok(), i128::to_string, never)?;
    Ok(number.to_string())
}

/// The text that a stored value counts as when the database is read: what was stored by force may not be normal yet.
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
fn within<T: PartialOrd>(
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

/// Splits what `matches` off the start of a text.
fn leading(text: &str, matches: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !matches(c)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests;
