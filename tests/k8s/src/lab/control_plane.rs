//! etcd, the API server, the controller manager, the scheduler, CoreDNS, and a kube-proxy for the test clients.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use moncluster_wait as wait;
use serde_json::json;

use super::network::SERVER;
use super::{CONTROL, Lab, network, process};
use crate::kube;

/// Seconds without a heartbeat after which a node is NotReady. Kubernetes' default of 40 to 50 would slow down the
/// scenarios that wait for it.
const NODE_GRACE_S: u32 = 16;

/// The socket on which `kubectl proxy` serves the API, to root only.
pub(super) const API_SOCKET: &str = "api.sock";

/// Starts the control plane, and returns when the API server is ready.
pub(super) fn start(lab: &Lab) -> Result<()> {
    let mut etcd = Command::new(lab.program("etcd"));
    // etcd's data need not survive a power cut. This leaves the disk's bandwidth to the monitors.
    etcd.arg("--data-dir").arg(lab.path("etcd")).args([
        "--unsafe-no-fsync",
        "--listen-client-urls=http://127.0.0.1:2379",
        "--advertise-client-urls=http://127.0.0.1:2379",
        "--listen-peer-urls=http://127.0.0.1:2380",
    ]);
    process::start(&lab.folder, CONTROL, "etcd", &mut etcd)?;

    let mut server = Command::new(lab.program("kube-apiserver"));
    server.args([
        "--etcd-servers=http://127.0.0.1:2379",
        "--bind-address=0.0.0.0",
        &format!("--advertise-address={SERVER}"),
        "--secure-port=6443",
        "--tls-cert-file=pki/apiserver.crt",
        "--tls-private-key-file=pki/apiserver.key",
        "--client-ca-file=pki/ca.crt",
        "--authorization-mode=Node,RBAC",
        "--service-account-key-file=pki/tokens.pub",
        "--service-account-signing-key-file=pki/tokens.key",
        "--service-account-issuer=https://kubernetes.default.svc",
        &format!("--service-cluster-ip-range={}", network::families("10.96.0.0/16", "fd96::/112").join(",")),
        "--kubelet-client-certificate=pki/admin.crt",
        "--kubelet-client-key=pki/admin.key",
        "--kubelet-certificate-authority=pki/ca.crt",
        "--kubelet-preferred-address-types=InternalIP",
        "--allow-privileged",
        "--cert-dir=certs",
    ]);
    process::start(&lab.folder, CONTROL, "apiserver", &mut server)?;
    wait::until("the API server to be ready", Duration::from_secs(120), || {
        Ok(lab.kubectl().args(["get", "--raw", "/readyz"]).output()?.status.success().then_some(()))
    })?;

    let mut reader = Command::new(lab.program("kubectl"));
    reader.args(["--kubeconfig=pki/admin.kubeconfig", "proxy", "--unix-socket", API_SOCKET]);
    process::start(&lab.folder, CONTROL, "api-socket", &mut reader)?;
    let mut manager = Command::new(lab.program("kube-controller-manager"));
    manager.args([
        "--kubeconfig=pki/manager.kubeconfig",
        "--service-account-private-key-file=pki/tokens.key",
        "--root-ca-file=pki/ca.crt",
        "--use-service-account-credentials=true",
        "--leader-elect=false",
        &format!("--node-monitor-grace-period={NODE_GRACE_S}s"),
    ]);
    process::start(&lab.folder, CONTROL, "manager", &mut manager)?;
    let mut scheduler = Command::new(lab.program("kube-scheduler"));
    scheduler.args(["--kubeconfig=pki/scheduler.kubeconfig", "--leader-elect=false"]);
    process::start(&lab.folder, CONTROL, "scheduler", &mut scheduler)?;
    start_dns(lab)
}

/// Starts CoreDNS outside the nodes, so that it survives them. It refuses names outside `cluster.local`.
fn start_dns(lab: &Lab) -> Result<()> {
    let plugin = "kubernetes {\n    kubeconfig pki/admin.kubeconfig\n  }";
    std::fs::write(lab.path("Corefile"), format!("cluster.local {{\n  bind {SERVER}\n  {plugin}\n}}\n"))?;
    process::start(&lab.folder, CONTROL, "dns", &mut Command::new(lab.program("coredns")))
}

/// Routes Service addresses in the control plane's namespace, where the test clients run. kube-proxy waits half a
/// minute for a Node object with its name, so one is created temporarily.
pub(super) fn route_services(lab: &Lab) -> Result<()> {
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": "ctl"},
        "spec": {"unschedulable": true},
        "status": {"addresses": [{"type": "InternalIP", "address": SERVER}]},
    });
    kube::run_with_input(lab.kubectl().args(["create", "-f", "-"]), node.to_string().as_bytes())?;
    let mut proxy = proxy(lab, "ctl");
    process::start(&lab.folder, CONTROL, "ctl.proxy", &mut proxy)?;
    let routed = wait::until("services to be reachable", Duration::from_secs(45), || {
        Ok(network::services_are_routed().then_some(()))
    });
    super::run(lab.kubectl().args(["delete", "node", "ctl"]))?;
    routed
}

/// Builds the kube-proxy command for one namespace.
pub(super) fn proxy(lab: &Lab, name: &str) -> Command {
    let mut proxy = Command::new(lab.program("kube-proxy"));
    proxy.args([
        "--kubeconfig=pki/proxy.kubeconfig",
        &format!("--hostname-override={name}"),
        "--proxy-mode=iptables",
        &format!("--cluster-cidr={}", network::families("10.88.0.0/16", "fd88::/16").join(",")),
        // The conntrack settings are global to the machine.
        "--conntrack-max-per-core=0",
        "--conntrack-tcp-timeout-established=0",
        "--conntrack-tcp-timeout-close-wait=0",
    ]);
    proxy
}
