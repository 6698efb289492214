//! The `.deb` and the `.rpm`, built by `dpkg-deb` and `rpmbuild` from the same files.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use super::{PACKAGING, VERSION, install, output};

const SUMMARY: &str = "Ceph monitor with fast failover";
const DESCRIPTION: &str =
    "A replacement for ceph-mon. Installing it does not replace or restart a running ceph-mon.";
/// It is the way back, and has Ceph's unit. Its removal stops `ceph-mon.target`, and with it the monitors of both units.
const DEPENDS: &str = "ceph-mon";
/// ceph-common has the CLI and a logrotate script, but does not install the `killall` with which that script makes the
/// monitor reopen its log. Each package adds its name for iproute2, which the rehearsal needs.
const RECOMMENDS: &str = "ceph-common, logrotate, psmisc";
/// The uid and gid of the user `ceph` on Debian, and on Fedora and EL.
const CEPH_ID_DEBIAN: u32 = 64045;
const CEPH_ID_EL: u32 = 167;

const PRE_REMOVE: &str = include_str!("../../../monitor/cli/packaging/prerm");

fn post_install(ceph_id: u32) -> Result<String> {
    Ok(format!("CEPH_ID={ceph_id}\n{}", fs::read_to_string(Path::new(PACKAGING).join("postinst"))?))
}

/// Builds the `.deb`. Adds the directory `DEBIAN` to `root`.
pub(super) fn deb(root: &Path, glibc_minor: u32, out: &Path) -> Result<PathBuf> {
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))?;
    let architecture = architecture.trim();
    let control = format!(
        "Package: moncluster\nVersion: {VERSION}\nArchitecture: {architecture}\nMaintainer: moncluster\nSection: admin\n\
         Priority: optional\nDepends: libc6 (>= 2.{glibc_minor}), libgcc-s1, passwd, {DEPENDS}\nRecommends: {RECOMMENDS}, iproute2\n\
         Description: {SUMMARY}\n {DESCRIPTION}\n"
    );
    install(&root.join("DEBIAN/control"), control.as_bytes())?;
    let script = root.join("DEBIAN/postinst");
    install(&script, format!("#!/bin/sh\n{}", post_install(CEPH_ID_DEBIAN)?).as_bytes())?;
    let pre_remove = root.join("DEBIAN/prerm");
    install(&pre_remove, format!("#!/bin/sh\n{PRE_REMOVE}").as_bytes())?;
    for path in [&script, &pre_remove, &root.join("DEBIAN")] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755))?;
    }
    let deb = out.join(format!("moncluster_{VERSION}_{architecture}.deb"));
    output(Command::new("dpkg-deb").args(["--root-owner-group", "-Zzstd", "--build"]).arg(root).arg(&deb))?;
    Ok(deb)
}

pub(super) fn rpm(root: &Path, scratch: &Path, out: &Path) -> Result<()> {
    let files = output(Command::new("find").arg(root).args(["-type", "f", "-printf", "/%P\\n"]))?;
    let own_folders =
        ["share/moncluster", "share/doc/moncluster", "-type", "d", "-printf", "%%dir /usr/%p\\n"];
    let folders = output(Command::new("find").args(own_folders).current_dir(root.join("usr")))?;
    let spec = format!(
        "Name: moncluster\nVersion: {VERSION}\nRelease: 1\nSummary: {SUMMARY}\nLicense: Apache-2.0\n\
         Requires: {DEPENDS}\nRequires(post): shadow-utils\nRecommends: {RECOMMENDS}, iproute\n%description\n{DESCRIPTION}\n\
         %install\ncp -a '{}/usr' %{{buildroot}}/\n%post\n{}%preun\n{PRE_REMOVE}%files\n{folders}{files}",
        root.display(),
        post_install(CEPH_ID_EL)?,
    );
    let path = scratch.join("moncluster.spec");
    fs::write(&path, spec)?;
    let mut build = Command::new("rpmbuild");
    for definition in [
        &format!("_topdir {}", scratch.join("rpm").display()),
        &format!("_dbpath {}", scratch.join("rpmdb").display()),
        &format!("_rpmdir {}", out.display()),
        "_build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm",
        "_binary_payload w3.zstdio",
        "_build_id_links none",
        "__os_install_post %{nil}",
    ] {
        build.args(["--define", definition]);
    }
    output(build.arg("-bb").arg(path)).map(drop)
}
