//! The HTTP listener, plain or TLS. Certificates are reloaded when they change.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum_server::Handle;
use axum_server::tls_rustls::RustlsConfig;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::access::Access;
use super::connection_limit::ConnectionLimit;
use super::metrics::Metrics;
use super::peer::PeerAcceptor;
use super::{AppState, HttpConfig, HttpError, TlsFiles, certificate, router};

/// An open endpoint.
pub struct Listening {
    /// The bound address, including the port if the system chose it.
    pub address: SocketAddr,
    handle: Handle<SocketAddr>,
}

impl Listening {
    /// Stops listening and closes idle connections. Streams are cut off.
    pub fn stop(&self) {
        self.handle.graceful_shutdown(Some(SHUTDOWN_GRACE));
    }
}

/// Time for requests in flight to finish at shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(500);
/// Interval of the checks for changed certificate files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);

/// Opens the endpoint and serves it in the background.
pub async fn serve(config: &HttpConfig, state: AppState) -> Result<Listening, HttpError> {
    let HttpConfig { listen, tls, token_file, local_status, read_token_file, connections_max, timeout } =
        config;
    if !listen.ip().is_loopback() && (tls.is_none() || token_file.is_none()) {
        return Err(HttpError::Unprotected(*listen));
    }
    let access = match Access::new(token_file.as_deref())? {
        Access::Token(token) if *local_status => Access::TokenOrLocalStatus(token),
        access => access,
    };
    let access = Arc::new(access.with_reader(read_token_file.as_deref())?);
    let metrics = state.metrics.clone();
    let service = router(state, access).into_make_service();
    let bind = |source| HttpError::Bind { address: *listen, source };
    let listener = TcpListener::bind(listen).map_err(bind)?;
    listener.set_nonblocking(true).map_err(bind)?;
    let address = listener.local_addr().map_err(bind)?;
    let handle = Handle::new();
    match tls {
        Some(files) => {
            let certificates = load(files).await?;
            metrics.set_certificate_expiry(leaf_expiry(files));
            tokio::spawn(reload(files.clone(), certificates.clone(), metrics));
            let server =
                axum_server::from_tcp_rustls(listener, certificates).map_err(bind)?.handle(handle.clone());
            // The limit wraps the socket below TLS, so that it also covers handshakes.
            let server = server
                .map(|tls| tls.acceptor(ConnectionLimit::new(PeerAcceptor, *connections_max, *timeout)))
                .http1_only();
            tokio::spawn(async move { log_server_error(server.serve(service).await) });
        }
        None => {
            let server = axum_server::from_tcp(listener).map_err(bind)?.handle(handle.clone());
            let server =
                server.acceptor(ConnectionLimit::new(PeerAcceptor, *connections_max, *timeout)).http1_only();
            tokio::spawn(async move { log_server_error(server.serve(service).await) });
        }
    }
    Ok(Listening { address, handle })
}

fn log_server_error(ended: std::io::Result<()>) {
    if let Err(error) = ended {
        tracing::error!(%error, "http endpoint failed");
    }
}

async fn load(files: &TlsFiles) -> Result<RustlsConfig, HttpError> {
    let read = read_tls_config(files).await;
    let source = |source| HttpError::Tls { certificate: files.certificate.clone(), source };
    Ok(RustlsConfig::from_config(read.map_err(source)?))
}

/// Builds the TLS configuration, for HTTP/1.1 only. An HTTP/2 connection may have hundreds of streams, the socket
/// does not show which of their readers are slow, and the limits apply per connection.
async fn read_tls_config(files: &TlsFiles) -> std::io::Result<Arc<ServerConfig>> {
    let loaded = RustlsConfig::from_pem_file(&files.certificate, &files.key).await?;
    let mut config = ServerConfig::clone(&loaded.get_inner());
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}

/// Returns the expiry time of the leaf certificate.
fn leaf_expiry(files: &TlsFiles) -> Option<i64> {
    let leaf = CertificateDer::pem_file_iter(&files.certificate).ok()?.next()?;
    certificate::expiry(&leaf.ok()?)
}

async fn reload(files: TlsFiles, certificates: RustlsConfig, metrics: Arc<Metrics>) {
    let mut loaded = modification_times(&files);
    let mut clock = tokio::time::interval(RELOAD_INTERVAL);
    loop {
        clock.tick().await;
        let present = modification_times(&files);
        if present == loaded {
            continue;
        }
        match read_tls_config(&files).await {
            Ok(config) => {
                certificates.reload_from_config(config);
                metrics.set_certificate_expiry(leaf_expiry(&files));
                tracing::info!("tls certificate reloaded");
                loaded = present;
            }
            // Certificate and key are separate files, so the other one may be updated shortly.
            Err(error) => {
                tracing::warn!(%error, "cannot reload the tls certificate, keeping the previous one")
            }
        }
    }
}

fn modification_times(files: &TlsFiles) -> [Option<SystemTime>; 2] {
    [&files.certificate, &files.key]
        .map(|file| std::fs::metadata(file).and_then(|about| about.modified()).ok())
}
