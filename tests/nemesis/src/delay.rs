//! A delay line between monitors. Many kernels lack netem, so their packets go through VXLAN to a relay in this
//! process, which forwards each one later.

use std::net::{Ipv4Addr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use anyhow::Result;
use moncluster_wait as wait;

pub(crate) const VXLAN_PORT: u16 = 4789;
/// Offset of the inner IP packet in a datagram, after the VXLAN and Ethernet headers.
const INNER: usize = 8 + 14;

/// The relay. It stops when dropped.
#[derive(Debug)]
pub(crate) struct Relay {
    stop: Arc<AtomicBool>,
}

impl Relay {
    /// Starts a relay on the bridge's address. It forwards only within the bridge's /24.
    pub(crate) fn start(bridge: Ipv4Addr, delay: Duration) -> Result<Self> {
        let inbound = UdpSocket::bind((bridge, VXLAN_PORT))?;
        inbound.set_read_timeout(Some(Duration::from_millis(100)))?;
        let outbound = inbound.try_clone()?;
        let stop = Arc::new(AtomicBool::new(false));
        let (stopped, (queue, queued)) = (Arc::clone(&stop), channel());
        std::thread::spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            while !stopped.load(Ordering::Relaxed) {
                if let Ok(length) = inbound.recv(&mut buffer) {
                    let _ = queue.send((Instant::now() + delay, buffer[..length].to_vec()));
                }
            }
        });
        std::thread::spawn(move || {
            for (due, mut datagram) in queued {
                let to = datagram.get_mut(INNER..).and_then(complete_checksum);
                if let Some(to) = to.filter(|to| to.octets()[..3] == bridge.octets()[..3]) {
                    wait::hold(due.saturating_duration_since(Instant::now()));
                    // A socket error counts as a lost packet.
                    let _ = outbound.send_to(&datagram, (to, VXLAN_PORT));
                }
            }
        });
        Ok(Self { stop })
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// Computes the checksum of a TCP or UDP packet, which the sender leaves to a NIC. Returns the destination, or
/// `None` for anything but IPv4 without options.
fn complete_checksum(packet: &mut [u8]) -> Option<Ipv4Addr> {
    let (header, segment) = packet.split_first_chunk_mut::<20>().filter(|(header, _)| header[0] == 0x45)?;
    let field = match header[9] {
        6 => 16..18,
        17 => 6..8,
        _ => return None,
    };
    segment.get_mut(field.clone())?.fill(0);
    let word = |pair: &[u8]| u32::from(pair[0]) << 8 | u32::from(pair.get(1).copied().unwrap_or(0));
    let words: u32 = header[12..].chunks(2).chain(segment.chunks(2)).map(word).sum();
    let sum = (words + u32::from(header[9]) + segment.len() as u32) % 0xffff;
    segment[field].copy_from_slice(&(!(sum as u16)).to_be_bytes());
    Some(Ipv4Addr::new(header[16], header[17], header[18], header[19]))
}
