//! Time limits. The plugin is needed most when something is down, so no command waits for long.

use std::time::Duration;

use anyhow::{Context, Result};

/// For all requests of a command together, and for each poll of `--wait` and `--watch`.
const API_TIMEOUT: Duration = Duration::from_secs(8);
/// For the monitors' own answers, which come through the API server's proxy.
pub(crate) const MONITOR_TIMEOUT: Duration = Duration::from_secs(3);

/// Fails if the requests to the API server take too long.
pub(crate) async fn limited<T>(requests: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::time::timeout(API_TIMEOUT, requests).await.ok().with_context(|| {
        format!(
            "the Kubernetes API server did not answer within {} s: check it with kubectl cluster-info; a change may \
             still have been applied",
            API_TIMEOUT.as_secs()
        )
    })?
}
