//! The `isa` plugin: Reed-Solomon codes of Intel's ISA-L.

use mon_types::release::Release;

use super::code::{Code, k_and_m, require, unknown_technique};
use super::profile::Profile;
use crate::service::request::Failure;

const ALIGNMENT: u64 = 32;

pub(super) fn load(release: Release, profile: &mut Profile) -> Result<Code, Failure> {
    let technique = profile.or_insert("technique", "reed_sol_van");
    if !["reed_sol_van", "cauchy"].contains(&technique.as_str()) {
        return Err(unknown_technique(&technique, "reed_sol_van,cauchy"));
    }
    let (k, m) = k_and_m(profile, 7, 3)?;
    require(m <= 32 || release < Release::Tentacle, || format!("m={m} must be <= 32"))?;
    if technique == "reed_sol_van" {
        // Larger Vandermonde matrices cannot recover from every loss of m chunks.
        let most = if m == 4 { 21 } else { 32 };
        require(m <= 4, || format!("m={m} must be <= 4 for reed_sol_van; use technique=cauchy"))?;
        require(k <= most, || {
            format!("k={k} must be <= {most} for reed_sol_van with m={m}; use technique=cauchy")
        })?;
    }
    Ok(Code { supports_optimizations: true, ..Code::new(release, k, m, ALIGNMENT)? })
}
