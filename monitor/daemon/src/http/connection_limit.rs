//! Connection limit and timeouts: idle and slow clients are disconnected to make room for others.
//!
//! ```text
//!   connect --> handshake, request headers --> response --> (next request)
//!               |<- must arrive within the      |<- the request body and each part of the
//!               |   timeout; evicted first          response: the same timeout each
//! ```
//! At the connection limit the oldest idle connection is closed, so that a probe succeeds however many connections
//! are held open. Requests for `/v1`, which may be endless streams, never take all slots.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use axum_server::accept::Accept;
use http_body::{Frame, SizeHint};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep, sleep};
use tower::Service;

use super::problem::Problem;

/// Wraps another acceptor, and enforces the limit and the timeouts on its connections.
#[derive(Clone)]
pub(super) struct ConnectionLimit<A> {
    inner: A,
    connections: Arc<Connections>,
}

/// All connections.
struct Connections {
    connections_max: usize,
    timeout: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    last: u64,
    /// Open connections, oldest first.
    open: BTreeMap<u64, Connection>,
    /// Number of `/v1` requests in progress.
    v1: usize,
    warned: Option<Instant>,
}

struct Connection {
    /// Number of requests in progress.
    requests: usize,
    /// When the last request began or ended, or the connection was accepted.
    changed: Instant,
    /// How long the client may be idle, or read nothing.
    timeout: Duration,
    /// Dropped to close the connection.
    _close_on_drop: oneshot::Sender<()>,
}

/// Minimum interval between warnings about too many connections.
const WARN_INTERVAL: Duration = Duration::from_secs(60);
/// The timeout of a client that downloads a backup. It reads nothing while it uploads a part to S3, with retries.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(300);

impl<A> ConnectionLimit<A> {
    /// Allows `connections_max` concurrent connections, and waits for each at most `timeout`.
    pub(super) fn new(inside: A, connections_max: usize, timeout: Duration) -> Self {
        Self {
            inner: inside,
            connections: Arc::new(Connections { connections_max, timeout, state: Mutex::default() }),
        }
    }
}

impl Connections {
    /// The state is consistent between any two statements, so a panic elsewhere does no harm.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Allocates a slot for a new connection. Returns `None` if every connection has a request in progress.
    fn acquire_slot(self: &Arc<Self>) -> Option<Slot> {
        let mut state = self.state();
        if state.open.len() >= self.connections_max {
            let now = Instant::now();
            if state.warned.is_none_or(|at| now >= at + WARN_INTERVAL) {
                state.warned = Some(now);
                tracing::warn!(
                    connections = state.open.len(),
                    "http connection limit reached, closing idle connections; see mon_http_connections_max"
                );
            }
            let idle = state.open.iter().find(|(_, one)| one.requests == 0).map(|(number, _)| *number);
            state.open.remove(&idle?);
        }
        let (stay, cut) = oneshot::channel();
        state.last += 1;
        let number = state.last;
        state.open.insert(
            number,
            Connection { requests: 0, changed: Instant::now(), timeout: self.timeout, _close_on_drop: stay },
        );
        Some(Slot { connections: self.clone(), number, evicted: cut })
    }

    /// Returns the deadline for the next request, or `None` while one is in progress.
    fn request_deadline(&self, number: u64) -> Option<Instant> {
        let state = self.state();
        let one = state.open.get(&number)?;
        (one.requests == 0).then(|| one.changed + one.timeout)
    }

    /// Registers a new request. Returns `None` if too many `/v1` requests are in progress.
    fn begin_request(self: &Arc<Self>, number: u64, is_v1: bool) -> Option<ActiveRequest> {
        let mut state = self.state();
        let v1_max = self.connections_max - self.connections_max.div_ceil(4);
        if is_v1 && state.v1 >= v1_max {
            return None;
        }
        state.v1 += usize::from(is_v1);
        if let Some(one) = state.open.get_mut(&number) {
            one.requests += 1;
            one.changed = Instant::now();
        }
        Some(ActiveRequest { connections: self.clone(), number, is_v1 })
    }
}

/// A connection's slot. Dropping it frees the slot.
struct Slot {
    connections: Arc<Connections>,
    number: u64,
    evicted: oneshot::Receiver<()>,
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.connections.state().open.remove(&self.number);
    }
}

/// A request in progress, until the last byte of the response.
struct ActiveRequest {
    connections: Arc<Connections>,
    number: u64,
    is_v1: bool,
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        let mut state = self.connections.state();
        state.v1 -= usize::from(self.is_v1);
        if let Some(one) = state.open.get_mut(&self.number) {
            one.requests = one.requests.saturating_sub(1);
            one.changed = Instant::now();
        }
    }
}

fn too_many_connections() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "too many connections")
}

fn client_timed_out() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the client timed out")
}

impl<A, I, S> Accept<I, S> for ConnectionLimit<A>
where
    A: Accept<I, S>,
    A::Future: Send + 'static,
    A::Stream: Send + 'static,
    A::Service: Send + 'static,
{
    type Stream = LimitedStream<A::Stream>;
    type Service = CountingService<A::Service>;
    type Future = Pin<Box<dyn Future<Output = io::Result<(Self::Stream, Self::Service)>> + Send>>;

    fn accept(&self, stream: I, service: S) -> Self::Future {
        let slot = self.connections.acquire_slot();
        let inside = self.inner.accept(stream, service);
        Box::pin(async move {
            let mut slot = slot.ok_or_else(too_many_connections)?;
            let timeout = slot.connections.timeout;
            let (stream, service) = tokio::select! {
                accepted = tokio::time::timeout(timeout, inside) => accepted.map_err(|_| client_timed_out())??,
                _ = &mut slot.evicted => return Err(too_many_connections()),
            };
            let service = CountingService {
                inner: service,
                connections: slot.connections.clone(),
                number: slot.number,
            };
            let reading = Box::pin(sleep(timeout));
            Ok((LimitedStream { stream, slot, is_evicted: false, reading, writing: None }, service))
        })
    }
}

/// A connection that fails if its client is too slow, or if its slot is needed.
pub(super) struct LimitedStream<S> {
    stream: S,
    slot: Slot,
    is_evicted: bool,
    reading: Pin<Box<Sleep>>,
    /// Write timeout, which runs while the client reads nothing.
    writing: Option<Pin<Box<Sleep>>>,
}

impl<S: AsyncRead + Unpin> AsyncRead for LimitedStream<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.is_evicted || Pin::new(&mut this.slot.evicted).poll(cx).is_ready() {
            this.is_evicted = true;
            return Poll::Ready(Err(too_many_connections()));
        }
        if let Poll::Ready(read) = Pin::new(&mut this.stream).poll_read(cx, buf) {
            return Poll::Ready(read);
        }
        loop {
            let now = Instant::now();
            let due = this.slot.connections.request_deadline(this.slot.number);
            if due.is_some_and(|due| due <= now) {
                return Poll::Ready(Err(client_timed_out()));
            }
            // While a response is being sent, the deadline is rechecked periodically.
            this.reading.as_mut().reset(due.unwrap_or(now + this.slot.connections.timeout));
            ready!(this.reading.as_mut().poll(cx));
        }
    }
}

impl<S> LimitedStream<S> {
    /// Returns the result of a write, or an error if the client reads nothing for too long.
    fn timed<T>(&mut self, cx: &mut Context<'_>, result: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if result.is_ready() {
            self.writing = None;
            return result;
        }
        let timeout = self
            .slot
            .connections
            .state()
            .open
            .get(&self.slot.number)
            .map_or(Duration::ZERO, |one| one.timeout);
        let timer = self.writing.get_or_insert_with(|| Box::pin(sleep(timeout)));
        ready!(timer.as_mut().poll(cx));
        Poll::Ready(Err(client_timed_out()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for LimitedStream<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.stream).poll_write(cx, buf);
        this.timed(cx, result)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.stream).poll_flush(cx);
        this.timed(cx, result)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.stream).poll_shutdown(cx);
        this.timed(cx, result)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.stream).poll_write_vectored(cx, bufs);
        this.timed(cx, result)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

/// The service of one connection, which counts its requests in progress.
#[derive(Clone)]
pub(super) struct CountingService<S> {
    inner: S,
    connections: Arc<Connections>,
    number: u64,
}

impl<S, B> Service<Request<B>> for CountingService<S>
where
    S: Service<Request<Body>, Response = Response>,
    S::Future: Send + 'static,
    S::Error: Send + 'static,
    B: HttpBody<Data = Bytes> + Send + 'static,
    B::Error: Into<axum::BoxError>,
{
    type Response = Response;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Response, S::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let is_v1 = request.uri().path().starts_with("/v1");
        let Some(answering) = self.connections.begin_request(self.number, is_v1) else {
            let detail = "too many requests in progress; try again later";
            let refusal = Problem::new(StatusCode::SERVICE_UNAVAILABLE, detail).into_response();
            return Box::pin(std::future::ready(Ok(refusal)));
        };
        let timeout = self.connections.timeout;
        let timed = |body| Body::new(TimedBody { body: Box::pin(body), timer: Box::pin(sleep(timeout)) });
        let is_backup = request.uri().path() == "/v1/snapshot";
        let responding = self.inner.call(request.map(timed));
        Box::pin(async move {
            let response = responding.await?;
            if is_backup
                && response.status().is_success()
                && let Some(one) = answering.connections.state().open.get_mut(&answering.number)
            {
                one.timeout = timeout.max(BACKUP_TIMEOUT);
            }
            Ok(response.map(|body| Body::new(TrackedBody { body, _request: answering })))
        })
    }
}

/// A request body with a timeout.
struct TimedBody<B> {
    body: Pin<Box<B>>,
    timer: Pin<Box<Sleep>>,
}

impl<B> HttpBody for TimedBody<B>
where
    B: HttpBody<Data = Bytes>,
    B::Error: Into<axum::BoxError>,
{
    type Data = Bytes;
    type Error = axum::BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::BoxError>>> {
        let this = self.get_mut();
        if let Poll::Ready(frame) = this.body.as_mut().poll_frame(cx) {
            return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
        }
        ready!(this.timer.as_mut().poll(cx));
        Poll::Ready(Some(Err(client_timed_out().into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A response body, which keeps its request in progress until it is dropped.
struct TrackedBody {
    body: Body,
    _request: ActiveRequest,
}

impl HttpBody for TrackedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.get_mut().body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod connection_limit_test;
