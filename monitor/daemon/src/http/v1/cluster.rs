//! What the cluster is and does.

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use utoipa::IntoParams;

use super::command_json;
use crate::http::access::Authorized;
use crate::http::problem::Problem;
use crate::http::view::{QuorumView, StatusView};

/// Status of this monitor
///
/// Never waits for a quorum.
#[utoipa::path(
    get, path = "/v1/status", tag = "cluster",
    responses((status = OK, description = "Its status.", body = StatusView), Problem)
)]
pub(super) async fn status(Authorized(state): Authorized) -> Json<StatusView> {
    Json(StatusView::from(state.core.status().as_ref()))
}

/// The quorum as this monitor sees it
///
/// Never waits for a quorum.
#[utoipa::path(
    get, path = "/v1/quorum", tag = "cluster",
    responses((status = OK, description = "The quorum.", body = QuorumView), Problem)
)]
pub(super) async fn quorum(Authorized(state): Authorized) -> Json<QuorumView> {
    Json(StatusView::from(state.core.status().as_ref()).quorum)
}

/// Everything that the status page shows
///
/// Never waits for a quorum. Its fields follow the page, and can change between versions.
#[utoipa::path(
    get, path = "/v1/overview", tag = "cluster",
    responses((status = OK, description = "Status, recent history and last backup.", body = Value), Problem)
)]
pub(super) async fn overview(Authorized(state): Authorized) -> Json<Value> {
    let status = state.core.status();
    Json(json!({
        "time": crate::http::history::now(),
        "status": StatusView::from(status.as_ref()),
        "severities": status.health.severities,
        "overview": status.overview,
        "history": state.history.past(),
        "backup": state.backups.map(|backups| backups.record.view()),
    }))
}

/// The monmap
///
/// As `ceph mon dump --format json` shows it, read through the quorum.
#[utoipa::path(
    get, path = "/v1/monmap", tag = "cluster",
    responses((status = OK, description = "As `ceph` shows it.", body = Value), Problem)
)]
pub(super) async fn monmap(Authorized(state): Authorized) -> Result<Json<Value>, Problem> {
    command_json(&state, json!({"prefix": "mon dump"})).await.map(Json)
}

/// Which lines of the cluster log to show.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct LogQuery {
    /// How many lines, the newest.
    #[serde(default = "lines_default")]
    #[param(default = 20, minimum = 1, maximum = 10000)]
    lines: u32,
    /// The least severity: `debug`, `info`, `sec`, `warn` or `error`.
    level: Option<String>,
    /// The channel: `cluster`, `audit`, or `*` for all.
    channel: Option<String>,
}

/// However many are asked for.
const LINES_MAX: u32 = 10_000;

fn lines_default() -> u32 {
    20
}

/// The newest lines of the cluster log
///
/// As `ceph log last --format json` shows them.
#[utoipa::path(
    get, path = "/v1/log", tag = "cluster", params(LogQuery),
    responses((status = OK, description = "As `ceph` shows it.", body = Value), Problem)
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
        command["channel"] = channel.into();
    }
    command_json(&state, command).await.map(Json)
}
