//! A step-by-step demo: from `helm install` to data that survives the death of a node, and a pod on a PVC.

use std::process::Command;
use std::time::Instant;

use anyhow::Result;
use moncluster_wait as wait;

use crate::cluster::Member;
use crate::csi;
use crate::kube::{self, Kube};
use crate::lab::{self, Lab};
use crate::storage::{SAMPLE, Storage, TIMEOUT, Writer};
use crate::world::{CHART, OPERATOR_NAMESPACE};

const POD_COLUMNS: &str = "custom-columns=POD:.metadata.name,STATUS:.status.phase,NODE:.spec.nodeName";

/// Runs the demo, on a running lab or on the cluster that `KUBECONFIG` names.
pub(crate) fn demo(kube: &Kube) -> Result<()> {
    print_heading("A Kubernetes cluster");
    show(kube.kubectl().args(["get", "nodes"]))?;

    print_heading("helm install: the operator, two replicas");
    let mut install = kube.helm();
    install.args([
        "upgrade",
        "--install",
        "moncluster",
        CHART,
        "-n",
        OPERATOR_NAMESPACE,
        "--create-namespace",
    ]);
    install.args(["--wait", "--timeout", "5m"]);
    if let Some(repository) = std::env::var_os("IMAGE_REPOSITORY") {
        install.arg("--set").arg(format!("image.repository={}", repository.display()));
    }
    let has_driver = kube.lab().is_none() || csi::images().is_some();
    if has_driver {
        println!("    (with ceph-csi, in the namespace {})", csi::NAMESPACE);
        install.args(csi::prepare(kube)?);
    }
    kube::ok(&mut install)?;
    show(kube.kubectl().args(["-n", OPERATOR_NAMESPACE, "get", "pods", "-o", POD_COLUMNS]))?;

    let storage = Storage::new(kube, "default");
    store_data(kube, &storage).map_err(|error| storage.with_diagnostics(&error))?;
    if has_driver {
        print_heading("A pod writes a file to a PVC, through ceph-csi");
        csi::run_sample(&storage.cluster).map_err(|error| storage.with_diagnostics(&error))?;
    } else {
        print_heading("Left out: ceph-csi, and a pod that writes to a PVC");
        println!("    These nodes reach no registry: {}", csi::NO_IMAGES);
    }
    println!(
        "\nTo look around:  cargo xtask k8s kubectl moncluster status   (KEEP=1 make demo-k8s leaves it up)"
    );
    if kube.lab().is_some() {
        println!("To end the HEALTH_WARN of the dead node:  cargo xtask k8s node-return NODE");
        println!("To remove a cluster that was left up:  cargo xtask k8s down");
    }
    Ok(())
}

fn store_data(kube: &Kube, storage: &Storage) -> Result<()> {
    print_heading(&format!("kubectl apply -f {SAMPLE}"));
    if kube.lab().is_some() {
        println!("    (with an image of Debian's Ceph packages, and options for nodes that share a machine)");
    }
    let mut sample = storage.read_sample()?;
    println!("    (with hostFailure.timeout: 2s, so that I/O resumes seconds after a node dies)");
    sample.monitors["spec"]["hostFailure"] = serde_json::json!({"timeout": "2s"});
    if kube.lab().is_some() {
        sample.storage["spec"]["csi"] = serde_json::json!({"cephfsMounter": "fuse"});
    }
    print_indented(&storage.apply(&[&sample.monitors, &sample.storage])?);
    storage.wait_ready()?;
    storage.cluster.wait_idle(3, TIMEOUT)?;
    show(storage.cluster.kubectl().args(["get", "pods", "-o", POD_COLUMNS]))?;

    print_heading("kubectl moncluster ceph -s");
    print_indented(&storage.wait_health_ok()?);

    print_heading("A pod writes continuously to RBD and CephFS, with the keys for ceph-csi");
    let writer = if let Some(lab) = kube.lab() {
        let (member, osd) = storage.find_shared_node()?;
        let mut writer = Writer::start(storage, Some(&member.node))?;
        kill_node(lab, storage, &member, osd)?;
        let [rbd, cephfs] = writer.measure_gaps()?.map(|gap| gap.as_secs_f64());
        println!("    no write failed; longest gap {rbd:.1} s for RBD, {cephfs:.1} s for CephFS");
        show(storage.cluster.kubectl().args(["get", "moncluster,cephstorage"]))?;
        writer
    } else {
        println!("    (nodes are killed only in the lab)");
        Writer::start(storage, None)?
    };

    print_heading("Another pod reads what the first one wrote");
    writer.stop()?.verify()
}

fn kill_node(lab: &Lab, storage: &Storage, victim: &Member, osd: u64) -> Result<()> {
    let (Member { name, node, .. }, cluster) = (victim, &storage.cluster);
    print_heading(&format!("Node {node} dies with mon.{name} and osd.{osd}, and its Node object is deleted"));
    let start = Instant::now();
    lab.kill_node(lab::node_number(node)?)?;
    cluster.run(&["delete", "node", node])?;
    wait::until("the replacement", TIMEOUT, || {
        Ok((!cluster.names()?.contains(name) && cluster.is_full(3)?).then_some(()))
    })?;
    println!("    mon.{name} was replaced on a spare node after {} s", start.elapsed().as_secs());
    Ok(())
}

fn print_heading(text: &str) {
    println!("\n--> {text}");
}

fn show(command: &mut Command) -> Result<()> {
    print_indented(&kube::ok(command)?);
    Ok(())
}

fn print_indented(text: &str) {
    text.trim_end().lines().for_each(|line| println!("    {line}"));
}
