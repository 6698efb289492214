//! A cache of the latest incrementals, each of which every OSD and client requests.

use std::collections::VecDeque;

use bytes::Bytes;
use mon_types::id::Version;

const INCREMENTALS_MAX: usize = 1024;
const BYTES_MAX: usize = 16 << 20;

/// The encoded incrementals of consecutive epochs.
#[derive(Debug, Default, Clone)]
pub(in crate::service::osd) struct IncrementalCache {
    newest_first: VecDeque<Bytes>,
    newest: Version,
    bytes: usize,
}

impl IncrementalCache {
    /// Adds the incremental of the epoch after the newest.
    pub(in crate::service::osd) fn push(&mut self, epoch: Version, inc: Bytes) {
        self.newest = epoch;
        self.bytes += inc.len();
        self.newest_first.push_front(inc);
        while self.newest_first.len() > INCREMENTALS_MAX || self.bytes > BYTES_MAX {
            self.bytes -= self.newest_first.pop_back().map_or(0, |inc| inc.len());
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
    fn oldest_incrementals_are_evicted_over_the_byte_limit() {
        let mut recent = IncrementalCache::default();
        for epoch in 5..9 {
            recent.push(Version(epoch.into()), vec![epoch; BYTES_MAX / 2].into());
        }
        let found = [6, 7, 8, 9].map(|epoch| recent.find(Version(epoch)).map(|step| step[0]));
        assert_eq!(found, [None, Some(7), Some(8), None]);
    }
}
