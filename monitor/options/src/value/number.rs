//! Integers, counts and sizes such as `10K` and `4Gi`, in options, pool settings and erasure code profiles. Syntax and
//! errors are Ceph's.

use mon_types::release::Release;

use super::{C_SPACE, leading};

const PREFIXES: &str = "KMGTPE";
/// The names of Ceph's parsers, which their errors begin with.
const IEC: &str = "strict_iecstrtoll";
const SI: &str = "strict_sistrtoll";

/// Parses a decimal integer that must fit `T`.
pub fn integer<T: TryFrom<i64>>(text: &str) -> Result<T, String> {
    let Some((number, "")) = leading_integer(text) else {
        return Err(format!("Expected option value to be integer, got '{text}'"));
    };
    let number = number.and_then(|number| T::try_from(i64::try_from(number).ok()?).ok());
    number.ok_or_else(|| format!("The option value '{text}' seems to be invalid"))
}

/// Parses a leading integer as C's `strtoll` does, and returns the remaining text. The number is `None` if it is
/// far too large for any type.
pub(super) fn leading_integer(text: &str) -> Option<(Option<i128>, &str)> {
    let start = text.trim_start_matches(C_SPACE);
    let (sign, digits) = match start.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, start.strip_prefix('+').unwrap_or(start)),
    };
    let (digits, rest) = leading(digits, |c| c.is_ascii_digit());
    if digits.is_empty() {
        return None;
    }
    // 36 digits and the units stay below the limits of an i128.
    let significant = digits.trim_start_matches('0');
    let value = match significant.len() {
        0 => Some(0),
        1..=36 => significant.parse::<i128>().ok().map(|value| sign * value),
        _ => None,
    };
    Some((value, rest))
}

/// Parses a finite floating-point number.
pub fn float(text: &str) -> Result<f64, String> {
    let number = text.trim_ascii_start();
    number.parse().ok().filter(|number: &f64| number.is_finite()).ok_or_else(|| {
        match number.trim_start_matches(['+', '-', '.']).starts_with(|c: char| c.is_ascii_digit()) {
            true => format!("strict_strtod: garbage at end of string. got: '{text}'"),
            false => format!("strict_strtod: expected double, got: '{text}'"),
        }
    })
}

/// Parses a size in bytes. `K`, `Ki` and `KB` are all 1024; `KiB` is accepted from Squid on.
pub fn size<T: TryFrom<i128>>(release: Release, text: &str) -> Result<T, String> {
    if text.is_empty() {
        return Err(format!("{IEC}: value not specified"));
    }
    let (number, mut unit) = text.split_at(text.find(is_unit).unwrap_or(text.len()));
    if release >= Release::Squid && unit.len() > 1 {
        unit = unit.strip_suffix('B').unwrap_or(unit);
    }
    if unit == "Bi" || (release < Release::Squid && unit.starts_with('B') && unit.ends_with('i')) {
        return Err(format!("{IEC}: illegal prefix \"Bi\""));
    }
    if unit.len() > 2 {
        return Err(format!("{IEC}: illegal prefix (length > 2)"));
    }
    if release >= Release::Squid && unit.len() == 2 && !unit.ends_with('i') {
        return Err(format!("{IEC}: illegal prefix '{unit}' "));
    }
    let power = match unit.chars().next() {
        None | Some('B') => 0,
        Some(prefix) => power(prefix).ok_or_else(|| match release >= Release::Squid {
            true => format!("{IEC}: unit prefix not recognized '{unit}' "),
            false => format!("{IEC}: unit prefix not recognized"),
        })?,
    };
    scale(IEC, number, 1024_i128.pow(power))
}

/// Parses a count. `K` is 1000.
pub fn count<T: TryFrom<i128>>(text: &str) -> Result<T, String> {
    let Some(last) = text.chars().next_back() else { return Err(format!("{SI}: value not specified")) };
    if !text.contains(is_unit) || last == 'B' {
        return scale(SI, text, 1);
    }
    let power = power(last).ok_or("strict_si_cast: unit prefix not recognized")?;
    scale(SI, &text[..text.len() - 1], 1000_i128.pow(power))
}

fn is_unit(c: char) -> bool {
    !c.is_ascii_digit() && c != '-' && c != '+'
}

fn power(prefix: char) -> Option<u32> {
    PREFIXES.find(prefix).map(|at| at as u32 + 1)
}

fn scale<T: TryFrom<i128>>(parser: &str, number: &str, factor: i128) -> Result<T, String> {
    let value = i128::from(integer::<i64>(number)?) * factor;
    T::try_from(value).map_err(|_| match (value < 0, T::try_from(-1).is_ok()) {
        (true, false) => format!("{parser}: value should not be negative"),
        _ if parser == SI => format!("{parser}: value out of range"),
        (true, true) => format!("{parser}: value seems to be too small"),
        (false, _) => format!("{parser}: value seems to be too large"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tentacle_checks_both_letters_of_a_unit() {
        assert_eq!(size::<u64>(Release::Reef, "4Kx"), Ok(4096));
        assert_eq!(size::<u64>(Release::Tentacle, "4KiB"), Ok(4096));
        assert_eq!(
            size::<u64>(Release::Tentacle, "0.5").unwrap_err(),
            "strict_iecstrtoll: illegal prefix '.5' "
        );
    }
}
