//! Adding, removing and reweighting the items of one bucket, and updating its algorithm's derived data.

use super::straws::straw_lengths;
use super::{Bucket, Content};
use crate::crush::edit::EditError;

/// The item limit of a tree bucket, whose node count is encoded in a byte.
const TREE_ITEMS_MAX: usize = 64;

impl Bucket {
    /// Appends an item.
    pub(in crate::crush) fn push(&mut self, item: i32, weight: u32, straw_calc: u8) -> Result<(), EditError> {
        let sum = self.weight.checked_add(weight).ok_or(EditError::WeightTooLarge)?;
        match &self.content {
            Content::Uniform { item_weight } if *item_weight != weight => {
                return Err(EditError::Uniform(self.id));
            }
            Content::Tree { .. } if self.items.len() >= TREE_ITEMS_MAX => {
                return Err(EditError::Full(self.id));
            }
            _ => {}
        }
        self.change_weights(straw_calc, |weights| weights.push(weight));
        self.items.push(item);
        self.weight = sum;
        Ok(())
    }

    /// Removes the item at `index`.
    pub(in crate::crush) fn remove(&mut self, index: usize, straw_calc: u8) {
        self.weight = self.weight.saturating_sub(self.item_weight(index));
        if !matches!(self.content, Content::Tree { .. }) {
            self.change_weights(straw_calc, |weights| {
                weights.remove(index);
            });
            self.items.remove(index);
            return;
        }
        // The other items keep their nodes. Trailing slots without weight are dropped.
        self.items[index] = 0;
        let mut left = 0;
        self.change_weights(straw_calc, |weights| {
            weights[index] = 0;
            left = weights.iter().rposition(|weight| *weight != 0).map_or(0, |last| last + 1);
            weights.truncate(left);
        });
        self.items.truncate(left);
    }

    /// Sets the weight of the item at `index`, or of all items in a uniform bucket.
    pub(in crate::crush) fn set_item_weight(&mut self, index: usize, weight: u32, straw_calc: u8) {
        if let Content::Uniform { item_weight } = &mut self.content {
            *item_weight = weight;
            self.weight = weight.wrapping_mul(self.items.len() as u32);
            return;
        }
        let before = self.item_weight(index);
        self.weight = self.weight.wrapping_sub(before).wrapping_add(weight);
        self.change_weights(straw_calc, |weights| weights[index] = weight);
    }

    /// Changes the items' weights and recomputes the derived data.
    fn change_weights(&mut self, straw_calc: u8, change: impl FnOnce(&mut Vec<u32>)) {
        match &mut self.content {
            Content::Uniform { .. } => {}
            Content::List { weights, sums } => {
                change(weights);
                let add = |sum: &mut u32, weight: &u32| {
                    *sum = sum.wrapping_add(*weight);
                    Some(*sum)
                };
                *sums = weights.iter().scan(0, add).collect();
            }
            Content::Tree { nodes } => {
                let mut weights = nodes.iter().copied().skip(1).step_by(2).take(self.items.len()).collect();
                change(&mut weights);
                *nodes = tree_nodes(&weights);
            }
            Content::Straw { weights, straws } => {
                change(weights);
                *straws = straw_lengths(weights, straw_calc);
            }
            Content::Straw2 { weights } => change(weights),
        }
    }
}

/// Builds the node weights: item `i` is at `2 * i + 1`, and each inner node has the total under it.
fn tree_nodes(weights: &[u32]) -> Vec<u32> {
    let count = if weights.is_empty() { 1 } else { 2 * weights.len().next_power_of_two() };
    let mut nodes = vec![0_u32; count];
    for (index, weight) in weights.iter().enumerate() {
        let mut node = 2 * index + 1;
        while node < count {
            nodes[node] = nodes[node].wrapping_add(*weight);
            if node == count / 2 {
                break;
            }
            let height = 1 << node.trailing_zeros();
            node = if node & (2 * height) == 0 { node + height } else { node - height };
        }
    }
    nodes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crush::Alg;

    #[test]
    fn trees_grow_and_shrink_with_their_items() {
        let mut bucket = Bucket::new(-1, 1, Alg::Tree);
        for item in 0..5 {
            bucket.push(item, 10 + item as u32, 1).unwrap();
        }
        let nodes = vec![0, 10, 21, 11, 46, 12, 25, 13, 60, 14, 14, 0, 14, 0, 0, 0];
        assert_eq!(bucket.content, Content::Tree { nodes });
        assert_eq!(bucket.weight, 60);
        bucket.remove(3, 1);
        assert_eq!(bucket.items, [0, 1, 2, 0, 4]);
        bucket.remove(4, 1);
        assert_eq!(bucket.items, [0, 1, 2]);
        assert_eq!(bucket.content, Content::Tree { nodes: vec![0, 10, 21, 11, 33, 12, 12, 0] });
    }
}
