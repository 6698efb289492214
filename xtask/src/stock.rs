//! Debian chroots with unmodified Ceph, the other side of the interop tests.
//!
//! Debian's suites carry the three releases. A root takes a minute or two and 1.5 GB. The roots are outside the
//! clone and shared by all clones on a machine, so each is built under a lock and a temporary name, then renamed.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::native::{self, on_path};
use crate::paths;
use crate::report::Report;

/// The releases that are tested against: pacific, reef, tentacle.
pub(crate) const RELEASES: [u8; 3] = [16, 18, 20];

/// Returns the Debian suites that carry a release. The first one that has it and can be installed is used.
/// Unreleased suites move on and may be broken for days, so the version is checked after the build.
fn suites(release: u8) -> &'static [&'static str] {
    match release {
        14 => &["bullseye"],
        16 => &["bookworm"],
        18 => &["trixie"],
        20 => &["forky", "sid"],
        _ => &[],
    }
}

/// Returns the path of a release's root.
pub(crate) fn root(release: u8) -> PathBuf {
    folder().join(release.to_string())
}

/// Returns the directory of all roots.
pub(crate) fn folder() -> PathBuf {
    paths::cache().join("stock")
}

/// Builds the missing roots. An unavailable release is recorded as skipped. If a newer release is used instead, the
/// summary notes that.
pub(crate) fn provide(releases: &[u8], report: &mut Report) -> Result<()> {
    for release in releases {
        let suites = suites(*release);
        ensure!(!suites.is_empty(), "unknown Ceph release {release}: choose 14, 16, 18 or 20");
        match provide_one(*release, suites, report) {
            Ok(version) => {
                println!("Ceph {release}: {version}");
                report.pass();
                if major(&version) != Some(*release) {
                    report.note(format!(
                        "Ceph {release} is unavailable, so {version} is used instead. To try again, remove {}",
                        root(*release).display()
                    ));
                }
            }
            Err(error) => report.skip(format!("Ceph {release}: {error:#}")),
        }
    }
    Ok(())
}

/// Provides one root, and returns the version that it has.
fn provide_one(release: u8, suites: &[&str], report: &mut Report) -> Result<String> {
    fs::create_dir_all(folder())?;
    let lock = File::create(folder().join(format!("{release}.lock")))?;
    lock.lock().context("cannot lock the directory of Ceph roots")?;
    ensure!(rustix::process::geteuid().is_root(), "needs root for debootstrap and chroot");
    let root = root(release);
    if root.join("usr/bin/ceph-mon").exists() {
        if let Err(error) = add_missing_mds(&root) {
            report.note(format!("Ceph {release}: {error:#}"));
        }
        remove_bcrypt_import(&root)?;
        return version(&root);
    }
    native::ceph_roots(report);
    ensure!(on_path("debootstrap"), "needs debootstrap (apt-get install debootstrap)");
    let mut built = Vec::new();
    for suite in suites {
        report.heading(&format!("building a Debian {suite} root with Ceph {release} (a minute or two)"));
        let place = folder().join(format!("{release}.{suite}"));
        match clear(&place).and_then(|()| build(suite, &place)).and_then(|()| version(&place)) {
            Ok(version) => built.push((place, version)),
            Err(error) => report.note(format!("Ceph {release} from Debian {suite}: {error:#}")),
        }
        if built.iter().any(|(_, version)| major(version) == Some(release)) {
            break;
        }
    }
    let versions: Vec<&str> = built.iter().map(|(_, version)| version.as_str()).collect();
    let chosen = choose(release, &versions).with_context(|| {
        format!("not available from Debian {}; found: {}", suites.join(", "), versions.join(", "))
    })?;
    clear(&root)?;
    rustix::fs::syncfs(&lock)?;
    fs::rename(&built[chosen].0, &root)?;
    remove_bcrypt_import(&root)?;
    for suite in suites {
        clear(&folder().join(format!("{release}.{suite}")))?;
    }
    Ok(built[chosen].1.clone())
}

/// Chooses the version to use for a release: the release itself, or else the newest later one. An older one has its
/// own root.
fn choose(release: u8, versions: &[&str]) -> Option<usize> {
    let majors = versions.iter().map(|version| major(version)).enumerate();
    let fit = majors.filter(|(_, major)| major.is_some_and(|major| major >= release));
    fit.max_by_key(|(_, major)| (*major == Some(release), *major)).map(|(index, _)| index)
}

/// Parses the release from the output of `ceph-mon --version`: `ceph version 18.2.7 (...) reef (stable)`.
pub(crate) fn major(version: &str) -> Option<u8> {
    version.strip_prefix("ceph version ")?.split('.').next()?.parse().ok()
}

pub(crate) fn version(root: &Path) -> Result<String> {
    let output = Command::new("chroot").arg(root).args(["ceph-mon", "--version"]).output()?;
    let version = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(major(&version).is_some(), "ceph-mon in {} does not run: {}", root.display(), stderr.trim());
    Ok(version)
}

/// Adds ceph-mds, in the same version as the rest, to roots that were built before a test needed it.
fn add_missing_mds(root: &Path) -> Result<()> {
    if root.join("usr/bin/ceph-mds").exists() {
        return Ok(());
    }
    let package = format!("ceph-mds={}", package_version(root)?);
    run_in_root(root, &["apt-get", "update"])?;
    run_in_root(root, &["apt-get", "install", "-y", "--no-install-recommends", &package])
}

/// Adds `ceph_test_rados` to the root that the thrash takes it from for a release. The rest of Debian's ceph-test is
/// large, and for Ceph 16 the package is empty. If Debian has a newer Ceph by now, this upgrades the root.
pub(crate) fn provide_checker(release: u8) -> Result<()> {
    let release = release.max(18);
    let root = root(release);
    let lock = File::create(folder().join(format!("{release}.lock")))?;
    lock.lock().context("cannot lock the directory of Ceph roots")?;
    if root.join("usr/bin/ceph_test_rados").exists() {
        return Ok(());
    }
    let script = format!(
        "cd $(mktemp -d); apt-get update
         apt-get download ceph-test={} || exec apt-get install -y --no-install-recommends ceph-test
         dpkg-deb --fsys-tarfile *.deb | tar -x ./usr/bin/ceph_test_rados
         mv usr/bin/ceph_test_rados /usr/bin; rm -r $PWD",
        package_version(&root)?
    );
    run_in_root(&root, &["sh", "-ec", &script]).context("cannot install ceph_test_rados")
}

fn package_version(root: &Path) -> Result<String> {
    let query = ["dpkg-query", "-W", "-f", "${Version}", "ceph-mon"];
    Ok(String::from_utf8(Command::new("chroot").arg(root).args(query).output()?.stdout)?)
}

/// Removes the import of bcrypt from the manager. In Debian 13 no module loads otherwise: each imports bcrypt,
/// which rejects Python's subinterpreters. Only the dashboard's passwords need it.
fn remove_bcrypt_import(root: &Path) -> Result<()> {
    const IMPORT: &str = "\nimport bcrypt\n";
    let path = root.join("usr/share/ceph/mgr/mgr_util.py");
    let source = fs::read_to_string(&path).unwrap_or_default();
    if source.contains(IMPORT) {
        fs::write(&path, source.replace(IMPORT, "\n"))
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// Runs a program that builds a root. Its output goes to the log beside the root.
fn run(root: &Path, program: &str, arguments: &[&OsStr]) -> Result<()> {
    let log = root.with_added_extension("log");
    let output = File::options().create(true).append(true).open(&log)?;
    let status = Command::new(program)
        .args(arguments)
        .env("DEBIAN_FRONTEND", "noninteractive")
        // Keep packages from looking for a running systemd.
        .env("SYSTEMD_OFFLINE", "1")
        .stdout(output.try_clone()?)
        .stderr(output)
        .status()?;
    ensure!(status.success(), "{program} failed, see {}", log.display());
    Ok(())
}

/// Runs a program inside a root.
fn run_in_root(root: &Path, command: &[&str]) -> Result<()> {
    let path = root.as_os_str();
    let command: Vec<&OsStr> = command.iter().map(OsStr::new).collect();
    match can_unshare() {
        true => {
            let unshare = ["--mount", "sh", "-c", WITH_PROC].map(OsStr::new);
            run(root, "unshare", &[unshare.as_slice(), &[path], &command].concat())
        }
        false => run(root, "chroot", &[&[path], command.as_slice()].concat()),
    }
}

fn build(suite: &str, root: &Path) -> Result<()> {
    let mirror = mirror().unwrap_or_else(|| "http://deb.debian.org/debian".to_owned());
    let path = root.as_os_str();
    let text = OsStr::new::<str>;
    File::create(root.with_added_extension("log"))?;
    // An older debootstrap does not know the names of newer suites, and all of Debian's use the same script.
    let script = text("/usr/share/debootstrap/scripts/sid");
    let include = text("--include=ca-certificates");
    let arguments = [text("--variant=minbase"), include, text(suite), path, text(&mirror), script];
    run(root, "debootstrap", &arguments)?;
    // A mirror's snapshot of a suite that is not released may be older than its Valid-Until.
    fs::write(root.join("etc/apt/apt.conf.d/99snapshot"), "Acquire::Check-Valid-Until \"false\";\n")?;
    // Syncing each file is slow, and a half-built root is rebuilt anyway.
    fs::write(root.join("etc/dpkg/dpkg.cfg.d/unsafe-io"), "force-unsafe-io\n")?;
    run_in_root(root, &["apt-get", "update"])?;
    let packages =
        ["ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds", "ceph-common", "python3-rados", "python3-cephfs"];
    let install = ["apt-get", "install", "-y", "--no-install-recommends"];
    run_in_root(root, &[install.as_slice(), &packages].concat())?;
    run_in_root(root, &["apt-get", "clean"])
}

/// Script that runs a command in a root with /proc mounted in the command's own mount namespace. sid's systemd
/// packages do not install without /proc.
const WITH_PROC: &str = r#"mount -t proc proc "$0/proc"; exec chroot "$0" "$@""#;

/// Returns whether mount namespaces are allowed. In containers they often are not; then only what needs no /proc is
/// installed.
fn can_unshare() -> bool {
    Command::new("unshare").args(["--mount", "true"]).output().is_ok_and(|tried| tried.status.success())
}

/// Returns the Debian mirror that this machine uses.
fn mirror() -> Option<String> {
    let mut files = vec![PathBuf::from("/etc/apt/sources.list")];
    files.extend(
        fs::read_dir("/etc/apt/sources.list.d").into_iter().flatten().flatten().map(|entry| entry.path()),
    );
    let lines: Vec<String> = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
    let words = lines.iter().flat_map(|text| text.lines()).filter(|line| !line.starts_with('#'));
    let mut words = words.flat_map(str::split_whitespace);
    words
        .find(|word| word.contains("://") && word.trim_end_matches('/').ends_with("/debian"))
        .map(str::to_owned)
}

/// Removes a half-built root. Anything mounted in it would be emptied too, so it is unmounted first.
fn clear(root: &Path) -> Result<()> {
    if !root.exists() {
        return Ok(());
    }
    let mounted = |path: &str| Path::new(path).starts_with(root);
    let mounts = || fs::read_to_string("/proc/mounts").unwrap_or_default();
    for point in mounts().lines().rev().filter_map(|line| line.split(' ').nth(1)).filter(|path| mounted(path))
    {
        Command::new("umount").arg(point).status()?;
    }
    let left = mounts().lines().filter_map(|line| line.split(' ').nth(1)).any(mounted);
    ensure!(!left, "something is still mounted under {}: unmount it", root.display());
    fs::remove_dir_all(root).with_context(|| format!("cannot remove {}", root.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_release_replaces_an_unavailable_one() {
        let [reef, tentacle, next] =
            ["18.2.7", "20.2.4", "21.1.0"].map(|number| format!("ceph version {number} (1f) x"));
        assert_eq!(choose(20, &[&next, &tentacle]), Some(1));
        assert_eq!(choose(20, &[&reef, &next]), Some(1));
        // The older release has its own root.
        assert_eq!(choose(20, &[&reef]), None);
        assert_eq!(choose(20, &["chroot: failed to run command"]), None);
    }
}
