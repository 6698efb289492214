//! Options with special validation rules, and UUIDs.

use mon_types::release::Release;

use super::BadValue;
use super::number::leading_integer;
use crate::spec::OptionSpec;

/// The RBD image features that may be requested, with their bits.
const RBD_FEATURES: [(&str, u64); 12] = [
    ("layering", 1),
    ("striping", 1 << 1),
    ("exclusive-lock", 1 << 2),
    ("object-map", 1 << 3),
    ("fast-diff", 1 << 4),
    ("deep-flatten", 1 << 5),
    ("journaling", 1 << 6),
    ("data-pool", 1 << 7),
    // Accepted, but managed by RBD itself.
    ("operations", 0),
    ("migrating", 0),
    ("non-primary", 0),
    ("dirty-cache", 0),
];
/// `layering`, `exclusive-lock`, `object-map`, `fast-diff`, `deep-flatten`.
const RBD_FEATURES_DEFAULT: u64 = 61;

/// The operations on an RBD image, with their bits.
const RBD_OPERATIONS: [(&str, u64); 5] = [
    ("read", 1),
    ("write", 1 << 1),
    ("discard", 1 << 2),
    ("write_same", 1 << 3),
    ("compare_and_write", 1 << 4),
];

/// Normalizes the value of an option with special rules; `None` for other options.
pub(super) fn normalize(option: &OptionSpec<'_>, text: &str) -> Option<Result<String, BadValue>> {
    let bits =
        |names: &[(&str, u64)], default| bits(text, names, default).ok_or_else(|| String::new().into());
    match option.name {
        _ if option.is_log_level() => Some(log_level(text)),
        "rbd_default_features" => Some(bits(&RBD_FEATURES, RBD_FEATURES_DEFAULT)),
        "rbd_qos_exclude_ops" => Some(bits(&RBD_OPERATIONS, 0)),
        _ => None,
    }
}

/// Checks constraints on numbers other than their limits.
pub(super) fn check(option: &OptionSpec<'_>, value: i128, release: Release) -> Result<(), String> {
    let is_power = value.count_ones() == 1 || value == 0 && release < Release::Reef;
    if option.name == "rbd_discard_granularity_bytes" && !is_power {
        return Err("value must be a power of two".into());
    }
    Ok(())
}

/// Normalizes a log level, `N` or `N/M`: the level written to the log and the level kept in memory.
fn log_level(text: &str) -> Result<String, BadValue> {
    let Some((level, rest)) = leading_integer(text) else {
        return Err("value must take the form N or N/M, where N and M are integers".to_owned().into());
    };
    let gathered = rest.strip_prefix('/').and_then(leading_integer).map(|(level, _)| level);
    let valid = |level: Option<i128>| level.is_some_and(|level| (0..=99).contains(&level));
    match (level, gathered) {
        (Some(level), None) if valid(Some(level)) => Ok(format!("{level}/{level}")),
        (level, Some(gathered)) if valid(level) && valid(gathered) => Ok(text.into()),
        _ => Err(BadValue { message: "value must be in range [0, 99]".into(), out_of_range: true }),
    }
}

/// Converts comma-separated names, or a numeric mask, to the bit mask that is stored.
fn bits(text: &str, names: &[(&str, u64)], default: u64) -> Option<String> {
    let known = names.iter().fold(0, |known, (_, bit)| known | bit);
    let sum = match leading_integer(text) {
        _ if text.trim().is_empty() => default,
        Some((number, rest)) if rest.trim().is_empty() => {
            u64::try_from(number?).ok().filter(|bits| bits & !known == 0)?
        }
        _ => {
            let bit = |name: &str| names.iter().find(|(known, _)| *known == name.trim()).map(|(_, bit)| *bit);
            text.split(',').try_fold(0, |sum, name| Some(sum | bit(name)?))?
        }
    };
    Some(sum.to_string())
}

/// Normalizes a UUID that may be written with or without dashes and braces.
pub(super) fn uuid(text: &str) -> Option<String> {
    let inner = match text.strip_prefix('{') {
        Some(rest) => rest.strip_suffix('}')?,
        None => text,
    };
    let dashes = [8, 13, 18, 23];
    let digits: String = match inner.len() {
        32 => inner.into(),
        36 if dashes.iter().all(|place| inner.as_bytes()[*place] == b'-') => inner.replace('-', ""),
        _ => return None,
    };
    if digits.len() != 32 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    let digits = digits.to_ascii_lowercase();
    let parts = [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]];
    Some(parts.join("-"))
}
