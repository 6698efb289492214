//! Brings the portable OSDs of a CRUSH host back onto one node, as after an interrupted drain. A host on two nodes
//! may leave none for another host.
//!
//! The scheduler only prefers the host's node, which may lack the room. So each OSD is evicted once per split.

use moncluster_api::storage::FailureDomain;

use super::Planner;
use super::osds::Osd;
use crate::Action;

impl<'a> Planner<'a> {
    /// Evicts one OSD from the node that has the smaller part of its host. Returns whether it does.
    pub(super) fn rejoin_host(&mut self) -> bool {
        let is_budget_open = self.ceph.pools.values().all(|it| it.size > it.min_size);
        let found = self.osds.values().filter(|osd| is_budget_open && osd.counts()).find_map(|osd| {
            let (pod, own) = (self.seen.pods.get(&osd.daemon())?, self.running_on(osd)?);
            self.rejoin_pod_uid(osd).filter(|uid| *uid == pod.uid)?;
            let count = |node| self.in_host(osd).filter(|it| self.running_on(it) == Some(node)).count();
            let mut others =
                self.nodes_for(osd).filter(|(name, _)| *name != own && count(*name) >= count(own));
            others
                .any(|(name, node)| self.may_move_to(osd, name, node))
                .then(|| (osd.daemon(), pod.uid.clone()))
        });
        let Some((daemon, uid)) = found else { return false };
        let message = format!("moving osd.{} to the other OSDs of its CRUSH host", daemon.index);
        self.out.change("OsdRescheduled", message, vec![Action::Evict { name: self.pod_name(daemon), uid }]);
        true
    }

    /// Returns the pod that the OSD had when its host was split. A split that the operator has not seen happen is only
    /// reported, so that an upgrade of the operator restarts no OSD.
    pub(super) fn rejoin_pod_uid(&self, osd: &Osd<'_>) -> Option<String> {
        let has_moved = |it: &Osd<'_>| {
            it.previous
                .and_then(|was| was.node.as_ref())
                .is_some_and(|was| Some(was) != self.node_name(it.daemon()))
        };
        let known = osd.previous.filter(|_| self.is_split(osd))?.rejoin_pod_uid.clone();
        known.or_else(|| {
            self.seen
                .pods
                .get(&osd.daemon())
                .filter(|_| self.in_host(osd).any(has_moved))
                .map(|pod| pod.uid.clone())
        })
    }

    pub(super) fn is_split(&self, osd: &Osd<'_>) -> bool {
        let mut nodes = self.in_host(osd).filter_map(|it| self.node_name(it.daemon()));
        self.failure_domain() == FailureDomain::Host
            && osd.is_portable()
            && nodes.any(|it| Some(it) != self.node_name(osd.daemon()))
    }

    fn in_host(&self, osd: &Osd<'_>) -> impl Iterator<Item = &Osd<'a>> {
        self.osds.values().filter(move |it| it.is_placed() && it.should_run() && it.host() == osd.host())
    }
}
