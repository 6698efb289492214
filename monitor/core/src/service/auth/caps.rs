//! Validation of caps. `mon_types::caps` has the grammar.

use mon_types::caps::CapError;

/// Why caps were rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BadCaps {
    #[error("caps come in pairs of a service and what it allows")]
    Odd,
    #[error("unknown cap type '{0}': use mon, osd, mds or mgr")]
    Service(String),
    #[error("{service} caps are malformed at '{at}' in '{text}'{}", permission_hint(.service, .at))]
    Malformed { service: String, at: String, text: String },
    #[error("{service} caps have {length} bytes; the limit is {BYTES_MAX}")]
    TooLong { service: String, length: usize },
}

/// Returns the end of the error for MDS caps with a grant that does not parse (`MDSAuthCaps::parse`). Ceph's tests
/// match it (`TestPermErrMsg`).
fn permission_hint(service: &str, at: &str) -> &'static str {
    match service == "mds" && at.contains("allow") {
        true => ". Permission flags in MDS capability string must be '*' or 'all' or must start with 'r'",
        false => "",
    }
}

/// Maximum size of one entity's caps for one service, in bytes. Caps are part of each of its tickets.
const BYTES_MAX: usize = 256 << 10;

/// Rejects caps that are too long. Stored caps are not checked, so that an existing cluster keeps them.
pub(crate) fn check_length(service: &str, text: &str) -> Result<(), BadCaps> {
    match text.len() {
        0..=BYTES_MAX => Ok(()),
        length => Err(BadCaps::TooLong { service: service.into(), length }),
    }
}

/// Reads `mon 'allow r' osd 'allow rw'` from a command's arguments. Unless `validates_all`, only mon caps are parsed.
pub(crate) fn parse_pairs(words: &[&str], validates_all: bool) -> Result<Vec<(String, String)>, BadCaps> {
    let mut caps = Vec::new();
    for pair in words.chunks(2) {
        let [service, text] = pair else { return Err(BadCaps::Odd) };
        check_length(service, text)?;
        if validates_all || *service == "mon" {
            check(service, text)?;
        }
        caps.push(((*service).to_owned(), (*text).to_owned()));
    }
    Ok(caps)
}

/// Checks one service's caps.
pub(crate) fn check(service: &str, text: &str) -> Result<(), BadCaps> {
    let malformed = |at: String| BadCaps::Malformed { service: service.into(), at, text: text.into() };
    mon_types::caps::check(service, text).map_err(|error| match error {
        CapError::UnknownService(name) => BadCaps::Service(name),
        CapError::Bad(bad) => malformed(bad.rest),
        CapError::UnknownProfile(name) | CapError::UnknownKey { key: name, .. } => malformed(name),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Caps that cephadm, Rook and the manual give to daemons and clients.
    #[test]
    fn caps_as_tools_write_them_pass() {
        for (service, text) in [
            ("mon", "allow *"),
            ("mon", "profile rbd"),
            ("osd", "allow *"),
            ("osd", "allow rwx tag cephfs data=a, allow r pool=meta namespace=\"n1\""),
            ("osd", "allow rwx pool=a namespace=\"\""),
            ("osd", "allow rw pool=\"a,b\""),
            ("osd", "profile rbd pool=vms, profile rbd-read-only pool=images"),
            ("osd", "allow class-read object_prefix rbd_children, allow rwx pool=p"),
            ("osd", "allow class rbd mirror_image_list"),
            ("mds", "allow *"),
            ("mds", "allow rw fsname=a path=/dir, allow r uid=1 gids=1,2"),
            ("mds", "allow"),
            ("mgr", "allow *"),
            ("mgr", "profile rbd pool=vms"),
            ("mgr", "allow service mds rw, allow module rbd_support with pool=x r"),
            ("mgr", "allow command \"osd pool\" with pool=\"a,b\""),
        ] {
            assert_eq!(check(service, text), Ok(()), "{service} {text}");
        }
    }

    #[test]
    fn wrong_permissions_in_mds_caps_get_the_text_that_cephs_tests_match() {
        let hint = "Permission flags in MDS capability string must be '*' or 'all' or must start with 'r'";
        for (service, text, has_hint) in [
            ("mds", "allow w", true),
            ("mds", "allow rw fsname=a,allow w fsname=b", true),
            ("mds", "allow rw fsname=a, allow rw fsname=b, allow wr fsname=c", true),
            ("mds", "bogus", false),
            ("osd", "allow bogus", false),
        ] {
            assert_eq!(check(service, text).unwrap_err().to_string().ends_with(hint), has_hint, "{text}");
        }
    }

    #[test]
    fn malformed_caps_are_rejected_with_the_position() {
        for (service, text) in [
            ("mon", "allow bogus"),
            ("osd", "allow bogus"),
            ("osd", "allow rwx auid 4"),
            ("mds", "bogus"),
            ("mgr", "bogus"),
            ("mgr", "allow profile bogus"),
            ("osd", ""),
            ("osd", "allow rw,"),
            ("osd", "profile"),
            ("foo", "allow *"),
        ] {
            assert!(check(service, text).is_err(), "{service} {text}");
        }
        assert_eq!(parse_pairs(&["mon"], true), Err(BadCaps::Odd));
        let error = check("osd", "allow rw pool").unwrap_err().to_string();
        assert_eq!(error, "osd caps are malformed at 'pool' in 'allow rw pool'");
    }
}
