//! The hierarchy in the order in which `osd tree`, `osd df tree` and `osd crush tree` show it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::weight_to_json;
use crate::crush::{CrushMap, DEFAULT_CHOOSE_ARGS, slot};

/// One occurrence of an item in the hierarchy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TreeNode {
    /// The item ID.
    pub id: i32,
    /// The parent bucket, or `None` for a root.
    pub parent: Option<i32>,
    /// The number of ancestor buckets.
    pub depth: usize,
    /// The item's weight in its parent, in 16.16 fixed point.
    pub weight: u32,
    /// The child items. Ceph lists them in the reverse order of the nodes that follow.
    pub children: Vec<i32>,
}

impl CrushMap {
    /// Returns the nodes under all roots, or under one item. An item with several parents appears several times.
    #[must_use]
    pub fn tree(&self, from: Option<i32>, shadows: bool) -> Vec<TreeNode> {
        let mut roots = from.map_or_else(|| self.roots(false), |id| vec![id]);
        if from.is_none() && shadows {
            roots.extend(self.roots(true));
            roots.sort_unstable();
        }
        let mut nodes = Vec::new();
        for id in roots {
            let weight = self.bucket(id).map_or(0, |bucket| bucket.weight);
            self.walk(TreeNode { id, parent: None, depth: 0, weight, children: Vec::new() }, &mut nodes);
        }
        nodes
    }

    fn walk(&self, mut node: TreeNode, nodes: &mut Vec<TreeNode>) {
        // Sort devices by class and ID, then buckets by name. Duplicate links to an item count once.
        let mut sorted = BTreeMap::new();
        let items = self.bucket(node.id).into_iter().flat_map(|bucket| bucket.weighted_items());
        for (id, weight) in items.collect::<Vec<_>>().into_iter().rev() {
            let key = match self.names.get(&id) {
                Some(name) if id < 0 => format!("_{name}"),
                _ => format!("{}_osd.{id:08}", self.class_of(id).unwrap_or_default()),
            };
            sorted.insert(key, (id, weight));
        }
        node.children = sorted.values().rev().map(|(id, _)| *id).collect();
        let (parent, depth) = (Some(node.id), node.depth + 1);
        nodes.push(node);
        for (id, weight) in sorted.into_values() {
            self.walk(TreeNode { id, parent, depth, weight, children: Vec::new() }, nodes);
        }
    }

    /// Returns the named devices that are not among these nodes.
    #[must_use]
    pub fn strays(&self, nodes: &[TreeNode]) -> Vec<i32> {
        let shown: BTreeSet<i32> = nodes.iter().map(|node| node.id).collect();
        self.names.range(0..).map(|(id, _)| *id).filter(|id| !shown.contains(id)).collect()
    }

    /// Returns a node's JSON for `osd tree` and `osd crush tree`. `pool_name` resolves the pools that have
    /// weight-sets.
    #[must_use]
    pub fn dump_tree_node(&self, node: &TreeNode, pool_name: impl Fn(i64) -> String) -> Map<String, Value> {
        let mut out = Map::new();
        let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
        put("id", node.id.into());
        if let Some(class) = self.class_of(node.id) {
            put("device_class", class.into());
        }
        let type_id = self.bucket(node.id).map_or(0, |bucket| bucket.type_id.into());
        let name = match self.names.get(&node.id) {
            Some(name) if node.id < 0 => name.clone(),
            _ => format!("osd.{}", node.id),
        };
        put("name", name.into());
        put("type", self.types.get(&type_id).cloned().into());
        put("type_id", type_id.into());
        if node.id >= 0 {
            put("crush_weight", weight_to_json(node.weight));
            put("depth", node.depth.into());
        }
        if let Some(parent) = node.parent {
            put("pool_weights", self.pool_weights(parent, node.id, pool_name));
        }
        if node.id < 0 {
            put("children", node.children.clone().into());
        }
        out
    }

    /// Returns an item's weights in the weight-sets, by pool.
    fn pool_weights(&self, parent: i32, item: i32, pool_name: impl Fn(i64) -> String) -> Value {
        let index = self.bucket(parent).and_then(|bucket| bucket.index_of(item));
        let (Some(slot), Some(index)) = (slot(parent), index) else {
            return Map::new().into();
        };
        let weights = self.choose_args.iter().filter_map(|(pool, args)| {
            let arg = args.get(&(slot as u32)).filter(|arg| !arg.weight_set.is_empty())?;
            let weights = arg.weight_set.iter().filter_map(|weights| weights.get(index));
            let name = if *pool == DEFAULT_CHOOSE_ARGS { "(compat)".into() } else { pool_name(*pool) };
            Some((name, weights.map(|weight| weight_to_json(*weight)).collect::<Value>()))
        });
        weights.collect::<Map<_, _>>().into()
    }
}
