//! Arbitrary monitor commands, for programs that do not implement Ceph's protocol.

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::command_bytes;
use crate::http::AppState;
use crate::http::access::Authorized;
use crate::http::problem::Problem;

/// A monitor command.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct CommandRequest {
    /// `prefix` and the arguments, as librados takes them.
    #[schema(value_type = Object)]
    command: Value,
    /// Input data, as sent by `ceph -i`.
    input: Option<String>,
}

/// The result of a command that succeeded.
#[derive(Serialize, ToSchema)]
pub(super) struct CommandResult {
    /// Status message, which `ceph` prints to standard error.
    message: String,
    /// Command output, which `ceph` prints to standard output.
    output: String,
}

/// Run a monitor command
#[utoipa::path(
    post, path = "/v1/command", tag = "cluster", request_body = CommandRequest,
    responses((status = OK, description = "The command succeeded.", body = CommandResult), Problem)
)]
pub(super) async fn command(
    Authorized(state): Authorized,
    Json(request): Json<CommandRequest>,
) -> Result<Json<CommandResult>, Problem> {
    run(&state, request).await.map(Json)
}

async fn run(state: &AppState, request: CommandRequest) -> Result<CommandResult, Problem> {
    if !request.command["prefix"].is_string() {
        return Err(Problem::new(StatusCode::BAD_REQUEST, "command must be an object with a prefix"));
    }
    let reply = command_bytes(state, request.command, request.input.unwrap_or_default().into()).await?;
    let output = String::from_utf8(reply.output.into()).map_err(|_| {
        Problem::new(
            StatusCode::NOT_ACCEPTABLE,
            "the command ran, but its output is binary: use the ceph CLI",
        )
    })?;
    Ok(CommandResult { message: reply.message, output })
}
