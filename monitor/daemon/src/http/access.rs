//! Authorization for `/v1`.
//!
//! With a token file, clients must send the token. Without one, they must connect over loopback, which the listener
//! ensures, and run as root or as the monitor's user, which any container on the host's network may do.
//! With a generated token, that uid rule applies to the status only. Web pages in these users' browsers
//! are rejected by checking `Host` and `Origin`, which pages cannot forge.

use std::fs::File;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use axum::body::{Body, HttpBody};
use axum::extract::{FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use futures::StreamExt;
use mon_core::event::Caller;
use mon_types::input;
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use super::peer::Peer;
use super::problem::Problem;
use super::{AppState, HttpError};

/// The credentials that `/v1` requires.
pub enum Access {
    Token(TokenFile),
    /// Like `Token`, but the clients that `Loopback` accepts need none for [`READABLE`].
    TokenOrLocalStatus(TokenFile),
    /// A process of root or of the monitor's user, over loopback.
    Loopback,
    /// Also accepts a read-only token for [`READABLE`]. Other requests need what `admin` requires.
    WithReader {
        reader: TokenFile,
        admin: Box<Self>,
    },
}

/// Who may use `/v1`.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize, utoipa::ToSchema)]
pub struct AccessView {
    /// Whether changes and reads of secrets need a token.
    pub needs_token: bool,
    /// Whom the endpoint lets in, as text for the administrator.
    pub detail: String,
}

/// Handler state whose commands are attributed to the client that [`check`] has authorized.
pub(super) struct Authorized(pub(super) AppState);

/// A token that is reloaded when its file changes.
pub struct TokenFile {
    file: PathBuf,
    /// The file's version when it was read, and its token.
    read: Mutex<(Option<FileVersion>, Zeroizing<String>)>,
}

/// A file's modification time and size.
type FileVersion = (SystemTime, u64);

/// The paths that the read-only token may GET. Keys, backups and the audit log contain secrets.
const READABLE: [&str; 13] = [
    "/v1/access",
    "/v1/overview",
    "/v1/doctor",
    "/v1/stall",
    "/v1/store",
    "/v1/status",
    "/v1/quorum",
    "/v1/monmap",
    "/v1/members",
    "/v1/learners",
    "/v1/backups",
    "/v1/restore",
    "/v1/openapi.json",
];

/// Minimum token length, because a guessable token protects nothing.
const TOKEN_LEN_MIN: usize = 16;
/// Minimum time between two warnings about rejected requests, which any client can cause.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

impl Access {
    /// Requires the token in `token_file`, or a local client if there is no file.
    pub fn new(token_file: Option<&Path>) -> Result<Self, HttpError> {
        match token_file {
            None => Ok(Self::Loopback),
            Some(file) => TokenFile::open(file).map(Self::Token),
        }
    }

    pub fn with_reader(self, read_token_file: Option<&Path>) -> Result<Self, HttpError> {
        match read_token_file {
            None => Ok(self),
            Some(file) => Ok(Self::WithReader { reader: TokenFile::open(file)?, admin: self.into() }),
        }
    }

    fn admin(&self) -> &Self {
        if let Self::WithReader { admin, .. } = self { admin } else { self }
    }

    pub(super) fn describe(&self) -> AccessView {
        let detail = match self {
            Self::WithReader { admin, .. } => return admin.describe(),
            Self::Token(token) => format!("keys and changes need the token in {}", token.file.display()),
            Self::TokenOrLocalStatus(token) => format!(
                "keys and changes need the token in {}; root and the monitor's user can read the status without it",
                token.file.display()
            ),
            Self::Loopback => "every process of root or the monitor's user that reaches the port can read all keys, \
                               also from a container on the host's network; mon_http_auth = token prevents that".into(),
        };
        AccessView { needs_token: !matches!(self, Self::Loopback), detail }
    }

    /// Returns whether the uid rule decides on a request, although there is a token.
    fn is_local_status(&self, request: &Request) -> bool {
        matches!(self.admin(), Self::TokenOrLocalStatus(_))
            && is_readable(request)
            && !request.headers().contains_key(header::AUTHORIZATION)
    }

    /// Authorizes a request that has the read-only token. Returns `None` for any other request.
    fn authorize_reader(&self, request: &Request, peer: &Peer) -> Option<Result<Caller, Problem>> {
        self.is_read_token(request.headers()).then(|| match is_readable(request) {
            true => Ok(Caller { name: "http-read-token".into(), ip: peer.ip() }),
            false => {
                Err(Problem::new(StatusCode::FORBIDDEN, "the read-only token does not allow this request"))
            }
        })
    }

    fn is_read_token(&self, headers: &HeaderMap) -> bool {
        match self {
            Self::WithReader { reader, admin } => {
                reader.matches_header(headers) || admin.is_read_token(headers)
            }
            Self::Token(token) | Self::TokenOrLocalStatus(token) => token.matches(headers, derive_read_token),
            Self::Loopback => false,
        }
    }

    fn check_headers(&self, headers: &HeaderMap) -> Result<(), Problem> {
        match self {
            Self::WithReader { admin, .. } => admin.check_headers(headers),
            Self::Token(token) | Self::TokenOrLocalStatus(token) if token.matches_header(headers) => Ok(()),
            Self::Token(_) | Self::TokenOrLocalStatus(_) => Err(token_required()),
            Self::Loopback if is_local(headers) => Ok(()),
            Self::Loopback => {
                Err(Problem::new(StatusCode::FORBIDDEN, "without a token only local programs are allowed"))
            }
        }
    }

    /// Authorizes the client, and returns its name for the audit log.
    async fn authorize(&self, headers: &HeaderMap, peer: &Peer) -> Result<Caller, Problem> {
        self.check_headers(headers)?;
        let name = match self {
            Self::WithReader { admin, .. } => return Box::pin(admin.authorize(headers, peer)).await,
            Self::Token(_) | Self::TokenOrLocalStatus(_) => "http-token".to_owned(),
            Self::Loopback => format!("http-uid-{}", privileged_uid(peer).await?),
        };
        Ok(Caller { name, ip: peer.ip() })
    }
}

fn is_readable(request: &Request) -> bool {
    request.method() == Method::GET && READABLE.contains(&request.uri().path())
}

fn token_required() -> Problem {
    Problem::new(
        StatusCode::UNAUTHORIZED,
        "send the token from the monitor's token file as 'Authorization: Bearer TOKEN'",
    )
}

async fn privileged_uid(peer: &Peer) -> Result<u32, Problem> {
    let own = rustix::process::geteuid().as_raw();
    let reason = match peer.uid().await {
        Ok(uid) if uid == 0 || uid == own => return Ok(uid),
        Ok(uid) => format!("uid {uid} is not allowed"),
        Err(error) => format!("cannot determine the client's uid: {error}"),
    };
    let detail = format!(
        "{reason}; without a token only root and the monitor's user (uid {own}) may use /v1: run as one of them, or \
         set mon_http_token_file"
    );
    Err(Problem::new(StatusCode::FORBIDDEN, detail))
}

/// Middleware that authorizes or rejects a request.
pub(crate) async fn check(
    State(access): State<Arc<Access>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let peer = request.extensions().get::<Arc<Peer>>().cloned().ok_or_else(unidentified)?;
    let caller = match access.authorize_reader(&request, &peer) {
        Some(caller) => caller,
        None if access.is_local_status(&request) => {
            Access::Loopback.authorize(request.headers(), &peer).await.map_err(|_| token_required())
        }
        None => access.authorize(request.headers(), &peer).await,
    };
    request.extensions_mut().insert(caller.inspect_err(|problem| warn_rejected(&peer, problem))?);
    request.extensions_mut().insert(access.clone());
    let headers = request.headers().clone();
    let response = next.run(request).await;
    let is_stream = HttpBody::size_hint(response.body()).exact().is_none();
    Ok(if is_stream { end_when_revoked(response, access, headers) } else { response })
}

/// Checks the request's token again before each part of a response. An idle event stream has keepalives.
fn end_when_revoked(response: Response, access: Arc<Access>, headers: HeaderMap) -> Response {
    let has_events =
        response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream");
    response.map(|body| {
        let open = Some((body.into_data_stream(), access, headers));
        Body::from_stream(futures::stream::unfold(open, move |open| async move {
            let (mut parts, access, headers) = open?;
            let part = parts.next().await?;
            Some(match access.check_headers(&headers) {
                Ok(()) => (part, Some((parts, access, headers))),
                Err(_) if has_events => (Ok("event: gone\ndata: the token was revoked\n\n".into()), None),
                Err(_) => (Err(axum::Error::new("the token was revoked")), None),
            })
        }))
    })
}

fn unidentified() -> Problem {
    Problem::new(StatusCode::FORBIDDEN, "cannot identify the client of this connection")
}

fn warn_rejected(peer: &Peer, problem: &Problem) {
    static WARNED: Mutex<Option<Instant>> = Mutex::new(None);
    let mut warned = WARNED.lock().unwrap_or_else(PoisonError::into_inner);
    if warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL) {
        *warned = Some(Instant::now());
        tracing::warn!(client = %peer.ip(), "rejected an http request: {}", problem.detail);
    }
}

impl FromRequestParts<AppState> for Authorized {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &AppState) -> Result<Self, Problem> {
        let caller = parts.extensions.get::<Caller>().ok_or_else(unidentified)?;
        Ok(Self(AppState { core: state.core.on_behalf_of(caller.clone()), ..state.clone() }))
    }
}

impl TokenFile {
    fn open(file: &Path) -> Result<Self, HttpError> {
        let token = read_token(file).map_err(|reason| HttpError::Token { file: file.into(), reason })?;
        Ok(Self { file: file.into(), read: Mutex::new((modified(file), token)) })
    }

    fn matches_header(&self, headers: &HeaderMap) -> bool {
        self.matches(headers, |token| Zeroizing::new(token.into()))
    }

    /// Returns whether the request has the bearer token that `expected` computes from the file's token.
    fn matches(&self, headers: &HeaderMap, expected: fn(&str) -> Zeroizing<String>) -> bool {
        let sent = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        let Some((scheme, sent)) = sent.and_then(|value| value.split_once(' ')) else { return false };
        // RFC 9110, 11.1: schemes are compared without regard to case.
        if !scheme.eq_ignore_ascii_case("Bearer") {
            return false;
        }
        let mut known = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        let stamp = modified(&self.file);
        if stamp != known.0 {
            // Emptying or removing the file revokes the token.
            let Ok(token) = read_token(&self.file) else { return false };
            *known = (stamp, token);
        }
        expected(&known.1).as_bytes().ct_eq(sent.trim().as_bytes()).into()
    }
}

/// Returns the read-only token that belongs to an admin token. It needs no option, so the operator can hand one out
/// without restarting monitors.
fn derive_read_token(admin_token: &str) -> Zeroizing<String> {
    let input = Zeroizing::new(format!("read-only:{admin_token}"));
    let digest = ring::digest::digest(&ring::digest::SHA256, input.as_bytes());
    Zeroizing::new(hex::encode(digest))
}

fn read_token(file: &Path) -> Result<Zeroizing<String>, String> {
    let text = File::open(file).and_then(input::read_text).map_err(|error| error.to_string())?;
    let token = input::secret_line(&text)?;
    match token.len() {
        length if length < TOKEN_LEN_MIN => Err(format!("the token has only {length} characters")),
        _ => Ok(Zeroizing::new(token.into())),
    }
}

fn modified(file: &Path) -> Option<(SystemTime, u64)> {
    std::fs::metadata(file).and_then(|about| Ok((about.modified()?, about.len()))).ok()
}

/// Returns whether `Host` is a loopback name and the request does not come from a web page.
fn is_local(headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let name = match host.strip_prefix('[') {
        Some(v6) => v6.split(']').next(),
        None => host.split(':').next(),
    };
    let name = name.unwrap_or_default();
    let is_loopback = name == "localhost" || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    is_loopback && !headers.contains_key(header::ORIGIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(header::HeaderName, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.clone(), value.parse().unwrap())).collect()
    }

    #[test]
    fn token_is_required_and_reloaded_when_it_changes() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        assert!(matches!(Access::new(Some(&file)), Err(HttpError::Token { .. })));
        std::fs::write(&file, "short\n").unwrap();
        assert!(matches!(Access::new(Some(&file)), Err(HttpError::Token { .. })));
        std::fs::write(&file, "0123456789abcdef\n").unwrap();
        let access = Access::new(Some(&file)).unwrap();
        let bearer = |token: &str| access.check_headers(&headers(&[(header::AUTHORIZATION, token)])).is_ok();
        assert!(bearer("Bearer 0123456789abcdef"));
        assert!(bearer("bearer 0123456789abcdef") && bearer("BEARER 0123456789abcdef"));
        assert!(
            !bearer("Bearer 0123456789abcdeF") && !bearer("Basic 0123456789abcdef") && !bearer("Bearer ")
        );

        std::fs::write(&file, "fedcba9876543210\n").unwrap();
        let later = SystemTime::now() + Duration::from_secs(5);
        File::options().write(true).open(&file).unwrap().set_modified(later).unwrap();
        assert!(bearer("Bearer fedcba9876543210"));
        assert!(!bearer("Bearer 0123456789abcdef"));

        std::fs::write(&file, "# Ansible managed\nfedcba9876543210\n").unwrap();
        assert!(bearer("Bearer fedcba9876543210") && !bearer("Bearer # Ansible managed"));
        std::fs::write(&file, "").unwrap();
        assert!(!bearer("Bearer fedcba9876543210") && !bearer("Bearer "));
        std::fs::remove_file(&file).unwrap();
        assert!(!bearer("Bearer fedcba9876543210"));
    }

    /// The operator has the same value in its own test.
    #[test]
    fn the_derived_token_can_only_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "0123456789abcdef\n").unwrap();
        let access = Access::new(Some(file.path())).unwrap();
        let derived = headers(&[(
            header::AUTHORIZATION,
            "Bearer d28475a1455108e0636708f52451305fa204be1bfba678d8174e56c90f572e69",
        )]);
        assert!(access.is_read_token(&derived) && access.check_headers(&derived).is_err());
        assert!(!access.is_read_token(&headers(&[(header::AUTHORIZATION, "Bearer 0123456789abcdef")])));
    }

    #[tokio::test]
    async fn without_a_token_only_root_and_the_monitors_user_pass() {
        let headers = headers(&[(header::HOST, "localhost")]);
        let name = async |uid| {
            let caller = Access::Loopback.authorize(&headers, &Peer::with_uid(uid)).await;
            caller.map(|caller| caller.name).map_err(|problem| problem.status)
        };
        let own = rustix::process::geteuid().as_raw();
        assert_eq!(name(Some(0)).await, Ok("http-uid-0".to_owned()));
        assert_eq!(name(Some(own)).await, Ok(format!("http-uid-{own}")));
        assert_eq!(name(Some(own + 1)).await, Err(403));
        assert_eq!(name(None).await, Err(403));
    }

    #[test]
    fn without_a_token_web_pages_and_other_names_are_kept_out() {
        let admits =
            |pairs: &[(header::HeaderName, &str)]| Access::Loopback.check_headers(&headers(pairs)).is_ok();
        assert!(admits(&[(header::HOST, "127.0.0.1:9300")]));
        assert!(admits(&[(header::HOST, "localhost")]));
        assert!(admits(&[(header::HOST, "[::1]:9300")]));
        assert!(!admits(&[(header::HOST, "attacker.example:9300")]));
        assert!(!admits(&[(header::HOST, "localhost"), (header::ORIGIN, "http://attacker.example")]));
        assert!(!admits(&[]));
    }
}
