//! The latest incrementals in memory: every OSD and client asks for each of them.

use std::collections::VecDeque;

use bytes::Bytes;
use mon_types::id::Version;

const STEPS_MAX: usize = 1024;
const BYTES_MAX: usize = 16 << 20;

/// Consecutive epochs, as they are stored.
#[derive(Debug, Default, Clone)]
pub(in crate::service::osd) struct RecentSteps {
    newest_first: VecDeque<Bytes>,
    newest: Version,
    bytes: usize,
}

impl RecentSteps {
    /// Adds the step that follows the newest.
    pub(in crate::service::osd) fn push(&mut self, epoch: Version, step: Bytes) {
        self.newest = epoch;
        self.bytes += step.len();
        self.newest_first.push_front(step);
        while self.newest_first.len() > STEPS_MAX || self.bytes > BYTES_MAX {
            self.bytes -= self.newest_first.pop_back().map_or(0, |step| step.len());
        }
    }

    pub(in crate::service::osd) fn find(&self, epoch: Version) -> Option<Bytes> {
        self.newest_first.get(usize::try_from(self.newest.0.checked_sub(epoch.0)?).ok()?).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_go_when_they_take_too_much() {
        let mut recent = RecentSteps::default();
        for epoch in 5..9 {
            recent.push(Version(epoch.into()), vec![epoch; BYTES_MAX / 2].into());
        }
        let found = [6, 7, 8, 9].map(|epoch| recent.find(Version(epoch)).map(|step| step[0]));
        assert_eq!(found, [None, Some(7), Some(8), None]);
    }
}
