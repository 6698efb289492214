//! Reports from an orchestrator about mgr and MDS daemons.

use std::net::IpAddr;

use axum::Json;
use serde::Deserialize;
use serde_json::json;
use utoipa::ToSchema;

use super::{Done, command_done};
use crate::http::access::Authorized;
use crate::http::problem::Problem;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum DaemonType {
    Mgr,
    Mds,
}

/// A daemon process that has exited. `ip`, `gid` or both distinguish it from a successor with the same name.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct GoneDaemon {
    r#type: DaemonType,
    /// Daemon name, without `mgr.` or `mds.`.
    name: String,
    /// IP address that the daemon had.
    #[schema(value_type = Option<String>)]
    ip: Option<IpAddr>,
    /// The daemon's global ID in the map.
    gid: Option<u64>,
}

/// Report a manager or MDS that is gone
///
/// A standby takes over without the beacon grace. Succeeds without a change if no such daemon is in the map.
#[utoipa::path(post, path = "/v1/daemons/gone", tag = "cluster", request_body = GoneDaemon, responses(Done))]
pub(super) async fn gone(
    Authorized(state): Authorized,
    Json(daemon): Json<GoneDaemon>,
) -> Result<Json<Done>, Problem> {
    let prefix = match daemon.r#type {
        DaemonType::Mgr => "mgr gone",
        DaemonType::Mds => "mds gone",
    };
    let mut command = json!({"prefix": prefix, "who": daemon.name});
    if let Some(ip) = daemon.ip {
        command["ip"] = ip.to_string().into();
    }
    if let Some(gid) = daemon.gid {
        command["gid"] = gid.into();
    }
    command_done(&state, command).await
}
