//! The `jerasure` plugin: Reed-Solomon codes on words of `w` bits, and bit-matrix codes on `w` packets.

use mon_types::release::Release;

use super::code::{Code, k_and_m, require, unknown_technique};
use super::profile::Profile;
use crate::service::request::Failure;

/// Techniques with their defaults for k, m and w.
const TECHNIQUES: [(&str, [i64; 3]); 7] = [
    ("reed_sol_van", [7, 3, 8]),
    ("reed_sol_r6_op", [7, 2, 8]),
    ("cauchy_orig", [7, 3, 8]),
    ("cauchy_good", [7, 3, 8]),
    ("liberation", [2, 2, 7]),
    ("blaum_roth", [2, 2, 7]),
    ("liber8tion", [2, 2, 8]),
];

const PER_CHUNK_ALIGNMENT: &str = "jerasure-per-chunk-alignment";
/// The size of a SIMD word, in bytes.
const VECTOR: u64 = 16;

pub(super) fn load(release: Release, profile: &mut Profile) -> Result<Code, Failure> {
    let technique = match release >= Release::Tentacle {
        true => profile.text("technique", "reed_sol_van"),
        false => profile.get("technique").unwrap_or_default().to_owned(),
    };
    let Some((technique, [k, m, w])) = TECHNIQUES.into_iter().find(|(name, _)| *name == technique) else {
        return Err(unknown_technique(&technique, &TECHNIQUES.map(|(name, _)| name).join(", ")));
    };
    let ((k, m), w) = (k_and_m(profile, k, m)?, profile.int("w", w)?);
    if let Some(mapping) = profile.get("mapping").filter(|mapping| !mapping.is_empty()) {
        let count = mapping.len() as i64;
        require(count == k + m, || format!("mapping {mapping} maps {count} chunks instead of {}", k + m))?;
    }
    let alignment = match technique {
        "reed_sol_van" | "reed_sol_r6_op" => reed_solomon(profile, technique, m, w)?,
        "cauchy_orig" | "cauchy_good" => cauchy(profile, technique, k, m, w)?,
        _ => minimal_density(profile, technique, k, m, w)?,
    };
    Ok(Code { supports_optimizations: technique == "reed_sol_van", ..Code::new(release, k, m, alignment)? })
}

/// This and the next two functions validate a family of techniques, and return its chunk alignment.
fn reed_solomon(profile: &mut Profile, technique: &str, m: i64, w: i64) -> Result<u64, Failure> {
    let is_raid6 = technique == "reed_sol_r6_op";
    require(!is_raid6 || m == 2, || format!("m={m} must be 2 for RAID6"))?;
    require([8, 16, 32].contains(&w), || format!("w={w} must be one of {{8, 16, 32}}"))?;
    let per_chunk = !is_raid6 && profile.switch(PER_CHUNK_ALIGNMENT);
    Ok(if per_chunk { w as u64 * VECTOR } else { stripe_alignment(w as u64) })
}

fn cauchy(profile: &mut Profile, technique: &str, k: i64, m: i64, w: i64) -> Result<u64, Failure> {
    // Ceph does not check these two, and crashes in the library.
    require((2..=32).contains(&w), || format!("w={w} must be between 2 and 32"))?;
    let most = (1 << w) + i64::from(technique == "cauchy_good" && m == 2);
    require(k + m <= most, || format!("(k+m)={} must be <= {most} with w={w}", k + m))?;
    let block = w as u64 * packet_size(profile)?;
    Ok(if profile.switch(PER_CHUNK_ALIGNMENT) {
        block.next_multiple_of(VECTOR)
    } else {
        stripe_alignment(block)
    })
}

fn minimal_density(profile: &mut Profile, technique: &str, k: i64, m: i64, w: i64) -> Result<u64, Failure> {
    let packet = packet_size(profile)?;
    require(k <= w, || format!("k={k} must be less than or equal to w={w}"))?;
    if technique == "liber8tion" {
        require(m == 2, || format!("m={m} must be 2 for liber8tion"))?;
        require(w == 8, || format!("w={w} must be 8 for liber8tion"))?;
        return Ok(stripe_alignment(8 * packet));
    }
    match technique {
        "liberation" => {
            require(w > 2 && is_prime(w), || format!("w={w} must be greater than two and be prime"))?
        }
        // 7 is the default, although 8 is not prime.
        _ => require(w == 7 || (w > 2 && is_prime(w + 1)), || {
            format!("w={w} must be greater than two and w+1 must be prime")
        })?,
    }
    require(packet.is_multiple_of(4), || format!("packetsize={packet} must be a multiple of 4"))?;
    // The bit matrix has rows for two coding chunks. Ceph accepts more, and reads past its end.
    require(m <= 2, || format!("m={m} must be <= 2 for {technique}"))?;
    Ok(stripe_alignment(w as u64 * packet))
}

fn packet_size(profile: &mut Profile) -> Result<u64, Failure> {
    let bytes = profile.int("packetsize", 2048)?;
    require(bytes > 0, || format!("packetsize={bytes} must be greater than 0"))?;
    Ok(bytes as u64)
}

/// The alignment without `jerasure-per-chunk-alignment`: four blocks if they fill SIMD words, otherwise sixteen.
fn stripe_alignment(block: u64) -> u64 {
    if (block * 4).is_multiple_of(VECTOR) { block * 4 } else { block * VECTOR }
}

/// The plugin knows the primes up to 257.
fn is_prime(number: i64) -> bool {
    (2..=257).contains(&number) && (2..number).all(|divisor| number % divisor != 0)
}
