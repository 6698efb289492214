//! Keeps the keys that ceph-mon does not sync equal on all members: `moncluster/` and the members' metadata.
//!
//! A store that was synced from a ceph-mon lacks them, and one that a ceph-mon has synced may have outdated ones. So
//! after a ceph-mon was in a quorum, the leader replaces them on all members with its own, one range per value.
//!
//! ```text
//! moncluster/equal_at    le64 crc32c of the members' metadata. Absent while the keys may differ
//! ```
//! A ceph-mon leader stores new metadata at each election, so the checksum also reveals quorums without moncluster.

use mon_types::encode::Encode;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::metadata::LastMetadata;

use super::metadata;
use crate::effect::Halt;
use crate::quorum::ScrubReport;
use crate::service::versions::OWN_PREFIX;
use crate::service::{LocalContext, Round};

const KEY_EQUAL_AT: &str = "equal_at";
/// The keys of the reply cache, and the first key after them.
const REPLIES: (&str, &str) = ("done/", "done0");
/// Sorts after all keys, which start with a letter.
const END: &str = "~";
/// Number of keys read per scan.
const PAGE: usize = 16;
/// A range ends after the page with which it has this many bytes of keys and values.
const RANGE_BYTES: usize = 128 << 10;

/// Stores the metadata of a new quorum, and starts a copy if the keys may differ.
pub(super) fn begin_term(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
    let (stored, next) = metadata::stored_and_next(round)?;
    let are_equal =
        !is_mixed(round) && round.store.read_u64(OWN_PREFIX, KEY_EQUAL_AT)? == Some(checksum(&stored));
    if !are_equal {
        round.live.monmap.copy_from = Some(String::new());
    }
    if next.0 != stored.0 {
        put_metadata(&next, are_equal, value);
    }
    Ok(())
}

/// Starts a copy if a scrub has found that the keys differ.
pub(crate) fn repair_after_scrub(here: &mut LocalContext<'_>, report: &ScrubReport) {
    let results = report.differences.iter().flat_map(|found| [&found.leader_result, &found.member_result]);
    let mut prefixes = results.flat_map(|result| result.prefix_keys.keys());
    if prefixes.any(|prefix| prefix == OWN_PREFIX || prefix == metadata::PREFIX) {
        here.live.monmap.copy_from = Some(String::new());
        here.request_upkeep();
    }
}

/// Adds the next range of a copy to a value. It precedes the changes of the round, which it does not include.
pub(super) fn copy_range(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
    let Some(from) = round.live.monmap.copy_from.take() else { return Ok(()) };
    let (puts, end) = read_range(round.store, &from, is_mixed(round))?;
    let changes = std::mem::take(value);
    value.erase(OWN_PREFIX, KEY_EQUAL_AT);
    value.erase_range(OWN_PREFIX, from, end.as_deref().unwrap_or(END));
    value.append(puts);
    value.append(changes);
    if end.is_none() {
        put_metadata(&metadata::stored_and_next(round)?.1, !is_mixed(round), value);
    }
    round.live.monmap.copy_from = end;
    Ok(())
}

/// Returns the puts of a range, and its end unless it is the last. Beside a ceph-mon, stored replies are not used
/// and are left out.
fn read_range(
    store: &dyn KvRead,
    from: &str,
    is_mixed: bool,
) -> Result<(Transaction, Option<String>), StoreError> {
    let (mut puts, mut next, mut bytes) = (Transaction::new(), from.to_owned(), 0);
    while bytes < RANGE_BYTES {
        let page = store.scan(OWN_PREFIX, &next, PAGE)?;
        if page.is_empty() {
            return Ok((puts, None));
        }
        for (key, value) in page {
            if is_mixed && key.starts_with(REPLIES.0) {
                next = REPLIES.1.into();
                break;
            }
            next = format!("{key}\0");
            bytes += key.len() + value.len();
            if key != KEY_EQUAL_AT {
                puts.put(OWN_PREFIX, key, value);
            }
        }
    }
    Ok((puts, Some(next)))
}

fn put_metadata(members: &LastMetadata, are_keys_equal: bool, value: &mut Transaction) {
    value.put(metadata::PREFIX, metadata::KEY, members.to_bytes());
    if are_keys_equal {
        value.put_u64(OWN_PREFIX, KEY_EQUAL_AT, checksum(members));
    }
}

fn checksum(members: &LastMetadata) -> u64 {
    crc32c::crc32c(&members.to_bytes()).into()
}

fn is_mixed(round: &Round<'_>) -> bool {
    round.quorum.is_some_and(|quorum| !quorum.all_moncluster)
}
