//! The `firstn` mode, for replicated pools: the order is not significant, and a missing item leaves no hole.

use super::bucket::Node;
use super::{RuleMapper, Tries};
use crate::crush::rule::Step;

/// The parameters of one search: its target and retry limits.
struct Search {
    x: u32,
    type_id: i32,
    /// One more than the last replica number that is tried.
    end: usize,
    tries: u32,
    /// The tries for a device under a chosen bucket, or `None` if the bucket itself is the target.
    leaf_tries: Option<u32>,
    /// An offset for every try, so that the choice under a bucket depends on how the bucket was found.
    parent_r: u32,
}

/// The items chosen so far.
struct Chosen {
    items: Vec<i32>,
    /// The device under each item.
    leaves: Vec<i32>,
}

/// The result of checking a candidate item.
enum Verdict {
    Accepted,
    Collides,
    Rejected,
}

impl<'a> RuleMapper<'a> {
    pub(super) fn choose_firstn(
        &mut self,
        x: u32,
        from: &[i32],
        step: &Step,
        tries: &Tries,
        to_leaf: bool,
    ) -> Vec<i32> {
        let mapper = self.mapper;
        let end = self.step_count(step.arg1);
        let once = mapper.tunables.chooseleaf_descend_once != 0;
        let leaf_tries = tries.leaf.unwrap_or(if once { 1 } else { tries.total });
        let search = Search {
            x,
            type_id: step.arg2,
            end,
            tries: tries.total,
            leaf_tries: to_leaf.then_some(leaf_tries),
            parent_r: 0,
        };
        let mut result = Vec::new();
        for node in from.iter().filter_map(|item| mapper.node(*item)) {
            let room = self.size - result.len();
            let mut chosen = Chosen { items: Vec::new(), leaves: Vec::new() };
            self.search_firstn(node, &search, tries, room, &mut chosen);
            result.extend(if to_leaf { chosen.leaves } else { chosen.items });
        }
        result
    }

    /// Fills `chosen` with up to `room` more items under `root`.
    fn search_firstn(
        &mut self,
        root: &'a Node,
        search: &Search,
        tries: &Tries,
        room: usize,
        chosen: &mut Chosen,
    ) {
        let first = if tries.stable { 0 } else { chosen.items.len() };
        let full = chosen.items.len() + room;
        for number in first..search.end {
            if chosen.items.len() >= full {
                break;
            }
            if let Some(item) = self.find_firstn(root, search, tries, number as u32, full, chosen) {
                chosen.items.push(item);
            }
        }
    }

    /// Finds one item: descends from `root` until a candidate is accepted or the tries are exhausted.
    fn find_firstn(
        &mut self,
        root: &'a Node,
        search: &Search,
        tries: &Tries,
        number: u32,
        full: usize,
        chosen: &mut Chosen,
    ) -> Option<i32> {
        let mapper = self.mapper;
        let position = chosen.items.len();
        let mut failures = 0;
        'descent: loop {
            let mut node = root;
            let mut failures_here = 0;
            loop {
                let r = number.wrapping_add(search.parent_r).wrapping_add(failures);
                let by_permutation = tries.local_fallback > 0
                    && failures_here as usize >= node.items.len() / 2
                    && failures_here > tries.local_fallback;
                let item = match by_permutation {
                    true => node.choose_by_permutation(search.x, r),
                    false => self.choose_in(node, search.x, r, position),
                };
                let verdict = match item {
                    None => Verdict::Rejected,
                    Some(item) if item >= mapper.max_devices => return None,
                    Some(item) if mapper.type_of(item) != Some(search.type_id) => {
                        node = mapper.node(item)?;
                        continue;
                    }
                    Some(item) => self.check_candidate(item, r, search, tries, full, chosen),
                };
                let collides = match (verdict, item) {
                    (Verdict::Accepted, item) => return item,
                    (Verdict::Collides, _) => true,
                    (Verdict::Rejected, _) => false,
                };
                failures += 1;
                failures_here += 1;
                let stays_here = collides && failures_here <= tries.local
                    || tries.local_fallback > 0
                        && failures_here as usize <= node.items.len() + tries.local_fallback as usize;
                if stays_here {
                    continue;
                }
                if failures < search.tries {
                    continue 'descent;
                }
                return None;
            }
        }
    }

    /// Checks a candidate of the target type, and finds a device under it if one is needed.
    fn check_candidate(
        &mut self,
        item: i32,
        r: u32,
        search: &Search,
        tries: &Tries,
        full: usize,
        chosen: &mut Chosen,
    ) -> Verdict {
        let position = chosen.items.len();
        if chosen.items.contains(&item) {
            return Verdict::Collides;
        }
        if let Some(leaf_tries) = search.leaf_tries {
            chosen.leaves.truncate(position);
            let leaf = match self.mapper.node(item) {
                None => Some(item),
                Some(node) => {
                    let below = Search {
                        x: search.x,
                        type_id: 0,
                        end: if tries.stable { 1 } else { position + 1 },
                        tries: leaf_tries,
                        leaf_tries: None,
                        parent_r: if tries.vary_r > 0 {
                            r.checked_shr(tries.vary_r - 1).unwrap_or(0)
                        } else {
                            0
                        },
                    };
                    let leaves = std::mem::take(&mut chosen.leaves);
                    let mut under = Chosen { items: leaves, leaves: Vec::new() };
                    self.search_firstn(node, &below, tries, full - position, &mut under);
                    chosen.leaves = under.items;
                    chosen.leaves.get(position).copied()
                }
            };
            let Some(leaf) = leaf else {
                return Verdict::Rejected;
            };
            chosen.leaves.truncate(position);
            chosen.leaves.push(leaf);
        }
        if item >= 0 && self.is_out(item, search.x) { Verdict::Rejected } else { Verdict::Accepted }
    }
}
