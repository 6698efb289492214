//! Value forms that Ceph rejects and moncluster accepts for its monitors' options: `yes`, `15%`, `64 KiB`, `500ms`.

use super::{leading, timespan};
use crate::row::Kind;

/// Rewrites such a value in Ceph's syntax.
pub(crate) fn rewrite(kind: Kind, text: &str) -> Option<String> {
    let lower = text.to_ascii_lowercase();
    match kind {
        Kind::Bool => match lower.as_str() {
            "yes" | "on" => Some("true".into()),
            "no" | "off" => Some("false".into()),
            _ => None,
        },
        Kind::Percent => Some(text.trim_end_matches(['%', ' ']).into()),
        Kind::Size => {
            let (digits, unit) = leading(&lower, |c| c.is_ascii_digit());
            let unit = unit.trim_start();
            let prefix = unit.strip_suffix('b').unwrap_or(unit);
            let prefix = prefix.strip_suffix('i').unwrap_or(prefix);
            (!digits.is_empty() && prefix.len() <= 1).then(|| format!("{digits}{}", prefix.to_uppercase()))
        }
        Kind::Duration => {
            let with_unit = || timespan(text).ok().or_else(|| humantime::parse_duration(text).ok());
            let seconds = text.parse::<f64>().ok().or_else(|| Some(with_unit()?.as_secs_f64()));
            seconds.filter(|_| !text.trim().is_empty()).map(|seconds| seconds.to_string())
        }
        Kind::Integer | Kind::Float | Kind::Text | Kind::Path | Kind::Secret => None,
    }
}
