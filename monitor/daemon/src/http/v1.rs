//! `/v1`: the HTTP API. Each request becomes a monitor command with full caps (`access.rs` authorizes it), so
//! changes over HTTP go through the same checks and Paxos rounds as `ceph` commands.

#![allow(unused_qualifications, reason = "utoipa's macro repeats type names")]

mod backup;
mod cluster;
mod command;
mod daemons;
mod doctor;
pub(super) mod events;
mod kv;
mod members;

use std::collections::BTreeMap;

use axum::routing::get;
use axum::{Json, Router};
use bytes::Bytes;
use mon_core::effect::CommandReply;
use serde_json::Value;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{RefOr, Response};
use utoipa::{IntoResponses, OpenApi};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::AppState;
use super::problem::{Problem, check_reply, describe_response};

/// The header of the OpenAPI document. Paths and schemas come from the router.
#[derive(OpenApi)]
#[openapi(
    info(title = "moncluster monitor", description = "Status, membership, keys and log of a Ceph monitor cluster."),
    tags(
        (name = "cluster", description = "Cluster status, monmap, log and commands."),
        (name = "members", description = "Monitor membership: voters and learners."),
        (name = "backup", description = "Backups, and the import of OSD maps after a restore."),
        (name = "kv", description = "Ceph's config keys, with compare-and-swap and watches."),
    ),
    components(schemas(Done, Problem))
)]
struct Document;

/// Returns all routes below `/v1`, including the OpenAPI document.
pub(super) fn router() -> Router<AppState> {
    let (router, document) = parts();
    router.route("/v1/openapi.json", get(async move || Json(document)))
}

/// Returns the routes and their OpenAPI document. axum marks a parameter that may contain slashes with `*`, which
/// is removed because OpenAPI does not support it.
fn parts() -> (Router<AppState>, utoipa::openapi::OpenApi) {
    let (router, mut document) = routes().split_for_parts();
    let paths = std::mem::take(&mut document.paths.paths);
    document.paths.paths = paths.into_iter().map(|(path, item)| (path.replace("{*", "{"), item)).collect();
    let scheme = Http::builder()
        .scheme(HttpAuthScheme::Bearer)
        .description(Some("The first line of the monitor's token file, if one is configured."))
        .build();
    let components = document.components.get_or_insert_default();
    components.add_security_scheme(TOKEN, SecurityScheme::Http(scheme));
    // The empty alternative covers loopback access without a token file.
    let none: [&str; 0] = [];
    document.security = Some(vec![SecurityRequirement::new(TOKEN, none), SecurityRequirement::default()]);
    (router, document)
}

/// The name of the security scheme.
const TOKEN: &str = "token";

fn routes() -> OpenApiRouter<AppState> {
    OpenApiRouter::with_openapi(Document::openapi())
        .routes(routes!(cluster::status))
        .routes(routes!(cluster::quorum))
        .routes(routes!(cluster::overview))
        .routes(routes!(doctor::findings))
        .routes(routes!(doctor::stall))
        .routes(routes!(doctor::store))
        .routes(routes!(doctor::access))
        .routes(routes!(cluster::monmap))
        .routes(routes!(cluster::log))
        .routes(routes!(command::command))
        .routes(routes!(events::events))
        .routes(routes!(members::list, members::add))
        .routes(routes!(members::remove))
        .routes(routes!(members::replace))
        .routes(routes!(members::learners, members::learner_add))
        .routes(routes!(members::learner_remove))
        .routes(routes!(members::step_down))
        .routes(routes!(backup::list, backup::create))
        .routes(routes!(backup::download))
        .routes(routes!(backup::restore_status))
        .routes(routes!(backup::import))
        .routes(routes!(daemons::gone))
        .routes(routes!(kv::list))
        .routes(routes!(kv::watch))
        .routes(routes!(kv::get, kv::put, kv::delete))
}

/// Runs a command, and parses its JSON output.
async fn command_json(state: &AppState, mut command: Value) -> Result<Value, Problem> {
    command["format"] = "json".into();
    let reply = command_bytes(state, command, Bytes::new()).await?;
    serde_json::from_slice(&reply.output).map_err(|error| {
        let detail = format!("the monitor's reply is not valid JSON: {error}");
        Problem::new(axum::http::StatusCode::INTERNAL_SERVER_ERROR, detail)
    })
}

/// Runs a command. A negative result becomes a problem.
async fn command_bytes(state: &AppState, command: Value, input: Bytes) -> Result<CommandReply, Problem> {
    check_reply(state.core.command(command, input).await?)
}

/// Runs a command that makes a change and replies with a human-readable message.
async fn command_done(state: &AppState, command: Value) -> Result<Json<Done>, Problem> {
    let reply = command_bytes(state, command, Bytes::new()).await?;
    Ok(Json(Done { message: reply.message }))
}

/// A change that was committed.
#[derive(Debug, serde::Serialize, serde::Deserialize, utoipa::ToSchema)]
struct Done {
    /// Human-readable description of the change.
    message: String,
}

/// The responses of every operation that makes a change, in the OpenAPI document.
impl IntoResponses for Done {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let mut all = Problem::responses();
        all.extend([describe_response::<Self>("200", "The change was committed.", "application/json")]);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Any change to the API must show up in the checked-in document.
    #[test]
    fn openapi_json_is_up_to_date() {
        let text = parts().1.to_pretty_json().unwrap() + "\n";
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json");
        if std::env::var_os("UPDATE_OPENAPI").is_some() {
            std::fs::write(file, &text).unwrap();
        }
        let known = std::fs::read_to_string(file).unwrap_or_default();
        assert!(
            known == text,
            "openapi.json is out of date; run the test with UPDATE_OPENAPI=1 and review the diff"
        );
    }

    #[test]
    fn every_operation_has_a_summary_and_a_tag() {
        let document = serde_json::to_value(parts().1).unwrap();
        let paths = document["paths"].as_object().unwrap();
        assert!(paths.len() >= 13, "{} paths", paths.len());
        for (path, operations) in paths {
            for (method, operation) in operations.as_object().unwrap() {
                assert!(operation["summary"].is_string() && operation["tags"].is_array(), "{method} {path}");
                let problem = &operation["responses"]["default"]["content"]["application/problem+json"];
                assert!(problem.is_object(), "{method} {path} has no error response");
                // OpenAPI 3.1 requires a description for every response.
                let mut responses = operation["responses"].as_object().unwrap().values();
                assert!(responses.all(|response| response["description"].is_string()), "{method} {path}");
            }
        }
    }

    #[test]
    fn document_has_valid_key_path_and_bearer_scheme() {
        let document = serde_json::to_value(parts().1).unwrap();
        let paths = document["paths"].as_object().unwrap();
        assert!(paths.contains_key("/v1/kv/{key}"));
        assert!(paths.keys().all(|path| !path.contains('*')), "{:?}", paths.keys());
        let scheme = &document["components"]["securitySchemes"]["token"];
        assert_eq!((&scheme["type"], &scheme["scheme"]), (&"http".into(), &"bearer".into()));
        assert_eq!(document["security"], serde_json::json!([{"token": []}, {}]));
    }
}
