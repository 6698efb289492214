//! Health checks and mutes, as the health service stores them and peons report them.
//!
//! ```text
//! health_check_t:     ENCODE(2,1){ u8 severity | string summary | list<string> detail | i64 count }
//! health_check_map_t: ENCODE(1,1){ map<string code, health_check_t> }
//! health/<service>:   health_check_map_t
//! health/quorum:      map<i32 rank, health_check_map_t>
//! health/mutes:       map<string code, health_mute_t>
//! health_mute_t:      ENCODE(1,1){ string code | utime ttl | u8 sticky | string summary | i64 count }
//! ```

use std::collections::BTreeMap;
use std::fmt;

use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::time::UTime;

/// The severity of a health check, numbered as in Ceph: worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Severity {
    /// `HEALTH_ERR`.
    Error = 0,
    /// `HEALTH_WARN`.
    Warning = 1,
    /// `HEALTH_OK`.
    Ok = 2,
}

/// A failing health check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HealthCheck {
    pub severity: Severity,
    /// One line. In a quorum member's own checks it may hold placeholders (`%plurals%`, `%isorare%`,
    /// `%names%`, `%hasorhave%`) that are filled in when the checks of all members are merged.
    pub summary: String,
    /// One line per affected item.
    pub detail: Vec<String>,
    /// The number of affected items.
    pub count: i64,
}

/// Failing checks by code, such as `MON_DOWN`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct HealthCheckMap(pub BTreeMap<String, HealthCheck>);

/// The value of `health/quorum`: every member's own checks, by rank.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct QuorumChecks(pub BTreeMap<i32, HealthCheckMap>);

/// A muted health check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct HealthMute {
    pub code: String,
    /// The expiry time, or zero for a mute that never expires.
    pub ttl: UTime,
    /// Whether the mute stays when the check clears or worsens.
    pub sticky: bool,
    /// The check's summary when it was muted.
    pub summary: String,
    /// The check's count when it was muted.
    pub count: i64,
}

/// The value of `health/mutes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct HealthMutes(pub BTreeMap<String, HealthMute>);

impl Severity {
    /// Returns the name that `ceph health` prints.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Error => "HEALTH_ERR",
            Self::Warning => "HEALTH_WARN",
            Self::Ok => "HEALTH_OK",
        }
    }

    /// Returns the worse of the two severities.
    #[must_use]
    pub fn worst(self, other: Self) -> Self {
        self.min(other)
    }
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl HealthCheckMap {
    /// Adds a check with a count of 1, and returns it so that the caller can add details.
    pub fn add(&mut self, code: &str, severity: Severity, summary: impl Into<String>) -> &mut HealthCheck {
        let check = HealthCheck { severity, summary: summary.into(), detail: Vec::new(), count: 1 };
        self.0.entry(code.into()).insert_entry(check).into_mut()
    }

    /// Returns the worst severity of all checks.
    #[must_use]
    pub fn status(&self) -> Severity {
        self.0.values().fold(Severity::Ok, |status, check| status.worst(check.severity))
    }

    /// Merges another map's checks. For the same code, details and counts accumulate and the worse severity is
    /// kept.
    pub fn merge(&mut self, other: &Self) {
        for (code, check) in &other.0 {
            match self.0.get_mut(code) {
                None => {
                    self.0.insert(code.clone(), check.clone());
                }
                Some(existing) => {
                    existing.detail.extend_from_slice(&check.detail);
                    existing.count = existing.count.saturating_add(check.count);
                    existing.severity = existing.severity.worst(check.severity);
                }
            }
        }
    }
}

impl Encode for Severity {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for Severity {
    /// ceph-mon stores any number that a daemon reports, and only a lower one than `HEALTH_OK` changes the status.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match u8::decode(input)? {
            0 => Self::Error,
            1 => Self::Warning,
            _ => Self::Ok,
        })
    }
}

impl Encode for HealthCheck {
    fn encode(&self, out: &mut Vec<u8>) {
        crate::encode::envelope(out, 2, 1, |out| {
            self.severity.encode(out);
            self.summary.encode(out);
            self.detail.encode(out);
            self.count.encode(out);
        });
    }
}

impl Decode for HealthCheck {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("health_check_t", 2, |version, input| {
            Ok(Self {
                severity: Decode::decode(input)?,
                summary: Decode::decode(input)?,
                detail: Decode::decode(input)?,
                count: if version >= 2 { Decode::decode(input)? } else { 0 },
            })
        })
    }
    const SIZE_MIN: usize = 15;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merging_adds_up_and_keeps_the_worst() {
        let mut checks = HealthCheckMap::default();
        checks.add("MON_DISK_LOW", Severity::Warning, "low").detail.push("mon.a".into());
        let mut other = HealthCheckMap::default();
        other.add("MON_DISK_LOW", Severity::Error, "low").detail.push("mon.b".into());
        other.add("MON_DOWN", Severity::Warning, "down");
        assert_eq!(checks.status(), Severity::Warning);
        checks.merge(&other);
        assert_eq!(checks.status(), Severity::Error);
        assert_eq!((checks.0["MON_DISK_LOW"].count, checks.0["MON_DISK_LOW"].detail.len()), (2, 2));
        assert_eq!(HealthCheckMap::default().status(), Severity::Ok);
    }
}
