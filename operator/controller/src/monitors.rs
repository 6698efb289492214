//! Client for the monitors' HTTP endpoints. Each monitor is contacted directly.

mod https;
mod status;

pub use https::Https;
pub use status::{parse_members, parse_monmap, parse_monmap_release, parse_status};

use std::future::Future;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use http::Method;
use moncluster_api::{MemberName, addrvec};
use moncluster_plan::{Daemon, MonitorCall, Verb};
use serde_json::{Value, json};
use zeroize::Zeroizing;

/// Sends requests to monitors. Tests use a simulated network.
pub trait Monitors: Send + Sync {
    /// Sends a request and applies its timeout.
    fn send_request<'a>(&'a self, at: &'a Endpoint, request: &'a Request) -> ResponseFuture<'a>;
}

pub type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Result<Response, RequestError>> + Send + 'a>>;

/// A monitor's address, and the credentials for it.
#[derive(Debug, Clone)]
pub struct Endpoint {
    /// The pod's address.
    pub ip: IpAddr,
    /// The HTTP port.
    pub port: u16,
    /// The CA certificates that verify the monitor, and the bearer token.
    pub access: Credentials,
}

/// The CA, server name and token that all monitors of a cluster share.
#[derive(Clone)]
pub struct Credentials {
    /// The DNS name in the monitors' certificate.
    pub server_name: String,
    /// CA certificates in PEM.
    pub authorities: Arc<str>,
    pub token: Arc<Zeroizing<String>>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Access").field("server_name", &self.server_name).finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// GET, POST or DELETE.
    pub method: Method,
    /// Path and query.
    pub path: String,
    /// JSON, for a POST.
    pub body: Option<Value>,
    /// Timeout of the request.
    pub timeout: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// HTTP status.
    pub status: u16,
    /// JSON body; null if there is none.
    pub body: Value,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    #[error("no answer within {0:?}")]
    Timeout(Duration),
    /// The connection was refused or broke, or certificate verification failed.
    #[error("{0}")]
    Failed(String),
}

/// Timeout of a status request.
const STATUS_TIMEOUT: Duration = Duration::from_millis(1500);
/// Timeout of a request to the quorum, which may have to wait for an election.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

impl Request {
    /// Creates a `GET` request, which the monitor or an existing quorum answers.
    pub fn get(path: &str) -> Self {
        Self { method: Method::GET, path: path.into(), body: None, timeout: STATUS_TIMEOUT }
    }

    /// Creates a request for a mutating monitor command. `input` is what `ceph -i` would send.
    pub fn command(command: &Value, input: &str) -> Self {
        let body = Some(json!({"command": command, "input": input}));
        Self { method: Method::POST, path: "/v1/command".into(), body, timeout: CHANGE_TIMEOUT }
    }

    /// Creates a request for a read-only monitor command. See [`Response::output`].
    pub fn query(mut command: Value) -> Self {
        command["format"] = "json".into();
        Self::plain_query(&command)
    }

    /// Creates a request for a read-only monitor command with plain output.
    pub fn plain_query(command: &Value) -> Self {
        Self { timeout: STATUS_TIMEOUT, ..Self::command(command, "") }
    }

    /// Creates the report that a daemon's pod is gone. Its timeout is short, because it can be repeated.
    pub fn gone(daemon: &Daemon) -> Self {
        let body = Some(json!({"type": daemon.kind, "name": daemon.name, "ip": daemon.ip}));
        Self { method: Method::POST, path: "/v1/daemons/gone".into(), body, timeout: STATUS_TIMEOUT }
    }

    /// Creates the request for a monmap change.
    pub fn change(call: &MonitorCall) -> Self {
        let MonitorCall { via: _, verb, expected_epoch, operation_id } = call;
        let guards = json!({"expected_epoch": expected_epoch, "operation_id": operation_id});
        let post = |path: String, more: Value| {
            let mut body = more;
            if let (Some(body), Some(guards)) = (body.as_object_mut(), guards.as_object()) {
                body.extend(guards.clone());
            }
            Self { method: Method::POST, path, body: Some(body), timeout: CHANGE_TIMEOUT }
        };
        let delete = |kind: &str, name: &MemberName| Self {
            method: Method::DELETE,
            path: format!("/v1/{kind}/{name}?expected_epoch={expected_epoch}&operation_id={operation_id}"),
            body: None,
            timeout: CHANGE_TIMEOUT,
        };
        match verb {
            Verb::AddLearner { name, address, msgr1 } => {
                post("/v1/learners".into(), json!({"name": name, "addr": addrvec(address, *msgr1)}))
            }
            Verb::RemoveLearner { name } => delete("learners", name),
            Verb::Add { name, address, msgr1 } => {
                post("/v1/members".into(), json!({"name": name, "addr": addrvec(address, *msgr1)}))
            }
            Verb::Remove { name } => delete("members", name),
            Verb::Replace { voter, learner } => {
                post(format!("/v1/members/{voter}/replace"), json!({"learner": learner}))
            }
            Verb::StepDown => Self {
                method: Method::POST,
                path: "/v1/leader/step-down".into(),
                body: None,
                timeout: CHANGE_TIMEOUT,
            },
        }
    }
}

impl Response {
    /// Returns the JSON output of a successful command.
    pub fn output(&self) -> Option<Value> {
        serde_json::from_str(self.body.get("output")?.as_str()?).ok()
    }

    /// Returns whether the monitor has no such route. A command's ENOENT is also a 404, but has a `code`.
    pub fn is_unknown_route(&self) -> bool {
        self.status == 404 && self.body.get("code").is_none()
    }

    /// Returns the status and the detail of a problem document.
    pub fn problem(&self) -> String {
        let detail = self.body.get("detail").and_then(Value::as_str).unwrap_or("no reason given");
        format!("{} {detail}", self.status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(verb: Verb) -> (String, String, Option<Value>) {
        let call = MonitorCall {
            via: MemberName::from_index(0),
            verb,
            expected_epoch: 7,
            operation_id: "op-1".into(),
        };
        let Request { method, path, body, .. } = Request::change(&call);
        (method.to_string(), path, body)
    }

    #[test]
    fn every_change_carries_its_guards() {
        let (a, b) = (MemberName::from_index(0), MemberName::from_index(1));
        let guards = json!({"learner": "b", "expected_epoch": 7, "operation_id": "op-1"});
        let replaced = request(Verb::Replace { voter: a, learner: b.clone() });
        assert_eq!(replaced, ("POST".into(), "/v1/members/a/replace".into(), Some(guards)));
        let removed = request(Verb::Remove { name: b.clone() });
        assert_eq!(
            removed,
            ("DELETE".into(), "/v1/members/b?expected_epoch=7&operation_id=op-1".into(), None)
        );
        let added = request(Verb::AddLearner { name: b, address: "10.0.0.1:3300".into(), msgr1: false });
        assert_eq!(added.2.unwrap()["addr"], "[v2:10.0.0.1:3300]");
    }
}
