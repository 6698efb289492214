//! Retries of S3 and STS requests.

use std::io::ErrorKind;
use std::time::Duration;

use ureq::Body;
use ureq::http::response::Parts;
use ureq::http::{Response, StatusCode};

/// The pauses between the attempts of a request, in milliseconds.
const BACKOFF_MS: [u64; 4] = [100, 500, 2_000, 5_000];

/// Sends a request and reads its reply. Throttling, server errors and broken connections are retried.
pub(super) fn with_retries<T>(
    send: impl Fn() -> Result<Response<Body>, ureq::Error>,
    read: impl Fn(&mut Body) -> Result<T, ureq::Error>,
) -> Result<(Parts, T), String> {
    let attempt = || {
        let failed = |error: ureq::Error| (is_transient(&error), error.to_string());
        let (head, mut body) = send().map_err(failed)?.into_parts();
        if head.status.is_success() {
            return Ok((head, read(&mut body).map_err(failed)?));
        }
        // Only the code: the rest of an error can repeat the signature.
        let text = body.read_to_string().unwrap_or_default();
        let code = element(&text, "Code").unwrap_or_default();
        let is_transient = head.status.is_server_error()
            || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&head.status)
            || ["RequestTimeout", "BadDigest", "Throttling"].contains(&code);
        Err((is_transient, format!("{} {code:.64}", head.status)))
    };
    let mut pauses = BACKOFF_MS.into_iter();
    loop {
        match (attempt(), pauses.next()) {
            (Err((true, _)), Some(pause)) => std::thread::sleep(Duration::from_millis(pause)),
            (result, _) => return result.map_err(|(_, why)| why),
        }
    }
}

fn is_transient(error: &ureq::Error) -> bool {
    match error {
        // rustls reports a rejected certificate as invalid data.
        ureq::Error::Io(error) => error.kind() != ErrorKind::InvalidData,
        error => matches!(
            error,
            ureq::Error::Timeout(_) | ureq::Error::ConnectionFailed | ureq::Error::HostNotFound
        ),
    }
}

/// Returns the text of the first XML element with this name. It must need no unescaping.
pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0.trim())
}
