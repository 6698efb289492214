//! Kubernetes probes. The paths and the output match those of Kubernetes' own components.
//!
//! | path | fails when | then the kubelet |
//! |---|---|---|
//! | `/livez` | the core does not reply | restarts the container: never because of lost quorum |
//! | `/startupz` | the core has not started | delays the other probes |
//! | `/readyz` | not in quorum, or not able to serve | removes the pod from Service endpoints |

use std::fmt::Write;
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};

use super::AppState;
use super::view::why_not_ready;

/// Timeout for the core's reply. A slow disk can block the core for seconds, and a restart would not make the disk
/// faster.
const LIVENESS_TIMEOUT: Duration = Duration::from_secs(20);

/// A check's name, and the reason if it fails.
type Check = (&'static str, Option<String>);

pub(super) async fn livez(State(state): State<AppState>, RawQuery(query): RawQuery) -> Response {
    let core = if state.core.is_alive(LIVENESS_TIMEOUT).await { None } else { Some("no answer".into()) };
    // A failed write exits the process, so a core that replies has a working store.
    probe_response("livez", query.as_deref(), &[("core", core.clone()), ("store", core)])
}

pub(super) async fn startupz(State(state): State<AppState>, RawQuery(query): RawQuery) -> Response {
    let status = state.core.status();
    let started = if status.name.is_empty() { Some("not started".into()) } else { None };
    probe_response("startupz", query.as_deref(), &[("started", started)])
}

pub(super) async fn readyz(State(state): State<AppState>, RawQuery(query): RawQuery) -> Response {
    let status = state.core.status();
    let sync = status.sync.as_ref().map(|sync| format!("{} keys from {} so far", sync.keys, sync.provider));
    probe_response("readyz", query.as_deref(), &[("quorum", why_not_ready(&status)), ("sync", sync)])
}

fn probe_response(name: &str, query: Option<&str>, checks: &[Check]) -> Response {
    let is_healthy = checks.iter().all(|(_, failure)| failure.is_none());
    let is_verbose =
        query.is_some_and(|query| query.split('&').any(|word| word.split('=').next() == Some("verbose")));
    if is_healthy && !is_verbose {
        return "ok".into_response();
    }
    let mut text = String::new();
    for (check, failure) in checks {
        // Writing to a string cannot fail.
        let _ = match failure {
            None => writeln!(text, "[+]{check} ok"),
            Some(reason) => writeln!(text, "[-]{check} failed: {reason}"),
        };
    }
    let verdict = if is_healthy { "passed" } else { "failed" };
    let _ = writeln!(text, "{name} check {verdict}");
    let status = if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, text).into_response()
}
