//! Ceph's config keys.
//!
//! A key's revision is the version of the key/value service that set it, and is returned as `ETag`. `If-Match`
//! makes a change conditional on the revision, and `If-None-Match: *` on the key's absence. A failed condition
//! returns 412. Watches are server-sent events whose IDs are service versions, so a client that reconnects with
//! `Last-Event-ID` misses nothing, or gets 410 and must list again.

use std::convert::Infallible;

use axum::Json;
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use mon_core::effect::{CommandReply, KvChange, KvVersion};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio_stream::Stream;
use utoipa::{IntoParams, ToSchema};

use super::events::{last_event_id, stream};
use super::{command_bytes, command_json};
use crate::http::AppState;
use crate::http::access::Authorized;
use crate::http::problem::Problem;

/// Filter and paging for a key listing.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct ListQuery {
    /// List only keys with this prefix.
    #[serde(default)]
    prefix: String,
    /// List only keys after this one; pass the `next` of the previous page.
    #[serde(default)]
    after: String,
    /// Maximum number of keys.
    #[serde(default = "limit_default")]
    #[param(default = 1000, minimum = 1, maximum = 10000)]
    limit: usize,
}

fn limit_default() -> usize {
    1000
}

/// A page of keys.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub(super) struct Keys {
    /// The list is at least as new as this version. Start a watch from here.
    version: u64,
    /// The keys, sorted.
    keys: Vec<String>,
    /// The `after` value for the next page; absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// A change that was committed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub(super) struct Changed {
    /// The key.
    key: String,
    /// The key's new revision; 0 if it was removed.
    revision: u64,
}

/// One event of a watch.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub(super) struct KvEvent {
    /// The key.
    key: String,
    /// The version that changed the key.
    version: u64,
    /// The new value, if it is text.
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    /// The new value's length in bytes; absent when the key was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<usize>,
}

/// The output of `config-key stat`.
#[derive(Debug, Deserialize)]
struct Stat {
    revision: u64,
    exists: bool,
    text: Option<String>,
    version: u64,
}

/// The output of `config-key page`.
#[derive(Debug, Deserialize)]
struct Page {
    keys: Vec<String>,
    more: bool,
}

/// Maximum number of keys in a page.
const PAGE_KEYS_MAX: usize = 10_000;

/// List keys
#[utoipa::path(
    get, path = "/v1/kv", tag = "kv", params(ListQuery),
    responses((status = OK, description = "A page of keys.", body = Keys), Problem)
)]
pub(super) async fn list(
    Authorized(state): Authorized,
    Query(query): Query<ListQuery>,
) -> Result<Json<Keys>, Problem> {
    if query.limit == 0 {
        return Err(bad_request("limit must be at least 1"));
    }
    // Read the version first, so that the list is at least as new.
    let Stat { version, .. } = stat(&state, &query.prefix).await?;
    let ListQuery { prefix, after, limit } = query;
    let page = json!({
        "prefix": "config-key page",
        "key": prefix,
        "after": after,
        "limit": limit.min(PAGE_KEYS_MAX),
    });
    let Page { keys, more } = parse(command_json(&state, page).await?)?;
    let next = keys.last().filter(|_| more).cloned();
    Ok(Json(Keys { version, keys, next }))
}

/// Get a value
#[utoipa::path(
    get, path = "/v1/kv/{*key}", tag = "kv", params(("key" = String, Path, description = "The key; it may contain slashes.")),
    responses((status = OK, description = "The value.", body = Vec<u8>, content_type = "application/octet-stream", headers(("ETag" = String, description = "The revision."))), Problem)
)]
pub(super) async fn get(Authorized(state): Authorized, Path(key): Path<String>) -> Result<Response, Problem> {
    let key = validate_key(key)?;
    // A binary value needs a second read. The revision shows whether both reads saw the same value.
    let mut before = stat(&state, &key).await?;
    for _ in 0..READS_MAX {
        if !before.exists {
            return Err(Problem::new(StatusCode::NOT_FOUND, format!("key '{key}' does not exist")));
        }
        if let Some(text) = before.text {
            return Ok(value_response(text.into(), before.revision));
        }
        let reply =
            command_bytes(&state, json!({"prefix": "config-key get", "key": key}), Bytes::new()).await?;
        let after = stat(&state, &key).await?;
        if after.revision == before.revision {
            return Ok(value_response(reply.output, after.revision));
        }
        before = after;
    }
    Err(keeps_changing(&key))
}

/// Set a value
#[utoipa::path(
    put, path = "/v1/kv/{*key}", tag = "kv", request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    params(
        ("key" = String, Path, description = "The key; it may contain slashes."),
        ("If-Match" = Option<String>, Header, description = "The revision that the key must have; `*` for any: the key must exist."),
        ("If-None-Match" = Option<String>, Header, description = "`*`: the key must not exist."),
    ),
    responses(
        (status = OK, body = Changed, description = "The condition held, and the key was set."),
        (status = NO_CONTENT, description = "The key was set unconditionally. The next GET returns its revision."),
        Problem
    )
)]
pub(super) async fn put(
    Authorized(state): Authorized,
    Path(key): Path<String>,
    headers: HeaderMap,
    value: Bytes,
) -> Result<Response, Problem> {
    change(&state, &validate_key(key)?, condition(&headers)?, Some(value)).await
}

/// Remove a key
///
/// Removing a missing key is not an error, unless a condition requires it to exist.
#[utoipa::path(
    delete, path = "/v1/kv/{*key}", tag = "kv",
    params(
        ("key" = String, Path, description = "The key; it may contain slashes."),
        ("If-Match" = Option<String>, Header, description = "The revision that the key must have; `*` for any: the key must exist."),
    ),
    responses(
        (status = OK, body = Changed, description = "The condition held, and the key was removed."),
        (status = NO_CONTENT, description = "The key was removed unconditionally."),
        Problem
    )
)]
pub(super) async fn delete(
    Authorized(state): Authorized,
    Path(key): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    change(&state, &validate_key(key)?, condition(&headers)?, None).await
}

/// Filter and start of a watch.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct WatchQuery {
    /// Watch only keys with this prefix.
    #[serde(default)]
    prefix: String,
    /// Send changes after this version, such as the `version` of a list. By default only new changes are sent.
    /// `Last-Event-ID` takes precedence.
    after: Option<u64>,
}

/// Watch keys
///
/// Server-sent events `put` and `delete`, with a [`KvEvent`] as data. Returns 410 if changes after the requested
/// version are no longer retained, or if that version does not exist yet because the store was restored from an
/// older state. The client must then list again. A stream that ends with the event `gone` means the same.
#[utoipa::path(
    get, path = "/v1/watch", tag = "kv", params(WatchQuery, ("Last-Event-ID" = Option<u64>, Header, description = "Set by clients that reconnect.")),
    responses((status = OK, description = "Events.", body = KvEvent, content_type = "text/event-stream"), Problem)
)]
pub(super) async fn watch(
    Authorized(state): Authorized,
    Query(query): Query<WatchQuery>,
    headers: HeaderMap,
) -> Result<Sse<impl Stream<Item = Result<Event, Infallible>>>, Problem> {
    let feed = state.core.published().kv.clone();
    let after = match last_event_id(&headers)?.or(query.after) {
        Some(after) if after > feed.newest() => {
            // This monitor may not have seen the version yet, but the quorum has, unless its store is older than
            // the client's state.
            let Stat { version, .. } = stat(&state, "").await?;
            if after > version {
                let detail = format!(
                    "version {after} does not exist yet, the newest is {version}: the store was restored from an older \
                     state; list again and watch from there"
                );
                return Err(Problem::new(StatusCode::GONE, detail));
            }
            after
        }
        Some(after) => after,
        // Nothing has changed since this process started, so the feed does not know the current version yet.
        None if feed.newest() == 0 => stat(&state, "").await?.version,
        None => feed.newest(),
    };
    feed.after(after, 1, 1).map_err(|gone| Problem::new(StatusCode::GONE, gone.to_string()))?;
    state.core.audit_watch(&query.prefix).await?;
    let to_events =
        move |version: &KvVersion| version.changes(&query.prefix).map(|change| kv_event(&change)).collect();
    Ok(Sse::new(stream(feed, after, to_events, |version| version.to_string()))
        .keep_alive(KeepAlive::default()))
}

/// Maximum number of reads of a value that keeps changing.
const READS_MAX: usize = 5;

async fn stat(state: &AppState, key: &str) -> Result<Stat, Problem> {
    // The command requires a key, and any key returns the version.
    let key = if key.is_empty() { "-" } else { key };
    parse(command_json(state, json!({"prefix": "config-key stat", "key": key})).await?)
}

/// The precondition of a change.
enum Condition {
    Unconditional,
    /// The key is at this revision; 0 means that it does not exist.
    Revision(u64),
    /// The key exists.
    Exists,
}

/// Parses the precondition from a request's headers.
fn condition(headers: &HeaderMap) -> Result<Condition, Problem> {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default().trim());
    match (text(header::IF_MATCH), text(header::IF_NONE_MATCH)) {
        (None, None) => Ok(Condition::Unconditional),
        (None, Some("*")) => Ok(Condition::Revision(0)),
        (Some("*"), None) => Ok(Condition::Exists),
        (Some(tag), None) => match tag.trim_matches('"').parse() {
            Ok(revision) => Ok(Condition::Revision(revision)),
            Err(_) => Err(bad_request("If-Match must contain the ETag of one revision, or *")),
        },
        (None, Some(_)) => Err(bad_request("If-None-Match can only be *")),
        (Some(_), Some(_)) => Err(bad_request("use either If-Match or If-None-Match")),
    }
}

/// Rejects keys with control characters: other programs list one key per line, and NUL ends a prefix in the store.
fn validate_key(key: String) -> Result<String, Problem> {
    if key.contains(char::is_control) {
        return Err(bad_request("the key contains a control character; use printable ones"));
    }
    Ok(key)
}

fn bad_request(detail: &str) -> Problem {
    Problem::new(StatusCode::BAD_REQUEST, detail)
}

/// Sets a key, or removes it if there is no value, provided that the condition holds.
async fn change(
    state: &AppState,
    key: &str,
    condition: Condition,
    value: Option<Bytes>,
) -> Result<Response, Problem> {
    match condition {
        Condition::Unconditional => {
            let prefix = if value.is_some() { "config-key set" } else { "config-key rm" };
            run(state, json!({"prefix": prefix, "key": key}), value).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        Condition::Revision(revision) => swap(state, key, revision, value).await,
        Condition::Exists => {
            for _ in 0..READS_MAX {
                let Stat { exists, revision, .. } = stat(state, key).await?;
                if !exists {
                    let detail = format!("key '{key}' does not exist");
                    return Err(Problem::new(StatusCode::PRECONDITION_FAILED, detail));
                }
                match swap(state, key, revision, value.clone()).await {
                    // The key changed in between, so check again whether it exists.
                    Err(problem) if problem.status == StatusCode::PRECONDITION_FAILED => {}
                    result => return result,
                }
            }
            Err(keeps_changing(key))
        }
    }
}

async fn swap(state: &AppState, key: &str, revision: u64, value: Option<Bytes>) -> Result<Response, Problem> {
    let command =
        json!({"prefix": "config-key cas", "key": key, "expected_version": revision, "format": "json"});
    let reply = run(state, command, value).await?;
    let changed: Changed = parse(serde_json::from_slice(&reply.output).unwrap_or_default())?;
    let tag = etag(changed.revision);
    Ok(([(header::ETAG, tag)], Json(changed)).into_response())
}

async fn run(state: &AppState, mut command: Value, value: Option<Bytes>) -> Result<CommandReply, Problem> {
    // A conditional change without input removes the key, so an empty value is passed as an argument.
    if value.as_ref().is_some_and(Bytes::is_empty) {
        command["val"] = json!("");
    }
    command_bytes(state, command, value.unwrap_or_default()).await
}

fn keeps_changing(key: &str) -> Problem {
    Problem::new(StatusCode::CONFLICT, format!("key '{key}' keeps changing; try again"))
}

fn value_response(value: Bytes, revision: u64) -> Response {
    let kind = HeaderValue::from_static("application/octet-stream");
    ([(header::CONTENT_TYPE, kind), (header::ETAG, etag(revision))], value).into_response()
}

fn etag(revision: u64) -> HeaderValue {
    HeaderValue::from_str(&format!("\"{revision}\"")).unwrap_or(HeaderValue::from_static("\"\""))
}

fn kv_event(change: &KvChange) -> Event {
    let text = change.value.as_ref().and_then(|value| std::str::from_utf8(value).ok());
    let event = KvEvent {
        key: change.key.clone(),
        version: change.version.0,
        value: text.map(Into::into),
        size: change.value.as_ref().map(Bytes::len),
    };
    let name = if change.value.is_some() { "put" } else { "delete" };
    Event::default().event(name).data(json!(event).to_string())
}

fn parse<T: serde::de::DeserializeOwned>(value: Value) -> Result<T, Problem> {
    serde_json::from_value(value).map_err(|error| {
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, format!("unexpected reply from the monitor: {error}"))
    })
}
