//! The HTTP endpoint.
//!
//! | path | for | needs the token |
//! |---|---|---|
//! | `/livez` `/startupz` `/readyz` (`?verbose`) | kubelet | no |
//! | `/metrics` | Prometheus | no |
//! | `/ui` | administrators | its data does |
//! | `/v1/...` | operators and programs | yes; if none is configured, only root and the monitor's user pass |
//!
//! Without both TLS and a token the endpoint listens on loopback only. Errors are `application/problem+json`
//! (RFC 9457). One router serves everything and the OpenAPI document is generated from it.

mod access;
pub mod address_file;
mod certificate;
mod connection_limit;
pub mod generated_token;
pub mod history;
mod listen;
pub mod metrics;
mod peer;
mod probes;
pub mod problem;
mod ui;
mod v1;
pub mod view;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::middleware;
use axum::routing::get;

use crate::engine::handle::CoreHandle;
use access::Access;
pub use access::AccessView;
pub use listen::{Listening, serve};
use metrics::Metrics;

/// The HTTP endpoint's configuration.
#[derive(Debug, Clone)]
pub struct HttpConfig {
    /// Listen address; port 0 picks a free port.
    pub listen: SocketAddr,
    /// Certificate and key; `None` for plain HTTP.
    pub tls: Option<TlsFiles>,
    /// File with the token that `/v1` requires.
    pub token_file: Option<PathBuf>,
    /// Whether root and the monitor's user may read the status without that token.
    pub local_status: bool,
    /// File with a token that can only read the status.
    pub read_token_file: Option<PathBuf>,
    /// Maximum number of concurrent connections.
    pub connections_max: usize,
    /// Client timeout for the handshake, the request headers, the request body, and each part of the response.
    pub timeout: Duration,
}

/// PEM files, which are reloaded when they change.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The certificate chain, leaf first.
    pub certificate: PathBuf,
    /// The certificate's private key.
    pub key: PathBuf,
}

/// A failure to open the endpoint.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// A non-loopback address is configured without TLS and a token.
    #[error(
        "the http endpoint may listen on {0} only with both a tls certificate and a token file; configure them, or \
         listen on a loopback address"
    )]
    Unprotected(SocketAddr),
    /// The address is in use, or is not local.
    #[error("cannot listen for http on {address}: {source}; choose another address or port")]
    Bind {
        address: SocketAddr,
        /// The I/O error.
        source: std::io::Error,
    },
    /// A certificate or key that cannot be used.
    #[error(
        "cannot use the tls certificate {certificate}: {source}; check that this user can read certificate and key, and that they belong together"
    )]
    Tls {
        /// The certificate's file.
        certificate: PathBuf,
        /// The load error.
        source: std::io::Error,
    },
    /// A token file that cannot be read or is empty.
    #[error("cannot read a token from {file}: {reason}; put one line of at least 16 characters into it")]
    Token {
        file: PathBuf,
        /// The problem with the file.
        reason: String,
    },
}

/// State shared by the handlers.
#[derive(Clone)]
pub struct AppState {
    pub core: CoreHandle,
    pub metrics: Arc<Metrics>,
    pub history: Arc<history::History>,
    pub backups: Option<Arc<crate::backup::Backups>>,
    pub doctor: Option<Arc<crate::doctor::Doctor>>,
}

impl AppState {
    /// Creates the state of an endpoint without a store.
    pub fn new(core: CoreHandle, metrics: Arc<Metrics>) -> Self {
        Self { core, metrics, history: Arc::default(), backups: None, doctor: None }
    }
}

pub fn router(state: AppState, access: Arc<Access>) -> Router {
    let v1 =
        v1::router().layer(middleware::from_fn_with_state(access, access::check)).with_state(state.clone());
    Router::new()
        .route("/livez", get(probes::livez))
        .route("/startupz", get(probes::startupz))
        .route("/readyz", get(probes::readyz))
        .route("/metrics", get(metrics::scrape))
        .with_state(state)
        .merge(v1)
        .merge(ui::router())
        .fallback(problem::not_found)
        .layer(middleware::map_response(problem::convert_rejections))
}

#[cfg(test)]
mod http_test;
