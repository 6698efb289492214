//! File names of backups: `20261226T190500.123Z_FSID_mon.a.backup`. They sort by time.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use crate::Manifest;

/// The parts of a backup's file name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub created: Timestamp,
    pub fsid: String,
    /// The monitor's name, without `mon.`.
    pub monitor: String,
}

const ENDING: &str = ".backup";

impl Name {
    /// Returns the name of a backup. Path separators are replaced, because the manifest may come from the network.
    #[must_use]
    pub fn of(manifest: &Manifest) -> Self {
        Self {
            created: Timestamp::from_millisecond(manifest.created_ms).unwrap_or_default(),
            fsid: manifest.fsid.replace(['/', '_'], "-"),
            monitor: manifest.monitor.replace('/', "-"),
        }
    }

    /// Parses a file name. Returns `None` if it is not the name of a backup.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (time, rest) = text.strip_suffix(ENDING)?.split_once("Z_")?;
        let (fsid, monitor) = rest.split_once("_mon.")?;
        let created = TimeZone::UTC.to_timestamp(time.parse::<DateTime>().ok()?).ok()?;
        Some(Self { created, fsid: fsid.into(), monitor: monitor.into() })
            .filter(|name| name.to_string() == text)
    }
}

impl std::fmt::Display for Name {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let time = self.created.strftime("%Y%m%dT%H%M%S%.3f");
        write!(f, "{time}Z_{}_mon.{}{ENDING}", self.fsid, self.monitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_other_files_are_not_backups() {
        for (created_ms, time) in [(1_798_311_900_120, "20261226T190500.120Z"), (0, "19700101T000000.000Z")] {
            let manifest =
                Manifest { created_ms, fsid: "f".into(), monitor: "../a_b".into(), ..Manifest::default() };
            let name = Name::of(&manifest);
            assert_eq!(name.to_string(), format!("{time}_f_mon...-a_b.backup"));
            assert_eq!(Name::parse(&name.to_string()), Some(name));
        }
        for other in
            ["notes.backup", "2026-12-26T19:05:00Z_f_mon.a.backup", "20261226T190500.120Z_f_mon.a.backup.1"]
        {
            assert_eq!(Name::parse(other), None, "{other}");
        }
    }
}
