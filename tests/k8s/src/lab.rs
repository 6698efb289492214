//! The lab: a multi-node Kubernetes cluster on this machine. It runs the real programs, each node in its own
//! network namespace.
//!
//! ```text
//!   mcl-ctl                          mcl-n1                    mcl-n2 ...
//!   etcd, kube-apiserver,            containerd, kubelet,
//!   controller-manager, scheduler,   kube-proxy, pods
//!   kube-proxy (for test clients)    10.77.0.11
//!   10.77.0.1 --- bridge ---- c1 --- eth0   pods 10.88.1.0/24
//! ```
//! No route leaves the namespaces, so nothing in them is reachable from outside. CoreDNS runs beside the control
//! plane and forwards nothing. Pod disks are directories or loop devices, provided as local volumes.
//! All nodes share one file system, so a volume without a node of its own moves like a cloud volume.

mod bare;
mod block;
mod ceph_image;
mod cgroup;
mod control_plane;
mod disk;
mod leftovers;
mod network;
mod node;
mod pki;
mod policies;
mod process;

use std::fs::{self, File};
use std::io::Write;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;

use rustix::process::Pid;
use rustix::thread::LinkNameSpaceType;

pub(crate) use block::{BLOCK_CLASS, PORTABLE_CLASS};
pub(crate) use disk::empty;
pub(crate) use network::{SERVER, is_dual_stack};

/// The lab's data directory and the directory of its programs.
#[derive(Debug, Clone)]
pub(crate) struct Lab {
    folder: PathBuf,
    programs: PathBuf,
}

/// The lab's data directory. There is one lab per machine, because its network namespaces have fixed names.
const FOLDER: &str = "/var/tmp/moncluster-k8s";
/// The network namespace of the control plane and the test clients.
const CONTROL: &str = "mcl-ctl";

impl Lab {
    /// Returns a handle to the machine's lab, which may be down.
    pub(crate) fn new(programs: &Path) -> Self {
        Self { folder: PathBuf::from(FOLDER), programs: programs.to_owned() }
    }

    /// Returns the reason why no lab can run here, or `None` if one can.
    pub(crate) fn unavailable_reason(&self) -> Option<String> {
        if !rustix::process::geteuid().is_root() {
            return Some("network namespaces and containers need root".to_owned());
        }
        let programs = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
        let programs =
            programs.iter().chain(&["kubelet", "kube-proxy", "kubectl", "helm", "coredns", "pause.tar"]);
        if let Some(name) = programs.into_iter().find(|name| !self.programs.join(name).exists()) {
            return Some(format!("{name} is not built (cargo xtask k8s programs)"));
        }
        let tools = ["containerd", "ctr", "runc", "ip", "iptables", "conntrack", "nsenter"];
        if let Some(name) = tools.into_iter().find(|name| !on_path(name)) {
            return Some(format!("{name} is not installed (cargo xtask k8s programs)"));
        }
        if !Path::new("/usr/lib/cni/bridge").exists() {
            return Some("the CNI plugins are not installed (cargo xtask k8s programs)".to_owned());
        }
        network::unavailable_reason().or_else(cgroup::unavailable_reason)
    }

    /// Locks the lab against other commands until the returned file is dropped.
    pub(crate) fn lock(&self) -> Result<File> {
        let file = File::create(self.folder.with_extension("lock"))?;
        ensure!(file.try_lock().is_ok(), "another command uses the lab: wait for it to finish");
        Ok(file)
    }

    /// Starts the lab from scratch, after removing the leftovers of an earlier one. Retries once: in one of many
    /// starts a node never became ready, and the lab is not what is under test.
    pub(crate) fn up(&self, nodes: usize, images: &[PathBuf]) -> Result<()> {
        ensure!((1..=9).contains(&nodes), "a lab has 1 to 9 nodes");
        let Err(error) = self.start(nodes, images) else { return Ok(()) };
        println!(
            "the Kubernetes cluster did not come up: {error:#}\n{}\nretrying from scratch",
            self.diagnostics(nodes)
        );
        self.start(nodes, images)
    }

    fn start(&self, nodes: usize, images: &[PathBuf]) -> Result<()> {
        self.down()?;
        fs::create_dir_all(self.path("log"))?;
        fs::write(self.path("nodes"), nodes.to_string())?;
        network::create(nodes)?;
        pki::create(&self.path("pki"), nodes)?;
        control_plane::start(self)?;
        for number in 1..=nodes {
            node::prepare(self, number)?;
            node::start_runtime(self, number)?;
        }
        on_all_nodes(nodes, |number| node::join(self, number, images))?;
        disk::create(self, nodes)?;
        control_plane::route_services(self)?;
        policies::start(self)?;
        self.wait_for_nodes(nodes)?;
        self.declare_pod_ranges(nodes)
    }

    /// Sets `spec.podCIDRs` of the Nodes that lack it. The controller manager would assign other ranges than the routed ones.
    pub(crate) fn declare_pod_ranges(&self, nodes: usize) -> Result<()> {
        on_all_nodes(nodes, |number| {
            let (name, ranges) = (node_name(number), network::pod_ranges(number));
            if self.get(&format!("/api/v1/nodes/{name}"))?.contains(&ranges[0]) {
                return Ok(());
            }
            let patch = serde_json::json!({"spec": {"podCIDR": ranges[0], "podCIDRs": ranges}});
            run(self.kubectl().args(["patch", "node", &name, "--type=merge", "-p", &patch.to_string()]))
        })
    }

    /// Stops everything that `up` started and removes what it created. Does nothing if the lab is down.
    pub(crate) fn down(&self) -> Result<()> {
        leftovers::remove(&self.folder)
    }

    /// Returns the number of nodes, or `None` if the lab is down.
    pub(crate) fn nodes(&self) -> Option<usize> {
        let alive = process::is_running(&self.folder, "apiserver");
        alive.then(|| fs::read_to_string(self.path("nodes")).ok()?.trim().parse().ok()).flatten()
    }

    /// Kills a node: disconnects it and kills all its processes. The Node object stays.
    pub(crate) fn kill_node(&self, number: usize) -> Result<()> {
        network::disconnect(number)?;
        node::kill(self, number)
    }

    /// Restarts a dead node with its old disks.
    pub(crate) fn restart_node(&self, number: usize) -> Result<()> {
        node::kill(self, number)?;
        node::clear_memory(self, number)?;
        network::reconnect(number)?;
        node::start_runtime(self, number)?;
        node::join(self, number, &[])
    }

    /// Returns whether a node's kubelet is running.
    pub(crate) fn is_node_running(&self, number: usize) -> bool {
        process::is_running(&self.folder, &format!("n{number}.kubelet"))
    }

    /// Disconnects a node from the network. Its processes keep running.
    pub(crate) fn disconnect(&self, number: usize) -> Result<()> {
        network::disconnect(number)
    }

    /// Reconnects a node.
    pub(crate) fn reconnect(&self, number: usize) -> Result<()> {
        network::reconnect(number)
    }

    /// Imports an image archive on all nodes.
    pub(crate) fn import_image(&self, archive: &Path) -> Result<()> {
        let nodes = self.nodes().context("the lab is down")?;
        on_all_nodes(nodes, |number| run(node::ctr(self, number).args(["images", "import"]).arg(archive)))
    }

    /// Adds a tag to an image on all nodes.
    pub(crate) fn tag_image(&self, image: &str, name: &str) -> Result<()> {
        let nodes = self.nodes().context("the lab is down")?;
        (1..=nodes).try_for_each(|number| {
            let _ = node::ctr(self, number).args(["images", "rm", name]).output();
            run(node::ctr(self, number).args(["images", "tag", image, name]))
        })
    }

    /// Returns the process of a container, or `None` if it is not running.
    pub(crate) fn container_process(&self, node: usize, id: &str) -> Result<Option<Pid>> {
        let tasks = output(node::ctr(self, node).args(["tasks", "ls"]))?;
        let line = tasks.lines().find(|line| line.starts_with(id) && line.contains("RUNNING"));
        let pid = line.and_then(|line| line.split_whitespace().nth(1)?.parse().ok());
        Ok(pid.and_then(Pid::from_raw))
    }

    /// Moves the calling thread, and everything that it starts from now on, into the control plane's network
    /// namespace.
    pub(crate) fn enter(&self) -> Result<()> {
        let namespace = File::open(format!("/run/netns/{CONTROL}"))?;
        let kind = Some(LinkNameSpaceType::Network);
        rustix::thread::move_into_link_name_space(namespace.as_fd(), kind)
            .context("cannot enter the lab's network")
    }

    /// Returns the network namespace path of a machine outside the cluster. It reaches only the load balancers and nodes.
    pub(crate) fn outside(&self) -> Result<PathBuf> {
        Ok(Path::new("/run/netns").join(network::create_outside(self.nodes().context("the lab is down")?)?))
    }

    /// Returns the directory behind a local volume.
    pub(crate) fn disk(&self, volume: &str) -> Result<PathBuf> {
        disk::folder(self, volume)
    }

    /// Creates a PV for a directory on a node. Its storage class has its name.
    pub(crate) fn add_local_volume(&self, name: &str, node: usize, path: &Path) -> Result<()> {
        let mut volume = disk::local_volume(name, &node_name(node), path);
        volume["spec"]["storageClassName"] = name.into();
        disk::apply(self, &[volume])
    }

    /// Recreates the PVs that a scenario has deleted.
    pub(crate) fn restore_disks(&self) -> Result<()> {
        disk::create(self, self.nodes().context("the lab is down")?)
    }

    /// Wipes released PVs and makes them available again.
    pub(crate) fn recycle_disks(&self) -> Result<()> {
        disk::recycle(self)
    }

    /// Returns the path of the administrator's kubeconfig.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.path("pki/admin.kubeconfig")
    }

    /// Builds a kubectl command for the administrator. Works from any network namespace.
    pub(crate) fn kubectl(&self) -> Command {
        let mut command = self.inside(&self.program("kubectl"));
        command.env("KUBECONFIG", self.kubeconfig());
        command
    }

    /// Reads from the API server. Scenarios do so five times a second, and running kubectl for each would take half
    /// a core.
    pub(crate) fn get(&self, path: &str) -> Result<String> {
        let mut socket = UnixStream::connect(self.path(control_plane::API_SOCKET))?;
        socket.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes())?;
        let answer = std::io::read_to_string(socket)?;
        match answer.split_once("\r\n\r\n") {
            Some((head, body)) if head.split(' ').nth(1) == Some("200") => Ok(body.to_owned()),
            _ => bail!("GET {path}: {answer}"),
        }
    }

    /// Builds a command that runs in the control plane's network namespace.
    pub(crate) fn inside(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{CONTROL}")).arg(program);
        command
    }

    /// Returns the path of one of the lab's programs.
    pub(crate) fn program(&self, name: &str) -> PathBuf {
        self.programs.join(name)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Returns diagnostics for a failed start: the nodes, and the last lines of their logs.
    fn diagnostics(&self, nodes: usize) -> String {
        let result = self.kubectl().args(["get", "nodes"]).output();
        let mut text =
            result.map(|result| String::from_utf8_lossy(&result.stdout).into_owned()).unwrap_or_default();
        for number in 1..=nodes {
            for program in ["containerd", "kubelet"] {
                let name = format!("n{number}.{program}.log");
                let log = fs::read(self.path("log").join(&name)).unwrap_or_default();
                let log = String::from_utf8_lossy(&log);
                let from = log.lines().count().saturating_sub(4);
                text.push_str(&format!("== {name}\n"));
                log.lines().skip(from).for_each(|line| text.push_str(&format!("{line}\n")));
            }
        }
        text
    }

    fn wait_for_nodes(&self, nodes: usize) -> Result<()> {
        wait::until("all nodes to be ready", Duration::from_secs(90), || {
            let result = self.kubectl().args(["get", "nodes", "--no-headers"]).output()?;
            let text = String::from_utf8_lossy(&result.stdout).into_owned();
            Ok((text.lines().filter(|line| line.contains(" Ready ")).count() == nodes).then_some(()))
        })
    }
}

/// Returns a node's name.
pub(crate) fn node_name(number: usize) -> String {
    format!("n{number}")
}

/// Parses a node's number from its name.
pub(crate) fn node_number(name: &str) -> Result<usize> {
    let number = name.strip_prefix('n').and_then(|number| number.parse().ok());
    number.with_context(|| format!("no node {name}: they are n1, n2, ..."))
}

/// Runs `step` with each node's number, in parallel.
fn on_all_nodes(nodes: usize, step: impl Fn(usize) -> Result<()> + Copy + Send) -> Result<()> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = (1..=nodes).map(|number| scope.spawn(move || step(number))).collect();
        threads.into_iter().try_for_each(|it| it.join().unwrap_or_else(|_| bail!("a node's thread panicked")))
    })
}

/// Runs a command that must succeed.
fn run(command: &mut Command) -> Result<()> {
    output(command).map(drop)
}

/// Runs a command that must succeed, and returns its output.
fn output(command: &mut Command) -> Result<String> {
    let result = command.output().with_context(|| format!("cannot start {command:?}"))?;
    if !result.status.success() {
        bail!("{command:?}: {}", String::from_utf8_lossy(&result.stderr).trim());
    }
    Ok(String::from_utf8_lossy(&result.stdout).into_owned())
}

fn on_path(program: &str) -> bool {
    std::env::var_os("PATH")
        .is_some_and(|path| std::env::split_paths(&path).any(|folder| folder.join(program).is_file()))
}
