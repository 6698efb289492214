//! A global limit on the bytes buffered for clients: unread replies and incomplete messages. Each session has its
//! own limits too, but there may be thousands of sessions.

use std::sync::atomic::{AtomicUsize, Ordering};

/// The budget has at most this many fair shares: 16 KiB each by default. Smaller ones would not hold an ordinary
/// reply, and a few slow clients would get the others closed.
const SHARES_MAX: usize = 16_384;

/// The bytes buffered for all sessions, and their limit.
#[derive(Debug)]
pub(crate) struct Budget {
    used: AtomicUsize,
    bytes_max: usize,
    /// A session that buffers at most this many bytes is never closed, whatever the total is.
    fair_share: usize,
}

/// One session's share of the total, which is released on drop.
pub(crate) struct Share<'a> {
    budget: &'a Budget,
    bytes: usize,
}

/// The total exceeds the limit, and this session has more than its fair share.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("client buffers exceed mon_client_bytes_max; this client has {0} bytes")]
pub(crate) struct OverBudget(usize);

impl Budget {
    /// Creates a budget of `bytes_max`, which is enforced on sessions that exceed an equal share of it.
    pub(crate) fn new(bytes_max: usize, sessions_max: usize) -> Self {
        Self {
            used: AtomicUsize::new(0),
            bytes_max,
            fair_share: bytes_max / sessions_max.clamp(1, SHARES_MAX),
        }
    }

    /// Returns the number of bytes that all sessions buffer.
    pub(crate) fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    pub(crate) fn share(&self) -> Share<'_> {
        Share { budget: self, bytes: 0 }
    }
}

impl Share<'_> {
    /// Returns whether a session that does not read should be closed. Otherwise dead clients would fill the budget,
    /// and every live one that is sent a large reply would exceed it.
    pub(crate) fn is_needed_by_others(&self) -> bool {
        let Budget { used, bytes_max, fair_share } = self.budget;
        self.bytes > *fair_share && used.load(Ordering::Relaxed).saturating_sub(self.bytes) > bytes_max / 2
    }

    /// Sets the number of bytes that the session buffers.
    ///
    /// # Errors
    /// The session should be closed.
    pub(crate) fn set(&mut self, bytes: usize) -> Result<(), OverBudget> {
        let before = std::mem::replace(&mut self.bytes, bytes);
        let used = &self.budget.used;
        // The subtraction wraps if the session buffers less than before.
        let change = bytes.wrapping_sub(before);
        let sum = used.fetch_add(change, Ordering::Relaxed).wrapping_add(change);
        if sum > self.budget.bytes_max && bytes > self.budget.fair_share {
            return Err(OverBudget(bytes));
        }
        Ok(())
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_high_session_limit_does_not_shrink_the_fair_share() {
        assert_eq!(Budget::new(256 << 20, 128 << 10).fair_share, 16 << 10);
    }

    #[test]
    fn only_sessions_above_their_fair_share_are_closed() {
        let budget = Budget::new(1000, 10);
        let (mut slow, mut fast, mut slower) = (budget.share(), budget.share(), budget.share());
        assert_eq!(slow.set(600), Ok(()));
        assert_eq!(fast.set(100), Ok(()));
        assert_eq!(slower.set(500), Err(OverBudget(500)));
        assert_eq!(fast.set(99), Ok(()), "it is within its fair share");
        drop(slower);
        assert_eq!(slow.set(500), Ok(()));
        assert_eq!(slow.set(0), Ok(()));
        drop((slow, fast));
        assert_eq!(budget.used.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn a_large_share_is_needed_once_the_others_have_half_of_the_budget() {
        let budget = Budget::new(1000, 10);
        let shares = [600, 200, 100].map(|bytes| {
            let mut share = budget.share();
            share.set(bytes).unwrap();
            share
        });
        assert_eq!(shares.each_ref().map(Share::is_needed_by_others), [false, true, false]);
    }
}
