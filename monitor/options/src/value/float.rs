//! Floating-point numbers as C reads and prints them.

use super::{C_SPACE, leading};

/// Parses a number as C's `strtod` does, and rejects trailing text.
pub(super) fn parse(text: &str) -> Result<f64, String> {
    let start = text.trim_start_matches(C_SPACE);
    let (negative, unsigned) = match start.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, start.strip_prefix('+').unwrap_or(start)),
    };
    let Some((value, is_zero, rest)) = word(unsigned).or_else(|| hex(unsigned)).or_else(|| decimal(unsigned))
    else {
        return Err(format!("strict_strtod: expected double, got: '{text}'"));
    };
    let overflow = value.is_infinite() && !unsigned.starts_with(['i', 'I']);
    let underflow = value < f64::MIN_POSITIVE && !is_zero;
    if overflow || underflow {
        return Err(format!("strict_strtod: floating point overflow or underflow parsing '{text}'"));
    }
    if !rest.is_empty() {
        return Err(format!("strict_strtod: garbage at end of string. got: '{text}'"));
    }
    Ok(if negative { -value } else { value })
}

/// The magnitude, whether it was written as zero, and the remaining text.
type Read<'a> = Option<(f64, bool, &'a str)>;

fn word(text: &str) -> Read<'_> {
    let words = [("infinity", f64::INFINITY), ("inf", f64::INFINITY), ("nan", f64::NAN)];
    let is_word = |word: &&str| text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    let (word, value) = words.into_iter().find(|(word, _)| is_word(word))?;
    let rest = &text[word.len()..];
    // Skip the payload of a NaN, as in `nan(1)`.
    let inner = rest.strip_prefix('(').filter(|_| value.is_nan());
    let (_, after) = leading(inner.unwrap_or_default(), |c| c.is_ascii_alphanumeric() || c == '_');
    Some((value, false, after.strip_prefix(')').unwrap_or(rest)))
}

fn decimal(text: &str) -> Read<'_> {
    let (whole, rest) = leading(text, |c| c.is_ascii_digit());
    let (fraction, rest) = match rest.strip_prefix('.') {
        Some(after) => leading(after, |c| c.is_ascii_digit()),
        None => ("", rest),
    };
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let rest = exponent(rest, ['e', 'E']).map_or(rest, |(_, after)| after);
    let number = &text[..text.len() - rest.len()];
    let is_zero = whole.bytes().chain(fraction.bytes()).all(|digit| digit == b'0');
    Some((number.parse().ok()?, is_zero, rest))
}

/// Parses a hexadecimal float such as `0x1.8p3`.
fn hex(text: &str) -> Read<'_> {
    let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"))?;
    let (whole, rest) = leading(digits, |c| c.is_ascii_hexdigit());
    let (fraction, rest) = match rest.strip_prefix('.') {
        Some(after) => leading(after, |c| c.is_ascii_hexdigit()),
        None => ("", rest),
    };
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let (power, rest) = exponent(rest, ['p', 'P']).unwrap_or((0, rest));
    let (mut mantissa, mut shift) = (0_u64, power);
    for (place, digit) in whole.chars().chain(fraction.chars()).enumerate() {
        let digit = u64::from(digit.to_digit(16).unwrap_or(0));
        let is_fraction = place >= whole.len();
        if mantissa >> 60 == 0 {
            mantissa = (mantissa << 4) | digit;
            shift = shift.saturating_sub(if is_fraction { 4 } else { 0 });
        } else {
            // More digits than a float holds: the last bit records whether any were nonzero, for rounding.
            mantissa |= u64::from(digit != 0);
            shift = shift.saturating_add(if is_fraction { 0 } else { 4 });
        }
    }
    // In two steps, as a power of two alone may be out of range where the product is not.
    let half = shift.clamp(-2200, 2200) / 2;
    let other = shift.clamp(-2200, 2200) - half;
    let value = mantissa as f64 * 2_f64.powi(half) * 2_f64.powi(other);
    // The smallest numbers can be written exactly this way, so they are no underflow.
    Some((value, mantissa == 0 || value > 0.0, rest))
}

/// Parses an exponent and returns the remaining text; `None` if there is no complete exponent.
fn exponent(text: &str, marks: [char; 2]) -> Option<(i32, &str)> {
    let after = text.strip_prefix(marks)?;
    let (sign, after) = match after.strip_prefix('-') {
        Some(after) => (-1, after),
        None => (1, after.strip_prefix('+').unwrap_or(after)),
    };
    let (digits, rest) = leading(after, |c| c.is_ascii_digit());
    // Too many digits are far out of range, whatever they are.
    (!digits.is_empty()).then(|| (sign * digits.parse::<i32>().unwrap_or(100_000).min(100_000), rest))
}

/// Formats like C's `%f`, with six decimals. Stored values use this format.
#[must_use]
pub fn fixed(value: f64) -> String {
    match value {
        value if value.is_nan() => if value.is_sign_negative() { "-nan" } else { "nan" }.into(),
        value => format!("{value:.6}"),
    }
}

/// Formats like C's `%.17g`, which ceph-mon uses for all floats in JSON.
#[must_use]
pub fn general(value: f64) -> String {
    const DIGITS: i32 = 17;
    if !value.is_finite() {
        return fixed(value);
    }
    let scientific = format!("{value:.16e}");
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let trimmed = |number: &str| {
        let digits = if number.contains('.') { number.trim_end_matches('0') } else { number };
        digits.trim_end_matches('.').to_owned()
    };
    if (-4..DIGITS).contains(&exponent) {
        // 17 significant digits; the number of decimals is never negative.
        return trimmed(&format!("{value:.*}", usize::try_from(DIGITS - 1 - exponent).unwrap_or(0)));
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{}e{sign}{:02}", trimmed(mantissa), exponent.unsigned_abs())
}
