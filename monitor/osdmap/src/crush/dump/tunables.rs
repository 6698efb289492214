//! Tunables as JSON, with the client features that they require.

use mon_types::release::Release;
use serde_json::{Map, Value};

use crate::crush::rule::{Op, Rule, RuleType};
use crate::crush::{Alg, CrushMap, Tunables};

impl CrushMap {
    /// Returns the output of `osd crush show-tunables`, as ceph-mon of this release prints it.
    #[must_use]
    pub fn dump_tunables(&self, release: Release) -> Value {
        let tunables = &self.tunables;
        let knows_msr = release >= Release::Squid;
        let mut out = Map::new();
        let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
        put("choose_local_tries", tunables.choose_local_tries.into());
        put("choose_local_fallback_tries", tunables.choose_local_fallback_tries.into());
        put("choose_total_tries", tunables.choose_total_tries.into());
        put("chooseleaf_descend_once", tunables.chooseleaf_descend_once.into());
        put("chooseleaf_vary_r", tunables.chooseleaf_vary_r.into());
        put("chooseleaf_stable", tunables.chooseleaf_stable.into());
        if knows_msr {
            put("msr_descents", tunables.msr_descents.into());
            put("msr_collision_tries", tunables.msr_collision_tries.into());
        }
        put("straw_calc_version", tunables.straw_calc_version.into());
        put("allowed_bucket_algs", tunables.allowed_bucket_algs.into());
        put("profile", tunables.profile().into());
        let mut put = |key: &str, is: bool| drop(out.insert(key.into(), u8::from(is).into()));
        put("optimal_tunables", tunables.profile() == "jewel");
        put("legacy_tunables", tunables.profile() == "argonaut");
        out.insert("minimum_required_version".into(), self.min_required_release().into());
        let mut put = |key: &str, is: bool| drop(out.insert(key.into(), u8::from(is).into()));
        put("require_feature_tunables", tunables.have_bobtail_tries());
        put("require_feature_tunables2", tunables.chooseleaf_descend_once != 0);
        put(
            "has_v2_rules",
            self.rules_have(&[
                Op::CHOOSE_INDEP,
                Op::CHOOSELEAF_INDEP,
                Op::SET_CHOOSE_TRIES,
                Op::SET_CHOOSELEAF_TRIES,
            ]),
        );
        put("require_feature_tunables3", tunables.chooseleaf_vary_r != 0);
        put("has_v3_rules", self.rules_have(&[Op::SET_CHOOSELEAF_VARY_R]));
        put("has_v4_buckets", self.has_straw2());
        put("require_feature_tunables5", tunables.chooseleaf_stable != 0);
        put("has_v5_rules", self.rules_have(&[Op::SET_CHOOSELEAF_STABLE]));
        if knows_msr {
            put("has_msr_rules", self.has_msr_rules());
        }
        out.into()
    }

    /// Returns the oldest release whose clients can use this map.
    #[must_use]
    pub fn min_required_release(&self) -> &'static str {
        let tunables = &self.tunables;
        if self.uses_msr() {
            "squid"
        } else if tunables.chooseleaf_stable != 0 || self.rules_have(&[Op::SET_CHOOSELEAF_STABLE]) {
            "jewel"
        } else if self.has_straw2() {
            "hammer"
        } else if tunables.chooseleaf_vary_r != 0 {
            "firefly"
        } else if tunables.chooseleaf_descend_once != 0 || tunables.have_bobtail_tries() {
            "bobtail"
        } else {
            "argonaut"
        }
    }

    /// Whether the map has MSR rules or changed MSR tunables, which need the feature `CRUSH_MSR`.
    #[must_use]
    pub fn uses_msr(&self) -> bool {
        self.has_msr_rules() || self.tunables.have_msr()
    }

    fn has_straw2(&self) -> bool {
        self.all_buckets().any(|bucket| bucket.alg() == Alg::Straw2)
    }

    fn has_msr_rules(&self) -> bool {
        let is_msr = |rule: &Rule| matches!(rule.rule_type, RuleType::MSR_FIRSTN | RuleType::MSR_INDEP);
        self.rules.iter().flatten().any(is_msr)
    }

    fn rules_have(&self, ops: &[Op]) -> bool {
        self.rules.iter().flatten().flat_map(|rule| &rule.steps).any(|step| ops.contains(&step.op))
    }
}

impl Tunables {
    /// Returns the name of the profile that these tunables match.
    #[must_use]
    pub fn profile(&self) -> &'static str {
        let profiles = [
            ("jewel", Self::JEWEL),
            ("hammer", Self::HAMMER),
            ("firefly", Self::FIREFLY),
            ("bobtail", Self::BOBTAIL),
            ("argonaut", Self::ARGONAUT),
        ];
        let is_this =
            |profile: &Self| Self { straw_calc_version: self.straw_calc_version, ..profile.clone() } == *self;
        profiles.into_iter().find(|(_, profile)| is_this(profile)).map_or("unknown", |(name, _)| name)
    }

    fn have_bobtail_tries(&self) -> bool {
        let tries =
            |of: &Self| (of.choose_local_tries, of.choose_local_fallback_tries, of.choose_total_tries);
        tries(self) != tries(&Self::ARGONAUT)
    }

    fn have_msr(&self) -> bool {
        let msr = |of: &Self| (of.msr_descents, of.msr_collision_tries);
        msr(self) != msr(&Self::ARGONAUT)
    }
}
