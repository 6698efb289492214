//! The `clay` plugin: coupled-layer codes, which repair a chunk from parts of `d` others. They are built on a scalar code
//! of another plugin.

use mon_types::release::Release;

use super::code::{Code, k_and_m, require};
use super::invalid;
use super::profile::Profile;
use crate::service::request::Failure;

pub(super) fn load(release: Release, profile: &mut Profile) -> Result<Code, Failure> {
    let (k, m) = k_and_m(profile, 4, 2)?;
    let code = Code::new(release, k, m, 1)?;
    let d = profile.int("d", k + m - 1)?;
    let scalar = scalar_profile(profile)?;
    let (least, most) = (k + i64::from(release >= Release::Tentacle), k + m - 1);
    require((least..=most).contains(&d), || format!("value of d {d} must be within [{least},{most}]"))?;
    let load_scalar = |k: i64, m: i64| {
        let mut scalar = scalar.clone();
        scalar.set("k", k);
        scalar.set("m", m);
        Code::load_layer(release, &mut scalar)
    };
    // The chunks form a grid of q rows, which is filled up with empty data chunks.
    let q = d - k + 1;
    let columns = (k + m + q - 1) / q;
    load_scalar(columns * q - m, m)?;
    // A chunk consists of q^columns sub-chunks, which a 2+2 code couples in pairs.
    let sub_chunks = (q as u64).saturating_pow(columns as u32);
    Ok(Code { alignment: sub_chunks.saturating_mul(load_scalar(2, 2)?.alignment), ..code })
}

/// Builds the profile of the scalar code, without `k` and `m`.
fn scalar_profile(profile: &Profile) -> Result<Profile, Failure> {
    let setting = |key: &str| profile.get(key).filter(|value| !value.is_empty());
    let plugin = setting("scalar_mds").unwrap_or("jerasure");
    // The first is the default.
    let techniques: &[&str] = match plugin {
        "jerasure" => &["reed_sol_van", "reed_sol_r6_op", "cauchy_orig", "cauchy_good", "liber8tion"],
        "isa" => &["reed_sol_van", "cauchy"],
        "shec" => &["single", "multiple"],
        _ => return Err(invalid(format!("scalar_mds={plugin} must be one of jerasure, isa, shec"))),
    };
    let technique = setting("technique").unwrap_or(techniques[0]);
    require(techniques.contains(&technique), || {
        format!("technique={technique} must be one of {} with scalar_mds={plugin}", techniques.join(", "))
    })?;
    let mut scalar = Profile::default();
    for (key, value) in [("plugin", plugin), ("technique", technique), ("w", "8"), ("c", "2")] {
        scalar.set(key, value);
    }
    Ok(scalar)
}
