//! The chart and the sample, used as the README describes.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::{Signal, kill_process};

use crate::cluster::Cluster;
use crate::kube;
use crate::world::{CHART, MON_NAMESPACE, OPERATOR_NAMESPACE, TIMEOUT, World};

/// Runs `helm install` and `kubectl apply`, and checks the cluster.
pub(super) fn chart_sample_and_ceph_s(world: &World) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let cluster = Cluster::new(&world.kube, MON_NAMESPACE, "ceph");
    let start = Instant::now();
    let sample = format!("{CHART}/samples/moncluster.yaml");
    kube::ok(cluster.kubectl().args(["apply", "-f", &sample]))?;
    cluster.wait_full(3, TIMEOUT)?;
    println!("    applied -> Ready: {:.1} s", start.elapsed().as_secs_f64());
    check_new_cluster(world, &cluster)
}

/// Runs `kubectl wait` and `helm test`. Checks for three members on three nodes, and runs the `ceph` CLI from inside a
/// pod's network.
pub(super) fn check_new_cluster(world: &World, cluster: &Cluster) -> Result<()> {
    println!(
        "{}",
        indented(&kube::ok(world.kube.helm().args(["test", "moncluster", "-n", OPERATOR_NAMESPACE]))?, 4)
    );
    kube::ok(cluster.kubectl().args(["wait", "--for=condition=Ready", "moncluster/ceph", "--timeout=60s"]))?;
    let mut nodes: Vec<_> = cluster.members()?.into_iter().map(|member| member.node).collect();
    nodes.sort();
    nodes.dedup();
    ensure!(nodes.len() == 3, "three members run on {nodes:?}");

    let status = ceph_cli(world, cluster, &["-s"])?;
    println!("{}", indented(&status, 4));
    ensure!(status.contains("mon: 3 daemons, quorum"), "ceph -s says:\n{status}");
    let health = ceph_cli(world, cluster, &["health"])?;
    ensure!(!health.contains("HEALTH_ERR"), "ceph health says: {health}");
    super::upgrade::serves_msgr1(world, cluster)?;
    // The Service of all members, ceph-mons, resolves to pod addresses, while monitors have the addresses of their
    // own Services.
    let pod = cluster.pod(&cluster.peon()?.pod)?.unwrap_or_default();
    let called = format!("{}:3300", pod["status"]["podIP"].as_str().unwrap_or_default());
    ceph_cli(world, cluster, &["-m", &called, "config-key", "set", "greeting", "hello"])?;
    ensure!(ceph_cli(world, cluster, &["config-key", "get", "greeting"])?.trim() == "hello");

    // The plugin shows what `mon doctor` finds.
    let process = world.container_process(&pod)?;
    kill_process(process, Signal::STOP)?;
    let doctor = cluster.plugin().arg("doctor").output();
    kill_process(process, Signal::CONT)?;
    let doctor = String::from_utf8(doctor?.stdout)?;
    ensure!(doctor.contains("accepts the connection, but"), "doctor says:\n{doctor}");
    cluster.wait_full(3, TIMEOUT)?;

    let load = world.load(cluster)?;
    moncluster_wait::until("some writes", Duration::from_secs(30), || {
        Ok((load.now().as_secs() >= 2).then_some(()))
    })?;
    world.finish(load)
}

/// A chart upgrade leaves the cluster unchanged. Uninstalling stops no monitor and removes none of their objects.
pub(super) fn upgrade_and_uninstall(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let pods = |cluster: &Cluster| -> Result<Vec<_>> {
        let members = cluster.members()?;
        members
            .iter()
            .map(|member| Ok(cluster.pod(&member.pod)?.map(|pod| pod["metadata"]["uid"].clone())))
            .collect()
    };
    let before = pods(&cluster)?;
    let mut upgrade = world.kube.helm();
    upgrade.args(["upgrade", "moncluster", CHART, "-n", OPERATOR_NAMESPACE, "--wait", "--timeout", "3m"]);
    kube::ok(upgrade.args(["--set", "log.format=json", "--set", "podAnnotations.example=changed"]))?;
    cluster.wait_full(3, TIMEOUT)?;
    ensure!(
        pods(&cluster)? == before,
        "the upgrade of the operator restarted monitors: {}",
        cluster.diagnostics()
    );

    kube::ok(world.kube.helm().args([
        "uninstall",
        "moncluster",
        "-n",
        OPERATOR_NAMESPACE,
        "--wait",
        "--timeout",
        "3m",
    ]))?;
    let mark = load.now();
    ensure!(cluster.object()?.is_some(), "the MonCluster was removed with the chart");
    ensure!(pods(&cluster)? == before, "monitors were removed with the chart");
    moncluster_wait::until("writes without an operator", Duration::from_secs(30), || {
        Ok((load.now() > mark + Duration::from_secs(3)).then_some(()))
    })?;
    ensure!(load.longest_gap(mark) < Duration::from_secs(2), "no writes after the chart was uninstalled");

    world.install()?;
    cluster.wait_full(3, TIMEOUT)?;
    ensure!(
        pods(&cluster)? == before,
        "the operator that came back restarted monitors: {}",
        cluster.diagnostics()
    );
    world.finish(load)
}

/// A second installation for all namespaces warns about the first, and the first does not warn about itself.
pub(super) fn twice(world: &World) -> Result<()> {
    world.install()?;
    let notes = |release| {
        let mut helm = world.kube.helm();
        helm.args(["upgrade", "--install", release, CHART, "-n", OPERATOR_NAMESPACE, "--dry-run=server"]);
        kube::ok(helm.args(["--set", "crds.install=false"]))
    };
    ensure!(notes("second")?.contains("WARNING: the operator moncluster/moncluster-operator"), "no warning");
    ensure!(!notes("moncluster")?.contains("WARNING: the operator"), "the installation warns about itself");
    Ok(())
}

/// Runs the `ceph` CLI from inside the network of a member's pod.
pub(super) fn ceph_cli(world: &World, cluster: &Cluster, words: &[&str]) -> Result<String> {
    let member = cluster.peon()?;
    let pod = cluster.pod(&member.pod)?.unwrap_or_default();
    let process = world.container_process(&pod)?.as_raw_nonzero();
    ceph_cli_from(world, cluster, Path::new(&format!("/proc/{process}/ns/net")), words)
}

/// Runs the `ceph` CLI from inside a network namespace.
pub(super) fn ceph_cli_from(
    world: &World,
    cluster: &Cluster,
    network: &Path,
    words: &[&str],
) -> Result<String> {
    program_from(world, cluster, network, &[&["ceph"], words].concat())
}

/// Runs a program of Ceph from inside a network namespace.
pub(super) fn program_from(
    world: &World,
    cluster: &Cluster,
    network: &Path,
    words: &[&str],
) -> Result<String> {
    let folder = tempfile::Builder::new().prefix("mk-").tempdir_in(world.ceph_root.join("tmp"))?;
    let inside = Path::new("/tmp").join(folder.path().file_name().unwrap_or_default());
    cluster.write_configuration(folder.path(), &inside)?;
    let mut ceph = Command::new("nsenter");
    ceph.arg(format!("--net={}", network.display())).args(["timeout", "60", "chroot"]).arg(&world.ceph_root);
    ceph.env("CEPH_CONF", inside.join("ceph.conf")).args(words);
    kube::ok(&mut ceph)
}

fn indented(text: &str, by: usize) -> String {
    text.lines().map(|line| format!("{:by$}{line}", "")).collect::<Vec<_>>().join("\n")
}
