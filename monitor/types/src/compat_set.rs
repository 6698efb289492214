//! `CompatSet`: the features that a reader of the store must support (`monitor/feature_set`).
//!
//! ```text
//! CompatSet:  FeatureSet compat | FeatureSet ro_compat | FeatureSet incompat
//! FeatureSet: u64 mask | map<u64 id, string name>
//! ```
//!
//! The set grows with the monmap's persistent features and never from the binary alone. Only a recovery adds a feature
//! that ceph-mon lacks, and removes it again.

use std::collections::BTreeMap;

use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::features::MonFeatures;
use crate::release::Release;

/// Features, grouped by the effect on a reader that lacks them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct CompatSet {
    /// Features that a reader can ignore.
    pub compat: FeatureSet,
    /// Features that are required for writing.
    pub ro_compat: FeatureSet,
    /// Features that are required for reading and writing.
    pub incompat: FeatureSet,
}

/// Feature names by ID.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeatureSet(BTreeMap<u64, String>);

/// The features that every monitor store has from mkfs on.
const INITIAL: [(u64, &str); 2] =
    [(1, "initial feature set (~v.18)"), (3, "single paxos with k/v store (v0.?)")];

/// The features that a quorum of any supported release adds.
const QUORUM: [(u64, &str); 5] = [
    (4, "support erasure code pools"),
    (5, "new-style osdmap encoding"),
    (6, "support isa/lrc erasure code"),
    (7, "support shec erasure code"),
    (8, "support monmap features"),
];

/// The features that persistent monitor features add: (monitor feature bit, ID, name).
const PERSISTENT: [(u32, u64, &str); 11] = [
    (1, 9, "luminous ondisk layout"),
    (2, 10, "mimic ondisk layout"),
    (4, 11, "nautilus ondisk layout"),
    (5, 12, "octopus ondisk layout"),
    (6, 13, "pacific ondisk layout"),
    (8, 14, "quincy ondisk layout"),
    (9, 15, "reef ondisk layout"),
    (10, 16, "squid ondisk layout"),
    (11, 17, "tentacle ondisk layout"),
    (31, 31, "cephx auth aes256k"),
    (32, 32, "nvmeof beacon diff"),
];

/// The mark of a recovery. ceph-mon prints the name when it refuses the store.
const RECOVERING: (u64, &str) =
    (63, "recovery in progress: start moncluster, or see `mon abandon-recovery --help`");

impl CompatSet {
    /// Returns the set that mkfs writes.
    #[must_use]
    pub fn initial() -> Self {
        let incompat = INITIAL.iter().map(|(id, name)| (*id, (*name).to_owned())).collect();
        Self { incompat: FeatureSet(incompat), ..Self::default() }
    }

    /// Returns the set of a store whose monmap has these persistent features.
    #[must_use]
    pub fn with_features(persistent: MonFeatures) -> Self {
        let mut set = Self::initial();
        let persistent = PERSISTENT
            .iter()
            .filter(|(bit, ..)| persistent.contains(MonFeatures(1 << bit)))
            .map(|(_, id, name)| (*id, *name));
        set.incompat.0.extend(QUORUM.into_iter().chain(persistent).map(|(id, name)| (id, name.to_owned())));
        set
    }

    /// Returns the set of the newest release that moncluster supports.
    #[must_use]
    pub fn supported() -> Self {
        let mut set = Self::with_features(MonFeatures::all(Release::Tentacle));
        set.set_recovering(true);
        set
    }

    /// Returns whether the set has the mark of a recovery.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.incompat.name(RECOVERING.0).is_some()
    }

    /// Adds or removes the mark of a recovery.
    pub fn set_recovering(&mut self, is_recovering: bool) {
        match is_recovering {
            true => self.incompat.insert(RECOVERING.0, RECOVERING.1),
            false => _ = self.incompat.remove(RECOVERING.0),
        }
    }

    /// Returns the IDs and names of the features in `needed` that a writer requires and `self` lacks.
    pub fn lacking<'a>(&self, needed: &'a Self) -> impl Iterator<Item = (u64, &'a str)> {
        let incompat = needed.incompat.without(&self.incompat);
        incompat.chain(needed.ro_compat.without(&self.ro_compat))
    }

    /// Adds the features of `other`. Returns whether anything changed.
    pub fn merge(&mut self, other: &Self) -> bool {
        let before = self.clone();
        self.compat.0.extend(other.compat.0.clone());
        self.ro_compat.0.extend(other.ro_compat.0.clone());
        self.incompat.0.extend(other.incompat.0.clone());
        before != *self
    }
}

impl FeatureSet {
    /// Returns the features in order of ID.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &str)> {
        self.0.iter().map(|(id, name)| (*id, name.as_str()))
    }

    /// Returns the name of a feature in the set.
    #[must_use]
    pub fn name(&self, id: u64) -> Option<&str> {
        self.0.get(&id).map(String::as_str)
    }

    /// Adds a feature, unless its ID is outside 1 to 63. An existing feature keeps its name.
    pub fn insert(&mut self, id: u64, name: &str) {
        if (1..64).contains(&id) {
            self.0.entry(id).or_insert_with(|| name.into());
        }
    }

    /// Removes a feature. Returns whether it was present.
    pub fn remove(&mut self, id: u64) -> bool {
        self.0.remove(&id).is_some()
    }

    /// Returns whether the set has all features of `other`, compared by ID.
    #[must_use]
    pub fn contains(&self, other: &Self) -> bool {
        self.mask() & other.mask() == other.mask()
    }

    /// Returns a mask with one bit per feature ID.
    #[must_use]
    pub fn mask(&self) -> u64 {
        self.0.keys().fold(0, |mask, id| mask | 1 << (id & 63))
    }

    /// Returns the features that `other` lacks. Only its mask is copied, so the result borrows only `self`.
    fn without<'a>(&'a self, other: &Self) -> impl Iterator<Item = (u64, &'a str)> + use<'a> {
        let mask = other.mask();
        self.iter().filter(move |(id, _)| mask >> (id & 63) & 1 == 0)
    }
}

impl FromIterator<(u64, String)> for FeatureSet {
    /// Skips features whose ID is outside 1 to 63.
    fn from_iter<T: IntoIterator<Item = (u64, String)>>(features: T) -> Self {
        Self(features.into_iter().filter(|(id, _)| (1..64).contains(id)).collect())
    }
}

impl std::fmt::Display for CompatSet {
    /// `compat={},rocompat={},incompat={1=base v0.20}`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let list = |set: &FeatureSet| {
            set.iter().map(|(id, name)| format!("{id}={name}")).collect::<Vec<_>>().join(",")
        };
        let (compat, ro_compat, incompat) = (list(&self.compat), list(&self.ro_compat), list(&self.incompat));
        write!(f, "compat={{{compat}}},rocompat={{{ro_compat}}},incompat={{{incompat}}}")
    }
}

impl Encode for FeatureSet {
    fn encode(&self, out: &mut Vec<u8>) {
        self.mask().encode(out);
        self.0.encode(out);
    }
}

impl Decode for FeatureSet {
    /// Rejects a mask that disagrees with the names, because required features must not be guessed. Early releases
    /// computed a wrong mask, which has bit 0 set; Ceph then uses the names.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mask = u64::decode(input)?;
        let set = Self(Decode::decode(input)?);
        if set.0.keys().any(|id| !(1..64).contains(id)) || (mask & 1 == 0 && set.mask() != mask) {
            return Err(DecodeError::Invalid { what: "CompatSet mask", value: mask });
        }
        Ok(set)
    }
    const SIZE_MIN: usize = 12;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_of_20_is_too_new_for_18() {
        let reef = CompatSet::with_features(MonFeatures::all(Release::Reef));
        let tentacle = CompatSet::with_features(MonFeatures::all(Release::Tentacle));
        let lacking: Vec<_> = reef.lacking(&tentacle).map(|(id, _)| id).collect();
        assert_eq!(lacking, [16, 17, 31, 32]);
        assert_eq!(tentacle.lacking(&reef).count(), 0);
    }

    #[test]
    fn sets_only_grow() {
        let mut set = CompatSet::initial();
        assert!(set.merge(&CompatSet::with_features(MonFeatures::all(Release::Pacific))));
        assert_eq!(
            set.incompat.iter().map(|(id, _)| id).collect::<Vec<_>>(),
            [1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13]
        );
        assert!(!set.merge(&CompatSet::initial()));
    }

    #[test]
    fn mask_with_unnamed_bits_is_rejected() {
        let mut bytes = CompatSet::initial().to_bytes().to_vec();
        bytes[24] |= 0x80;
        let error = CompatSet::from_bytes(&bytes);
        assert_eq!(error, Err(DecodeError::Invalid { what: "CompatSet mask", value: 0x8a }));
    }
}
