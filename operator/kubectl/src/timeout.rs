//! Timeouts. The plugin is needed most during an outage, so no command blocks for long.

use std::time::Duration;

use anyhow::{Context, Result};

/// Timeout for all requests of a command together, and for each poll of `--wait` and `--watch`.
const API_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout for a request to a monitor through the API server's proxy.
pub(crate) const MONITOR_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for a monitor to examine its peers, with the port forward.
const DOCTOR_TIMEOUT: Duration = Duration::from_secs(12);

/// Runs one of the slow checks of `doctor` under `DOCTOR_TIMEOUT`.
pub(crate) async fn with_doctor_timeout<T>(request: impl Future<Output = Result<T>>) -> Result<T> {
    let answer = tokio::time::timeout(DOCTOR_TIMEOUT, request).await;
    answer.ok().with_context(|| format!("no response within {} s", DOCTOR_TIMEOUT.as_secs()))?
}

/// Runs requests to the API server under `API_TIMEOUT`.
pub(crate) async fn with_api_timeout<T>(requests: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::time::timeout(API_TIMEOUT, requests).await.ok().with_context(|| {
        format!(
            "the Kubernetes API server did not answer within {} s: check it with kubectl cluster-info; a change may \
             still have been applied",
            API_TIMEOUT.as_secs()
        )
    })?
}
