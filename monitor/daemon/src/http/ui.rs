//! `/ui`: the status page. Its files contain no data, so they need no token; the page reads `/v1/overview`.

use axum::Router;
use axum::http::header;
use axum::response::Redirect;
use axum::routing::{MethodRouter, get};

/// Only the page's own script and style run, and the script cannot turn a string into markup.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";

pub(super) fn router() -> Router {
    Router::new()
        .route("/ui", file("text/html; charset=utf-8", include_str!("ui/index.html")))
        .route("/ui/", get(async || Redirect::permanent("../ui")))
        .route("/ui/page.js", file("text/javascript; charset=utf-8", include_str!("ui/page.js")))
        .route("/ui/page.css", file("text/css; charset=utf-8", include_str!("ui/page.css")))
        .route("/ui/icon.svg", file("image/svg+xml", include_str!("ui/icon.svg")))
}

fn file(content_type: &'static str, content: &'static str) -> MethodRouter {
    get(async move || {
        let headers = [
            (header::CONTENT_TYPE, content_type),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::REFERRER_POLICY, "no-referrer"),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        (headers, content)
    })
}
