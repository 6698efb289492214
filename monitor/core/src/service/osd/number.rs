//! Numbers in pool settings and erasure-code profiles, such as `10Gi` or `4K`. Syntax and errors are those of Ceph's
//! `strtol.cc`.

use mon_types::release::Release;

const PREFIXES: &str = "KMGTPE";
/// The names of Ceph's parsers, which their errors begin with.
const IEC: &str = "strict_iecstrtoll";
const SI: &str = "strict_sistrtoll";

/// Parses a decimal integer that must fit `T`.
pub(super) fn integer<T: TryFrom<i64>>(text: &str) -> Result<T, String> {
    let number = text.trim_ascii_start();
    let digits = number.strip_prefix(['+', '-']).unwrap_or(number);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(format!("Expected option value to be integer, got '{text}'"));
    }
    let number = number.parse::<i64>().ok().and_then(|number| T::try_from(number).ok());
    number.ok_or_else(|| format!("The option value '{text}' seems to be invalid"))
}

/// Parses a finite floating-point number.
pub(super) fn float(text: &str) -> Result<f64, String> {
    let number = text.trim_ascii_start();
    number.parse().ok().filter(|number: &f64| number.is_finite()).ok_or_else(|| {
        match number.trim_start_matches(['+', '-', '.']).starts_with(|c: char| c.is_ascii_digit()) {
            true => format!("strict_strtod: garbage at end of string. got: '{text}'"),
            false => format!("strict_strtod: expected double, got: '{text}'"),
        }
    })
}

/// Parses a size in bytes. `K`, `Ki` and `KB` are all 1024; `KiB` is accepted from Tentacle on.
pub(super) fn size<T: TryFrom<i128>>(release: Release, text: &str) -> Result<T, String> {
    if text.is_empty() {
        return Err(format!("{IEC}: value not specified"));
    }
    let (number, mut unit) = text.split_at(text.find(is_unit).unwrap_or(text.len()));
    if release >= Release::Tentacle && unit.len() > 1 {
        unit = unit.strip_suffix('B').unwrap_or(unit);
    }
    if unit == "Bi" {
        return Err(format!("{IEC}: illegal prefix \"Bi\""));
    }
    if unit.len() > 2 {
        return Err(format!("{IEC}: illegal prefix (length > 2)"));
    }
    if release >= Release::Tentacle && unit.len() == 2 && !unit.ends_with('i') {
        return Err(format!("{IEC}: illegal prefix '{unit}'"));
    }
    let power = match unit.chars().next() {
        None | Some('B') => 0,
        Some(prefix) => power(prefix).ok_or_else(|| match release >= Release::Tentacle {
            true => format!("{IEC}: unit prefix not recognized '{unit}' "),
            false => format!("{IEC}: unit prefix not recognized"),
        })?,
    };
    scale(IEC, number, 1024_i128.pow(power))
}

/// Parses a count. `K` is 1000.
pub(super) fn count<T: TryFrom<i128>>(text: &str) -> Result<T, String> {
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
            "strict_iecstrtoll: illegal prefix '.5'"
        );
    }
}
