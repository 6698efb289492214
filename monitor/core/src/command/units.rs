//! Human-readable numbers with unit suffixes and up to four digits, as Ceph prints them.

const BINARY: [&str; 7] = [" B", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"];
const DECIMAL: [&str; 7] = ["", "k", "M", "G", "T", "P", "E"];

/// Formats a size in bytes, such as `1.3 GiB`.
pub(crate) fn bytes(number: u64) -> String {
    with_unit(number, 1024, BINARY)
}

/// Formats a count, such as `1.34k`.
pub(crate) fn count(number: u64) -> String {
    with_unit(number, 1000, DECIMAL)
}

/// Formats a percentage; `0` if it is below 0.01.
pub(crate) fn percent(percent: f32) -> String {
    if percent < 0.01 { "0".into() } else { format!("{percent:.2}") }
}

fn with_unit(number: u64, base: u64, units: [&str; 7]) -> String {
    let (mut scale, mut unit, mut last) = (1, units[0], units.iter().skip(1));
    while number / scale >= base
        && let Some(next) = last.next()
    {
        (scale, unit) = (scale * base, next);
    }
    if number.is_multiple_of(scale) {
        return format!("{}{unit}", number / scale);
    }
    let number = number as f64 / scale as f64;
    let texts = [2, 1, 0].map(|digits| format!("{number:.digits$}{unit}"));
    let [.., shortest] = &texts;
    texts.iter().find(|text| text.len() <= LENGTH_MAX).unwrap_or(shortest).clone()
}

/// Maximum length of the text; decimals are dropped until it fits.
const LENGTH_MAX: usize = 7;

#[cfg(test)]
mod tests {
    use super::*;

    /// Matches ceph-mon's output in `ceph -s` and `ceph df`.
    #[test]
    fn numbers_have_few_digits() {
        let cases = [
            (0, "0 B"),
            (252_320, "246 KiB"),
            (1_436_600, "1.4 MiB"),
            (4_294_967_296, "4 GiB"),
            (4_294_714_976, "4.0 GiB"),
            (1_359_988_352, "1.3 GiB"),
            (u64::MAX, "16 EiB"),
        ];
        for (number, text) in cases {
            assert_eq!(bytes(number), text);
        }
        assert_eq!([999, 1000, 1340, 123_456].map(count), ["999", "1k", "1.34k", "123.46k"]);
        assert_eq!([0.0099, 0.033].map(percent), ["0", "0.03"]);
    }
}
