//! MSR (multi-step retry) rules, which choose several devices in each failure domain. Other rules never revise the
//! choice of a bucket. These descend from the root again for every unfilled position, so that a host whose devices
//! are all out is replaced.
//!
//! The positions of the result are divided into strides, one for each bucket of the first step, those into strides
//! for the second step, and so on. An item used by one stride may not be used by another stride of the same step.

use std::ops::Range;

use super::bucket::Node;
use super::{NONE, RuleMapper, UNDEFINED};
use crate::crush::rule::{Op, RuleType, Step};

/// The state of one `take, choosemsr..., emit` block during mapping.
struct Block<'r> {
    x: u32,
    steps: &'r [Step],
    collision_tries: u32,
    /// The number of descents from the root so far.
    descent: u32,
    /// For each step, the used items by position. A stride's positions hold its buckets in the order found.
    used: Vec<Vec<i32>>,
}

impl<'a> RuleMapper<'a> {
    pub(super) fn map_msr(&mut self, x: u32) {
        let rule = self.rule;
        let (mut descents, mut collision_tries) =
            (self.mapper.tunables.msr_descents, self.mapper.tunables.msr_collision_tries);
        let mut steps = rule.steps.as_slice();
        while let Some((step, rest)) = steps.split_first() {
            match step.op {
                Op::SET_MSR_DESCENTS => descents = step.arg1 as u32,
                Op::SET_MSR_COLLISION_TRIES => collision_tries = step.arg1 as u32,
                _ => break,
            }
            steps = rest;
        }
        let firstn = rule.rule_type == RuleType::MSR_FIRSTN;
        if !firstn {
            self.result.resize(self.size, NONE);
        }
        let (mut start, mut found) = (0_usize, 0);
        while !steps.is_empty() {
            let Some((root, chooses, rest)) = split_block(steps) else {
                // A malformed rule yields an empty result.
                self.result.clear();
                return;
            };
            steps = rest;
            let total =
                chooses.iter().try_fold(1_usize, |total, step| total.checked_mul(self.strides(step)?));
            let end = total.map_or(start, |total| start.saturating_add(total).min(self.size));
            match (self.mapper.node(root), total) {
                (Some(node), Some(total)) if !chooses.is_empty() => {
                    let used = vec![vec![UNDEFINED; self.size]; chooses.len()];
                    let mut block = Block { x, steps: chooses, collision_tries, descent: 0, used };
                    let wanted = found + (end - start);
                    while block.descent < descents && found < wanted {
                        found += self.choose_msr(&mut block, 0, node, total, start..end);
                        block.descent += 1;
                    }
                }
                (None, _) if root >= 0 && chooses.is_empty() && start < end => {
                    self.emit_msr(start, root);
                    found += 1;
                }
                _ => {
                    self.result.clear();
                    return;
                }
            }
            start = end;
        }
    }

    /// Returns the number of strides of a step, or `None` for a negative count.
    fn strides(&self, step: &Step) -> Option<usize> {
        usize::try_from(step.arg1).ok().map(|count| if count == 0 { self.size } else { count })
    }

    fn emit_msr(&mut self, position: usize, device: i32) {
        if self.rule.rule_type == RuleType::MSR_FIRSTN {
            self.result.push(device);
        } else {
            self.result[position] = device;
        }
    }

    /// Runs one descent for the unfilled positions of a range, all under `node`. Returns the number filled.
    fn choose_msr(
        &mut self,
        block: &mut Block<'_>,
        at: usize,
        node: &'a Node,
        total: usize,
        range: Range<usize>,
    ) -> usize {
        let step = block.steps[at];
        let last = at + 1 == block.steps.len();
        let length = total / self.strides(&step).unwrap_or(1).max(1);
        if length == 0 {
            return 0;
        }
        // A bucket that yielded no device stays reserved until the end of this descent, so that a device going out
        // changes as little as possible.
        let mut unproductive = Vec::new();
        let mut filled = 0;
        for (index, start) in range.clone().step_by(length).enumerate() {
            let stride = start..(start + length).min(range.end);
            let leaves = &block.used[block.steps.len() - 1][stride.clone()];
            if !leaves.contains(&UNDEFINED) {
                continue;
            }
            let Some(item) = self.find_msr(block, at, node, &range, &stride, index) else {
                continue;
            };
            if step.arg2 == 0 {
                if length == 1 && last && !self.is_out(item, block.x) {
                    block.used[at][start] = item;
                    self.emit_msr(start, item);
                    filled += 1;
                }
                continue;
            }
            let Some(below) = self.mapper.node(item).filter(|_| !last) else {
                continue;
            };
            let filled_below = self.choose_msr(block, at + 1, below, length, stride.clone());
            filled += filled_below;
            let used = &mut block.used[at][stride];
            if !used.contains(&item)
                && let Some(free) = used.iter().position(|have| *have == UNDEFINED)
            {
                used[free] = item;
                if filled_below == 0 {
                    unproductive.push(start + free);
                }
            }
        }
        for position in unproductive {
            block.used[at][position] = UNDEFINED;
        }
        filled
    }

    /// Finds an item of the step's type under `node` that no other stride of the range has used.
    fn find_msr(
        &mut self,
        block: &Block<'_>,
        at: usize,
        node: &'a Node,
        range: &Range<usize>,
        stride: &Range<usize>,
        index: usize,
    ) -> Option<i32> {
        let number = block.descent.wrapping_mul(self.size as u32).wrapping_add(index as u32);
        for collision in 0..block.collision_tries {
            let r = (number << 16).wrapping_add(collision);
            let item = self.descend_msr(node, block.x, r, index, block.steps[at].arg2)?;
            let used = &block.used[at];
            // The first position that has the item decides.
            match range.clone().find(|position| used[*position] == item) {
                Some(position) if !stride.contains(&position) => {}
                _ => return Some(item),
            }
        }
        None
    }

    /// Descends until it reaches an item of the type, or a device.
    fn descend_msr(&mut self, root: &'a Node, x: u32, r: u32, position: usize, type_id: i32) -> Option<i32> {
        let mapper = self.mapper;
        let mut node = root;
        loop {
            let item = self.choose_in(node, x, r, position)?;
            if item >= 0 {
                return Some(item);
            }
            node = mapper.node(item)?;
            if node.type_id == type_id {
                return Some(item);
            }
        }
    }
}

/// Splits off a `take, choosemsr..., emit` block. Returns its root, its choose steps and the remaining steps, or
/// `None` for any other sequence.
fn split_block(steps: &[Step]) -> Option<(i32, &[Step], &[Step])> {
    let (take, rest) = steps.split_first().filter(|(step, _)| step.op == Op::TAKE)?;
    let count = rest.iter().position(|step| step.op != Op::CHOOSE_MSR)?;
    let (chooses, rest) = rest.split_at(count);
    let (_, rest) = rest.split_first().filter(|(step, _)| step.op == Op::EMIT)?;
    Some((take.arg1, chooses, rest))
}
