//! The `shec` plugin: shingled codes, which survive the loss of `c` chunks. It does not store its defaults for `k`, `m`,
//! `c` and `w` in the profile.

use mon_options::value::number::integer;
use mon_types::release::Release;

use super::code::{Code, require, unknown_technique};
use super::invalid;
use super::profile::Profile;
use crate::service::request::Failure;

pub(super) fn load(release: Release, profile: &mut Profile) -> Result<Code, Failure> {
    let technique = profile.or_insert("technique", "multiple");
    if !["single", "multiple"].contains(&technique.as_str()) {
        return Err(unknown_technique(&technique, "single, multiple"));
    }
    let positive = |key: &str, text: &str| {
        let number = integer::<i32>(text).ok().filter(|number| *number > 0).map(i64::from);
        number.ok_or_else(|| invalid(format!("{key}={text} must be a positive number")))
    };
    let (k, m, c) = match ["k", "m", "c"].map(|key| profile.get(key)) {
        [None, None, None] => (4, 3, 2),
        [Some(k), Some(m), Some(c)] => (positive("k", k)?, positive("m", m)?, positive("c", c)?),
        _ => return Err(invalid("all of k, m and c must be set, or none of them")),
    };
    require(c <= m, || format!("c={c} must be less than or equal to m={m}"))?;
    require(k <= 12, || format!("k={k} must be less than or equal to 12"))?;
    require(k + m <= 20, || format!("k+m={} must be less than or equal to 20", k + m))?;
    require(m <= k, || format!("m={m} must be less than or equal to k={k}"))?;
    // OSDs use 8 in place of an invalid word size.
    let w = profile.get("w").and_then(|w| integer::<u64>(w).ok()).filter(|w| [8, 16, 32].contains(w));
    Code::new(release, k, m, w.unwrap_or(8) * 4)
}
