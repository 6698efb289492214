//! A socket with an output buffer.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use rustix::net::SendFlags;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::registry::lock;
use super::transport::Transport;

thread_local! {
    /// The thread's read buffer, so that idle connections hold none. On the stack, every page of it would be
    /// touched for each read.
    static SPACE: RefCell<Vec<u8>> = RefCell::new(vec![0; 64 << 10]);
}

/// A connected socket.
pub(crate) struct Socket {
    /// Shared only with its [`Shutdown`].
    stream: Arc<Mutex<TcpStream>>,
    output: Bytes,
}

/// Shuts a socket down from any thread.
#[derive(Default)]
pub(crate) struct Shutdown(Weak<Mutex<TcpStream>>);

impl Shutdown {
    pub(crate) fn run(&self) {
        if let Some(stream) = self.0.upgrade() {
            let _already_closed = rustix::net::shutdown(&*lock(&stream), rustix::net::Shutdown::Both);
        }
    }
}

impl Socket {
    /// Wraps a connected stream, and sets `TCP_NODELAY`.
    pub(crate) fn new(stream: TcpStream) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        Ok(Self { stream: Arc::new(stream.into()), output: Bytes::new() })
    }

    /// Keeps the kernel from buffering megabytes for each of thousands of clients, outside of `mon_client_bytes_max`.
    /// Short of TCP memory, it drops the packets of the quorum too.
    pub(crate) fn limit_unsent_bytes(&self) {
        let _unsupported = SockRef::from(&*lock(&self.stream)).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
    }

    pub(crate) fn shutdown(&self) -> Shutdown {
        Shutdown(Arc::downgrade(&self.stream))
    }

    /// Returns whether the output buffer is empty.
    pub(crate) fn is_written(&self) -> bool {
        self.output.is_empty()
    }

    /// Returns the number of bytes in the output buffer.
    pub(crate) fn unwritten_bytes(&self) -> usize {
        self.output.len()
    }

    /// Sets the next bytes to write. Only call this when [`Self::is_written`] is true.
    pub(crate) fn write(&mut self, bytes: Bytes) {
        self.output = bytes;
    }

    /// Writes or reads, whichever is possible first. After a read, returns the result of `receive` on the bytes.
    /// After a write, the caller should supply more output if [`Socket::is_written`]. Cancel safe.
    ///
    /// # Errors
    /// The socket failed or the peer closed it.
    pub(crate) async fn read_or_write<T>(
        &mut self,
        receive: impl FnMut(&[u8]) -> T,
    ) -> io::Result<Option<T>> {
        self.write_or_read_if(true, receive).await
    }

    /// Like [`Socket::read_or_write`], but leaves the input in the socket unless `may_read`.
    pub(crate) async fn write_or_read_if<T>(
        &mut self,
        may_read: bool,
        mut receive: impl FnMut(&[u8]) -> T,
    ) -> io::Result<Option<T>> {
        std::future::poll_fn(|cx| {
            if !self.is_written() && self.poll_write(cx)?.is_ready() {
                return Poll::Ready(Ok(None));
            }
            if may_read { self.poll_read(cx, &mut receive).map_ok(Some) } else { Poll::Pending }
        })
        .await
    }

    /// Writes without waiting for readiness, and returns whether the socket took anything. The kernel reports readiness
    /// only once a third of its buffer is free, which takes seconds on a slow link.
    pub(crate) fn try_write(&mut self) -> bool {
        let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
        let written = rustix::net::send(&*lock(&self.stream), &self.output, flags).unwrap_or(0);
        self.advance(written);
        written > 0
    }

    fn advance(&mut self, written: usize) {
        match written == self.output.len() {
            // An empty remainder would keep the allocation alive.
            true => self.output = Bytes::new(),
            false => self.output.advance(written),
        }
    }

    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let written = ready!(Pin::new(&mut *lock(&self.stream)).poll_write(cx, &self.output))?;
        match written {
            0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
            some => self.advance(some),
        }
        Poll::Ready(Ok(()))
    }

    /// Unlike `try_read`, tokio's `poll_read` knows after a short read that the socket is empty, and saves a system
    /// call.
    fn poll_read<T>(
        &mut self,
        cx: &mut Context<'_>,
        receive: impl FnOnce(&[u8]) -> T,
    ) -> Poll<io::Result<T>> {
        SPACE.with_borrow_mut(|space| {
            let mut buffer = ReadBuf::new(space);
            ready!(Pin::new(&mut *lock(&self.stream)).poll_read(cx, &mut buffer))?;
            Poll::Ready(match buffer.filled() {
                [] => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "closed by peer")),
                received => Ok(receive(received)),
            })
        })
    }

    /// Flushes the remaining output of a session that this side closes, for at most a second.
    pub(crate) async fn finish(&mut self, session: &mut impl Transport, now: Duration) {
        let all = async {
            loop {
                if self.is_written() {
                    match session.poll_transmit(now) {
                        Some(bytes) => self.write(bytes),
                        None => return,
                    }
                }
                if self.read_or_write(|_| ()).await.is_err() {
                    return;
                }
            }
        };
        let _best_effort = tokio::time::timeout(FLUSH_TIMEOUT, all).await;
    }

    /// Writes `bytes` as far as the socket accepts them immediately, unless other output is still pending.
    pub(crate) fn write_last(&mut self, bytes: &[u8]) {
        if self.is_written() {
            let _best_effort = lock(&self.stream).try_write(bytes);
        }
    }
}

/// Timeout for flushing the output of a closed session.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The bytes that the kernel buffers for a client, besides those that it has sent.
const UNSENT_BYTES_MAX: u32 = 64 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_kernel_takes_little_for_a_client_that_does_not_read() {
        const MAP_BYTES: usize = 8 << 20;
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        SockRef::from(&listener).set_recv_buffer_size(64 << 10).unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut socket = Socket::new(stream).unwrap();
        socket.limit_unsent_bytes();
        socket.write(vec![0; MAP_BYTES].into());
        while socket.try_write() {}
        let taken = MAP_BYTES - socket.unwritten_bytes();
        assert!((1..512 << 10).contains(&taken), "{taken}");
    }
}
