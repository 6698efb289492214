//! Rebuilds the counters of the log's summary after a ceph-mon leader has trimmed its only full copy.

use std::collections::BTreeMap;

use mon_types::kv::{KvRead, StoreError};

use super::Log;
use crate::service::Service;

/// Number of keys read per scan.
const PAGE: usize = 64;

/// Returns the first and the next sequence number of each channel, from the keys of the stored entries.
pub(super) fn channel_ranges(store: &dyn KvRead) -> Result<BTreeMap<String, (u64, u64)>, StoreError> {
    let (mut channels, mut from) = (BTreeMap::<String, (u64, u64)>::new(), String::new());
    loop {
        let page = store.scan(Log::NAME, &from, PAGE)?;
        for (channel, number) in page.iter().filter_map(|(key, _)| key.rsplit_once('/')) {
            let Ok(number) = u64::from_str_radix(number, 16) else { continue };
            let range = channels.entry(channel.into()).or_insert((number, number));
            *range = (range.0.min(number), range.1.max(number.saturating_add(1)));
        }
        let Some((last, _)) = page.last() else { return Ok(channels) };
        from = format!("{last}\0");
    }
}
