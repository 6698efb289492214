//! Keeps the pods of OSDs on portable volumes in the failure domains that CRUSH assumes.
//!
//! Such an OSD keeps its CRUSH location wherever it runs, so a new node moves no data. The scheduler keeps
//! different CRUSH hosts on different nodes, and each OSD in its rack or zone. What it did not prevent is reported,
//! and repaired when a node is free.

use std::collections::{BTreeMap, BTreeSet};

use moncluster_api::storage::FailureDomain;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::Planner;
use super::crush::{arguments, label_of, location};
use super::osds::Osd;
use super::output::Finding;
use super::rollout::RESTART_DELAY;
use crate::manifest::Spread;
use crate::{Action, Bucket, Daemon, NodeFact};

/// Maximum length of a label's value.
const LABEL_LENGTH_MAX: usize = 63;

impl<'a> Planner<'a> {
    /// Returns the scheduling constraints of a daemon.
    pub(super) fn spread(&self, daemon: Daemon) -> Spread {
        let Some((osd, host)) = self.osd(daemon).and_then(|osd| Some((osd, osd.host()?))) else {
            return Spread::default();
        };
        let mut spread = Spread { host: Some(label_value(host)), ..Spread::default() };
        match self.failure_domain() {
            _ if !osd.is_portable() => {}
            FailureDomain::Osd => {}
            FailureDomain::Host => {
                spread.is_apart = true;
                // An OSD on a local volume needs its node also while it has no pod there.
                let local = self.osds.values().filter(|it| it.is_local() && it.is_placed() && it.counts());
                let homes = local.filter_map(|it| Some((it.host()? == host, self.home(it)?.clone())));
                let (own, others): (BTreeSet<_>, _) = homes.partition(|(is_own, _)| *is_own);
                spread.avoided_nodes = others.into_iter().map(|(_, node)| node).collect();
                spread.only_node =
                    own.into_iter().map(|(_, node)| node).find(|node| !spread.avoided_nodes.contains(node));
            }
            kind @ (FailureDomain::Rack | FailureDomain::Zone) => {
                // A bucket has its type as a prefix if its name was taken.
                let names = |name: &str| {
                    [Some(name), name.strip_prefix(&format!("{}-", kind.as_str()))]
                        .into_iter()
                        .flatten()
                        .map(String::from)
                        .collect()
                };
                spread.domain = label_of(kind).zip(osd.map.and_then(|it| it.domain(kind)).map(names));
            }
        }
        spread
    }

    /// Labels the running pods, and repairs one fault. Returns whether it restarts an OSD.
    pub(super) fn plan_spread(&mut self) -> bool {
        let mut is_prepared = true;
        for daemon in self.wanted(crate::DaemonKind::Osd) {
            let spread = self.spread(daemon);
            is_prepared &= self.seen.sets.get(&daemon).is_some_and(|set| set.spread == spread.revision());
            let pod = self.seen.pods.get(&daemon).filter(|pod| pod.deleted.is_none());
            if let Some((pod, host)) = pod.zip(spread.host).filter(|(pod, host)| pod.crush_host != *host) {
                is_prepared = false;
                self.out.act(Action::LabelPod { name: self.pod_name(daemon), uid: pod.uid.clone(), host });
            }
        }
        if !is_prepared || self.add_failure_domain() || !self.has_been_clean_for(RESTART_DELAY) {
            return false;
        }
        let movable = self
            .osds
            .values()
            .filter(|osd| osd.should_run() && osd.is_portable() && self.misplacement(osd).is_some());
        // The CRUSH host with fewer OSDs on the node leaves it.
        let next =
            movable.filter(|osd| self.nodes_for(osd).any(|(name, node)| self.may_move_to(osd, name, node)));
        let Some(daemon) =
            next.min_by_key(|osd| (self.count_in_host(osd), u32::MAX - osd.id)).map(Osd::daemon)
        else {
            return self.rejoin_host();
        };
        let Some(pod) = self.seen.pods.get(&daemon) else { return false };
        let evict = Action::Evict { name: self.pod_name(daemon), uid: pod.uid.clone() };
        self.out.change(
            "OsdRescheduled",
            format!("moving osd.{} to a node of its own failure domain", daemon.index),
            vec![evict],
        );
        true
    }

    /// Returns why the failure of one node, rack or zone could take more than one replica.
    pub(super) fn why_crowded(&self) -> Option<Finding> {
        let kind = self.failure_domain();
        if let Some((osd, why)) = self.osds.values().find_map(|osd| Some((osd, self.misplacement(osd)?))) {
            let has_moved_disk =
                self.running_on(osd).is_some_and(|node| self.osds_on(node).all(Osd::is_local));
            let advice = match has_moved_disk && kind == FailureDomain::Host {
                true => {
                    "put the disk back, or move its data with kubectl moncluster ceph osd crush move osd.ID host=HOST"
                }
                false => "add or uncordon a node",
            };
            return Some(("SharedFailureDomain", format!("{why}: {advice}")));
        }
        if let Some(why) = self.shared_domain() {
            return Some((
                "SharedFailureDomain",
                format!("{why}: compare ceph osd tree with the nodes' labels"),
            ));
        }
        let (count, needed) = (self.count_domains(kind), self.replicas_max());
        let message = format!(
            "the pools need {needed} failure domains of type {}, and the OSDs are in {count}: add a node or an OSD",
            kind.as_str()
        );
        (count < needed).then_some(("TooFewFailureDomains", message))
    }

    /// Returns how the node of a running OSD contradicts its CRUSH location.
    fn misplacement(&self, osd: &Osd<'_>) -> Option<String> {
        let (id, name) = (osd.id, self.running_on(osd)?);
        if self.failure_domain() == FailureDomain::Host {
            let other =
                self.osds.values().find(|it| self.running_on(it) == Some(name) && it.host() != osd.host())?;
            return Some(format!("osd.{id} and osd.{} of different CRUSH hosts share node {name}", other.id));
        }
        let (spread, node) = (self.spread(osd.daemon()), self.seen.nodes.get(name)?);
        let (label, values) = spread.domain.as_ref().filter(|_| !is_in_domain(&spread, node))?;
        Some(format!(
            "osd.{id} runs on node {name}, and its CRUSH location needs the label {label}={}",
            values.first()?
        ))
    }

    /// Finds two OSDs, on any kind of volume, that CRUSH takes for apart although they run in one rack or zone.
    fn shared_domain(&self) -> Option<String> {
        let kind = self.failure_domain();
        let (label, mut first) = (label_of(kind)?, BTreeMap::new());
        self.osds.values().find_map(|osd| {
            let (node, bucket) = (self.running_on(osd)?, osd.map?.domain(kind)?);
            let value = self.seen.nodes.get(node)?.labels.get(label).filter(|it| !it.is_empty());
            let place = value.map_or_else(|| format!("node {node}"), |it| format!("{} {it}", kind.as_str()));
            let (other, of_other) = *first.entry(place.clone()).or_insert((osd.id, bucket));
            (of_other != bucket).then(|| {
                format!(
                    "osd.{other} and osd.{} share {place}, but CRUSH has them in {of_other} and {bucket}",
                    osd.id
                )
            })
        })
    }

    /// Returns whether the OSD's volume cannot be attached in the zone that CRUSH has for it.
    pub(super) fn is_bound_to_other_zone(&self, osd: &Osd<'_>) -> bool {
        let spread = self.spread(osd.daemon());
        let attachable = osd.claim.and_then(|claim| claim.volume.as_ref()?.nodes.as_ref());
        let is_outside = |name| self.seen.nodes.get(name).is_some_and(|node| !is_in_domain(&spread, node));
        self.failure_domain() == FailureDomain::Zone
            && attachable.is_some_and(|names| names.iter().all(is_outside))
    }

    /// Returns the node of an OSD that is up and has a weight.
    pub(super) fn running_on(&self, osd: &Osd<'_>) -> Option<&'a String> {
        let is_used = osd.is_placed() && osd.map?.crush_weight > 0.0 && self.is_up(osd.daemon());
        self.seen.pods.get(&osd.daemon()).filter(|_| is_used)?.node.as_ref()
    }

    /// Returns the existing node of an OSD on a local volume.
    fn home(&self, osd: &Osd<'a>) -> Option<&'a String> {
        osd.claim?.volume.as_ref()?.nodes.iter().flatten().find(|name| self.seen.nodes.contains_key(*name))
    }

    /// Returns the nodes on which the OSD's pod could start now, if there were no other OSDs.
    pub(super) fn nodes_for(&self, osd: &Osd<'a>) -> impl Iterator<Item = (&'a String, &'a NodeFact)> {
        let attachable = osd.claim.and_then(|claim| claim.volume.as_ref()?.nodes.as_ref());
        let all =
            self.seen.nodes.iter().filter(|(_, node)| node.ready && node.fits_osds && !node.is_draining());
        all.filter(move |(name, _)| attachable.is_none_or(|names| names.contains(name)))
    }

    pub(super) fn may_move_to(&self, osd: &Osd<'_>, name: &String, node: &NodeFact) -> bool {
        let spread = self.spread(osd.daemon());
        let is_foreign = |other: &Osd<'_>| other.host() != osd.host();
        is_in_domain(&spread, node)
            && spread.only_node.as_ref().is_none_or(|only| only == name)
            && !(spread.is_apart && self.osds_on(name).any(is_foreign))
    }

    /// Returns the OSDs in the CRUSH hierarchy that run, or last ran, on a node.
    pub(super) fn osds_on(&self, node: &str) -> impl Iterator<Item = &Osd<'a>> {
        self.osds
            .values()
            .filter(move |it| it.is_placed() && self.node_name(it.daemon()).is_some_and(|name| name == node))
    }

    fn count_in_host(&self, osd: &Osd<'_>) -> usize {
        self.osds.values().filter(|it| it.host() == osd.host()).count()
    }

    /// If the pools lack a failure domain and one is free, gives it an OSD that shares its own. Earlier operators
    /// merged CRUSH hosts during drains, and new OSDs may have started on too few nodes.
    fn add_failure_domain(&mut self) -> bool {
        let kind = self.failure_domain();
        let wanted =
            self.spec.pools.iter().chain(&self.spec.filesystem).map(|it| it.replicas).max().unwrap_or(0);
        let staying: Vec<_> = self.osds.values().filter(|osd| osd.counts()).collect();
        let is_short = self.count_domains(kind) < wanted.max(self.replicas_max());
        if kind == FailureDomain::Osd || !is_short || staying.iter().any(|osd| self.running_on(osd).is_none())
        {
            return false;
        }
        // A new OSD may bring the failure domain.
        if staying.len() < self.spec.osds.count as usize {
            return false;
        }
        let domain = |osd: &Osd<'a>| osd.map?.domain(kind);
        let nodes_in_use: BTreeSet<_> = staying.iter().filter_map(|osd| self.running_on(osd)).collect();
        // CRUSH hosts that share a node still need a free one each.
        let promised = (self.count_domains(FailureDomain::Host) as usize).saturating_sub(nodes_in_use.len());
        let is_free = |(name, node): &(&String, &NodeFact)| match location(name, node, &self.ceph.buckets)
            .iter()
            .find(|it| it.kind == kind.as_str())
        {
            _ if kind == FailureDomain::Host => self.osds_on(name).next().is_none(),
            Some(bucket) => staying.iter().all(|it| domain(it) != Some(&bucket.name)),
            None => false,
        };
        let is_spare = |osd: &&&Osd<'a>| {
            osd.is_portable() && staying.iter().any(|it| it.id != osd.id && domain(it) == domain(osd))
        };
        let found = staying.iter().rev().filter(is_spare).find_map(|osd| {
            let skipped = if kind == FailureDomain::Host { promised } else { 0 };
            Some((osd.id, osd.map?.crush_weight, self.nodes_for(osd).filter(is_free).nth(skipped)?))
        });
        let Some(((id, weight, (name, node)), uuid)) = found.zip(self.seen.uuids.first()) else {
            return false;
        };
        let mut buckets = location(name, node, &self.ceph.buckets);
        let note = self.drop_ambiguous(&mut buckets, &[], &self.ceph.buckets);
        buckets[0] = Bucket { kind: "host".into(), name: self.portable_host(uuid) };
        let args = arguments(&buckets);
        let message =
            format!("moving osd.{id} to {}, because the pools lack a failure domain{note}", args.join(" "));
        self.command(
            "OsdPlaced",
            message,
            json!({"prefix": "osd crush create-or-move", "id": id, "weight": weight, "args": args}),
        );
        true
    }
}

fn is_in_domain(spread: &Spread, node: &NodeFact) -> bool {
    spread
        .domain
        .as_ref()
        .is_none_or(|(label, values)| node.labels.get(*label).is_some_and(|it| values.contains(it)))
}

/// Returns a bucket's name, or its hash if that is no valid label value.
fn label_value(name: &str) -> String {
    let is_alphanumeric = |it: char| it.is_ascii_alphanumeric();
    if name.len() <= LABEL_LENGTH_MAX && name.starts_with(is_alphanumeric) && name.ends_with(is_alphanumeric)
    {
        return name.into();
    }
    hex::encode(&Sha256::digest(name)[..8])
}
