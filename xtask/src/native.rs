//! System packages that the build and the tests need, and their installation.

use std::ffi::OsString;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::paths;
use crate::report::Report;

/// A Debian package, a check for its presence, and its purpose.
struct Package {
    name: &'static str,
    present: fn() -> bool,
    purpose: &'static str,
}

const BUILD: [Package; 4] = [
    Package {
        name: "librocksdb-dev",
        present: || Path::new("/usr/include/rocksdb/c.h").exists(),
        purpose: "the store's RocksDB",
    },
    Package { name: "libclang-dev", present: libclang, purpose: "generates the bindings to RocksDB" },
    Package {
        name: "g++",
        present: || on_path("g++"),
        purpose: "the C++ headers that libclang reads, and linking",
    },
    Package { name: "make", present: || on_path("make"), purpose: "builds jemalloc" },
];

/// Packages for building the Ceph roots.
const CEPH_ROOTS: [Package; 1] = [Package {
    name: "debootstrap",
    present: || on_path("debootstrap"),
    purpose: "creates the roots that Ceph runs in for the interop tests",
}];

/// Packages for the nemesis.
const NEMESIS: [Package; 5] = [
    Package { name: "iptables", present: || on_path("iptables"), purpose: "drops packets" },
    Package { name: "iproute2", present: || on_path("ip"), purpose: "creates network namespaces" },
    Package {
        name: "e2fsprogs",
        present: || on_path("mkfs.ext4"),
        purpose: "creates disks that can be full or slow",
    },
    Package { name: "xfsprogs", present: || on_path("xfs_io"), purpose: "makes disks fail" },
    Package { name: "faketime", present: || on_path("faketime"), purpose: "makes wall clocks jump" },
];

/// Packages for booting the Linux kernel in the interop tests.
const KERNEL: [Package; 5] = [
    Package {
        name: "qemu-system-x86",
        present: || on_path("qemu-system-x86_64"),
        purpose: "runs the kernel",
    },
    Package {
        name: "busybox-static",
        present: || Path::new("/var/lib/dpkg/info/busybox-static.list").exists(),
        purpose: "the guest's shell and tools",
    },
    Package { name: "kmod", present: || on_path("depmod"), purpose: "indexes the kernel's modules" },
    Package { name: "cpio", present: || on_path("cpio"), purpose: "packs the initramfs" },
    Package { name: "xz-utils", present: || on_path("xz"), purpose: "unpacks the kernel's modules" },
];

/// Installs the packages for booting the Linux kernel.
pub(crate) fn kernel(report: &mut Report) {
    install_missing(&KERNEL.iter().collect::<Vec<_>>(), report);
}

/// Installs the packages for building the Ceph roots.
pub(crate) fn ceph_roots(report: &mut Report) {
    install_missing(&CEPH_ROOTS.iter().collect::<Vec<_>>(), report);
}

/// Installs the packages for the nemesis, which skips and reports the faults whose tools are missing.
pub(crate) fn nemesis(report: &mut Report) {
    install_missing(&NEMESIS.iter().collect::<Vec<_>>(), report);
}

/// Packages for a Kubernetes cluster on this machine, besides the programs built from source.
const KUBERNETES: [Package; 7] = [
    Package { name: "runc", present: || on_path("runc"), purpose: "runs the containers" },
    Package {
        name: "containernetworking-plugins",
        present: || Path::new("/usr/lib/cni/bridge").exists(),
        purpose: "gives pods their addresses",
    },
    Package { name: "iproute2", present: || on_path("ip"), purpose: "creates the nodes' network namespaces" },
    Package { name: "iptables", present: || on_path("iptables"), purpose: "routes Service addresses" },
    Package { name: "conntrack", present: || on_path("conntrack"), purpose: "routes Service addresses" },
    Package { name: "procps", present: || on_path("sysctl"), purpose: "enables IP forwarding on the nodes" },
    Package { name: "socat", present: || on_path("socat"), purpose: "kubectl port-forward" },
];

/// Packages that `cargo xtask dist` needs, besides dpkg-deb.
const DIST: [Package; 1] =
    [Package { name: "rpm", present: || on_path("rpmbuild"), purpose: "builds the .rpm" }];

/// Packages for the hosts of `tests/hosts`.
const HOSTS: [Package; 1] = [Package {
    name: "iproute2",
    present: || on_path("ip"),
    purpose: "connects the hosts' network namespaces",
}];

/// Installs the packages for the hosts of `tests/hosts`.
pub(crate) fn hosts(report: &mut Report) {
    install_missing(&HOSTS.iter().collect::<Vec<_>>(), report);
}

/// Installs the packages for `cargo xtask dist`. Fails without those that are needed only after the long build.
pub(crate) fn dist(report: &mut Report) -> Result<()> {
    build(report);
    require(DIST.iter(), report)
}

/// Installs the packages for building the monitor.
pub(crate) fn build(report: &mut Report) {
    install_missing(&BUILD.iter().collect::<Vec<_>>(), report);
}

/// Finds promtool, which tests the alert rules. Debian 12 has it only in the package of the Prometheus server.
pub(crate) fn promtool() -> Option<PathBuf> {
    find_or_unpack("promtool", &["promtool", "prometheus"])
}

/// Returns the directory with the programs of the package that was unpacked for `program`.
pub(crate) fn unpacked_programs(program: &str) -> PathBuf {
    paths::cache().join(program).join("usr/bin")
}

/// Finds a program on the PATH, or unpacks the first available package into the cache. Installing the package would
/// enable a service.
fn find_or_unpack(program: &str, packages: &[&str]) -> Option<PathBuf> {
    if on_path(program) {
        return Some(program.into());
    }
    let _lock = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let (folder, path) = (paths::cache().join(program), unpacked_programs(program).join(program));
    let unpack = |package: &&str| {
        let script =
            r#"apt-get -qq download "$0" && dpkg-deb -x ./*.deb new && mv new/usr . && rm -r new ./*.deb"#;
        let output = Command::new("sh").args(["-c", script, package]).current_dir(&folder).output();
        output.is_ok_and(|output| output.status.success())
    };
    std::fs::create_dir_all(&folder).ok()?;
    let unpack_any = || packages.iter().any(unpack);
    (path.exists() || unpack_any() || (apt(&["update", "-q"]) && unpack_any())).then_some(path)
}

/// Installs the packages for a Kubernetes cluster on this machine.
pub(crate) fn kubernetes(report: &mut Report) {
    install_missing(&KUBERNETES.iter().collect::<Vec<_>>(), report);
    if find_or_unpack("containerd", &["containerd"]).is_none() {
        report.skip("containerd could not be downloaded with apt-get: install it");
    }
}

/// Packages for adding the monitor to a Ceph image.
const IMAGE: [Package; 1] = [Package {
    name: "patchelf",
    present: || on_path("patchelf"),
    purpose: "points the monitor at its own libraries in a Ceph image",
}];

/// Installs the packages for adding the monitor to a Ceph image.
pub(crate) fn image(report: &mut Report) {
    install_missing(&IMAGE.iter().collect::<Vec<_>>(), report);
}

/// Packages for the unit tests.
const TESTS: [Package; 2] = [
    Package {
        name: "strace",
        present: || on_path("strace"),
        purpose: "records what the store does to its files, for the crash points",
    },
    Package {
        name: "xz-utils",
        present: || on_path("xz"),
        purpose: "unpacks the stores of released versions",
    },
];

/// Packages for the test of the status page.
const BROWSER: [Package; 1] =
    [Package { name: "chromium", present: || on_path("chromium"), purpose: "opens the status page" }];

/// Installs the packages for the test of the status page.
pub(crate) fn browser(report: &mut Report) {
    install_missing(&BROWSER.iter().collect::<Vec<_>>(), report);
}

/// Installs the missing packages. Returns whether the crates that link RocksDB can be built.
pub(crate) fn setup(report: &mut Report) -> bool {
    install_missing(&BUILD.iter().chain(&CEPH_ROOTS).chain(&TESTS).chain(&IMAGE).collect::<Vec<_>>(), report);
    BUILD.iter().all(|package| (package.present)())
}

/// Installs the packages for building the workspace, or fails with the command that does.
pub(crate) fn require_for_build(report: &mut Report) -> Result<()> {
    require(BUILD.iter(), report)
}

/// Installs the packages for `make test`, or fails with the command that does.
pub(crate) fn require_for_tests(report: &mut Report) -> Result<()> {
    require(BUILD.iter().chain(&TESTS).chain(&IMAGE), report)
}

/// Installs the packages for `make test-system` at once, or fails with the command that does.
pub(crate) fn require_for_system_tests(report: &mut Report) -> Result<()> {
    let suites = CEPH_ROOTS.iter().chain(&NEMESIS).chain(&KUBERNETES);
    require(BUILD.iter().chain(&TESTS).chain(&IMAGE).chain(suites), report)
}

fn require<'a>(packages: impl Iterator<Item = &'a Package>, report: &mut Report) -> Result<()> {
    let packages: Vec<_> = packages.collect();
    if rustix::process::geteuid().is_root() {
        install_missing(&packages, report);
    }
    let missing: Vec<_> = packages.iter().filter(|it| !(it.present)()).map(|it| it.name).collect();
    ensure!(missing.is_empty(), "packages are missing: run `sudo apt-get install {}`", missing.join(" "));
    Ok(())
}

/// Serializes installations by parallel tracks.
static INSTALLING: Mutex<()> = Mutex::new(());

fn install_missing(packages: &[&Package], report: &mut Report) {
    let _lock = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let missing: Vec<_> = packages.iter().filter(|package| !(package.present)()).collect();
    if missing.is_empty() {
        let names: Vec<_> = packages.iter().map(|package| package.name).collect();
        println!("system packages: all installed ({})", names.join(" "));
        return;
    }
    report.heading("installing system packages with apt-get");
    missing.iter().for_each(|package| println!("    {}: {}", package.name, package.purpose));
    let names: Vec<_> = missing.iter().map(|package| package.name).collect();
    if !rustix::process::geteuid().is_root() {
        report.skip(format!(
            "packages not installed, not root: run 'sudo apt-get install {}' and try again",
            names.join(" ")
        ));
    } else if !on_path("apt-get") {
        report.skip(format!("packages not installed, no apt-get here: needed are {}", names.join(" ")));
    } else {
        install(&names, report);
    }
}

fn install(names: &[&str], report: &mut Report) {
    // On a fresh machine the package lists may be old or absent. An unreachable mirror shows at the install.
    apt(&["update", "-q"]);
    let install = ["install", "-q", "-y", "--no-install-recommends"];
    if apt(&[install.as_slice(), names].concat()) {
        names.iter().for_each(|_| report.pass());
        return;
    }
    // One unavailable package fails the whole command, so install them one by one.
    for name in names {
        if apt(&[install.as_slice(), &[name]].concat()) {
            report.pass();
        } else {
            report.skip(format!("package {name} could not be installed with apt-get, see above"));
        }
    }
}

/// Timeout for another process to release apt's lock. A fresh machine first installs its updates.
const APT_LOCK_TIMEOUT: Duration = Duration::from_secs(900);
/// apt-get's messages when the lock is held.
const IN_USE: [&str; 2] = ["Could not get lock", "Unable to acquire the dpkg frontend lock"];

/// Runs apt-get and returns whether it succeeded.
fn apt(arguments: &[&str]) -> bool {
    let start = Instant::now();
    loop {
        let mut command = Command::new("apt-get");
        command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive").env("LC_ALL", "C");
        let Ok(mut child) = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn() else {
            return false;
        };
        let mut in_use = false;
        for line in
            child.stderr.take().into_iter().flat_map(|stderr| BufReader::new(stderr).lines()).flatten()
        {
            eprintln!("{line}");
            in_use |= IN_USE.iter().any(|words| line.contains(words));
        }
        if child.wait().is_ok_and(|status| status.success()) {
            return true;
        }
        if !in_use || start.elapsed() > APT_LOCK_TIMEOUT {
            return false;
        }
        println!("    another process is installing packages: waiting for it");
        std::thread::sleep(Duration::from_secs(3));
    }
}

/// Returns whether a program is on the PATH.
pub(crate) fn on_path(program: &str) -> bool {
    std::env::var_os("PATH")
        .is_some_and(|path| std::env::split_paths(&path).any(|folder| folder.join(program).is_file()))
}

/// Returns the PATH with one more directory at its end.
pub(crate) fn path_with(folder: PathBuf) -> Result<OsString> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    Ok(std::env::join_paths(std::env::split_paths(&path).chain([folder]))?)
}

fn libclang() -> bool {
    let versions = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    versions.filter(|entry| entry.file_name().to_string_lossy().starts_with("llvm-")).any(|entry| {
        let libraries = std::fs::read_dir(entry.path().join("lib")).into_iter().flatten().flatten();
        libraries.into_iter().any(|library| is_libclang(&library.file_name().to_string_lossy()))
    })
}

/// Returns whether a library is libclang itself: `libclang.so.1`, `libclang-14.so.14.0.6`. Its C++ interface,
/// `libclang-cpp.so.14`, which other packages pull in, is no substitute.
fn is_libclang(name: &str) -> bool {
    let Some(rest) = name.strip_prefix("libclang") else { return false };
    let version = rest.strip_prefix('-').map_or("", |rest| rest.split(".so").next().unwrap_or(""));
    rest.starts_with(".so")
        || (!version.is_empty() && version.chars().all(|c| c.is_ascii_digit() || c == '.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cpp_interface_is_not_libclang() {
        for name in ["libclang.so", "libclang.so.1", "libclang-14.so.1", "libclang-14.so.14.0.6"] {
            assert!(is_libclang(name), "{name}");
        }
        for name in ["libclang-cpp.so.14", "libclang-cpp.so", "libclang_rt.so", "libLLVM-14.so"] {
            assert!(!is_libclang(name), "{name}");
        }
    }
}
