//! The lab's network: namespaces, one bridge, a veth pair for every node, and static routes between their pods.

use std::process::Command;

use anyhow::Result;

use super::{CONTROL, output, run};

/// The API server's address.
pub(crate) const SERVER: &str = "10.77.0.1";

/// Returns a node's network namespace.
pub(super) fn namespace(number: usize) -> String {
    format!("mcl-n{number}")
}

/// Returns a node's IPv4 address.
fn address(number: usize) -> String {
    format!("10.77.0.1{number}")
}

/// Returns the IPv4 range of a node's pods.
pub(super) fn pods(number: usize) -> String {
    format!("10.88.{number}.0/24")
}

/// Returns whether IPv6 is enabled beside IPv4. Not every kernel supports that.
pub(crate) fn is_dual_stack() -> bool {
    std::env::var_os("DUAL_STACK").is_some()
}

/// Returns one value for each enabled IP family.
pub(super) fn families<T>(v4: T, v6: T) -> Vec<T> {
    if is_dual_stack() { vec![v4, v6] } else { vec![v4] }
}

/// Returns all addresses of a node. Even-numbered nodes and their pods have IPv6 first.
pub(super) fn addresses(number: usize) -> Vec<String> {
    let mut all = families(address(number), format!("fd77::1{number}"));
    if number.is_multiple_of(2) {
        all.reverse();
    }
    all
}

pub(super) fn pod_ranges(number: usize) -> Vec<String> {
    families(pods(number), format!("fd88:{number}::/64"))
}

/// The address range of load balancers. No interface has these addresses; the nodes route them.
pub(super) const LOAD_BALANCER_RANGE: &str = "10.99.0.0/24";

/// Creates a namespace outside the cluster. It is linked to the first node, and has a route only for the load
/// balancers and the nodes, not for pods or Services.
pub(super) fn create_outside(nodes: usize) -> Result<String> {
    let (outside, node) = ("mcl-out", namespace(1));
    let there = output(ip().args(["netns", "list"]))?;
    if !there.lines().any(|line| line.split(' ').next() == Some(outside)) {
        run(ip().args(["netns", "add", outside]))?;
        run(ip()
            .args(["link", "add", "out", "netns", &node, "type", "veth"])
            .args(["peer", "name", "eth0", "netns", outside]))?;
        run_ip(&node, "addr add 10.78.0.1/24 dev out")?;
        run_ip(&node, "link set out up")?;
        run_ip(outside, "link set lo up")?;
        run_ip(outside, "addr add 10.78.0.2/24 dev eth0")?;
        run_ip(outside, "link set eth0 up")?;
        run_ip(outside, &format!("route add {LOAD_BALANCER_RANGE} via 10.78.0.1"))?;
        run_ip(outside, "route add 10.77.0.0/24 via 10.78.0.1")?;
        for other in 2..=nodes {
            run_ip(&namespace(other), &format!("route add 10.78.0.0/24 via {}", address(1)))?;
        }
    }
    Ok(outside.to_owned())
}

/// Returns the reason why network namespaces cannot be used here, if any.
pub(super) fn unavailable_reason() -> Option<String> {
    let probe = "mcl-probe";
    let made = run(ip().args(["netns", "add", probe]));
    let _ = ip().args(["netns", "del", probe]).output();
    made.err().map(|error| format!("cannot create network namespaces: {error:#}"))
}

/// Creates the whole network.
pub(super) fn create(nodes: usize) -> Result<()> {
    run(ip().args(["netns", "add", CONTROL]))?;
    run_ip(CONTROL, "link set lo up")?;
    run_ip(CONTROL, "link add br0 type bridge")?;
    run_ip(CONTROL, &format!("addr add {SERVER}/24 dev br0"))?;
    run_ip(CONTROL, "link set br0 up")?;
    // The kernel looks up a route before Service addresses are translated to pod addresses.
    run_ip(CONTROL, "route add 10.96.0.0/16 dev br0")?;
    run_ip(CONTROL, &format!("route add {LOAD_BALANCER_RANGE} dev br0"))?;
    for number in 1..=nodes {
        let (node, cable) = (namespace(number), veth_name(number));
        run(ip().args(["netns", "add", &node]))?;
        run_ip(&node, "link set lo up")?;
        run(ip()
            .args(["link", "add", &cable, "netns", CONTROL, "type", "veth"])
            .args(["peer", "name", "eth0", "netns", &node]))?;
        run_ip(CONTROL, &format!("link set {cable} master br0 up"))?;
        run_ip(&node, &format!("addr add {}/24 dev eth0", address(number)))?;
        run_ip(&node, "link set eth0 up")?;
        run_ip(&node, &format!("route add default via {SERVER}"))?;
        run_ip(CONTROL, &format!("route add {} via {}", pods(number), address(number)))?;
        run(enter(&node).args(["sysctl", "-qw", "net.ipv4.ip_forward=1"]))?;
        for other in (1..=nodes).filter(|other| *other != number) {
            run_ip(&node, &format!("route add {} via {}", pods(other), address(other)))?;
        }
    }
    if is_dual_stack() { add_ipv6(nodes) } else { Ok(()) }
}

fn add_ipv6(nodes: usize) -> Result<()> {
    run_ip(CONTROL, "addr add fd77::1/64 dev br0 nodad")?;
    run_ip(CONTROL, "route add fd96::/112 dev br0")?;
    let route_to = |node| format!("route add fd88:{node}::/64 via fd77::1{node}");
    for number in 1..=nodes {
        let node = namespace(number);
        run_ip(&node, &format!("addr add fd77::1{number}/64 dev eth0 nodad"))?;
        run_ip(&node, "route add default via fd77::1")?;
        run_ip(CONTROL, &route_to(number))?;
        run(enter(&node).args(["sysctl", "-qw", "net.ipv6.conf.all.forwarding=1"]))?;
        (1..=nodes).filter(|other| *other != number).try_for_each(|other| run_ip(&node, &route_to(other)))?;
    }
    Ok(())
}

/// Disconnects a node.
pub(super) fn disconnect(number: usize) -> Result<()> {
    run_ip(CONTROL, &format!("link set {} down", veth_name(number)))
}

/// Reconnects a node.
pub(super) fn reconnect(number: usize) -> Result<()> {
    run_ip(CONTROL, &format!("link set {} up", veth_name(number)))
}

/// Removes all of the lab's namespaces.
pub(super) fn remove() -> Result<()> {
    for name in output(ip().args(["netns", "list"]))?.lines().filter_map(|line| line.split(' ').next()) {
        if name.starts_with("mcl-") {
            run(ip().args(["netns", "del", name]))?;
        }
    }
    Ok(())
}

/// Returns whether kube-proxy has made Services reachable from the control plane's namespace.
pub(super) fn services_are_routed() -> bool {
    enter(CONTROL).args(["iptables", "-t", "nat", "-S", "KUBE-SERVICES"]).output().is_ok_and(|rules| {
        rules.status.success() && String::from_utf8_lossy(&rules.stdout).contains("-j KUBE-SVC-")
    })
}

fn veth_name(number: usize) -> String {
    format!("c{number}")
}

fn run_ip(namespace: &str, words: &str) -> Result<()> {
    run(ip().args(["-n", namespace]).args(words.split(' ')))
}

pub(super) fn enter(namespace: &str) -> Command {
    let mut command = Command::new("nsenter");
    command.arg(format!("--net=/run/netns/{namespace}"));
    command
}

fn ip() -> Command {
    Command::new("ip")
}
