//! `Row::FenceNode`: blocklists the addresses of nodes that are out of service, and lifts that again. It is tried only
//! when no other row has an action, so it never delays healing.
//!
//! The taint is the administrator's word that the node is off. Kubernetes then starts its pods elsewhere with the same
//! volumes, so the monitors' own check for signs of life is overridden.

use moncluster_api::FencedNode;

use crate::action::Action;
use crate::decision::Reason;
use crate::observation::NodeFact;
use crate::planner::Planner;

/// The schema's limit of `status.fencedNodes`.
const ADDRESSES_MAX: usize = 256;

pub(crate) fn next_action(p: &mut Planner<'_>) -> Option<Action> {
    let (seen, via) = (p.view.observation, p.view.quorum_source?.0.clone());
    let is_on = p.view.cluster.spec().host_failure.is_some_and(|it| it.fence_out_of_service);
    // A cloud may give the address to a new node while the old Node object still exists.
    let is_due = |address: &String| {
        let with_it = || seen.nodes.values().filter(|node| node.addresses.contains(address));
        is_on && with_it().any(|node| node.out_of_service) && !with_it().any(is_in_service)
    };
    if let Some(listed) = &seen.ceph.blocklisted_hosts {
        p.status.fenced_nodes.retain(|it| is_due(&it.address) || listed.contains(&it.address));
        for entry in &mut p.status.fenced_nodes {
            entry.blocklisted = listed.contains(&entry.address);
        }
        if let Some(entry) = p.status.fenced_nodes.iter().find(|it| is_due(&it.address) != it.blocklisted) {
            let FencedNode { node, address, blocklisted } = entry.clone();
            return Some(Action::SetFence { via, node, address, enabled: !blocklisted });
        }
    }
    let off = seen.nodes.iter().filter(|(_, node)| node.out_of_service && !node.ready);
    let (node, address) = off
        .flat_map(|(name, node)| node.addresses.iter().map(move |address| (name.clone(), address.clone())))
        .find(|(_, address)| {
            is_due(address) && p.status.fenced_nodes.iter().all(|it| it.address != *address)
        })?;
    if p.status.fenced_nodes.len() >= ADDRESSES_MAX {
        let text = format!(
            "node {node} is not fenced, because {ADDRESSES_MAX} addresses already are: run `ceph node fence {address}`"
        );
        p.emit_event(Reason::NodeFenced, None, text);
        return None;
    }
    p.status.fenced_nodes.push(FencedNode {
        node: node.clone(),
        address: address.clone(),
        blocklisted: false,
    });
    Some(Action::SetFence { via, node, address, enabled: true })
}

const fn is_in_service(node: &NodeFact) -> bool {
    node.ready && !node.out_of_service
}
