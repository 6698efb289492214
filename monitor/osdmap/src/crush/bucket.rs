//! CRUSH buckets, with all five algorithms.
//!
//! ```text
//! i32 id | u16 type | u8 alg | u8 hash | u32 weight | u32 n | i32 items[n] | content by alg:
//!   uniform: u32 item_weight    list:   n * {u32 weight, u32 sum}   tree: u8 nodes, u32 weights[nodes]
//!   straw2:  u32 weights[n]     straw:  n * {u32 weight, u32 straw}
//! ```

mod contents;
mod straws;

use mon_types::encode::{Decode, DecodeError, Encode, Reader};

/// A node of the hierarchy, with its items.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bucket {
    /// The bucket ID, which is negative.
    pub id: i32,
    /// The bucket type (host, rack ...): a key of the map's `types`.
    pub type_id: u16,
    /// The hash function. Only 0 (`rjenkins1`) exists.
    pub hash: u8,
    /// The sum of its items' weights.
    pub weight: u32,
    /// The IDs of the items.
    pub items: Vec<i32>,
    /// The items' weights, in the form that the bucket's algorithm needs.
    pub content: Content,
}

/// The algorithm of a bucket, with its data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// All items have the same weight.
    Uniform {
        /// The weight of each item.
        item_weight: u32,
    },
    /// Each item is drawn against all items before it.
    List {
        /// The weight of each item.
        weights: Vec<u32>,
        /// The cumulative weight up to each item.
        sums: Vec<u32>,
    },
    /// A binary tree, whose odd nodes are the items.
    Tree {
        /// The total weight under each node.
        nodes: Vec<u32>,
    },
    /// The longest straw wins. Straw lengths depend on all weights, so a change moves more data than necessary.
    Straw {
        /// The weight of each item.
        weights: Vec<u32>,
        /// The maximum straw length of each item.
        straws: Vec<u32>,
    },
    /// The longest straw wins, and each depends only on its own item's weight.
    Straw2 {
        /// The weight of each item.
        weights: Vec<u32>,
    },
}

/// The bucket algorithms, with their encoded values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Alg {
    /// [`Content::Uniform`].
    Uniform = 1,
    /// [`Content::List`].
    List = 2,
    /// [`Content::Tree`].
    Tree = 3,
    /// [`Content::Straw`].
    Straw = 4,
    /// [`Content::Straw2`].
    Straw2 = 5,
}

impl Alg {
    const ALL: [Self; 5] = [Self::Uniform, Self::List, Self::Tree, Self::Straw, Self::Straw2];

    /// Returns the algorithm with this encoded value.
    #[must_use]
    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|alg| *alg as u32 == number)
    }

    /// Returns the name that dumps show.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::List => "list",
            Self::Tree => "tree",
            Self::Straw => "straw",
            Self::Straw2 => "straw2",
        }
    }
}

impl Content {
    /// Creates the content of an empty bucket.
    #[must_use]
    pub fn empty(alg: Alg) -> Self {
        let none = Vec::new;
        match alg {
            Alg::Uniform => Self::Uniform { item_weight: 0 },
            Alg::List => Self::List { weights: none(), sums: none() },
            Alg::Tree => Self::Tree { nodes: none() },
            Alg::Straw => Self::Straw { weights: none(), straws: none() },
            Alg::Straw2 => Self::Straw2 { weights: none() },
        }
    }
}

impl Bucket {
    /// Creates an empty bucket.
    #[must_use]
    pub fn new(id: i32, type_id: u16, alg: Alg) -> Self {
        Self { id, type_id, hash: 0, weight: 0, items: Vec::new(), content: Content::empty(alg) }
    }

    /// Returns the bucket's algorithm.
    #[must_use]
    pub fn alg(&self) -> Alg {
        match self.content {
            Content::Uniform { .. } => Alg::Uniform,
            Content::List { .. } => Alg::List,
            Content::Tree { .. } => Alg::Tree,
            Content::Straw { .. } => Alg::Straw,
            Content::Straw2 { .. } => Alg::Straw2,
        }
    }

    /// Returns the weight of the item at `index`, or 0 past the end.
    #[must_use]
    pub fn item_weight(&self, index: usize) -> u32 {
        let weight = match &self.content {
            Content::Uniform { item_weight } => (index < self.items.len()).then_some(item_weight),
            Content::Tree { nodes } => nodes.get(2 * index + 1),
            Content::List { weights, .. } | Content::Straw { weights, .. } | Content::Straw2 { weights } => {
                weights.get(index)
            }
        };
        weight.copied().unwrap_or_default()
    }

    /// Returns the items with their weights.
    pub fn weighted_items(&self) -> impl Iterator<Item = (i32, u32)> {
        self.items.iter().enumerate().map(|(index, item)| (*item, self.item_weight(index)))
    }

    /// Returns the index of an item.
    #[must_use]
    pub fn index_of(&self, item: i32) -> Option<usize> {
        self.items.iter().position(|have| *have == item)
    }
}

impl Encode for Bucket {
    fn encode(&self, out: &mut Vec<u8>) {
        self.id.encode(out);
        self.type_id.encode(out);
        (self.alg() as u8).encode(out);
        self.hash.encode(out);
        self.weight.encode(out);
        self.items.encode(out);
        match &self.content {
            Content::Uniform { item_weight } => item_weight.encode(out),
            Content::List { weights, sums: seconds } | Content::Straw { weights, straws: seconds } => {
                for pair in weights.iter().zip(seconds) {
                    pair.0.encode(out);
                    pair.1.encode(out);
                }
            }
            Content::Tree { nodes } => {
                // Decoding and edits keep the node count within a byte.
                (nodes.len() as u8).encode(out);
                nodes.iter().for_each(|weight| weight.encode(out));
            }
            Content::Straw2 { weights } => weights.iter().for_each(|weight| weight.encode(out)),
        }
    }
}

impl Decode for Bucket {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let id = i32::decode(input)?;
        let type_id = u16::decode(input)?;
        let number = u8::decode(input)?;
        let hash = u8::decode(input)?;
        let weight = u32::decode(input)?;
        let items = Vec::<i32>::decode(input)?;
        let unknown = DecodeError::Invalid { what: "algorithm of a CRUSH bucket", value: number.into() };
        let alg = Alg::from_number(number.into()).ok_or(unknown)?;
        let content = match alg {
            Alg::Uniform => Content::Uniform { item_weight: u32::decode(input)? },
            Alg::List => {
                let (weights, sums) = decode_pairs(input, items.len())?;
                Content::List { weights, sums }
            }
            Alg::Tree => {
                let count = u8::decode(input)?;
                check_tree(count, items.len())?;
                Content::Tree { nodes: decode_u32s(input, count.into())? }
            }
            Alg::Straw => {
                let (weights, straws) = decode_pairs(input, items.len())?;
                Content::Straw { weights, straws }
            }
            Alg::Straw2 => Content::Straw2 { weights: decode_u32s(input, items.len())? },
        };
        Ok(Self { id, type_id, hash, weight, items, content })
    }
    const SIZE_MIN: usize = 16;
}

/// Checks that the items are the odd nodes of a complete tree. A descent in any other tree would not terminate.
fn check_tree(nodes: u8, items: usize) -> Result<(), DecodeError> {
    if items == 0 || (nodes.is_power_of_two() && 2 * items <= nodes.into()) {
        return Ok(());
    }
    Err(DecodeError::Invalid { what: "number of nodes of a CRUSH tree bucket", value: nodes.into() })
}

fn decode_u32s(input: &mut Reader<'_>, count: usize) -> Result<Vec<u32>, DecodeError> {
    let bytes = input.take(count * 4)?;
    Ok(bytes.as_chunks::<4>().0.iter().map(|four| u32::from_le_bytes(*four)).collect())
}

fn decode_pairs(input: &mut Reader<'_>, count: usize) -> Result<(Vec<u32>, Vec<u32>), DecodeError> {
    let flat = decode_u32s(input, count * 2)?;
    Ok(flat.as_chunks::<2>().0.iter().map(|[first, second]| (*first, *second)).unzip())
}
