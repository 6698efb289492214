//! The findings of `mon doctor`, and the store's usage.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::StatusCode;
use axum::{Extension, Json};

use crate::doctor::{Doctor, Finding, PrefixUsage};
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
