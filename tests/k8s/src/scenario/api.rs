//! Objects that the API server must accept, and objects that it must reject with a helpful reason.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::cluster::condition;
use crate::kube;
use crate::world::{MON_NAMESPACE, OPERATOR_NAMESPACE, World};

/// Directory of the test objects. Its README describes the file format.
const CORPUS: &str = "operator/api/testdata";
const DEFINITION: &str = "crds/moncluster.yaml";

/// Applies all objects without keeping any. No operator may run meanwhile: it would create clusters for objects
/// that exist only to be updated.
pub(super) fn good_and_bad_objects(world: &World) -> Result<()> {
    let definition = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/monclusters.moncluster.io";
    let installed = world.kube.find(definition)?.is_some();
    if installed {
        scale_operator(world, 0)?;
    } else {
        kube::ok(world.kube.kubectl().args(["apply", "--server-side", "-f", DEFINITION]))?;
    }
    let outcome = wait_established(world, definition)
        .and_then(|()| world.create_namespaces())
        .and_then(|()| corpus(world));
    if installed {
        scale_operator(world, 2)?;
    } else {
        // The chart installs its own CRD.
        kube::ok(world.kube.kubectl().args(["delete", "-f", DEFINITION]))?;
    }
    outcome
}

/// Waits until the CRD is established. `kubectl wait` fails if it checks before there are any conditions.
fn wait_established(world: &World, definition: &str) -> Result<()> {
    moncluster_wait::until("the CRD to be established", Duration::from_secs(30), || {
        let object = world.kube.find(definition)?.unwrap_or_default();
        Ok((condition(&object["status"], "Established")["status"] == "True").then_some(()))
    })
}

fn corpus(world: &World) -> Result<()> {
    let good = files("good")?;
    for file in &good {
        let refused =
            rejection(world, &fs::read_to_string(file)?).with_context(|| file.display().to_string())?;
        ensure!(refused.is_none(), "{} was rejected: {}", file.display(), refused.unwrap_or_default());
    }
    let create = [
        "create",
        "--dry-run=server",
        "-f",
        crate::storage::SAMPLE,
        "-o",
        "jsonpath={.status.observedGeneration}",
    ];
    let observed = kube::ok(world.kube.kubectl().args(create))?;
    ensure!(observed == "00", "kstatus would take a new object for reconciled: '{observed}'");
    let bad = files("bad")?;
    for file in &bad {
        let text = fs::read_to_string(file)?;
        let wanted = text.lines().next().and_then(|line| line.strip_prefix("# expect: "));
        let wanted =
            wanted.with_context(|| format!("{}: no '# expect: ' in its first line", file.display()))?;
        let refused = rejection(world, &text).with_context(|| file.display().to_string())?;
        let message = refused.with_context(|| format!("{} was accepted", file.display()))?;
        ensure!(message.contains(wanted), "{}: rejected, but without '{wanted}':\n{message}", file.display());
    }
    println!("    {} good objects accepted, {} bad ones rejected", good.len(), bad.len());
    ensure!(good.len() >= 3 && bad.len() >= 10, "the corpus is gone");
    Ok(())
}

/// Applies the earlier documents, then returns the API server's error for the last one, or `None` if it is
/// accepted.
fn rejection(world: &World, text: &str) -> Result<Option<String>> {
    let documents: Vec<&str> = text.split("\n---\n").collect();
    let (last, before) = documents.split_last().context("no document")?;
    for document in before {
        apply(world, document, false)?;
    }
    let outcome = apply(world, last, true);
    for document in before {
        let mut delete = world.kube.kubectl();
        kube::run_with_input(
            delete.args(["delete", "-n", MON_NAMESPACE, "--wait=true", "-f", "-"]),
            document.as_bytes(),
        )?;
    }
    Ok(outcome.err().map(|error| format!("{error:#}")))
}

fn scale_operator(world: &World, count: usize) -> Result<()> {
    let count = format!("--replicas={count}");
    let deployment =
        ["-n", OPERATOR_NAMESPACE, "scale", "deployment", "moncluster-operator", "--timeout=60s", &count];
    kube::ok(world.kube.kubectl().args(deployment)).map(drop)
}

fn apply(world: &World, text: &str, dry: bool) -> Result<()> {
    let mut command = world.kube.kubectl();
    command.args(["apply", "-n", MON_NAMESPACE, "-f", "-"]);
    if dry {
        command.arg("--dry-run=server");
    }
    kube::run_with_input(&mut command, text.as_bytes()).map(drop)
}

fn files(kind: &str) -> Result<Vec<PathBuf>> {
    let folder = Path::new(CORPUS).join(kind);
    let listed = fs::read_dir(&folder).with_context(|| format!("no {}", folder.display()))?;
    let mut files: Vec<_> = listed.flatten().map(|entry| entry.path()).collect();
    files.retain(|path| path.extension().is_some_and(|ending| ending == "yaml"));
    files.sort();
    Ok(files)
}
