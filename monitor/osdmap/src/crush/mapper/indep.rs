//! The `indep` mode, for the shards of erasure-coded pools: every item has a fixed position, and a missing one
//! leaves a hole.

use std::ops::Range;

use super::bucket::Node;
use super::{NONE, RuleMapper, Tries, UNDEFINED};
use crate::crush::rule::Step;

/// The parameters of one search: its target and retry limits.
struct Search {
    x: u32,
    type_id: i32,
    /// The number of items that the step selects, which is also the stride between tries.
    wanted: usize,
    tries: u32,
    /// The tries for a device under a chosen bucket, or `None` if the bucket itself is the target.
    leaf_tries: Option<u32>,
    /// An offset for every try, so that the choice under a bucket depends on how the bucket was found.
    parent_r: u32,
}

/// The output by position: the chosen items, and the device under each.
struct Output<'a> {
    items: &'a mut [i32],
    leaves: &'a mut [i32],
}

impl Output<'_> {
    fn fill(&mut self, position: usize, item: i32) {
        self.items[position] = item;
        if let Some(leaf) = self.leaves.get_mut(position) {
            *leaf = item;
        }
    }
}

impl<'a> RuleMapper<'a> {
    pub(super) fn choose_indep(
        &mut self,
        x: u32,
        from: &[i32],
        step: &Step,
        tries: &Tries,
        to_leaf: bool,
    ) -> Vec<i32> {
        let mapper = self.mapper;
        let wanted = self.step_count(step.arg1);
        let leaf_tries = to_leaf.then_some(tries.leaf.unwrap_or(1));
        let search = Search { x, type_id: step.arg2, wanted, tries: tries.total, leaf_tries, parent_r: 0 };
        let mut result = Vec::new();
        if wanted == 0 {
            return result;
        }
        for node in from.iter().filter_map(|item| mapper.node(*item)) {
            let count = wanted.min(self.size - result.len());
            let mut items = vec![UNDEFINED; count];
            let mut leaves = if to_leaf { items.clone() } else { Vec::new() };
            let mut output = Output { items: &mut items, leaves: &mut leaves };
            self.search_indep(node, &search, 0..count, &mut output);
            result.extend(if to_leaf { leaves } else { items });
        }
        result
    }

    /// Fills the positions in the range, with [`NONE`] where all tries fail.
    fn search_indep(
        &mut self,
        root: &'a Node,
        search: &Search,
        range: Range<usize>,
        output: &mut Output<'_>,
    ) {
        let mut left = range.len();
        for attempt in 0..search.tries {
            if left == 0 {
                break;
            }
            for position in range.clone() {
                if output.items[position] == UNDEFINED
                    && self.try_position(root, search, &range, position, attempt, output)
                {
                    left -= 1;
                }
            }
        }
        for column in [&mut *output.items, &mut *output.leaves] {
            let undefined = column.iter_mut().skip(range.start).take(range.len());
            undefined.filter(|item| **item == UNDEFINED).for_each(|item| *item = NONE);
        }
    }

    /// Descends from the root once for one position. Returns whether the position is now decided, possibly as a
    /// hole.
    fn try_position(
        &mut self,
        root: &'a Node,
        search: &Search,
        range: &Range<usize>,
        position: usize,
        attempt: u32,
        output: &mut Output<'_>,
    ) -> bool {
        let mapper = self.mapper;
        let mut node = root;
        loop {
            // In a uniform bucket, tries that are a multiple of its size apart would hit the same item again.
            let even = node.is_uniform() && node.items.len().is_multiple_of(search.wanted);
            let stride = search.wanted as u32 + u32::from(even);
            let r =
                (position as u32).wrapping_add(search.parent_r).wrapping_add(stride.wrapping_mul(attempt));
            let Some(item) = self.choose_in(node, search.x, r, range.start) else {
                return false;
            };
            if item >= mapper.max_devices {
                output.fill(position, NONE);
                return true;
            }
            if mapper.type_of(item) != Some(search.type_id) {
                let Some(below) = mapper.node(item) else {
                    output.fill(position, NONE);
                    return true;
                };
                node = below;
                continue;
            }
            let fits = !output.items[range.clone()].contains(&item)
                && self.find_leaf(item, r, search, position, output)
                && !(item >= 0 && self.is_out(item, search.x));
            if fits {
                output.items[position] = item;
            }
            return fits;
        }
    }

    /// Finds the device under a chosen bucket, if one is wanted.
    fn find_leaf(
        &mut self,
        item: i32,
        r: u32,
        search: &Search,
        position: usize,
        output: &mut Output<'_>,
    ) -> bool {
        let Some(tries) = search.leaf_tries else {
            return true;
        };
        let Some(node) = self.mapper.node(item) else {
            output.leaves[position] = item;
            return true;
        };
        let below = Search { type_id: 0, tries, leaf_tries: None, parent_r: r, ..*search };
        output.leaves[position] = UNDEFINED;
        let mut leaf = Output { items: output.leaves, leaves: &mut [] };
        self.search_indep(node, &below, position..position + 1, &mut leaf);
        output.leaves[position] != NONE
    }
}
