//! The addresses that a node itself has in the pod network.
//!
//! A mount on the host network reaches a monitor's Service from one of them, and Ceph then knows the client by it.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Node, Pod};

/// Returns whether the network plugin gives each node the range of its `spec.podCIDRs`, as far as these pods show.
/// Calico and Cilium may ignore that field, and the addresses in it then belong to pods of any node.
pub(super) fn are_in_use(nodes: &[Arc<Node>], pods: &[Arc<Pod>]) -> bool {
    let placed = pods.iter().filter_map(|pod| {
        let name = pod.spec.as_ref()?.node_name.as_ref()?;
        let node = nodes.iter().find(|it| it.metadata.name.as_ref() == Some(name))?;
        let ip = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
        Some(ranges(node).any(|range| contains(range, ip)).then_some(name))
    });
    // A single node may match by chance.
    placed.collect::<Option<BTreeSet<_>>>().is_some_and(|names| names.len() > 1)
}

/// Returns the second address of each of a node's ranges, which is its bridge's, and the first, which is Flannel's.
pub(super) fn node_addresses(node: &Node) -> impl Iterator<Item = String> {
    let second = |first| match first {
        IpAddr::V4(it) => IpAddr::V4(it | Ipv4Addr::from_bits(1)),
        IpAddr::V6(it) => IpAddr::V6(it | Ipv6Addr::from_bits(1)),
    };
    ranges(node).flat_map(move |(first, _)| [second(first), first]).map(|it| it.to_string())
}

/// Returns the first address and the prefix length of each range. The API server rejects an invalid one.
fn ranges(node: &Node) -> impl Iterator<Item = (IpAddr, u32)> {
    node.spec.iter().flat_map(|it| it.pod_cidrs.iter().flatten()).filter_map(|text| {
        let (first, length) = text.split_once('/')?;
        Some((first.parse().ok()?, length.parse().ok()?))
    })
}

fn contains((first, length): (IpAddr, u32), ip: IpAddr) -> bool {
    match (first, ip) {
        (IpAddr::V4(first), IpAddr::V4(ip)) => (first.to_bits() ^ ip.to_bits()).leading_zeros() >= length,
        (IpAddr::V6(first), IpAddr::V6(ip)) => (first.to_bits() ^ ip.to_bits()).leading_zeros() >= length,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    fn node(number: u8) -> Arc<Node> {
        let ranges = [format!("10.0.{number}.0/24"), format!("fd00:{number}::/64")];
        let node = json!({"metadata": {"name": format!("n{number}")}, "spec": {"podCIDRs": ranges}});
        Arc::new(from_value(node).unwrap())
    }

    #[test]
    fn ranges_count_only_if_all_pods_are_in_those_of_their_nodes() {
        let check = |ips: &[&str]| {
            let pods = ips.iter().zip(1..).map(|(ip, number)| {
                let spec = json!({"containers": [], "nodeName": format!("n{number}")});
                Arc::new(from_value(json!({"spec": spec, "status": {"podIP": ip}})).unwrap())
            });
            are_in_use(&[1, 2, 3].map(node), &pods.collect::<Vec<_>>())
        };
        assert!(check(&["10.0.1.255", "fd00:2::9", ""]));
        assert!(!check(&["10.0.1.7", "10.0.2.7", "10.0.2.8"]));
        assert!(!check(&["10.0.1.7"]) && !check(&[]));
    }

    #[test]
    fn a_node_has_two_addresses_in_each_range() {
        assert!(node_addresses(&node(1)).eq(["10.0.1.1", "10.0.1.0", "fd00:1::1", "fd00:1::"]));
        assert_eq!(node_addresses(&Node::default()).count(), 0);
    }
}
