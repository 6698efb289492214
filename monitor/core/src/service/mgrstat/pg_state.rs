//! Names of PG states.

pub(super) const ACTIVE: u64 = 1 << 1;
pub(super) const CLEAN: u64 = 1 << 2;
pub(super) const PEERING: u64 = 1 << 12;

/// Bits and their names, in the order in which they are written.
const STATE_NAMES: [(u64, &str); 33] = [
    (1 << 17, "stale"),
    (1, "creating"),
    (ACTIVE, "active"),
    (1 << 24, "activating"),
    (CLEAN, "clean"),
    (1 << 22, "recovery_wait"),
    (1 << 28, "recovery_toofull"),
    (1 << 14, "recovering"),
    (1 << 30, "forced_recovery"),
    (1 << 4, "down"),
    (1 << 5, "recovery_unfound"),
    (1 << 6, "backfill_unfound"),
    (1 << 23, "undersized"),
    (1 << 10, "degraded"),
    (1 << 18, "remapped"),
    (1 << 7, "premerge"),
    (1 << 8, "scrubbing"),
    (1 << 19, "deep"),
    (1 << 11, "inconsistent"),
    (PEERING, "peering"),
    (1 << 13, "repair"),
    (1 << 15, "backfill_wait"),
    (1 << 20, "backfilling"),
    (1 << 31, "forced_backfill"),
    (1 << 21, "backfill_toofull"),
    (1 << 16, "incomplete"),
    (1 << 25, "peered"),
    (1 << 26, "snaptrim"),
    (1 << 27, "snaptrim_wait"),
    (1 << 29, "snaptrim_error"),
    (1 << 32, "failed_repair"),
    (1 << 33, "laggy"),
    (1 << 34, "wait"),
];

/// Formats a PG state, such as `active+clean`.
pub(super) fn text(state: u64) -> String {
    let words: Vec<&str> =
        STATE_NAMES.iter().filter(|(bit, _)| state & bit != 0).map(|(_, word)| *word).collect();
    if words.is_empty() { "unknown".into() } else { words.join("+") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_names_match_ceph_mon() {
        assert_eq!(text(0), "unknown");
        assert_eq!(text(0b110), "active+clean");
        assert_eq!(text(1 << 1 | 1 << 5 | 1 << 10 | 1 << 18), "active+recovery_unfound+degraded+remapped");
        assert_eq!(
            STATE_NAMES.iter().fold(0, |all, (bit, _)| all + bit),
            ((1 << 35) - 1) & !(1 << 3) & !(1 << 9)
        );
    }
}
