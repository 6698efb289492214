//! Time as an input.

use std::time::Duration;

use mon_types::time::UTime;

/// The two clocks at the moment of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// Monotonic time since an arbitrary start. Timeouts, leases and deadlines use it.
    pub mono: Duration,
    /// Wall-clock time, for values that administrators and ceph-mon read: timestamps, tickets and the clock skew
    /// check.
    pub wall: UTime,
}
