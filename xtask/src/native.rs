//! What the build needs from the system, and how it gets there.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::place;
use crate::report::Report;

/// A Debian package, a way to see whether it is there, and what it is for.
struct Package {
    name: &'static str,
    present: fn() -> bool,
    purpose: &'static str,
}

const BUILD: [Package; 3] = [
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
];

/// What stock Ceph roots are made with.
const STOCK: [Package; 1] = [Package {
    name: "debootstrap",
    present: || on_path("debootstrap"),
    purpose: "makes the roots that stock Ceph runs in for the interop tests",
}];

/// What the nemesis does its work with.
const NEMESIS: [Package; 3] = [
    Package { name: "iproute2", present: || on_path("ip"), purpose: "makes network namespaces" },
    Package {
        name: "e2fsprogs",
        present: || on_path("mkfs.ext4"),
        purpose: "makes disks that can be full or slow",
    },
    Package { name: "faketime", present: || on_path("faketime"), purpose: "makes wall clocks jump" },
];

/// What boots the Linux kernel for the interop tests.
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

/// Installs what boots the Linux kernel.
pub(crate) fn kernel(report: &mut Report) {
    install_missing(&KERNEL.iter().collect::<Vec<_>>(), report);
}

/// Installs what roots of stock Ceph are made with.
pub(crate) fn stock(report: &mut Report) {
    install_missing(&STOCK.iter().collect::<Vec<_>>(), report);
}

/// Installs what the nemesis needs; it does without what cannot be had, and says so.
pub(crate) fn nemesis(report: &mut Report) {
    install_missing(&NEMESIS.iter().collect::<Vec<_>>(), report);
}

/// What a Kubernetes on this machine consists of, besides what is built from source.
const KUBERNETES: [Package; 7] = [
    Package { name: "containerd", present: || on_path("containerd"), purpose: "runs the pods" },
    Package { name: "runc", present: || on_path("runc"), purpose: "runs their containers" },
    Package {
        name: "containernetworking-plugins",
        present: || Path::new("/usr/lib/cni/bridge").exists(),
        purpose: "gives pods their addresses",
    },
    Package { name: "iproute2", present: || on_path("ip"), purpose: "makes the nodes' network namespaces" },
    Package { name: "iptables", present: || on_path("iptables"), purpose: "the addresses of services" },
    Package { name: "conntrack", present: || on_path("conntrack"), purpose: "the same" },
    Package { name: "socat", present: || on_path("socat"), purpose: "kubectl port-forward" },
];

/// What `cargo xtask dist` builds packages with, besides dpkg-deb.
const DIST: [Package; 1] =
    [Package { name: "rpm", present: || on_path("rpmbuild"), purpose: "builds the .rpm" }];

/// Installs what packages are built with.
pub(crate) fn dist(report: &mut Report) {
    install_missing(&DIST.iter().collect::<Vec<_>>(), report);
}

/// Finds promtool, which tests the alert rules. Debian 12 has it only in the package of the Prometheus server, which would enable
/// a service, so that package is unpacked into the cache.
pub(crate) fn promtool() -> Option<PathBuf> {
    if on_path("promtool") {
        return Some("promtool".into());
    }
    let _lock = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let folder = place::cache().join("promtool");
    let program = folder.join("usr/bin/promtool");
    if !program.exists() {
        std::fs::create_dir_all(&folder).ok()?;
        let script = "{ apt-get -qq download promtool || apt-get -qq download prometheus; } 2>/dev/null && dpkg-deb -x ./*.deb . && rm ./*.deb";
        Command::new("sh").args(["-c", script]).current_dir(&folder).status().ok()?;
    }
    program.exists().then_some(program)
}

/// Installs what a Kubernetes on this machine needs.
pub(crate) fn kubernetes(report: &mut Report) {
    install_missing(&KUBERNETES.iter().collect::<Vec<_>>(), report);
}

/// What adds the monitor to a Ceph image.
const IMAGE: [Package; 1] = [Package {
    name: "patchelf",
    present: || on_path("patchelf"),
    purpose: "points the monitor at its own libraries in a Ceph image",
}];

/// Installs what adds the monitor to a Ceph image.
pub(crate) fn image(report: &mut Report) {
    install_missing(&IMAGE.iter().collect::<Vec<_>>(), report);
}

/// What tests look with.
const TESTS: [Package; 1] = [Package {
    name: "strace",
    present: || on_path("strace"),
    purpose: "records what the store does to its files, for the crash points",
}];

/// Installs what is missing. Returns whether the crates that link RocksDB can be built.
pub(crate) fn setup(report: &mut Report) -> bool {
    install_missing(&BUILD.iter().chain(&STOCK).chain(&TESTS).chain(&IMAGE).collect::<Vec<_>>(), report);
    BUILD.iter().all(|package| (package.present)())
}

/// Installs everything that the gate needs, at once. Returns whether the crates that link RocksDB can be built.
pub(crate) fn all(report: &mut Report) -> bool {
    let all = BUILD
        .iter()
        .chain(&STOCK)
        .chain(&TESTS)
        .chain(&IMAGE)
        .chain(&KERNEL)
        .chain(&NEMESIS)
        .chain(&KUBERNETES)
        .chain(&DIST);
    install_missing(&all.collect::<Vec<_>>(), report);
    BUILD.iter().all(|package| (package.present)())
}

/// Tracks of the gate that run beside each other install one after the other.
static INSTALLING: Mutex<()> = Mutex::new(());

fn install_missing(packages: &[&Package], report: &mut Report) {
    let _lock = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let missing: Vec<_> = packages.iter().filter(|package| !(package.present)()).collect();
    if missing.is_empty() {
        let names: Vec<_> = packages.iter().map(|package| package.name).collect();
        println!("system packages: all there ({})", names.join(" "));
        return;
    }
    report.say("installing system packages with apt-get");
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
    // Lists may be old or absent on a fresh machine; an unreachable mirror shows at the install.
    apt(&["update", "-q"]);
    let install = ["install", "-q", "-y", "--no-install-recommends"];
    if apt(&[install.as_slice(), names].concat()) {
        names.iter().for_each(|_| report.pass());
        return;
    }
    // One that cannot be had keeps the others away.
    for name in names {
        if apt(&[install.as_slice(), &[name]].concat()) {
            report.pass();
        } else {
            report.skip(format!("package {name} could not be installed with apt-get, see above"));
        }
    }
}

/// How long to wait for somebody else who installs packages: a fresh machine brings itself up to date first.
const PATIENCE: Duration = Duration::from_secs(900);
/// What apt-get says when it cannot begin for that reason.
const IN_USE: [&str; 2] = ["Could not get lock", "Unable to acquire the dpkg frontend lock"];

/// Runs apt-get; whether it did what it was asked for.
fn apt(arguments: &[&str]) -> bool {
    let start = Instant::now();
    loop {
        let mut command = Command::new("apt-get");
        command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive").env("LC_ALL", "C");
        let Ok(mut child) = command.stderr(Stdio::piped()).spawn() else { return false };
        let mut in_use = false;
        for line in child.stderr.take().into_iter().flat_map(|said| BufReader::new(said).lines()).flatten() {
            eprintln!("{line}");
            in_use |= IN_USE.iter().any(|words| line.contains(words));
        }
        if child.wait().is_ok_and(|status| status.success()) {
            return true;
        }
        if !in_use || start.elapsed() > PATIENCE {
            return false;
        }
        println!("    somebody else installs packages: waiting for them");
        std::thread::sleep(Duration::from_secs(3));
    }
}

/// Whether a program is on the PATH.
pub(crate) fn on_path(program: &str) -> bool {
    std::env::var_os("PATH")
        .is_some_and(|path| std::env::split_paths(&path).any(|folder| folder.join(program).is_file()))
}

fn libclang() -> bool {
    let versions = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    versions.filter(|entry| entry.file_name().to_string_lossy().starts_with("llvm-")).any(|entry| {
        let libraries = std::fs::read_dir(entry.path().join("lib")).into_iter().flatten().flatten();
        libraries.into_iter().any(|library| is_libclang(&library.file_name().to_string_lossy()))
    })
}

/// Whether a library is libclang itself: `libclang.so.1`, `libclang-14.so.14.0.6`. Its C++ interface, which other
/// packages bring along, is `libclang-cpp.so.14` and does not help.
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
