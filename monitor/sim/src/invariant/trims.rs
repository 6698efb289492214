//! At least the configured number of committed values is kept, so that members that lack fewer need no full sync.
//! Not many more are kept, to bound disk usage.

use mon_core::config::Config;

use super::{CheckResult, Disk, Invariant, Subject};

/// See the module documentation.
#[derive(Debug)]
pub struct Trims {
    kept_min: u64,
    kept_max: u64,
}

impl Trims {
    /// Creates the invariant: at least `paxos_min` values are kept, and trimming is due at `paxos_trim_min` more.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        let kept_min = config.paxos_min;
        // Allow for the trimming value itself, and for one re-proposed value before it.
        Self { kept_min, kept_max: kept_min + config.paxos_trim_min + 2 }
    }
}

impl Invariant for Trims {
    fn name(&self) -> &'static str {
        "trims"
    }

    fn wrote(&mut self, at: &Subject<'_>, before: &Disk) -> CheckResult {
        let (before, now) = (before.seen, at.disk().seen);
        if !now.in_sync && now.last.0 - now.first.0.min(now.last.0) > self.kept_max {
            return Err(format!("keeps {} to {}; {} are enough", now.first, now.last, self.kept_max));
        }
        // A copied store has as many as the original.
        let trimmed = now.first > before.first && before.first.0 > 0 && !before.in_sync && !now.in_sync;
        match trimmed && now.last.0 - now.first.0 < self.kept_min {
            true => Err(format!(
                "trims up to {} when {} is the newest; {} are to be kept",
                now.first, now.last, self.kept_min
            )),
            false => Ok(()),
        }
    }
}
