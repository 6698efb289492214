//! A TCP proxy on loopback that records the messages of msgr2.1 connections (crc mode only).

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

const TAG_MESSAGE: u8 = 17;
/// `ceph_msg_header2`.
const HEADER_LEN: usize = 41;

/// A message's header fields and its segments front, middle and data.
#[derive(Debug, Clone)]
pub(super) struct Message {
    pub(super) tid: u64,
    pub(super) kind: u16,
    pub(super) priority: u16,
    pub(super) version: u16,
    pub(super) compat: u16,
    pub(super) segments: [Vec<u8>; 3],
}

#[derive(Debug, Clone, Default)]
pub(super) struct Recorder(Arc<Mutex<Vec<Message>>>);

impl Recorder {
    /// Forwards connections from port `public` to port `bound` until the process exits.
    pub(super) fn forward(&self, public: u16, bound: u16) -> io::Result<()> {
        let (listener, recorder) = (TcpListener::bind((Ipv4Addr::LOCALHOST, public))?, self.clone());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                // While the monitor is down the client sees a reset, and retries.
                let _ = recorder.connect(client, bound);
            }
        });
        Ok(())
    }

    /// Returns the messages recorded so far.
    pub(super) fn messages(&self) -> Vec<Message> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn connect(&self, client: TcpStream, bound: u16) -> io::Result<()> {
        let server = TcpStream::connect((Ipv4Addr::LOCALHOST, bound))?;
        for (from, to) in [(client.try_clone()?, server.try_clone()?), (server, client)] {
            to.set_nodelay(true)?;
            let recorder = self.clone();
            thread::spawn(move || {
                // Returns when either side closes.
                let _ = recorder.copy(&from, &to);
                let _ = to.shutdown(Shutdown::Both);
            });
        }
        Ok(())
    }

    fn copy(&self, mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
        let mut pass = |len: usize| {
            let mut bytes = Vec::new();
            if Read::by_ref(&mut from).take(len as u64).read_to_end(&mut bytes)? < len {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof));
            }
            to.write_all(&bytes).map(|()| bytes)
        };
        let banner = pass(10)?;
        pass(number(&banner[8..]))?;
        loop {
            // Preamble: tag, number of segments, four times length and alignment, flags, crc.
            let preamble = pass(32)?;
            let len = |segment: usize| number(&preamble[2 + 6 * segment..][..4]);
            let header = pass(len(0))?;
            pass(if header.is_empty() { 0 } else { 4 })?;
            let segments = [pass(len(1))?, pass(len(2))?, pass(len(3))?];
            pass(if preamble[1] > 1 { 13 } else { 0 })?;
            if preamble[0] == TAG_MESSAGE && header.len() == HEADER_LEN {
                let [kind, priority, version, compat] =
                    [16, 18, 20, 37].map(|at| number(&header[at..][..2]) as u16);
                let message =
                    Message { tid: number(&header[8..16]) as u64, kind, priority, version, compat, segments };
                self.0.lock().unwrap_or_else(PoisonError::into_inner).push(message);
            }
        }
    }
}

/// Decodes a little-endian number.
pub(super) fn number(bytes: &[u8]) -> usize {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte))
}
