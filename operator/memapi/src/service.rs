//! The API server as a service for `kube::Client`.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::StreamExt;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use kube::client::Body;
use serde_json::{Value, json};

use crate::World;
use crate::faults::{CallOutcome, FaultProxy};
use crate::request;
use crate::server;
use crate::store::ApiError;
use crate::watch;
use crate::world::State;

/// The number of idle connections of a client.
const IDLE_CONNECTIONS: u32 = 8;

/// One client's connections to the API server.
#[derive(Clone)]
pub(crate) struct ApiServer {
    world: World,
    proxy: FaultProxy,
    /// The last cut of the connections, and how many of the idle ones are still dead from it.
    dead: Arc<Mutex<(u64, u32)>>,
}

/// A request or its response was lost.
#[derive(Debug)]
pub(crate) struct ConnectionReset;

impl std::fmt::Display for ConnectionReset {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("connection reset by peer")
    }
}

impl std::error::Error for ConnectionReset {}

type Answer = Response<UnsyncBoxBody<Bytes, ConnectionReset>>;

impl ApiServer {
    pub(crate) fn new(world: World, proxy: FaultProxy) -> Self {
        Self { world, dead: Arc::new(Mutex::new((proxy.cuts(), 0))), proxy }
    }

    fn takes_dead_connection(&self) -> bool {
        let mut dead = self.dead.lock().unwrap();
        let left = if dead.0 == self.proxy.cuts() { dead.1 } else { IDLE_CONNECTIONS };
        *dead = (self.proxy.cuts(), left.saturating_sub(1));
        left > 0
    }

    async fn answer(self, request: Request<Body>) -> Result<Answer, ConnectionReset> {
        if self.proxy.is_dead() {
            self.proxy.die().await;
        }
        if self.takes_dead_connection() {
            return std::future::pending().await;
        }
        let (head, body) = request.into_parts();
        let content_type = head.headers.get(http::header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let body = body.collect().await.map_err(|_| ConnectionReset)?.to_bytes();
        let read = request::Request::parse(
            head.method.as_str(),
            head.uri.path(),
            head.uri.query().unwrap_or_default(),
            content_type.unwrap_or_default(),
            &body,
        );
        let Some(request) = read else {
            let text = "the server could not find the requested resource";
            return Ok(error_response(&ApiError::new(404, "NotFound", text)));
        };
        if request.is_watch() {
            let permitted = self.world.change(|state| server::authorize(state, &request));
            return Ok(permitted.map_or_else(|error| error_response(&error), |()| self.watch(request)));
        }
        let fate = self.proxy.api_call(&self.world);
        match fate {
            CallOutcome::DiesBefore => self.proxy.die().await,
            CallOutcome::NotSent => return Err(ConnectionReset),
            CallOutcome::Refused(code) => return Ok(error_response(&injected_error(code))),
            CallOutcome::Done | CallOutcome::AnswerLost | CallOutcome::DiesAfter => {}
        }
        let shown = request.describe();
        let carry_out = |state: &mut State| {
            if request.is_write() {
                state.calls.push(shown.clone());
            }
            server::handle(state, &request)
        };
        let result = match request.is_write() && request.can_harm() {
            true => self.world.change_as_operator(&shown, carry_out),
            false => self.world.change(carry_out),
        };
        match fate {
            CallOutcome::DiesAfter => self.proxy.die().await,
            CallOutcome::AnswerLost => return Err(ConnectionReset),
            CallOutcome::Done | CallOutcome::Refused(_) | CallOutcome::NotSent | CallOutcome::DiesBefore => {}
        }
        Ok(match result {
            Ok((code, object)) => json_response(code, &object),
            Err(error) => error_response(&error),
        })
    }

    fn watch(self, request: request::Request) -> Answer {
        let events = watch::follow(self.world, self.proxy, request);
        let frames = events.map(|event| {
            let mut line = event.to_string();
            line.push('\n');
            Ok::<_, ConnectionReset>(http_body::Frame::data(Bytes::from(line)))
        });
        Response::new(StreamBody::new(frames.boxed()).boxed_unsync())
    }
}

impl tower::Service<Request<Body>> for ApiServer {
    type Response = Answer;
    type Error = ConnectionReset;
    type Future = Pin<Box<dyn Future<Output = Result<Answer, ConnectionReset>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectionReset>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.clone().answer(request))
    }
}

fn injected_error(code: u16) -> ApiError {
    match code {
        409 => ApiError::new(409, "Conflict", "the object has been modified; please try again"),
        429 => ApiError::new(429, "TooManyRequests", "the server has asked for the client to slow down"),
        code => ApiError::new(code, "InternalError", "an error on the server"),
    }
}

fn error_response(error: &ApiError) -> Answer {
    let ApiError { code, reason, message } = error;
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure",
        "code": code, "reason": reason, "message": message,
    });
    json_response(*code, &status)
}

fn json_response(code: u16, object: &Value) -> Answer {
    let body = Full::new(Bytes::from(object.to_string())).map_err(|never| match never {});
    let mut answer = Response::new(body.boxed_unsync());
    *answer.status_mut() = http::StatusCode::from_u16(code).unwrap();
    answer
}
