//! Release files: a tarball, a `.deb` and an `.rpm` of `mon`, the chart archive, and their checksums.

mod packages;
mod portable;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::gate::{Build, cargo};
use crate::output::output;
use crate::report::Report;
use crate::{licenses, native, paths};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const PACKAGING: &str = "monitor/cli/packaging";
/// Files of the repository, and where the packages install them under `/usr`.
const COPIED: [(&str, &str); 5] = [
    ("monitor/cli/packaging/alerts.yaml", "share/moncluster/alerts.yaml"),
    ("monitor/cli/packaging/moncluster@.service", "lib/systemd/system/moncluster@.service"),
    ("monitor/cli/packaging/ceph-mon.conf", "share/moncluster/ceph-mon.conf"),
    ("monitor/cli/packaging/tmpfiles.conf", "lib/tmpfiles.d/moncluster.conf"),
    ("LICENSE", "share/doc/moncluster/copyright"),
];
/// The manual. It keeps the layout of the repository, so that its links work on a host.
const MANUAL: [&str; 8] = [
    "README.md",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "NOTICE",
    "SECURITY.md",
    "docs",
    "charts/moncluster/README.md",
];
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/mon"),
    ("zsh", "share/zsh/vendor-completions/_mon"),
    ("fish", "share/fish/vendor_completions.d/mon.fish"),
];

/// A built `.deb`.
pub(crate) struct Deb {
    pub(crate) path: PathBuf,
    /// The minor version of the oldest glibc with which it installs.
    glibc: u32,
}

impl Deb {
    pub(crate) fn installs_on_debian_12(&self) -> bool {
        self.glibc <= portable::GLIBC_DEBIAN_12
    }
}

/// Builds `mon` in a profile and writes the release files. Returns the `.deb`, unless the build failed.
pub(crate) fn dist(profile: &str, build: Build<'_>, report: &mut Report) -> Result<Option<Deb>> {
    native::dist(report)?;
    let built = match profile {
        "dev" => build(&["mon"], report),
        _ => {
            let arguments = ["build", "--locked", "--profile", profile, "-p", "mon-daemon"];
            report.step(&format!("build mon ({profile})"), cargo().args(arguments))
        }
    };
    if !built {
        return Ok(None);
    }
    let target = std::path::absolute(paths::target_of(profile))?;
    let out = target.join("packages");
    if out.exists() {
        fs::remove_dir_all(&out)?;
    }
    fs::create_dir_all(&out)?;
    let scratch = tempfile::tempdir_in(&target)?;
    let root = scratch.path().join("root");
    stage(&target.join("mon"), &root.join("usr"))?;

    let glibc = portable::glibc_needed(&root.join("usr/bin/mon"))?;
    if glibc > portable::GLIBC_MAX {
        let problem =
            format!("this mon needs glibc 2.{glibc}, so it does not run on EL9: build releases on Debian 12");
        // On a newer system this is expected. On Debian 12 it means that a new symbol broke the releases.
        ensure!(profile == "dev" || glibc > portable::GLIBC_DEBIAN_12, problem);
        report.note(problem);
    }
    let name = format!("moncluster-{VERSION}-{}-linux", std::env::consts::ARCH);
    archive(&out.join(format!("{name}.tar.gz")), &root, &[&format!("--transform=s,^usr,{name},"), "usr"])?;
    let chart = ["--exclude=samples", "--exclude=testdata", "moncluster"];
    archive(&out.join(format!("moncluster-{VERSION}.tgz")), Path::new("charts"), &chart)?;
    packages::rpm(&root, scratch.path(), &out)?;
    let deb = packages::deb(&root, glibc, &out)?;

    let mut files = fs::read_dir(&out)?.map(|entry| Ok(entry?.file_name())).collect::<Result<Vec<_>>>()?;
    files.sort();
    fs::write(out.join("SHA256SUMS"), output(Command::new("sha256sum").args(&files).current_dir(&out))?)?;
    files.iter().for_each(|file| report.line(&format!("    {}", out.join(file).display())));
    report.pass();
    Ok(Some(Deb { path: deb, glibc }))
}

/// Writes everything that a package installs.
fn stage(built: &Path, usr: &Path) -> Result<()> {
    let mon = usr.join("bin/mon");
    install(&mon, b"")?;
    output(Command::new("strip").arg("-o").arg(&mon).arg(built))?;
    fs::set_permissions(&mon, fs::Permissions::from_mode(0o755))?;
    for (from, to) in COPIED {
        install(&usr.join(to), &fs::read(from).with_context(|| format!("cannot read {from}"))?)?;
    }
    output(
        Command::new("cp")
            .args(["--recursive", "--parents"])
            .args(MANUAL)
            .arg(usr.join("share/doc/moncluster")),
    )?;
    install(&usr.join(licenses::DIRECTORY).join(licenses::FILE), licenses::third_party()?.as_bytes())?;
    for (shell, to) in COMPLETIONS {
        install(&usr.join(to), output(Command::new(&mon).args(["completions", shell]))?.as_bytes())?;
    }
    output(Command::new(&mon).arg("man").arg(usr.join("share/man/man1")))?;
    // Set the modes regardless of the builder's umask.
    output(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(usr.join(".."))).map(drop)
}

fn install(path: &Path, content: &[u8]) -> Result<()> {
    fs::create_dir_all(path.parent().context("a file without a folder")?)?;
    fs::write(path, content).with_context(|| format!("cannot write {}", path.display()))
}

fn archive(out: &Path, folder: &Path, arguments: &[&str]) -> Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--file"]);
    output(tar.arg(out).arg("--directory").arg(folder).args(arguments)).map(drop)
}
