//! Errors as `application/problem+json` (RFC 9457).

use std::collections::BTreeMap;

use axum::Json;
use axum::body::to_bytes;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use mon_core::effect::CommandReply;
use serde::{Deserialize, Serialize};
use utoipa::openapi::{ContentBuilder, Ref, RefOr, Response as Described, ResponseBuilder};
use utoipa::{IntoResponses, ToSchema};

use crate::engine::handle::RequestError;

/// An error response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// The HTTP status.
    pub status: u16,
    /// Short summary, the same for every problem of this kind.
    pub title: String,
    /// Explanation of this particular problem.
    pub detail: String,
    /// The command's result, a negative errno; absent if no monitor command was run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<i32>,
}

impl Problem {
    /// Creates a problem that the endpoint itself detected.
    pub fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        let title = status.canonical_reason().unwrap_or("Error").to_lowercase();
        Self { status: status.as_u16(), title, detail: detail.into(), code: None }
    }

    /// Creates the problem for a failed monitor command.
    pub fn from_reply(reply: &CommandReply) -> Self {
        let status = status_of(-reply.code);
        let detail = if reply.message.is_empty() {
            std::io::Error::from_raw_os_error(-reply.code).to_string()
        } else {
            reply.message.clone()
        };
        Self { code: Some(reply.code), ..Self::new(status, detail) }
    }
}

/// Returns the reply if it is a success, and a problem otherwise.
pub fn check_reply(reply: CommandReply) -> Result<CommandReply, Problem> {
    if reply.code < 0 { Err(Problem::from_reply(&reply)) } else { Ok(reply) }
}

/// Maximum size of a framework rejection message that is passed on.
const REJECTION_BYTES_MAX: usize = 16 << 10;

/// Converts the framework's own rejections (an unparsable body, an unsupported method) into problems. Other
/// responses pass unchanged.
pub async fn convert_rejections(response: Response) -> Response {
    let status = response.status();
    let kind = response.headers().get(header::CONTENT_TYPE);
    if !status.is_client_error() || kind.is_some_and(|kind| kind == MEDIA_TYPE_HEADER) {
        return response;
    }
    let (head, body) = response.into_parts();
    let text = to_bytes(body, REJECTION_BYTES_MAX).await.unwrap_or_default();
    let detail = match std::str::from_utf8(&text) {
        Ok(text) if !text.trim().is_empty() => text.trim().to_owned(),
        _ if status == StatusCode::METHOD_NOT_ALLOWED => {
            "method not allowed for this path; see the Allow header and /v1/openapi.json".into()
        }
        _ => "invalid request; see /v1/openapi.json".into(),
    };
    let mut response = Problem::new(status, detail).into_response();
    if let Some(methods) = head.headers.get(header::ALLOW) {
        response.headers_mut().insert(header::ALLOW, methods.clone());
    }
    response
}

/// The media type of problems.
const MEDIA_TYPE_HEADER: HeaderValue = HeaderValue::from_static(MEDIA_TYPE);
const MEDIA_TYPE: &str = "application/problem+json";

/// Handles unknown paths.
pub async fn not_found(uri: Uri) -> Problem {
    Problem::new(StatusCode::NOT_FOUND, format!("no such path: {}; see /v1/openapi.json", uri.path()))
}

/// Maps a Linux errno to an HTTP status.
fn status_of(errno: i32) -> StatusCode {
    match errno {
        1 | 13 => StatusCode::FORBIDDEN,
        2 => StatusCode::NOT_FOUND,
        4 | 11 | 107 | 110 => StatusCode::SERVICE_UNAVAILABLE,
        7 | 27 => StatusCode::PAYLOAD_TOO_LARGE,
        16 | 17 => StatusCode::CONFLICT,
        22 => StatusCode::BAD_REQUEST,
        28 => StatusCode::INSUFFICIENT_STORAGE,
        95 => StatusCode::NOT_IMPLEMENTED,
        // ECANCELED: a compare-and-swap found another revision.
        125 => StatusCode::PRECONDITION_FAILED,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

impl From<RequestError> for Problem {
    fn from(error: RequestError) -> Self {
        let status = match error {
            RequestError::Stopping | RequestError::Busy => StatusCode::SERVICE_UNAVAILABLE,
            RequestError::TimedOut => StatusCode::GATEWAY_TIMEOUT,
        };
        Self::new(status, error.to_string())
    }
}

/// The error response of every operation, in the OpenAPI document.
impl IntoResponses for Problem {
    fn responses() -> BTreeMap<String, RefOr<Described>> {
        BTreeMap::from([describe_response::<Self>("default", "The request failed.", MEDIA_TYPE)])
    }
}

/// Builds a response description for the OpenAPI document.
pub fn describe_response<T: ToSchema>(
    status: &str,
    description: &str,
    media_type: &str,
) -> (String, RefOr<Described>) {
    let content = ContentBuilder::new().schema(Some(Ref::from_schema_name(T::name()))).build();
    let response = ResponseBuilder::new().description(description).content(media_type, content).build();
    (status.to_owned(), RefOr::T(response))
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = (status, Json(self)).into_response();
        response.headers_mut().insert(header::CONTENT_TYPE, MEDIA_TYPE_HEADER);
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}
