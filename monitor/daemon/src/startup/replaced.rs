//! The ceph-mon that this binary replaces in a standard Ceph image.
//!
//! Rook compares the monitors' version text with that of the image, commit included: if they differ, file systems and object
//! stores are never reconciled. So a binary that finds `ceph-mon.stock` beside itself presents that program's version text, and
//! its release is the default of `mon_release`.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use mon_types::release::{Release, ReleaseNumber};

use crate::exit::{Exit, Failed};

/// The name under which `cargo xtask image --from` and Dockerfile.ceph keep the original.
const NAME: &str = "ceph-mon.stock";

static DETECTED: OnceLock<Replaced> = OnceLock::new();

/// The version of the replaced ceph-mon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replaced {
    /// The output of `ceph-mon --version`.
    pub text: String,
    /// The version number, such as `20.2.4` or `18.2.1-229.el9cp`.
    pub number: String,
    pub release: Release,
    /// Whether this version has the monitor feature `cephx_auth_aes256k`.
    pub has_aes256k: bool,
}

/// Looks for a replaced ceph-mon beside this binary, and remembers its version for the rest of the process.
pub fn detect() -> Result<Option<&'static Replaced>, Failed> {
    let path = std::env::current_exe().map(|own| own.with_file_name(NAME));
    let Some(path) = path.ok().filter(|path| path.exists()) else { return Ok(None) };
    let replaced = version_of(&path).and_then(|text| Replaced::parse(&text));
    let replaced =
        replaced.map_err(|why| Failed::new(Exit::Configuration, format!("{}: {why}", path.display())))?;
    Ok(Some(DETECTED.get_or_init(|| replaced)))
}

/// Returns the version to present for this release, if [`detect`] has found one.
pub(crate) fn of_release(release: Release) -> Option<&'static Replaced> {
    DETECTED.get().filter(|replaced| replaced.release == release)
}

/// Returns whether [`detect`] has found that this is the drop-in image.
pub(crate) fn is_detected() -> bool {
    DETECTED.get().is_some()
}

fn version_of(program: &Path) -> Result<String, String> {
    let output = Command::new(program).arg("--version").env_remove("CEPH_ARGS").stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("cannot run it with --version: {error}"))?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(format!("--version failed ({}): {}", output.status, errors.trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

impl Replaced {
    fn parse(text: &str) -> Result<Self, String> {
        let number = text.strip_prefix("ceph version ").and_then(|rest| rest.split(' ').next());
        let number = number.unwrap_or_default();
        let parts: Option<Vec<u8>> = number.split(['.', '-']).take(3).map(|part| part.parse().ok()).collect();
        let Some(&[major, minor, patch]) = parts.as_deref() else {
            return Err(format!("'{text}' is not a Ceph version"));
        };
        let release = Release::from_number(ReleaseNumber(major));
        let Some(release) = release.filter(|release| *release >= Release::Reef && minor == 2) else {
            return Err(format!("Ceph {number} is not supported: use an image of 18.2, 19.2 or 20.2"));
        };
        // A cluster that is created as, or upgraded to, Tentacle gets that feature and keys of its type.
        if release == Release::Tentacle && patch < 4 {
            return Err(format!("Ceph {number} lacks the feature cephx_auth_aes256k: use 20.2.4 or later"));
        }
        let has_aes256k = (major, patch) >= (19, 6);
        Ok(Self { text: text.into(), number: number.into(), release, has_aes256k })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(number: &str) -> Result<Release, String> {
        let text = format!("ceph version {number} (7f793731f1b39eb4) name (stable - RelWithDebInfo)");
        let replaced = Replaced::parse(&text)?;
        assert_eq!((replaced.text, replaced.number.as_str()), (text, number));
        Ok(replaced.release)
    }

    #[test]
    fn aes256k_begins_with_19_2_6() {
        for (number, has) in [("18.2.7", false), ("19.2.5", false), ("19.2.6", true), ("20.2.4", true)] {
            let replaced = Replaced::parse(&format!("ceph version {number} (7f79) name (stable)")).unwrap();
            assert_eq!(replaced.has_aes256k, has, "{number}");
        }
    }

    #[test]
    fn the_release_follows_from_the_number() {
        assert_eq!(parse("18.2.1-229.el9cp"), Ok(Release::Reef));
        assert_eq!(parse("19.2.6"), Ok(Release::Squid));
        assert_eq!(parse("20.2.4"), Ok(Release::Tentacle));
        assert_eq!(parse("20.2.11"), Ok(Release::Tentacle));
    }

    #[test]
    fn other_versions_are_rejected_with_the_reason() {
        for number in ["17.2.9", "21.2.0", "20.3.0-1-gabc", "20.1.0"] {
            assert!(parse(number).unwrap_err().contains("is not supported"), "{number}");
        }
        assert!(parse("20.2.2").unwrap_err().contains("lacks the feature cephx_auth_aes256k"));
        for number in ["", "20.2", "Development", "20.2.x"] {
            assert!(parse(number).unwrap_err().contains("is not a Ceph version"), "{number}");
        }
    }
}
