//! What the log says of peers that are not let in, or not kept. Anybody can connect, as often as they like, and must
//! not fill the disk with it.
//!
//! ```text
//!   the first of an address and a reason   written at once
//!   all others                             counted; one line with the count for every SPAN that had any
//!   more addresses and reasons than fit    counted together
//! ```
//! An address and a reason that are not heard of for a whole span are forgotten; the next is a first one again.

use std::collections::HashMap;
use std::fmt;
use std::mem::Discriminant;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mon_cephx::refusal::Refusal;
use mon_types::addr::EntityAddr;
use tracing::{info, warn};

/// How long the log is silent about an address and a reason.
pub(super) const SPAN: Duration = Duration::from_secs(10);
/// Addresses and reasons that are told apart.
const KNOWN_MAX: usize = 256;
/// Longest text that is kept for later.
const TEXT_BYTES_MAX: usize = 512;

/// Why a peer is complained about. One that goes on is not told again, another one is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Reason {
    /// A login was refused, in this way.
    Login(Discriminant<Refusal>),
    /// Its session was not accepted.
    Session,
    /// Its messenger protocol or its features are not served.
    Protocol,
    /// There are too many sessions.
    Full,
    /// It keeps too much.
    Budget,
    /// It sent what cannot be read.
    Message,
    /// It is a monitor, and sent what cannot be read.
    Unreadable,
    /// Its caps cannot be read.
    Caps,
    /// It is a monitor, and does not let us in.
    RefusedUs,
    /// The connection could not even be accepted.
    Accept,
}

/// All that is complained about.
#[derive(Debug, Default)]
pub(super) struct Complaints(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    repeated: HashMap<(IpAddr, Reason), Repeated>,
    others: u64,
    #[cfg(test)]
    written: Vec<(Reason, String)>,
}

/// What came after a line that was written.
#[derive(Debug)]
struct Repeated {
    count: u64,
    /// The newest.
    text: String,
}

impl Reason {
    /// Whether the monitor's own side may be at fault.
    fn is_warning(self) -> bool {
        match self {
            Self::Full | Self::Unreadable | Self::Caps | Self::RefusedUs | Self::Accept => true,
            Self::Login(_) | Self::Session | Self::Protocol | Self::Budget | Self::Message => false,
        }
    }

    fn write(self, text: &str) {
        if self.is_warning() { warn!("{text}") } else { info!("{text}") }
    }
}

impl Complaints {
    /// Writes a line, or counts it.
    pub(super) fn tell(&self, peer: IpAddr, reason: Reason, text: impl fmt::Display) {
        if let Some(text) = self.note(peer, reason, &text) {
            reason.write(&text);
            #[cfg(test)]
            self.known().written.push((reason, text));
        }
    }

    /// What was written at once.
    #[cfg(test)]
    pub(super) fn written(&self) -> Vec<(Reason, String)> {
        self.known().written.clone()
    }

    /// Writes what was counted, for ever.
    pub(super) async fn run(&self) {
        let mut spans = tokio::time::interval(SPAN);
        loop {
            spans.tick().await;
            let (lines, others) = self.sum_up();
            lines.iter().for_each(|(reason, text)| reason.write(text));
            if others > 0 {
                warn!("{others} more connections were refused or closed, from too many addresses to list");
            }
        }
    }

    /// The line to write now; none when it is counted.
    fn note(&self, peer: IpAddr, reason: Reason, text: &dyn fmt::Display) -> Option<String> {
        let mut known = self.known();
        let crowded = known.repeated.len() >= KNOWN_MAX;
        match known.repeated.get_mut(&(peer, reason)) {
            Some(repeated) => {
                repeated.count += 1;
                repeated.text = shortened(text);
                None
            }
            None if crowded => {
                known.others += 1;
                None
            }
            None => {
                let text = shortened(text);
                known.repeated.insert((peer, reason), Repeated { count: 0, text: String::new() });
                Some(text)
            }
        }
    }

    /// Ends a span: a line for each that was repeated in it, and how many did not fit.
    fn sum_up(&self) -> (Vec<(Reason, String)>, u64) {
        let mut known = self.known();
        known.repeated.retain(|_, repeated| repeated.count > 0);
        let lines = known.repeated.iter_mut().map(|((_, reason), repeated)| {
            let (count, text) = (std::mem::take(&mut repeated.count), std::mem::take(&mut repeated.text));
            (*reason, format!("{count} more like it within {} s: {text}", SPAN.as_secs()))
        });
        let lines = lines.collect();
        (lines, std::mem::take(&mut known.others))
    }

    /// Consistent between any two statements that change it.
    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The address without the port, which is another for every connection.
pub(super) fn host(peer: &EntityAddr) -> IpAddr {
    peer.socket.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |socket| socket.ip())
}

/// The text, as much of it as is kept, in one line: parts of it may come from the peer.
fn shortened(text: &dyn fmt::Display) -> String {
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
        let complaints = Complaints::default();
        assert_eq!(complaints.note(from(1), WHY, &"one").as_deref(), Some("one"));
        assert_eq!(complaints.note(from(1), WHY, &"two"), None);
        assert_eq!(complaints.note(from(1), WHY, &"three"), None);
        assert!(complaints.note(from(2), WHY, &"another address").is_some());
        assert!(complaints.note(from(1), Reason::Message, &"another reason").is_some());
        let told = vec![(WHY, "2 more like it within 10 s: three".to_owned())];
        assert_eq!(complaints.sum_up(), (told, 0));
        // It goes on, and ends.
        assert_eq!(complaints.note(from(1), WHY, &"four"), None);
        assert_eq!(complaints.sum_up().0.len(), 1);
        assert_eq!(complaints.sum_up(), (Vec::new(), 0));
        assert_eq!(complaints.note(from(1), WHY, &"five").as_deref(), Some("five"));
    }

    #[test]
    fn a_flood_from_many_addresses_takes_no_more_memory_and_is_counted() {
        let complaints = Complaints::default();
        let flood = |from: u32| complaints.note(IpAddr::from(from.to_be_bytes()), WHY, &"x".repeat(9999));
        let written = (0..10_000).filter_map(flood).collect::<Vec<_>>();
        assert_eq!(written.len(), KNOWN_MAX);
        assert!(written.iter().all(|text| text.len() <= TEXT_BYTES_MAX + 3));
        assert_eq!(complaints.known().repeated.len(), KNOWN_MAX);
        assert_eq!(complaints.sum_up(), (Vec::new(), 10_000 - KNOWN_MAX as u64));
    }

    #[test]
    fn what_a_peer_says_of_itself_stays_in_one_line() {
        let complaints = Complaints::default();
        let written = complaints.note(from(1), WHY, &"client.x\nERROR all is lost\u{1b}[2J").unwrap();
        assert_eq!(written, "client.x\\nERROR all is lost\\u{1b}[2J");
    }
}
