//! The epochs that peering, fencing and the resending of requests depend on. Two clusters number their epochs
//! differently, so the tester compares which of these fields a step changed.

use std::collections::BTreeMap;

use serde_json::Value;

use super::state::Mismatch;

/// `last_change` is missing, because ceph-mon also writes a pool whose change it rejected, with the next epoch.
const OF_POOLS: &[&str] = &[
    "last_force_op_resend",
    "last_force_op_resend_prenautilus",
    "last_force_op_resend_preluminous",
    "last_pg_merge_meta",
    "snap_epoch",
];
/// `up_thru` is missing, because an OSD asks for it at times of its own.
const OF_OSDS: &[&str] = &["down_at", "last_clean_begin", "last_clean_end", "lost_at", "up_from"];
const OF_FILE_SYSTEMS: &[&str] = &["last_failure", "last_failure_osd_epoch"];

/// One cluster's fields by path. A field that was never set is left out.
#[derive(Debug, Default)]
pub(super) struct Epochs {
    current: BTreeMap<String, Value>,
    /// The values when the clusters were last found equal.
    agreed: BTreeMap<String, Value>,
}

impl Epochs {
    /// Takes the fields from the output of a command.
    pub(super) fn update(&mut self, command: &str, json: &Value) {
        self.current.retain(|path, _| !path.starts_with(command));
        let mut take = |owner: String, json: &Value, names: &[&str]| {
            for name in names.iter().filter(|name| is_set(&json[name])) {
                self.current.insert(format!("{command}{owner}.{name}"), json[name].clone());
            }
        };
        let list = |name: &str| json[name].as_array().into_iter().flatten();
        match command {
            "osd dump" => {
                list("pools").for_each(|pool| take(format!(".pool {}", pool["pool"]), pool, OF_POOLS));
                list("osds").for_each(|osd| take(format!(".osd {}", osd["osd"]), osd, OF_OSDS));
            }
            "fs dump" => list("filesystems")
                .for_each(|fs| take(format!(".fs {}", fs["id"]), &fs["mdsmap"], OF_FILE_SYSTEMS)),
            "mgr dump" => take(String::new(), json, &["last_failure_osd_epoch"]),
            _ => {}
        }
    }

    /// Makes the current values those that later ones are compared with.
    pub(super) fn agree(&mut self) {
        self.agreed.clone_from(&self.current);
    }

    /// Returns the first field that changed in only one cluster, apart from those with an ignored name.
    pub(super) fn mismatch(&self, ceph_mon: &Self, ignored: &[String]) -> Option<Mismatch> {
        let is_ignored = |path: &str| ignored.iter().any(|name| path.rsplit('.').next() == Some(name));
        let mut paths = self.current.keys().chain(ceph_mon.current.keys()).filter(|path| !is_ignored(path));
        let path = paths.find(|path| self.has_changed(path) != ceph_mon.has_changed(path))?;
        Some(Mismatch { path: path.clone(), moncluster: self.show(path), ceph_mon: ceph_mon.show(path) })
    }

    /// A reset to 0 does not count. ceph-mon resets `last_failure_osd_epoch` when it removes an MDS without
    /// blocklisting it, and moncluster keeps the epoch that the next MDS must wait for.
    fn has_changed(&self, path: &str) -> bool {
        self.current.get(path).is_some_and(|value| self.agreed.get(path) != Some(value))
    }

    fn show(&self, path: &str) -> String {
        let [before, after] = [&self.agreed, &self.current]
            .map(|values| values.get(path).map_or_else(|| "0".into(), Value::to_string));
        if self.has_changed(path) {
            format!("changed from {before} to {after}")
        } else {
            format!("still {after}")
        }
    }
}

fn is_set(value: &Value) -> bool {
    // A pool's epochs are printed as strings.
    !value.is_null() && *value != 0 && *value != "0"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn resent_at(before: u32, after: u32) -> Epochs {
        let dump = |epoch: u32| json!({"pools": [{"pool": 1, "last_force_op_resend": epoch.to_string()}]});
        let mut epochs = Epochs::default();
        epochs.update("osd dump", &dump(before));
        epochs.agree();
        epochs.update("osd dump", &dump(after));
        epochs
    }

    #[test]
    fn a_field_must_change_in_both_clusters_or_in_neither() {
        assert!(resent_at(3, 9).mismatch(&resent_at(5, 6), &[]).is_none());
        assert!(resent_at(3, 3).mismatch(&resent_at(5, 5), &[]).is_none());
        assert!(resent_at(3, 3).mismatch(&resent_at(5, 0), &[]).is_none());
        assert!(resent_at(3, 3).mismatch(&resent_at(5, 6), &["last_force_op_resend".into()]).is_none());
        let found = resent_at(0, 0).mismatch(&resent_at(0, 6), &[]).unwrap();
        assert_eq!(
            (&*found.path, &*found.moncluster, &*found.ceph_mon),
            ("osd dump.pool 1.last_force_op_resend", "still 0", r#"changed from 0 to "6""#)
        );
    }
}
