//! Monitor membership: voters and learners.
//!
//! Every change takes two optional guards. `expected_epoch` is the monmap epoch that the change was planned for, so
//! that a stale plan is rejected with 412. `operation_id` is any text; a retry with the same ID returns the first
//! result instead of applying the change twice.

use axum::Json;
use axum::extract::{Path, Query};
use serde::Deserialize;
use serde_json::{Value, json};
use utoipa::{IntoParams, ToSchema};

use super::{Done, command_done, command_json};
use crate::http::AppState;
use crate::http::access::Authorized;
use crate::http::problem::Problem;

/// The guards of a change, as query parameters. Unknown fields are rejected, here and in bodies, because a silently
/// ignored guard would be worse than none.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct Guards {
    /// The monmap epoch that the change was planned for. The request is rejected if the monmap is at another epoch.
    expected_epoch: Option<u64>,
    /// Unique ID of this request. A retry with the same ID returns the first result, and a different request with
    /// it is rejected (400).
    operation_id: Option<String>,
}

/// A monitor to add.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Member {
    /// Monitor name, without `mon.`.
    name: String,
    /// Monitor address: `IP`, `IP:PORT` or `[v2:IP:PORT,v1:IP:PORT]`.
    addr: String,
    /// The monmap epoch that the change was planned for. The request is rejected if the monmap is at another epoch.
    expected_epoch: Option<u64>,
    /// Unique ID of this request. A retry with the same ID returns the first result, and a different request with
    /// it is rejected (400).
    operation_id: Option<String>,
}

/// The replacement of a voter with a learner.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Replacement {
    /// The learner that replaces the voter; it must have caught up.
    learner: String,
    /// The monmap epoch that the change was planned for. The request is rejected if the monmap is at another epoch.
    expected_epoch: Option<u64>,
    /// Unique ID of this request. A retry with the same ID returns the first result, and a different request with
    /// it is rejected (400).
    operation_id: Option<String>,
}

/// List the voters
#[utoipa::path(
    get, path = "/v1/members", tag = "members",
    responses((status = OK, description = "The epoch and the monitors of `ceph mon dump`.", body = Value), Problem)
)]
pub(super) async fn list(Authorized(state): Authorized) -> Result<Json<Value>, Problem> {
    let map = command_json(&state, json!({"prefix": "mon dump"})).await?;
    let epoch = map.get("epoch").cloned().unwrap_or_default();
    let members = map.get("mons").cloned().unwrap_or_default();
    Ok(Json(json!({"epoch": epoch, "members": members})))
}

/// Add a voter
#[utoipa::path(
    post, path = "/v1/members", tag = "members", request_body = Member,
    responses(Done)
)]
pub(super) async fn add(
    Authorized(state): Authorized,
    Json(member): Json<Member>,
) -> Result<Json<Done>, Problem> {
    add_as(&state, "mon add", member).await
}

/// Remove a voter
#[utoipa::path(
    delete, path = "/v1/members/{name}", tag = "members",
    params(("name" = String, Path, description = "Monitor name, without `mon.`."), Guards),
    responses(Done)
)]
pub(super) async fn remove(
    Authorized(state): Authorized,
    Path(name): Path<String>,
    Query(guards): Query<Guards>,
) -> Result<Json<Done>, Problem> {
    change(&state, json!({"prefix": "mon rm", "name": name}), guards).await
}

/// Replace a voter with a learner
///
/// The swap takes one monmap epoch and keeps the rank, so the number of voters never changes.
#[utoipa::path(
    post, path = "/v1/members/{name}/replace", tag = "members", request_body = Replacement,
    params(("name" = String, Path, description = "The voter to remove, without `mon.`.")),
    responses(Done)
)]
pub(super) async fn replace(
    Authorized(state): Authorized,
    Path(voter): Path<String>,
    Json(Replacement { learner, expected_epoch, operation_id }): Json<Replacement>,
) -> Result<Json<Done>, Problem> {
    let guards = Guards { expected_epoch, operation_id };
    let command = json!({"prefix": "mon replace", "voter": voter, "learner": learner});
    change(&state, command, guards).await
}

/// List the learners
#[utoipa::path(
    get, path = "/v1/learners", tag = "members",
    responses((status = OK, description = "Output of `ceph mon learner ls`.", body = Value), Problem)
)]
pub(super) async fn learners(Authorized(state): Authorized) -> Result<Json<Value>, Problem> {
    command_json(&state, json!({"prefix": "mon learner ls"})).await.map(Json)
}

/// Add a learner
///
/// A learner syncs and follows the quorum, but never votes.
#[utoipa::path(
    post, path = "/v1/learners", tag = "members", request_body = Member,
    responses(Done)
)]
pub(super) async fn learner_add(
    Authorized(state): Authorized,
    Json(member): Json<Member>,
) -> Result<Json<Done>, Problem> {
    add_as(&state, "mon learner add", member).await
}

/// Remove a learner
#[utoipa::path(
    delete, path = "/v1/learners/{name}", tag = "members",
    params(("name" = String, Path, description = "Learner name, without `mon.`."), Guards),
    responses(Done)
)]
pub(super) async fn learner_remove(
    Authorized(state): Authorized,
    Path(name): Path<String>,
    Query(guards): Query<Guards>,
) -> Result<Json<Done>, Problem> {
    change(&state, json!({"prefix": "mon learner rm", "name": name}), guards).await
}

/// Make the leader step down
///
/// Another monitor is the leader by the time the response is sent.
#[utoipa::path(post, path = "/v1/leader/step-down", tag = "members", responses(Done))]
pub(super) async fn step_down(Authorized(state): Authorized) -> Result<Json<Done>, Problem> {
    command_done(&state, json!({"prefix": "mon step-down"})).await
}

async fn add_as(state: &AppState, prefix: &str, member: Member) -> Result<Json<Done>, Problem> {
    let Member { name, addr, expected_epoch, operation_id } = member;
    let guards = Guards { expected_epoch, operation_id };
    change(state, json!({"prefix": prefix, "name": name, "addr": addr}), guards).await
}

/// Runs a command with its guards.
async fn change(state: &AppState, mut command: Value, guards: Guards) -> Result<Json<Done>, Problem> {
    let Guards { expected_epoch, operation_id } = guards;
    if let Some(epoch) = expected_epoch {
        command["expected_epoch"] = epoch.into();
    }
    if let Some(id) = operation_id {
        command["operation_id"] = id.into();
    }
    command_done(state, command).await
}
