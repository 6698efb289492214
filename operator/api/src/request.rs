//! One-shot requests to the operator, passed in an annotation.
//!
//! A spec field would repeat the request whenever the spec is reapplied. GitOps tools leave alone an annotation
//! that is in no manifest. The timestamp makes the request one-shot: a request that is not newer than the last
//! handled one is ignored. A request older than [`Request::AGE_MAX`] is rejected, so restoring an old object has no
//! effect.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use crate::{MemberName, Moment};

/// `replace:b:2026-11-23T01:02:03Z` or `step-down:2026-11-23T01:02:03Z`, the value of
/// [`crate::label::REQUEST`]. The timestamp is the request's ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The requested action.
    pub verb: Verb,
    /// Time of the request.
    pub requested_at: Moment,
}

/// An action that can be requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verb {
    /// Replace this member with a new one.
    Replace(MemberName),
    /// Make the leader step down.
    StepDown,
    /// Retry the rollout of a spec that was rolled back.
    Retry,
}

/// Error for an invalid request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "'{0}' is not a valid request: write replace:MEMBER:TIME, step-down:TIME or retry:TIME, with a time like 2026-11-23T01:02:03Z"
)]
pub struct BadRequest(String);

impl Request {
    /// A request this old, or this far in the future, is rejected.
    pub const AGE_MAX: Duration = Duration::from_secs(600);
}

impl FromStr for Request {
    type Err = BadRequest;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bad = || BadRequest(text.chars().take(80).collect());
        let (word, rest) = text.split_once(':').ok_or_else(bad)?;
        let (verb, time) = match word {
            "replace" => {
                let (member, time) = rest.split_once(':').ok_or_else(bad)?;
                (Verb::Replace(member.parse().map_err(|_| bad())?), time)
            }
            "step-down" => (Verb::StepDown, rest),
            "retry" => (Verb::Retry, rest),
            _ => return Err(bad()),
        };
        Ok(Self { verb, requested_at: time.parse().map_err(|_| bad())? })
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.verb {
            Verb::Replace(member) => write!(f, "replace:{member}:{}", self.requested_at),
            Verb::StepDown => write!(f, "step-down:{}", self.requested_at),
            Verb::Retry => write!(f, "retry:{}", self.requested_at),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_round_trip() {
        for text in
            ["replace:b:2026-11-23T01:02:03Z", "step-down:2026-11-23T01:02:03Z", "retry:2026-11-23T01:02:03Z"]
        {
            assert_eq!(text.parse::<Request>().unwrap().to_string(), text);
        }
        for text in
            ["", "replace", "replace:b", "replace:b:soon", "remove:b:2026-11-23T01:02:03Z", "step-down:"]
        {
            assert!(text.parse::<Request>().is_err(), "{text}");
        }
    }
}
