//! The Helm chart: its generated files, and the checks that need no cluster.

mod readme;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::k8s;
use crate::native;
use crate::report::Report;

const CHART: &str = "charts/moncluster";
/// The CRDs, which `cargo xtask crds` generates.
const CRD: &str = "crds/moncluster.yaml";
/// Names of the values files that have golden output.
const GOLDEN: [&str; 2] = ["default", "full"];

/// Checks the chart. With `bless`, writes the generated files.
pub(crate) fn chart(bless: bool, report: &mut Report) -> Result<()> {
    let chart = Path::new(CHART);
    let values = fs::read_to_string(chart.join("values.yaml"))?;
    check_generated(&chart.join("README.md"), &readme::readme(&values)?, bless, report)?;
    if Path::new(CRD).exists() {
        check_generated(
            &chart.join("templates/crds.yaml"),
            &crds(&fs::read_to_string(CRD)?)?,
            bless,
            report,
        )?;
    }
    alerts(report);
    let Some(helm) = k8s::program("helm").filter(|path| path.exists()) else {
        report.skip("helm lint and helm template: helm is not built (cargo xtask k8s programs)");
        return Ok(());
    };
    report.step("helm lint", Command::new(&helm).args(["lint", "--strict", "--quiet", CHART]));
    for name in GOLDEN {
        let made = template(&helm, name)?;
        check_generated(&chart.join(format!("testdata/golden-{name}.yaml")), &made, bless, report)?;
    }
    check_rejects(&helm, "replicas=3", "additional properties 'replicas' not allowed", report)?;
    let twice = "localStorage.nodes[0].name=a,localStorage.nodes[0].disks[0].path=/dev/b,localStorage.nodes[0].disks[0].size=2Ti,\
        localStorage.nodes[1].name=a,localStorage.nodes[1].disks[0].path=/dev/b";
    check_rejects(&helm, twice, "missing property 'size'", report)?;
    check_rejects(
        &helm,
        &format!("{twice},localStorage.nodes[1].disks[0].size=1Ti"),
        "of node a twice",
        report,
    )?;
    check_rejects(&helm, "csi.install=true,privilegedNamespace=null", "--reset-then-reuse-values", report)?;
    check_rejects(&helm, "image.pullPolicy=Sometimes", "image", report)
}

/// Compares a generated file with its expected content, or writes it with `bless`.
fn check_generated(path: &Path, wanted: &str, bless: bool, report: &mut Report) -> Result<()> {
    if bless {
        fs::write(path, wanted).with_context(|| format!("cannot write {}", path.display()))?;
    } else if fs::read_to_string(path).unwrap_or_default() == wanted {
        report.pass();
    } else {
        report.fail(format!("{} is out of date: run cargo xtask chart --bless", path.display()));
    }
    Ok(())
}

/// Wraps the CRDs as a template, because Helm never upgrades the files in a chart's `crds` directory.
fn crds(definitions: &str) -> Result<String> {
    ensure!(!definitions.contains("{{"), "the CRDs contain Helm template syntax");
    let kept = |definition: &str| {
        let (head, rest) = definition.split_once("metadata:\n").context("a definition has no metadata")?;
        Ok(format!("{head}metadata:\n  annotations:\n    helm.sh/resource-policy: keep\n{rest}"))
    };
    let all = definitions.split("\n---\n").map(kept).collect::<Result<Vec<_>>>()?;
    Ok(format!(
        "{{{{- if .Values.crds.install }}}}\n# Generated from {CRD}. Uninstalling the chart leaves it, and with it every \
         MonCluster.\n{}{{{{- end }}}}\n",
        all.join("\n---\n")
    ))
}

fn alerts(report: &mut Report) {
    if let Some(promtool) = native::promtool() {
        let tests = format!("{CHART}/testdata/alerts_test.yaml");
        let of_hosts = "monitor/cli/packaging/alerts_test.yaml";
        report.step("alert rules", Command::new(promtool).args(["test", "rules", &tests, of_hosts]));
    } else {
        report.skip("alert rules: promtool is not installed (apt-get install prometheus)");
    }
}

fn template(helm: &Path, name: &str) -> Result<String> {
    let mut command = Command::new(helm);
    command.args(["template", "release", CHART, "--namespace", "mons", "--kube-version", "1.34.0"]);
    let values = PathBuf::from(CHART).join(format!("testdata/values-{name}.yaml"));
    if values.exists() {
        command.arg("-f").arg(values);
    }
    let output = command.output()?;
    ensure!(output.status.success(), "helm template: {}", String::from_utf8_lossy(&output.stderr));
    // The CRDs are generated and compared separately.
    let text = String::from_utf8(output.stdout)?;
    let documents =
        text.split("\n---\n").filter(|document| !document.contains("kind: CustomResourceDefinition"));
    Ok(documents.collect::<Vec<_>>().join("\n---\n"))
}

/// Checks that the values schema rejects `value` with `reason`.
fn check_rejects(helm: &Path, value: &str, reason: &str, report: &mut Report) -> Result<()> {
    let mut command = Command::new(helm);
    command.args(["template", "release", CHART, "--kube-version", "1.34.0", "--set", value]);
    let output = command.output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() && error.contains(reason) {
        report.pass();
    } else {
        report.fail(format!("the chart accepts --set {value}, or rejects it without a reason: {error}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crds_are_kept_on_uninstall() {
        let definition =
            |name: &str| format!("kind: CustomResourceDefinition\nmetadata:\n  name: {name}\nspec: {{}}\n");
        let made = crds(&format!("{}---\n{}", definition("x"), definition("y"))).unwrap();
        for name in ["x", "y"] {
            let keep =
                format!("metadata:\n  annotations:\n    helm.sh/resource-policy: keep\n  name: {name}\n");
            assert!(made.contains(&keep), "{made}");
        }
        assert!(
            made.starts_with("{{- if .Values.crds.install }}\n") && made.ends_with("spec: {}\n{{- end }}\n")
        );
    }

    #[test]
    fn the_monitoring_guide_explains_every_alert() {
        let guide = include_str!("../../docs/guides/monitoring.md");
        let rules = concat!(
            include_str!("../../charts/moncluster/files/alerts.yaml"),
            include_str!("../../monitor/cli/packaging/alerts.yaml")
        );
        let alerts: Vec<_> = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
        assert!(!alerts.is_empty());
        for alert in alerts {
            assert!(guide.contains(&format!("| `{alert}` |")), "docs/guides/monitoring.md lacks {alert}");
        }
    }
}
