//! Rate-limited logging of rejected and closed connections. Any host can connect as often as it likes, and must not
//! be able to fill the disk.
//!
//! ```text
//!   first for an address and reason   logged immediately
//!   repeats                           counted; one summary line per interval that had any
//!   too many addresses and reasons    counted together
//! ```
//! An address and reason without a repeat for a whole interval is dropped, so its next message is logged
//! immediately.

use std::collections::HashMap;
use std::fmt;
use std::mem::Discriminant;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mon_cephx::rejection::Rejection;
use mon_types::addr::EntityAddr;
use tracing::{info, warn};

/// Interval during which repeats for an address and reason are only counted.
pub(super) const SUMMARY_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum number of address and reason pairs that are tracked.
const TRACKED_MAX: usize = 256;
/// Maximum length of a stored message.
const TEXT_BYTES_MAX: usize = 512;

/// The category of a message. Repeats within a category are suppressed, but another category is logged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Reason {
    /// A login was rejected, with this kind of error.
    Login(Discriminant<Rejection>),
    /// The peer's session was not accepted.
    Session,
    /// The peer's messenger protocol or features are not supported.
    Protocol,
    /// There are too many sessions.
    Full,
    /// There are too many handshakes.
    Evicted,
    /// The client buffers too many bytes.
    Budget,
    /// A client sent a message that cannot be decoded.
    Message,
    /// A monitor or mgr sent a message that cannot be decoded.
    Unreadable,
    /// The client's caps cannot be parsed.
    Caps,
    /// A monitor or mgr rejected this monitor's authentication.
    RejectedByPeer,
    /// `accept` failed.
    Accept,
}

/// The rate-limited log of connection problems.
#[derive(Debug, Default)]
pub(super) struct ThrottledLog(Mutex<Tracked>);

#[derive(Debug, Default)]
struct Tracked {
    repeated: HashMap<(IpAddr, Reason), Repeated>,
    others: u64,
    #[cfg(test)]
    written: Vec<(Reason, String)>,
}

/// The repeats since the last logged line.
#[derive(Debug)]
struct Repeated {
    count: u64,
    /// The newest message.
    text: String,
}

impl Reason {
    /// Returns whether the fault may be on this monitor's side.
    fn is_warning(self) -> bool {
        match self {
            Self::Full
            | Self::Evicted
            | Self::Unreadable
            | Self::Caps
            | Self::RejectedByPeer
            | Self::Accept => true,
            Self::Login(_) | Self::Session | Self::Protocol | Self::Budget | Self::Message => false,
        }
    }

    fn write(self, text: &str) {
        if self.is_warning() { warn!("{text}") } else { info!("{text}") }
    }
}

impl ThrottledLog {
    /// Logs a line, or counts it as a repeat.
    pub(super) fn log(&self, peer: IpAddr, reason: Reason, text: impl fmt::Display) {
        if let Some(text) = self.record(peer, reason, &text) {
            reason.write(&text);
            #[cfg(test)]
            self.tracked().written.push((reason, text));
        }
    }

    /// Returns the lines that were logged immediately.
    #[cfg(test)]
    pub(super) fn written(&self) -> Vec<(Reason, String)> {
        self.tracked().written.clone()
    }

    /// Logs the repeat counts once per interval, forever.
    pub(super) async fn run(&self) {
        let mut spans = tokio::time::interval(SUMMARY_INTERVAL);
        loop {
            spans.tick().await;
            let (lines, others) = self.summarize();
            lines.iter().for_each(|(reason, text)| reason.write(text));
            if others > 0 {
                warn!("{others} more connections were refused or closed, from too many addresses to list");
            }
        }
    }

    /// Returns the line to log now, or `None` if it is only counted.
    fn record(&self, peer: IpAddr, reason: Reason, text: &dyn fmt::Display) -> Option<String> {
        let mut known = self.tracked();
        let is_full = known.repeated.len() >= TRACKED_MAX;
        match known.repeated.get_mut(&(peer, reason)) {
            Some(repeated) => {
                repeated.count += 1;
                repeated.text = sanitize(text);
                None
            }
            None if is_full => {
                known.others += 1;
                None
            }
            None => {
                let text = sanitize(text);
                known.repeated.insert((peer, reason), Repeated { count: 0, text: String::new() });
                Some(text)
            }
        }
    }

    /// Ends an interval. Returns a summary line for each repeated message, and the count of untracked ones.
    fn summarize(&self) -> (Vec<(Reason, String)>, u64) {
        let mut known = self.tracked();
        known.repeated.retain(|_, repeated| repeated.count > 0);
        let lines = known.repeated.iter_mut().map(|((_, reason), repeated)| {
            let (count, text) = (std::mem::take(&mut repeated.count), std::mem::take(&mut repeated.text));
            (*reason, format!("{count} similar messages within {} s: {text}", SUMMARY_INTERVAL.as_secs()))
        });
        let lines = lines.collect();
        (lines, std::mem::take(&mut known.others))
    }

    /// Locks the state. Poisoning is ignored, because the state is consistent between any two statements.
    fn tracked(&self) -> MutexGuard<'_, Tracked> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the address without the port, which differs for every connection.
pub(super) fn host(peer: &EntityAddr) -> IpAddr {
    peer.socket.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |socket| socket.ip())
}

/// Truncates the text and escapes control characters, because parts of it may come from the peer.
fn sanitize(text: &dyn fmt::Display) -> String {
    let mut out = String::new();
    for character in text.to_string().chars() {
        if out.len() >= TEXT_BYTES_MAX {
            out.push_str("...");
            break;
        }
        if character.is_control() {
            out.extend(character.escape_default());
        } else {
            out.push(character);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const WHY: Reason = Reason::Session;

    fn from(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    #[test]
    fn the_first_is_written_and_the_others_are_counted() {
        let complaints = ThrottledLog::default();
        assert_eq!(complaints.record(from(1), WHY, &"one").as_deref(), Some("one"));
        assert_eq!(complaints.record(from(1), WHY, &"two"), None);
        assert_eq!(complaints.record(from(1), WHY, &"three"), None);
        assert!(complaints.record(from(2), WHY, &"another address").is_some());
        assert!(complaints.record(from(1), Reason::Message, &"another reason").is_some());
        let summary = vec![(WHY, "2 similar messages within 10 s: three".to_owned())];
        assert_eq!(complaints.summarize(), (summary, 0));
        // The repeats continue for one interval, and then stop.
        assert_eq!(complaints.record(from(1), WHY, &"four"), None);
        assert_eq!(complaints.summarize().0.len(), 1);
        assert_eq!(complaints.summarize(), (Vec::new(), 0));
        assert_eq!(complaints.record(from(1), WHY, &"five").as_deref(), Some("five"));
    }

    #[test]
    fn a_flood_from_many_addresses_takes_no_more_memory_and_is_counted() {
        let complaints = ThrottledLog::default();
        let flood = |from: u32| complaints.record(IpAddr::from(from.to_be_bytes()), WHY, &"x".repeat(9999));
        let written = (0..10_000).filter_map(flood).collect::<Vec<_>>();
        assert_eq!(written.len(), TRACKED_MAX);
        assert!(written.iter().all(|text| text.len() <= TEXT_BYTES_MAX + 3));
        assert_eq!(complaints.tracked().repeated.len(), TRACKED_MAX);
        assert_eq!(complaints.summarize(), (Vec::new(), 10_000 - TRACKED_MAX as u64));
    }

    #[test]
    fn peer_supplied_text_is_escaped() {
        let complaints = ThrottledLog::default();
        let written = complaints.record(from(1), WHY, &"client.x\nERROR all is lost\u{1b}[2J").unwrap();
        assert_eq!(written, "client.x\\nERROR all is lost\\u{1b}[2J");
    }
}
