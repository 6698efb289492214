//! Choosing one item of a bucket, by the bucket's algorithm.

use super::hash::{hash3, hash4};
use super::straw2::{Draws, Straws};
use crate::crush::bucket::{Bucket, Content};

/// A bucket compiled for mapping.
#[derive(Debug, Clone)]
pub(super) struct Node {
    pub(super) id: i32,
    pub(super) type_id: i32,
    pub(super) items: Box<[i32]>,
    choice: Choice,
}

#[derive(Debug, Clone)]
enum Choice {
    Straw2(Straws),
    /// The legacy algorithms, which use the bucket's own data.
    Other(Content),
}

impl Node {
    pub(super) fn new(bucket: &Bucket) -> Self {
        let choice = match &bucket.content {
            Content::Straw2 { weights } => {
                Choice::Straw2(Straws::new(bucket.items.iter().copied(), weights.clone()))
            }
            other => Choice::Other(other.clone()),
        };
        let items = bucket.items.clone().into();
        Self { id: bucket.id, type_id: bucket.type_id.into(), items, choice }
    }

    pub(super) fn is_uniform(&self) -> bool {
        matches!(self.choice, Choice::Other(Content::Uniform { .. }))
    }

    /// Returns the item for `x` in try `r`, or `None` if the bucket is empty. `straws` come from `choose_args`.
    pub(super) fn choose(&self, x: u32, r: u32, straws: Option<&Straws>, draws: &mut Draws) -> Option<i32> {
        let index = match (&self.choice, self.items.len()) {
            (_, 0) => return None,
            (Choice::Straw2(_), 1) => 0,
            (Choice::Straw2(own), _) => straws.unwrap_or(own).choose(x, r, draws),
            (Choice::Other(content), _) => match content {
                Content::Uniform { .. } => return self.choose_by_permutation(x, r),
                Content::List { weights, sums } => self.choose_from_list(x, r, weights, sums),
                Content::Tree { nodes } => self.choose_from_tree(x, r, nodes),
                Content::Straw { straws, .. } => self.choose_by_straw(x, r, straws),
                Content::Straw2 { .. } => return None,
            },
        };
        self.items.get(index).copied()
    }

    /// Returns the item at position `r` of a permutation that depends on `x`, computing only as much as needed.
    pub(super) fn choose_by_permutation(&self, x: u32, r: u32) -> Option<i32> {
        let count = self.items.len();
        let place = r as usize % count.max(1);
        let mut order: Vec<usize> = (0..count).collect();
        for at in 0..=place {
            // The last item has nothing to swap with.
            if at + 1 < count {
                let other = at + hash3(x, self.id as u32, at as u32) as usize % (count - at);
                order.swap(at, other);
            }
        }
        order.get(place).map(|index| self.items[*index])
    }

    /// Starting from the last item, chooses each with its fraction of the cumulative weight.
    fn choose_from_list(&self, x: u32, r: u32, weights: &[u32], sums: &[u32]) -> usize {
        let drawn = |index: &usize| {
            let hash = hash4(x, self.items[*index] as u32, r, self.id as u32) & 0xffff;
            (u64::from(hash) * u64::from(sums[*index])) >> 16 < u64::from(weights[*index])
        };
        (0..self.items.len()).rev().find(drawn).unwrap_or(0)
    }

    /// Descends from the root to an odd node. A node's left child has the weight of its left subtree.
    fn choose_from_tree(&self, x: u32, r: u32, nodes: &[u32]) -> usize {
        let mut node = nodes.len() / 2;
        while node > 0 && node.is_multiple_of(2) {
            let hash = hash4(x, node as u32, r, self.id as u32);
            let drawn = (u64::from(hash) * u64::from(nodes[node])) >> 32;
            let half = 1 << (node.trailing_zeros() - 1);
            let left = node - half;
            node = if drawn < u64::from(nodes[left]) { left } else { node + half };
        }
        node / 2
    }

    fn choose_by_straw(&self, x: u32, r: u32, straws: &[u32]) -> usize {
        let draw =
            |(item, straw): (&i32, &u32)| u64::from(hash3(x, *item as u32, r) & 0xffff) * u64::from(*straw);
        let draws = self.items.iter().zip(straws).map(draw).enumerate();
        draws.reduce(|best, next| if next.1 > best.1 { next } else { best }).map_or(0, |(index, _)| index)
    }
}
