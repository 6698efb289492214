//! Feature bits: the wire features that every peer advertises, and the monitor features that the monmap records.

use std::fmt;
use std::ops::{BitAnd, BitOr};

use serde::{Deserialize, Serialize};

use crate::encode::{Decode, Encode};
use crate::release::{Release, ReleaseNumber};

/// The features that two ends of a connection negotiate (`CEPH_FEATURE_*`).
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Encode, Decode, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Features(pub u64);

/// `mon_feature_t`: the features that the monitors of a quorum must support.
///
/// ```text
/// mon_feature_t: ENCODE(1,1){ u64 bits }
/// ```
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct MonFeatures(pub u64);

impl Features {
    /// The features required of every client: CRUSH tunables and `MSG_ADDR2`.
    pub const REQUIRED_OF_CLIENTS: Self = Self(0x0c01_0200_0204_0000);
    /// The features required of a msgr1 client: the CRUSH tunables, and the map encodings of Luminous (Linux 4.13),
    /// which are the oldest that are implemented (bits 9, 11, 13, 21, 29, 39, 43, 56, 57).
    pub const REQUIRED_OF_MSGR1_CLIENTS: Self =
        Self(Self::REQUIRED_OF_CLIENTS.0 & !Self::MSG_ADDR2.0 | 0x0300_0880_2020_2a00);
    /// The features that a monitor needs in order to connect: bits 21 and 59.
    pub const REQUIRED_OF_MONS: Self = Self(1 << 21 | 1 << 59);
    /// The features that a Pacific quorum requires of a member (bits 2, 14, 16, 20, 21, 28, 39, 57, 61).
    const REQUIRED_PACIFIC: Self = Self(0x2200_0080_1031_4004);
    /// Subscriptions need no renewal and no acknowledgement.
    pub const MON_STATEFUL_SUB: Self = Self(1 << 57);
    /// The monmap has names.
    pub const MONNAMES: Self = Self(1 << 5);
    /// The monmap has a versioned encoding.
    pub const MONENC: Self = Self(1 << 15);
    /// msgr1 footers have a signature field.
    pub const MSG_AUTH: Self = Self(1 << 23);
    /// Addresses have a type and a variable length.
    pub const MSG_ADDR2: Self = Self(1 << 59);
    /// cephx with the fixes for CVE-2018-1128 and CVE-2018-1129.
    pub const CEPHX_V2: Self = Self(1 << 61);
    /// `pg_upmap` and weight sets for single pools.
    pub const OSDMAP_PG_UPMAP: Self = Self(1 << 57 | 1 << 21);
    /// Networks in the blocklist. Early point releases of 16 lack it.
    pub const RANGE_BLOCKLIST: Self = Self(INCARNATION_3 | 1 << 34);
    /// CRUSH rules with multi-step retry.
    pub const CRUSH_MSR: Self = Self(1 << 57 | 1 << 38);
    /// `pg_upmap_primary`. Ceph calls the bit `SERVER_REEF`, but release 16 advertises it too.
    pub const PG_UPMAP_PRIMARY: Self = Self(INCARNATION_3 | 1 << 31);
    /// Release 14.
    pub const SERVER_NAUTILUS: Self = Self(INCARNATION_3 | 1 << 2);
    /// The daemon supports stretch mode.
    pub const STRETCH_MODE: Self = Self(INCARNATION_3 | 1 << 32);
    /// Release 17. The oldest bit that distinguishes a peer of 18 from one of 16, because 16 already sets Reef's
    /// bit 31.
    pub const SERVER_QUINCY: Self = Self(INCARNATION_3 | 1 << 33);
    /// Release 18. Quincy lacks this bit, but Pacific still has it with an older meaning.
    pub const SERVER_REEF: Self = Self(INCARNATION_3 | 1 << 31);
    /// Release 19.
    pub const SERVER_SQUID: Self = Self(INCARNATION_3 | 1 << 49);
    /// Release 20.
    pub const SERVER_TENTACLE: Self = Self(INCARNATION_3 | 1 << 50);
    /// Lists by ANA group of NVMe-oF have a variable length.
    pub const NVMEOFHA: Self = Self(1 << 57 | 1 << 44);
    /// Each NVMe-oF gateway group has an epoch of its own.
    pub const NVMEOFHAMAP: Self = Self(1 << 57 | 1 << 45);

    /// Returns all features that a release advertises. Those of Quincy and Squid are `CEPH_FEATURES_ALL` of their
    /// source.
    #[must_use]
    pub fn all(release: Release) -> Self {
        Self(match release {
            Release::Pacific => 0x3f01_cfbd_fffd_ffff,
            Release::Quincy => 0x3f01_cfbf_7ffd_ffff,
            Release::Reef => 0x3f01_cfbf_fffd_ffff,
            Release::Squid => 0x3f03_cfff_fffd_ffff,
            Release::Tentacle => 0x3f07_ffff_fffd_ffff,
        })
    }

    /// Returns the features that a quorum requires of a member once the monmap has these persistent features.
    #[must_use]
    pub fn required_in_quorum(persistent: MonFeatures) -> Self {
        let gates = [
            (MonFeatures::QUINCY, Self::SERVER_QUINCY),
            (MonFeatures::REEF, Self::SERVER_REEF),
            (MonFeatures::SQUID, Self::SERVER_SQUID),
            (MonFeatures::TENTACLE, Self::SERVER_TENTACLE),
        ];
        gates
            .into_iter()
            .filter(|(feature, _)| persistent.contains(*feature))
            .fold(Self::REQUIRED_PACIFIC, |required, (_, bits)| required | bits)
    }

    /// Returns the release that `ceph features` on a monitor of release `by` shows for a peer with these features:
    /// the newest whose client features are all present. Older monitors know fewer releases, and 16 already sets
    /// Reef's bit.
    #[must_use]
    pub fn release_shown(self, by: Release) -> ReleaseNumber {
        let known = RELEASE_FEATURES.iter().take_while(|(release, _)| match by {
            Release::Pacific | Release::Quincy => release.0 <= 12,
            Release::Reef => release.0 <= 18,
            Release::Squid | Release::Tentacle => true,
        });
        known
            .take_while(|(_, bits)| self.contains(*bits))
            .last()
            .map_or_else(Default::default, |(first, _)| *first)
    }

    /// Returns the features that a monitor of release `by` expects in a client of `release`.
    #[must_use]
    pub fn of_client_release(release: ReleaseNumber, by: Release) -> Self {
        let newest = release.min(Self::all(by).release_shown(by));
        let known = RELEASE_FEATURES.iter().take_while(|(first, _)| *first <= newest);
        known.fold(Self::default(), |all, (_, bits)| all | *bits)
    }

    /// Returns whether these are a Linux kernel client's features, which lack bit 0 (`UID`). Every librados has it.
    #[must_use]
    pub fn is_kernel(self) -> bool {
        self.0 & 1 == 0
    }

    /// Returns the release of the peer that advertises these features, if the bits identify one.
    #[must_use]
    pub fn release(self) -> Option<Release> {
        [
            // Up to Nautilus these two bits are set too, with older meanings.
            (Self::SERVER_QUINCY | Self::SERVER_TENTACLE, Release::Tentacle),
            (Self::SERVER_QUINCY | Self::SERVER_SQUID, Release::Squid),
            (Self::SERVER_QUINCY | Self::SERVER_REEF, Release::Reef),
            (Self::SERVER_QUINCY, Release::Quincy),
            (Self::REQUIRED_PACIFIC, Release::Pacific),
        ]
        .into_iter()
        .find(|(bits, _)| self.contains(*bits))
        .map(|(_, release)| release)
    }
}

/// The client features that each release introduced, mostly CRUSH tunables and formats (`ceph_release_features`).
const RELEASE_FEATURES: [(ReleaseNumber, Features); 9] = [
    (ReleaseNumber(1), Features(1 << 18)),
    (ReleaseNumber(4), Features(1 << 25 | 1 << 30)),
    (ReleaseNumber(6), Features(1 << 35 | 1 << 41)),
    (ReleaseNumber(8), Features(1 << 48)),
    (ReleaseNumber(10), Features(1 << 58)),
    (ReleaseNumber(11), Features(1 << 59)),
    (ReleaseNumber(12), Features(1 << 57 | 1 << 21)),
    (ReleaseNumber(18), Features::SERVER_REEF),
    (ReleaseNumber(19), Features::CRUSH_MSR),
];

/// Bits 57 and 28: the third reuse of the 64 bits.
const INCARNATION_3: u64 = 1 << 57 | 1 << 28;

impl MonFeatures {
    /// Release 16.
    pub const PACIFIC: Self = Self(1 << 6);
    /// Connectivity elections.
    pub const PINGING: Self = Self(1 << 7);
    /// Release 17.
    pub const QUINCY: Self = Self(1 << 8);
    /// Release 18.
    pub const REEF: Self = Self(1 << 9);
    /// Release 19.
    pub const SQUID: Self = Self(1 << 10);
    /// Release 20.
    pub const TENTACLE: Self = Self(1 << 11);
    /// Keys of type 2, and the cipher policy in the monmap.
    pub const CEPHX_AUTH_AES256K: Self = Self(1 << 31);
    /// NVMe-oF gateways may send beacon diffs.
    pub const NVMEOF_BEACON_DIFF: Self = Self(1 << 32);

    /// The features added in a point release (19.2.6, 20.2.4). Earlier monitors of the same release lack them.
    pub const OF_POINT_RELEASES: Self = Self(Self::CEPHX_AUTH_AES256K.0 | Self::NVMEOF_BEACON_DIFF.0);

    /// Returns all features that the latest point release of `release` supports.
    #[must_use]
    pub fn all(release: Release) -> Self {
        Self(match release {
            Release::Pacific => 0xff,
            Release::Quincy => 0x1ff,
            Release::Reef => 0x3ff,
            Release::Squid => 0x8000_07ff,
            Release::Tentacle => 0x1_8000_0fff,
        })
    }

    /// Returns the names of the set bits, lowest bit first.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        (0..u64::BITS).filter(move |bit| self.0 >> bit & 1 == 1).map(name_of_bit)
    }
}

fn name_of_bit(bit: u32) -> &'static str {
    match bit {
        0 => "kraken",
        1 => "luminous",
        2 => "mimic",
        3 => "osdmap-prune",
        4 => "nautilus",
        5 => "octopus",
        6 => "pacific",
        7 => "elector-pinging",
        8 => "quincy",
        9 => "reef",
        10 => "squid",
        11 => "tentacle",
        31 => "cephx_auth_aes256k",
        32 => "nvmeof_beacon_diff",
        63 => "reserved",
        _ => "unknown",
    }
}

macro_rules! bit_set {
    ($name:ident) => {
        impl $name {
            /// Returns whether all bits of `other` are set.
            #[must_use]
            pub fn contains(self, other: Self) -> bool {
                self.0 & other.0 == other.0
            }

            /// Returns the bits that are not in `other`.
            #[must_use]
            pub fn without(self, other: Self) -> Self {
                Self(self.0 & !other.0)
            }

            /// Returns whether no bit is set.
            #[must_use]
            pub fn is_empty(self) -> bool {
                self.0 == 0
            }
        }

        impl BitOr for $name {
            type Output = Self;
            fn bitor(self, other: Self) -> Self {
                Self(self.0 | other.0)
            }
        }

        impl BitAnd for $name {
            type Output = Self;
            fn bitand(self, other: Self) -> Self {
                Self(self.0 & other.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({:#x})", stringify!($name), self.0)
            }
        }
    };
}
bit_set!(Features);
bit_set!(MonFeatures);

impl fmt::Display for Features {
    /// Formats the bits as powers of two, as logs list missing features: `2^33+2^50`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bits: Vec<_> =
            (0..u64::BITS).filter(|bit| self.0 >> bit & 1 == 1).map(|bit| format!("2^{bit}")).collect();
        f.write_str(&bits.join("+"))
    }
}

impl fmt::Display for MonFeatures {
    /// Formats the names as `[kraken,luminous]`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}]", self.names().collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_release_covers_what_its_own_quorum_requires() {
        for release in Release::ALL {
            let required = Features::required_in_quorum(MonFeatures::all(release));
            assert!(Features::all(release).contains(required), "{release}");
        }
    }

    /// `required_con` in ceph-mon's `mon_status`. The values of 17 and 19 are from outputs in public bug reports.
    #[test]
    fn required_features_match_ceph_mon() {
        let required = Release::ALL.map(|release| Features::required_in_quorum(MonFeatures::all(release)).0);
        let expected = [
            0x2200_0080_1031_4004,
            2_449_958_755_906_961_412,
            2_449_958_758_054_445_060,
            2_450_521_708_007_866_372,
            2_451_647_607_914_708_996,
        ];
        assert_eq!(required, expected);
    }

    #[test]
    fn missing_features_match_ceph_mon_logs() {
        let missing = |has, quorum| {
            Features::required_in_quorum(MonFeatures::all(quorum)).without(Features::all(has)).to_string()
        };
        assert_eq!(missing(Release::Pacific, Release::Reef), "2^33");
        assert_eq!(missing(Release::Reef, Release::Tentacle), "2^49+2^50");
        assert_eq!(missing(Release::Tentacle, Release::Pacific), "");
    }

    #[test]
    fn release_is_identified_by_feature_bits() {
        for release in Release::ALL {
            assert_eq!(Features::all(release).release(), Some(release));
        }
        let nautilus = Features(0x3ffd_dff8_ffec_ffff);
        assert_eq!([Features(0).release(), nautilus.release()], [None, None]);
    }

    #[test]
    fn shown_release_matches_ceph_mon() {
        for (release, name) in
            Release::ALL.into_iter().zip(["luminous", "luminous", "reef", "squid", "squid"])
        {
            assert_eq!(Features::all(release).release_shown(release).name(), name);
        }
        assert_eq!(Features::all(Release::Tentacle).release_shown(Release::Pacific).name(), "luminous");
        // Clients of 16, seen at 18.2.7 and 20.2.4.
        for by in [Release::Reef, Release::Tentacle] {
            assert_eq!(Features::all(Release::Pacific).release_shown(by).name(), "reef");
        }
    }

    /// The features of kernel clients as real clusters list them.
    #[test]
    fn kernel_client_release_follows_features() {
        for (features, name) in [
            (0x0701_0fb8_6aa4_2ada, "jewel"),
            (0x2701_8fb8_6aa4_2ada, "jewel"),
            (0x2f01_8fb8_6aa4_2ada, "luminous"),
            (0x2f01_8fb8_7aa4_aafe, "luminous"),
            (0, "unknown"),
        ] {
            for by in Release::ALL {
                assert_eq!(Features(features).release_shown(by).name(), name, "{features:#x}");
            }
        }
    }

    #[test]
    fn names() {
        assert_eq!(MonFeatures(0x81).to_string(), "[kraken,elector-pinging]");
        assert_eq!(MonFeatures::all(Release::Tentacle).names().last(), Some("nvmeof_beacon_diff"));
    }
}
