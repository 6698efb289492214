//! ceph-csi in the lab, whose nodes reach no registry. `CSI_IMAGES` names a directory with the driver's images:
//! see docs/internals/testing.md.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::cluster::Cluster;
use crate::kube::Kube;

/// The chart's default of `privilegedNamespace.name`.
pub(crate) const NAMESPACE: &str = "moncluster-system";
/// The sample with a PVC and a pod.
pub(crate) const POD_SAMPLE: &str = "charts/moncluster/samples/pod.yaml";
pub(crate) const NO_IMAGES: &str =
    "set CSI_IMAGES to a directory with ceph-csi's images (docs/internals/testing.md)";

/// Returns the directory with the images, if one is given.
pub(crate) fn images() -> Option<PathBuf> {
    std::env::var_os("CSI_IMAGES").filter(|it| !it.is_empty()).map(PathBuf::from)
}

/// Loads the images on the lab's nodes. Returns the arguments of `helm` that install the driver.
pub(crate) fn prepare(kube: &Kube) -> Result<Vec<String>> {
    let mut arguments = vec!["--set=csi.install=true".to_owned()];
    let Some(lab) = kube.lab() else { return Ok(arguments) };
    let folder = images().context(NO_IMAGES)?;
    let files = fs::read_dir(&folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let archives: Vec<_> =
        files.flatten().map(|it| it.path()).filter(|it| it.extension() == Some("tar".as_ref())).collect();
    ensure!(!archives.is_empty(), "{} has no *.tar: {NO_IMAGES}", folder.display());
    for archive in &archives {
        println!("    loading {} on all nodes", archive.display());
        lab.import_image(archive)?;
    }
    let values = folder.join("values.yaml");
    arguments.extend(values.exists().then(|| format!("--values={}", values.display())));
    // The RBD node plugin exits without its module.
    arguments.extend((!Path::new("/sys/module/rbd").exists()).then(|| "--set=csi.drivers={cephfs}".into()));
    Ok(arguments)
}

/// Applies the sample, and prints the file that its pod has written.
pub(crate) fn run_sample(cluster: &Cluster) -> Result<()> {
    show(cluster, &["apply", "-f", POD_SAMPLE])?;
    show(cluster, &["wait", "--for=condition=Ready", "--timeout=5m", "pod/hello"])?;
    show(cluster, &["get", "pvc", "hello"])?;
    let file = show(cluster, &["exec", "hello", "--", "cat", "/data/hello"])?;
    ensure!(file.starts_with("Hello, Ceph\n"), "the pod has written {file:?}");
    Ok(())
}

/// Runs kubectl, and prints the command with its output.
pub(crate) fn show(cluster: &Cluster, words: &[&str]) -> Result<String> {
    println!("    $ kubectl {}", words.join(" "));
    cluster.run(words).inspect(|text| text.lines().for_each(|line| println!("    {line}")))
}
