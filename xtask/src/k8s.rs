//! Tests of the operator on real Kubernetes (tests/k8s): their prerequisites and commands.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};

use crate::gate::Build;
use crate::native::{self, on_path};
use crate::output::output;
use crate::report::{Report, Track};
use crate::{conda, disk_space, gate, image, interop, paths, previous, stock};

/// Directory of the Go modules that pin the programs' versions.
const PINS: &str = "tests/k8s/programs";
/// Each program's name, the directory of its pin, and its Go package.
const PROGRAMS: [(&str, &str, &str); 9] = [
    ("kube-apiserver", "kubernetes", "k8s.io/kubernetes/cmd/kube-apiserver"),
    ("kube-controller-manager", "kubernetes", "k8s.io/kubernetes/cmd/kube-controller-manager"),
    ("kube-scheduler", "kubernetes", "k8s.io/kubernetes/cmd/kube-scheduler"),
    ("kube-proxy", "kubernetes", "k8s.io/kubernetes/cmd/kube-proxy"),
    ("kubelet", "kubernetes", "k8s.io/kubernetes/cmd/kubelet"),
    ("kubectl", "kubernetes", "k8s.io/kubernetes/cmd/kubectl"),
    ("etcd", "tools", "go.etcd.io/etcd/server/v3"),
    ("helm", "tools", "helm.sh/helm/v3/cmd/helm"),
    ("coredns", "dns", "labdns"),
];
/// The same programs on conda-forge. Building them takes 20 minutes.
const PACKAGES: [&str; 5] = [
    "kubernetes-server=1.34.3",
    "kubernetes-client=1.34.3",
    "etcd=3.4.16",
    "kubernetes-helm=3.19.0",
    "coredns=1.8.4",
];
/// The Ceph release whose CLI is used.
const RELEASE: u8 = 18;
/// The Ceph release of the sample `ceph.yaml`.
const SAMPLE_RELEASE: u8 = 20;
/// The Cargo profile with the shortest build.
const DEMO_PROFILE: &str = "demo";

/// The Kubernetes cluster that the harness uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lab {
    /// The one that `KUBECONFIG` names.
    Existing,
    /// One on this machine.
    Local,
    /// One on this machine, with IPv6 beside IPv4.
    DualStack,
}

/// Runs the scenarios that these arguments of `k8s test` select. Always uses the local lab, ignoring `KUBECONFIG`.
pub(crate) fn test(selection: &[&str], lab: Lab, build: Build<'_>, report: &mut Report) -> Result<()> {
    let arguments: Vec<_> = ["test"].iter().chain(selection).map(ToString::to_string).collect();
    run(&arguments, lab, &profile("dev"), build, report)
}

/// Runs a command of the harness: `up`, `down`, `status`, `test`, ... ; `programs` only builds.
pub(crate) fn k8s(arguments: &[String], report: &mut Report) -> Result<()> {
    let existing = std::env::var_os("KUBECONFIG").is_some_and(|path| !path.is_empty());
    // The demo reuses a build of the workspace. Without one, the commands after the demo reuse the demo's build.
    let is_built = |profile| paths::target_of(profile).join("moncluster-operator").exists();
    let is_demo = arguments.first().is_some_and(|verb| verb == "demo") || is_built(DEMO_PROFILE);
    let profile = profile(if is_demo && !is_built("dev") { DEMO_PROFILE } else { "dev" });
    run(arguments, if existing { Lab::Existing } else { Lab::Local }, &profile, &gate::build_now, report)
}

fn run(arguments: &[String], lab: Lab, profile: &str, build: Build<'_>, report: &mut Report) -> Result<()> {
    let existing = lab == Lab::Existing;
    let verb = arguments.first().map_or("--help", String::as_str);
    if verb == "programs" {
        return provide(report);
    }
    let (build, harness_profile): (Build<'_>, _) =
        if profile == DEMO_PROFILE { (&build_unoptimized, profile) } else { (build, "dev") };
    let mut image = None;
    if matches!(verb, "up" | "test" | "demo") {
        if !existing {
            disk_space::ensure()?;
        }
        ensure!(native::setup(report), "the monitor cannot be built without the packages above");
        let download = |report: &mut Report| {
            if !existing {
                provide(report)?;
            }
            match verb {
                "test" => stock::provide(&[RELEASE, SAMPLE_RELEASE], report),
                "demo" if !existing => stock::provide(&[SAMPLE_RELEASE], report),
                _ => Ok(()),
            }
        };
        let mut pack = |report: &mut Report| {
            image = if profile == DEMO_PROFILE {
                build(&[], report).then(|| image::of_built_programs(profile, None, report)).transpose()?
            } else {
                image::image(profile, None, build, report)?
            };
            anyhow::Ok(())
        };
        if verb == "demo" {
            let tracks: Vec<Track<'_>> = vec![("download", Box::new(download)), ("build", Box::new(pack))];
            report.in_parallel(tracks);
        } else {
            download(report)?;
            pack(report)?;
        }
        if image.is_none() {
            return Ok(());
        }
    }
    let has_harness = profile == DEMO_PROFILE && image.is_some();
    if !has_harness && !build(&["moncluster-k8s"], report) {
        return Ok(());
    }
    let programs = folder()?;
    let command = || {
        let mut harness = Command::new(paths::target_of(harness_profile).join("moncluster-k8s"));
        harness.arg("--programs").arg(&programs).arg("--stock").arg(stock::root(RELEASE));
        harness.arg("--plugins").arg(paths::target_of(profile));
        harness
    };
    let mut harness = command();
    let mut path = native::path_with(native::unpacked_programs("containerd"))?;
    if verb == "test" && !arguments.iter().any(|it| it == "--list") {
        let scenarios = output(command().args(arguments).arg("--list"))?;
        if scenarios.contains("namespace_deleted") && !on_path("weed") {
            let weed = conda::provide(&[interop::SEAWEEDFS], report)?;
            path = std::env::join_paths(std::env::split_paths(&path).chain([weed]))?;
        }
        if scenarios.contains("previous_release") {
            harness.envs(previous::provide_image(report)?.map(|folder| ("PREVIOUS_RELEASE", folder)));
        }
    }
    harness.env("PATH", path);
    harness.args(image.map(|path| [OsString::from("--image"), path.into()]).into_iter().flatten());
    harness.args(arguments);
    if !existing {
        harness.env_remove("KUBECONFIG");
    }
    if lab == Lab::DualStack {
        harness.env("DUAL_STACK", "1");
    }
    if verb == "test" {
        let setting = if lab == Lab::DualStack { "DUAL_STACK=1 " } else { "" };
        let again = |test: &str| Some(format!("{setting}cargo xtask k8s test {test}"));
        report.tests("kubernetes", &again, &mut harness);
    } else {
        let status = harness.status().context("cannot start the harness")?;
        ensure!(status.success(), "{verb}: {status}");
    }
    Ok(())
}

/// Returns the Cargo profile of the programs in the image: `IMAGE_PROFILE`, or else `default`.
fn profile(default: &str) -> String {
    std::env::var("IMAGE_PROFILE").unwrap_or_else(|_| default.to_owned())
}

/// Builds the image's programs and the harness with one command, so that they share their dependencies.
fn build_unoptimized(_: &[&str], report: &mut Report) -> bool {
    let mut build = gate::cargo();
    build.args(["build", "--profile", DEMO_PROFILE, "--no-default-features", "--bins"]);
    for package in ["mon-daemon", "moncluster-operator", "kubectl-moncluster", "moncluster-k8s"] {
        build.args(["-p", package]);
    }
    report.step("build the monitor, operator and plugin (minutes, the first time)", &mut build)
}

/// Returns the path of one of the programs, once built.
pub(crate) fn program(name: &str) -> Option<PathBuf> {
    folder().ok().map(|folder| folder.join(name))
}

/// Returns the directory of the programs.
fn folder() -> Result<PathBuf> {
    if conda::is_installed(&PACKAGES) { Ok(conda::folder(&PACKAGES)) } else { built_folder() }
}

/// Returns the cache directory for programs built from Go modules, named by their versions.
fn built_folder() -> Result<PathBuf> {
    let version = |pin: &str, module: &str| -> Result<String> {
        let text = fs::read_to_string(Path::new(PINS).join(pin).join("go.mod"))?;
        let line =
            text.lines().find_map(|line| line.trim().trim_start_matches("require ").strip_prefix(module));
        let version = line.and_then(|rest| rest.trim().split(' ').next());
        Ok(version.with_context(|| format!("{PINS}/{pin}/go.mod does not name {module}"))?.to_owned())
    };
    Ok(paths::cache().join("k8s").join(format!(
        "kubernetes-{}-etcd-{}-helm-{}",
        version("kubernetes", "k8s.io/kubernetes ")?,
        version("tools", "go.etcd.io/etcd/server/v3 ")?,
        version("tools", "helm.sh/helm/v3 ")?,
    )))
}

/// Provides the Kubernetes programs, from conda-forge or else built from Go modules. An unavailable program is
/// recorded as skipped, and the harness then reports it.
pub(crate) fn provide(report: &mut Report) -> Result<()> {
    native::kubernetes(report);
    let built = built_folder()?;
    if !PROGRAMS.iter().all(|(name, ..)| built.join(name).exists())
        && let Err(error) = conda::provide(&PACKAGES, report)
    {
        report.line(&format!("    {error:#}: building Kubernetes from Go modules instead"));
    }
    let folder = folder()?;
    fs::create_dir_all(&folder)?;
    let lock = File::create(folder.with_extension("lock"))?;
    lock.lock().context("cannot lock the folder of Kubernetes' programs")?;
    for (name, pin, package) in PROGRAMS {
        if !folder.join(name).exists()
            && let Err(error) = build(&folder, name, pin, package, report)
        {
            report.skip(format!("{name} for the tests on Kubernetes: {error:#}"));
            return Ok(());
        }
    }
    let pause = folder.join("pause.tar");
    if !pause.exists()
        && let Err(error) = build_pause_image(&pause)
    {
        report.skip(format!("the image of pod sandboxes: {error:#}"));
        return Ok(());
    }
    report.line(&format!("Kubernetes: {}", folder.display()));
    report.pass();
    Ok(())
}

fn build(folder: &Path, name: &str, pin: &str, package: &str, report: &Report) -> Result<()> {
    let go = go().context("Go is not installed: see https://go.dev/doc/install (1.24 or later)")?;
    report.heading(&format!("building {name} from its Go module (once; kube-apiserver takes minutes)"));
    // kubectl and the API server report their version, which must be that of a release.
    let version = "-X k8s.io/component-base/version.gitVersion=v1.34.4 -X k8s.io/component-base/version.gitMajor=1 \
         -X k8s.io/component-base/version.gitMinor=34 -X k8s.io/component-base/version.gitTreeState=clean \
         -X k8s.io/client-go/pkg/version.gitVersion=v1.34.4 -X k8s.io/client-go/pkg/version.gitMajor=1 \
         -X k8s.io/client-go/pkg/version.gitMinor=34 -X k8s.io/client-go/pkg/version.gitTreeState=clean";
    let flags = if pin == "kubernetes" { format!("-s -w {version}") } else { "-s -w".to_owned() };
    let building = folder.join(format!("{name}.tmp"));
    let status = Command::new(go)
        .current_dir(Path::new(PINS).join(pin))
        .env("CGO_ENABLED", "0")
        .args(["build", "-mod=mod", "-trimpath", "-ldflags", &flags, "-o"])
        .arg(&building)
        .arg(package)
        .status()?;
    ensure!(status.success(), "go build {package}: {status}");
    fs::rename(&building, folder.join(name))?;
    Ok(())
}

fn go() -> Option<PathBuf> {
    let usual = PathBuf::from("/usr/local/go/bin/go");
    if on_path("go") { Some("go".into()) } else { usual.exists().then_some(usual) }
}

/// Builds the pause image, whose program only waits and holds a pod's namespaces.
fn build_pause_image(out: &Path) -> Result<()> {
    const SOURCE: &str = "#include <signal.h>\n#include <unistd.h>\n\
        static void end(int signal) { _exit(0); }\n\
        int main(void) { signal(SIGTERM, end); signal(SIGINT, end); for (;;) pause(); }\n";
    let program = out.with_extension("tmp");
    let mut compiler = Command::new("cc");
    compiler.args(["-xc", "-Os", "-static", "-s", "-o"]).arg(&program).arg("-").stdin(Stdio::piped());
    let mut child = compiler.spawn().context("cannot start cc")?;
    child.stdin.take().context("no pipe to cc")?.write_all(SOURCE.as_bytes())?;
    let status = child.wait()?;
    if !status.success() {
        bail!("cc: {status}");
    }
    image::of_one_program("localhost/pause:lab", "pause", &fs::read(&program)?, out)?;
    fs::remove_file(program)?;
    Ok(())
}
