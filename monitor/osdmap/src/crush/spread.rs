//! The failure domain constraints of a rule, which upmap entries must also satisfy.

use std::collections::{BTreeMap, BTreeSet};

use super::{CrushMap, NONE, Op};

/// The constraints that a rule puts on the devices of one PG.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RuleConstraints {
    limits: Vec<Limit>,
    /// For each `take` step in order: how many of a PG's devices it chooses, and from which.
    takes: Vec<(usize, BTreeSet<i32>)>,
}

/// The constraint of one step.
#[derive(Debug, Clone, Default, PartialEq)]
struct Limit {
    /// Each device's ancestor bucket of the step's type.
    bucket_of: BTreeMap<i32, i32>,
    /// The maximum number of distinct buckets.
    buckets_max: usize,
    /// Whether each bucket may have at most one device.
    is_one_each: bool,
}

impl CrushMap {
    /// Returns a rule's constraints for `size` devices, or `None` if there is no such rule.
    #[must_use]
    pub fn rule_constraints(&self, rule: i32, size: usize) -> Option<RuleConstraints> {
        let rule = self.rule(rule)?;
        let mut spread = RuleConstraints::default();
        let roots: BTreeSet<i32> = rule.take_roots().collect();
        for step in &rule.steps {
            if step.op == Op::TAKE {
                spread.takes.push((1, self.devices_under(step.arg1)));
            }
            let is_one_each = [Op::CHOOSELEAF_FIRSTN, Op::CHOOSELEAF_INDEP].contains(&step.op);
            let is_choice = is_one_each || [Op::CHOOSE_FIRSTN, Op::CHOOSE_INDEP].contains(&step.op);
            // Counts of zero or less are relative to the size.
            let count = i64::from(step.arg1) + if step.arg1 <= 0 { size as i64 } else { 0 };
            let count = usize::try_from(count).unwrap_or_default();
            if let Some((chosen, _)) = spread.takes.last_mut().filter(|_| is_choice) {
                *chosen = chosen.saturating_mul(count);
            }
            if !is_choice || step.arg2 <= 0 {
                continue;
            }
            let mut around = BTreeMap::new();
            roots.iter().for_each(|root| self.collect_ancestors(*root, step.arg2, &mut around));

            let buckets_max = if is_one_each { usize::MAX } else { count };
            spread.limits.push(Limit { bucket_of: around, buckets_max, is_one_each });
        }
        Some(spread)
    }

    /// Records, for each device under an item, its first ancestor bucket of a type.
    fn collect_ancestors(&self, item: i32, kind: i32, around: &mut BTreeMap<i32, i32>) {
        let Some(bucket) = self.bucket(item).filter(|bucket| i32::from(bucket.type_id) >= kind) else {
            return;
        };
        if i32::from(bucket.type_id) == kind {
            for device in self.devices_under(item) {
                around.entry(device).or_insert(item);
            }
        } else {
            bucket.items.iter().for_each(|item| self.collect_ancestors(*item, kind, around));
        }
    }
}

impl RuleConstraints {
    /// Whether these devices, ignoring holes, satisfy the failure domains and are under the rule's roots.
    #[must_use]
    pub fn allows(&self, devices: &[i32]) -> bool {
        // CRUSH may choose a device twice if it is in two buckets. It counts once (`CrushWrapper::verify_upmap`).
        let present: BTreeSet<i32> = devices.iter().copied().filter(|id| *id != NONE).collect();
        let sources = self.takes.iter().flat_map(|(count, source)| std::iter::repeat_n(source, *count));
        devices.iter().zip(sources).all(|(id, source)| *id == NONE || source.contains(id))
            && self.limits.iter().all(|limit| {
                let buckets: Vec<i32> =
                    present.iter().filter_map(|id| limit.bucket_of.get(id).copied()).collect();
                let different: BTreeSet<i32> = buckets.iter().copied().collect();
                different.len() <= limit.buckets_max
                    && (!limit.is_one_each || different.len() == buckets.len())
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crush::{Location, Rule, RuleType, Step};

    #[test]
    fn devices_must_satisfy_the_failure_domains_of_the_rule() {
        let mut map = CrushMap::of_new_cluster(1, [1, 100]).unwrap();
        for osd in 0..8 {
            let place = [format!("host=h{}", osd / 2), format!("rack=r{}", osd / 4), "root=default".into()];
            map.set_item(osd, 0x1_0000, &format!("osd.{osd}"), &Location::parse(&place).unwrap()).unwrap();
        }
        let by_host = map.rule_constraints(0, 3).unwrap();
        assert!(by_host.allows(&[0, 2, 4]) && by_host.allows(&[0, NONE, 7]));
        assert!(!by_host.allows(&[0, 1, 4]), "two on one host");
        assert!(by_host.allows(&[0, 0, 4]), "one device twice");
        assert!(!by_host.allows(&[0, 2, 9]), "not under the root");
        let rack = map.type_named("rack").unwrap();
        let root = map.item_named("default").unwrap();
        let steps = vec![
            Step::new(Op::TAKE, root, 0),
            Step::new(Op::CHOOSE_FIRSTN, 1, rack),
            Step::new(Op::CHOOSELEAF_FIRSTN, 0, 1),
            Step::new(Op::EMIT, 0, 0),
        ];
        map.rules.push(Some(Rule { rule_type: RuleType::REPLICATED, min_size: 1, max_size: 10, steps }));
        let in_one_rack = map.rule_constraints(1, 2).unwrap();
        assert!(in_one_rack.allows(&[0, 2]) && !in_one_rack.allows(&[0, 4]));

        let steps = [("r0", 1), ("r1", -1)].into_iter().flat_map(|(rack, count)| {
            let take = Step::new(Op::TAKE, map.item_named(rack).unwrap(), 0);
            [take, Step::new(Op::CHOOSELEAF_FIRSTN, count, 1), Step::new(Op::EMIT, 0, 0)]
        });
        let steps = steps.collect();
        map.rules.push(Some(Rule { rule_type: RuleType::REPLICATED, min_size: 1, max_size: 10, steps }));
        let first_in_r0 = map.rule_constraints(2, 3).unwrap();
        assert!(
            first_in_r0.allows(&[0, 4, 6])
                && !first_in_r0.allows(&[0, 2, 6])
                && !first_in_r0.allows(&[4, 0, 6])
        );
    }
}
