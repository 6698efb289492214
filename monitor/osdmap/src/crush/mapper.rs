//! The CRUSH algorithm: maps an input to items by a rule.
//!
//! A [`Mapper`] is built once per map and shared. A [`RuleMapper`] is built from it for one pool, and maps one
//! input at a time. Inputs are independent, so several threads can each map a range.

mod bucket;
mod firstn;
mod hash;
mod indep;
mod log;
mod msr;
mod straw2;

use std::collections::BTreeMap;

use bucket::Node;
pub(crate) use hash::hash2;
use straw2::{Draws, Straws};

use super::choose_args::{ChooseArg, ChooseArgs, DEFAULT_CHOOSE_ARGS};
use super::rule::{Op, Rule, RuleType};
use super::tunables::Tunables;
use super::{CrushMap, slot};

/// The result entry for a position where no device was found.
pub const NONE: i32 = 0x7fff_ffff;
/// A position that is not filled yet.
const UNDEFINED: i32 = 0x7fff_fffe;

/// A CRUSH map compiled for mapping.
#[derive(Debug, Clone)]
pub struct Mapper {
    nodes: Vec<Option<Node>>,
    rules: Vec<Option<Rule>>,
    max_devices: i32,
    tunables: Tunables,
    /// The straw2 tables of `choose_args`: by pool, then by slot, then by position in the result.
    straws: BTreeMap<i64, Vec<Vec<Straws>>>,
}

/// A mapper for one rule, with one pool's `choose_args`.
#[derive(Debug)]
pub struct RuleMapper<'a> {
    mapper: &'a Mapper,
    rule: &'a Rule,
    size: usize,
    device_weights: &'a [u32],
    straws: &'a [Vec<Straws>],
    draws: Draws,
    result: Vec<i32>,
}

/// The retry limits: the tunables, as overridden by the steps of a rule.
#[derive(Debug, Clone, Copy)]
struct Tries {
    total: u32,
    /// The tries for a leaf under a chosen bucket. With `None`, the kind of step decides.
    leaf: Option<u32>,
    local: u32,
    local_fallback: u32,
    vary_r: u32,
    stable: bool,
}

impl Mapper {
    /// Compiles a map.
    #[must_use]
    pub fn new(map: &CrushMap) -> Self {
        let straws = map.choose_args.iter().map(|(pool, args)| (*pool, build_straws(map, args))).collect();
        Self {
            nodes: map.buckets.iter().map(|bucket| bucket.as_ref().map(Node::new)).collect(),
            rules: map.rules.clone(),
            max_devices: map.max_devices,
            tunables: map.tunables.clone(),
            straws,
        }
    }

    /// Prepares mapping by a rule to `size` devices. `device_weights` has each device's override weight, by ID
    /// (0x10000: fully in, 0: out). Returns `None` if there is no such rule.
    #[must_use]
    pub fn rule<'a>(
        &'a self,
        rule: i32,
        size: usize,
        pool: i64,
        device_weights: &'a [u32],
    ) -> Option<RuleMapper<'a>> {
        let rule = self.rules.get(usize::try_from(rule).ok()?)?.as_ref()?;
        let straws = self.straws.get(&pool).or_else(|| self.straws.get(&DEFAULT_CHOOSE_ARGS));
        let straws = straws.map_or(&[][..], Vec::as_slice);
        let (draws, result) = (Draws::default(), Vec::new());
        Some(RuleMapper { mapper: self, rule, size, device_weights, straws, draws, result })
    }

    fn node(&self, id: i32) -> Option<&Node> {
        self.nodes.get(slot(id)?)?.as_ref()
    }

    /// Returns an item's type: 0 for devices, and `None` for buckets that do not exist.
    fn type_of(&self, item: i32) -> Option<i32> {
        if item >= 0 { Some(0) } else { Some(self.node(item)?.type_id) }
    }
}

/// Builds the straw2 tables for each bucket that has `choose_args`.
fn build_straws(map: &CrushMap, args: &ChooseArgs) -> Vec<Vec<Straws>> {
    let straws_in = |slot: usize| {
        let (Some(bucket), Some(arg)) = (map.buckets[slot].as_ref(), args.get(&(slot as u32))) else {
            return Vec::new();
        };
        let ChooseArg { weight_set, ids } = arg;
        let ids = if ids.is_empty() { &bucket.items } else { ids };
        let own = || bucket.weighted_items().map(|(_, weight)| weight).collect();
        let weights = if weight_set.is_empty() { vec![own()] } else { weight_set.clone() };
        weights.into_iter().map(|weights| Straws::new(ids.iter().copied(), weights)).collect()
    };
    (0..map.buckets.len()).map(straws_in).collect()
}

impl RuleMapper<'_> {
    /// Returns the devices for an input. Positional results have [`NONE`] where no device was found.
    pub fn map(&mut self, x: u32) -> &[i32] {
        self.result.clear();
        if matches!(self.rule.rule_type, RuleType::MSR_FIRSTN | RuleType::MSR_INDEP) {
            self.map_msr(x);
        } else {
            self.map_by_steps(x);
        }
        &self.result
    }

    fn map_by_steps(&mut self, x: u32) {
        let tunables = &self.mapper.tunables;
        let mut tries = Tries {
            // The tunable counts retries, not the first try.
            total: tunables.choose_total_tries.saturating_add(1),
            leaf: None,
            local: tunables.choose_local_tries,
            local_fallback: tunables.choose_local_fallback_tries,
            vary_r: tunables.chooseleaf_vary_r.into(),
            stable: tunables.chooseleaf_stable != 0,
        };
        let mut chosen = Vec::new();
        for step in &self.rule.steps {
            let positive = u32::try_from(step.arg1).ok().filter(|count| *count > 0);
            let natural = u32::try_from(step.arg1).ok();
            match step.op {
                Op::TAKE if self.can_take(step.arg1) => chosen = vec![step.arg1],
                Op::SET_CHOOSE_TRIES => tries.total = positive.unwrap_or(tries.total),
                Op::SET_CHOOSELEAF_TRIES => tries.leaf = positive.or(tries.leaf),
                Op::SET_CHOOSE_LOCAL_TRIES => tries.local = natural.unwrap_or(tries.local),
                Op::SET_CHOOSE_LOCAL_FALLBACK_TRIES => {
                    tries.local_fallback = natural.unwrap_or(tries.local_fallback);
                }
                Op::SET_CHOOSELEAF_VARY_R => tries.vary_r = natural.unwrap_or(tries.vary_r),
                Op::SET_CHOOSELEAF_STABLE => tries.stable = natural.map_or(tries.stable, |value| value != 0),
                Op::CHOOSE_FIRSTN => chosen = self.choose_firstn(x, &chosen, step, &tries, false),
                Op::CHOOSELEAF_FIRSTN => chosen = self.choose_firstn(x, &chosen, step, &tries, true),
                Op::CHOOSE_INDEP => chosen = self.choose_indep(x, &chosen, step, &tries, false),
                Op::CHOOSELEAF_INDEP => chosen = self.choose_indep(x, &chosen, step, &tries, true),
                Op::EMIT => {
                    let room = self.size - self.result.len();
                    self.result.extend(chosen.drain(..).take(room));
                    chosen.clear();
                }
                _ => {}
            }
        }
    }

    fn can_take(&self, item: i32) -> bool {
        if item >= 0 { item < self.mapper.max_devices } else { self.mapper.node(item).is_some() }
    }

    /// Returns the number of items that a step selects. Arguments of zero or less are relative to the result size.
    fn step_count(&self, argument: i32) -> usize {
        let wanted = if argument > 0 { i64::from(argument) } else { i64::from(argument) + self.size as i64 };
        usize::try_from(wanted).unwrap_or(0)
    }

    fn choose_in(&mut self, node: &Node, x: u32, r: u32, position: usize) -> Option<i32> {
        let positions = slot(node.id).and_then(|slot| self.straws.get(slot)).map_or(&[][..], Vec::as_slice);
        let straws = positions.get(position).or_else(|| positions.last());
        node.choose(x, r, straws, &mut self.draws)
    }

    /// Whether a device rejects an input: always, never, or in proportion to its override weight.
    fn is_out(&self, device: i32, x: u32) -> bool {
        match usize::try_from(device).ok().and_then(|device| self.device_weights.get(device)) {
            None | Some(0) => true,
            Some(0x1_0000..) => false,
            Some(weight) => hash2(x, device as u32) & 0xffff >= *weight,
        }
    }
}
