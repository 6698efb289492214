//! The epochs that peering, fencing and the resending of requests depend on. Two clusters number their epochs
//! differently, so the tester compares which of these fields a step changed, and which daemons it blocklisted.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::state::{Mismatch, mismatch};

/// `last_change` is missing, because ceph-mon also writes a pool whose change it rejected, with the next epoch.
const OF_POOLS: &[&str] = &[
    "last_force_op_resend",
    "last_force_op_resend_prenautilus",
    "last_force_op_resend_preluminous",
    "last_pg_merge_meta",
    "snap_epoch",
];
const OF_OSDS: &[&str] = &["down_at", "last_clean_begin", "last_clean_end", "lost_at", "up_from"];
const OF_FILE_SYSTEMS: &[&str] = &["last_failure", "last_failure_osd_epoch"];

/// One cluster's fields by path. A field that was never set is left out.
#[derive(Debug, Default)]
pub(super) struct Epochs {
    current: BTreeMap<String, Value>,
    /// The values when the clusters were last found equal.
    agreed: BTreeMap<String, Value>,
    /// The addresses of each MDS and of the available manager, by name: now, and when the clusters were last equal.
    daemons: BTreeMap<String, Vec<String>>,
    agreed_daemons: BTreeMap<String, Vec<String>>,
    blocklist: BTreeSet<String>,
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
                // How often an OSD asks for `up_thru` depends on timing, so only the first time after a boot counts.
                let has_peered =
                    |osd: &&Value| osd["up"] == 1 && osd["up_thru"].as_u64() >= osd["up_from"].as_u64();
                // Only a primary asks. With a lower affinity an OSD may be one only during a short-lived `pg_temp`.
                let has_full_affinity = |osd: &&Value| osd["primary_affinity"].as_f64() == Some(1.0);
                for osd in list("osds").filter(has_peered).filter(has_full_affinity) {
                    take(format!(".osd {}", osd["osd"]), &json!({"up_thru": osd["up_from"]}), &["up_thru"]);
                }
                self.blocklist =
                    json["blocklist"].as_object().into_iter().flat_map(Map::keys).cloned().collect();
            }
            "fs dump" => {
                list("filesystems")
                    .for_each(|fs| take(format!(".fs {}", fs["id"]), &fs["mdsmap"], OF_FILE_SYSTEMS));
                self.daemons.retain(|name, _| !name.starts_with("mds."));
                let ranked = list("filesystems").filter_map(|fs| fs["mdsmap"]["info"].as_object());
                for mds in ranked.flat_map(Map::values).chain(list("standbys")) {
                    let name = mds["name"].as_str().unwrap_or_default();
                    self.daemons.insert(format!("mds.{name}"), addresses(&mds["addrs"]));
                }
            }
            "mgr dump" => {
                take(String::new(), json, &["last_failure_osd_epoch"]);
                self.daemons.retain(|name, _| !name.starts_with("mgr."));
                if let Some(name) = json["active_name"].as_str().filter(|_| json["available"] == true) {
                    self.daemons.insert(format!("mgr.{name}"), addresses(&json["active_addrs"]));
                }
            }
            _ => {}
        }
    }

    /// Makes the current values those that later ones are compared with.
    pub(super) fn agree(&mut self) {
        self.agreed.clone_from(&self.current);
        self.agreed_daemons.clone_from(&self.daemons);
        // A manager of 16 keeps its nonce when it respawns. If it also gets its old port, it is on the blocklist already.
        self.agreed_daemons.retain(|_, addrs| !addrs.iter().any(|addr| self.blocklist.contains(addr)));
    }

    /// Returns the first field that changed in only one cluster, apart from those with an ignored name.
    pub(super) fn mismatch(&self, ceph_mon: &Self, ignored: &[String]) -> Option<Mismatch> {
        let is_ignored = |path: &str| ignored.iter().any(|name| path.rsplit('.').next() == Some(name));
        let mut paths = self.current.keys().chain(ceph_mon.current.keys()).filter(|path| !is_ignored(path));
        let Some(path) = paths.find(|path| self.has_changed(path) != ceph_mon.has_changed(path)) else {
            return self.blocklist_mismatch(ceph_mon).filter(|_| !is_ignored("blocklist"));
        };
        Some(Mismatch { path: path.clone(), moncluster: self.show(path), ceph_mon: ceph_mon.show(path) })
    }

    /// Returns the first daemon whose process from before the step is on the blocklist of only one cluster.
    fn blocklist_mismatch(&self, ceph_mon: &Self) -> Option<Mismatch> {
        self.agreed_daemons.keys().find_map(|name| {
            let listed = |side: &Self| -> Option<Value> {
                Some(
                    side.agreed_daemons.get(name)?.iter().map(|addr| side.blocklist.contains(addr)).collect(),
                )
            };
            mismatch(&format!("osd dump.blocklist has {name}"), &listed(self)?, &listed(ceph_mon)?)
        })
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

/// Returns the addresses of a daemon as the blocklist prints them.
fn addresses(addrs: &Value) -> Vec<String> {
    let all = addrs["addrvec"].as_array().into_iter().flatten();
    all.map(|one| format!("{}/{}", one["addr"].as_str().unwrap_or_default(), one["nonce"])).collect()
}

fn is_set(value: &Value) -> bool {
    // A pool's epochs are printed as strings.
    !value.is_null() && *value != 0 && *value != "0"
}

#[cfg(test)]
mod tests {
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
    fn a_replaced_daemon_must_be_blocklisted_in_both_clusters_or_in_neither() {
        let replaced = |nonce: u32, listed: &str| {
            let addrs = json!({"addrvec": [{"addr": "127.0.0.1:6800", "nonce": nonce}]});
            let mut epochs = Epochs::default();
            epochs.update("mgr dump", &json!({"active_name": "x", "available": true, "active_addrs": addrs}));
            epochs.agree();
            epochs.update("mgr dump", &json!({}));
            epochs.update("osd dump", &json!({"blocklist": {listed: ""}}));
            epochs
        };
        let ceph_mon = replaced(1, "127.0.0.1:6800/1");
        assert!(replaced(2, "127.0.0.1:6800/2").mismatch(&ceph_mon, &[]).is_none());
        let found = replaced(2, "127.0.0.1:6800/1").mismatch(&ceph_mon, &[]).unwrap();
        assert_eq!(found.path, "osd dump.blocklist has mgr.x[0]");

        let mut respawned = ceph_mon;
        respawned.daemons = respawned.agreed_daemons.clone();
        respawned.agree();
        assert!(replaced(2, "127.0.0.1:6800/1").mismatch(&respawned, &[]).is_none());
    }

    #[test]
    fn a_booted_osd_must_get_up_thru_in_both_clusters() {
        let booted = |up_from: u32, up_thru: u32, affinity: u32| {
            let mut epochs = Epochs::default();
            let osd = json!({"osd": 0, "up": 1, "up_from": up_from, "up_thru": up_thru, "primary_affinity": affinity});
            epochs.update("osd dump", &json!({"osds": [osd]}));
            epochs
        };
        assert!(booted(5, 9, 1).mismatch(&booted(7, 7, 1), &[]).is_none());
        assert_eq!(booted(5, 4, 1).mismatch(&booted(7, 7, 1), &[]).unwrap().path, "osd dump.osd 0.up_thru");
        assert!(booted(5, 4, 0).mismatch(&booted(7, 7, 0), &[]).is_none());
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
