//! Checks for spare nodes. Only the scheduler knows for certain that a pod fits; these checks detect when it
//! cannot.

use std::collections::BTreeSet;

use moncluster_api::MemberName;

use crate::observation::{ClaimFact, NodeFact};
use crate::view::View;

/// Returns whether some node could run a new member.
pub(crate) fn has_spare(view: &View<'_>) -> bool {
    spare(view).any(|(_, node)| !node.no_volume)
}

/// Returns advice for the administrator if there is no spare node.
pub(crate) fn advice(view: &View<'_>) -> String {
    let spec = view.cluster.spec();
    let template = &spec.storage.volume_claim_template;
    let size = &template.resources.requests.storage;
    let class =
        template.storage_class_name.as_ref().map_or_else(String::new, |it| format!(" in storage class {it}"));
    let nodes = || view.observation.nodes.values();
    match spare(view).next() {
        Some((name, _)) => format!(
            "node {name} has no free volume of {size}{class}: add one, delete a PVC that is retained there, add another \
             node, or correct spec.storage; with localStorage, check the node's provisioner pod instead"
        ),
        None if nodes().any(|node| node.fits) && !nodes().any(|node| is_allowed(view, node)) => {
            format!(
                "no node has the label {}: label the nodes, or correct placement.topologyKey",
                spec.placement.topology_key
            )
        }
        None if nodes().all(|node| node.fits) => "add or uncordon a node that has no monitor".into(),
        None => "add or uncordon a node that has no monitor and matches spec.placement".into(),
    }
}

/// Returns whether a new pod of this member, built from the spec, could be scheduled now.
pub(crate) fn can_restart(view: &View<'_>, name: &MemberName) -> bool {
    candidate_nodes(view, name).any(|node| is_usable(view, node))
}

/// Returns whether the spec excludes all nodes on which this member's volume can be used.
pub(crate) fn must_move(view: &View<'_>, name: &MemberName) -> bool {
    !candidate_nodes(view, name).any(|node| is_allowed(view, node))
}

/// Returns the nodes on which a member's volume can be used, except in failure domains that other members occupy.
fn candidate_nodes<'v>(
    view: &'v View<'_>,
    name: &MemberName,
) -> impl Iterator<Item = &'v NodeFact> + use<'v> {
    let tied = view.store(name).and_then(|claim| claim.nodes.as_ref());
    let others = view.voters.iter().filter(|other| *other != name && view.cluster.spread_required());
    let taken: BTreeSet<&str> = others.filter_map(|other| domain_of(view, other)).collect();
    let nodes = view.observation.nodes.iter();
    nodes
        .filter(move |(name, node)| {
            tied.is_none_or(|tied| tied.contains(name)) && !taken.contains(domain(name, node))
        })
        .map(|(_, node)| node)
}

/// Returns the former member whose retained PVC holds the only volume of an otherwise spare node.
pub(crate) fn blocking_retained_claim<'a>(view: &View<'a>) -> Option<&'a MemberName> {
    let wanted: BTreeSet<&String> = spare(view).map(|(name, _)| name).collect();
    let mut kept = view
        .observation
        .claims
        .iter()
        .filter(|(name, claim)| claim.retired_until.is_some() && !claim.deleting && !view.is_voter(name));
    let holds = |claim: &ClaimFact| claim.nodes.iter().flatten().any(|node| wanted.contains(node));
    kept.find(|(_, claim)| holds(claim)).map(|(name, _)| name)
}

/// Returns the nodes that could run a new member if they had a volume.
///
/// If monitors must not share a failure domain, the domains of all members count as occupied. That includes an
/// outgoing member, whose pod may still exist.
fn spare<'v>(view: &'v View<'_>) -> impl Iterator<Item = (&'v String, &'v NodeFact)> {
    let taken: BTreeSet<&str> = match view.cluster.spread_required() {
        true => view
            .observation
            .status
            .members
            .iter()
            .filter_map(|member| domain_of(view, &member.name))
            .collect(),
        false => BTreeSet::new(),
    };
    let nodes = view.observation.nodes.iter();
    nodes.filter(move |(name, node)| is_usable(view, node) && !taken.contains(domain(name, node)))
}

/// Returns a member's current or last failure domain.
pub(crate) fn domain_of<'a>(view: &View<'a>, name: &MemberName) -> Option<&'a str> {
    let member = view.observation.status.member(name)?;
    let pod = view.observation.pods.get(name).and_then(|pod| pod.node.as_ref());
    let node = pod.or(member.node_name.as_ref())?;
    match view.observation.nodes.get(node) {
        Some(fact) => Some(domain(node, fact)),
        None => Some(node),
    }
}

/// Returns a node's failure domain, or `None` for a deleted node.
pub(crate) fn domain_of_node<'a>(view: &View<'a>, node: &'a str) -> Option<&'a str> {
    Some(domain(node, view.observation.nodes.get(node)?))
}

/// Returns whether a member's replacement would find a node: a spare one, or the member's own.
pub(crate) fn has_place(view: &View<'_>, name: &MemberName) -> bool {
    has_spare(view) || can_give_up_node(view, name)
}

/// Returns whether a member can be stopped, so that its replacement gets its node. If it is in quorum, the others must
/// hold that meanwhile, so none of them may be about to be drained.
pub(crate) fn can_give_up_node(view: &View<'_>, name: &MemberName) -> bool {
    let seen = view.observation;
    let stays = |other: &MemberName| {
        seen.pods.get(other).is_none_or(|pod| {
            !pod.deleting && pod.node.as_ref().and_then(|it| seen.nodes.get(it)).is_none_or(|it| !it.cordoned)
        })
    };
    let is_dispensable = !view.in_quorum.contains(name)
        || view.voters.len() >= 3 && view.others_in_quorum(name) && view.voters.iter().all(stays);
    is_dispensable && own_node(view, name).is_some_and(|(_, node)| is_usable(view, node) && !node.no_volume)
}

/// Returns advice for the administrator if a member's replacement would find no node.
pub(crate) fn advice_for(view: &View<'_>, name: &MemberName) -> String {
    let own = match own_node(view, name) {
        None => return advice(view),
        Some((node, fact)) if !is_usable(view, fact) => format!("its own node {node} is not usable now"),
        Some((node, fact)) if fact.no_volume => {
            format!(
                "its own node {node} has no free volume: add one or, with localStorage, check the node's provisioner pod"
            )
        }
        Some(_) => {
            "it gives up its own node only among three or more members, none on a cordoned node".into()
        }
    };
    format!("{}; {own}", advice(view))
}

/// Returns a member's current or last node, if that exists.
fn own_node<'a>(view: &View<'a>, name: &MemberName) -> Option<(&'a String, &'a NodeFact)> {
    let seen = view.observation;
    let current = seen.pods.get(name).and_then(|pod| pod.node.as_ref());
    seen.nodes.get_key_value(current.or_else(|| seen.status.member(name)?.node_name.as_ref())?)
}

/// Returns the voter to replace if two share a failure domain.
pub(crate) fn crowded(view: &View<'_>) -> Option<MemberName> {
    let mut members: Vec<_> = view.voters.iter().collect();
    // The leader is kept, or else the older member.
    members.sort_by_key(|name| (Some(*name) != view.leader(), name.index(), (*name).clone()));
    let mut taken = BTreeSet::new();
    let crowding =
        members.into_iter().filter(|name| domain_of(view, name).is_some_and(|at| !taken.insert(at)));
    crowding.last().cloned()
}

fn domain<'a>(name: &'a str, node: &'a NodeFact) -> &'a str {
    node.topology.as_deref().unwrap_or(name)
}

/// The scheduler ignores anti-affinity on nodes that lack the topology label, so a mistyped key would let members
/// share a node. A key that members already run with is accepted as it is.
fn is_allowed(view: &View<'_>, node: &NodeFact) -> bool {
    let key = &view.cluster.spec().placement.topology_key;
    let last_good = view.observation.status.rollout.last_good.as_ref();
    node.fits && (node.topology.is_some() || last_good.is_none_or(|it| it.placement.topology_key == *key))
}

fn is_usable(view: &View<'_>, node: &NodeFact) -> bool {
    is_allowed(view, node) && node.ready && !node.cordoned && !node.out_of_service && !node.deleting
}
