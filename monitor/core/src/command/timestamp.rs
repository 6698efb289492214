//! The three timestamp formats that Ceph prints.

use jiff::{SignedDuration, Timestamp};
use mon_types::time::UTime;

/// Formats as `2026-11-22T22:15:49.280177+0000`, Ceph's usual format.
pub(crate) fn text(time: UTime) -> String {
    if time.sec < SHOWN_AS_SECONDS_BELOW {
        return format!("{}.{:06}", time.sec, micros(time));
    }
    format!("{}.{:06}+0000", to_seconds(time), micros(time))
}

/// Formats as `2026-11-22T22:15:49.280177Z`, used for the monmap's timestamps in JSON.
pub(crate) fn zulu(time: UTime) -> String {
    format!("{}.{:06}Z", to_seconds(time), micros(time))
}

/// Formats as `2026-11-22T22:15:49:280177+0000`, for output where Ceph puts a colon before the fraction.
pub(crate) fn with_colon(time: UTime) -> String {
    format!("{}:{:06}+0000", to_seconds(time), micros(time))
}

/// Ceph prints times in the first ten years after 1970 as seconds: they are durations, or not set.
const SHOWN_AS_SECONDS_BELOW: u32 = 60 * 60 * 24 * 365 * 10;

/// Formats a duration in the largest unit that keeps enough digits, as Ceph prints ages.
pub(crate) fn age(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7_200 => format!("{}m", seconds / 60),
        7_200..172_800 => format!("{}h", seconds / 3600),
        172_800..1_209_600 => format!("{}d", seconds / 86_400),
        1_209_600..7_257_600 => format!("{}w", seconds / 604_800),
        7_257_600..62_208_000 => format!("{}M", seconds / 2_592_000),
        _ => format!("{}y", seconds / 31_536_000),
    }
}

fn micros(time: UTime) -> u32 {
    time.nsec / 1000
}

fn to_seconds(time: UTime) -> String {
    (Timestamp::UNIX_EPOCH + SignedDuration::from_secs(time.sec.into()))
        .strftime("%Y-%m-%dT%H:%M:%S")
        .to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(sec: u32) -> UTime {
        UTime { sec, nsec: 280_177_999 }
    }

    #[test]
    fn dates_are_those_of_the_calendar() {
        assert_eq!(text(at(1_795_385_749)), "2026-11-22T22:15:49.280177+0000");
        assert_eq!(zulu(at(951_782_400)), "2000-02-29T00:00:00.280177Z");
        assert_eq!(with_colon(at(u32::MAX)), "2106-02-07T06:28:15:280177+0000");
        assert_eq!(text(UTime::default()), "0.000000");
    }
}
