//! Kubernetes quantities of bytes, such as `10Gi`.

/// Parses a quantity into bytes, rounding down.
pub fn parse_quantity(quantity: &str) -> Option<u64> {
    let end = quantity.find(|letter: char| letter.is_ascii_alphabetic()).unwrap_or(quantity.len());
    let (number, unit) = quantity.split_at(end);
    let scale: f64 = match unit {
        "" => 1.0,
        "k" => 1e3,
        "M" => 1e6,
        "G" => 1e9,
        "T" => 1e12,
        "P" => 1e15,
        "E" => 1e18,
        "Ki" => 1024.0,
        "Mi" => 1024f64.powi(2),
        "Gi" => 1024f64.powi(3),
        "Ti" => 1024f64.powi(4),
        "Pi" => 1024f64.powi(5),
        "Ei" => 1024f64.powi(6),
        "m" => 1e-3,
        _ => 10f64.powi(unit.strip_prefix(['e', 'E'])?.parse().ok()?),
    };
    // Volume sizes are far below the limit of an f64's exact integers.
    let bytes = number.parse::<f64>().ok()? * scale;
    (0.0..u64::MAX as f64).contains(&bytes).then_some(bytes as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_in_bytes() {
        for (text, wanted) in [
            ("10Gi", 10 << 30),
            ("1500Mi", 1500 << 20),
            ("2G", 2_000_000_000),
            ("1.5Ki", 1536),
            ("10e9", 10_000_000_000),
            ("8Ei", 1 << 63),
        ] {
            assert_eq!(parse_quantity(text), Some(wanted), "{text}");
        }
        for text in ["", "much", "-1Gi", "99999999999999Ti"] {
            assert_eq!(parse_quantity(text), None, "{text}");
        }
    }
}
