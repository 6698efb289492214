//! PG state that the monitor keeps: creation, `pg_temp`, last clean epochs.

pub(super) mod clean;
pub(super) mod creating;
pub(super) mod last_epoch_clean;
pub(super) mod pg_temp;
pub(super) mod prime;
