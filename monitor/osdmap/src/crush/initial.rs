//! The initial CRUSH map of a new cluster.

use super::edit::{EditError, NewRule};
use super::rule::RuleType;
use super::{Alg, Bucket, CrushMap};

const TYPES: [&str; 12] =
    ["osd", "host", "chassis", "rack", "row", "pdu", "pod", "room", "datacenter", "zone", "region", "root"];
const ROOT: u16 = 11;
const SLOTS: usize = 8;

impl CrushMap {
    /// Builds a map with Ceph's types, an empty root `default`, and `replicated_rule` with this failure domain (in
    /// Ceph `osd_crush_chooseleaf_type`, by default a host). For `sizes` see [`NewRule::sizes`].
    ///
    /// # Errors
    /// [`EditError::NoType`] if there is no such type.
    pub fn of_new_cluster(failure_domain: i32, sizes: [u8; 2]) -> Result<Self, EditError> {
        let mut map = Self { buckets: vec![None; SLOTS], ..Self::default() };
        map.types = (0..).zip(TYPES.map(String::from)).collect();
        map.buckets[0] = Some(Bucket::new(-1, ROOT, Alg::Straw2));
        map.names.insert(-1, "default".into());
        let domain = map.types.get(&failure_domain).cloned();
        map.add_rule(&NewRule {
            name: "replicated_rule",
            root: "default",
            failure_domain: &domain.ok_or_else(|| EditError::NoType(failure_domain.to_string()))?,
            class: "",
            rule_type: RuleType::REPLICATED,
            is_indep: false,
            failure_domains: 0,
            devices_per_failure_domain: 0,
            sizes,
        })?;
        Ok(map)
    }
}
