//! Cluster status, quorum, monmap and log.

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use mon_api::{QuorumView, StatusView};
use serde::Deserialize;
use serde_json::{Value, json};
use utoipa::IntoParams;

use super::command_json;
use crate::http::access::Authorized;
use crate::http::problem::Problem;
use crate::http::view::status_view;

/// Get this monitor's status
///
/// Never waits for a quorum.
#[utoipa::path(
    get, path = "/v1/status", tag = "cluster",
    responses((status = OK, description = "The monitor's status.", body = StatusView), Problem)
)]
pub(super) async fn status(Authorized(state): Authorized) -> Json<StatusView> {
    Json(status_view(state.core.status().as_ref()))
}

/// Get the quorum as this monitor sees it
///
/// Never waits for a quorum.
#[utoipa::path(
    get, path = "/v1/quorum", tag = "cluster",
    responses((status = OK, description = "The quorum.", body = QuorumView), Problem)
)]
pub(super) async fn quorum(Authorized(state): Authorized) -> Json<QuorumView> {
    Json(status_view(state.core.status().as_ref()).quorum)
}

/// Get the data of the status page
///
/// Never waits for a quorum. The fields follow the page, and can change between versions.
#[utoipa::path(
    get, path = "/v1/overview", tag = "cluster",
    responses((status = OK, description = "Status, recent history and last backup.", body = Value), Problem)
)]
pub(super) async fn overview(Authorized(state): Authorized) -> Json<Value> {
    let status = state.core.status();
    Json(json!({
        "time": crate::http::history::now(),
        "status": status_view(status.as_ref()),
        "severities": status.health.severities,
        "details": status.health.details,
        "pgmap": status.pgmap,
        "overview": status.overview,
        "history": state.history.view(),
        "backup": state.backups.map(|backups| backups.record.view()),
    }))
}

/// Get the monmap
///
/// Same as `ceph mon dump --format json`, read through the quorum.
#[utoipa::path(
    get, path = "/v1/monmap", tag = "cluster",
    responses((status = OK, description = "Output of `ceph mon dump`.", body = Value), Problem)
)]
pub(super) async fn monmap(Authorized(state): Authorized) -> Result<Json<Value>, Problem> {
    command_json(&state, json!({"prefix": "mon dump"})).await.map(Json)
}

/// Filter for the cluster log.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct LogQuery {
    /// Number of most recent lines.
    #[serde(default = "lines_default")]
    #[param(default = 20, minimum = 1, maximum = 10000)]
    lines: u32,
    /// Minimum severity: `debug`, `info`, `sec`, `warn` or `error`.
    level: Option<String>,
    /// Log channel: `cluster`, `audit`, or `*` for all.
    channel: Option<String>,
}

/// Upper bound on `lines`.
const LINES_MAX: u32 = 10_000;

fn lines_default() -> u32 {
    20
}

/// Get the newest lines of the cluster log
///
/// Same as `ceph log last --format json`.
#[utoipa::path(
    get, path = "/v1/log", tag = "cluster", params(LogQuery),
    responses((status = OK, description = "Output of `ceph log last`.", body = Value), Problem)
)]
pub(super) async fn log(
    Authorized(state): Authorized,
    Query(query): Query<LogQuery>,
) -> Result<Json<Value>, Problem> {
    if query.lines == 0 {
        return Err(Problem::new(StatusCode::BAD_REQUEST, "lines must be at least 1"));
    }
    let mut command = json!({"prefix": "log last", "num": query.lines.min(LINES_MAX)});
    if let Some(level) = query.level {
        command["level"] = level.into();
    }
    if let Some(channel) = query.channel {
        // `log last` accepts any channel, so a misspelled one would look like an empty log.
        if !["cluster", "audit", "cephadm", "*"].contains(&channel.as_str()) {
            return Err(Problem::new(
                StatusCode::BAD_REQUEST,
                "channel must be one of cluster, audit, cephadm, *",
            ));
        }
        command["channel"] = channel.into();
    }
    command_json(&state, command).await.map(Json)
}
