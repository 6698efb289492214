//! Counts pending operations and their input bytes, across all queues.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The total in bytes.
#[derive(Debug, Clone, Default)]
pub(super) struct PendingBytes(Arc<AtomicUsize>);

/// The share of one operation. Dropping it subtracts its bytes.
#[derive(Debug)]
pub(super) struct Reservation {
    total: Option<PendingBytes>,
    pub(super) bytes: usize,
}

impl PendingBytes {
    pub(super) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    pub(super) fn reserve(&self, bytes: usize) -> Reservation {
        self.0.fetch_add(bytes, Ordering::Relaxed);
        Reservation { total: Some(self.clone()), bytes }
    }

    /// Returns the number of reservations, each of which holds one reference.
    pub(super) fn operations(&self) -> usize {
        Arc::strong_count(&self.0) - 1
    }
}

impl Reservation {
    pub(super) fn uncounted(bytes: usize) -> Self {
        Self { total: None, bytes }
    }
}

impl Clone for Reservation {
    fn clone(&self) -> Self {
        self.total.as_ref().map_or_else(|| Self::uncounted(self.bytes), |total| total.reserve(self.bytes))
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some(total) = &self.total {
            total.0.fetch_sub(self.bytes, Ordering::Relaxed);
        }
    }
}
