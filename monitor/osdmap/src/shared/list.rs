//! A copy-on-write list.

use std::sync::Arc;

/// The number of elements per chunk. The last chunk may have fewer.
const CHUNK: usize = 64;

/// A list whose clones share memory.
#[derive(Debug, Clone)]
pub struct SharedList<T> {
    chunks: Arc<Vec<Arc<Vec<T>>>>,
    len: usize,
}

impl<T: PartialEq> PartialEq for SharedList<T> {
    fn eq(&self, other: &Self) -> bool {
        let mut chunks = self.chunks.iter().zip(other.chunks.iter());
        self.len == other.len && chunks.all(|(one, other)| Arc::ptr_eq(one, other) || one == other)
    }
}

impl<T> Default for SharedList<T> {
    fn default() -> Self {
        Self { chunks: Arc::default(), len: 0 }
    }
}

impl<T: Clone> SharedList<T> {
    /// Returns the number of elements.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the list is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the element at `index`.
    #[must_use]
    pub fn get(&self, index: usize) -> Option<&T> {
        self.chunks.get(index / CHUNK)?.get(index % CHUNK)
    }

    /// Returns the element at `index` for modification. Clones are not affected.
    pub fn get_mut(&mut self, index: usize) -> Option<&mut T> {
        if index >= self.len {
            return None;
        }
        let chunk = Arc::make_mut(&mut self.chunks).get_mut(index / CHUNK)?;
        Arc::make_mut(chunk).get_mut(index % CHUNK)
    }

    /// Returns all elements in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> + Clone {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    /// Resizes the list to `len`, truncating it or appending copies of `value`. The appended chunks share memory
    /// too, so a bogus length costs almost nothing.
    pub fn resize(&mut self, len: usize, value: &T) {
        let chunks = Arc::make_mut(&mut self.chunks);
        chunks.truncate(len.div_ceil(CHUNK));
        let wanted = |index: usize| (len - index * CHUNK).min(CHUNK);
        if let Some(last) = chunks.len().checked_sub(1)
            && chunks[last].len() != wanted(last)
        {
            Arc::make_mut(&mut chunks[last]).resize(wanted(last), value.clone());
        }
        let full = Arc::new(vec![value.clone(); if chunks.len() < len / CHUNK { CHUNK } else { 0 }]);
        while chunks.len() < len / CHUNK {
            chunks.push(full.clone());
        }
        if chunks.len() < len.div_ceil(CHUNK) {
            chunks.push(Arc::new(vec![value.clone(); len % CHUNK]));
        }
        self.len = len;
    }

    /// Returns the number of chunks shared with `other`, and this list's total number of chunks.
    #[must_use]
    pub fn shared_with(&self, other: &Self) -> (usize, usize) {
        let same = self.chunks.iter().zip(other.chunks.iter()).filter(|(a, b)| Arc::ptr_eq(a, b)).count();
        (same, self.chunks.len())
    }
}

impl<T: Clone> FromIterator<T> for SharedList<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut items = items.into_iter();
        let mut chunks = Vec::new();
        let mut len = 0;
        loop {
            let chunk: Vec<T> = items.by_ref().take(CHUNK).collect();
            len += chunk.len();
            let is_last = chunk.len() < CHUNK;
            if !chunk.is_empty() {
                chunks.push(Arc::new(chunk));
            }
            if is_last {
                return Self { chunks: Arc::new(chunks), len };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn behaves_as_a_vec(lengths in prop::collection::vec(0usize..300, 1..8), writes in prop::collection::vec((0usize..300, any::<u8>()), 0..40)) {
            let (mut list, mut model) = (SharedList::default(), Vec::new());
            for (round, len) in lengths.into_iter().enumerate() {
                list.resize(len, &(round as u8));
                model.resize(len, round as u8);
                let before = list.clone();
                let kept = model.clone();
                for (index, value) in &writes {
                    match (list.get_mut(*index), model.get_mut(*index)) {
                        (Some(a), Some(b)) => (*a, *b) = (*value, *value),
                        (a, b) => prop_assert_eq!(a, b),
                    }
                }
                prop_assert!(list.iter().eq(&model) && list.len() == model.len());
                prop_assert!(before.iter().eq(&kept), "a copy has changed");
                prop_assert_eq!(&model.iter().copied().collect::<SharedList<_>>(), &list);
            }
        }
    }

    #[test]
    fn a_change_copies_one_chunk() {
        let before: SharedList<usize> = (0..10_000).collect();
        let mut after = before.clone();
        assert_eq!(after.get_mut(5_000).map(|value| std::mem::replace(value, 1)), Some(5_000));
        assert_eq!(after.shared_with(&before), (156, 157));
        assert_eq!((before.get(5_000), after.get(5_000)), (Some(&5_000), Some(&1)));
    }
}
