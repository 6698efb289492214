//! Timestamps in the Kubernetes format: UTC, whole seconds.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use jiff::Timestamp;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// Whole seconds since 1970, written as `2026-11-23T01:02:03Z`.
///
/// Without fractions, a timestamp is unchanged by a round trip through the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Moment(i64);

/// Error for an invalid timestamp.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a valid timestamp: write it like 2026-11-23T01:02:03Z")]
pub struct BadMoment(String);

impl Moment {
    /// Creates a timestamp from Unix seconds, clamped to the years 0 to 9999.
    pub fn from_unix_seconds(seconds: i64) -> Self {
        Self(seconds.clamp(SECONDS_MIN, SECONDS_MAX))
    }

    /// Returns the seconds since 1970.
    pub const fn unix_seconds(self) -> i64 {
        self.0
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is in the future.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_secs(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }

    /// Returns this timestamp plus `span`.
    #[must_use]
    pub fn after(self, span: Duration) -> Self {
        Self::from_unix_seconds(self.0.saturating_add(i64::try_from(span.as_secs()).unwrap_or(i64::MAX)))
    }
}

impl From<Timestamp> for Moment {
    fn from(time: Timestamp) -> Self {
        Self::from_unix_seconds(time.as_second())
    }
}

impl FromStr for Moment {
    type Err = BadMoment;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse::<Timestamp>().map(Self::from).map_err(|_| BadMoment(text.into()))
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Timestamp::from_second(self.0) {
            Ok(time) => write!(f, "{time}"),
            // Unreachable: every constructor clamps to the range of `Timestamp`.
            Err(_) => write!(f, "@{}", self.0),
        }
    }
}

impl TryFrom<String> for Moment {
    type Error = BadMoment;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<Moment> for String {
    fn from(moment: Moment) -> Self {
        moment.to_string()
    }
}

impl JsonSchema for Moment {
    fn schema_name() -> Cow<'static, str> {
        "Moment".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "format": "date-time" })
    }
}

const SECONDS_MIN: i64 = -62_167_219_200;
const SECONDS_MAX: i64 = 253_402_200_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_read_and_written_in_whole_seconds() {
        let moment: Moment = "2026-11-23T01:02:03.987Z".parse().unwrap();
        assert_eq!(moment.to_string(), "2026-11-23T01:02:03Z");
        assert_eq!(moment.to_string().parse(), Ok(moment));
        assert_eq!(moment.after(Duration::from_secs(57)).to_string(), "2026-11-23T01:03:00Z");
        assert!("soon".parse::<Moment>().is_err());
    }

    #[test]
    fn extreme_timestamps_do_not_overflow() {
        for seconds in [i64::MIN, i64::MAX] {
            let moment = Moment::from_unix_seconds(seconds);
            assert_eq!(moment.to_string().parse(), Ok(moment));
            let _ = moment.after(Duration::MAX).since(moment);
        }
    }
}
