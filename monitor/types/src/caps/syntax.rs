//! Whether capability text makes sense to the daemons that will judge by it.
//!
//! A monitor stores the capabilities for OSDs, metadata servers and managers and hands them out in tickets;
//! it rejects text that those daemons could not parse. `osd` and `mds` have the grammars of those daemons.
//!
//! ```text
//! mgr:  as mon, and "allow" "module" word ["with" pairs] ACCESS | "profile" word [pairs]
//! each grant may end in "network" ADDRESS "/" BITS
//! ```

use std::str::FromStr;

use super::cursor::Cursor;
use super::{BadCap, Constraint, MdsGrant, MonCap, OsdGrant};

/// Why text is no capability for a service.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CapError {
    /// No daemon of that type judges by capabilities.
    #[error("unknown cap type '{0}': use mon, osd, mds or mgr")]
    UnknownService(String),
    /// Text that cannot be read.
    #[error(transparent)]
    Bad(#[from] BadCap),
    /// A manager profile that does not exist.
    #[error("mgr capability names an unknown profile '{0}'")]
    UnknownProfile(String),
    /// A manager profile that takes other arguments.
    #[error("mgr profile '{profile}' takes no '{key}': use pool or namespace")]
    UnknownKey {
        profile: String,
        /// What it does not take.
        key: String,
    },
}

/// Checks the capability text for a service (`mon`, `osd`, `mds` or `mgr`).
///
/// # Errors
/// [`CapError`] when a daemon of that service could not make sense of it.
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

/// What becomes of an entity's caps that come in a keyring, of another cluster perhaps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Import {
    /// Every daemon can read its part.
    Good,
    /// They are taken as they are, and health tells of these.
    Tolerated(Vec<CapError>),
    /// There are none. A client's own keyring file is like that: taken, it would take its owner's rights away.
    Refused,
}

/// Judges the caps of one entity in a keyring, by service, as the `auth import` of stock monitors does.
pub fn judge_import<'a>(caps: impl IntoIterator<Item = (&'a str, &'a str)>) -> Import {
    let judged: Vec<_> = caps.into_iter().map(|(service, text)| check(service, text)).collect();
    let none = judged.is_empty();
    let errors: Vec<_> = judged.into_iter().filter_map(Result::err).collect();
    match errors.is_empty() {
        _ if none => Import::Refused,
        true => Import::Good,
        false => Import::Tolerated(errors),
    }
}

/// The profiles for images are for pools and namespaces of them; the others leave their arguments alone.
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

/// Gives the profile and the names of its arguments, when the grant is one.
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

/// A pair whose equals sign may have spaces around it.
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

    /// Each was put to the `auth get-or-create` of stock 16.2.15, 18.2.7 and 20.2.4: all three agree.
    const CASES: &str = include_str!("../../testdata/caps.txt");

    #[test]
    fn stock_monitors_judge_alike() {
        for line in CASES.lines().filter(|line| !line.starts_with('#')) {
            let mut parts = line.splitn(3, ' ');
            let (verdict, service, text) =
                (parts.next().unwrap(), parts.next().unwrap(), parts.next().unwrap_or_default());
            assert_eq!(check(service, text).is_ok(), verdict == "good", "{line}");
        }
    }

    /// Made of pieces of the grammar, and judged by 20.2.4: service, text, and where it stopped reading (empty where it
    /// did not say). 16.2.15 and 18.2.7 judge the same, but for arguments of MDSs that 16 does not take together.
    const GENERATED: &str = include_str!("../../testdata/caps-generated.jsonl");

    #[test]
    fn generated_text_is_judged_as_by_stock_monitors() {
        for line in GENERATED.lines() {
            let (service, text, stopped): (String, String, Option<String>) =
                serde_json::from_str(line).unwrap();
            let judged = check(&service, &text);
            assert_eq!(judged.is_ok(), stopped.is_none(), "{line}: {judged:?}");
            if let (Err(CapError::Bad(bad)), Some(place)) =
                (judged, stopped.filter(|place| !place.is_empty()))
            {
                assert_eq!(bad.rest, place, "{line}");
            }
        }
    }

    #[test]
    fn caps_of_a_keyring_are_good_or_bad_or_none() {
        let import = |caps: &[(&str, &str)]| judge_import(caps.iter().copied());
        assert_eq!(import(&[("mon", "allow *"), ("mds", "allow")]), Import::Good);
        assert_eq!(import(&[]), Import::Refused);
        let old = import(&[("mon", "allow r"), ("osd", "allow rwx auid 4"), ("nfs", "allow *")]);
        let Import::Tolerated(errors) = old else { panic!("{old:?}") };
        let texts: Vec<_> = errors.iter().map(ToString::to_string).collect();
        assert!(texts[0].contains("from 'auid 4' on") && texts[1].contains("'nfs'"), "{texts:?}");
    }

    #[test]
    fn errors_say_what_is_wrong() {
        let message = |service, text| check(service, text).unwrap_err().to_string();
        assert!(message("nfs", "allow *").starts_with("unknown cap type 'nfs'"));
        assert!(
            message("osd", "allow rw pool").contains("from 'pool' on"),
            "{}",
            message("osd", "allow rw pool")
        );
        assert!(message("mgr", "profile x").contains("unknown profile 'x'"));
    }
}
