//! Counts the input bytes of all pending operations, across all queues.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The total in bytes.
#[derive(Debug, Clone, Default)]
pub(super) struct Held(Arc<AtomicUsize>);

/// The share of one operation. Dropping it subtracts its bytes.
#[derive(Debug)]
pub(super) struct Hold {
    held: Held,
    bytes: usize,
}

impl Held {
    pub(super) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    pub(super) fn hold(&self, bytes: usize) -> Hold {
        self.0.fetch_add(bytes, Ordering::Relaxed);
        Hold { held: self.clone(), bytes }
    }
}

impl Clone for Hold {
    fn clone(&self) -> Self {
        self.held.hold(self.bytes)
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.held.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
