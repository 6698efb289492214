//! Preflight check: verifies the operator's prerequisites and reports what is missing.

use kube::api::{Api, ListParams};
use kube::{Client, Resource};
use moncluster_api::MonCluster;

use crate::decoded::Decoded;
use crate::error::is_status;

/// A missing prerequisite.
#[derive(Debug, thiserror::Error)]
pub enum NotReady {
    /// The MonCluster CRD is not installed.
    #[error(
        "the CustomResourceDefinition monclusters.moncluster.io is not installed: install the chart, or \
         'moncluster-operator crd | kubectl apply -f -'"
    )]
    NoCrd,
    /// RBAC denies the request.
    #[error(
        "the operator's role does not let it list MonClusters{0}: install the chart with rbac.create, or bind its role"
    )]
    Forbidden(String),
    /// The API server does not answer.
    #[error(
        "cannot reach the API server: {0}; is KUBECONFIG right, or does this run in a pod with a service account?"
    )]
    ApiServerUnreachable(Box<kube::Error>),
}

/// Checks whether MonClusters can be listed.
///
/// # Errors
/// Fails if they cannot be listed. The error states the fix.
pub async fn preflight(client: &Client, namespaces: &[String]) -> Result<(), NotReady> {
    let one = ListParams::default().limit(1);
    let listed = match namespaces.first() {
        Some(namespace) => Api::<Decoded<MonCluster>>::namespaced(client.clone(), namespace).list(&one).await,
        None => Api::<Decoded<MonCluster>>::all(client.clone()).list(&one).await,
    };
    match listed {
        Ok(_) => Ok(()),
        Err(error) if is_status(&error, 404) => Err(NotReady::NoCrd),
        Err(error) if is_status(&error, 403) || is_status(&error, 401) => {
            let place = namespaces.first().map(|namespace| format!(" in namespace {namespace}"));
            Err(NotReady::Forbidden(place.unwrap_or_default()))
        }
        Err(error) => {
            tracing::debug!(plural = %MonCluster::plural(&()), %error, "preflight");
            Err(NotReady::ApiServerUnreachable(Box::new(error)))
        }
    }
}
