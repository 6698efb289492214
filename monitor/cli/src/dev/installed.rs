//! The release of the Ceph packages on this host. Their OSDs cannot boot in a cluster of a newer release.

use std::process::{Command, Stdio};

use mon_types::release::{Release, ReleaseNumber};

/// Returns the release of the `ceph` on the PATH, or the nearest one that moncluster supports.
pub(super) fn release() -> Option<Release> {
    let output = Command::new("ceph").arg("--version").stdin(Stdio::null()).output().ok()?;
    let Some(release) = parse(&String::from_utf8_lossy(&output.stdout)) else {
        eprintln!("`ceph --version` names no release: using the newest; --release chooses another");
        return None;
    };
    eprintln!("using release {release} to match the `ceph` on the PATH; --release chooses another");
    Some(release)
}

fn parse(text: &str) -> Option<Release> {
    let major: u8 = text.split_once("ceph version ")?.1.split('.').next()?.parse().ok()?;
    Release::from_number(ReleaseNumber(major.clamp(Release::Pacific as u8, Release::Tentacle as u8)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_major_version_decides() {
        let reef = "ceph version 18.2.7 (6b0e988052ec84cf2d4a54ff9bbbc5e720b621ad) reef (stable)\n";
        assert_eq!(parse(reef), Some(Release::Reef));
        assert_eq!(parse("ceph version 15.2.17 (x) octopus (stable)"), Some(Release::Pacific));
        assert_eq!(parse("ceph version 21.0.0-12-gabc (x) umbrella (dev)"), Some(Release::Tentacle));
        assert_eq!(parse("ceph version Development (no_version)"), None);
    }
}
