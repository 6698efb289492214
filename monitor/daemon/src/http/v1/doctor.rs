//! The findings of `mon doctor`, the cause of stalled I/O, and the store's usage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use axum::{Extension, Json};
use bytes::Bytes;
use mon_osdmap::OsdMap;
use mon_types::encode::Decode;
use serde_json::json;

use super::command_bytes;
use crate::doctor::{Doctor, Finding, PrefixUsage, StallReport, StallVerdict, unblamed};
use crate::http::AppState;
use crate::http::access::{Access, AccessView, Authorized};
use crate::http::problem::Problem;

/// Examine this monitor and its peers
///
/// Connects to each peer, and takes up to 7 s. Never waits for a quorum.
#[utoipa::path(
    get, path = "/v1/doctor", tag = "cluster",
    responses((status = OK, description = "The problems, each with its remedy.", body = Vec<Finding>), Problem)
)]
pub(super) async fn findings(Authorized(state): Authorized) -> Result<Json<Vec<Finding>>, Problem> {
    Ok(Json(doctor(&state)?.examine(&state.core.status()).await))
}

/// Find the cause of stalled I/O
///
/// Asks each up OSD for its operations in flight, and takes up to 9 s. Changes nothing.
#[utoipa::path(
    get, path = "/v1/stall", tag = "cluster",
    responses((status = OK, description = "The culprit, if the evidence singles one out.", body = StallReport), Problem)
)]
pub(super) async fn stall(Authorized(state): Authorized) -> Result<Json<StallReport>, Problem> {
    const MAP_TIMEOUT: Duration = Duration::from_millis(1500);
    let doctor = doctor(&state)?;
    let read = command_bytes(&state, json!({"prefix": "osd getmap"}), Bytes::new());
    let reply =
        if state.core.status().ready { tokio::time::timeout(MAP_TIMEOUT, read).await.ok() } else { None };
    Ok(Json(match reply.and_then(|reply| OsdMap::from_bytes(&reply.ok()?.output).ok()) {
        Some(map) => doctor.examine_osds(map).await,
        None => {
            unblamed(StallVerdict::Unclear, "the OSDs were not examined, because that takes a quorum".into())
        }
    }))
}

/// Get the usage of the store by prefix
///
/// Reads the store for up to 2 s. Never waits for a quorum.
#[utoipa::path(
    get, path = "/v1/store", tag = "cluster",
    responses((status = OK, description = "The usage of each prefix.", body = BTreeMap<String, PrefixUsage>), Problem)
)]
pub(super) async fn store(
    Authorized(state): Authorized,
) -> Result<Json<BTreeMap<String, PrefixUsage>>, Problem> {
    doctor(&state)?
        .store_usage()
        .await
        .map(Json)
        .map_err(|why| Problem::new(StatusCode::SERVICE_UNAVAILABLE, why))
}

/// Get who may use this endpoint
#[utoipa::path(
    get, path = "/v1/access", tag = "cluster",
    responses((status = OK, description = "The rule in effect.", body = AccessView), Problem)
)]
pub(super) async fn access(Extension(access): Extension<Arc<Access>>) -> Json<AccessView> {
    Json(access.describe())
}

fn doctor(state: &AppState) -> Result<&Doctor, Problem> {
    state
        .doctor
        .as_deref()
        .ok_or_else(|| Problem::new(StatusCode::NOT_IMPLEMENTED, "this endpoint has no monitor"))
}
