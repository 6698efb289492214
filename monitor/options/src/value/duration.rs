//! Durations.

use std::time::Duration;

use mon_types::release::Release;

use super::number::leading_integer;
use super::{C_SPACE, leading};

/// Returns the number of seconds in a unit.
fn unit_secs(unit: &str) -> Option<i64> {
    Some(match unit {
        "s" | "sec" | "second" | "seconds" => 1,
        "m" | "min" | "minute" | "minutes" => 60,
        "h" | "hr" | "hour" | "hours" => 3600,
        "d" | "day" | "days" => 86_400,
        "w" | "wk" | "week" | "weeks" => 7 * 86_400,
        "mo" | "month" | "months" => 30 * 86_400,
        "y" | "yr" | "year" | "years" => 365 * 86_400,
        _ => return None,
    })
}

/// Parses a time span such as `90`, `1h30m` or `2 weeks`. A month has 30 days, a year 365.
///
/// # Errors
/// With Ceph's message.
pub fn timespan(text: &str) -> Result<Duration, String> {
    seconds(text).map(|seconds| Duration::from_secs(u64::try_from(seconds).unwrap_or_default()))
}

/// Parses numbers with units, such as `1h 30m`, into seconds. The last number may omit its unit.
pub(super) fn seconds(text: &str) -> Result<i128, String> {
    let mut total = 0_i64;
    let mut rest = text.trim_start_matches(C_SPACE);
    while !rest.is_empty() {
        let (digits, after) = leading(rest, |c| c.is_ascii_digit());
        if digits.is_empty() {
            return Err("expected digit".into());
        }
        let (unit, after) = leading(after.trim_start_matches(C_SPACE), |c| c.is_ascii_alphabetic());
        let factor = match unit {
            "" if after.is_empty() => 1,
            "" => return Err(format!("unexpected trailing '{after}'")),
            // The misspelling is Ceph's.
            _ => unit_secs(unit).ok_or_else(|| format!("unrecogized unit '{unit}'"))?,
        };
        let count = digits.parse::<i64>();
        let count = count.map_err(|_| format!("The option value '{digits}' seems to be invalid"))?;
        // ceph-mon would store the overflowed value.
        let sum = count.checked_mul(factor).and_then(|secs| secs.checked_add(total));
        total = sum.ok_or_else(|| format!("'{text}' is too long: use less than 292 billion years"))?;
        rest = after.trim_start_matches(C_SPACE);
    }
    Ok(total.into())
}

/// Parses milliseconds, without units. Since Ceph 18, text after the digits is ignored.
pub(super) fn milliseconds(text: &str, release: Release) -> Result<i128, String> {
    let fits = |value: &i128| value.unsigned_abs() <= u64::MAX.into();
    if release < Release::Reef {
        let value = leading_integer(text).filter(|(_, rest)| rest.is_empty() && !text.starts_with(C_SPACE));
        let value = value.and_then(|(value, _)| value).filter(fits);
        // A negative number wraps around.
        return value
            .map(|value| value.rem_euclid(1 << 64))
            .ok_or_else(|| "bad lexical cast: source type value could not be interpreted as target".into());
    }
    let value = leading_integer(text).and_then(|(value, _)| value).filter(fits);
    // Read as an unsigned number, then used as a signed one.
    let signed = |value: i128| match value.rem_euclid(1 << 64) {
        value if value > i64::MAX.into() => value - (1 << 64),
        value => value,
    };
    value.map(signed).ok_or_else(|| "stoull".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each input was checked with `ceph health mute` of 16.2.15, which accepts and rejects the same.
    #[test]
    fn time_spans() {
        for (text, seconds) in [
            ("90", 90),
            ("1h30m", 5400),
            ("2 hours", 7200),
            ("3days", 259_200),
            ("1h 30m", 5400),
            ("1 h30 m", 5400),
            ("1h30", 3630),
            ("5m5m", 600),
            ("1s ", 1),
            ("1min", 60),
            ("10minutes", 600),
            ("1hr", 3600),
            ("1wk", 604_800),
            ("2 weeks", 1_209_600),
            ("1mo", 2_592_000),
            ("1y", 31_536_000),
            ("", 0),
            (" ", 0),
        ] {
            assert_eq!(timespan(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
    }

    #[test]
    fn invalid_time_spans() {
        let too_long = ["99999999999999999999", "9223372036854775807s 1s", "9223372036854775807y"];
        for text in ["1.5h", "-1h", "1,5", "1h;", "h", "1x", "1ms", "1H", "4Min"].iter().chain(&too_long) {
            assert!(timespan(text).is_err(), "{text}");
        }
    }
}
