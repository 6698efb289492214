//! Creating, renaming and removing rules for replicated and erasure-coded pools.

use super::EditError;
use crate::crush::CrushMap;
use crate::crush::rule::{Op, Rule, RuleType, Step};

/// The rule limit: a rule ID is one byte.
const RULES_MAX: usize = 256;

/// The steps that every `indep` rule begins with.
const INDEP_TRIES: [Step; 2] = [
    Step { op: Op::SET_CHOOSELEAF_TRIES, arg1: 5, arg2: 0 },
    Step { op: Op::SET_CHOOSE_TRIES, arg1: 100, arg2: 0 },
];

/// The parameters of a new rule, which selects devices under a root, each in a different failure domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewRule<'a> {
    /// The rule name.
    pub name: &'a str,
    /// The bucket to start from.
    pub root: &'a str,
    /// The bucket type from which at most one device each is chosen. Empty means the devices themselves.
    pub failure_domain: &'a str,
    /// The device class to use. Empty means all devices.
    pub class: &'a str,
    /// The type of pool that the rule is for.
    pub rule_type: RuleType,
    /// Whether the result is positional (`indep`), as the shards of erasure-coded pools require.
    pub is_indep: bool,
    /// The number of failure domains. 0 means the pool's number of replicas or shards.
    pub failure_domains: i32,
    /// The number of devices per failure domain. Only MSR rules use it.
    pub devices_per_failure_domain: i32,
    /// The minimum and maximum pool size, which releases before Quincy store in a rule.
    pub sizes: [u8; 2],
}

/// A `choose` or `chooseleaf` step of a rule for erasure-coded pools.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChooseStep {
    /// Whether the step descends to one device in each bucket (`chooseleaf`).
    pub to_leaf: bool,
    /// The type of bucket to choose.
    pub bucket_type: String,
    /// The number of buckets. 0 means the pool's number of shards.
    pub count: i32,
}

impl CrushMap {
    /// Creates a rule (`osd crush rule create-...`). Returns its ID.
    ///
    /// # Errors
    /// [`EditError`] if the name is taken, or the root, the class or the bucket type does not exist.
    pub fn add_rule(&mut self, new: &NewRule<'_>) -> Result<i32, EditError> {
        let root = self.rule_root(new)?;
        self.insert_rule(new, self.build_steps(new, root))
    }

    /// Adds an `indep` rule whose steps replace the failure domain of `new`, as LRC profiles describe it. Returns
    /// its ID.
    ///
    /// # Errors
    /// [`EditError`] if the name is taken, or the root, the class or a bucket type does not exist.
    pub fn add_rule_with_steps(
        &mut self,
        new: &NewRule<'_>,
        chosen: &[ChooseStep],
    ) -> Result<i32, EditError> {
        let root = self.rule_root(&NewRule { failure_domain: "", ..new.clone() })?;
        let mut steps = Vec::from(INDEP_TRIES);
        steps.push(Step::new(Op::TAKE, root, 0));
        for ChooseStep { to_leaf, bucket_type, count } in chosen {
            let kind = self.type_named(bucket_type).ok_or_else(|| EditError::NoType(bucket_type.clone()))?;
            steps.push(Step::new(
                if *to_leaf { Op::CHOOSELEAF_INDEP } else { Op::CHOOSE_INDEP },
                *count,
                kind,
            ));
        }
        steps.push(Step::new(Op::EMIT, 0, 0));
        self.insert_rule(new, steps)
    }

    fn insert_rule(&mut self, new: &NewRule<'_>, steps: Vec<Step>) -> Result<i32, EditError> {
        if self.rule_named(new.name).is_some() {
            return Err(EditError::RuleExists(new.name.into()));
        }
        let id = self.rules.iter().position(Option::is_none).unwrap_or(self.rules.len());
        if id >= RULES_MAX {
            return Err(EditError::TooManyRules(id));
        }
        if id == self.rules.len() {
            self.rules.push(None);
        }
        let [min_size, max_size] = new.sizes;
        self.rules[id] = Some(Rule { rule_type: new.rule_type, min_size, max_size, steps });
        self.rule_names.insert(id as i32, new.name.into());
        Ok(id as i32)
    }

    /// Returns the item that the rule starts from: the root, or its shadow for the class.
    fn rule_root(&self, new: &NewRule<'_>) -> Result<i32, EditError> {
        let root = self.item_named(new.root).ok_or_else(|| EditError::NoRoot(new.root.into()))?;
        if !new.failure_domain.is_empty() && self.type_named(new.failure_domain).is_none() {
            return Err(EditError::NoType(new.failure_domain.into()));
        }
        if new.class.is_empty() {
            return Ok(root);
        }
        let class = self.class_named(new.class).ok_or_else(|| EditError::NoClass(new.class.into()))?;
        let shadow = self.shadows.get(&root).and_then(|shadows| shadows.get(&class));
        shadow
            .copied()
            .ok_or_else(|| EditError::ClassNotUnderRoot { root: new.root.into(), class: new.class.into() })
    }

    fn build_steps(&self, new: &NewRule<'_>, root: i32) -> Vec<Step> {
        let domain = self.type_named(new.failure_domain).unwrap_or_default();
        let take = Step::new(Op::TAKE, root, 0);
        let emit = Step::new(Op::EMIT, 0, 0);
        if matches!(new.rule_type, RuleType::MSR_FIRSTN | RuleType::MSR_INDEP) {
            let domains = Step::new(Op::CHOOSE_MSR, new.failure_domains, domain);
            let devices = Step::new(Op::CHOOSE_MSR, new.devices_per_failure_domain, 0);
            return vec![take, domains, devices, emit];
        }
        let op = match (new.is_indep, domain) {
            (false, 0) => Op::CHOOSE_FIRSTN,
            (false, _) => Op::CHOOSELEAF_FIRSTN,
            (true, 0) => Op::CHOOSE_INDEP,
            (true, _) => Op::CHOOSELEAF_INDEP,
        };
        let choose = Step::new(op, new.failure_domains.max(0), domain);
        let tries = INDEP_TRIES.into_iter().filter(|_| new.is_indep);
        tries.chain([take, choose, emit]).collect()
    }

    /// Removes a rule (`osd crush rule rm`). The caller must check that no pool uses it.
    ///
    /// # Errors
    /// [`EditError::NoRule`] if it does not exist.
    pub fn remove_rule(&mut self, name: &str) -> Result<(), EditError> {
        let id = self.rule_named(name).ok_or_else(|| EditError::NoRule(name.into()))?;
        if let Some(rule) = self.rules.get_mut(id as usize) {
            *rule = None;
        }
        self.rule_names.remove(&id);
        self.rebuild_shadows()
    }

    /// Renames a rule (`osd crush rule rename`).
    ///
    /// # Errors
    /// [`EditError::NoRule`] if it does not exist, [`EditError::RuleNameTaken`] if another rule has the new name.
    pub fn rename_rule(&mut self, from: &str, to: &str) -> Result<(), EditError> {
        let id = self.rule_named(from).ok_or_else(|| EditError::NoRule(from.into()))?;
        if self.rule_named(to).is_some() {
            return Err(EditError::RuleNameTaken(to.into()));
        }
        self.rule_names.insert(id, to.into());
        Ok(())
    }
}
