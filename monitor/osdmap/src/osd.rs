//! The map entry of one OSD.

mod change;

use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};
use mon_types::features::Features;
use mon_types::id::{Fsid, MapEpoch};
use mon_types::time::UTime;

use crate::bits::bits;
use crate::features::SERVER_OCTOPUS;

bits! {
    /// The state flags of an OSD: `CEPH_OSD_*`.
    OsdState(u32) {
        /// The OSD exists.
        EXISTS = 1, "exists";
        /// The OSD is running and responsive.
        UP = 1 << 1, "up";
        /// The OSD was marked out automatically, not by an administrator.
        AUTOOUT = 1 << 2, "autoout";
        /// The OSD was created and has never been in.
        NEW = 1 << 3, "new";
        /// The OSD is full and rejects writes.
        FULL = 1 << 4, "full";
        /// The OSD is nearly full.
        NEARFULL = 1 << 5, "nearfull";
        /// The OSD is too full for backfill.
        BACKFILLFULL = 1 << 6, "backfillfull";
        /// The OSD's data is destroyed, and its ID is reserved for a replacement.
        DESTROYED = 1 << 7, "destroyed";
        /// The OSD may not be marked up.
        NOUP = 1 << 8, "noup";
        /// The OSD may not be marked down.
        NODOWN = 1 << 9, "nodown";
        /// The OSD may not be marked in.
        NOIN = 1 << 10, "noin";
        /// The OSD may not be marked out.
        NOOUT = 1 << 11, "noout";
        /// The OSD must stop, and stays down until it boots again.
        STOP = 1 << 12, "stop";
    }
}

/// A fraction in 16.16 fixed point: an OSD's override weight or its primary affinity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct FixedWeight(pub u32);

impl FixedWeight {
    /// Zero. As a weight, it means out.
    pub const ZERO: Self = Self(0);
    /// One. As a weight, it means fully in.
    pub const ONE: Self = Self(0x10000);

    /// Converts to a float.
    #[must_use]
    pub fn to_f64(self) -> f64 {
        f64::from(self.0) / f64::from(Self::ONE.0)
    }
}

/// `osd_info_t`: the epochs that peering needs.
///
/// ```text
/// u8 1 | u32 last_clean_begin, last_clean_end, up_from, up_thru, down_at, lost_at
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub struct OsdInfo {
    /// The first epoch of the last interval that ended with a clean shutdown.
    pub last_clean_begin: MapEpoch,
    /// The last epoch of that clean interval.
    pub last_clean_end: MapEpoch,
    /// The epoch in which the OSD was last marked up.
    pub up_from: MapEpoch,
    /// The last epoch in which the OSD is known to have been up.
    pub up_thru: MapEpoch,
    /// The epoch in which the OSD was last marked down.
    pub down_at: MapEpoch,
    /// The epoch at which an administrator declared the OSD's data lost.
    pub lost_at: MapEpoch,
}

/// `osd_xinfo_t`: the monitors' record of an OSD's behaviour.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OsdXinfo {
    /// The time when the OSD was last marked down.
    pub down_stamp: UTime,
    /// The estimated probability that the OSD is marked down while still running.
    pub laggy_probability: LaggyProbability,
    /// The estimated duration of such a laggy period, in seconds.
    pub laggy_interval: u32,
    /// The OSD's features at its last boot.
    pub features: Features,
    /// The OSD's weight before it was marked out.
    pub old_weight: FixedWeight,
    /// The time of the OSD's last scrub for remains of purged snapshots.
    pub last_purged_snaps_scrub: UTime,
    /// The last epoch in which the OSD is known to have been dead.
    pub dead_epoch: MapEpoch,
}

/// A probability as Ceph stores it: a 32-bit fraction, computed in single precision.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct LaggyProbability(pub u32);

impl LaggyProbability {
    /// Ceph's scale factor: 2^32 - 1, which rounds to this in single precision.
    const SCALE: f32 = 4_294_967_296.0;

    /// Converts to a fraction of one.
    #[must_use]
    pub fn to_f32(self) -> f32 {
        self.0 as f32 / Self::SCALE
    }

    /// Converts to the stored form. 1.0 does not fit and Ceph daemons would read it as zero, so it is clamped to
    /// the greatest fraction below.
    #[must_use]
    pub fn from_f32(fraction: f32) -> Self {
        const GREATEST: u32 = 0xffff_ff00;
        Self(((fraction * Self::SCALE) as u32).min(GREATEST))
    }
}

/// The addresses of an OSD.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OsdAddrs {
    /// The public addresses, for clients.
    pub client: AddrVec,
    /// The cluster network addresses, for other OSDs.
    pub cluster: AddrVec,
    /// The heartbeat addresses on the cluster network.
    pub heartbeat_back: AddrVec,
    /// The heartbeat addresses on the public network.
    pub heartbeat_front: AddrVec,
}

/// The map entry of one OSD.
#[derive(Debug, Clone, PartialEq)]
pub struct Osd {
    /// The state flags: up, full, new and so on.
    pub state: OsdState,
    /// The override weight, which scales the CRUSH weight. Zero means out.
    pub weight: FixedWeight,
    /// The primary affinity.
    pub primary_affinity: FixedWeight,
    /// The OSD's UUID, or zero if there is no OSD. An ID can be reused by another OSD.
    pub fsid: Fsid,
    /// Epochs for peering.
    pub info: OsdInfo,
    /// Extended info, which the monitors maintain.
    pub xinfo: OsdXinfo,
    /// The OSD's addresses.
    pub addrs: Arc<OsdAddrs>,
}

impl Default for Osd {
    /// Returns the entry of an unused ID.
    fn default() -> Self {
        Self {
            state: OsdState::default(),
            weight: FixedWeight::ZERO,
            primary_affinity: FixedWeight::ONE,
            fsid: Fsid::default(),
            info: OsdInfo::default(),
            xinfo: OsdXinfo::default(),
            addrs: Arc::default(),
        }
    }
}

impl Osd {
    /// Whether the OSD exists.
    #[must_use]
    pub fn exists(&self) -> bool {
        self.state.contains(OsdState::EXISTS)
    }

    /// Whether the OSD is up.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.state.contains(OsdState::EXISTS.with(OsdState::UP))
    }

    /// Whether the OSD is in, so that data is placed on it.
    #[must_use]
    pub fn is_in(&self) -> bool {
        self.exists() && self.weight != FixedWeight::ZERO
    }
}

impl OsdXinfo {
    /// Appends the encoding for a peer with these features.
    ///
    /// ```text
    /// ENCODE(4 | 3 before Octopus, 1){ utime down_stamp | u32 laggy_probability, laggy_interval
    ///     | u64 features | u32 old_weight | [4] utime last_purged_snaps_scrub, u32 dead_epoch }
    /// ```
    pub fn encode(&self, features: Features, out: &mut Vec<u8>) {
        let is_octopus = features.contains(SERVER_OCTOPUS);
        envelope(out, if is_octopus { 4 } else { 3 }, 1, |out| {
            self.down_stamp.encode(out);
            self.laggy_probability.encode(out);
            self.laggy_interval.encode(out);
            self.features.encode(out);
            self.old_weight.encode(out);
            if is_octopus {
                self.last_purged_snaps_scrub.encode(out);
                self.dead_epoch.encode(out);
            }
        });
    }
}

impl Decode for OsdXinfo {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("osd_xinfo_t", 4, |version, input| {
            let mut info = Self {
                down_stamp: Decode::decode(input)?,
                laggy_probability: Decode::decode(input)?,
                laggy_interval: Decode::decode(input)?,
                features: Decode::decode(input)?,
                old_weight: Decode::decode(input)?,
                ..Self::default()
            };
            if version >= 4 {
                info.last_purged_snaps_scrub = Decode::decode(input)?;
                info.dead_epoch = Decode::decode(input)?;
            }
            Ok(info)
        })
    }
    const SIZE_MIN: usize = 34;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn laggy_probability_round_trips() {
        for fraction in [0.0f32, 0.3, 0.51, 0.657, 0.999_999, 1.0, 7.0, -1.0, f32::NAN] {
            let stored = LaggyProbability::from_f32(fraction);
            assert_eq!(LaggyProbability::from_f32(stored.to_f32()), stored, "{fraction}");
            assert!((0.0..1.0).contains(&stored.to_f32()), "{fraction}");
        }
    }
}
