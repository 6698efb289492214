//! `Row::FenceNode`: blocklists the addresses of nodes that are out of service, and lifts that again. It is tried only
//! when no other row has an action, so it never delays healing.
//!
//! The taint is the administrator's word that the node is off. Kubernetes then starts its pods elsewhere with the same
//! volumes, so the monitors' own check for signs of life is overridden.

use moncluster_api::FencedNode;

use crate::action::Action;
use crate::decision::Reason;
use crate::observation::{NodeFact, Observation};
use crate::planner::Planner;

/// The schema's limit of `status.fencedNodes`.
const ADDRESSES_MAX: usize = 256;

pub(crate) fn next_action(p: &mut Planner<'_>) -> Option<Action> {
    let (seen, via) = (p.view.observation, p.view.quorum_source?.0.clone());
    let listed = seen.ceph.blocklisted_hosts.as_ref()?;
    let is_on = p.view.cluster.spec().host_failure.is_some_and(|it| it.fence_out_of_service);
    let tainted = |it: &FencedNode| {
        seen.nodes
            .get(&it.node)
            .filter(|node| is_on && node.out_of_service && node.addresses.contains(&it.address))
    };
    let is_due = |it: &FencedNode| {
        !it.address_reused && tainted(it).is_some_and(|node| !is_reused(seen, node, &it.address))
    };
    let mut fences = collect(p, is_on);
    let due: Vec<_> = fences.iter().filter(|it| is_due(it)).map(|it| it.address.clone()).collect();
    fences.retain_mut(|it| {
        // The entry in the blocklist may by now be that of another node, or of an administrator.
        let is_own = is_due(it) || !(it.address_reused || due.contains(&it.address));
        it.blocklisted = is_own && listed.contains(&it.address);
        it.address_reused = !it.blocklisted && !is_due(it);
        it.blocklisted || tainted(it).is_some()
    });
    p.status.fenced_nodes.clone_from(&fences);
    if fences != seen.ceph.recorded_fences {
        return Some(Action::RecordFences { via, fences });
    }
    let FencedNode { node, address, blocklisted, .. } =
        fences.into_iter().find(|it| is_due(it) != it.blocklisted)?;
    Some(Action::SetFence { via, node, address, enabled: !blocklisted })
}

/// Returns the known fences, and those for new taints. A new MonCluster has no status, and a restored store may lack
/// the record, so both count.
fn collect(p: &mut Planner<'_>, is_on: bool) -> Vec<FencedNode> {
    let seen = p.view.observation;
    let off = seen.nodes.iter().filter(|(_, node)| is_on && node.out_of_service && !node.ready);
    let new = off.flat_map(|(name, node)| {
        node.addresses.iter().map(move |address| FencedNode {
            node: name.clone(),
            address: address.clone(),
            blocklisted: false,
            address_reused: is_reused(seen, node, address),
        })
    });
    let mut all: Vec<FencedNode> = Vec::new();
    for fence in seen.status.fenced_nodes.iter().chain(&seen.ceph.recorded_fences).cloned().chain(new) {
        if all.iter().all(|it| (&it.node, &it.address) != (&fence.node, &fence.address)) {
            all.push(fence);
        }
    }
    if let Some(FencedNode { node, address, .. }) = all.get(ADDRESSES_MAX) {
        let text = format!(
            "node {node} is not fenced, because {ADDRESSES_MAX} addresses already are: run `ceph node fence {address}`"
        );
        p.emit_event(Reason::NodeFenced, None, text);
    }
    all.truncate(ADDRESSES_MAX);
    all
}

/// A cloud may give the address to a new node while the old Node object still exists.
fn is_reused(seen: &Observation, old: &NodeFact, address: &String) -> bool {
    let mut others =
        seen.nodes.values().filter(|node| !node.out_of_service && node.addresses.contains(address));
    others.any(|node| node.ready || node.created > old.created)
}
