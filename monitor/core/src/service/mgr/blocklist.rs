//! Blocklisting of a replaced manager, which may still be running and consider itself active.

use mon_types::addr::AddrVec;
use mon_types::time::UTime;

use crate::service::{Round, osd};

/// Blocklists addresses in the OSD map of this round. Returns the epoch that blocks them.
pub(super) fn blocklist(round: &mut Round<'_>, addrs: &[AddrVec], until: UTime) -> u32 {
    osd::blocklist_addrs(round, addrs.iter().flat_map(|addrs| addrs.0.iter().cloned()), until).0
}
