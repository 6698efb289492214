//! One node: containerd, kubelet, kube-proxy.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use moncluster_wait as wait;
use serde_json::json;

use super::{Lab, cgroup, control_plane, leftovers, network, node_name, process, run};

/// Runs `"$@"` with the directory `$0` as /var/lib/kubelet, and with the shared mounts that a CSI driver needs. The
/// DaemonSet of a driver has one path for all nodes, so each node then needs a mount namespace of its own.
const WITH_OWN_MOUNTS: &str =
    r#"mkdir -p /var/lib/kubelet; mount --bind "$0" /var/lib/kubelet; mount --make-rshared /; exec "$@""#;
/// Runs `"$@"` with the directory `$0` at the path `$1`, which is the same on all nodes.
const WITH_OWN_DISK: &str = r#"mount --bind "$0" "$1"; shift; exec "$@""#;
/// A file that marks a node with its own mount namespace.
const OWN_MOUNTS: &str = "own-mounts";

/// Returns a node's data directory.
pub(super) fn folder(lab: &Lab, number: usize) -> PathBuf {
    lab.path(&node_name(number))
}

/// Writes a node's configuration.
pub(super) fn prepare(lab: &Lab, number: usize) -> Result<()> {
    let folder = folder(lab, number);
    for name in ["cni", "kubelet", "run", "disks", "log"] {
        fs::create_dir_all(folder.join(name))?;
    }
    // Not by default, because the namespace has copies of the mounts of other tests that run on this machine.
    if crate::csi::images().is_some() {
        fs::write(folder.join(OWN_MOUNTS), "")?;
    }
    cgroup::create(number)?;
    let ranges: Vec<_> = network::pod_ranges(number).iter().map(|range| json!([{"subnet": range}])).collect();
    let cni = json!({
        "cniVersion": "1.0.0", "name": "lab",
        "plugins": [
            {"type": "bridge", "bridge": "cni0", "isGateway": true, "ipMasq": false, "hairpinMode": true, "ipam": {
                "type": "host-local",
                "ranges": ranges,
                "routes": network::families(json!({"dst": "0.0.0.0/0"}), json!({"dst": "::/0"})),
                "dataDir": folder.join("ipam"),
            }},
            {"type": "portmap", "capabilities": {"portMappings": true}},
        ],
    });
    fs::write(folder.join("cni/10-lab.conflist"), cni.to_string())?;
    fs::write(folder.join("containerd.toml"), containerd(lab, number))?;
    fs::write(folder.join("kubelet.yaml"), kubelet(lab, number).to_string())?;
    Ok(())
}

/// Starts containerd.
pub(super) fn start_runtime(lab: &Lab, number: usize) -> Result<()> {
    let mut containerd = Command::new("containerd");
    if folder(lab, number).join(OWN_MOUNTS).exists() {
        containerd = Command::new("unshare");
        containerd.args(["--mount", "sh", "-ec", WITH_OWN_MOUNTS]);
        containerd.arg(folder(lab, number).join("kubelet")).arg("containerd");
    } else if let Some(disk) = lab.system_disk(number) {
        containerd = Command::new("unshare");
        containerd
            .args(["--mount", "sh", "-ec", WITH_OWN_DISK])
            .arg(disk)
            .arg(lab.stores())
            .arg("containerd");
    }
    containerd.arg("-c").arg(folder(lab, number).join("containerd.toml"));
    process::start(
        &lab.folder,
        &network::namespace(number),
        &format!("n{number}.containerd"),
        &mut containerd,
    )
}

/// Loads images, and starts the kubelet and kube-proxy.
pub(super) fn join(lab: &Lab, number: usize, images: &[PathBuf]) -> Result<()> {
    wait::until("containerd to answer", Duration::from_secs(30), || {
        Ok(ctr(lab, number).arg("version").output()?.status.success().then_some(()))
    })?;
    for image in images {
        run(ctr(lab, number).args(["images", "import"]).arg(image))
            .with_context(|| format!("node n{number} cannot load {}", image.display()))?;
    }
    let (name, namespace) = (node_name(number), network::namespace(number));
    let mut kubelet = Command::new(lab.program("kubelet"));
    let has_own_mounts = folder(lab, number).join(OWN_MOUNTS).exists();
    if has_own_mounts || lab.system_disk(number).is_some() {
        let runtime =
            process::pid(&lab.path(&format!("{name}.containerd.pid"))).context("containerd has exited")?;
        kubelet = Command::new("nsenter");
        kubelet
            .args(["--mount", "--wd", &format!("--target={}", runtime.as_raw_nonzero())])
            .arg(lab.program("kubelet"));
    }
    if !has_own_mounts {
        kubelet.arg("--root-dir").arg(folder(lab, number).join("kubelet"));
    }
    kubelet.arg("--config").arg(folder(lab, number).join("kubelet.yaml"));
    kubelet.args([
        &format!("--kubeconfig=pki/{name}.kubeconfig"),
        &format!("--hostname-override={name}"),
        &format!("--node-ip={}", network::addresses(number).join(",")),
    ]);
    process::start(&lab.folder, &namespace, &format!("{name}.kubelet"), &mut kubelet)?;
    process::start(&lab.folder, &namespace, &format!("{name}.proxy"), &mut control_plane::proxy(lab, &name))
}

/// Kills every process of a node.
pub(super) fn kill(lab: &Lab, number: usize) -> Result<()> {
    for program in ["kubelet", "proxy", "containerd"] {
        process::kill(&lab.folder, &format!("n{number}.{program}"));
    }
    // Shims outlive containerd, and containers their shims.
    process::kill_by_argument("containerd-shim", &folder(lab, number).display().to_string())?;
    wait::until("a node's processes to exit", Duration::from_secs(20), || {
        cgroup::kill(number);
        let alive = ["kubelet", "proxy", "containerd"];
        Ok((!alive.iter().any(|program| process::is_running(&lab.folder, &format!("n{number}.{program}"))))
            .then_some(()))
    })
}

/// Removes the state that a power cut would lose: mounts, sockets and container state.
pub(super) fn clear_memory(lab: &Lab, number: usize) -> Result<()> {
    let folder = folder(lab, number);
    leftovers::unmount(&folder)?;
    fs::remove_dir_all(folder.join("run"))?;
    fs::create_dir_all(folder.join("run"))?;
    Ok(())
}

/// Builds a `ctr` command for a node's containerd.
pub(super) fn ctr(lab: &Lab, number: usize) -> Command {
    let mut command = Command::new("ctr");
    command.arg("-a").arg(folder(lab, number).join("run/containerd.sock")).args(["-n", "k8s.io"]);
    command
}

fn containerd(lab: &Lab, number: usize) -> String {
    let folder = folder(lab, number);
    let folder = folder.display();
    format!(
        r#"version = 2
root = "{folder}/containerd"
state = "{folder}/run/containerd"
[grpc]
  address = "{folder}/run/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:lab"
  restrict_oom_score_adj = true
  disable_apparmor = true
  netns_mounts_under_state_dir = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "{folder}/cni"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
"#
    )
}

/// Returns the kubelet's configuration as JSON, which is valid YAML.
fn kubelet(lab: &Lab, number: usize) -> serde_json::Value {
    let folder = folder(lab, number);
    let name = node_name(number);
    json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {
            "anonymous": {"enabled": false},
            "x509": {"clientCAFile": lab.path("pki/ca.crt")},
            "webhook": {"enabled": true},
        },
        "tlsCertFile": lab.path(&format!("pki/{name}.crt")),
        "tlsPrivateKeyFile": lab.path(&format!("pki/{name}.key")),
        "containerRuntimeEndpoint": format!("unix://{}", folder.join("run/containerd.sock").display()),
        "podLogsDir": folder.join("log"),
        "cgroupDriver": "cgroupfs",
        "cgroupRoot": cgroup::name(number),
        "enforceNodeAllocatable": [],
        "failSwapOn": false,
        "nodeStatusUpdateFrequency": "4s",
        "resolvConf": "",
        "clusterDNS": [network::SERVER],
        "clusterDomain": "cluster.local",
        // The nodes share the host's disk. Other users filling it must not evict pods.
        "evictionHard": {"memory.available": "50Mi", "nodefs.available": "1%", "imagefs.available": "1%"},
        "imageGCHighThresholdPercent": 100,
        "imageGCLowThresholdPercent": 99,
    })
}
