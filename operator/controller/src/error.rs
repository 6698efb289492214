//! Reconcile errors. No cleanup follows an error: the next observation shows how far the operator got, and the
//! planner continues from there.

use moncluster_api::MemberName;

use crate::monitors::RequestError;
use crate::tls::CertificateError;

/// The reason why a reconcile failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API server rejected the request or did not respond.
    #[error("{what}: {source}")]
    Api {
        /// The attempted operation.
        what: String,
        /// The client's error.
        source: Box<kube::Error>,
    },
    /// An object has changed since the decision: observe again.
    #[error("{0} has changed since it was observed")]
    Stale(String),
    /// The name is taken by an object that does not belong to this MonCluster.
    #[error(
        "{0} exists and does not belong to this MonCluster: delete it, or give the MonCluster another name"
    )]
    NameTaken(String),
    /// A monitor did not respond.
    #[error("mon.{0}: {1}")]
    MonitorUnreachable(MemberName, RequestError),
    /// A monitor rejected the request.
    #[error("mon.{0} rejected the request: {1}")]
    MonitorRejected(MemberName, String),
    /// A certificate could not be generated.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// A fact that the decision needs is no longer known: observe again.
    #[error("{0} is not known")]
    Unknown(String),
}

impl Error {
    /// Returns the `error` label of the reconcile errors metric.
    pub const fn label(&self) -> &'static str {
        match self {
            Self::Api { .. } => "api",
            Self::Stale(_) => "stale",
            Self::NameTaken(_) => "taken",
            Self::MonitorUnreachable(..) => "monitor_silent",
            Self::MonitorRejected(..) => "monitor_refused",
            Self::Certificate(_) => "certificate",
            Self::Unknown(_) => "unknown",
        }
    }

    /// Returns the API server's rejection as a message, and whether it persists until an administrator changes
    /// something. A conflict is not a rejection.
    pub fn refusal(&self) -> Option<(String, bool)> {
        let (what, source) = match self {
            Self::Api { what, source } => (what, source),
            Self::NameTaken(_) => return Some((self.to_string(), true)),
            Self::Stale(_)
            | Self::MonitorUnreachable(..)
            | Self::MonitorRejected(..)
            | Self::Certificate(_)
            | Self::Unknown(_) => return None,
        };
        let kube::Error::Api(status) = &**source else { return None };
        let is_final = matches!(status.code, 400 | 401 | 403 | 405 | 413 | 422);
        (status.code != 409).then(|| (format!("{what}: {}", status.message), is_final))
    }

    /// Returns the text for a status.
    pub(crate) fn message(&self) -> String {
        self.refusal().map_or_else(|| self.to_string(), |(text, _)| text)
    }

    /// Returns whether the error only means that this operator's view was outdated.
    pub fn is_race(&self) -> bool {
        match self {
            Self::Stale(_) | Self::Unknown(_) => true,
            Self::Api { source, .. } => is_status(source, 409),
            Self::NameTaken(_)
            | Self::MonitorUnreachable(..)
            | Self::MonitorRejected(..)
            | Self::Certificate(_) => false,
        }
    }
}

/// Adds the attempted operation to an API server error.
pub(crate) fn api_error(what: impl Into<String>) -> impl FnOnce(kube::Error) -> Error {
    let what = what.into();
    move |source| Error::Api { what, source: Box::new(source) }
}

/// Returns whether the API server responded with this status code.
pub(crate) fn is_status(error: &kube::Error, code: u16) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == code)
}
