//! Counts the input bytes of all pending operations, across all queues.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The total in bytes.
#[derive(Debug, Clone, Default)]
pub(super) struct PendingBytes(Arc<AtomicUsize>);

/// The share of one operation. Dropping it subtracts its bytes.
#[derive(Debug)]
pub(super) struct Reservation {
    total: PendingBytes,
    pub(super) bytes: usize,
}

impl PendingBytes {
    pub(super) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    pub(super) fn reserve(&self, bytes: usize) -> Reservation {
        self.0.fetch_add(bytes, Ordering::Relaxed);
        Reservation { total: self.clone(), bytes }
    }
}

impl Clone for Reservation {
    fn clone(&self) -> Self {
        self.total.reserve(self.bytes)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.total.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
