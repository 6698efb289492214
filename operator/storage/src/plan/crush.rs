//! Places OSDs in the CRUSH hierarchy by the labels of their nodes, and counts failure domains.

use std::collections::{BTreeMap, BTreeSet};

use moncluster_api::storage::FailureDomain;
use serde_json::json;

use super::Planner;
use super::osds::Osd;
use crate::ceph::Buckets;
use crate::{Bucket, MapOsd, NodeFact};

/// CRUSH types above the host, lowest first, and their node labels. They are Rook's too.
const LEVELS: [(&str, &str); 9] = [
    ("chassis", "topology.rook.io/chassis"),
    ("rack", "topology.rook.io/rack"),
    ("row", "topology.rook.io/row"),
    ("pdu", "topology.rook.io/pdu"),
    ("pod", "topology.rook.io/pod"),
    ("room", "topology.rook.io/room"),
    ("datacenter", "topology.rook.io/datacenter"),
    ("zone", "topology.kubernetes.io/zone"),
    ("region", "topology.kubernetes.io/region"),
];
pub(super) const ROOT: &str = "default";

impl Planner<'_> {
    pub(super) fn plan_crush(&mut self) {
        let (mut moved, mut new_hosts) = (BTreeSet::new(), BTreeMap::new());
        // The commands of this decision create buckets too.
        let mut tree = self.ceph.buckets.clone();
        // An OSD gets its weight only once it is up, so that a refused volume never gets PGs.
        for osd in self.osds.clone().values().filter(|osd| !osd.removal_requested) {
            let daemon = osd.daemon();
            let node = self.node_name(daemon).zip(self.node(daemon)).filter(|_| self.is_up(daemon));
            let (Some((name, node)), Some(map), Some(weight)) = (node, osd.map, osd.weight()) else {
                continue;
            };
            let mut wanted = location(name, node, &tree);
            let note = self.drop_ambiguous(&mut wanted, &map.location, &tree);
            let Some(host) = osd.host() else {
                let host = new_hosts.entry(name).or_insert_with(|| self.host_for(osd, name, &wanted[0].name));
                wanted[0].name.clone_from(host);
                add_buckets(&mut tree, &wanted);
                let args = arguments(&wanted);
                let place = json!({"prefix": "osd crush create-or-move", "id": osd.id, "weight": weight, "args": args});
                self.command(
                    "OsdPlaced",
                    format!("placing osd.{} at {}{note}", osd.id, args.join(" ")),
                    place,
                );
                continue;
            };
            wanted[0].name = host.into();
            // The labels of a portable OSD's node count only until it has the level that the spec needs.
            let follows_labels = match osd.is_portable() {
                true => map.domain(self.spec.failure_domain).is_none() || self.is_bound_to_other_zone(osd),
                false => self.is_host_on_one_node(osd),
            };
            if let Some((bucket, above)) = misplaced(&wanted, &map.location).filter(|_| follows_labels)
                && moved.insert(bucket.name.clone())
            {
                add_buckets(&mut tree, above);
                let args = arguments(above);
                let message = format!("moving {} {} to {}{note}", bucket.kind, bucket.name, args.join(" "));
                self.command(
                    "BucketMoved",
                    message,
                    json!({"prefix": "osd crush move", "name": bucket.name, "args": args}),
                );
            }
        }
    }

    /// Leaves out the buckets that CRUSH has under another parent than the node's labels say, as when two zones have a
    /// rack of the same name. A host leaves such a bucket only to reach its failure domain, because that moves data.
    /// Returns a remark for the event.
    pub(super) fn drop_ambiguous(
        &self,
        wanted: &mut Vec<Bucket>,
        present: &[Bucket],
        tree: &Buckets,
    ) -> String {
        let domains = [self.spec.failure_domain, self.failure_domain()].map(FailureDomain::as_str);
        let (labelled, mut note) = (wanted.clone(), String::new());
        let contradicts =
            |parent: &&Bucket| labelled.iter().any(|it| it.kind == parent.kind && it != *parent);
        for bucket in labelled.iter().skip(1).filter(|it| !domains.contains(&it.kind.as_str())) {
            let mut parents = tree.get(&bucket.name).into_iter().flatten().skip(1).filter(contradicts);
            if let Some(parent) =
                parents.find(|it| domains.contains(&it.kind.as_str()) || !present.contains(bucket))
            {
                note = format!(
                    "; {} {} is left out, because it is in {} {}: make that label unique",
                    bucket.kind, bucket.name, parent.kind, parent.name
                );
                wanted.retain(|it| it != bucket);
            }
        }
        note
    }

    /// Returns the CRUSH host for an OSD that is new on a node: that of the node's other OSDs, or a new one.
    fn host_for(&self, osd: &Osd<'_>, node: &str, of_node: &str) -> String {
        let neighbours = self.osds_on(node).filter(|it| it.host() != osd.host());
        let neighbour = neighbours.max_by_key(|it| (it.is_local(), self.is_up(it.daemon())));
        match neighbour.and_then(Osd::host) {
            Some(host) => host.into(),
            // Earlier operators named the hosts of portable OSDs after their first nodes.
            None if osd.is_portable() || self.osds.values().any(|it| it.host() == Some(of_node)) => {
                self.portable_host(osd.uuid)
            }
            None => of_node.into(),
        }
    }

    /// Returns the name of a new CRUSH host that belongs to no node.
    pub(super) fn portable_host(&self, uuid: &str) -> String {
        format!("{}-host-{}", self.name, uuid.split('-').next().unwrap_or_default())
    }

    /// Returns whether the OSD's node has exactly the local OSDs of its CRUSH host. After a disk was moved, the labels of
    /// that node say nothing about the host.
    fn is_host_on_one_node(&self, osd: &Osd<'_>) -> bool {
        let node = self.node_name(osd.daemon());
        let mut local = self.osds.values().filter(|it| it.is_local() && it.is_placed() && it.counts());
        local.all(|it| (it.host() == osd.host()) == (self.node_name(it.daemon()) == node))
    }

    /// Returns the highest number of replicas among the pools that have the operator's CRUSH rule.
    pub(super) fn replicas_max(&self) -> u32 {
        let rule = self.rule();
        self.ceph.pools.values().filter(|pool| pool.rule == rule).map(|pool| pool.size).max().unwrap_or(0)
    }

    /// Counts the failure domains that can take new PGs.
    pub(super) fn count_domains(&self, kind: FailureDomain) -> u32 {
        let domains: BTreeSet<_> = self.usable_osds().filter_map(|osd| osd.domain(kind)).collect();
        u32::try_from(domains.len()).unwrap_or(u32::MAX)
    }

    /// Follows `spec.failureDomain`, unless the pools would then lose replicas or OSDs.
    pub(super) fn choose_failure_domain(&mut self) {
        let wanted = self.spec.failure_domain;
        let has_data = !self.out.status.pools.is_empty() || self.out.status.filesystem.is_some();
        let needed = self.ceph.pools.values().map(|pool| pool.size).max().unwrap_or(0);
        let fits =
            self.count_domains(wanted) >= needed && self.usable_osds().all(|it| it.domain(wanted).is_some());
        if self.failure_domain() != wanted && has_data && !fits {
            let kind = wanted.as_str();
            let message =
                format!("spec.failureDomain needs a {kind} for every OSD, and {needed} different ones");
            self.out.block("TooFewFailureDomains", message);
        } else if !self.out.is_frozen() {
            self.out.status.failure_domain = Some(wanted);
        }
    }

    fn usable_osds(&self) -> impl Iterator<Item = &MapOsd> {
        let stays = |id: &u32| self.osds.get(id).is_none_or(|osd| !osd.removal_requested);
        let all = self.ceph.osds.iter().filter(move |(id, _)| stays(id)).map(|(_, osd)| osd);
        all.filter(|osd| osd.is_in && osd.crush_weight > 0.0 && osd.location.iter().any(|it| it.name == ROOT))
    }
}

/// Returns the node label of a failure domain above the host.
pub(super) fn label_of(kind: FailureDomain) -> Option<&'static str> {
    LEVELS.into_iter().find(|(level, _)| *level == kind.as_str()).map(|(_, label)| label)
}

/// Returns the buckets of a node, from the host upwards, without the root.
pub(super) fn location(name: &str, node: &NodeFact, tree: &Buckets) -> Vec<Bucket> {
    let labelled = LEVELS.iter().filter_map(|(kind, label)| Some((*kind, node.labels.get(*label)?.as_str())));
    let mut buckets: Vec<Bucket> = Vec::new();
    for (kind, name) in [("host", name)].into_iter().chain(labelled).filter(|(_, name)| !name.is_empty()) {
        // Names are unique across CRUSH types, and a zone may be named like its region.
        let is_taken = name == ROOT
            || buckets.iter().any(|bucket| bucket.name == name)
            || tree.get(name).and_then(|it| it.first()).is_some_and(|it| it.kind != kind);
        let name = if is_taken { format!("{kind}-{name}") } else { name.to_owned() };
        buckets.push(Bucket { kind: kind.into(), name });
    }
    buckets
}

fn add_buckets(tree: &mut Buckets, location: &[Bucket]) {
    for (index, bucket) in location.iter().enumerate() {
        tree.entry(bucket.name.clone()).or_insert_with(|| location[index..].to_vec());
    }
}

/// Returns the lowest bucket that is not under its labelled parent, and where it belongs. Above the host, a bucket
/// keeps a parent of that type: nodes with contradicting labels would otherwise move it back and forth.
fn misplaced<'a>(wanted: &'a [Bucket], present: &[Bucket]) -> Option<(&'a Bucket, &'a [Bucket])> {
    let index = wanted.iter().position(|bucket| !present.contains(bucket))?;
    let (below, above) = wanted.split_at(index);
    let keeps_parent = index > 1 && present.iter().any(|bucket| bucket.kind == wanted[index].kind);
    (!keeps_parent).then_some((below.last()?, above))
}

pub(super) fn arguments(buckets: &[Bucket]) -> Vec<String> {
    buckets.iter().map(|it| format!("{}={}", it.kind, it.name)).chain([format!("root={ROOT}")]).collect()
}
