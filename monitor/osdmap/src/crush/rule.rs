//! CRUSH rules: the steps from a root to the devices of a PG.
//!
//! ```text
//! u32 steps | u8 id | u8 type | u8 min_size | u8 max_size | steps * {u32 op, i32 arg1, i32 arg2}
//! ```

use mon_types::encode::{Decode, DecodeError, Encode, Reader};
use mon_types::features::Features;

/// A placement rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// The type of pool that the rule is for.
    pub rule_type: RuleType,
    /// The minimum pool size that the rule was meant for. Mapping ignores it.
    pub min_size: u8,
    /// The maximum pool size that the rule was meant for.
    pub max_size: u8,
    /// The steps, in order.
    pub steps: Vec<Step>,
}

/// The rule types, with their encoded values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct RuleType(pub u8);

impl RuleType {
    /// Replicated pools.
    pub const REPLICATED: Self = Self(1);
    /// Erasure-coded pools.
    pub const ERASURE: Self = Self(3);
    /// MSR: several devices per failure domain, without holes in the result.
    pub const MSR_FIRSTN: Self = Self(4);
    /// MSR: several devices per failure domain, each at a fixed position.
    pub const MSR_INDEP: Self = Self(5);
}

/// One step of a rule. [`Op`] defines the arguments; unused ones are preserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Step {
    /// The operation.
    pub op: Op,
    /// The first argument.
    pub arg1: i32,
    /// The second argument.
    pub arg2: i32,
}

/// The opcode of a step. Unknown opcodes do nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Op(pub u32);

impl Op {
    /// Does nothing.
    pub const NOOP: Self = Self(0);
    /// Starts from item `arg1`.
    pub const TAKE: Self = Self(1);
    /// Chooses `arg1` items of type `arg2`. A missing item leaves no hole.
    pub const CHOOSE_FIRSTN: Self = Self(2);
    /// Chooses `arg1` items of type `arg2`, each at a fixed position.
    pub const CHOOSE_INDEP: Self = Self(3);
    /// Appends the chosen items to the result.
    pub const EMIT: Self = Self(4);
    /// Like [`Self::CHOOSE_FIRSTN`], then descends to one device in each.
    pub const CHOOSELEAF_FIRSTN: Self = Self(6);
    /// Like [`Self::CHOOSE_INDEP`], then descends to one device in each.
    pub const CHOOSELEAF_INDEP: Self = Self(7);
    /// Tries `arg1` times.
    pub const SET_CHOOSE_TRIES: Self = Self(8);
    /// Tries `arg1` times under a chosen bucket.
    pub const SET_CHOOSELEAF_TRIES: Self = Self(9);
    /// `choose_local_tries` for this rule.
    pub const SET_CHOOSE_LOCAL_TRIES: Self = Self(10);
    /// `choose_local_fallback_tries` for this rule.
    pub const SET_CHOOSE_LOCAL_FALLBACK_TRIES: Self = Self(11);
    /// `chooseleaf_vary_r` for this rule.
    pub const SET_CHOOSELEAF_VARY_R: Self = Self(12);
    /// `chooseleaf_stable` for this rule.
    pub const SET_CHOOSELEAF_STABLE: Self = Self(13);
    /// `msr_descents` for this rule.
    pub const SET_MSR_DESCENTS: Self = Self(14);
    /// `msr_collision_tries` for this rule.
    pub const SET_MSR_COLLISION_TRIES: Self = Self(15);
    /// Chooses `arg1` items of type `arg2` in an MSR rule, which restarts from its root when a device is out.
    pub const CHOOSE_MSR: Self = Self(16);
}

impl Step {
    /// Creates a step.
    #[must_use]
    pub fn new(op: Op, arg1: i32, arg2: i32) -> Self {
        Self { op, arg1, arg2 }
    }
}

impl Rule {
    /// Returns the bucket types over which the rule spreads replicas.
    pub fn failure_domains(&self) -> impl Iterator<Item = i32> {
        let chooses = [
            Op::CHOOSE_FIRSTN,
            Op::CHOOSE_INDEP,
            Op::CHOOSELEAF_FIRSTN,
            Op::CHOOSELEAF_INDEP,
            Op::CHOOSE_MSR,
        ];
        self.steps
            .iter()
            .filter(move |step| chooses.contains(&step.op) && step.arg1 != 1)
            .map(|step| step.arg2)
    }

    /// Returns the items of the rule's `take` steps.
    pub fn take_roots(&self) -> impl Iterator<Item = i32> {
        self.steps.iter().filter(|step| step.op == Op::TAKE).map(|step| step.arg1)
    }

    /// Encodes the rule. For peers from Quincy on, the sizes are constants.
    pub(super) fn encode(&self, id: usize, features: Features, out: &mut Vec<u8>) {
        let sizes = match features.contains(Features::SERVER_QUINCY) {
            true => [1, 100],
            false => [self.min_size, self.max_size],
        };
        (self.steps.len() as u32).encode(out);
        // Decoding and edits keep rule IDs within a byte.
        out.extend([id as u8, self.rule_type.0]);
        out.extend(sizes);
        self.steps.iter().for_each(|step| step.encode(out));
    }

    /// Decodes the rule with this ID.
    pub(super) fn decode(id: usize, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let count = input.count(Step::SIZE_MIN)?;
        let [ruleset, rule_type, min_size, max_size] = input.array()?;
        if usize::from(ruleset) != id {
            let what =
                "ruleset of a CRUSH rule: maps from before Luminous must pass through an older release";
            return Err(DecodeError::Invalid { what, value: ruleset.into() });
        }
        let steps = (0..count).map(|_| Step::decode(input)).collect::<Result<_, _>>()?;
        Ok(Self { rule_type: RuleType(rule_type), min_size, max_size, steps })
    }
}
