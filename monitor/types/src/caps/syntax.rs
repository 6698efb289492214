//! Syntax checks for the caps of every daemon type.
//!
//! A monitor stores the caps for OSDs, MDSs and managers and issues them in tickets. It rejects text that those
//! daemons could not parse. `osd` and `mds` have the grammars of those daemons.
//!
//! ```text
//! mgr:  as mon, and "allow" "module" word ["with" pairs] ACCESS | "profile" word [pairs]
//! each grant may end in "network" ADDRESS "/" BITS
//! ```

use std::str::FromStr;

use super::cursor::Cursor;
use super::{BadCap, Constraint, MdsGrant, MonCap, OsdGrant};

/// The error for caps that are invalid for a service.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CapError {
    /// The service is not a daemon type that has caps.
    #[error("unknown cap type '{0}': use mon, osd, mds or mgr")]
    UnknownService(String),
    /// A syntax error.
    #[error(transparent)]
    Bad(#[from] BadCap),
    /// A manager profile that does not exist.
    #[error("mgr capability names an unknown profile '{0}'")]
    UnknownProfile(String),
    /// A manager profile with an unsupported argument.
    #[error("mgr profile '{profile}' takes no '{key}': use pool or namespace")]
    UnknownKey {
        profile: String,
        /// The unsupported argument.
        key: String,
    },
}

/// Checks the capability text for a service (`mon`, `osd`, `mds` or `mgr`).
///
/// # Errors
/// Returns [`CapError`] if a daemon of that service could not parse the text.
pub fn check(service: &str, text: &str) -> Result<(), CapError> {
    match service {
        "mon" => MonCap::from_str(text).map(|_| ())?,
        "osd" => OsdGrant::parse_all(text).map(|_| ())?,
        "mds" => MdsGrant::parse_all(text).map(|_| ())?,
        "mgr" => {
            for (name, keys) in Cursor(text).list("mgr", mgr_grant)?.into_iter().flatten() {
                check_mgr_profile(name, keys)?;
            }
        }
        other => return Err(CapError::UnknownService(other.into())),
    }
    Ok(())
}

/// The result of checking an entity's caps in an imported keyring, which may come from another cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ImportCheck {
    /// All caps are valid.
    Good,
    /// The caps are imported unchanged, and a health check reports these errors.
    Tolerated(Vec<CapError>),
    /// The entity has no caps, as in a client's own keyring file. Importing it would remove the entity's caps.
    Refused,
}

/// Checks the caps of one entity in a keyring, by service, as ceph-mon's `auth import` does.
pub fn check_import<'a>(caps: impl IntoIterator<Item = (&'a str, &'a str)>) -> ImportCheck {
    let results: Vec<_> = caps.into_iter().map(|(service, text)| check(service, text)).collect();
    let no_caps = results.is_empty();
    let errors: Vec<_> = results.into_iter().filter_map(Result::err).collect();
    match errors.is_empty() {
        _ if no_caps => ImportCheck::Refused,
        true => ImportCheck::Good,
        false => ImportCheck::Tolerated(errors),
    }
}

/// Checks a manager profile. The RBD profiles accept only `pool` and `namespace`; the others ignore their
/// arguments.
fn check_mgr_profile(profile: String, keys: Vec<String>) -> Result<(), CapError> {
    match profile.as_str() {
        "read-only" | "read-write" | "crash" | "osd" | "mds" => Ok(()),
        "rbd" | "rbd-read-only" => {
            match keys.into_iter().find(|key| !matches!(key.as_str(), "pool" | "namespace")) {
                Some(key) => Err(CapError::UnknownKey { profile, key }),
                None => Ok(()),
            }
        }
        _ => Err(CapError::UnknownProfile(profile)),
    }
}

/// Parses one manager grant. If it is a profile, returns its name and the names of its arguments.
fn mgr_grant(cursor: &mut Cursor<'_>) -> Option<Option<(String, Vec<String>)>> {
    let blanket = |cursor: &mut Cursor<'_>| {
        cursor.keyword("allow")?;
        cursor.access().map(|_| None)
    };
    let profile = |cursor: &mut Cursor<'_>| {
        cursor.attempt(|cursor| cursor.keyword("allow"));
        let name = cursor.named("profile")?;
        let keys = cursor.pairs(mgr_pair).unwrap_or_default().into_keys().collect();
        Some(Some((name, keys)))
    };
    let service = |cursor: &mut Cursor<'_>| {
        cursor.keyword("allow")?;
        cursor.named("service")?;
        cursor.spaces()?;
        cursor.access().map(|_| None)
    };
    let module = |cursor: &mut Cursor<'_>| {
        cursor.keyword("allow")?;
        cursor.named("module")?;
        cursor.arguments(mgr_pair);
        cursor.spaces()?;
        cursor.access().map(|_| None)
    };
    let command = |cursor: &mut Cursor<'_>| {
        cursor.keyword("allow")?;
        cursor.named("command")?;
        cursor.arguments(mgr_pair);
        Some(None)
    };
    let grant = cursor
        .attempt(blanket)
        .or_else(|| cursor.attempt(profile))
        .or_else(|| cursor.attempt(service))
        .or_else(|| cursor.attempt(module))
        .or_else(|| cursor.attempt(command))?;
    cursor.network();
    Some(grant)
}

/// Parses a pair whose equals sign may have spaces around it.
fn mgr_pair(cursor: &mut Cursor<'_>) -> Option<(String, Constraint)> {
    let equal = |cursor: &mut Cursor<'_>| {
        let name = cursor.word()?;
        cursor.spaces();
        cursor.literal("=")?;
        cursor.spaces();
        Some((name, Constraint::Equal(cursor.word()?)))
    };
    cursor.attempt(equal).or_else(|| cursor.pair())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each case was run through `auth get-or-create` on ceph-mon 16.2.15, 18.2.7 and 20.2.4. All three agree.
    const CASES: &str = include_str!("../../testdata/caps.txt");

    #[test]
    fn validity_matches_ceph_mon() {
        for line in CASES.lines().filter(|line| !line.starts_with('#')) {
            let mut parts = line.splitn(3, ' ');
            let (verdict, service, text) =
                (parts.next().unwrap(), parts.next().unwrap(), parts.next().unwrap_or_default());
            assert_eq!(check(service, text).is_ok(), verdict == "good", "{line}");
        }
    }

    /// Text generated from pieces of the grammar, with the result from ceph-mon 20.2.4: service, text, and where
    /// parsing stopped (empty if not reported). 16.2.15 and 18.2.7 agree, except for MDS clauses that 16 does not
    /// accept together.
    const GENERATED: &str = include_str!("../../testdata/caps-generated.jsonl");

    #[test]
    fn generated_text_parses_as_in_ceph_mon() {
        for line in GENERATED.lines() {
            let (service, text, stopped): (String, String, Option<String>) =
                serde_json::from_str(line).unwrap();
            let result = check(&service, &text);
            assert_eq!(result.is_ok(), stopped.is_none(), "{line}: {result:?}");
            if let (Err(CapError::Bad(bad)), Some(place)) =
                (result, stopped.filter(|place| !place.is_empty()))
            {
                assert_eq!(bad.rest, place, "{line}");
            }
        }
    }

    #[test]
    fn import_distinguishes_valid_invalid_and_missing_caps() {
        let import = |caps: &[(&str, &str)]| check_import(caps.iter().copied());
        assert_eq!(import(&[("mon", "allow *"), ("mds", "allow")]), ImportCheck::Good);
        assert_eq!(import(&[]), ImportCheck::Refused);
        let old = import(&[("mon", "allow r"), ("osd", "allow rwx auid 4"), ("nfs", "allow *")]);
        let ImportCheck::Tolerated(errors) = old else { panic!("{old:?}") };
        let texts: Vec<_> = errors.iter().map(ToString::to_string).collect();
        assert!(texts[0].contains("at 'auid 4'") && texts[1].contains("'nfs'"), "{texts:?}");
    }

    #[test]
    fn errors_say_what_is_wrong() {
        let message = |service, text| check(service, text).unwrap_err().to_string();
        assert!(message("nfs", "allow *").starts_with("unknown cap type 'nfs'"));
        assert!(message("osd", "allow rw pool").contains("at 'pool'"), "{}", message("osd", "allow rw pool"));
        assert!(message("mgr", "profile x").contains("unknown profile 'x'"));
    }
}
