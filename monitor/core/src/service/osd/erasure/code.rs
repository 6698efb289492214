//! The properties of an erasure code that pools and CRUSH rules are derived from.

use mon_options::value::number::size;
use mon_osdmap::crush::ChooseStep;
use mon_osdmap::map::ErasureCodeProfile;
use mon_types::release::Release;

use super::profile::Profile;
use super::{clay, invalid, isa, jerasure, lrc, shec};
use crate::service::request::{Errno, Failure};

/// An erasure code as a plugin instantiates it from a profile.
#[derive(Debug, Clone, Default)]
pub(in crate::service::osd) struct Code {
    pub(in crate::service::osd) data_chunks: u8,
    /// Data and coding chunks: the size of a pool.
    pub(in crate::service::osd) chunks: u8,
    /// Whether pools may set `allow_ec_optimizations`.
    pub(in crate::service::osd) supports_optimizations: bool,
    pub(in crate::service::osd) placement: Placement,
    /// The profile's `stripe_unit`, in bytes.
    pub(super) stripe_unit: Option<u32>,
    /// The number of chunks that a stripe is cut into: `data_chunks`, or with LRC those of the first layer.
    pub(super) divisor: u64,
    /// Chunks are padded to a multiple of this many bytes.
    pub(super) alignment: u64,
    /// The profile's `mapping`, with a `D` for each shard that holds data.
    pub(super) mapping: String,
}

/// The `crush-*` settings of a profile.
#[derive(Debug, Clone, Default)]
pub(in crate::service::osd) struct Placement {
    pub(in crate::service::osd) root: String,
    pub(in crate::service::osd) failure_domain: String,
    pub(in crate::service::osd) device_class: String,
    /// The number of failure domains. 0 means one per chunk.
    pub(in crate::service::osd) failure_domains: i32,
    /// A value above 1 selects an MSR rule.
    pub(in crate::service::osd) osds_per_failure_domain: i32,
    /// The steps of an LRC rule, which replace the three settings above that concern failure domains.
    pub(in crate::service::osd) steps: Option<Vec<ChooseStep>>,
}

impl Code {
    /// Loads the code of a stored profile. Fails with EIO if the plugin is unknown.
    pub(in crate::service::osd) fn from_stored(
        release: Release,
        stored: &ErasureCodeProfile,
    ) -> Result<Self, Failure> {
        Self::load(release, &mut stored.into())
    }

    /// Validates a profile, and completes it with the defaults of its plugin.
    pub(super) fn load(release: Release, profile: &mut Profile) -> Result<Self, Failure> {
        let mut code = match profile.get("plugin") {
            Some("lrc") => lrc::load(release, profile)?,
            _ => Self::load_layer(release, profile)?,
        };
        let placement = &mut code.placement;
        placement.root = profile.text("crush-root", "default");
        placement.failure_domain = profile.text("crush-failure-domain", "host");
        placement.device_class = profile.text("crush-device-class", "");
        if release >= Release::Squid {
            placement.osds_per_failure_domain = profile.int("crush-osds-per-failure-domain", 0)? as i32;
            placement.failure_domains = profile.int("crush-num-failure-domains", 0)? as i32;
        }
        if let Some(unit) = profile.get("stripe_unit") {
            let unparsed = |why| invalid(format!("could not parse stripe_unit '{unit}': {why}"));
            code.stripe_unit = Some(size(release, unit).map_err(unparsed)?);
        }
        code.mapping = profile.get("mapping").unwrap_or_default().to_owned();
        Ok(code)
    }

    /// Loads a plugin that can be part of another code: any but LRC.
    pub(super) fn load_layer(release: Release, profile: &mut Profile) -> Result<Self, Failure> {
        match profile.get("plugin") {
            Some("jerasure" | "jerasure_generic" | "jerasure_sse3" | "jerasure_sse4") => {
                jerasure::load(release, profile)
            }
            Some("shec" | "shec_generic" | "shec_sse3" | "shec_sse4") => shec::load(release, profile),
            Some("isa") => isa::load(release, profile),
            Some("clay") => clay::load(release, profile),
            Some("lrc") => Err(invalid("a layer of an lrc profile cannot use the lrc plugin")),
            Some(other) => {
                let path = format!("/usr/lib/x86_64-linux-gnu/ceph/erasure-code/libec_{other}.so");
                let text = format!(
                    "load dlopen({path}): {path}: cannot open shared object file: No such file or directory"
                );
                Err(Failure::refused(Errno::EIO, text))
            }
            None => Err(invalid(format!(
                "cannot determine the erasure code plugin because there is no 'plugin' entry in the \
                 erasure_code_profile {profile}"
            ))),
        }
    }

    /// Creates a code of `k` data and `m` coding chunks. Both must be positive.
    pub(super) fn new(release: Release, k: i64, m: i64, alignment: u64) -> Result<Self, Failure> {
        let most = chunks_max(release);
        if k + m > most {
            return Err(invalid(format!("(k+m)={} must be <= {most}", k + m)));
        }
        Ok(Self {
            data_chunks: k as u8,
            chunks: (k + m) as u8,
            divisor: k as u64,
            alignment,
            ..Self::default()
        })
    }

    /// Returns the size of each chunk of a stripe of `bytes` bytes.
    pub(in crate::service::osd) fn chunk_size(&self, bytes: u64) -> u64 {
        bytes.div_ceil(self.divisor).div_ceil(self.alignment).saturating_mul(self.alignment)
    }

    /// Whether OSDs can serve a pool with this stripe width. They assert that a stripe needs no padding.
    pub(in crate::service::osd) fn fits(&self, stripe_width: u32) -> bool {
        let width = u64::from(stripe_width);
        width > 0 && self.chunk_size(width).saturating_mul(self.data_chunks.into()) == width
    }

    /// Returns the stripe width of a new pool. `default_unit` applies if the profile has no `stripe_unit`.
    pub(in crate::service::osd) fn stripe_width(&self, default_unit: u64) -> Result<u32, Failure> {
        let (unit, data) = (self.stripe_unit.map_or(default_unit, u64::from), u64::from(self.data_chunks));
        let width = self.chunk_size(unit.saturating_mul(data)).saturating_mul(data);
        match u32::try_from(width) {
            Ok(0) => Err(invalid("stripe_unit must be greater than 0")),
            Ok(width) if self.fits(width) => Ok(width),
            Ok(_) => Err(invalid(format!(
                "OSDs would abort on this profile: the first layer must encode all {data} data chunks of the mapping"
            ))),
            Err(_) => Err(invalid(format!("the stripe width of {width} bytes must be less than 4 GiB"))),
        }
    }

    /// Returns the `min_size` of a new pool: k + 1, or k if there is only one coding chunk.
    pub(in crate::service::osd) fn min_size(&self) -> u8 {
        self.data_chunks + u8::from(self.chunks > self.data_chunks + 1)
    }

    /// Returns a bit for each shard that cannot be primary in an optimized pool: all data shards but the first.
    pub(in crate::service::osd) fn nonprimary_shards(&self) -> u128 {
        let positions = self.mapping.bytes().enumerate();
        let (data, coding): (Vec<_>, Vec<_>) = positions.partition(|(_, kind)| *kind == b'D');
        let shards: Vec<usize> = data.into_iter().chain(coding).map(|(shard, _)| shard).collect();
        (1..usize::from(self.data_chunks))
            .map(|chunk| shards.get(chunk).copied().unwrap_or(chunk))
            .fold(0, |bits, shard| bits | 1 << (shard % 128))
    }
}

/// Returns the maximum number of chunks. Shard IDs are signed bytes.
pub(super) fn chunks_max(release: Release) -> i64 {
    if release >= Release::Tentacle { 127 } else { 128 }
}

/// Reads `k` and `m` with a plugin's defaults.
pub(super) fn k_and_m(profile: &mut Profile, default_k: i64, default_m: i64) -> Result<(i64, i64), Failure> {
    let (k, m) = (profile.int("k", default_k)?, profile.int("m", default_m)?);
    require(k >= 2, || format!("k={k} must be >= 2"))?;
    require(m >= 1, || format!("m={m} must be >= 1"))?;
    Ok((k, m))
}

/// Rejects the profile with EINVAL unless the condition holds.
pub(super) fn require(condition: bool, text: impl FnOnce() -> String) -> Result<(), Failure> {
    if condition { Ok(()) } else { Err(invalid(text())) }
}

pub(super) fn unknown_technique(technique: &str, choices: &str) -> Failure {
    let text = format!(
        "technique={technique} is not a valid coding technique.  Choose one of the following: {choices}"
    );
    Failure::refused(Errno::ENOENT, text)
}
