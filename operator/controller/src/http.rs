//! The operator's own endpoint: `/livez`, `/healthz`, `/readyz`, `/metrics`.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::get;
use tokio::net::TcpListener;

use crate::metrics::Metrics;

///
/// # Errors
/// If it cannot listen on the address.
pub async fn serve(listen: SocketAddr, metrics: Arc<Metrics>) -> std::io::Result<()> {
    let listener = match TcpListener::bind(listen).await {
        Ok(listener) => listener,
        Err(error) => {
            let Some(instead) = ipv4_fallback(listen, &error) else { return Err(error) };
            tracing::warn!(
                "cannot listen on {listen}: {error}; this node has no IPv6, listening on {instead}"
            );
            TcpListener::bind(instead).await?
        }
    };
    axum::serve(listener, router(metrics)).await
}

/// Returns the IPv4 wildcard address to listen on instead of `[::]` if the kernel has no IPv6.
fn ipv4_fallback(listen: SocketAddr, error: &std::io::Error) -> Option<SocketAddr> {
    // Other errors, such as a port in use, are the same for any address.
    let is_about_the_port = matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::PermissionDenied);
    (listen.ip() == Ipv6Addr::UNSPECIFIED && !is_about_the_port)
        .then(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, listen.port())))
}

fn router(metrics: Arc<Metrics>) -> Router {
    let ok = get(async || "ok");
    Router::new()
        .route("/livez", ok.clone())
        .route("/healthz", ok)
        .route("/readyz", get(get_readiness))
        .route("/metrics", get(get_metrics))
        .with_state(metrics)
}

async fn get_readiness(State(metrics): State<Arc<Metrics>>) -> impl IntoResponse {
    match metrics.is_ready() {
        true => (StatusCode::OK, "ok"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "cannot use the Lease or watch objects: see the log"),
    }
}

async fn get_metrics(State(metrics): State<Arc<Metrics>>) -> impl IntoResponse {
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(CONTENT_TYPE, kind)], metrics.text())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcard_address_falls_back_to_ipv4() {
        // EAFNOSUPPORT, as returned by a kernel with ipv6.disable=1.
        let none = std::io::Error::from_raw_os_error(97);
        let instead = |listen: &str, error| ipv4_fallback(listen.parse().unwrap(), error);
        assert_eq!(instead("[::]:8080", &none), Some("0.0.0.0:8080".parse().unwrap()));
        assert_eq!(instead("[::1]:8080", &none), None);
        assert_eq!(instead("[::]:8080", &ErrorKind::AddrInUse.into()), None);
    }
}
