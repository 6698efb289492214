//! A client of the HTTP endpoint.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;
use std::time::Duration;

use mon_backup::agent;
use mon_types::input;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use ureq::http::{Method, Request, Response, StatusCode};
use ureq::{Agent, Body};
use zeroize::Zeroizing;

use super::escape::escape;
use super::{Endpoint, Output, local};
use mon_daemon::http::problem::Problem;

/// An HTTP client for one endpoint.
pub(crate) struct Client {
    agent: Agent,
    url: String,
    token: Option<Zeroizing<String>>,
    timeout: Option<Duration>,
    pub(super) output: Output,
}

/// A failure of an HTTP command.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CtlError {
    /// The connection failed, or the host name does not resolve.
    #[error("cannot reach {url}: {source}; is the monitor running, and is --url right?")]
    Unreachable {
        /// The requested URL.
        url: String,
        /// The transport error.
        source: ureq::Error,
    },
    /// The server's certificate cannot be verified.
    #[error(
        "the certificate of {url} is not trusted: {source}; pass it or the CA that signed it with \
         --ca-file, and use a host name from the certificate in --url"
    )]
    Untrusted {
        /// The requested URL.
        url: String,
        /// The verification error.
        source: rustls::Error,
    },
    /// No address file in the run directory names an endpoint that listens.
    #[error(
        "no {who} with an http endpoint was found in {folder}; specify one with --url, or the \
         monitors' run_dir with --run-dir"
    )]
    NoLocalMonitor {
        /// The monitor that was searched for.
        who: String,
        /// The directory that was searched.
        folder: String,
    },
    /// The URL is invalid.
    #[error("--url {0} is not a valid endpoint URL: use http://IP:PORT or https://HOST:PORT")]
    Url(String),
    /// The proxy for the URL cannot be determined.
    #[error("{0}")]
    Proxy(String),
    /// The endpoint requires a valid token.
    #[error("{url} {}: run this command with access to the monitor's data directory, or pass its token file with --token-file", token_trouble(.shown))]
    Token {
        /// The requested URL.
        url: String,
        /// Whether a token was sent.
        shown: bool,
    },
    /// There is no such key.
    #[error("key '{0}' does not exist; `mon kv list` shows the existing keys")]
    NoKey(String),
    /// The endpoint reports that the requested changes are no longer retained.
    #[error("the watch has ended: {0}")]
    WatchEnded(String),
    /// A local file cannot be read.
    #[error("cannot read {file}: {source}; check the path and the file's permissions")]
    File {
        /// The file's path.
        file: String,
        /// The I/O error.
        source: io::Error,
    },
    /// The endpoint rejected the request.
    #[error("{}", escape(&.0.detail))]
    Rejected(Problem),
    /// The response cannot be parsed.
    #[error("{url} is not a monitor's endpoint, or has an incompatible version: {reason}")]
    BadResponse {
        /// The requested URL.
        url: String,
        /// The problem with the response.
        reason: String,
    },
    #[error(transparent)]
    Backup(#[from] mon_backup::Error),
    /// `mon doctor` has found problems, or cannot ask the monitor.
    #[error("{0}")]
    Diagnosis(String),
    /// The flags conflict.
    #[error("{0}")]
    Usage(&'static str),
    /// Writing the output failed, for example because the pipe was closed.
    #[error("cannot write the output: {0}")]
    Output(#[from] io::Error),
}

fn token_trouble(shown: &bool) -> &'static str {
    if *shown { "rejected the token" } else { "requires a token" }
}

/// A response and the URL it came from.
pub(super) struct HttpReply {
    url: String,
    response: Response<Body>,
}

/// Maximum size of a response body, except for watches.
const RESPONSE_BYTES_MAX: u64 = 64 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Response timeout. Longer than the endpoint's own request timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(40);

impl Client {
    /// Creates a client from the command-line flags.
    pub(crate) fn new(endpoint: &Endpoint) -> Result<Self, CtlError> {
        let is_valid = |url: &str| {
            url.parse::<http::Uri>().is_ok() && (url.starts_with("http://") || url.starts_with("https://"))
        };
        let url = match &endpoint.url {
            Some(url) if is_valid(url) => url.clone(),
            Some(url) => return Err(CtlError::Url(url.clone())),
            None => local::find(&endpoint.run_dir, endpoint.mon.as_deref())?,
        };
        let of_system = agent::system_ca_bundle().filter(|_| url.starts_with("https:"));
        let ca_file = endpoint.ca_file.as_deref().or(of_system.as_deref());
        let trusted = ca_file.map(|file| read_file(file, agent::parse_certificates)).transpose()?;
        let generated = local::token_file(&endpoint.run_dir, &url);
        // A token for a local monitor must not pass through a proxy.
        let proxy = endpoint
            .url
            .as_ref()
            .filter(|_| generated.is_none())
            .map(|url| agent::proxy_for(url, |name| std::env::var(name).ok()));
        let proxy = proxy.transpose().map_err(CtlError::Proxy)?.flatten();
        let config = Agent::config_builder()
            .proxy(proxy)
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_TIMEOUT));
        let agent = agent::create(config.build(), trusted.unwrap_or_default());
        let token = |text: &str| Ok(Zeroizing::new(input::secret_line(text)?.to_owned()));
        let token = endpoint
            .token_file
            .as_ref()
            .or(generated.as_ref())
            .map(|file| read_file(file, token))
            .transpose()?;
        let url = url.trim_end_matches('/').to_owned();
        Ok(Self { agent, url, token, timeout: Some(RESPONSE_TIMEOUT), output: endpoint.output })
    }

    /// Disables the response timeout, for requests whose duration depends on the store size.
    pub(super) fn without_timeout(self) -> Self {
        Self { timeout: None, ..self }
    }

    /// Sets the response timeout.
    pub(super) fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    /// Sends a request. Any status other than success is an error.
    pub(super) fn request(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, String)],
        body: Option<&[u8]>,
    ) -> Result<HttpReply, CtlError> {
        let url = format!("{}{path}", self.url);
        let mut request = Request::builder().method(method).uri(&url);
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {}", token.as_str()));
        }
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let bad_response = |reason: String| CtlError::BadResponse { url: url.clone(), reason };
        let request =
            request.body(body.unwrap_or_default()).map_err(|error| bad_response(error.to_string()))?;
        let sent =
            self.agent.run(self.agent.configure_request(request).timeout_recv_response(self.timeout).build());
        let response = sent.map_err(|source| transport_error(url.clone(), source))?;
        let status = response.status();
        let answer = HttpReply { url: url.clone(), response };
        if status.is_success() {
            return Ok(answer);
        }
        if status == StatusCode::UNAUTHORIZED {
            return Err(CtlError::Token { url, shown: self.token.is_some() });
        }
        let text = answer.bytes()?;
        match serde_json::from_slice(&text) {
            Ok(problem) => Err(CtlError::Rejected(problem)),
            Err(_) => Err(bad_response(format!("it returned {status}"))),
        }
    }

    /// Sends a GET request, and parses the JSON response.
    pub(super) fn get<T: serde::de::DeserializeOwned>(&self, path: &str) -> Result<T, CtlError> {
        self.request(Method::GET, path, &[], None)?.json()
    }

    /// Sends a JSON request, and parses the JSON response.
    pub(super) fn send(&self, method: Method, path: &str, body: Option<Value>) -> Result<Value, CtlError> {
        let headers = [("content-type", "application/json".to_owned())];
        let body = body.map(|body| body.to_string());
        let headers = if body.is_some() { &headers[..] } else { &[] };
        self.request(method, path, headers, body.as_ref().map(String::as_bytes))?.json()
    }
}

fn read_file<T>(file: &Path, parse: impl FnOnce(&str) -> Result<T, String>) -> Result<T, CtlError> {
    let parse = |bytes: Zeroizing<Vec<u8>>| {
        parse(&String::from_utf8_lossy(&bytes)).map_err(|why| io::Error::new(ErrorKind::InvalidData, why))
    };
    let parsed = File::open(file).and_then(input::read).and_then(parse);
    parsed.map_err(|source| CtlError::File { file: file.display().to_string(), source })
}

/// Classifies a transport error as an unreachable endpoint or an untrusted certificate.
fn transport_error(url: String, source: ureq::Error) -> CtlError {
    let tls = match &source {
        ureq::Error::Rustls(error) => Some(error),
        // During the handshake, rustls errors are wrapped in I/O errors.
        ureq::Error::Io(error) => error.get_ref().and_then(|inner| inner.downcast_ref()),
        _ => None,
    };
    match tls {
        Some(error @ rustls::Error::InvalidCertificate(_)) => {
            CtlError::Untrusted { url, source: error.clone() }
        }
        _ => CtlError::Unreachable { url, source },
    }
}

impl HttpReply {
    /// Returns the value of a header.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.response.headers().get(name)?.to_str().ok()
    }

    /// Reads the whole body.
    pub(super) fn bytes(self) -> Result<Vec<u8>, CtlError> {
        let mut response = self.response;
        let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_to_vec();
        body.map_err(|source| CtlError::Unreachable { url: self.url, source })
    }

    /// Returns a streaming reader for the body.
    pub(super) fn reader(self) -> impl Read {
        self.response.into_body().into_reader()
    }

    pub(super) fn json<T: serde::de::DeserializeOwned>(self) -> Result<T, CtlError> {
        let url = self.url.clone();
        let bytes = self.bytes()?;
        serde_json::from_slice(&bytes)
            .map_err(|error| CtlError::BadResponse { url, reason: error.to_string() })
    }
}

/// Percent-encodes text for a path or query.
pub(super) fn percent_encode(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');
    utf8_percent_encode(text, ESCAPED).to_string()
}
