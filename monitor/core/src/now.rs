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

impl Now {
    /// Returns the clocks with the wall-clock time `offset_ms` after the monotonic one.
    #[must_use]
    pub fn with_wall_offset(self, offset_ms: i64) -> Self {
        let wall_ms = (self.mono.as_millis() as u64).saturating_add_signed(offset_ms);
        Self { wall: UTime::from_duration(Duration::from_millis(wall_ms)), ..self }
    }
}
