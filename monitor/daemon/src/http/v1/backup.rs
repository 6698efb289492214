//! Backups, and the import of OSD maps after a restore.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::Query;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use utoipa::IntoParams;

use super::{Done, command_bytes, command_json};
use crate::backup::{BackupError, Backups};
use crate::http::AppState;
use crate::http::access::Authorized;
use crate::http::problem::Problem;

const CHUNK_BYTES: usize = 64 << 10;
const MAP_BYTES_MAX: usize = 64 << 20;

impl From<BackupError> for Problem {
    fn from(error: BackupError) -> Self {
        let status = match error {
            BackupError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
            BackupError::Archive(_) | BackupError::Store(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(status, error.to_string())
    }
}

fn backups(state: &AppState) -> Result<Arc<Backups>, BackupError> {
    state.backups.clone().ok_or(BackupError::Unavailable("the monitor has no store"))
}

/// Take a backup
///
/// Writes the backup to `mon_backup_path`, verifies it and applies the retention policy. Replies when all that is
/// done.
#[utoipa::path(
    post, path = "/v1/backups", tag = "backup",
    responses((status = OK, description = "The backup's path, manifest and checksum.", body = Value), Problem)
)]
pub(super) async fn create(Authorized(state): Authorized) -> Result<Json<Value>, Problem> {
    let backups = backups(&state)?;
    let permit = backups.acquire_permit(&state.core).await?;
    Ok(Json(json!(backups.store(permit).await?)))
}

/// List the backups in `mon_backup_path`
#[utoipa::path(
    get, path = "/v1/backups", tag = "backup",
    responses((status = OK, description = "Path, size and manifest of each backup, oldest first.", body = Value), Problem)
)]
pub(super) async fn list(Authorized(state): Authorized) -> Result<Json<Value>, Problem> {
    let backups = backups(&state)?;
    let listed = tokio::task::spawn_blocking(move || backups.settings.target()?.describe()).await;
    let listed = listed.map_err(|_| BackupError::Unavailable("the monitor is stopping"))?;
    Ok(Json(json!(listed.map_err(BackupError::from)?)))
}

/// Download a new backup
///
/// The backup is not encrypted and contains every key of the cluster.
#[utoipa::path(
    get, path = "/v1/snapshot", tag = "backup",
    responses((status = OK, description = "The backup file.", content_type = "application/octet-stream"), Problem)
)]
pub(super) async fn download(Authorized(state): Authorized) -> Result<Response, Problem> {
    let backups = backups(&state)?;
    let permit = backups.acquire_permit(&state.core).await?;
    let (sender, receiver) = mpsc::channel(4);
    tokio::task::spawn_blocking(move || {
        let out = BufWriter::with_capacity(CHUNK_BYTES, Chunks(sender));
        // After a failure the file is truncated, so the client rejects it.
        match backups.write(&permit, None, |_| Ok(out)) {
            Ok((_, summary)) => tracing::info!(bytes = summary.bytes, "backup sent to an HTTP client"),
            Err(error) => tracing::warn!("backup for an HTTP client failed: {error}"),
        }
    });
    let headers = [(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, Body::from_stream(ReceiverStream::new(receiver))).into_response())
}

struct Chunks(mpsc::Sender<io::Result<Bytes>>);

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Ok(Bytes::copy_from_slice(bytes)));
        sent.map(|()| bytes.len()).map_err(|_| io::Error::other("the client closed the connection"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Get the status of a restore
///
/// Shows what the restored cluster is waiting for, like `ceph osd restore status --format json`.
#[utoipa::path(
    get, path = "/v1/restore", tag = "backup",
    responses((status = OK, description = "Output of `ceph osd restore status`.", body = Value), Problem)
)]
pub(super) async fn restore_status(Authorized(state): Authorized) -> Result<Json<Value>, Problem> {
    command_json(&state, json!({"prefix": "osd restore status"})).await.map(Json)
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct ImportQuery {
    /// Whether the body is a full map instead of an incremental.
    #[serde(default)]
    full: bool,
    /// Whether a full map may skip epochs, which deletes all earlier maps. Set it only if no OSD has those epochs.
    #[serde(default)]
    yes_i_really_mean_it: bool,
}

/// Import one OSD map epoch after a restore
#[utoipa::path(
    post, path = "/v1/restore/osdmaps", tag = "backup", params(ImportQuery),
    request_body(content = String, description = "The map in Ceph's encoding.", content_type = "application/octet-stream"),
    responses(Done)
)]
pub(super) async fn import(
    Authorized(state): Authorized,
    Query(query): Query<ImportQuery>,
    body: Body,
) -> Result<Json<Done>, Problem> {
    let map = to_bytes(body, MAP_BYTES_MAX).await;
    let map =
        map.map_err(|error| Problem::new(StatusCode::BAD_REQUEST, format!("cannot read the map: {error}")))?;
    let ImportQuery { full, yes_i_really_mean_it } = query;
    let command =
        json!({"prefix": "osd restore import", "full": full, "yes_i_really_mean_it": yes_i_really_mean_it});
    let reply = command_bytes(&state, command, map).await?;
    Ok(Json(Done { message: reply.message }))
}
