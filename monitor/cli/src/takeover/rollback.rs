//! What only a rollback checks and cleans up. None of it needs a moncluster that starts.

use std::path::Path;

use mon_osdmap::OsdMap;
use mon_osdmap::pool::{OptionValue, PoolOption};
use mon_rocksdb::OpenError;
use mon_types::encode::Decode;
use serde_json::{Value, json};

use super::quorum::Quorum;

const PAUSES: [&str; 3] = ["OSDMAP_RESTORE_PAUSED", "OSDMAP_UNCONFIRMED", "FS_RESTORE_PAUSED"];
const LEASE: &str = "read_lease_interval";

pub(super) const UNCHECKED: &str = "not checked whether the cluster has learners or is paused after a recovery, both of which ceph-mon would ignore";
pub(super) const LEASES_LEFT: &str = "if mon_host_failure_timeout was in effect, the pools keep their short read leases, which `ceph` \
    cannot remove: run `mon rollback` again on one host when the cluster has a quorum";

/// Fails if ceph-mon would harm the cluster. Returns the reason if the cluster has not told.
pub(super) fn check_cluster(quorum: &Quorum) -> Result<Option<String>, String> {
    // ceph-mon does not know the second command. One that answers is in the quorum already.
    check_answers(quorum.query("health"), quorum.query_if_known("mon learner ls"))
}

fn check_answers(
    health: Result<Value, String>,
    learners: Result<Option<Value>, String>,
) -> Result<Option<String>, String> {
    if health.as_ref().is_ok_and(|health| PAUSES.iter().any(|check| health["checks"].get(check).is_some())) {
        return Err("the cluster is paused after a recovery, which ceph-mon would ignore: end the pause as `ceph health detail` says, or stop all monitors and see `mon abandon-recovery --help`".into());
    }
    if learners.as_ref().is_ok_and(|all| all.as_ref().is_some_and(|all| *all != json!([]))) {
        return Err(
            "ceph-mon can neither serve nor remove learners: run `mon member remove-learner` first".into()
        );
    }
    Ok(health.and(learners).err())
}

/// Fails if the files of a stopped monitor's store are damaged. ceph-mon may start on the rest, without its latest votes.
pub(super) fn check_store(data: &Path) -> Result<(), String> {
    match mon_rocksdb::peek(data) {
        Err(damaged @ OpenError::Damaged { .. }) => Err(damaged.to_string()),
        // ceph-mon reports the other errors itself.
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Fails if ceph-mon would refuse a stopped monitor's store, because its recovery has not ended.
pub(super) fn check_mark(data: &Path) -> Result<(), String> {
    match mon_rocksdb::peek(data).is_ok_and(|store| mon_core::restore::is_marked(&store) == Ok(true)) {
        true => Err("ceph-mon refuses the store until its recovery has ended: start moncluster, or see `mon abandon-recovery --help`".into()),
        false => Ok(()),
    }
}

/// Removes the read leases of `mon_host_failure_timeout`. A moncluster in the quorum does that too, but none may be left.
pub(super) fn remove_short_leases(quorum: &Quorum) -> Result<(), String> {
    let map = OsdMap::from_bytes(&quorum.run(&json!({"prefix": "osd getmap"}))?)
        .map_err(|error| format!("the OSD map does not decode: {error}"))?;
    for (id, pool) in map.pools.iter() {
        let lease = PoolOption::from_name(LEASE).and_then(|option| pool.options.0.get(&option));
        if lease.is_some_and(is_short_lease) {
            let name = map.pool_name_or_empty(*id);
            quorum.run(&json!({"prefix": "osd pool set", "pool": name, "var": LEASE, "val": "0"}))?;
            println!("removed the short read lease of pool '{}'", name.escape_debug());
        }
    }
    Ok(())
}

/// The monitors set a value that is 1 µs short of a whole millisecond (`service/osd/pool/read_lease.rs` of the core).
fn is_short_lease(value: &OptionValue) -> bool {
    matches!(value, OptionValue::Float(secs) if (secs * 1e9).round() % 1e6 == 999e3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_not_read_as_safe() {
        let (healthy, none) = (|| Ok(json!({"checks": {}})), || Ok(Some(json!([]))));
        assert_eq!(check_answers(healthy(), none()), Ok(None));
        assert_eq!(check_answers(healthy(), Ok(None)), Ok(None));
        assert_eq!(check_answers(healthy(), Err("timeout".into())), Ok(Some("timeout".into())));
        assert_eq!(check_answers(Err("denied".into()), none()), Ok(Some("denied".into())));
        assert!(check_answers(Err("denied".into()), Ok(Some(json!([{"name": "d"}])))).is_err());
        for pause in PAUSES {
            assert!(check_answers(Ok(json!({"checks": {pause: {}}})), Err("timeout".into())).is_err());
        }
    }

    #[test]
    fn the_lease_of_an_administrator_stays() {
        for (secs, is_short) in [(4.999_999, true), (2.499_999, true), (5.0, false), (4.999, false)] {
            assert_eq!(is_short_lease(&OptionValue::Float(secs)), is_short, "{secs}");
        }
    }
}
